"""Decode the rows that ovn-nbctl, ovn-sbctl and ovs-vsctl print with ``--format=json`` (RFC 7047, section 5.1).

An empty set becomes None, a set of one its member, a larger set a tuple, a map a dict, and a UUID its text.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder

Row = dict[str, Any]
"""Values by column name."""


class InvalidTableError(ValueError):
    """The text is not a table in JSON."""


class _PrintedTable(msgspec.Struct):
    headings: list[str]
    data: list[list[Any]]


TABLE_DECODER = json_decoder(_PrintedTable)


def parse_table(text: str | bytes) -> list[Row]:
    """Return the rows of a printed table, or of several consecutive tables. Raises InvalidTableError."""
    rows: list[Row] = []
    for line in text.splitlines():
        if not line.strip():
            continue
        try:
            table = TABLE_DECODER.decode(line)
        except msgspec.DecodeError as error:
            raise InvalidTableError(tr("{error} in {line!r}", error=error, line=line[:80])) from error
        rows += [dict(zip(table.headings, map(value, cells), strict=True)) for cells in table.data]
    return rows


def value(cell: Any) -> Any:
    """Return one cell as a Python value."""
    if isinstance(cell, list) and len(cell) == 2:
        kind, content = cell
        if kind in ("uuid", "named-uuid"):
            return content
        if kind == "set":
            return collapse_set(
                tuple([value(member) if type(member) is list else member for member in content])
            )
        if kind == "map":
            return {value(key): value(item) for key, item in content}
    return cell


def collapse_set(members: tuple[Any, ...]) -> Any:
    """Return None for an empty set, the member of a set of one, and a larger set unchanged."""
    if len(members) == 1:
        return members[0]
    return members or None


def many(cell: Any) -> tuple[Any, ...]:
    """Return a set column as a tuple, whether it holds none, one or many."""
    if cell is None:
        return ()
    return cell if isinstance(cell, tuple) else (cell,)


def referenced_rows(rows: Mapping[str, Row], uuids: object) -> list[Row]:
    """Return those of the rows, by UUID, that a column of references points to."""
    return [rows[uuid] for uuid in many(uuids) if uuid in rows]
