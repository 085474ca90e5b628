"""A saved cluster as a source: a .kosnap file, or a database file alone."""

from __future__ import annotations

import hashlib
import io
import itertools
import re
import shutil
import tempfile
import threading
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import IO, Any, BinaryIO, Literal, NoReturn, Unpack

import msgspec
from msgspec.structs import replace

from ko_tui.backend.objects import KubeObject, field_test, label_test
from ko_tui.backend.source import (
    ExecOptions,
    ExecResult,
    Listing,
    NotFound,
    NotInSnapshot,
    PodRef,
    Resource,
    SourceInfo,
    WatchEvent,
)
from ko_tui.errors import KoError, UsageError, reason_of
from ko_tui.i18n import N_, encode_phrase, tr
from ko_tui.ovn.ovsdb.file import DEMO, UNREADABLE, Database, load, missing_end, read
from ko_tui.util.files import NewFile
from ko_tui.util.regex import regex

DatabaseName = Literal["nb", "sb"]
_SCHEMAS: dict[str, DatabaseName] = {"OVN_Northbound": "nb", "OVN_Southbound": "sb"}
LOGS = ("kubectl", "logs")
"""The command under which the log of a container is saved."""
READING = frozenset({"get", "list", "watch"})
_objects = msgspec.json.Decoder(list[msgspec.Raw])
_object = msgspec.json.Decoder(KubeObject)


def demo_path() -> str:
    """Return the path of the demo cluster."""
    return str(DEMO)


def open_snapshot(path: str | Path) -> SnapshotSource:
    """Open a .kosnap file, a backup of the northbound or southbound database, or a server's clustered file.

    Raises SnapshotError or DatabaseFileError; the databases themselves are read when they are first asked for.
    """
    file = Path(path)
    if file.is_fifo() or file.is_socket():  # the first would be waited for
        raise SnapshotError(
            tr("{path} is a pipe, and a snapshot is read more than once.", path=path),
            tr("Write it to a file first."),
        )
    try:
        with file.open("rb") as stream:
            head = stream.read(8)
    except OSError as error:
        raise SnapshotError(
            tr("{path} cannot be opened: {strerror}.", path=path, strerror=error.strerror),
            tr("Check its name."),
        ) from None
    if head.startswith(b"PK"):
        return SnapshotSource(file, Archive(file))
    if head.startswith(b"OVSDB "):
        return SnapshotSource(file, None)
    raise SnapshotError(
        tr("{name} is neither a snapshot nor a database file.", name=file.name),
        tr("Give a .kosnap file, a backup of the NB or SB database, or a clustered .db file."),
    )


def _essential(argv: tuple[str, ...]) -> tuple[str, ...]:
    """Return a command without the options that leave its output as it is; --no-names is the default in a pipe."""
    without = ("--timeout=", "--read-only", "--dry-run", "--no-names")
    return tuple(word for word in argv if not word.startswith(without))


