"""The column types of an OVSDB schema (RFC 7047, sections 3.2 and 5.1).

Decoded, an optional scalar is its value or None, a set a tuple, a map a dict, and a reference the UUID of its row.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Literal

from msgspec import Struct

from ko_tui.ovn.ovsdb.rows import many, value

Shape = Literal["scalar", "optional", "set", "map"]
_DEFAULTS: Mapping[str, Any] = {
    "string": "",
    "integer": 0,
    "real": 0.0,
    "boolean": False,
    "uuid": "00000000-0000-0000-0000-000000000000",
}
_TYPES = {name: frozenset({type(default)}) for name, default in _DEFAULTS.items()} | {
    "real": frozenset({int, float})
}


class ColumnType(Struct, frozen=True):
    """The parts of a column's type that are needed to read it."""

    name: str
    shape: Shape
    key: str  # the atomic type of the value, of the members of a set, or of the keys of a map
    value: str = ""  # the atomic type of the values of a map
    min_size: int = 0  # of a set
    choices: Sequence[Any] = ()  # the allowed values; () for any
    ref_table: str = ""  # the table of the rows that it refers to

    def default(self) -> Any:
        """Return the column's value in a row that omits it."""
        if self.shape == "map":
            return {}
        if self.shape == "set":
            return ()
        return None if self.shape == "optional" else _DEFAULTS[self.key]

    def decode(self, json: Any) -> Any:
        """Return a value in file notation as a Python value. Raises ValueError if it has the wrong type."""
        types = _TYPES[self.key]
        if self.shape == "map":
            pairs = _pairs(json)
            decoded: Any = dict(pairs) if self.key == self.value == "string" else value(json)
            has_valid_keys = types.issuperset(map(type, decoded))
            is_valid = has_valid_keys and _TYPES[self.value].issuperset(map(type, decoded.values()))
        elif type(json) in types:  # most values
            return (json,) if self.shape == "set" else json
        elif self.shape == "set":
            decoded = self._decode_set(json)
            is_valid = types.issuperset(map(type, decoded))
        else:
            decoded = value(json)
            is_valid = type(decoded) in types or (decoded is None and self.shape == "optional")
        if not is_valid:
            raise ValueError(f"column {self.name} has an unexpected value")
        return decoded

    def _decode_set(self, json: Any) -> tuple[Any, ...]:
        if self.key == "uuid" and type(json) is list and json[:1] == ["set"]:
            return tuple([uuid for _, uuid in json[1]])  # a switch has thousands
        return many(value(json))

    def apply_diff(self, old: Any, diff: Any) -> Any:
        """Return ``old`` with a difference applied, all in file notation (ovsdb/file.c, ``_is_diff``).

        The result is sorted, as the server has it.
        """
        if self.shape == "map":
            return _apply_map_diff(old, diff)
        if self.shape == "set":
            return _apply_set_diff(old, diff)
        return diff


def _apply_map_diff(old: Any, diff: Any) -> list[Any]:
    """Remove the pairs of ``diff`` that the map has, and set the others."""
    pairs = {} if old is None else {_hashable(key): [key, item] for key, item in _pairs(old)}
    for key, item in _pairs(diff):
        name = _hashable(key)
        if name in pairs and pairs[name][1] == item:
            del pairs[name]
        else:
            pairs[name] = [key, item]
    return ["map", [pairs[key] for key in sorted(pairs)]]


def _apply_set_diff(old: Any, diff: Any) -> list[Any]:
    """Remove the members of ``diff`` that the set has, and add the others."""
    members = {} if old is None else {_hashable(member): member for member in _members(old)}
    for member in _members(diff):
        if members.pop(_hashable(member), None) is None:
            members[_hashable(member)] = member
    return ["set", [members[key] for key in sorted(members)]]


def columns_of(table: Mapping[str, Any]) -> dict[str, ColumnType]:
    """Return the columns of one table of a schema. Raises one of ``database.DECODE_ERRORS`` if it is invalid."""
    return {name: _column_type(name, spec["type"]) for name, spec in table["columns"].items()}


def _column_type(name: str, spec: Any) -> ColumnType:
    if isinstance(spec, str):
        return ColumnType(name, "scalar", spec)
    key_type = _atomic_type(spec["key"])
    choices = _choices(spec["key"])
    if "value" in spec:
        return ColumnType(name, "map", key_type, _atomic_type(spec["value"]))
    ref_table = spec["key"].get("refTable", "") if isinstance(spec["key"], dict) else ""
    min_size = spec.get("min", 1)
    if spec.get("max", 1) != 1:
        return ColumnType(name, "set", key_type, min_size=min_size, choices=choices, ref_table=ref_table)
    shape: Shape = "optional" if min_size == 0 else "scalar"
    return ColumnType(name, shape, key_type, choices=choices, ref_table=ref_table)


def _atomic_type(base_type: Any) -> Any:
    return base_type if isinstance(base_type, str) else base_type["type"]


def _choices(base_type: Any) -> Sequence[Any]:
    """Return the values that a base type allows, or () if it has no constraint."""
    if not isinstance(base_type, dict):
        return ()
    if "enum" in base_type:
        return tuple(_members(base_type["enum"]))
    if "minInteger" in base_type or "maxInteger" in base_type:
        return range(base_type.get("minInteger", 0), base_type.get("maxInteger", 1 << 62) + 1)
    return ()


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
