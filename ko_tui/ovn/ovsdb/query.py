"""Which rows ``list`` and ``find`` of ovn-nbctl(8) select from a table, and in which order they print them."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct

from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.ovsdb.schema import ColumnType
from ko_tui.util.regex import regex

UUID = regex(r"[0-9A-Fa-f]{8}(?:-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}")
UUID_COLUMN = ColumnType(name="_uuid", shape="scalar", key="uuid")
_WORDS = {
    **dict.fromkeys(("true", "yes", "on", "1"), True),
    **dict.fromkeys(("false", "no", "off", "0"), False),
}
_NAMES = (
    "name",
    "logical_port",
    "hostname",
    "chassis_name",
    "external_ip",
    "vip",
    "target",
    "chassis",
    "table",
)
"""Columns by which the tools let a record be named, in whichever table has them."""
_NAME_KEYS = (
    "name", "name2", "logical-switch", "logical-router",
    "neutron:port_name", "neutron:network_name", "neutron:router_name",
)  # fmt: skip


def find_rows(
    rows: Iterable[Row],
    types: Mapping[str, ColumnType],
    table: str,
    columns: Sequence[str],
    where: Sequence[str],
    record: str,
) -> list[Row]:
    """Return rows with these columns (all when empty) that meet every condition, or the one named record.

    A set of one is its member, an empty set None, as in the tools' JSON. Raises UsageError for an unknown column or an
    invalid condition.
    """
    types = {"_uuid": UUID_COLUMN, **types}
    shown = [column_named(name, types, table).name for name in columns] or sorted(types)
    return [{name: _shape(row[name]) for name in shown} for row in select(rows, types, table, where, record)]


def guess_types(rows: Sequence[Row], known: Iterable[str]) -> dict[str, ColumnType]:
    """Return the types of columns of rows that came without a schema, as far as their values show them."""
    kinds = {bool: "boolean", int: "integer", float: "real"}
    types = {}
    for name in known:
        value = next((value for row in rows if (value := row.get(name)) is not None), "")
        kind = kinds.get(type(many(value)[0]), "string") if not isinstance(value, dict) else ""
        types[name] = ColumnType(name, "set", kind) if kind else ColumnType(name, "map", "string", "string")
    return types


def _shape(value: Any) -> Any:
    if isinstance(value, tuple):
        return None if not value else value[0] if len(value) == 1 else value
    return value


def select(
    rows: Iterable[Row], types: Mapping[str, ColumnType], table: str, where: Sequence[str], record: str = ""
) -> Iterator[Row]:
    """Yield the rows that meet every condition, or those that ``record`` names, with all their columns."""
    tests = [parse_condition(text, types, table) for text in where]
    if record:
        rows = _named(list(rows), record)
    return (row for row in rows if all(test.holds(row) for test in tests))


def _named(rows: list[Row], record: str) -> list[Row]:
    """Return the row with this UUID, else those with this name, else those whose UUID begins so."""
    if record == "." and len(rows) == 1:
        return rows
    if UUID.fullmatch(record):
        return [row for row in rows if row["_uuid"] == record.lower()]
    if named := [row for row in rows if record in _names(row)]:
        return named
    return [row for row in rows if len(record) >= 4 and str(row["_uuid"]).startswith(record.lower())]


def _names(row: Row) -> list[Any]:
    ids = row.get("external_ids") or {}
    return [row.get(name) for name in _NAMES] + [ids.get(key) for key in _NAME_KEYS]


def match_name(name: str, known: Iterable[str]) -> list[str]:
    """Return which of ``known`` the tools take ``name`` for: one written alike, or those that begin so."""
    known = list(known)
    if name in known:
        return [name]
    alike = [one for one in known if _plain(one) == _plain(name)]
    return alike or sorted(one for one in known if name and _plain(one).startswith(_plain(name)))


def _plain(name: str) -> str:
    return name.lower().replace("-", "_")


def column_named(name: str, types: Mapping[str, ColumnType], table: str) -> ColumnType:
    """Return the column that ``name`` or its beginning stands for. Raises UsageError."""
    found = match_name(name, types)
    if len(found) > 1:
        raise UsageError(
            tr(
                "{name!r} matches several columns of table {table}: {columns}.",
                name=name,
                table=table,
                columns=", ".join(found),
            )
        )
    if not found:
        raise UsageError(tr("Table {name} has no column {unknown!r}.", name=table, unknown=name))
    return types[found[0]]


# -- Conditions: COLUMN[:KEY]OPERATOR VALUE --

Datum = tuple[int, tuple[Any, ...], tuple[Any, ...]]
"""A value as the tools compare it: its size, its sorted members or keys, and the values of these keys."""


class Condition(Struct, frozen=True):
    """One condition of ``find``. ``key`` is that of a map's value, None for the whole column."""

    column: ColumnType
    key: Any
    operator: str
    wanted: Datum

    def holds(self, row: Row) -> bool:
        """Return whether a row meets it."""
        value = row[self.column.name]
        is_set_operator = self.operator.startswith("{")
        if self.key is None:
            actual = datum(self.column, value)
        elif self.key in value:
            actual = (1, (value[self.key],), ())
        elif is_set_operator:
            actual = (0, (), ())
        else:
            return False
        return _COMPARISONS[self.operator](actual, self.wanted)


