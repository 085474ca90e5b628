"""A saved cluster as a source: a .kosnap file, or database files."""

import re
import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from itertools import islice
from pathlib import Path
from typing import Any, NoReturn, Unpack

import msgspec
from msgspec.structs import replace

from ko_tui.backend.access.cluster.label_selectors import parse_field_selector, parse_label_selector
from ko_tui.backend.access.kube.shared_fields import NUMEROUS, with_shared_fields
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.snapshot.archive import (
    LATEST_CHANGES,
    LOGS,
    NO_SUCH_KIND,
    PREVIOUS_LOGS,
    Archive,
    SavedObjects,
    SavedRun,
)
from ko_tui.backend.access.snapshot.database_files import find_saved
from ko_tui.backend.access.snapshot.file_warnings import file_warnings, redaction_warnings
from ko_tui.backend.access.snapshot.saved_outputs import read_output
from ko_tui.backend.access.source import (
    ExecOptions,
    ExecResult,
    Listing,
    NotFoundError,
    NotInSnapshotError,
    OnBytes,
    PodRef,
    Resource,
    SourceInfo,
    WatchEvent,
)
from ko_tui.errors import UsageError
from ko_tui.ovn.demo import DEMO
from ko_tui.ovn.output.dump_flows import parse_dump
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import read
from ko_tui.ovn.ovsdb.query import normalize_name
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.input_files import InputFile
from ko_tui.util.regex import regex

_LONG_NAMES = {"nb": "northbound", "sb": "southbound"}
_SAMPLE_ROWS = 20  # of each table; the others are decoded when they are used
_READ_VERBS = frozenset({"get", "list", "watch"})
_RAW_OBJECTS = json_decoder(list[msgspec.Raw])
_METADATA = regex(rb'"metadata"\s*:\s*{')
_OBJECT = json_decoder(KubeObject)


def demo_path() -> str:
    """Return the path of the demo cluster."""
    return str(DEMO)


def open_snapshot(*names: str | Path) -> SnapshotSource:
    """Open a .kosnap file, or the northbound and southbound databases: backups, or clustered files.

    Each may be packed, or in a folder. Raises SnapshotError or DatabaseFileError. The databases are read on first use.
    """
    paths = [Path(name) for name in names]
    found = find_saved(paths)
    if not isinstance(found, InputFile):
        return SnapshotSource(paths[0], None, found)
    path = Path(str(found))
    return SnapshotSource(path, Archive(path, found if found.is_unpacked else None), {})


def normalize_argv(argv: tuple[str, ...]) -> tuple[str, ...]:
    """Return a command with one spelling of its table, and without options that do not affect its output.

    --no-names is the default in a pipe.
    """
    ignored = ("--timeout=", "--read-only", "--dry-run", "--no-names")
    match [argument for argument in argv if not argument.startswith(ignored)]:
        case ["ovs-vsctl", "list" | "find" | "get" as command, table, *operands]:
            return "ovs-vsctl", command, normalize_name(table), *operands
        case arguments:
            return tuple(arguments)


