"""Rows and headings for the tables of the status, whose columns have fixed widths."""

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.render.folding import wrapped
from ko_tui.render.lines import Line, Piece, padded
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line


class FixedColumn(NamedTuple):
    heading: str  # in English
    width: int


def headings(*columns: FixedColumn) -> str:
    """Return the headings of columns in the current language."""
    return "".join(padded(tr(column.heading), column.width) for column in columns)


def row_cells(columns: Sequence[FixedColumn], *cells: Piece) -> list[Piece]:
    """Return cells that are padded to the widths of their columns."""
    return [(padded(text, column.width), tone) for column, (text, tone) in zip(columns, cells, strict=True)]


def problem_lines(text: str, indent: int, width: int) -> list[Line]:
    """Return a problem to show below its row, indented and wrapped."""
    return [[(" " * indent + row, "warn")] for row in wrapped(one_line(text), max(20, width - indent - 2))]
