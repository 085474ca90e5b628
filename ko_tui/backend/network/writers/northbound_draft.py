"""Edit northbound rows in memory, step by step as kube-ovn-controller does, and turn the result into operations."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Any
from uuid import uuid4

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.ovsdb.schema import ColumnType

_Key = tuple[str, str]  # a table and a UUID
_Index = dict[str, list[str]]  # the UUIDs of the rows with each value


class NorthboundDraft:
    """A database whose rows can be changed in place. Later reads see the changes. Sets are tuples."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._rows: dict[_Key, Row] = {}
        self._originals: dict[_Key, Row] = {}
        self._indexes: dict[str, dict[str, _Index]] = {}  # by table and column
        self._added: dict[str, list[str]] = {}
        self._dropped: set[str] = set()  # no longer referenced: the server collects them
        self._deleted: set[str] = set()

    def get(self, table: str, uuid: str) -> Row | None:
        """Return a row, or None if it does not exist."""
        key = table, uuid
        if key not in self._rows:
            row = self._database.table(table).get(uuid)
            if row is None:
                return None
            self._originals[key] = row
            self._rows[key] = deepcopy(row)
        return None if uuid in self._dropped or uuid in self._deleted else self._rows[key]

    def find(self, table: str, external_ids: Mapping[str, str] | None = None, **columns: Any) -> list[Row]:
        """Return the rows with these external IDs and values."""
        ids = external_ids or {}
        text = next((value for value in (*columns.values(), *ids.values()) if isinstance(value, str)), "")
        stored = self._database.table(table)
        uuids = [uuid for uuid in stored if text.encode() in stored.raw(uuid)]
        uuids += [uuid for name, uuid in self._rows if name == table]
        rows = filter(None, (self.get(table, uuid) for uuid in dict.fromkeys(uuids)))
        return [row for row in rows if has_values(row, columns) and has_ids(row, ids)]

    def named(self, table: str, name: str) -> Row | None:
        """Return the row with a name, or None."""
        rows = self.lookup(table, "name", name)
        return rows[-1] if rows else None

    def lookup(self, table: str, column: str, value: str) -> list[Row]:
        """Return the rows with a value in a column that is never changed, without a scan of the table."""
        uuids = self._index(table, column).get(value, ())
        return [row for uuid in uuids if (row := self.get(table, uuid))]

    def _index(self, table: str, column: str) -> _Index:
        indexes = self._indexes.setdefault(table, {})
        if column not in indexes:
            index = indexes[column] = {}
            for row in (*self._database.table(table).rows((column,)), *self.added(table)):
                index.setdefault(row[column], []).append(row["_uuid"])
        return indexes[column]

    def added(self, table: str) -> list[Row]:
        """Return the rows that were inserted into a table, and still exist."""
        return [row for uuid in self._added.get(table, ()) if (row := self.get(table, uuid))]

    def add(self, table: str, **columns: Any) -> Row:
        """Insert a row. Columns that this release of OVN lacks are not written."""
        row = {name: column.default() for name, column in self._database.table(table).columns.items()}
        row.update(
            (name, dict(value) if isinstance(value, dict) else value) for name, value in columns.items()
        )
        uuid = row["_uuid"] = str(uuid4())
        self._rows[table, uuid] = row
        self._added.setdefault(table, []).append(uuid)
        for column, index in self._indexes.get(table, {}).items():
            index.setdefault(row[column], []).append(uuid)
        return row

    def allows(self, table: str, column: str, value: object) -> bool:
        """Return whether the schema allows a value in a column."""
        choices = self._database.table(table).columns[column].choices
        return not choices or value in choices

    def ensure(self, table: str, name: str, **columns: Any) -> Row:
        """Return the row with a name. If there is none, insert one with these columns."""
        return self.named(table, name) or self.add(table, name=name, **columns)

    def delete(self, row: Row | None) -> None:
        """Delete a row that needs no parent, such as a switch or port group. None is ignored."""
        if row is not None:
            self._deleted.add(row["_uuid"])

    def children(self, parent: Row, column: str, table: str) -> list[Row]:
        """Return the rows of ``table`` that a column refers to."""
        return [row for uuid in many(parent[column]) if (row := self.get(table, uuid))]

    def add_child(self, parent: Row, column: str, table: str, /, **columns: Any) -> Row:
        """Insert a row that exists as long as a column of its parent refers to it."""
        row = self.add(table, **columns)
        parent[column] = (*parent[column], row["_uuid"])
        return row

    def drop_child(self, parent: Row, column: str, row: Row) -> None:
        """Remove a row from its parent, which deletes it."""
        unlink(parent, column, row)
        self._dropped.add(row["_uuid"])

    def operations(self) -> Iterator[dict[str, Any]]:
        """Yield the operations that make the database like the draft (RFC 7047, section 5.2)."""
        for (table, uuid), row in self._rows.items():
            original = self._originals.get((table, uuid))
            where = [["_uuid", "==", ["uuid", uuid]]]
            if uuid in self._deleted or uuid in self._dropped:
                if original is not None and uuid in self._deleted:
                    yield {"op": "delete", "table": table, "where": where}
            elif original is None:
                yield {"op": "insert", "table": table, "uuid": uuid, "row": self._difference(table, row, {})}
            elif difference := self._difference(table, row, original):
                yield {"op": "update", "table": table, "where": where, "row": difference}

    def _difference(self, table: str, row: Row, original: Row) -> dict[str, Any]:
        return {
            name: _encode(column, row[name])
            for name, column in self._database.table(table).columns.items()
            if not _is_same(row[name], original.get(name, column.default()))
        }


def link(parent: Row, column: str, row: Row) -> None:
    """Add a reference to a set column."""
    if row["_uuid"] not in parent[column]:
        parent[column] = (*parent[column], row["_uuid"])


def unlink(parent: Row, column: str, row: Row) -> None:
    """Remove a reference from a set column."""
    parent[column] = tuple(uuid for uuid in parent[column] if uuid != row["_uuid"])


def has_values(row: Row, columns: Mapping[str, Any]) -> bool:
    """Return whether a row has these values. A column that its table lacks counts as equal."""
    return all(_is_same(row.get(name, value), value) for name, value in columns.items())


def has_ids(row: Row, external_ids: Mapping[str, str]) -> bool:
    """Return whether a row has these external IDs, among others."""
    return all(row["external_ids"].get(key) == value for key, value in external_ids.items())


def _is_same(first: Any, second: Any) -> bool:
    if isinstance(first, tuple) and isinstance(second, tuple):
        return set(first) == set(second)
    return bool(first == second)


def _encode(column: ColumnType, value: Any) -> Any:
    if column.shape == "map":
        return ["map", [[key, item] for key, item in value.items()]]
    atoms = [["uuid", atom] if column.key == "uuid" else atom for atom in dict.fromkeys(many(value))]
    return atoms[0] if atoms and column.shape != "set" else ["set", atoms]
