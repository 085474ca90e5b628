"""Northbound rows in memory, which a writer adds step by step as kube-ovn-controller does."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Any
from uuid import uuid4

from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.ovsdb.schema import ColumnType

Columns = Mapping[str, ColumnType]


class NorthboundDraft:
    """A database that starts empty. Its rows are changed in place, and their sets are tuples."""

    def __init__(self, tables: Mapping[str, Columns]) -> None:
        self._tables = tables
        self._rows: dict[str, dict[str, Row]] = defaultdict(dict)  # by table and UUID
        self._named: dict[tuple[str, str], Row] = {}  # by table and name
        self._keyed: dict[tuple[object, ...], Row] = {}  # by parent, column and the values of the key

    def rows(self, table: str) -> list[Row]:
        """Return the rows of a table, in the order in which they were added."""
        return list(self._rows[table].values())

    def named(self, table: str, name: str) -> Row | None:
        """Return the row with a name, or None."""
        return self._named.get((table, name))

    def add(self, table: str, **columns: Any) -> Row:
        """Insert a row. The other columns have their defaults."""
        row = {name: column.default() for name, column in self._tables.get(table, {}).items()}
        row.update(
            (name, dict(value) if isinstance(value, dict) else value) for name, value in columns.items()
        )
        row["_uuid"] = str(uuid4())
        self._rows[table][row["_uuid"]] = row
        if "name" in columns:
            self._named[table, row["name"]] = row
        return row

    def allows(self, table: str, column: str, value: object) -> bool:
        """Return whether the schema allows a value in a column."""
        choices = self._tables[table][column].choices
        return not choices or value in choices

    def ensure(self, table: str, name: str, **columns: Any) -> Row:
        """Return the row with a name. If there is none, insert one with these columns."""
        return self.named(table, name) or self.add(table, name=name, **columns)

    def children(self, parent: Row, column: str, table: str) -> list[Row]:
        """Return the rows of ``table`` that a column refers to."""
        return [self._rows[table][uuid] for uuid in many(parent[column])]

    def add_child(self, parent: Row, column: str, table: str, /, **columns: Any) -> Row:
        """Insert a row that exists as long as a column of its parent refers to it."""
        row = self.add(table, **columns)
        parent[column] = (*parent[column], row["_uuid"])
        return row

    def keyed_child(self, parent: Row, column: str, table: str, /, **key: object) -> Row:
        """Return the child that an earlier call made with these values, or else insert one."""
        identity = (parent["_uuid"], column, *key.values())
        if identity not in self._keyed:
            self._keyed[identity] = self.add_child(parent, column, table, **key)
        return self._keyed[identity]

    def drop_child(self, parent: Row, column: str, table: str, row: Row) -> None:
        """Remove a row without a name from its parent, and delete it."""
        parent[column] = tuple(uuid for uuid in parent[column] if uuid != row["_uuid"])
        del self._rows[table][row["_uuid"]]


def link(parent: Row, column: str, row: Row) -> None:
    """Add a reference to a set column."""
    if row["_uuid"] not in parent[column]:
        parent[column] = (*parent[column], row["_uuid"])


def has_ids(row: Row, external_ids: Mapping[str, str]) -> bool:
    """Return whether a row has these external IDs, among others."""
    return all(row["external_ids"].get(key) == value for key, value in external_ids.items())