class SnapshotSource:
    """Implements :class:`~Source` from saved data. Anything else raises NotInSnapshotError."""

    clock_ahead = 0.0
    silent_for = 0.0

    def __init__(self, path: Path, archive: Archive | None, files: Mapping[DatabaseName, InputFile]) -> None:
        self.path = path
        self.archive = archive
        self.files = files  # in place of an archive
        self._label = " + ".join(file.name for file in files.values()) or path.name
        self._warnings = tuple(warning for file in files.values() for warning in file_warnings(file))
        self._lock = threading.RLock()
        self._databases: dict[str, Database] = {}
        # Kept as JSON, since decoded objects take several times as much memory.
        self._items: dict[str, list[msgspec.Raw]] = {}
        self._kinds: dict[tuple[str, str], SavedObjects] = {}
        self._runs: dict[tuple[PodRef, tuple[str, ...]], SavedRun] = {}
        # Each stage of a trace selects other flows from the same dump.
        self._last_output = lru_cache(maxsize=1)(read_output)
        connections = archive.manifest.connections if archive else ()
        self.recorded = {connection.key: connection for connection in connections}
        if archive is not None:
            self._kinds = {(kind.group, kind.plural): kind for kind in archive.manifest.objects}
            runs = [(PodRef(run.namespace, run.pod, run.container), run) for run in archive.manifest.runs]
            self._runs = {(pod, run.argv): run for pod, run in runs}
            for pod, run in runs:
                self._runs.setdefault((pod, normalize_argv(run.argv)), run)

    @cached_property
    def info(self) -> SourceInfo:
        info = SourceInfo("snapshot", self._label, cluster=self._label, namespace="default")
        if self.archive is None:
            return replace(info, warnings=self._warnings)
        saved = self.archive.manifest
        return replace(
            info,
            cluster=saved.cluster,
            server=saved.server,
            user=saved.user,
            taken_at=saved.taken_at,
            warnings=tuple(redaction_warnings(saved)),
        )

    @cached_property
    def has_stacks(self) -> bool:
        """Whether it has the routing of any host. Database files lack that, as do strict mode and version 0.1."""
        return any(argv[-2:] == ("rule", "show") for _, argv in self._runs)

    def database(self, name: DatabaseName) -> Database:
        """Return the northbound (``nb``) or southbound (``sb``) database, read once. Raises NotInSnapshotError."""
        with self._lock:
            if name not in self._databases:
                self._databases[name] = self._read_database(name)
            return self._databases[name]

    def database_file(self, name: DatabaseName) -> InputFile | None:
        """Return the file of a database, which contains its log; None in a .kosnap file. Raises NotInSnapshotError."""
        if self.files and name not in self.files:
            raise NotInSnapshotError(
                tr(
                    "{name} contains {schema}, not the {database} database.",
                    name=self._label,
                    schema=SCHEMA[next(iter(self.files))],
                    database=_LONG_NAMES[name],
                ),
                tr("Name one file of each database: --snapshot NB_FILE --snapshot SB_FILE"),
            )
        return self.files.get(name)

    def _read_database(self, name: DatabaseName) -> Database:
        if file := self.database_file(name):
            with file.open() as stream:
                return read(stream, file.name)
        assert self.archive is not None
        member = f"db/{name}.db"
        if member not in self.archive.manifest.members:
            raise NotInSnapshotError(
                tr(
                    "{name} does not contain the {database} database.",
                    name=self._label,
                    database=_LONG_NAMES[name],
                ),
                self._why_missing(self.archive, member),
            )
        with self.archive.decoding(member), self.archive.open(member) as stream:
            database = read(stream, f"{self._label}: {member}", is_whole=True)
            _check_schema(database, SCHEMA[name])
            return database

    def verify(self) -> None:
        """Read and decode each part of a .kosnap file. Raises SnapshotError or DatabaseFileError."""
        assert self.archive is not None
        manifest = self.archive.manifest
        for member in manifest.members:
            self.archive.read(member)
        for run in manifest.runs:
            read_output(self.archive, run)
        for kind in manifest.objects:
            if kind.member:
                deque(self._decoded(kind, b""), maxlen=0)
        for name in ("nb", "sb"):
            if f"db/{name}.db" in manifest.members:
                for table in self.database(name).tables.values():
                    deque(table.rows(), maxlen=0)

    @property
    def saved_doubts(self) -> Sequence[str]:
        """Why the databases may have been stale when they were saved."""
        failed = self.archive.manifest.failed if self.archive else ()
        return [
            tr("When it was saved: {reason}", reason=failure.reason)
            for failure in failed
            if failure.what in LATEST_CHANGES.values()
        ]

    @staticmethod
    def _why_missing(archive: Archive, member: str) -> str:
        reasons = [failure.reason for failure in archive.manifest.failed if failure.what == member]
        return tr("When it was saved: {reason}", reason=reasons[0]) if reasons else ""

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
        # The namespace and the value of a single field selector occur in the JSON, so other objects need no decoding.
        is_one_equality = "," not in field_selector and "!=" not in field_selector
        value = field_selector.rpartition("=")[2] if is_one_equality else ""
        kind, items = self._saved(resource, value or (f'"{namespace}"' if namespace else ""))
        matches_labels = parse_label_selector(label_selector)
        matches_fields = parse_field_selector(field_selector)
        matching = (
            item
            for item in items
            if (namespace is None or item.namespace == namespace)
            and matches_labels(item)
            and matches_fields(item)
        )
        selected = [*(with_shared_fields(matching) if resource.plural in NUMEROUS else matching)]
        if on_page is not None and selected:
            on_page(selected)
        return Listing(selected, complete=kind.complete, reason=kind.reason)

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        for item in self._saved(resource, name)[1]:
            if item.name == name and item.namespace == namespace:
                return item
        key = f"{namespace}/{name}" if namespace else name
        raise NotFoundError(tr("The snapshot contains no {plural} {key}.", plural=resource.plural, key=key))

    def _saved(self, resource: Resource, text: str = "") -> tuple[SavedObjects, Iterator[KubeObject]]:
        """Return how a kind was saved, and its objects whose JSON contains ``text``."""
        kind = self._kinds.get((resource.group, resource.plural))
        if kind is None or not kind.member:
            reason = kind.reason if kind is not None else ""
            if reason == NO_SUCH_KIND:
                raise NotFoundError(tr("The cluster has no {plural}.", plural=resource.plural))
            advice = tr("When it was saved: {reason}", reason=reason) if reason else ""
            if self.archive is None:
                advice = tr(
                    "A database file has only OVN's rows. For a whole cluster, use ko-tui snapshot save FILE."
                )
            raise NotInSnapshotError(
                tr("{name} does not contain {plural}.", name=self._label, plural=resource.plural), advice
            )
        return kind, self._decoded(kind, text.encode())

    def _decoded(self, kind: SavedObjects, text: bytes) -> Iterator[KubeObject]:
        assert self.archive is not None
        with self.archive.decoding(f"{kind.member} ({kind.plural})"):
            with self._lock:
                if kind.member not in self._items:
                    items = _RAW_OBJECTS.decode(self.archive.read(kind.member))
                    if not all(map(_METADATA.search, items)):  # a search for a text would skip them
                        raise ValueError(tr("unexpected content"))
                    self._items[kind.member] = items
            yield from (_OBJECT.decode(item) for item in self._items[kind.member] if text in bytes(item))

    def watch(self, resource: Resource, **_: Any) -> Iterator[WatchEvent]:
        """Return no events: a snapshot never changes."""
        return iter(())

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        """Return the recorded result of this command. Raises NotInSnapshotError for any other."""
        result = None if options.get("stdin") else self._saved_result(pod, tuple(argv))
        if result is None:
            raise NotInSnapshotError(
                tr(
                    "{name} does not contain the output of {command} in {pod}.",
                    name=self._label,
                    command=" ".join(argv[:6]),
                    pod=pod,
                ),
                tr("Run it on the live cluster."),
            )
        stdout = _deliver(result.stdout, options.get("on_stdout"))
        stderr = _deliver(result.stderr, options.get("on_stderr"))
        return replace(result, stdout=stdout, stderr=stderr)

    def _saved_result(self, pod: PodRef, argv: tuple[str, ...]) -> ExecResult | None:
        if self.archive is None:
            return None
        plain_argv = normalize_argv(argv)
        runs = (self._runs.get((pod, form)) for form in (argv, plain_argv, *_former_commands(argv)))
        if run := next(filter(None, runs), None):
            return ExecResult(
                read_output(self.archive, run), self.archive.read(run.err), run.exit_code, run.duration_ms
            )
        match plain_argv:
            case ("ovs-vsctl", "find", table, condition):
                return self._filtered(pod, ("ovs-vsctl", "list", table), _find_records, condition)
            case ("ovs-ofctl", "dump-flows", bridge, *conditions):
                dumps = (("ovs-ofctl", *flags, "dump-flows", bridge) for flags in ((), ("--no-stats",)))
                results = (self._filtered(pod, dump, _table_flows, ",".join(conditions)) for dump in dumps)
                return next(filter(None, results), None)
        return None

    def _filtered(
        self, pod: PodRef, argv: tuple[str, ...], select: Callable[[str, str], str | None], condition: str
    ) -> ExecResult | None:
        """Return the part of a saved output that meets a condition; None if it is missing or not supported."""
        run = self._runs.get((pod, argv))
        if run is None or run.exit_code or self.archive is None:
            return None
        text = select(self._last_output(self.archive, run).decode(errors="replace"), condition)
        return None if text is None else ExecResult(text.encode(), b"", 0, 0.0)

    def logs(self, pod: PodRef, *, tail: int = 200, previous: bool = False, **_: Any) -> bytes:
        """Return the last lines of a saved log. Raises NotInSnapshotError for any other."""
        saved = self._runs.get((pod, PREVIOUS_LOGS if previous else LOGS))
        if saved is None or self.archive is None:
            raise NotInSnapshotError(
                tr("The logs of {pod} were not recorded.", pod=pod), tr("Read them on the live cluster.")
            )
        lines = self.archive.read(saved.out).splitlines(keepends=True)
        return b"".join(lines[-tail:])

    def _read_only(self, *_: Any, **__: Any) -> NoReturn:
        raise UsageError(tr("A snapshot cannot be changed."), tr("Open the live cluster."))

    create = patch = delete = _read_only

    def may(self, verb: str, resource: Resource, *, subresource: str = "", **_: Any) -> bool:
        """Allow only reading."""
        return verb in _READ_VERBS and not subresource

    def close(self) -> None:
        if self.archive is not None:
            self.archive.close()


