"""Commit transactions to a database in memory, in place of ovsdb-server (RFC 7047, section 5.2)."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from typing import Any

import msgspec

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many

_SERIAL_NUMBERS = count()


class ConstraintError(Exception):
    """ovsdb-server would refuse the transaction."""


def commit(database: Database, operations: Sequence[Mapping[str, Any]]) -> Database:
    """Return the database after a transaction. Raises ConstraintError."""
    uuids = {
        operation["uuid-name"]: f"{next(_SERIAL_NUMBERS):08x}-0000-4000-8000-000000000000"
        for operation in operations
        if "uuid-name" in operation
    }
    result = database
    for operation in operations:
        result = result.changed(list(_changes(result, _resolved(operation, uuids), uuids)))
    result = _without_dangling_references(database, _without_orphans(database, result))
    _check_indexes(database, result)
    return result


def reference_columns(database: Database, table: str) -> dict[str, Mapping[str, str]]:
    """Return the columns of a table that refer to rows, each with its ``refTable`` and ``refType``."""
    columns = database.schema["tables"][table]["columns"]
    keys = {name: spec["type"]["key"] for name, spec in columns.items() if isinstance(spec["type"], dict)}
    return {name: key for name, key in keys.items() if isinstance(key, dict) and "refTable" in key}


def _resolved(value: Any, uuids: Mapping[str, str]) -> Any:
    if isinstance(value, dict):
        return {key: _resolved(item, uuids) for key, item in value.items()}
    if not isinstance(value, list | tuple):
        return value
    if len(value) == 2 and value[0] == "named-uuid":
        return ["uuid", uuids[value[1]]]
    return [_resolved(item, uuids) for item in value]


def _changes(
    database: Database, operation: Mapping[str, Any], uuids: Mapping[str, str]
) -> Iterator[tuple[str, str, Any]]:
    name = operation["table"]
    if operation["op"] == "insert":
        yield name, operation.get("uuid") or uuids[operation["uuid-name"]], operation["row"]
        return
    table = database.table(name)
    for uuid in _selected(database, name, operation["where"]):
        row = msgspec.json.decode(table.raw(uuid)) | operation.get("row", {})
        for column, mutator, value in operation.get("mutations", ()):
            row[column] = _mutated(row.get(column), mutator, value, table.columns[column].shape)
        yield name, uuid, None if operation["op"] == "delete" else row


def _selected(database: Database, name: str, where: Sequence[Any]) -> list[str]:
    table = database.table(name)
    uuids = list(table)
    for column, function, value in where:
        assert function == "=="
        if column == "_uuid":
            uuids = [uuid for uuid in uuids if uuid == value[1]]
        else:
            wanted = table.columns[column].decode(value)
            uuids = [uuid for uuid in uuids if (table.get(uuid, (column,)) or {})[column] == wanted]
    return uuids


def _members(value: Any) -> list[Any]:
    if value is None:
        return []
    return list(value[1]) if isinstance(value, list) and value[0] in ("set", "map") else [value]


def _mutated(old: Any, mutator: str, value: Any, shape: str) -> list[Any]:
    members = _members(old)
    given = _members(value)
    if shape != "map":
        kept = [member for member in members if member not in given]
        return ["set", kept + given if mutator == "insert" else kept]
    if mutator == "insert":
        return ["map", members + [pair for pair in given if pair[0] not in dict(members)]]
    return ["map", [pair for pair in members if pair not in given and pair[0] not in given]]


def _changed_tables(old: Database, new: Database) -> list[str]:
    return [name for name, table in new.tables.items() if table is not old.tables[name]]


def _referrers(database: Database, target: str) -> Iterator[tuple[str, str, bool]]:
    """Yield each table and column that refers to a table, and whether the reference is weak."""
    for name, table in database.tables.items():
        for column, key in reference_columns(database, name).items() if len(table) else ():
            if key["refTable"] == target:
                yield name, column, key.get("refType") == "weak"


def _without_orphans(old: Database, new: Database) -> Database:
    """Return ``new`` without the rows of non-root tables that have lost their last strong reference."""
    changed = _changed_tables(old, new)
    children = {key["refTable"] for name in changed for key in reference_columns(new, name).values()}
    orphans = []
    for name in {*changed, *children}:
        if len(new.table(name)) and not new.schema["tables"][name].get("isRoot"):
            used = _strongly_referenced(new, name)
            orphans += [(name, uuid, None) for uuid in new.table(name) if uuid not in used]
    return _without_orphans(new, new.changed(orphans)) if orphans else new


def _strongly_referenced(database: Database, target: str) -> set[str]:
    return {
        uuid
        for name, column, is_weak in _referrers(database, target)
        if not is_weak
        for row in database.table(name).rows((column,))
        for uuid in many(row[column])
    }


def _without_dangling_references(old: Database, new: Database) -> Database:
    """Return ``new`` without weak references to deleted rows. Raises ConstraintError for a strong one."""
    for target in _changed_tables(old, new):
        deleted = {*old.table(target)} - {*new.table(target)}
        for name, column, is_weak in _referrers(new, target) if deleted else ():
            for row in new.table(name).rows((column,)):
                if deleted.isdisjoint(many(row[column])):
                    continue
                if not is_weak:
                    raise ConstraintError(f"{name}.{column} refers to a deleted row")
                kept = ["set", [["uuid", uuid] for uuid in many(row[column]) if uuid not in deleted]]
                stored = msgspec.json.decode(new.table(name).raw(row["_uuid"]))
                new = new.changed([(name, row["_uuid"], stored | {column: kept})])
    return new


def _check_indexes(old: Database, new: Database) -> None:
    for name in _changed_tables(old, new):
        for index in new.schema["tables"][name].get("indexes", ()):
            keys = {tuple(row[column] for column in index) for row in new.table(name).rows(index)}
            if len(keys) != len(new.table(name)):
                raise ConstraintError(f"two rows of {name} have the same {index}")
