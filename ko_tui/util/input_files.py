"""Open what the user names: a file, a pipe, a folder, a compressed file, or a tar or zip archive.

The content decides, not the name. What is unpacked goes to a temporary file without a name, so its size is known
before it is parsed. The names in an archive never become paths on the disk.
"""

import os
import stat
import tarfile
import threading
import weakref
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from io import BytesIO
from itertools import islice
from pathlib import Path
from tempfile import SpooledTemporaryFile
from typing import IO, Any, BinaryIO, cast

from msgspec import Struct
lazy from xopen import xopen

from ko_tui.errors import KoError, reason_of
from ko_tui.texts.i18n import tr
from ko_tui.util.input_limits import (
    MAX_FILES,
    MAX_LAYERS,
    MAX_RATIO,
    MB,
    PIPE_BYTES,
    TEXT_BYTES,
    UNPACKED_BYTES,
    InputError,
    NoFileError,
    check_size,
    read_error,
)
from ko_tui.util.input_text import text_parts

RATIO_FROM_BYTES = 128 * MB  # a smaller file may have any ratio
MAX_HEADER_BYTES = 20_000
_MEMORY_BYTES = 32 * MB  # of a temporary file; a larger one is on the disk
_CHUNK_BYTES = 1 * MB

Source = Path | IO[bytes]
"""A path, or standard input."""


class InputFile:
    """The unpacked content of one file, which can be read many times.

    ``member`` is its path in a folder or archive, or "" if the user named the file itself.
    With an ``error``, the content is what precedes the damage.
    """

    def __init__(self, origin: str, member: str, stream: IO[bytes], error: InputError | None = None) -> None:
        self.origin = origin
        self.member = member
        self.stream = stream
        self.error = error
        self.is_unpacked = False
        self.size = stream.seek(0, os.SEEK_END)
        self._lock = threading.Lock()
        stream.seek(0)
        weakref.finalize(self, stream.close)

    def __str__(self) -> str:
        return os.path.normpath(f"{self.origin}/{self.member}")

    @property
    def name(self) -> str:
        """The name without its folders."""
        return Path(self.member or self.origin).name

    @contextmanager
    def open(self) -> Iterator[BinaryIO]:
        """Yield the content from its start, to one thread at a time."""
        with self._lock:
            self.stream.seek(0)
            yield cast(BinaryIO, self.stream)

    def head(self, size: int) -> bytes:
        """Return the first bytes."""
        with self.open() as stream:
            return stream.read(size)

    def parts(self) -> Iterator[str]:
        """Yield the text in parts of whole lines, for one reader at a time. Raises InputError."""
        try:
            self.stream.seek(0)
            yield from text_parts(self.stream)
        except OSError as error:
            raise read_error(self, error) from error

    def text(self) -> str:
        """Return the whole text. Raises InputError."""
        check_size(self, self.size, TEXT_BYTES)
        return "".join(self.parts())

    def whole(self) -> InputFile:
        """Return the file, or raise its error."""
        if self.error:
            raise self.error
        return self


class Selection(Struct, frozen=True):
    """Which files of an input are read, and how large each may be.

    ``wants`` gets the path of each file in a folder or archive, before that file is opened.
    ``keeps`` is true for an archive that is not to be unpacked.
    """

    limit: int
    wants: Callable[[str], bool] = lambda _member: True
    keeps: Callable[[InputFile], bool] = lambda _file: False
    follows_links: bool = True


def input_files(source: Source, selection: Selection) -> Iterator[InputFile]:
    """Yield the unpacked files of an input; in a folder, those of subfolders come last.

    A file that is damaged or too large has an ``error``. Raises InputError if the input itself cannot be opened, with
    the OSError as its cause, or has too many files.
    """
    is_path = isinstance(source, Path)
    unpacker = _Unpacker(str(source) if is_path else tr("standard input"), selection)
    try:
        yield from unpacker.path(source) if isinstance(source, Path) else unpacker.pipe(source)
    except OSError as error:
        raise read_error(unpacker.origin, error) from error


