"""Rows and the types of their columns, as printed by ovn-nbctl, ovn-sbctl and ovs-vsctl and as kept in files.

Printed with ``--format=json``, a set of one is its member, an empty set None, a larger set a tuple; a map is a dict; a
UUID is its text (RFC 7047, section 5.1).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Literal

import msgspec
from msgspec import Struct

from ko_tui.errors import ClusterError
from ko_tui.i18n import tr

Row = dict[str, Any]


class NotATable(ValueError):
    """The text is not a table in JSON."""


class _PrintedTable(msgspec.Struct):
    headings: list[str]
    data: list[list[Any]]
    caption: str = ""


_decoder = msgspec.json.Decoder(_PrintedTable)


def parse_table(text: str | bytes) -> list[Row]:
    """Return the rows of one table; several tables one after the other are joined. Raises NotATable."""
    rows: list[Row] = []
    lines = text.splitlines()
    for line in lines:
        if not line.strip():
            continue
        try:
            table = _decoder.decode(line)
        except msgspec.DecodeError as error:
            raise NotATable(tr("{error} in {line!r}", error=error, line=line[:80])) from error
        rows += [dict(zip(table.headings, map(value, cells), strict=True)) for cells in table.data]
    return rows


def value(cell: Any) -> Any:
    """Return one cell as a Python value."""
    if isinstance(cell, list) and len(cell) == 2:
        kind, content = cell
        if kind in ("uuid", "named-uuid"):
            return content
        if kind == "set":
            members = tuple(value(member) for member in content)
            return None if not members else members[0] if len(members) == 1 else members
        if kind == "map":
            return {value(key): value(item) for key, item in content}
    return cell


def many(cell: Any) -> tuple[Any, ...]:
    """Return a set column as a tuple, whether it holds none, one or many."""
    if cell is None:
        return ()
    return cell if isinstance(cell, tuple) else (cell,)


# -- Changes of rows, as ovsdb-client monitor prints them --


Change = tuple[str, str, dict[str, Any] | None]
"""Table, UUID, and the row's columns as a database file spells them; None: the row is gone."""


class UpdateLines:
    """Feed bytes as they come, get changes in the order in which they were made."""

    def __init__(self) -> None:
        self._begun: list[bytes] = []  # of the line that has not ended yet

    def feed(self, part: bytes) -> list[Change]:
        """Return the changes of the lines that ``part`` completes. Raises ClusterError."""
        first, *others = part.split(b"\n")
        self._begun.append(first)
        if not others:
            return []
        lines = [b"".join(self._begun), *others[:-1]]
        self._begun = others[-1:]
        return [change for line in lines if line.strip() for change in _changes(line)]


def _changes(line: bytes) -> Iterator[Change]:
    try:
        table = _decoder.decode(line)
        columns = table.headings[2:]
        if table.headings[:2] != ["row", "action"] or not table.caption:
            raise ValueError("no changes")
        uuid = ""
        for row in table.data:
            uuid = row[0] or uuid
            action = row[1]
            if action == "delete":
                yield table.caption, uuid, None
            elif action in ("insert", "new", "initial"):
                yield table.caption, uuid, dict(zip(columns, row[2:], strict=True))
            elif action != "old":
                raise ValueError(f"action {action}")
    except (msgspec.MsgspecError, ValueError, IndexError, TypeError) as error:
        shown = line[:80].decode("utf-8", "replace")
        raise ClusterError(
            tr("Unexpected output of ovsdb-client: {shown}", shown=shown),
            tr("Check its log in that pod."),
            title=tr("The southbound database cannot be followed"),
        ) from error


# -- The schema and the values of columns (RFC 7047, sections 3.2 and 5.1) --
#
# A scalar is itself; an optional scalar itself or None; a set a tuple; a map a dict; a reference the row's UUID.


Shape = Literal["scalar", "optional", "set", "map"]
_DEFAULTS: Mapping[str, Any] = {
    "string": "",
    "integer": 0,
    "real": 0.0,
    "boolean": False,
    "uuid": "00000000-0000-0000-0000-000000000000",
}


class Column(Struct, frozen=True):
    """A column's type, as far as reading needs it."""

    name: str
    shape: Shape
    key: str
    value: str = ""
    least: int = 0  # how many values a set has at least
    choices: Sequence[Any] = ()  # the only values that it may hold; () for any

    def default(self) -> Any:
        """Return the column's value in a row that does not name it."""
        if self.shape == "map":
            return {}
        if self.shape == "set":
            return ()
        return None if self.shape == "optional" else _DEFAULTS[self.key]

    def typed(self, json: Any) -> Any:
        """Return a value in the file's spelling as a Python value. Raises ValueError when it has another shape."""
        found = value(json)
        if self.shape == "set":
            return many(found)
        if isinstance(found, tuple | list) or isinstance(found, dict) is not (self.shape == "map"):
            raise ValueError(f"column {self.name} has an unexpected value")
        return found

    def changed(self, old: Any, difference: Any) -> Any:
        """Apply a difference to ``old``, both in the file's spelling (ovsdb/file.c, ``_is_diff``)."""
        if self.shape == "map":
            pairs = {_hashable(k): [k, v] for k, v in _pairs(old)} if old is not None else {}
            for key, value in _pairs(difference):
                name = _hashable(key)
                if name in pairs and pairs[name][1] == value:
                    del pairs[name]
                else:
                    pairs[name] = [key, value]
            return ["map", list(pairs.values())]
        if self.shape == "set":
            members = {_hashable(m): m for m in _members(old)} if old is not None else {}
            for member in _members(difference):
                if members.pop(_hashable(member), None) is None:
                    members[_hashable(member)] = member
            return ["set", list(members.values())]
        return difference


def columns_of(table: Mapping[str, Any]) -> dict[str, Column]:
    """Return the columns of one table of a schema. Raises ValueError when it is no schema."""
    return {name: _column(name, spec["type"]) for name, spec in table["columns"].items()}


def _column(name: str, kind: Any) -> Column:
    if isinstance(kind, str):
        return Column(name, "scalar", kind)
    key = kind["key"]
    base = key if isinstance(key, str) else key["type"]
    choices: Sequence[Any] = ()
    if isinstance(key, dict) and "enum" in key:
        choices = tuple(_members(key["enum"]))
    elif isinstance(key, dict) and ("minInteger" in key or "maxInteger" in key):
        choices = range(key.get("minInteger", 0), key.get("maxInteger", 1 << 62) + 1)
    if "value" in kind:
        value = kind["value"]
        return Column(name, "map", base, value if isinstance(value, str) else value["type"])
    if kind.get("max", 1) != 1:
        return Column(name, "set", base, least=kind.get("min", 1), choices=choices)
    return Column(name, "optional" if kind.get("min", 1) == 0 else "scalar", base, choices=choices)


def _members(json: Any) -> list[Any]:
    """Return the members of a set; one member may stand alone."""
    if isinstance(json, list) and len(json) == 2 and json[0] == "set" and isinstance(json[1], list):
        return json[1]
    return [json]


def _pairs(json: Any) -> list[list[Any]]:
    if isinstance(json, list) and len(json) == 2 and json[0] == "map" and isinstance(json[1], list):
        return json[1]
    raise ValueError("a map has an unknown form")


def _hashable(json: Any) -> Any:
    return tuple(json) if isinstance(json, list) else json
