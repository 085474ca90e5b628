"""A table whose rows change while it is shown."""

from __future__ import annotations

import contextlib
import dataclasses
from bisect import insort
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ko_tui.render.columns import Column
from ko_tui.widgets.line_table import LineTable, T, haystack_of


class LiveTable(LineTable[T]):
    """A table that is updated one ``group`` of rows at a time. ``identity`` identifies a row within its group.

    A row keeps its index in ``rows``. The index of a deleted row leaves ``order``, and is reused for the next new row.
    ``natural`` is the default sort key. The columns in ``more`` are always searched, and shown only when chosen.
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
        """The number of rows, including those that the filter hides."""
        return len(self.order)

    def _sort(self) -> None:
        if self._places is not None:
            descending = self.reversed and self.sorted_by >= 0
            self.order = sorted(self.order, key=self._key(), reverse=descending)
        else:
            super()._sort()

    def _key(self) -> Callable[[int], Any]:
        return super()._key() if self.sorted_by >= 0 else lambda place: self.natural(self.rows[place])

    def apply(self, changes: Mapping[str, Sequence[T]]) -> None:
        """Replace the rows of each given group. A deleted group has no rows."""
        if self._places is None:
            self._places = {}
            for place, row in enumerate(self.rows):
                name = self.group(row)
                self._places[name] = (*self._places.get(name, ()), place)
        self.rows = list(self.rows)
        self.order = list(self.order)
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
        """Store a row at its index in ``rows``, or at a free one if ``place`` is -1. Return the index."""
        assert isinstance(self.order, list)
        if place < 0:
            place = self._free.pop() if self._free else len(self.rows)
            self._store(row, place)
            self._insert_sorted(place)
        elif self.rows[place] != row:
            key = self._key()
            old_key = key(place)
            self._store(row, place)
            if key(place) != old_key:
                self.order.remove(place)
                self._insert_sorted(place)
        return place

    def _store(self, row: T, place: int) -> None:
        assert isinstance(self.rows, list)
        haystack = self.haystack()
        self.rows[place : place + 1] = [row]
        haystack[place : place + 1] = haystack_of([row], self.all_columns)

    def _insert_sorted(self, place: int) -> None:
        assert isinstance(self.order, list)
        descending = self.reversed and self.sorted_by >= 0
        if descending:
            self.order.reverse()
        insort(self.order, place, key=self._key())
        if descending:
            self.order.reverse()

    def _follow(self, here: int) -> None:
        """Redraw, and keep the cursor on the row with the index ``here``, at the same line of the screen."""
        line = self.cursor
        with contextlib.suppress(ValueError):
            line = self.kept.index(here)
        if here < 0:
            self._laid_out = -1
        if self.sorted_by < 0 and round(self.scroll_y):
            self._set_height(self.line_count() + self.header_rows)
            self.scroll_to(y=self.scroll_y + line - self.cursor, animate=False, force=True)
        self.lines_changed(cursor=line)

    def choose_columns(self, titles: Sequence[str]) -> None:
        """Show exactly these columns, in this order. Without titles, show the usual columns that fit."""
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