def _members(value: Datum) -> frozenset[Any]:
    return frozenset(zip(value[1], value[2], strict=True) if value[2] else value[1])


_COMPARISONS: dict[str, Callable[[Datum, Datum], bool]] = {
    "=": lambda a, b: a == b,
    "!=": lambda a, b: a != b,
    "<": lambda a, b: a < b,
    ">": lambda a, b: a > b,
    "<=": lambda a, b: a <= b,
    ">=": lambda a, b: a >= b,
    "{=}": lambda a, b: a == b,
    "{!=}": lambda a, b: a != b,
    "{<}": lambda a, b: _members(a) < _members(b),
    "{>}": lambda a, b: _members(a) > _members(b),
    "{<=}": lambda a, b: _members(a) <= _members(b),
    "{>=}": lambda a, b: _members(a) >= _members(b),
    "{in}": lambda a, b: _members(a) <= _members(b),
    "{not-in}": lambda a, b: _members(a).isdisjoint(_members(b)),
}
_OPERATORS = sorted(_COMPARISONS, key=len, reverse=True)  # "<=" is not "<"


def datum(column: ColumnType, value: Any) -> Datum:
    """Return a column's value in the form in which values are compared and printed."""
    if column.shape == "map":
        pairs = sorted(value.items())
        return len(pairs), tuple(key for key, _ in pairs), tuple(item for _, item in pairs)
    members = tuple(sorted(many(value)))
    return len(members), members, ()


_WORD = r'(?:"(?:[^"\\]|\\.)*+"|\\.|[^":=, \[\]{}!<>\\])++'  # with its quotes
_KEY = rf"({_WORD})(?::({_WORD}))?"
_CONDITION = regex(rf"{_KEY}({'|'.join(map(re.escape, _OPERATORS))})(.+)", re.DOTALL)
_MEMBER = rf"({_WORD})"
_PAIR = rf"({_WORD}) *+= *+({_WORD})"


def parse_condition(text: str, types: Mapping[str, ColumnType], table: str) -> Condition:
    """Return a condition as ovn-nbctl(8) reads it. Raises UsageError."""
    try:
        name, word, operator, value = _groups(_CONDITION, text)
        column, key = _column_and_key(name, word, types, table)
        wanted = _read_datum(
            value, ColumnType(column.name, "set", column.value) if key is not None else column
        )
    except ValueError as error:
        raise UsageError(
            tr(
                "Invalid condition on table {table}: {text!r}: {problem}.",
                table=table,
                text=text,
                problem=error.args[0],
            ),
            tr("Write COLUMN[:KEY]=VALUE; a value with special characters in double quotes."),
        ) from None
    return Condition(column, key, operator, wanted)