def input_file(source: Source, selection: Selection) -> InputFile:
    """Return the only file of an input. Raises InputError."""
    match [*islice(input_files(source, selection), 2)]:
        case [file]:
            return file.whole()
        case [first, second]:
            raise first.error or InputError(
                tr(
                    "{name} has several files, such as {first} and {second}.",
                    name=first.origin,
                    first=first.member,
                    second=second.member,
                ),
                tr("Unpack it if necessary, and name one file."),
            )
    raise NoFileError(tr("{name} has no file.", name=source))


class _BoundedHeader(tarfile.TarInfo):
    """Rejects oversized extended headers, which tarfile would read into memory."""

    def _proc_member(self, archive: tarfile.TarFile) -> Any:
        if not self.isfile() and self.size > MAX_HEADER_BYTES:
            raise tarfile.ReadError("header too large")
        return super()._proc_member(archive)  # type: ignore[misc]  # tarfile's hook for subclasses


def _is_tar(file: InputFile) -> bool:
    try:  # tarfile.is_tarfile also accepts any file that starts with zeros
        tarfile.TarInfo.frombuf(file.head(tarfile.BLOCKSIZE), "utf-8", "replace")
    except tarfile.HeaderError:
        return False
    return True


class _Unpacker:
    """Unpacks one input, and counts its files and bytes."""

    def __init__(self, origin: str, selection: Selection) -> None:
        self.origin = origin
        self._selection = selection
        self._files = 0
        self._bytes = 0

    def path(self, path: Path) -> Iterator[InputFile]:
        mode = path.stat().st_mode
        if stat.S_ISDIR(mode):
            yield from self._folder(path)
        elif stat.S_ISREG(mode):
            yield from self._unpack(self._open(path, ""))
        else:
            with path.open("rb") as stream:
                yield from self.pipe(stream)

    def pipe(self, stream: IO[bytes]) -> Iterator[InputFile]:
        limit = min(PIPE_BYTES, self._selection.limit)
        yield from self._unpack(self._copy("", stream, limit=limit))

    def _folder(self, root: Path) -> Iterator[InputFile]:
        errors: list[OSError] = []
        for folder, subfolders, names in root.walk(on_error=errors.append):
            subfolders.sort()
            for path in sorted(folder / name for name in names):
                member = str(path.relative_to(root))
                if path.is_symlink() and not self._selection.follows_links:
                    link = tr(
                        "{path} is a link, which is not followed in a folder. Name it by itself.", path=path
                    )
                    yield self._failed(member, InputError(link))
                elif self._wants(member):
                    yield from self._unpack(self._in_folder(path, member))
        for error in errors:
            yield self._failed(os.path.relpath(error.filename, root), error)

    def _in_folder(self, path: Path, member: str) -> InputFile:
        """Return a file of a folder. One that is not regular, such as a socket, is empty."""
        if not path.is_file():
            return InputFile(self.origin, member, BytesIO())
        try:
            return self._open(path, member)
        except OSError as error:
            return self._failed(member, error)

    def _open(self, path: Path, member: str) -> InputFile:
        # Opened by its descriptor, because xopen would trust the suffix of a name.
        file = InputFile(self.origin, member, os.fdopen(os.open(path, os.O_RDONLY), "rb"))
        try:
            check_size(file, file.size, self._selection.limit)
        except InputError as error:
            return self._failed(member, error)
        return file

    def _wants(self, member: str) -> bool:
        if Path(member).name.startswith("._") or not self._selection.wants(member):  # metadata of macOS
            return False
        self._files += 1
        if self._files > MAX_FILES:
            raise InputError(tr("{name} has more than {count:,} files.", name=self.origin, count=MAX_FILES))
        return True

    def _unpack(self, file: InputFile, layer: int = 0) -> Iterator[InputFile]:
        """Yield a file, or the files in it."""
        if self._selection.keeps(file) or not file.size:
            yield file
            return
        try:
            contents = self._contents(file)
            if contents is None:
                yield file
                return
            if layer == MAX_LAYERS:
                raise RecursionError
            for inner in contents:
                inner.is_unpacked = True
                yield from self._unpack(inner, layer + 1)
        except KoError:
            raise
        except Exception as error:  # each format has errors of its own
            file.error = file.error or read_error(file, error)
        if file.error:
            yield self._failed(file.member, file.error)

    def _contents(self, file: InputFile) -> Iterator[InputFile] | None:
        """Return the files directly in a packed file; None for any other."""
        file.stream.seek(0)
        stream = xopen(file.stream, "rb", threads=0)
        if stream is not file.stream:
            return iter([self._copy(file.member, stream, file.stream.tell)])
        if _is_tar(file):
            return self._tar_files(file)
        return self._zip_files(file) if zipfile.is_zipfile(file.stream) else None

    def _tar_files(self, file: InputFile) -> Iterator[InputFile]:
        file.stream.seek(0)
        with tarfile.open(fileobj=file.stream, mode="r:", tarinfo=_BoundedHeader) as archive:
            while entry := archive.next():
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep every header
                member = _joined(file.member, entry.name)
                if not entry.isdir() and self._wants(member):
                    stream = archive.extractfile(entry) if entry.isfile() else None
                    yield self._copy(member, stream or BytesIO(), lambda: file.size)
            file.stream.seek(archive.offset)
            if any(file.stream.read(tarfile.BLOCKSIZE)):  # tarfile takes a damaged header for the end
                raise tarfile.ReadError(tr("the archive is damaged or truncated"))

    def _zip_files(self, file: InputFile) -> Iterator[InputFile]:
        with zipfile.ZipFile(file.stream) as archive:
            for entry in archive.infolist():
                member = _joined(file.member, entry.filename)
                if not entry.is_dir() and self._wants(member):
                    yield self._zip_file(archive, entry, member)

    def _zip_file(self, archive: zipfile.ZipFile, entry: zipfile.ZipInfo, member: str) -> InputFile:
        try:
            check_size(_joined(self.origin, member), entry.file_size, self._selection.limit)
            # With other methods, zipfile unpacks a member at once, however large it is.
            if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                raise ValueError(tr("it uses an unsupported compression method"))
            with archive.open(entry) as stream:
                return self._copy(member, stream, lambda: entry.compress_size)
        except (InputError, OSError, RuntimeError, ValueError, zipfile.BadZipFile) as error:  # or encrypted
            return self._failed(member, error)

    def _copy(
        self, member: str, stream: Any, packed: Callable[[], int] = lambda: PIPE_BYTES, *, limit: int = 0
    ) -> InputFile:
        """Return the content of a stream, up to any damage. ``packed`` returns the size that it came from so far."""
        name = _joined(self.origin, member)
        copy = SpooledTemporaryFile(_MEMORY_BYTES)  # noqa: SIM115  # the InputFile closes it
        try:
            # The read that meets the damage of a truncated file returns nothing, so each is a small share.
            while chunk := stream.read1(min(_CHUNK_BYTES, 256 + copy.tell() // 64)):
                self._bytes += len(chunk)
                size = copy.tell() + len(chunk)
                check_size(self.origin, self._bytes, UNPACKED_BYTES)
                check_size(name, size, limit or self._selection.limit)
                _check_ratio(name, size, packed())
                _write(copy, chunk, name)
        except InputError as error:
            copy.close()
            return self._failed(member, error)
        except KoError:
            raise
        except Exception as error:  # as above
            return InputFile(self.origin, member, copy, read_error(name, error))
        return InputFile(self.origin, member, copy)

    def _failed(self, member: str, error: Exception) -> InputFile:
        known = error if isinstance(error, InputError) else read_error(_joined(self.origin, member), error)
        return InputFile(self.origin, member, BytesIO(), known)


def _joined(folder: str, name: str) -> str:
    return f"{folder}/{name}" if folder and name else folder or name


def _check_ratio(name: str, size: int, packed: int) -> None:
    if size > max(RATIO_FROM_BYTES, MAX_RATIO * packed):
        raise InputError(
            tr("{name} is too large when unpacked: over {ratio} times its size.", name=name, ratio=MAX_RATIO),
            tr("If you trust it, unpack it first."),
        )


def _write(copy: IO[bytes], chunk: bytes, name: str) -> None:
    try:
        copy.write(chunk)
    except OSError as error:
        raise InputError(
            tr("{name} needs a temporary file: {reason}.", name=name, reason=reason_of(error)),
            tr("Set TMPDIR to a folder with free space."),
        ) from error
