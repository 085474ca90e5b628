"""Read the files of a folder or an archive as streams. Links are not followed, and nothing is written to disk."""

from __future__ import annotations

import bz2
import gzip
import lzma
import os
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from io import BufferedIOBase
from pathlib import Path
from typing import IO, Any, NamedTuple

PART_BYTES = 1_000_000
MAX_LINE_BYTES = 20_000  # of a line that spans parts
_DECOMPRESSORS: dict[str, Callable[[IO[bytes]], BufferedIOBase]] = {
    ".gz": lambda file: gzip.GzipFile(fileobj=file, mode="rb"),
    ".xz": lzma.LZMAFile,
    ".bz2": bz2.BZ2File,
}
# zipfile raises RuntimeError for an encrypted file.
READ_ERRORS = (
    OSError,
    EOFError,
    RuntimeError,
    ValueError,
    tarfile.TarError,
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
)


class BundledFile(NamedTuple):
    """An entry of a folder or archive. ``open`` is None if it is not a regular file."""

    name: str
    open: Callable[[], IO[bytes] | None] | None = None

    def parts(self) -> Iterator[str]:
        """Yield the decompressed text in parts of whole lines. Raises one of READ_ERRORS."""
        if self.open is None or (file := self.open()) is None:
            return
        with file:
            decompress = _DECOMPRESSORS.get(Path(self.name).suffix)
            # Unlike read, read1 returns what precedes the damage in a truncated file.
            read = decompress(file).read1 if decompress else file.read
            rest = b""
            while data := read(PART_BYTES):
                lines, _, rest = (rest[:MAX_LINE_BYTES] + data.replace(b"\0", b"")).rpartition(b"\n")
                yield lines.decode("utf-8", "replace")
            yield rest.decode("utf-8", "replace")


class _BoundedHeader(tarfile.TarInfo):
    """Rejects oversized extended headers, which tarfile would read into memory."""

    def _proc_member(self, archive: tarfile.TarFile) -> Any:
        if not self.isfile() and self.size > MAX_LINE_BYTES:
            raise tarfile.ReadError("header too large")
        return super()._proc_member(archive)  # type: ignore[misc]  # tarfile's hook for subclasses


def list_files(path: Path) -> Iterator[BundledFile]:
    """Yield the files of a folder, a tar or zip archive, or one compressed file. Raises one of READ_ERRORS."""
    if path.is_dir():
        yield from _folder_files(path)
    elif path.suffix in _DECOMPRESSORS and not path.stem.endswith(".tar") and not _is_tar(path):
        yield BundledFile(path.name, partial(_open, path))
    elif path.suffix == ".zip" and zipfile.is_zipfile(path):
        with zipfile.ZipFile(path) as zipped:
            for entry in zipped.infolist():
                is_streamed = entry.compress_type in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
                if not entry.is_dir():
                    yield BundledFile(entry.filename, partial(zipped.open, entry) if is_streamed else None)
    else:
        with tarfile.open(path, tarinfo=_BoundedHeader) as archive:
            while member := archive.next():
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep every header
                if not member.isdir():
                    yield BundledFile(
                        member.name, partial(archive.extractfile, member) if member.isfile() else None
                    )


def _is_tar(path: Path) -> bool:
    with _open(path) as raw, _DECOMPRESSORS[path.suffix](raw) as file:
        return file.read1(tarfile.BLOCKSIZE)[257:262] == b"ustar"


def _open(path: Path) -> IO[bytes]:
    return path.open("rb")


def _folder_files(root: Path) -> Iterator[BundledFile]:
    errors: list[OSError] = []
    for folder, subfolders, names in os.walk(root, onerror=errors.append):
        subfolders.sort()
        for path in sorted(Path(folder, name) for name in names):
            is_regular = path.is_file() and not path.is_symlink()
            yield BundledFile(str(path.relative_to(root)), partial(_open, path) if is_regular else None)
    if errors:
        raise errors[0]
