"""Values of a database as the tools print them (ovs-vsctl(8), "Database Values" and "Table Formatting Options")."""

import json
from typing import Any

from ko_tui.ovn.ovsdb.query import UUID, Datum
from ko_tui.ovn.ovsdb.schema import ColumnType
from ko_tui.util.regex import regex

_IDENTIFIER = regex(r"(?!(?:true|false)$)[A-Za-z_][A-Za-z0-9_.-]*")


def format_cell(column: ColumnType, cell: Datum) -> str:
    """Return a value in the format ``string``. A set has brackets even with one member."""
    size, keys, values = cell
    atoms = [format_atom(key, column.key) for key in keys]
    if column.shape == "map":
        pairs = zip(atoms, values, strict=True)
        return "{" + ", ".join(f"{key}={format_atom(value, column.value)}" for key, value in pairs) + "}"
    return "[" + ", ".join(atoms) + "]" if column.shape == "set" or not size else atoms[0]


def format_bare_cell(column: ColumnType, cell: Datum) -> str:
    """Return a value in the format ``bare``, without brackets and quotes."""
    _, keys, values = cell
    atoms = [_unquoted(key) for key in keys]
    if column.shape == "map":
        atoms = [f"{key}={_unquoted(value)}" for key, value in zip(atoms, values, strict=True)]
    return " ".join(atoms)


def format_json_cell(column: ColumnType, cell: Datum) -> str:
    """Return a value in the format ``json``."""
    return compact_json(json_value(column, cell))


def json_value(column: ColumnType, cell: Datum) -> Any:
    """Return a value in the JSON notation of RFC 7047, section 5.1."""
    size, keys, values = cell
    atoms = [["uuid", key] if column.key == "uuid" else key for key in keys]
    if column.shape == "map":
        value_atoms = [["uuid", value] if column.value == "uuid" else value for value in values]
        return ["map", [list(pair) for pair in zip(atoms, value_atoms, strict=True)]]
    return atoms[0] if size == 1 else ["set", atoms]


def compact_json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def format_atom(value: Any, atomic_type: str) -> str:
    return quote_string(value) if atomic_type == "string" else _unquoted(value)


def quote_string(text: str) -> str:
    """Return a string in quotes, unless it is an identifier that cannot be mistaken for another type."""
    is_identifier = _IDENTIFIER.fullmatch(text) and not UUID.fullmatch(text)
    return text if is_identifier else json.dumps(text, ensure_ascii=False)


def _unquoted(value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    return f"{value:.15g}" if isinstance(value, float) else str(value)