class SnapshotSource:
    """Implements ko_tui.backend.source.interface.Source from what was saved; what was not is NotInSnapshot."""

    clock_ahead = 0.0
    silent_for = 0.0

    def __init__(self, path: Path, archive: Archive | None) -> None:
        self.path = path
        self.archive = archive
        self._missing_end = missing_end(path) if archive is None else ""
        self._lock = threading.RLock()
        self._databases: dict[str, Database] = {}
        # As they were saved: decoded, they take several times as much.
        self._items: dict[str, list[msgspec.Raw]] = {}
        self._kinds: dict[tuple[str, str], SavedObjects] = {}
        self._runs: dict[tuple[str, str, str, tuple[str, ...]], SavedRun] = {}
        if archive is not None:
            manifest = archive.manifest
            self._kinds = {(kind.group, kind.plural): kind for kind in manifest.objects}
            self._runs = {(r.namespace, r.pod, r.container, r.argv): r for r in manifest.runs}
            for run in manifest.runs:
                self._runs.setdefault((run.namespace, run.pod, run.container, _essential(run.argv)), run)

    @cached_property
    def info(self) -> SourceInfo:
        info = SourceInfo("snapshot", self.path.name, cluster=self.path.name, namespace="default")
        if self.archive is None:
            return replace(info, warning=self._missing_end)
        saved = self.archive.manifest
        return replace(
            info, cluster=saved.cluster, server=saved.server, user=saved.user, taken_at=saved.taken_at
        )

    def database(self, name: DatabaseName) -> Database:
        """Return the northbound (``nb``) or southbound (``sb``) database, read once. Raises NotInSnapshot."""
        with self._lock:
            if name not in self._databases:
                self._databases[name] = self._read_database(name)
            return self._databases[name]

    @property
    def log_file(self) -> Path | None:
        """The database file, which has its own past; None for a snapshot."""
        return self.path if self.archive is None else None

    def copy_database(self, name: DatabaseName, target: IO[bytes]) -> None:
        """Write a database as a file that ovsdb-server(1) serves. Raises NotInSnapshot."""
        if self.archive is None:
            raise NotInSnapshot(
                tr("{name} is one database, and this needs both.", name=self.path.name),
                tr("Give a snapshot (.kosnap), which holds both."),
            )
        self.database(name)  # raises an error that says why it is missing
        with self.archive.open(f"db/{name}.db") as stream:
            shutil.copyfileobj(stream, target)

    def sole_database(self) -> DatabaseName:
        """Return which database a database file holds. Raises SnapshotError for any other schema."""
        database = load(self.path)
        name = _SCHEMAS.get(database.name)
        if name is None:
            raise SnapshotError(
                tr(
                    "{name} holds {name2}, which is not an OVN database.",
                    name=self.path.name,
                    name2=database.name,
                )
            )
        with self._lock:
            self._databases.setdefault(name, database)
        return name

    def _read_database(self, name: DatabaseName) -> Database:
        if self.archive is None:
            database = load(self.path)
            if _SCHEMAS.get(database.name) != name:
                raise NotInSnapshot(
                    tr(
                        "{name} holds {name2}, not the {name3} database.",
                        name=self.path.name,
                        name2=database.name,
                        name3=_long(name),
                    ),
                    tr("Give a snapshot (.kosnap), which holds both."),
                )
            return database
        member = f"db/{name}.db"
        if member not in self.archive.manifest.members:
            raise NotInSnapshot(
                tr("{name} does not hold the {name2} database.", name=self.path.name, name2=_long(name)),
                self._why(member),
            )
        with self.archive.open(member) as stream:
            return read(stream, f"{self.path.name}: {member}")

    def _why(self, what: str) -> str:
        assert self.archive is not None
        reasons = [f.reason for f in self.archive.manifest.failed if f.what == what]
        return tr("When it was saved: {reasons}", reasons=reasons[0]) if reasons else ""

    # -- objects ----------------------------------------------------------------------------------------------

    def list(
        self,
        resource: Resource,
        *,
        namespace: str | None = None,
        label_selector: str = "",
        field_selector: str = "",
        on_page: Callable[[Sequence[KubeObject]], None] | None = None,
        **_: Any,
    ) -> Listing:
        """See Source.list."""
        # What a field must equal stands in the object's JSON.
        kind, items = self._saved(
            resource, field_selector.partition("=")[2] if "," not in field_selector else ""
        )
        labels = label_test(label_selector)
        fields = field_test(field_selector)
        selected = [
            item
            for item in items
            if (namespace is None or item.namespace == namespace) and labels(item) and fields(item)
        ]
        if on_page is not None and selected:
            on_page(selected)
        return Listing(selected, complete=kind.complete, reason=kind.reason)

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """See Source.get."""
        for item in self._saved(resource, name)[1]:
            if item.name == name and item.namespace == namespace:
                return item
        where = f"{namespace}/{name}" if namespace else name
        raise NotFound(tr("The snapshot holds no {plural} {where}.", plural=resource.plural, where=where))

    def _saved(self, resource: Resource, text: str = "") -> tuple[SavedObjects, Iterator[KubeObject]]:
        """Return how a kind was saved, and its objects whose JSON holds ``text``."""
        kind = self._kinds.get((resource.group, resource.plural))
        if kind is None or not kind.member:
            reason = kind.reason if kind is not None else ""
            if reason == NO_SUCH_KIND:
                raise NotFound(tr("The cluster has no {plural}.", plural=resource.plural))
            advice = tr("When it was saved: {why}", why=reason) if reason else ""
            if self.archive is None:
                advice = tr(
                    "A database file alone has its rows (nbctl or sbctl: list, find, get, show, acl-list "
                    "...), and a southbound one its ports, pipelines and traces; ko-tui snapshot save keeps "
                    "the rest too."
                )
            raise NotInSnapshot(
                tr("{name} does not hold {plural}.", name=self.path.name, plural=resource.plural), advice
            )
        return kind, self._decoded(kind.member, text.encode())

    def _decoded(self, member: str, text: bytes) -> Iterator[KubeObject]:
        try:
            with self._lock:
                if member not in self._items:
                    assert self.archive is not None
                    self._items[member] = _objects.decode(self.archive.read(member))
            yield from (_object.decode(item) for item in self._items[member] if text in bytes(item))
        except UNREADABLE as error:
            raise SnapshotError(
                tr(
                    "{name}: {member} is invalid: {error}.",
                    name=self.path.name,
                    member=member,
                    error=reason_of(error),
                )
            ) from None

    def watch(self, resource: Resource, **_: Any) -> Iterator[WatchEvent]:
        """Return no events: a snapshot never changes."""
        return iter(())

    # -- commands ---------------------------------------------------------------------------------------------

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        """Return the recorded result of this command. Raises NotInSnapshot for any other."""
        words = tuple(argv)
        place = (pod.namespace, pod.name, pod.container)
        saved = self._runs.get((*place, words)) or self._runs.get((*place, _essential(words)))
        found = None if saved else self._found(place, _essential(words))
        if self.archive is None or (saved is None and found is None) or options.get("stdin"):
            raise NotInSnapshot(
                tr(
                    "{name} does not hold the output of {words} in {pod}.",
                    name=self.path.name,
                    words=" ".join(words[:6]),
                    pod=pod,
                ),
                tr("Run it on the live cluster."),
            )
        run = saved or SavedRun(*place, words, exit_code=0)
        out = found or self.archive.read(run.out)
        err = self.archive.read(run.err)
        on_stdout = options.get("on_stdout")
        on_stderr = options.get("on_stderr")
        if on_stdout and out:
            on_stdout(out)
        if on_stderr and err:
            on_stderr(err)
        return ExecResult(
            b"" if on_stdout else out, b"" if on_stderr else err, run.exit_code, run.duration_ms
        )

    def _found(self, place: tuple[str, str, str], words: tuple[str, ...]) -> bytes | None:
        """Return what ``ovs-vsctl find TABLE COLUMN:KEY=VALUE`` prints, from a saved ``list TABLE``; else None."""
        if words[:2] != ("ovs-vsctl", "find") or len(words) != 4:
            return None
        condition = re.fullmatch(r"(\w+):([\w-]+)=(.+)", words[3])
        saved = self._runs.get((*place, ("ovs-vsctl", "list", words[2])))
        if condition is None or saved is None or self.archive is None:
            return None
        column, key, value = condition.groups()
        wanted = re.compile(
            rf'^{column} *: .*[{{ ]{re.escape(key)}="?{re.escape(value)}"?[,}}]', re.MULTILINE
        )
        records = self.archive.read(saved.out).decode().rstrip("\n").split("\n\n")
        found = "\n\n".join(record for record in records if wanted.search(record))
        return f"{found}\n".encode() if found else b""

    def logs(self, pod: PodRef, *, tail: int = 200, **_: Any) -> bytes:
        """Return the last lines of a saved log. Raises NotInSnapshot for any other."""
        saved = self._runs.get((pod.namespace, pod.name, pod.container, LOGS))
        if saved is None or self.archive is None:
            raise NotInSnapshot(
                tr("Logs of {pod} are not in this snapshot.", pod=pod), tr("Read them on the live cluster.")
            )
        lines = self.archive.read(saved.out).splitlines(keepends=True)
        return b"".join(lines[-tail:])

    # -- what needs a live cluster ------------------------------------------------------------------------------

    def _read_only(self, *_: Any, **__: Any) -> NoReturn:
        raise UsageError(tr("A snapshot cannot be changed."), tr("Open the live cluster."))

    create = patch = check = delete = _read_only

    def may(self, verb: str, resource: Resource, *, subresource: str = "", **_: Any) -> bool:
        """Reading yes, the rest no."""
        return verb in READING and not subresource

    def close(self) -> None:
        if self.archive is not None:
            self.archive.close()


