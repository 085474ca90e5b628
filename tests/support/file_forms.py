"""The ordinary forms in which people save, pack and pass a file."""

import bz2
import gzip
import io
import lzma
import re
import tarfile
import zipfile
from collections.abc import Callable, Mapping
from compression import zstd
from pathlib import Path

Files = Mapping[str, bytes]
"""Contents by relative path."""


def _with_crlf(text: str) -> str:
    return text.replace("\n", "\r\n")


def _coloured(text: str) -> bytes:
    """Return a text as grep --color=always prints it."""
    return re.sub(r"WARN|priority|ip4|theme|server", "\x1b[01;31m\x1b[K\\g<0>\x1b[m\x1b[K", text).encode()


ENCODINGS: dict[str, Callable[[str], bytes]] = {
    "utf-8": str.encode,
    "crlf": lambda text: _with_crlf(text).encode(),
    "no final newline": lambda text: text.rstrip("\n").encode(),
    "bom": lambda text: _with_crlf(text).encode("utf-8-sig"),
    "utf-16": lambda text: f"\ufeff{_with_crlf(text)}".encode("utf-16-le"),
    "utf-16-be": lambda text: f"\ufeff{text}".encode("utf-16-be"),
    "colours": _coloured,
}


def tarred(files: Files) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as archive:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return content.getvalue()


def zipped(files: Files) -> bytes:
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return content.getvalue()


def _below(folder: str, files: Files) -> Files:
    return {f"{folder}/{name}": data for name, data in files.items()}


def _each(suffix: str, compress: Callable[[bytes], bytes]) -> Callable[[Files], Files]:
    return lambda files: {name + suffix: compress(data) for name, data in files.items()}


def _with_finder_files(files: Files) -> Files:
    """Return files with the metadata that macOS adds to an archive."""
    return {**files, **{f"__MACOSX/._{name}": b"\0\5\26\7\0\2\0\0Mac OS X        \0\2" for name in files}}


PACKINGS: dict[str, Callable[[Files], Files]] = {
    "plain": dict,
    "gz": _each(".gz", gzip.compress),
    "xz": _each(".xz", lambda data: lzma.compress(data, preset=0)),
    "bz2": _each(".bz2", bz2.compress),
    "zst": _each(".zst", zstd.compress),
    "gz without its suffix": _each("", gzip.compress),
    "gz that a browser unpacked": _each(".gz", bytes),
    "tar": lambda files: {"case.tar": tarred(_below("./etc/ovn", files))},
    "tgz": lambda files: {"case.tgz": gzip.compress(tarred(_below("etc/ovn", files)))},
    "tar.zst": lambda files: {"case.tar.zst": zstd.compress(tarred(files))},
    "tar.gz, downloaded twice": lambda files: {"case.tar (1).gz": gzip.compress(tarred(files))},
    "zip": lambda files: {"CASE.ZIP": zipped(files)},
    "zip of macOS": lambda files: {"case.zip": zipped(_with_finder_files(files))},
    "tgz in a zip": lambda files: {"case.zip": zipped({"node.tar.gz": gzip.compress(tarred(files))})},
    "folder": lambda files: _below("case", files),
    "nested folder": lambda files: _below("case/etc/ovn", files),
    "gz in a folder": lambda files: _below("case", _each(".gz", gzip.compress)(files)),
}


def write_files(folder: Path, files: Files) -> list[str]:
    """Write files, and return the paths that a user names: those directly in ``folder``."""
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    return sorted({str(folder / Path(name).parts[0]) for name in files})
