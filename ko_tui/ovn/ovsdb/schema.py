"""Schema."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal

from msgspec import Struct

from ko_tui.ovn.ovsdb.rows import many, value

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


class ColumnType(Struct, frozen=True):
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


def columns_of(table: Mapping[str, Any]) -> dict[str, ColumnType]:
    """Return the columns of one table of a schema. Raises ValueError when it is no schema."""
    return {name: _column(name, spec["type"]) for name, spec in table["columns"].items()}


def _column(name: str, kind: Any) -> ColumnType:
    if isinstance(kind, str):
        return ColumnType(name, "scalar", kind)
    key = kind["key"]
    base = key if isinstance(key, str) else key["type"]
    choices: Sequence[Any] = ()
    if isinstance(key, dict) and "enum" in key:
        choices = tuple(_members(key["enum"]))
    elif isinstance(key, dict) and ("minInteger" in key or "maxInteger" in key):
        choices = range(key.get("minInteger", 0), key.get("maxInteger", 1 << 62) + 1)
    if "value" in kind:
        value = kind["value"]
        return ColumnType(name, "map", base, value if isinstance(value, str) else value["type"])
    if kind.get("max", 1) != 1:
        return ColumnType(name, "set", base, least=kind.get("min", 1), choices=choices)
    return ColumnType(name, "optional" if kind.get("min", 1) == 0 else "scalar", base, choices=choices)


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
