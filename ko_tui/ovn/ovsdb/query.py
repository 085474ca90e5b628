"""Select rows as the ``list`` and ``find`` commands of ovn-nbctl(8) do."""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct

from ko_tui.errors import UsageError
from ko_tui.ovn.ovsdb.rows import Row, collapse_set, many
from ko_tui.ovn.ovsdb.schema import ColumnType
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

UUID = regex(r"[0-9A-Fa-f]{8}(?:-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}")
UUID_COLUMN = ColumnType(name="_uuid", shape="scalar", key="uuid")
_BOOLEANS = {
    **dict.fromkeys(("true", "yes", "on", "1"), True),
    **dict.fromkeys(("false", "no", "off", "0"), False),
}
_NAME_COLUMNS = (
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
"""The columns that can name a record, in any table that has them. ``_NAME_KEYS`` are such keys of external_ids."""
_NAME_KEYS = (
    "name",
    "name2",
    "logical-switch",
    "logical-router",
    "neutron:port_name",
    "neutron:network_name",
    "neutron:router_name",
)


def find_rows(
    rows: Iterable[Row],
    types: Mapping[str, ColumnType],
    table: str,
    columns: Sequence[str],
    where: Sequence[str],
    record: str,
) -> list[Row]:
    """Return the rows that meet every condition of ``where``, with ``columns`` only (all if empty).

    A condition is ``COLUMN[:KEY]OPERATOR VALUE``. ``record`` selects by name or UUID. ``table`` is for error messages.
    Sets are collapsed as in the tools' JSON. Raises UsageError for an unknown column or an invalid condition.
    """
    types = {"_uuid": UUID_COLUMN, **types}
    shown = [column_named(name, types, table).name for name in columns] or sorted(types)
    return [
        {name: _as_printed(row[name]) for name in shown} for row in select(rows, types, table, where, record)
    ]


def _as_printed(value: Any) -> Any:
    return collapse_set(value) if isinstance(value, tuple) else value


def select(
    rows: Iterable[Row], types: Mapping[str, ColumnType], table: str, where: Sequence[str], record: str = ""
) -> Iterator[Row]:
    """Yield the rows that meet every condition, or those that ``record`` names, with all their columns."""
    conditions = [parse_condition(text, types, table) for text in where]
    if record:
        rows = _find_record(list(rows), record)
    return (row for row in rows if all(condition.matches(row) for condition in conditions))


def _find_record(rows: list[Row], record: str) -> list[Row]:
    """Return the row with this UUID, else those with this name, else those whose UUID has this prefix."""
    if record == "." and len(rows) == 1:
        return rows
    if UUID.fullmatch(record):
        return [row for row in rows if row["_uuid"] == record.lower()]
    if named := [row for row in rows if record in _record_names(row)]:
        return named
    return [row for row in rows if len(record) >= 4 and str(row["_uuid"]).startswith(record.lower())]


def _record_names(row: Row) -> list[Any]:
    ids = row.get("external_ids") or {}
    return [row.get(name) for name in _NAME_COLUMNS] + [ids.get(key) for key in _NAME_KEYS]


def match_name(name: str, candidates: Iterable[str]) -> list[str]:
    """Return the candidates that the tools accept ``name`` for.

    An exact match wins, then one that ignores case and "-" versus "_", then all that start with ``name``.
    """
    candidates = list(candidates)
    if name in candidates:
        return [name]
    normalized = normalize_name(name)
    if equal := [candidate for candidate in candidates if normalize_name(candidate) == normalized]:
        return equal
    return sorted(
        candidate for candidate in candidates if name and normalize_name(candidate).startswith(normalized)
    )


def normalize_name(name: str) -> str:
    """Return the name of a table or column as the ctl tools compare it (lib/db-ctl-base.c)."""
    return name.lower().replace("-", "_")


def column_named(name: str, types: Mapping[str, ColumnType], table: str) -> ColumnType:
    """Return the column with a name, which may be abbreviated. Raises UsageError."""
    matches = match_name(name, types)
    if len(matches) > 1:
        raise UsageError(
            tr(
                "{name!r} matches several columns of table {table}: {columns}.",
                name=name,
                table=table,
                columns=", ".join(matches),
            )
        )
    if not matches:
        raise UsageError(tr("Table {name} has no column {unknown!r}.", name=table, unknown=name))
    return types[matches[0]]


Datum = tuple[int, tuple[Any, ...], tuple[Any, ...]]
"""A value as the tools compare it: its size, its sorted members or keys, and the values of these keys."""


class Condition(Struct, frozen=True):
    """One condition of ``find``. ``key`` is that of a map's value, None for the whole column."""

    column: ColumnType
    key: Any
    operator: str
    operand: Datum

    def matches(self, row: Row) -> bool:
        """Return whether a row meets the condition."""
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
        return _COMPARISONS[self.operator](actual, self.operand)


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


_WORD = r'(?>(?:"(?>(?:[^"\\]|\\.)*)"|\\.|[^":=, \[\]{}!<>\\])+)'  # with its quotes
_KEY = rf"({_WORD})(?::({_WORD}))?"
_CONDITION = regex(rf"{_KEY}({'|'.join(map(re.escape, _OPERATORS))})(.+)", re.DOTALL)
_MEMBER = rf"({_WORD})"
_PAIR = rf"({_WORD}) *+= *+({_WORD})"


def parse_condition(text: str, types: Mapping[str, ColumnType], table: str) -> Condition:
    """Return a condition as ovn-nbctl(8) reads it. Raises UsageError."""
    try:
        name, word, operator, value = _groups(_CONDITION, text)
        column, key = _column_and_key(name, word, types, table)
        operand = _parse_datum(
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
            tr("Use COLUMN[:KEY]=VALUE. Put values with special characters in double quotes."),
        ) from None
    return Condition(column, key, operator, operand)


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
            tr("Use COLUMN[:KEY]."),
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
    return column, None if word is None else _parse_atom(word, column.key)


def _unescaped(word: str) -> str:
    """Return a word without the backslashes that are not between quotes."""
    return re.sub(r'("(?>(?:[^"\\]|\\.)*)")|\\(.)', lambda match: match[1] or match[2], word, flags=re.DOTALL)


def _parse_atom(word: str, kind: str) -> Any:
    """Parse one value of the atomic type ``kind``. Raises ValueError."""
    word = _unescaped(word)
    if kind == "integer" and re.fullmatch(r"[+-]?[0-9]{1,19}", word):
        return int(word)
    if kind == "real" and re.fullmatch(r"[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?", word, re.ASCII):
        return float(word)
    if kind == "boolean" and word in _BOOLEANS:
        return _BOOLEANS[word]
    if kind == "uuid" and UUID.fullmatch(word):
        return word.lower()
    if kind == "string" and word[0] != '"':
        return word
    with suppress(ValueError):
        if kind == "string" and isinstance(text := json.loads(word, strict=False), str):
            return text
    raise ValueError(tr("{word!r} is not a valid {kind}", word=word, kind=kind))


def _parse_datum(text: str, column: ColumnType) -> Datum:
    """Parse a value as written on the command line: ``a``, ``[a, b]`` or ``{k=v, l=w}``. Raises ValueError."""
    if column.shape == "map":
        items = _split_items(text, "{}", _PAIR)
        pairs = sorted(
            (_parse_atom(key, column.key), _parse_atom(value, column.value)) for key, value in items
        )
        keys = tuple(key for key, _ in pairs)
        values = tuple(value for _, value in pairs)
    else:
        items = _split_items(text, "[]", _MEMBER)
        keys = tuple(sorted(_parse_atom(member, column.key) for (member,) in items))
        values = ()
    _check_size(keys, column)
    _check_choices(keys, column)
    return len(keys), keys, values


def _split_items(text: str, brackets: str, item_pattern: str) -> list[tuple[str, ...]]:
    """Return the regex groups of each item in a list. Brackets and commas are optional. Raises ValueError."""
    text = text.strip(" ")
    if not text:
        raise ValueError(tr("invalid syntax"))
    if text[0] + text[-1] == brackets:
        text = text[1:-1]
    _groups(re.compile(rf" *+(?>(?:{item_pattern} *+,? *+)*)", re.DOTALL), text)
    return [match.groups() for match in re.finditer(item_pattern, text, re.DOTALL)]


def _check_size(keys: tuple[Any, ...], column: ColumnType) -> None:
    """Raise ValueError for duplicates, or for more or fewer values than the column holds."""
    if len(set(keys)) < len(keys):
        raise ValueError(tr("duplicate value"))
    min_size = 1 if column.shape == "scalar" else column.min_size
    if len(keys) < min_size or (len(keys) > 1 and column.shape in ("scalar", "optional")):
        raise ValueError(
            tr("column {column} cannot have {count} values", column=column.name, count=len(keys))
        )


def _check_choices(keys: tuple[Any, ...], column: ColumnType) -> None:
    """Raise ValueError for the first value that the column's constraint does not allow."""
    choices = column.choices
    if not choices:
        return
    for key in keys:
        if key in choices:
            continue
        if isinstance(choices, range):
            raise ValueError(
                tr("{key} is not between {low} and {high}", key=key, low=choices[0], high=choices[-1])
            )
        raise ValueError(tr("{key!r} is not one of {choices}", key=key, choices=", ".join(map(str, choices))))
