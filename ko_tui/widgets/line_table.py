"""Tables for many rows, drawn on demand: columns, sorting, and a filter by expression."""

from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from ko_tui.render.cells import CellWriter, share_rows
from ko_tui.render.columns import Column
from ko_tui.render.lines import Line
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line
from ko_tui.util.filters import Filter, read_filter
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.wrapping_view import WrappingView

SAMPLE_ROWS = 2000  # the first rows, which decide the column widths


SORTING: tuple[Command, ...] = (
    Command("table.sort", Shortcut.SORT, N_("Sort by the next column"), action="sort"),
    Command("table.reverse", None, N_("Reverse sort order"), action="reverse", colon=("reverse",)),
)


class LineTable[T](WrappingView):
    """Rows of any type in columns. :meth:`show` replaces all rows, and keeps the filter and the cursor.

    ``order`` and ``matching`` hold indexes into ``rows``. A line, such as the cursor, is a position in ``matching``.
    """

    commands: ClassVar[tuple[Command, ...]] = (*MOVES, *SORTING)
    BINDINGS = bindings(SORTING)
    header_rows = 1
    opens_with_right = True

    def __init__(
        self,
        columns: Sequence[Column[T]],
        *,
        identity: Callable[[T], object] = id,
        empty: str = "Empty.",
        id: str | None = None,
    ) -> None:
        super().__init__(id=id)
        self.columns = self.all_columns = tuple(columns)
        self.identity = identity
        self.empty = empty
        self.no_match_hint = ""  # what Enter does while no row matches
        self.rows: Sequence[T] = ()
        self.order: Sequence[int] = range(0)  # all rows, sorted
        self.matching: Sequence[int] = range(0)  # the part of ``order`` that passes the filter
        self.allowed: Callable[[T], bool] | None = None  # a condition in addition to the filter
        self.typed = ""  # the whole filter as it was typed, if it has options too
        self.closest = False  # no row matches the filter: ``matching`` has those that are most like it
        self.behind = ""  # or the rows behind this object, whose name matches
        self.instead: Sequence[str] = ()  # texts that replace the rows if none matches
        self.sorted_by = -1  # the index of the sort column; -1 for the default order
        self.reversed = False
        self._haystack: list[str] | None = None
        self._cells: CellWriter[T] = CellWriter((), (), 0)
        self._layout_width: int | None = None  # that ``_cells`` was made for; None forces a new layout

    def show(self, rows: Sequence[T], haystack: list[str] | None = None, *, follow: bool = False) -> None:
        """Show other rows; the cursor stays on the row of the same identity. ``haystack``: see haystack_of.

        With ``follow`` a cursor on the first line stays on the first line, whatever row that is now.
        """
        current = None if follow and not self.cursor else self.current
        self.closest = self.closest and rows == self.rows
        self.rows = rows
        self._haystack = haystack
        self._sort()
        self._draw_again(current)

    def _line_of(self, row: T | None) -> int:
        """Return the line of the row with the same identity, or the cursor's line if there is none."""
        wanted = self.identity(row) if row is not None else None
        same = (line for line, index in enumerate(self.matching) if self.identity(self.rows[index]) == wanted)
        return next(same, self.cursor) if row is not None else self.cursor

    @property
    def current(self) -> T | None:
        """The row under the cursor."""
        if 0 <= self.cursor < len(self.matching) and self.matching[self.cursor] < len(self.rows):
            return self.rows[self.matching[self.cursor]]
        return None

    def shown(self) -> list[T]:
        """Return the rows that the filter lets through, in order."""
        return [self.rows[i] for i in self.matching]

    def visible_rows(self) -> list[T]:
        indexes = self.matching[self.visible_lines]
        return [self.rows[index] for index in indexes if index < len(self.rows)]

    def haystack(self) -> list[str]:
        """Return the searchable text of each row."""
        if self._haystack is None or len(self._haystack) != len(self.rows):
            self._haystack = haystack_of(self.rows, self.all_columns)
        return self._haystack

    def set_filter(self, text: str) -> Filter:
        """Show the rows that match ``text``; return the filter as it was read."""
        previous = self.filter
        self.filter = read_filter(text)
        self.instead = ()
        current = self.current
        self._narrow(previous)
        self.pattern = self.filter.pattern
        self.lines_changed(cursor=0 if text or current is None else self._line_of(current))
        return self.filter

    def restrict(self, allowed: Callable[[T], bool] | None) -> None:
        """Show only rows that pass a test, besides the filter; None for all."""
        if allowed is None and self.allowed is None:
            return
        self.allowed = allowed
        self._narrow(None)
        self.lines_changed()

    @property
    def narrowed(self) -> bool:
        """Whether some rows may be hidden."""
        return bool(self.filter.words) or self.allowed is not None

    def show_closest(self, indexes: Sequence[int], behind: str = "", instead: Sequence[str] = ()) -> None:
        """Show substitutes when no row matches: the most similar rows, or those ``behind`` an object that does."""
        self.matching = indexes
        self.closest = True
        self.behind = behind
        self.instead = instead
        self._narrow_again()
        self.lines_changed(cursor=0)

    def _narrow_again(self) -> None:
        """Apply the filter again. While no row matches, keep the substitutes that still exist."""
        closest = self.matching if self.closest else ()
        self._narrow(None)
        if closest and not len(self.matching):
            existing = set(self.order)
            self.matching = [index for index in closest if index in existing]
            self.closest = bool(self.matching)

    def _narrow(self, previous: Filter | None) -> None:
        """Apply the filter. If it only narrows the ``previous`` one, search only the rows that passed that."""
        matching = self.order
        if self.allowed is not None:
            matching = [index for index in matching if self.allowed(self.rows[index])]
        if self.filter.words:
            narrower = previous is not None and self.filter.narrows(previous) and not self.closest
            matching = self.filter.keep(self.haystack(), self.matching if narrower else matching)
        self.matching = matching
        self.closest = False

    def _sort(self) -> None:
        if self.sorted_by < 0:
            self.order = range(len(self.rows))
            return
        self.order = sorted(range(len(self.rows)), key=self._key(), reverse=self.reversed)

    def _key(self) -> Callable[[int], Any]:
        """Return the current sort key, as a function of the index of a row."""
        column = self.columns[self.sorted_by]
        rows = self.rows
        key = column.key or column.text
        return lambda index: key(rows[index])

    def action_sort(self) -> None:
        self.sort_by(self.sorted_by + 1 if self.sorted_by + 1 < len(self.columns) else -1)

    def action_reverse(self) -> None:
        self.reversed = not self.reversed
        self.sort_by(max(0, self.sorted_by))

    def sort_by(self, column: int) -> None:
        """Sort by a column's number; -1 restores the order in which the rows came."""
        current = self.current
        self.sorted_by = column
        self._sort()
        self._draw_again(current)

    def read_again(self, has_changed: Callable[[T], bool] = lambda _row: True) -> None:
        """Sort, filter and draw the same rows again, after the texts of some have changed."""
        current = self.current
        if self._haystack is not None and self.filter.words:
            changed = {index: row for index, row in enumerate(self.rows) if has_changed(row)}
            texts = dict(zip(changed, haystack_of([*changed.values()], self.all_columns), strict=True))
            self._haystack = [texts.get(index, text) for index, text in enumerate(self._haystack)]
        else:
            self._haystack = None
        if self.sorted_by >= 0:  # Without a sort column, the rows keep their order.
            self._sort()
        self._draw_again(current)

    def _draw_again(self, current: T | None) -> None:
        self._layout_width = None
        self._narrow_again()
        self.lines_changed(cursor=self._line_of(current))

    def has_no_rows(self) -> bool:
        return not len(self.matching)

    def line_count(self) -> int:
        return len(self.matching) or len(self.empty_lines())

    def empty_text(self) -> str:
        if self.instead:
            return "\n".join(self.instead)
        if self.narrowed and len(self.rows):
            no_match = tr("No match for {text!r}.", text=self.typed or self.filter.text)
            return f"{no_match} {tr(self.no_match_hint)}{tr('Esc clears the filter.')}"
        return tr(self.empty)

    def widths(self) -> tuple[int, ...]:
        """Return a width for each column, 0 for those without room."""
        width = self.size.width
        if self._layout_width != width:
            first = [self.rows[index] for index in self.order[:SAMPLE_ROWS]]
            self._cells = CellWriter(self.columns, first, width)
            self._layout_width = width
        return self._cells.widths

    def header(self, row: int) -> Line:
        self.widths()
        arrows = {self.sorted_by: "v" if self.reversed else "^"}
        return self._cells.header([arrows.get(n, "") + tr(c.title) for n, c in enumerate(self.columns)])

    def line(self, index: int) -> Line:
        if not len(self.matching):
            return self.empty_lines()[index]
        self.widths()
        return self._cells.lines(self.rows[self.matching[index]])[0]

    def wrapped_lines(self, available: int) -> list[tuple[int, Line]]:
        if len(self.matching) >= available:
            return []
        self.widths()
        rows = self.shown()
        heights = share_rows([self._cells.height(row) for row in rows], available)
        return [(n, line) for n, row in enumerate(rows) for line in self._cells.lines(row, heights[n])]

    def wanted_height(self, limit: int) -> int:
        """Return the lines in which all rows and their header are shown whole, up to ``limit``."""
        if not self.rows or len(self.order) >= limit:
            return limit
        self.widths()
        return min(
            limit, self.header_rows + sum(self._cells.height(self.rows[index]) for index in self.order)
        )

    def plain(self, index: int) -> str:
        if not len(self.matching):
            return super().plain(index)
        row = self.rows[self.matching[index]]
        return "  ".join(c.text(row) for c in self.columns)

    def as_text(self) -> str:
        """Return the rows that the filter lets through, for saving: columns separated by tabs."""
        lines = ["\t".join(tr(c.title) for c in self.columns)]
        lines += ["\t".join(one_line(c.text(self.rows[i])) for c in self.columns) for i in self.matching]
        return "\n".join(lines) + "\n"


def haystack_of[T](rows: Sequence[T], columns: Sequence[Column[T]]) -> list[str]:
    """Return the searchable text of each row. This is slow for many rows, so call it in a thread."""
    readers = [c.text for c in columns if not c.is_id]
    return [" ".join([read(row) for read in readers]) for row in rows]