def _long(name: DatabaseName) -> str:
    return {"nb": "northbound", "sb": "southbound"}[name]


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


class Member(msgspec.Struct, frozen=True):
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


class Failure(msgspec.Struct, frozen=True):
    """Something that could not be saved, and why."""

    what: str
    reason: str


class Manifest(msgspec.Struct, frozen=True):
    """What a snapshot is and holds. ``taken_at`` is ISO 8601 in UTC."""

    format: str
    taken_at: str
    program: str = ""
    cluster: str = ""
    server: str = ""
    user: str = ""
    namespace: str = ""
    redacted: bool = False
    members: dict[str, Member] = {}
    objects: tuple[SavedObjects, ...] = ()
    runs: tuple[SavedRun, ...] = ()
    failed: tuple[Failure, ...] = ()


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

    def _read_manifest(self) -> Manifest:
        info = self._infos.get(MANIFEST)
        if info is None:
            raise self._bad(tr("it has no manifest"))
        if info.file_size > MAX_MANIFEST:
            raise self._bad(tr("its manifest is too large"))
        with self._zip.open(info) as stream:
            content = stream.read(MAX_MANIFEST + 1)
        try:
            manifest = msgspec.json.decode(content, type=Manifest)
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


class Writer:
    """Collects members from several threads; ``rewrite`` changes each member's content on its way in."""

    def __init__(self, stream: IO[bytes], rewrite: Rewrite | None = None, beside: str | None = None) -> None:
        self._beside = beside  # where members wait that are large: /tmp may be memory
        self._zip = zipfile.ZipFile(stream, "w", zipfile.ZIP_DEFLATED, compresslevel=6)
        self._rewrite = rewrite
        self._lock = threading.Lock()
        self._members: dict[str, Member] = {}
        self.numbers = itertools.count(1)  # for the names of members
        # Entries of the manifest:
        self.objects: list[SavedObjects] = []
        self.runs: list[SavedRun] = []
        self.failed: list[Failure] = []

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
            self._members[name] = Member(size, digest.hexdigest())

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

    def finish(self, manifest: Manifest) -> Manifest:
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
def writing(path: Path, rewrite: Rewrite | None = None) -> Iterator[Writer]:
    """Yield a writer for ``path``, which appears when the block ends without an error. Raises SnapshotError."""
    try:
        with NewFile(path) as new:
            writer = Writer(new.out, rewrite, str(path.parent))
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
