"""A saved cluster whose rows and objects a test removes or alters, also between two questions."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any
from uuid import uuid4

import msgspec

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import CopiedSource
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.drift.incremental import IncrementalComparison
from ko_tui.backend.drift.registry import COMPARISONS
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.session import Session, open_session
from ko_tui.backend.source import Resource
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row
from tests.recordings import FOLDER
from tests.replay.memory_copy import commit
from tests.saved import uncached

REAL_FILE = str(FOLDER / "real-v1.16.2.kosnap")


class ChangedCluster:
    """A snapshot with changes. ``session`` is its Cluster. Values are in file notation: ``["set", []]``.

    A ``record`` is a name or a UUID. The southbound database stays as it is.
    """

    def __init__(self, path: str = REAL_FILE) -> None:
        self.session: Session = open_session(SessionOptions(snapshot=path))
        self._source = uncached(self.session)
        self._objects: dict[tuple[Resource, str], KubeObject | None] = {}
        self._original = self.database
        saved = _SavedObjects(self._source)
        changed: Any = CopiedSource(saved, {}, self._objects)  # type: ignore[arg-type]
        self._source.list = lambda resource, on_page=None, **options: changed.list(resource, **options)
        self._source.get = changed.get
        _forget_reads(self.session)

    @property
    def database(self) -> Database:
        database: Database = self._source.database("nb")
        return database

    def undo(self) -> None:
        """Undo all changes, so that tests can share the cluster."""
        self._source._databases["nb"] = self._original
        self._objects.clear()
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
        uuid = str(uuid4())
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
        item = msgspec.convert(fields, KubeObject)
        self._objects[KINDS[kind].resource, item.key] = item
        _forget_reads(self.session)

    def delete_object(self, kind: str, key: str) -> None:
        self._objects[KINDS[kind].resource, key] = None
        _forget_reads(self.session)

    def _mutate(self, table: str, record: str, mutation: list[Any]) -> None:
        self.transact(
            {"op": "mutate", "table": table, "where": self._where(table, record), "mutations": [mutation]}
        )

    def _where(self, table: str, record: str) -> list[list[Any]]:
        return [["_uuid", "==", ["uuid", self.row(table, record)["_uuid"]]]]


class _SavedObjects:
    """The methods that a source had before they were replaced."""

    def __init__(self, source: Any) -> None:
        self.info, self.list, self.get = source.info, source.list, source.get


def _forget_reads(cluster: Cluster) -> None:
    """Empty the cache, but keep the last comparison, so that the next one is incremental."""
    comparison = cluster.cache.peek("comparison")
    cluster.cache.forget()
    cluster.cache.put("comparison", comparison.value if comparison else IncrementalComparison(COMPARISONS))