def _check_schema(database: Database, name: str) -> None:
    """Raise ValueError if a database is empty or another one, or if its first rows do not fit its schema."""
    if database.name != name or not any(database.tables.values()):
        raise ValueError(tr("it has no rows of {schema}", schema=name))
    for table in database.tables.values():
        for _, row in islice(table.structs(dict), _SAMPLE_ROWS):
            if unknown := row.keys() - table.columns.keys() - {"_uuid", "_version"}:
                raise ValueError(
                    tr("its schema lacks the column {name}", name=f"{table.name}.{min(unknown)}")
                )


def _former_commands(argv: Sequence[str]) -> list[tuple[str, ...]]:
    """Return the commands under which version 0.2.0 saved the NAT rules of a gateway."""
    tool, _, rest = " ".join(argv).partition("-")
    variants = {"nft-save -c -t nat": ("save", "legacy-save"), "legacy-save -c": ("legacy-save",)}
    return [(f"{tool}-{variant}", "-c", "-t", "nat") for variant in variants.get(rest, ())]


def _deliver(output: bytes, callback: OnBytes | None) -> bytes:
    """Pass output to a callback if there is one. Return what belongs in the result."""
    if callback is None:
        return output
    if output:
        callback(output)
    return b""


def _find_records(listing: str, condition: str) -> str | None:
    """Return the output of ``ovs-vsctl find`` from that of ``list``; None unless the condition is COLUMN:KEY=VALUE."""
    parts = re.fullmatch(r"([\w-]+):([\w-]+)=(.+)", condition)
    if parts is None:
        return None
    column, key, value = parts.groups()
    pattern = re.compile(
        rf'^{normalize_name(column)} *: .*[{{ ]{re.escape(key)}="?{re.escape(value)}"?[,}}]', re.MULTILINE
    )
    records = listing.rstrip("\n").split("\n\n")
    return "\n".join(f"{record}\n" for record in records if pattern.search(record))


def _table_flows(dump: str, condition: str) -> str | None:
    """Return the flows of a dump; None unless the condition is "", table=NUMBER, metadata=KEY or both."""
    if condition in ("", "table=255"):  # all tables
        return dump
    terms = re.fullmatch(r"(table=(?:0|[1-9][0-9]{0,2}))?,?(metadata=0x[1-9a-f][0-9a-f]*)?", condition)
    if terms is None:
        return None
    if terms[2]:  # parsing all flows takes much longer
        table = "" if terms[1] in (None, "table=0") else rf"{terms[1]}\b.*"  # 0 is not always printed
        dump = "\n".join(filter(re.compile(rf"{table}{terms[2]}\b.*actions=").search, dump.splitlines()))
    return "".join(f"{flow.raw}\n" for flow in parse_dump(dump) if terms[1] in (None, f"table={flow.table}"))
