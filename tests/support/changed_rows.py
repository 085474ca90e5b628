"""A saved cluster whose rows and objects a test removes or alters, also between two questions."""

import json
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any
from uuid import NAMESPACE_OID, uuid4, uuid5

import msgspec
import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER, OVS_LABELS, PINGER
from ko_tui.backend.access.cluster.trends import Trends
from ko_tui.backend.access.guard.tables import LIST_CONNTRACK, LIST_SOCKETS
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import (
    EVENTS,
    LEASES,
    PODS,
    VMIS,
    VMS,
    ExecResult,
    Listing,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    Resource,
)
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row
from tests.support.copied_source import CopiedSource
from tests.support.northd_tape import translated
from tests.support.ovn_copy import OvnCopy
from tests.support.recordings import FOLDER
from tests.support.replay.transactions import commit
from tests.support.saved import uncached

REAL_FILE = str(FOLDER / "real-v1.16.2.kosnap")
_TRAFFIC = frozenset({LIST_SOCKETS[2], LIST_CONNTRACK[2]})
ROWS_MODEL = "model of the rows"  # in the cache


class ChangedCluster:
    """A snapshot with changes. ``session`` is its Cluster. Values are in file notation: ``["set", []]``.

    A ``record`` is a name or a UUID. The flows follow the rows only with :meth:`run_northd` or :meth:`nbctl`.
    """

    def __init__(self, path: str = REAL_FILE, *, keeps_connections: bool = False) -> None:
        self.session: Cluster = open_session(SessionOptions(snapshot=path))
        self._source = uncached(self.session)
        if not keeps_connections:  # what the nodes did with these does not follow the changes
            self._source.recorded = {}
            self._source.has_stacks = False
            runs = self._source._runs.items()
            self._source._runs = {key: run for key, run in runs if _TRAFFIC.isdisjoint(run.argv)}
        self._objects: dict[tuple[Resource, str], KubeObject | None] = {}
        self._original = self.database
        self.patches = pytest.MonkeyPatch()  # for limits that are too high to reach
        saved = _SavedObjects(self._source)
        changed: Any = CopiedSource(saved, {}, self._objects)  # type: ignore[arg-type]
        self._source.list = lambda resource, on_page=None, **options: changed.list(resource, **options)
        self._source.get = changed.get
        self._original_south: Database | None = None
        self._outputs: list[tuple[str, str, Callable[[str], str | ExecResult]]] = []
        self._saved_exec = self._source.exec
        self._source.exec = self._exec
        self._logs: dict[str, bytes] = {}
        saved_logs = self._source.logs
        self._source.logs = lambda pod, **options: self._logs.get(pod.name) or saved_logs(pod, **options)
        _forget_reads(self.session)

    @property
    def database(self) -> Database:
        database: Database = self._source.database("nb")
        return database

    def undo(self) -> None:
        """Undo all changes, so that tests can share the cluster."""
        self._source._databases["nb"] = self._original
        self._objects.clear()
        self._outputs.clear()
        self._logs.clear()
        self.patches.undo()
        self.session.trends = Trends()
        if self._original_south is not None:
            self._source._databases["sb"] = self._original_south
        _forget_reads(self.session)

    def row(self, table: str, record: str) -> Row:
        """Return a decoded row."""
        (row,) = self.database.find(table, ("_uuid",), record=record)
        return self.database.table(table).get(row["_uuid"]) or {}

    def transact(self, *operations: Mapping[str, Any]) -> None:
        """Commit OVSDB operations, as a server would."""
        self._source._databases["nb"] = commit(self.database, operations)
        _forget_reads(self.session)

    def restore(self, database: Database) -> None:
        """Go back to an earlier :attr:`database`."""
        self._source._databases["nb"] = database
        _forget_reads(self.session)

    def nbctl(self, line: str) -> None:
        """Run ovn-nbctl on the saved databases, and let this machine's ovn-northd write the flows."""
        self._original_south = self._original_south or self._source.database("sb")
        with OvnCopy(self.session) as copy:
            copy.nbctl(shlex.split(line))
            self._source._databases.update(copy.databases())
        _forget_reads(self.session)

    def run_northd(self) -> None:
        """Write the flows that ovn-northd is recorded to make of the present rows."""
        self._original_south = self._original_south or self._source.database("sb")
        self._source._databases["sb"] = translated(self._original, self.database, self._original_south)
        _forget_reads(self.session)

    def set(self, table: str, record: str, **columns: Any) -> None:
        """Set columns of a row."""
        self.transact({"op": "update", "table": table, "where": self._where(table, record), "row": columns})

    def add(self, table: str, record: str, column: str, member: Any) -> None:
        """Add a member to a set, such as ``["uuid", UUID]``."""
        self._mutate(table, record, [column, "insert", ["set", [member]]])

    def remove(self, table: str, record: str, column: str, member: Any) -> None:
        """Remove a member of a set, or a key of a map. A row that loses its last reference is deleted."""
        self._mutate(table, record, [column, "delete", ["set", [member]]])

    def insert(self, table: str, row: Mapping[str, Any], parent: tuple[str, str, str] | None = None) -> str:
        """Insert a row, and return its UUID. ``parent`` is the table, record and column that refer to it."""
        uuid = str(uuid5(NAMESPACE_OID, repr((table, row, parent, len(self.database.table(table))))))
        self._source._databases["nb"] = self.database.changed([(table, uuid, dict(row))])
        _forget_reads(self.session)
        if parent:
            self.add(*parent, ["uuid", uuid])
        return uuid

    def delete(self, table: str, record: str) -> None:
        """Delete a row, and all references to it."""
        where = self._where(table, record)
        uuid = where[0][2][1]
        removals = [
            {"op": "mutate", "table": name, "where": [["_uuid", "==", ["uuid", parent["_uuid"]]]]}
            | {"mutations": [[column, "delete", ["uuid", uuid]]]}
            for name, rows in self.database.tables.items()
            for parent in rows.containing(uuid)
            for column, column_type in rows.columns.items()
            if column_type.key == "uuid" and uuid in str(parent[column])
        ]
        self.transact(*removals, {"op": "delete", "table": table, "where": where})

    def edit_object(self, kind: str, key: str, edit: Callable[[dict[str, Any]], object]) -> None:
        """Change an object in its JSON form. If ``edit`` renames it, the result is added as another object."""
        namespace, _, name = key.rpartition("/")
        fields = msgspec.json.decode(
            msgspec.json.encode(self._source.get(KINDS[kind].resource, namespace, name))
        )
        edit(fields)
        item = read_object(msgspec.json.encode({**fields, "kind": kind}), "edit")  # keeps the managedFields
        self._objects[KINDS[kind].resource, item.key] = item
        _forget_reads(self.session)

    def patch_object(self, kind: str, key: str, **parts: Mapping[str, Any]) -> None:
        """Set fields of the ``metadata``, ``spec`` or ``status`` of an object, or add to its maps there."""

        def patch(fields: dict[str, Any]) -> None:
            for part, values in parts.items():
                for name, value in values.items():
                    fields[part][name] = (
                        fields[part].get(name, {}) | value if isinstance(value, dict) else value
                    )

        self.edit_object(kind, key, patch)

    def add_object(self, kind: str, fields: Mapping[str, Any]) -> None:
        """Add an object, an Event or a Lease in its JSON form."""
        item = msgspec.convert(fields, KubeObject)
        unregistered = {"Event": EVENTS, "Lease": LEASES}
        self._objects[unregistered.get(kind) or KINDS[kind].resource, item.key] = item
        _forget_reads(self.session)

    def set_image_tag(self, tag: str) -> None:
        """Give the images of Kube-OVN another tag."""

        def retag(fields: dict[str, Any]) -> None:
            for container in fields["spec"]["containers"]:
                container["image"] = f"{container['image'].rpartition(':')[0]}:{tag}"

        for pod in (
            pod
            for app in (CONTROLLER, CENTRAL, CNI, PINGER, "kube-ovn-monitor", *OVS_LABELS)
            for pod in self.session.app_pods(app)
        ):
            self.edit_object("Pod", pod.key, retag)

    def set_log(self, pod: str, text: str) -> None:
        """Replace the log of a pod."""
        self._logs[pod] = text.encode()
        _forget_reads(self.session)

    def delete_object(self, kind: str, key: str) -> None:
        self._objects[KINDS[kind].resource, key] = None
        _forget_reads(self.session)

    def south_row(self, table: str, condition: str) -> Row:
        """Return the one southbound row that meets a condition such as ``hostname=node1``."""
        south: Database = self._source.database("sb")
        (row,) = south.find(table, (), [condition])
        return row

    def set_south(self, table: str, condition: str, **columns: Any) -> None:
        """Set columns of a southbound row; see :meth:`south_row`."""
        south = self._source.database("sb")
        self._original_south = self._original_south or south
        where = [["_uuid", "==", ["uuid", self.south_row(table, condition)["_uuid"]]]]
        self._source._databases["sb"] = commit(
            south, [{"op": "update", "table": table, "where": where, "row": columns}]
        )
        _forget_reads(self.session)

    def insert_south(self, table: str, **columns: Any) -> None:
        """Insert a southbound row."""
        south = self._source.database("sb")
        self._original_south = self._original_south or south
        self._source._databases["sb"] = south.changed([(table, str(uuid4()), columns)])
        _forget_reads(self.session)

    def edit_output(self, node: str, pattern: str, edit: Callable[[str], str | ExecResult]) -> None:
        """Change the output of the commands on a node that match a pattern. ``edit`` gets "" if none is saved."""
        self._outputs.append((node, pattern, edit))
        _forget_reads(self.session)

    def edit_interfaces(self, node: str, text: str, **columns: Any) -> None:
        """Set columns of those Interface rows of a node that contain a text."""

        def edit(output: str) -> str:
            first_line, _, rest = output.partition("\n")
            table = json.loads(first_line)
            for name in columns.keys() - table["headings"]:
                table["headings"].append(name)
                table["data"] = [[*row, ["set", []]] for row in table["data"]]
            for row in (row for row in table["data"] if text in json.dumps(row)):
                row[:] = (dict(zip(table["headings"], row, strict=True)) | columns).values()
            return f"{json.dumps(table)}\n{rest}"

        self.edit_output(node, "error(,link_state)? list Interface", edit)

    def _exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:
        edits = [
            edit
            for node, pattern, edit in self._outputs
            if re.search(pattern, " ".join(argv))
            and Pod(self._source.get(PODS, pod.namespace, pod.name)).node == node
        ]
        try:
            result: ExecResult = self._saved_exec(pod, argv, **options)
        except NotInSnapshotError:
            if not edits:
                raise
            result = ExecResult(b"", b"", 0, 0.0)
        for edit in edits:
            edited = edit(result.stdout.decode())
            result = ExecResult(edited.encode(), b"", 0, 0.0) if isinstance(edited, str) else edited
        return result

    def _mutate(self, table: str, record: str, mutation: list[Any]) -> None:
        self.transact(
            {"op": "mutate", "table": table, "where": self._where(table, record), "mutations": [mutation]}
        )

    def _where(self, table: str, record: str) -> list[list[Any]]:
        return [["_uuid", "==", ["uuid", self.row(table, record)["_uuid"]]]]


class _SavedObjects:
    """The methods that a source had before they were replaced."""

    def __init__(self, source: Any) -> None:
        self.info, self._list, self.get = source.info, source.list, source.get

    def list(self, resource: Resource, **options: Any) -> Any:
        """KubeVirt counts as installed, so that tests can add VMs."""
        try:
            return self._list(resource, **options)
        except NotFoundError, NotInSnapshotError:
            if resource not in (VMS, VMIS):
                raise
            return Listing([])


def _forget_reads(cluster: Cluster) -> None:
    """Empty the cache, but keep the model of ``check_all_rows``, so that its next check is incremental."""
    model = cluster.cache.peek(ROWS_MODEL)
    cluster.cache.forget()
    if model:
        cluster.cache.put(ROWS_MODEL, model.value)
