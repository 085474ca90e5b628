"""Archive."""

from __future__ import annotations

import hashlib
import io
import itertools
import tempfile
import threading
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any, BinaryIO

import msgspec

from ko_tui.errors import KoError, reason_of
from ko_tui.i18n import N_, encode_phrase, tr
from ko_tui.ovn.ovsdb.file import UNREADABLE
from ko_tui.util.files import NewFile
from ko_tui.util.regex import regex

LOGS = ("kubectl", "logs")
"""The command under which the log of a container is saved."""


# -- The .kosnap file: a zip archive with a manifest that names, measures and checks every member --
#
# Reading trusts nothing: names, sizes and checksums are checked against the manifest and against limits, and nothing is
# written to disk.


FORMAT = "kosnap/1"
MANIFEST = "manifest.json"
MAX_MEMBERS = 20_000
MAX_MANIFEST = 64 << 20
MAX_TOTAL = 16 << 30
MAX_RATIO = 400
"""A member that grows more than this by unpacking is refused: text of OVN grows ten- to thirtyfold."""
RATIO_FROM = 1 << 20
_NAME = regex(r"(?:db/(?:nb|sb)\.db|objects/\d{1,6}\.json|exec/\d{1,6}\.(?:out|err))")
IN_MEMORY = 4 << 20
"""Bytes of a member that is still arriving which are kept in memory; more wait in a temporary file."""
CHUNK = 1 << 20
NO_SUCH_KIND = tr("this cluster has no such kind")  # why no objects of a kind are saved
DAMAGED = (OSError, zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError, RuntimeError)
"""What zipfile raises for an archive that is not whole."""
Rewrite = Callable[[str, IO[bytes]], Iterator[bytes]]


class SnapshotError(KoError):
    """A snapshot that cannot be read: not one, damaged, or not to be trusted."""

    title = N_("The snapshot cannot be read")

    exit_code = 2


class ArchiveMember(msgspec.Struct, frozen=True):
    """A member's size in bytes and its SHA-256, both of the unpacked content."""

    size: int
    sha256: str


class SavedObjects(msgspec.Struct, frozen=True):
    """One kind of Kubernetes object: a member holding the items, or why there is none."""

    group: str
    version: str
    plural: str
    namespaced: bool = True
    member: str = ""
    complete: bool = True
    reason: str = ""


class SavedRun(msgspec.Struct, frozen=True):
    """The recorded end of one command in one pod."""

    namespace: str
    pod: str
    container: str
    argv: tuple[str, ...]
    exit_code: int
    out: str = ""
    err: str = ""
    duration_ms: float = 0.0


class SaveFailure(msgspec.Struct, frozen=True):
    """Something that could not be saved, and why."""

    what: str
    reason: str


class SnapshotManifest(msgspec.Struct, frozen=True):
    """What a snapshot is and holds. ``taken_at`` is ISO 8601 in UTC."""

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


class Archive:
    """An open .kosnap file. Every method raises SnapshotError when the file is not what it should be."""

    def __init__(self, path: Path) -> None:
        self.name = path.name
        try:
            self._zip = zipfile.ZipFile(path)
            self._infos = self._checked_infos()
            self.manifest = self._read_manifest()
        except DAMAGED as error:
            raise self._bad(f"{error}") from None
        self._check_members()

    def close(self) -> None:
        self._zip.close()

    def read(self, member: str) -> bytes:
        """Return a member's checked content; b"" for no member."""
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
            raise self._bad(tr("it has no member {member}", member=member))
        try:
            inner = self._zip.open(self._infos[member])
        except DAMAGED as error:
            raise self._bad(f"{member}: {error}") from None
        with inner, _Hashed(inner, name) as hashed, io.BufferedReader(hashed, CHUNK) as stream:
            yield stream
            while stream.read(CHUNK):
                pass
            if hashed.sha256.hexdigest() != expected.sha256:
                raise SnapshotError(
                    tr("{name} is corrupted: its checksum does not match.", name=name),
                    tr("Save or copy it again."),
                )

    def _checked_infos(self) -> dict[str, zipfile.ZipInfo]:
        infos = self._zip.infolist()
        if len(infos) > MAX_MEMBERS:
            raise self._bad(tr("it has {count} members", count=len(infos)))
        named: dict[str, zipfile.ZipInfo] = {}
        for info in infos:
            if info.filename != MANIFEST and not _NAME.fullmatch(info.filename):
                raise self._bad(tr("it has a member whose name does not belong in a snapshot"))
            if info.filename in named:
                raise self._bad(tr("it has two members {filename}", filename=info.filename))
            if info.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                # Such a member is unpacked whole, however large.
                raise self._bad(tr("it is compressed in another way than snapshots"))
            if info.file_size > RATIO_FROM and info.file_size > MAX_RATIO * max(info.compress_size, 1):
                raise self._bad(
                    tr("its member {filename} is too large when unpacked", filename=info.filename)
                )
            named[info.filename] = info
        if sum(info.file_size for info in infos) > MAX_TOTAL:
            raise self._bad(tr("its members are too large together"))
        return named

    def _read_manifest(self) -> SnapshotManifest:
        info = self._infos.get(MANIFEST)
        if info is None:
            raise self._bad(tr("it has no manifest"))
        if info.file_size > MAX_MANIFEST:
            raise self._bad(tr("its manifest is too large"))
        with self._zip.open(info) as stream:
            content = stream.read(MAX_MANIFEST + 1)
        try:
            manifest = msgspec.json.decode(content, type=SnapshotManifest)
        except UNREADABLE as error:
            raise self._bad(tr("its manifest is invalid: {problem}", problem=reason_of(error))) from None
        if manifest.format != FORMAT:
            raise SnapshotError(
                tr(
                    "{name} has format {format!r}; this ko-tui reads {format2}.",
                    name=self.name,
                    format=manifest.format[:40],
                    format2=FORMAT,
                ),
                tr("Use the ko-tui that saved it, or a newer one."),
            )
        return manifest

    def _check_members(self) -> None:
        listed = self.manifest.members
        if missing := set(listed) - set(self._infos):
            raise self._bad(tr("its member {member} is missing", member=min(missing)))
        if set(self._infos) - set(listed) - {MANIFEST}:
            raise self._bad(tr("it has a member that its manifest does not name"))
        for name, member in listed.items():
            if self._infos[name].file_size != member.size:
                raise self._bad(tr("its member {name} has the wrong size", name=name))
        named = [o.member for o in self.manifest.objects] + [r.out for r in self.manifest.runs]
        named += [r.err for r in self.manifest.runs]
        if unknown := {n for n in named if n and n not in listed}:
            raise self._bad(
                tr("its manifest refers to {member}, which it does not list", member=min(unknown))
            )

    def _bad(self, what: str) -> SnapshotError:
        return SnapshotError(
            tr("{name} is not a complete snapshot: {problem}.", name=self.name, problem=what),
            tr("Save or copy it again."),
        )


