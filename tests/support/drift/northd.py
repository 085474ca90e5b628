"""A real ovn-northd on a copy of a saved cluster, which returns to the saved rows after each change."""

from collections.abc import Iterator, Sequence
from typing import Any

import msgspec

from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.ovn.ovsdb.database import Database
from tests.support.ovn_copy import DATABASES, OvnCopy
from tests.support.recordings import Object

RowChange = tuple[str, str, Any]
"""A table, a UUID, and the row in file notation or None."""


class Northd(OvnCopy):
    """Uses the ovn-northd in PATH, which must be the one that wrote the saved flows."""

    _sequence = 1_000_000

    def changes_by(self, operations: Sequence[Object]) -> dict[DatabaseName, list[RowChange]]:
        """Return the rows of both databases that differ after a transaction, and undo it."""
        before = {name: self.database(name) for name in DATABASES}
        self._commit(operations)
        after = {name: self.database(name) for name in DATABASES}
        changes = {name: list(differences(before[name], after[name])) for name in DATABASES}
        self.request("northd.ctl", "pause")
        for name in DATABASES:
            self._send(name, list(undoing(before[name], after[name])))
        self.request("northd.ctl", "resume")
        self._commit([])
        return changes

    def _commit(self, operations: Sequence[Object]) -> None:
        """Commit to the northbound database, and wait for the flows as ``ovn-nbctl --wait=sb`` does."""
        self._sequence += 1
        globals_row = {"table": "NB_Global", "where": []}
        self._send("nb", [*operations, {"op": "update", "row": {"nb_cfg": self._sequence}} | globals_row])
        wait = {"op": "wait", "columns": ["sb_cfg"], "until": "==", "rows": [{"sb_cfg": self._sequence}]}
        self._send("nb", [wait | globals_row | {"timeout": 60_000}])

    def _send(self, name: DatabaseName, operations: Sequence[Object]) -> None:
        errors = [
            result
            for result in self.request("db.sock", "transact", SCHEMA[name], *operations)
            if result and "error" in result
        ]
        assert not errors, errors


def differences(old: Database, new: Database) -> Iterator[RowChange]:
    """Yield the rows that differ, except for the counters of the global tables."""
    for name, table in new.tables.items():
        old_table = old.table(name)
        if table is old_table or name.endswith("_Global"):
            continue
        yield from ((name, uuid, None) for uuid in old_table if uuid not in table)
        for uuid in table.without(old_table):
            if table.get(uuid) != old_table.get(uuid):
                yield name, uuid, msgspec.json.decode(table.raw(uuid))


def undoing(old: Database, new: Database) -> Iterator[Object]:
    """Yield the operations that turn ``new`` into ``old``, with the same UUIDs."""
    for name, uuid, row in differences(new, old):
        target = {"table": name, "where": [["_uuid", "==", ["uuid", uuid]]]}
        if row is None:
            yield {"op": "delete"} | target
        elif uuid not in new.table(name):
            yield {"op": "insert", "table": name, "uuid": uuid, "row": row}
        else:
            columns = new.table(name).columns
            defaults = {key: _default(columns[key]) for key in msgspec.json.decode(new.table(name).raw(uuid))}
            yield {"op": "update", "row": defaults | row} | target


def _default(column: Any) -> Any:
    value = column.default()
    if isinstance(value, dict):
        return ["map", []]
    return ["set", []] if value is None or isinstance(value, tuple) else value
