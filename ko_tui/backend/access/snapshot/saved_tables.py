"""``list``, ``find`` and ``get`` for a saved database (ovs-vsctl(8), "Database Commands")."""

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import repeat
from typing import NamedTuple

from ko_tui.backend.access.snapshot.saved_values import (
    compact_json,
    format_atom,
    format_bare_cell,
    format_cell,
    format_json_cell,
    json_value,
)
from ko_tui.errors import UsageError
from ko_tui.ovn.ovsdb import query
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.order import row_order
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.ovsdb.schema import ColumnType
from ko_tui.texts.i18n import tr

ToolOptions = Mapping[str, str | None]
"""The values of options by their names."""

FORMATS = ("list", "table", "csv", "json")
_CELL_FORMATS = {"string": format_cell, "bare": format_bare_cell, "json": format_json_cell}


class SelectedCells(NamedTuple):
    """The result of ``list`` or ``find``: for each row, one cell for each column."""

    columns: list[ColumnType]
    rows: list[list[query.Datum]]


def select_table(database: Database, words: Sequence[str], options: ToolOptions) -> SelectedCells:
    """Return the result of ``list TABLE [RECORD...]`` or ``find TABLE [CONDITION...]``. Raises UsageError."""
    command, table_name, *operands = words
    table, all_columns = _find_table(database, table_name)
    names = (options.get("--columns") or "").replace(",", " ").split()
    columns = [query.column_named(name, all_columns, table) for name in names or all_columns]
    if command == "list" and operands:
        rows = [
            row for record in operands for row in _find_record(database, table, all_columns, record, options)
        ]
    else:
        rows = matching_rows(database, table, all_columns, operands)
    return SelectedCells(
        columns, [[query.datum(column, row.get(column.name, 0)) for column in columns] for row in rows]
    )


def matching_rows(
    database: Database, table: str, columns: Mapping[str, ColumnType], conditions: Sequence[str]
) -> list[Row]:
    """Return the rows that meet all conditions, in the order in which the tools print them."""
    contents = database.table(table)
    matching = {row["_uuid"]: row for row in query.select(contents.rows(), columns, table, conditions)}
    return [matching[uuid] for uuid in row_order(sorted(contents)) if uuid in matching]


def get_values(database: Database, operands: Sequence[str], options: ToolOptions) -> Iterator[str]:
    """Yield the lines of ``get TABLE RECORD COLUMN[:KEY]...``. Raises UsageError."""
    table_name, record, *fields = operands
    table, columns = _find_table(database, table_name)
    for row in _find_record(database, table, columns, record, options):
        for field in fields:
            column, key = query.split_key(field, columns, table)
            value = row[column.name]
            if key is None:
                yield format_cell(column, query.datum(column, value))
            elif key in value:
                yield format_atom(value[key], column.value)
            elif "--if-exists" in options:
                yield ""
            else:
                raise UsageError(
                    tr(
                        "Column {column} of {record!r} has no key {key!r}.",
                        column=column.name,
                        record=record,
                        key=key,
                    ),
                    tr("Keys: {keys}.", keys=", ".join(map(str, sorted(value))) or "-"),
                )


def _find_table(database: Database, name: str) -> tuple[str, dict[str, ColumnType]]:
    """Return the full name and the columns of a table, whose name can be abbreviated."""
    candidates = query.match_name(name, database.tables)
    if len(candidates) != 1:
        raise UsageError(
            tr("This database has no table {name!r}.", name=name),
            tr("Tables: {tables}.", tables=", ".join(candidates or sorted(database.tables))),
        )
    (table,) = candidates
    columns = {"_uuid": query.UUID_COLUMN, **dict(sorted(database.table(table).columns.items()))}
    if table == "Logical_Flow":  # ovn-sbctl prints this column, which is not in the database
        columns["hash"] = ColumnType(name="hash", shape="scalar", key="integer")
    return table, columns


def _find_record(
    database: Database, table: str, columns: Mapping[str, ColumnType], name: str, options: ToolOptions
) -> list[Row]:
    """Return the row with a name or UUID in a list, which is empty for a missing row with ``--if-exists``."""
    rows = list(query.select(database.table(table).rows(), columns, table, (), name))
    return [only_row(rows, name, table)] if rows or "--if-exists" not in options else []


def only_row(rows: Sequence[Row], name: str, table: str) -> Row:
    """Return the one row that ``name`` has selected. Raises UsageError for more or fewer."""
    if len(rows) > 1:
        raise UsageError(
            tr("{name!r} matches {count} rows of table {table}.", name=name, count=len(rows), table=table),
            tr("Specify a UUID."),
        )
    if not rows:
        raise UsageError(tr("Table {table} has no row {name!r}.", table=table, name=name))
    return rows[0]


def format_table(cells: SelectedCells, table_format: str, style: ToolOptions) -> str:
    """Return cells in one of FORMATS. ``style`` has the formatting options by their long names."""
    names = [column.name for column in cells.columns]
    if table_format == "json":
        data = [list(map(json_value, cells.columns, row, strict=False)) for row in cells.rows]
        return compact_json({"data": data, "headings": names}) + "\n"
    cell_format = _CELL_FORMATS[style.get("--data") or "string"]
    rows = [list(map(cell_format, cells.columns, row, strict=False)) for row in cells.rows]
    headings = [] if "--no-headings" in style else names
    if table_format == "list":
        return "\n".join(_as_list(headings, row) for row in rows)
    if table_format == "csv":
        return _as_csv(headings, rows)
    return _as_columns(headings, rows, int(style.get("--max-column-width") or 0))


def _as_list(headings: Sequence[str], row: Sequence[str]) -> str:
    if not headings:
        return "".join(f"{text}\n" for text in row)
    return "".join(f"{heading:<20}: {text}\n" for heading, text in zip(headings, row, strict=True))


def _as_csv(headings: list[str], rows: list[list[str]]) -> str:
    lines = [headings, *rows] if headings else rows
    return "".join(",".join(map(_csv_field, line)) + "\n" for line in lines)


def _csv_field(text: str) -> str:
    return '"' + text.replace('"', '""') + '"' if re.search('[\n",]', text) else text


def _as_columns(headings: list[str], rows: list[list[str]], max_width: int) -> str:
    """Return aligned columns. Cells are cut to ``max_width`` unless that is 0, but headings are not."""
    widths = [max(len(text.encode()) for text in column) for column in zip(*rows, strict=True)]
    if max_width:
        widths = [min(width, max_width) for width in widths]
    if headings:
        widths = list(map(max, widths or repeat(0), map(len, headings), strict=False))
        rows = [headings, ["-" * width for width in widths], *rows]
    return "".join(" ".join(map(_fit, row, widths, strict=False)).rstrip(" ") + "\n" for row in rows)


def _fit(text: str, width: int) -> str:
    """Cut or pad a text to ``width`` bytes: the tools do not count characters."""
    return text.encode()[:width].ljust(width).decode(errors="replace")