def split_key(text: str, types: Mapping[str, ColumnType], table: str) -> tuple[ColumnType, Any]:
    """Return column and key of ``COLUMN[:KEY]``; the key is None when there is none. Raises UsageError."""
    try:
        name, word = _groups(re.compile(_KEY, re.DOTALL), text)
        return _column_and_key(name, word, types, table)
    except ValueError as error:
        raise UsageError(
            tr(
                "Invalid column of table {table}: {text!r}: {problem}.",
                table=table,
                text=text,
                problem=error.args[0],
            ),
            tr("Write COLUMN[:KEY]."),
        ) from None


def _groups(pattern: re.Pattern[str], text: str) -> Sequence[Any]:
    if (match := pattern.fullmatch(text)) is None:
        raise ValueError(tr("invalid syntax"))
    return match.groups()


def _column_and_key(
    name: str, word: str | None, types: Mapping[str, ColumnType], table: str
) -> tuple[ColumnType, Any]:
    column = column_named(_unescaped(name), types, table)
    if word is not None and column.shape != "map":
        raise ValueError(tr("column {column} has no keys", column=column.name))
    return column, None if word is None else _atom(word, column.key)


def _unescaped(word: str) -> str:
    """Return a word without the backslashes that are not between quotes."""
    return re.sub(r'("(?:[^"\\]|\\.)*+")|\\(.)', lambda match: match[1] or match[2], word, flags=re.DOTALL)


def _atom(word: str, kind: str) -> Any:
    word = _unescaped(word)
    if kind == "integer" and re.fullmatch(r"[+-]?[0-9]{1,19}", word):
        return int(word)
    if kind == "real" and re.fullmatch(r"[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?", word, re.ASCII):
        return float(word)
    if kind == "boolean" and word in _WORDS:
        return _WORDS[word]
    if kind == "uuid" and UUID.fullmatch(word):
        return word.lower()
    if kind == "string" and word[0] != '"':
        return word
    with suppress(ValueError):
        if kind == "string" and isinstance(text := json.loads(word, strict=False), str):
            return text
    raise ValueError(tr("{word!r} is not a valid {kind}", word=word, kind=kind))


def _read_datum(text: str, column: ColumnType) -> Datum:
    """Return a value as it is written on the command line: ``a``, ``[a, b]``, ``{k=v, l=w}``."""
    is_map = column.shape == "map"
    text = text.strip(" ")
    opening, closing = "{}" if is_map else "[]"
    item = _PAIR if is_map else _MEMBER
    inside = text[1:-1] if len(text) > 1 and text[0] == opening and text[-1] == closing else text
    _groups(re.compile(rf" *+(?:{item} *+,? *+)*+", re.DOTALL), inside if text else opening)
    pairs = [
        (_atom(found[0], column.key), _atom(found[1], column.value) if is_map else None)
        for found in (match.groups() for match in re.finditer(item, inside, re.DOTALL))
    ]
    pairs.sort(key=lambda pair: pair[0])
    keys = tuple(key for key, _ in pairs)
    if len(set(keys)) < len(keys):
        raise ValueError(tr("duplicate value"))
    least = 1 if column.shape == "scalar" else column.least
    if len(keys) < least or (len(keys) > 1 and column.shape in ("scalar", "optional")):
        raise ValueError(
            tr("column {column} does not hold {count} values", column=column.name, count=len(keys))
        )
    if column.choices and (other := [key for key in keys if key not in column.choices]):
        if isinstance(column.choices, range):
            low = column.choices[0]
            high = column.choices[-1]
            raise ValueError(tr("{key} is not between {low} and {high}", key=other[0], low=low, high=high))
        choices = ", ".join(map(str, column.choices))
        raise ValueError(tr("{key!r} is not one of {choices}", key=other[0], choices=choices))
    return len(keys), keys, tuple(value for _, value in pairs) if is_map else ()
