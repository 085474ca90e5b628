"""A saved cluster as a source: a .kosnap file, or a database file alone."""

from __future__ import annotations

import re
import shutil
import threading
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import IO, Any, NoReturn, Unpack

import msgspec
from msgspec.structs import replace

from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.label_selectors import parse_field_selector, parse_label_selector
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.snapshot.archive import LOGS, NO_SUCH_KIND, Archive, SavedObjects, SavedRun, SnapshotError
from ko_tui.backend.source import (
    ExecOptions,
    ExecResult,
    Listing,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    Resource,
    SourceInfo,
    WatchEvent,
)
from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import DEMO, UNREADABLE, Database, load, missing_end, read

_SCHEMAS: dict[str, DatabaseName] = {"OVN_Northbound": "nb", "OVN_Southbound": "sb"}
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
    """Implements ko_tui.backend.source.interface.Source from what was saved; what was not is NotInSnapshotError."""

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
        """Return the northbound (``nb``) or southbound (``sb``) database, read once. Raises NotInSnapshotError."""
        with self._lock:
            if name not in self._databases:
                self._databases[name] = self._read_database(name)
            return self._databases[name]

    @property
    def log_file(self) -> Path | None:
        """The database file, which has its own past; None for a snapshot."""
        return self.path if self.archive is None else None

    def copy_database(self, name: DatabaseName, target: IO[bytes]) -> None:
        """Write a database as a file that ovsdb-server(1) serves. Raises NotInSnapshotError."""
        if self.archive is None:
            raise NotInSnapshotError(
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
                raise NotInSnapshotError(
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
            raise NotInSnapshotError(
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
        labels = parse_label_selector(label_selector)
        fields = parse_field_selector(field_selector)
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
        raise NotFoundError(
            tr("The snapshot holds no {plural} {where}.", plural=resource.plural, where=where)
        )

    def _saved(self, resource: Resource, text: str = "") -> tuple[SavedObjects, Iterator[KubeObject]]:
        """Return how a kind was saved, and its objects whose JSON holds ``text``."""
        kind = self._kinds.get((resource.group, resource.plural))
        if kind is None or not kind.member:
            reason = kind.reason if kind is not None else ""
            if reason == NO_SUCH_KIND:
                raise NotFoundError(tr("The cluster has no {plural}.", plural=resource.plural))
            advice = tr("When it was saved: {why}", why=reason) if reason else ""
            if self.archive is None:
                advice = tr(
                    "A database file alone has its rows (nbctl or sbctl: list, find, get, show, acl-list "
                    "...), and a southbound one its ports, pipelines and traces; ko-tui snapshot save keeps "
                    "the rest too."
                )
            raise NotInSnapshotError(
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
        """Return the recorded result of this command. Raises NotInSnapshotError for any other."""
        words = tuple(argv)
        place = (pod.namespace, pod.name, pod.container)
        saved = self._runs.get((*place, words)) or self._runs.get((*place, _essential(words)))
        found = None if saved else self._found(place, _essential(words))
        if self.archive is None or (saved is None and found is None) or options.get("stdin"):
            raise NotInSnapshotError(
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
        """Return the last lines of a saved log. Raises NotInSnapshotError for any other."""
        saved = self._runs.get((pod.namespace, pod.name, pod.container, LOGS))
        if saved is None or self.archive is None:
            raise NotInSnapshotError(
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
