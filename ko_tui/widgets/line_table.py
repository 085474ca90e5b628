"""Tables for many rows, drawn on demand: columns, sorting, and a filter by expression."""

from __future__ import annotations

import contextlib
import dataclasses
from bisect import insort
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Generic, TypeVar

from ko_tui.i18n import N_, tr
from ko_tui.render.cells import CellWriter, share_rows
from ko_tui.render.columns import Column
from ko_tui.render.lines import Line, wrapped
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.search import Filter, read_filter
from ko_tui.widgets.wrapping_view import WrappingView

__all__ = ["SORTING", "Column", "LineTable", "LiveTable", "haystack_of"]

T = TypeVar("T")
SAMPLE = 2000  # rows looked at for column widths


SORTING: tuple[Command, ...] = (
    Command("table.sort", "S", N_("Sort by the next column"), action="sort"),
    Command("table.reverse", "I", N_("Reverse sort order"), action="reverse"),
)


class LineTable(WrappingView, Generic[T]):
    """Rows of any kind in columns. The rows are set whole by :meth:`show`; the filter and the cursor stay."""

    commands: ClassVar[tuple[Command, ...]] = (*MOVES, *SORTING)
    BINDINGS = bindings(SORTING)
    header_rows = 1

    def __init__(
        self,
        columns: Sequence[Column[T]],
        *,
        identity: Callable[[T], object] = id,
        empty: str = "Empty.",
        otherwise: str = "",
        id: str | None = None,
    ) -> None:
        super().__init__(id=id)
        self.columns = self.all_columns = tuple(columns)
        self.identity = identity
        self.empty = empty
        self.otherwise = otherwise  # what can be done when the filter lets nothing through
        self.rows: Sequence[T] = ()
        self.order: Sequence[int] = range(0)
        self.kept: Sequence[int] = range(0)  # what the filter leaves of ``order``
        self.allowed: Callable[[T], bool] | None = None  # what else than the filter's words a row must meet
        self.typed = ""  # the whole filter as it was typed, where that is more than its words
        self.closest = False  # no row matches the filter: ``kept`` has those that are most like it
        self.behind = ""  # or those behind this object, which does
        self.instead: Sequence[str] = ()  # what is told of the filter where it lets nothing through
        self.sorted_by = -1
        self.reversed = False
        self._haystack: list[str] | None = None
        self._cells: CellWriter[T] = CellWriter((), (), 0)
        self._laid_out = -1

    # -- rows -----------------------------------------------------------------------------------------------

    def show(self, rows: Sequence[T], haystack: list[str] | None = None, *, follow: bool = False) -> None:
        """Show other rows; the cursor stays on the row of the same identity. ``haystack``: see haystack_of.

        With ``follow`` a cursor on the first line stays on the first line, whatever row that is now.
        """
        current = None if follow and not self.cursor else self.current
        self.rows, self.closest = rows, self.closest and rows == self.rows
        self._haystack = haystack
        self._sort()
        self._draw_again(current)

    def _line_of(self, row: T | None) -> int:
        """Return the line of the row with the same identity, else the current one."""
        wanted = self.identity(row) if row is not None else None
        same = (i for i, place in enumerate(self.kept) if self.identity(self.rows[place]) == wanted)
        return next(same, self.cursor) if row is not None else self.cursor

    @property
    def current(self) -> T | None:
        """Return the row under the cursor."""
        if 0 <= self.cursor < len(self.kept) and self.kept[self.cursor] < len(self.rows):
            return self.rows[self.kept[self.cursor]]
        return None

    def shown(self) -> list[T]:
        """Return the rows that the filter lets through, in order."""
        return [self.rows[i] for i in self.kept]

    def haystack(self) -> list[str]:
        """Return the text of each row that the filter looks at."""
        if self._haystack is None or len(self._haystack) != len(self.rows):
            self._haystack = haystack_of(self.rows, self.all_columns)
        return self._haystack

    # -- filter and order -----------------------------------------------------------------------------------

    def set_filter(self, text: str) -> Filter:
        """Show the rows that match ``text``; return the filter as it was read."""
        older = self.filter
        self.filter = read_filter(text)
        self.instead = ()
        current = self.current
        self._narrow(older)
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
        """Return whether some rows may be hidden."""
        return bool(self.filter.words) or self.allowed is not None

    def show_closest(self, indexes: Sequence[int], behind: str = "", instead: Sequence[str] = ()) -> None:
        """Show the rows that are most like the filter, which no row matches, or those ``behind`` what it names."""
        self.kept = indexes
        self.closest = True
        self.behind = behind
        self.instead = instead
        self._narrow_again()
        self.lines_changed(cursor=0)

    def _narrow_again(self) -> None:
        """Apply the same filter; while nothing matches it, those of the closest rows stay that still exist."""
        closest = self.kept if self.closest else ()
        self._narrow(None)
        if closest and not len(self.kept):
            existing = set(self.order)
            self.kept = [place for place in closest if place in existing]
            self.closest = bool(self.kept)

    def _narrow(self, older: Filter | None) -> None:
        """Apply the filter; after an ``older`` one that let more through only to what that left."""
        kept = self.order
        if self.allowed is not None:
            kept = [place for place in kept if self.allowed(self.rows[place])]
        if self.filter.words:
            narrower = older is not None and self.filter.narrows(older) and not self.closest
            kept = self.filter.keep(self.haystack(), self.kept if narrower else kept)
        self.kept = kept
        self.closest = False

    def _sort(self) -> None:
        if self.sorted_by < 0:
            self.order = range(len(self.rows))
            return
        self.order = sorted(range(len(self.rows)), key=self._key(), reverse=self.reversed)

    def _key(self) -> Callable[[int], Any]:
        """Return the sort key in use, for the place of a row."""
        column = self.columns[self.sorted_by]
        rows = self.rows
        key = column.key or column.text
        return lambda place: key(rows[place])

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

    def read_again(self) -> None:
        """Sort, filter and draw the same rows again: what their columns say has changed."""
        current = self.current
        self._haystack = None
        if self.sorted_by >= 0:  # else no row moves, also where the source lists them in no order
            self._sort()
        self._draw_again(current)

    def _draw_again(self, current: T | None) -> None:
        self._laid_out = -1
        self._narrow_again()
        self.lines_changed(cursor=self._line_of(current))

    # -- drawing --------------------------------------------------------------------------------------------

    def line_count(self) -> int:
        return len(self.kept) if len(self.kept) else len(self._empty_lines())

    def _empty_lines(self) -> list[str]:
        """Return what is shown instead of rows, when there is none."""
        if self.instead:
            return [part for text in self.instead for part in wrapped(text, max(20, self.size.width - 1))]
        words = tr(self.empty)
        if self.narrowed and len(self.rows):
            nothing = tr("No match for {text!r}.", text=self.typed or self.filter.text)
            words = f"{nothing} {tr(self.otherwise)}{tr('Esc clears the filter.')}"
        return wrapped(words, max(20, self.size.width - 1))

    def widths(self) -> tuple[int, ...]:
        """Return a width for each column, 0 for those without room."""
        width = self.size.width
        if self._laid_out != width:
            first = [self.rows[place] for place in self.order[:SAMPLE]]
            self._cells = CellWriter(self.columns, first, width)
            self._laid_out = width
        return self._cells.widths

    def header(self, row: int) -> Line:
        self.widths()
        arrows = {self.sorted_by: "v" if self.reversed else "^"}
        return self._cells.header([arrows.get(n, "") + tr(c.title) for n, c in enumerate(self.columns)])

    def line(self, index: int) -> Line:
        if not len(self.kept):
            return [(one_line(self._empty_lines()[index]), "dim")]
        self.widths()
        return self._cells.lines(self.rows[self.kept[index]])[0]

    def wrapped_lines(self, available: int) -> list[tuple[int, Line]]:
        if len(self.kept) >= available or not any(column.is_answer for column in self.columns):
            return []
        self.widths()
        rows = self.shown()
        heights = share_rows([self._cells.height(row) for row in rows], available)
        return [(n, line) for n, row in enumerate(rows) for line in self._cells.lines(row, heights[n])]

    def wanted_height(self, most: int) -> int:
        """Return the lines in which all rows and their header are shown whole, up to ``most``."""
        if not self.rows or len(self.order) >= most:
            return most
        self.widths()
        return min(most, self.header_rows + sum(self._cells.height(self.rows[place]) for place in self.order))

    def plain(self, index: int) -> str:
        if not len(self.kept):
            return self._empty_lines()[index]
        row = self.rows[self.kept[index]]
        return "  ".join(c.text(row) for c in self.columns)

    def action_choose(self) -> None:
        if len(self.kept) or (self.otherwise and self.filter.words):
            super().action_choose()

    def as_text(self) -> str:
        """Return the rows that the filter lets through, for saving: columns separated by tabs."""
        lines = ["\t".join(tr(c.title) for c in self.columns)]
        lines += ["\t".join(one_line(c.text(self.rows[i])) for c in self.columns) for i in self.kept]
        return "\n".join(lines) + "\n"


