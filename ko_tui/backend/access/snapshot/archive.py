"""The .kosnap file: a zip archive with a manifest that has the name, size and checksum of every member.

The reader trusts nothing. It checks names, sizes and checksums against the manifest and against limits, and writes
nothing to disk.
"""

import gzip
import hashlib
import io
import itertools
import threading
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import datetime
from pathlib import Path
from typing import IO, Any, BinaryIO
lazy import tempfile

import msgspec

from ko_tui import __version__
from ko_tui.backend.access.recorded import RecordedConnection
from ko_tui.backend.access.source import RequestCancelledError, SnapshotError
from ko_tui.errors import reason_of
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.texts.i18n import encode_phrase, tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.files import NewFile
from ko_tui.util.input_files import InputFile
from ko_tui.util.input_limits import DATABASE_BYTES, GB, MAX_FILES, MAX_RATIO, MB, TEXT_BYTES, TooLargeError
from ko_tui.util.regex import regex

FORMAT = "kosnap/1"
MANIFEST = "manifest.json"
LOGS = ("kubectl", "logs")
"""The command under which the log of a container is saved."""
PREVIOUS_LOGS = (*LOGS, "--previous")
NO_SUCH_KIND = "this cluster has no such kind"
"""``SavedObjects.reason`` for a kind that the cluster lacks. It is part of the file format, so not translated."""

MAX_MANIFEST_BYTES = 64 * MB
MAX_TOTAL_BYTES = 16 * GB
RATIO_FROM_BYTES = 1 << 20  # smaller members may have any ratio
SPOOL_BYTES = 4 << 20  # a larger member is kept in a temporary file until it is complete
CHUNK = 1 << 20
_MEMBER_NAME = regex(r"(?:db/(?:nb|sb)\.db|objects/\d{1,6}\.json|exec/\d{1,6}\.(?:out|err))")
_FIRST_NAME_AT = 30  # bytes of the fixed part of a zip header
_NUMBER = regex(r"\d{1,9}")
_ZIP_ERRORS = (OSError, zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError, OverflowError)


class ArchiveMember(msgspec.Struct, frozen=True):
    """A member's size in bytes and its SHA-256, both of the unpacked content."""

    size: int
    sha256: str


class SavedObjects(msgspec.Struct, frozen=True):
    """One kind of Kubernetes object: the member with its items, or the reason why it has none."""

    group: str
    version: str
    plural: str
    namespaced: bool = True
    member: str = ""
    complete: bool = True
    reason: str = ""


class SavedRun(msgspec.Struct, frozen=True):
    """The result of a command in a pod. ``out`` and ``err`` are members, or "" without output."""

    namespace: str
    pod: str
    container: str
    argv: tuple[str, ...]
    exit_code: int
    out: str = ""
    err: str = ""
    duration_ms: float = 0.0


# The ``what`` of a SaveFailure whose reason is why a saved database may be stale.
LATEST_CHANGES = {"nb": "latest changes of nb", "sb": "latest changes of sb"}


class SaveFailure(msgspec.Struct, frozen=True):
    """Something that could not be saved, and why."""

    what: str
    reason: str


class SnapshotManifest(msgspec.Struct, frozen=True):
    """The origin and contents of a snapshot. ``taken_at`` is ISO 8601 in UTC."""

    format: str
    taken_at: str
    program: str = ""
    cluster: str = ""
    server: str = ""
    user: str = ""
    namespace: str = ""
    redacted: bool = False
    members: dict[str, ArchiveMember] = {}
    objects: tuple[SavedObjects, ...] = ()
    runs: tuple[SavedRun, ...] = ()
    failed: tuple[SaveFailure, ...] = ()
    has_altered_match: bool = False  # by redaction
    connections: tuple[RecordedConnection, ...] = ()
    has_only_recorded_traffic: bool = (
        False  # sockets and conntrack entries show no peers but those of ``connections``
    )

    def referenced_members(self) -> set[str]:
        """Return the members that ``objects`` and ``runs`` refer to."""
        outputs = {member for run in self.runs for member in (run.out, run.err)}
        return ({kind.member for kind in self.objects} | outputs) - {""}


