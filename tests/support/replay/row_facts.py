"""Compare two northbound databases without their UUIDs. All that is left out is in ``IGNORED``, with its reason."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many
from tests.support.replay.memory_copy import reference_columns

IGNORED = {
    ("NB_Global", "nb_cfg"): "a counter for ovn-nbctl --wait",
    ("NB_Global", "sb_cfg"): "a counter for ovn-nbctl --wait",
    ("NB_Global", "hv_cfg"): "a counter for ovn-nbctl --wait",
    ("NB_Global", "nb_cfg_timestamp"): "the time of a counter",
    ("NB_Global", "sb_cfg_timestamp"): "the time of a counter",
    ("NB_Global", "hv_cfg_timestamp"): "the time of a counter",
    ("Logical_Switch_Port", "up"): "ovn-northd writes it when a node binds the port",
    ("Logical_Router_Port", "status"): "ovn-northd writes it when a node binds the port",
}
_NAMED_TABLES = frozenset(
    {
        "Address_Set",
        "HA_Chassis_Group",
        "Load_Balancer",
        "Load_Balancer_Group",
        "Logical_Router",
        "Logical_Router_Port",
        "Logical_Switch",
        "Logical_Switch_Port",
        "Meter",
        "Port_Group",
    }
)
"""The tables whose rows are identified by their names. Any other row is identified by its whole content."""


def differences(predicted: Database, recorded: Database) -> tuple[list[str], list[str]]:
    """Return the facts that only the first database has, and those that only the second has.

    A fact is one value of a row. Equal rows count once, and the backends of a VIP have no order.
    """
    predicted_facts = set(_facts(predicted, recorded))
    recorded_facts = set(_facts(recorded, predicted))
    return sorted(predicted_facts - recorded_facts), sorted(recorded_facts - predicted_facts)


def _facts(database: Database, other: Database) -> Iterator[str]:
    """Yield the facts of the rows that the other database does not store in the same way."""
    for name, table in database.tables.items():
        if table is other.tables.get(name):
            continue
        is_root = database.schema["tables"][name].get("isRoot")
        for row in table.without(other.table(name)).rows():
            if name in _NAMED_TABLES:
                yield from _named_row_facts(database, name, row)
            elif is_root or row["_uuid"] in other.table(name):  # a new child is a fact of its parent
                yield f"{name} {_text(_content(database, name, row))}"


def _named_row_facts(database: Database, table: str, row: Row) -> Iterator[str]:
    title = f"{table} {row['name']}"
    yield title
    for column, value in _content(database, table, row).items():
        members = value.items() if isinstance(value, dict) else value if isinstance(value, list) else [value]
        if column != "name":
            yield from (f"{title} {column}: {_text(member)}" for member in members)


def _content(database: Database, table: str, row: Row) -> dict[str, Any]:
    """Return the columns that do not have their default. References are replaced by names or contents."""
    columns = database.table(table).columns
    references = reference_columns(database, table)
    content: dict[str, Any] = {}
    for column, value in row.items():
        if column == "_uuid" or (table, column) in IGNORED or value == columns[column].default():
            continue
        if column in references:
            targets = (_target(database, references[column]["refTable"], uuid) for uuid in many(value))
            content[column] = sorted(targets, key=_text)
        elif column == "vips":
            content[column] = {vip: sorted(backends.split(",")) for vip, backends in value.items()}
        else:
            content[column] = sorted(value) if isinstance(value, tuple) else value
    return content


def _target(database: Database, table: str, uuid: str) -> Any:
    row = database.table(table).get(uuid, ("name",) if table in _NAMED_TABLES else ())
    assert row is not None, f"{table} has no row {uuid}"
    return row["name"] if table in _NAMED_TABLES else _content(database, table, row)


def _text(value: Any) -> str:
    return json.dumps(value, sort_keys=True)