class _Hashed(io.RawIOBase):
    """The bytes of a member, with their checksum so far. Raises SnapshotError when they cannot be unpacked."""

    def __init__(self, inner: IO[bytes], name: str) -> None:
        self._inner = inner
        self._name = name
        self.sha256 = hashlib.sha256()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        try:
            part = self._inner.read(len(buffer))
        except DAMAGED as error:
            raise SnapshotError(
                tr("{name} is damaged: {error}.", name=self._name, error=error), tr("Save or copy it again.")
            ) from None
        self.sha256.update(part)
        buffer[: len(part)] = part
        return len(part)


class ArchiveWriter:
    """Collects members from several threads; ``rewrite`` changes each member's content on its way in."""

    def __init__(self, stream: IO[bytes], rewrite: Rewrite | None = None, beside: str | None = None) -> None:
        self._beside = beside  # where members wait that are large: /tmp may be memory
        self._zip = zipfile.ZipFile(stream, "w", zipfile.ZIP_DEFLATED, compresslevel=6)
        self._rewrite = rewrite
        self._lock = threading.Lock()
        self._members: dict[str, ArchiveMember] = {}
        self.numbers = itertools.count(1)  # for the names of members
        # Entries of the manifest:
        self.objects: list[SavedObjects] = []
        self.runs: list[SavedRun] = []
        self.failed: list[SaveFailure] = []

    @contextmanager
    def member(self, name: str) -> Iterator[IO[bytes]]:
        """Yield a file for a member's content; it is added when the block ends without an error."""
        with tempfile.SpooledTemporaryFile(IN_MEMORY, dir=self._beside) as waiting:
            yield waiting
            waiting.seek(0)
            parts = self._rewrite(name, waiting) if self._rewrite else iter(lambda: waiting.read(CHUNK), b"")
            digest = hashlib.sha256()
            size = 0
            info = zipfile.ZipInfo(name)
            info.compress_type = zipfile.ZIP_DEFLATED
            with self._lock, self._zip.open(info, "w", force_zip64=True) as target:
                for part in parts:
                    digest.update(part)
                    size += len(part)
                    target.write(part)
            self._members[name] = ArchiveMember(size, digest.hexdigest())

    def add(self, name: str, content: bytes) -> str:
        """Add a member from bytes and return its name; "" for no bytes."""
        if not content:
            return ""
        with self.member(name) as stream:
            stream.write(content)
        return name

    def close(self) -> None:
        """Close the archive, finished or not."""
        self._zip.close()

    def finish(self, manifest: SnapshotManifest) -> SnapshotManifest:
        """Write the manifest and close the archive; gives the manifest as written."""
        whole = msgspec.structs.replace(
            manifest,
            members=dict(sorted(self._members.items())),
            objects=tuple(self.objects),
            runs=tuple(self.runs),
            failed=tuple(self.failed),
        )
        self._zip.writestr(
            MANIFEST, msgspec.json.encode(whole, enc_hook=encode_phrase), compress_type=zipfile.ZIP_DEFLATED
        )
        self._zip.close()
        return whole


@contextmanager
def write_archive(path: Path, rewrite: Rewrite | None = None) -> Iterator[ArchiveWriter]:
    """Yield a writer for ``path``, which appears when the block ends without an error. Raises SnapshotError."""
    try:
        with NewFile(path) as new:
            writer = ArchiveWriter(new.out, rewrite, str(path.parent))
            try:
                yield writer
            finally:
                writer.close()
            new.finish()
    except OSError as error:
        raise SnapshotError(
            tr("{path} cannot be written: {strerror}.", path=path, strerror=error.strerror or error),
            tr("Free disk space or choose another path."),
            title=tr("Not saved"),
        ) from None