class _Origin(msgspec.Struct, frozen=True):
    """The fields that the manifest of every format has."""

    format: str
    program: str = ""

    @property
    def is_newer(self) -> bool:
        """Whether a later version of ko-tui wrote the file."""
        return _numbers(self.format) > _numbers(FORMAT) or _numbers(self.program) > _numbers(__version__)


def _numbers(text: str) -> list[int]:
    return [int(number) for number in _NUMBER.findall(text)]


def is_snapshot(file: InputFile) -> bool:
    """Return whether a zip file is a .kosnap file, even a truncated one: by its name, or by its first member."""
    head = file.head(_FIRST_NAME_AT + 40)
    first = head[_FIRST_NAME_AT:].decode("latin-1")
    is_ours = file.name.endswith(".kosnap") or first.startswith(MANIFEST) or _MEMBER_NAME.match(first)
    return head.startswith(b"PK") and bool(is_ours)


class Archive:
    """An open .kosnap file, read from ``content`` if given. Every method raises SnapshotError if it is invalid."""

    def __init__(self, path: Path, content: IO[bytes] | InputFile | None = None) -> None:
        self.name = path.name
        self._closing = threading.Lock()
        self._content = content  # an InputFile closes its stream when it is dropped
        self._origin = _Origin(FORMAT)
        try:
            self._zip = zipfile.ZipFile(content.stream if isinstance(content, InputFile) else content or path)
            manifest = self._read_manifest()
            self._infos = self._checked_infos()
        except _ZIP_ERRORS as error:
            raise self._incomplete(f"{error}") from None
        if manifest is None:
            raise self._incomplete(tr("it has no manifest"))
        self.manifest = manifest
        self._check_members()
        with self.decoding(f"{MANIFEST} (taken_at)"):
            if not 1970 <= datetime.fromisoformat(self.manifest.taken_at).year < 9999:
                raise ValueError(self.manifest.taken_at)

    def close(self) -> None:
        """Close the file. Threads can finish the members that they have open; then they get RequestCancelledError."""
        with self._closing:
            self._zip.close()

    def read(self, member: str) -> bytes:
        """Return a member's checked content; b"" for the name ""."""
        if not member:
            return b""
        with self.open(member) as stream:
            return stream.read()

    @contextmanager
    def open(self, member: str) -> Iterator[BinaryIO]:
        """Yield a member as a stream, whose checksum is checked when the block ends."""
        expected = self.manifest.members.get(member)
        name = f"{self.name}: {member}"
        if expected is None:
            raise self._incomplete(tr("it has no member {member}", member=member))
        try:
            with self._closing:
                if self._zip.fp is None:
                    raise RequestCancelledError(tr("The session is closed."))
                inner = self._zip.open(self._infos[member])
        except _ZIP_ERRORS as error:
            raise self._incomplete(f"{member}: {error}") from None
        with inner, _HashingReader(inner, name) as hashed, io.BufferedReader(hashed, CHUNK) as stream:
            yield stream
            while stream.read(CHUNK):
                pass
            if hashed.sha256.hexdigest() != expected.sha256:
                raise SnapshotError(
                    tr("{name} is corrupted: its checksum does not match.", name=name),
                    tr("Save or copy it again."),
                )

    @contextmanager
    def decoding(self, part: str) -> Iterator[None]:
        """Raise SnapshotError, with the name of a part, if the block fails to decode it."""
        try:
            yield
        except (*DECODE_ERRORS, *_ZIP_ERRORS) as error:
            if self._origin.is_newer:
                raise self._newer() from None
            raise SnapshotError(
                tr(
                    "{name}: {member} is invalid: {error}.",
                    name=self.name,
                    member=part,
                    error=reason_of(error),
                ),
                tr("Save or copy it again."),
            ) from None

    def check_gzip(self, member: str) -> None:
        """Apply the limit on the unpacked size to a member that is itself compressed."""
        with self.decoding(member), gzip.open(io.BytesIO(self.read(member))) as stream:
            while stream.read(CHUNK):
                self._check_size(self._infos[member], stream.tell(), DATABASE_BYTES)

    def _checked_infos(self) -> dict[str, zipfile.ZipInfo]:
        infos = self._zip.infolist()
        if len(infos) > MAX_FILES:
            raise self._incomplete(tr("it has {count} members", count=len(infos)))
        by_name: dict[str, zipfile.ZipInfo] = {}
        for info in infos:
            if info.filename in by_name:
                raise self._incomplete(tr("it has two members named {filename}", filename=info.filename))
            self._check_info(info)
            by_name[info.filename] = info
        overlap = sum(info.compress_size for info in infos) > self._zip.start_dir
        if overlap or sum(info.file_size for info in infos) > MAX_TOTAL_BYTES:
            raise self._incomplete(tr("the total size of its members is too large"))
        return by_name

    def _check_info(self, info: zipfile.ZipInfo) -> None:
        if info.filename != MANIFEST and not _MEMBER_NAME.fullmatch(info.filename):
            raise self._incomplete(tr("it has a member with an invalid name"))
        # With other methods, zipfile unpacks a member at once, however large it is.
        if info.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            raise self._incomplete(tr("it uses an unsupported compression method"))
        self._check_size(info, info.file_size, _size_limit(info.filename))

    def _check_size(self, info: zipfile.ZipInfo, unpacked: int, limit: int) -> None:
        if unpacked > limit:
            raise SnapshotError(TooLargeError(f"{self.name}: {info.filename}", limit).what)
        if unpacked > max(RATIO_FROM_BYTES, MAX_RATIO * max(info.compress_size, 1)):
            raise self._incomplete(
                tr("its member {filename} is too large when unpacked", filename=info.filename)
            )

    def _read_manifest(self) -> SnapshotManifest | None:
        """Return the manifest, if any. Its format is read first, since all else may differ in a newer one."""
        if MANIFEST not in self._zip.namelist():
            return None
        self._check_info(self._zip.getinfo(MANIFEST))
        with self._zip.open(MANIFEST) as stream:
            content = stream.read(MAX_MANIFEST_BYTES)
        try:
            self._origin = json_decoder(_Origin).decode(content)
            if self._origin.format != FORMAT:
                raise self._incomplete(tr("its format is {format!r}", format=self._origin.format[:40]))
            return json_decoder(SnapshotManifest).decode(content)
        except DECODE_ERRORS as error:
            raise self._incomplete(
                tr("its manifest is invalid: {problem}", problem=reason_of(error))
            ) from None

    def _check_members(self) -> None:
        listed = self.manifest.members
        if missing := set(listed) - set(self._infos):
            raise self._incomplete(tr("its member {member} is missing", member=min(missing)))
        if set(self._infos) - set(listed) - {MANIFEST}:
            raise self._incomplete(tr("it has a member that its manifest does not list"))
        for name, member in listed.items():
            if self._infos[name].file_size != member.size:
                raise self._incomplete(tr("its member {name} has the wrong size", name=name))
        if unknown := self.manifest.referenced_members() - set(listed):
            raise self._incomplete(
                tr("its manifest refers to {member}, which it does not list", member=min(unknown))
            )

    def _newer(self) -> SnapshotError:
        return SnapshotError(
            tr(
                "{name} was saved by a newer version ({program}). This is ko-tui {version}.",
                name=self.name,
                program=(self._origin.program or self._origin.format)[:40],
                version=__version__,
            ),
            tr("Upgrade ko-tui to open it."),
        )

    def _incomplete(self, problem: str) -> SnapshotError:
        if self._origin.is_newer:
            return self._newer()
        return SnapshotError(
            tr("{name} is not a complete snapshot: {problem}.", name=self.name, problem=problem),
            tr("Save or copy it again."),
        )


