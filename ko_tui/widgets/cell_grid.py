"""A grid of cells with a cursor on one of them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import ClassVar

from rich.cells import cell_len

from ko_tui.i18n import N_, tr
from ko_tui.render.lines import Line, Piece, cut, padded, plain
from ko_tui.render.reach.grid import column_width, name_width
from ko_tui.util.escaping import one_line
from ko_tui.util.filters import Filter, read_filter
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES, LineView
from ko_tui.widgets.shortcuts import Shortcut

SIDEWAYS: tuple[Command, ...] = (
    Command("cells.left", Shortcut.LEFT, N_("Previous column"), action="sideways(-1)"),
    Command("cells.right", Shortcut.RIGHT, N_("Next column"), action="sideways(1)"),
)


class CellGrid(LineView):
    """A grid whose ``position`` is the row and column of the cursor in the unfiltered cells."""

    commands: ClassVar[tuple[Command, ...]] = (
        *(command for command in MOVES if command.id not in ("list.left", "list.right")),
        *SIDEWAYS,
    )
    BINDINGS = bindings(SIDEWAYS)
    header_rows = 1

    def __init__(self, *, empty: str, id: str | None = None) -> None:
        super().__init__(id=id)
        self.empty = empty
        self.corner = ""  # the title above the row names
        self.names: Sequence[str] = ()
        self.titles: Sequence[str] = ()
        self._cell: Callable[[int, int], Line] = lambda _row, _column: ()
        self._rows: Sequence[int] = ()  # the indexes that pass the filter
        self._columns: Sequence[int] = ()
        self._column_cursor = 0  # an index into ``_columns``
        self._first_visible = 0  # also an index into ``_columns``
        self._widths: list[int] = []

    def show(self, names: Sequence[str], titles: Sequence[str], cell: Callable[[int, int], Line]) -> None:
        """Show other cells; the cursor stays on the row of the same name."""
        name = self.names[self._rows[self.cursor]] if self.cursor < len(self._rows) else ""
        self.names = names
        self.titles = titles
        self._cell = cell
        rows = range(len(names))
        self._widths = [
            column_width(title, (plain(cell(row, column)) for row in rows)) + 2
            for column, title in enumerate(titles)
        ]
        self._narrow()
        shown_names = [names[row] for row in self._rows]
        self.lines_changed(cursor=shown_names.index(name) if name in shown_names else None)

    @property
    def position(self) -> tuple[int, int] | None:
        if not self._rows or not self._columns:
            return None
        return self._rows[min(self.cursor, len(self._rows) - 1)], self._columns[self._column_cursor]

    def set_filter(self, text: str) -> Filter:
        """Show the rows and columns whose names match. If no row or no column matches, show all of those."""
        self.filter = read_filter(text)
        self._narrow()
        self.lines_changed(cursor=0)
        return self.filter

    def _narrow(self) -> None:
        test = self.filter.test
        self._rows = rows = range(len(self.names))
        self._columns = columns = range(len(self.titles))
        if test is not None:
            matching_rows = [row for row in rows if test(self.names[row])]
            matching_columns = [column for column in columns if test(self.titles[column])]
            self._rows = matching_rows or (rows if matching_columns else ())
            self._columns = matching_columns or (columns if matching_rows else ())
        self._column_cursor = max(0, min(self._column_cursor, len(self._columns) - 1))
        self._first_visible = min(self._first_visible, self._column_cursor)

    def action_sideways(self, step: int) -> None:
        index = max(0, min(self._column_cursor + step, len(self._columns) - 1))
        if index != self._column_cursor:
            self._column_cursor = index
            self.refresh()
            self.post_message(self.Moved(self, self.cursor))

    def _visible_columns(self) -> list[int]:
        """Return the columns that fit, after scrolling the current one into view."""
        self._first_visible = min(self._first_visible, self._column_cursor)
        while True:
            room = self.size.width - self._name_width()
            visible: list[int] = []
            for column in self._columns[self._first_visible :]:
                room -= self._widths[column]
                if room < 0 and visible:
                    break
                visible.append(column)
            if self._column_cursor < self._first_visible + len(visible) or not visible:
                return visible
            self._first_visible += 1

    def _name_width(self) -> int:
        return name_width(self.names, "namespace") + 1

    def has_no_rows(self) -> bool:
        return not self._rows

    def line_count(self) -> int:
        return len(self._rows) or len(self.empty_lines())

    def empty_text(self) -> str:
        return tr("No match. Esc clears the filter.") if self.names else tr(self.empty)

    def describe_visible_columns(self) -> str:
        """Return the range of visible columns as a text, or "" if all are visible."""
        shown = len(self._visible_columns())
        if shown == len(self._columns):
            return ""
        return tr(
            "columns {first} to {last} of {count}",
            first=self._first_visible + 1,
            last=self._first_visible + shown,
            count=len(self._columns),
        )

    def header(self, row: int) -> Line:
        position = self.position
        pieces: list[Piece] = [(padded(tr(self.corner), self._name_width()), "head")]
        for column in self._visible_columns():
            width = self._widths[column]
            title = padded(f" {cut(one_line(self.titles[column]), width - 2, middle=True)}", width)
            pieces.append((title, "strong" if position is not None and column == position[1] else "head"))
        return pieces

    def line(self, index: int) -> Line:
        if not self._rows:
            return self.empty_lines()[index]
        row = self._rows[index]
        width = self._name_width()
        pieces: list[Piece] = [
            (padded(cut(one_line(self.names[row]), width - 1, middle=True), width), "name")
        ]
        position = self.position
        for column in self._visible_columns():
            cell = self._cell(row, column)
            left, right = "[]" if position == (row, column) and len(self._columns) > 1 else "  "
            room = self._widths[column] - cell_len(plain(cell)) - 1
            pieces += [(left, ""), *cell, (padded(right, room), "")]
        return pieces

    def plain(self, index: int) -> str:
        if not self._rows:
            return ""
        row = self._rows[index]
        cells = (plain(self._cell(row, column)) for column in self._columns)
        return "  ".join([self.names[row], *cells])