def haystack_of(rows: Sequence[T], columns: Sequence[Column[T]]) -> list[str]:
    """Return the text of each row, of all columns, for a filter to look at; may take long, so call it in a thread."""
    readers = [c.text for c in columns if not c.is_id]
    return [" ".join([read(row) for read in readers]) for row in rows]


# -- Rows that change while they are looked at --


class LiveTable(LineTable[T]):
    """``group`` names what a row belongs to: changes come by group, and ``identity`` tells its rows apart.

    A row keeps its place in ``rows``. The place of one that is gone is not in ``order``, and the next new row takes it.
    ``natural`` is the sort key while no column sorts. ``more`` columns are searched always, and shown when chosen.
    """

    def __init__(
        self,
        columns: Sequence[Column[T]],
        *,
        identity: Callable[[T], object],
        group: Callable[[T], str],
        natural: Callable[[T], Any],
        more: Sequence[Column[T]] = (),
        empty: str = "Empty.",
        id: str | None = None,
    ) -> None:
        super().__init__(columns, identity=identity, empty=empty, id=id)
        self._usual = self.columns
        self.all_columns = (*columns, *more)
        self.chosen = False
        self.group = group
        self.natural = natural
        self._places: dict[str, tuple[int, ...]] | None = None  # of each group, from the first change on
        self._free: list[int] = []

    def show(self, rows: Sequence[T], haystack: list[str] | None = None, *, follow: bool = False) -> None:
        self._places = None
        self._free = []
        super().show(rows, haystack, follow=follow)

    @property
    def count(self) -> int:
        """Return the number of rows, filtered or not."""
        return len(self.order)

    def _sort(self) -> None:
        if self._places is not None:
            descending = self.reversed and self.sorted_by >= 0
            self.order = sorted(self.order, key=self._key(), reverse=descending)
        else:
            super()._sort()

    def _key(self) -> Callable[[int], Any]:
        return super()._key() if self.sorted_by >= 0 else lambda place: self.natural(self.rows[place])

    # -- changes --------------------------------------------------------------------------------------------

    def apply(self, changes: Mapping[str, Sequence[T]]) -> None:
        """Replace the rows of each group by those it has now; none when it is gone."""
        if self._places is None:
            self._places = {}
            for place, row in enumerate(self.rows):
                name = self.group(row)
                self._places[name] = (*self._places.get(name, ()), place)
        self.rows, self.order = list(self.rows), list(self.order)
        here = self.kept[self.cursor] if self.cursor < len(self.kept) else -1
        for name, rows in changes.items():
            former = {self.identity(self.rows[place]): place for place in self._places.pop(name, ())}
            if now := tuple(self._put(row, former.pop(self.identity(row), -1)) for row in rows):
                self._places[name] = now
            for place in former.values():
                self.order.remove(place)
                self._free.append(place)
        self._narrow_again()
        self._follow(here)

    def _put(self, row: T, place: int) -> int:
        """Put a row into its place, or a new one into a free place; return the place."""
        assert isinstance(self.rows, list) and isinstance(self.order, list)
        if place >= 0 and self.rows[place] == row:
            return place
        key = self._key()
        haystack = self.haystack()
        before = key(place) if place >= 0 else None
        if before is None:
            place = self._free.pop() if self._free else len(self.rows)
        self.rows[place : place + 1] = [row]
        haystack[place : place + 1] = haystack_of([row], self.all_columns)
        if before is None or key(place) != before:
            if before is not None:
                self.order.remove(place)
            descending = self.reversed and self.sorted_by >= 0
            if descending:
                self.order.reverse()
            insort(self.order, place, key=key)
            if descending:
                self.order.reverse()
        return place

    def _follow(self, here: int) -> None:
        """Draw the rows with the cursor on the same one as before, and that one where it was on the screen."""
        line = self.cursor
        with contextlib.suppress(ValueError):
            line = self.kept.index(here)
        if here < 0:
            self._laid_out = -1
        if self.sorted_by < 0 and round(self.scroll_y):
            self._set_height(self.line_count() + self.header_rows)
            self.scroll_to(y=self.scroll_y + line - self.cursor, animate=False, force=True)
        self.lines_changed(cursor=line)

    # -- columns --------------------------------------------------------------------------------------------

    def choose_columns(self, titles: Sequence[str]) -> None:
        """Show these columns in this order, whatever the room; for no titles all columns that fit."""
        sorting = self.columns[self.sorted_by].title if self.sorted_by >= 0 else ""
        by_name = {column.title: column for column in self.all_columns}
        columns = tuple(dataclasses.replace(by_name[t], rank=0) for t in titles if t in by_name)  # noqa: TID251
        self.chosen = bool(columns)
        self.columns = columns or self._usual
        shown = [column.title for column in self.columns]
        self._laid_out = -1
        if sorting and sorting not in shown:
            self.sort_by(-1)
        else:
            self.sorted_by = shown.index(sorting) if sorting else -1
            self.lines_changed()