def _size_limit(member: str) -> int:
    if member == MANIFEST:
        return MAX_MANIFEST_BYTES
    return DATABASE_BYTES if member.startswith("db/") else TEXT_BYTES


class _HashingReader(io.RawIOBase):
    """Reads a member and computes its checksum. Raises SnapshotError if it cannot be unpacked."""

    def __init__(self, inner: IO[bytes], name: str) -> None:
        self._inner = inner
        self._name = name
        self.sha256 = hashlib.sha256()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        try:
            chunk = self._inner.read(len(buffer))
        except _ZIP_ERRORS as error:
            raise SnapshotError(
                tr("{name} is damaged: {error}.", name=self._name, error=error), tr("Save or copy it again.")
            ) from None
        self.sha256.update(chunk)
        buffer[: len(chunk)] = chunk
        return len(chunk)


class ArchiveWriter:
    """Collects members from several threads."""

    def __init__(self, stream: IO[bytes], spool_directory: str | None = None) -> None:
        self._spool_directory = spool_directory  # not /tmp, which can be in memory
        self._zip = zipfile.ZipFile(stream, "w", zipfile.ZIP_DEFLATED, compresslevel=6)
        self._lock = threading.Lock()
        self._members: dict[str, ArchiveMember] = {}
        self.numbers = itertools.count(1)  # for the names of members
        # Entries of the manifest:
        self.objects: list[SavedObjects] = []
        self.runs: list[SavedRun] = []
        self.failed: list[SaveFailure] = []

    def spool(self) -> IO[bytes]:
        """Return a temporary file, which is in memory while it is small."""
        return tempfile.SpooledTemporaryFile(SPOOL_BYTES, dir=self._spool_directory)

    @contextmanager
    def member(self, name: str) -> Iterator[IO[bytes]]:
        """Yield a file for a member's content; it is added when the block ends without an error."""
        with self.spool() as spool:
            yield spool
            self.add_file(name, spool)

    def add_file(self, name: str, content: IO[bytes]) -> None:
        """Add a member with all that a file has."""
        content.seek(0)
        digest = hashlib.sha256()
        size = 0
        info = zipfile.ZipInfo(name)
        info.compress_type = zipfile.ZIP_DEFLATED
        with self._lock, self._zip.open(info, "w", force_zip64=True) as target:
            while chunk := content.read(CHUNK):
                digest.update(chunk)
                size += len(chunk)
                target.write(chunk)
        self._members[name] = ArchiveMember(size, digest.hexdigest())

    def add(self, name: str, content: bytes) -> str:
        """Add a member from bytes and return its name; "" if the content is empty."""
        if not content:
            return ""
        with self.member(name) as stream:
            stream.write(content)
        return name

    def close(self) -> None:
        """Close the archive, finished or not."""
        self._zip.close()

    def finish(self, manifest: SnapshotManifest) -> SnapshotManifest:
        """Complete and write the manifest, close the archive, and return that manifest."""
        complete_manifest = msgspec.structs.replace(
            manifest,
            members=dict(sorted(self._members.items())),
            objects=tuple(self.objects),
            runs=tuple(self.runs),
            failed=tuple(self.failed),
        )
        self._zip.writestr(
            MANIFEST,
            msgspec.json.encode(complete_manifest, enc_hook=encode_phrase),
            compress_type=zipfile.ZIP_DEFLATED,
        )
        self._zip.close()
        return complete_manifest


@contextmanager
def write_archive(path: Path) -> Iterator[ArchiveWriter]:
    """Yield a writer for ``path``, which appears when the block ends without an error. Raises SnapshotError."""
    with reporting_write_errors(path), NewFile(path) as new:
        with closing(ArchiveWriter(new.out, str(path.parent))) as writer:
            yield writer
        new.finish()


@contextmanager
def reporting_write_errors(path: Path) -> Iterator[None]:
    """Raise SnapshotError for an OSError while ``path`` is written."""
    try:
        yield
    except OSError as error:
        raise SnapshotError(
            tr("{path} cannot be written: {reason}.", path=path, reason=error.strerror or error),
            tr("Free disk space or choose another path."),
            title=tr("Not saved"),
        ) from None
