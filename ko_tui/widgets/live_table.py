"""A table whose rows change while it is shown."""

import contextlib
import dataclasses
from bisect import insort
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ko_tui.render.columns import Column
from ko_tui.widgets.line_table import LineTable, haystack_of


class LiveTable[T](LineTable[T]):
    """A table that is updated one ``group`` of rows at a time. ``identity`` identifies a row within its group.

    A row keeps its index in ``rows``. The index of a deleted row leaves ``order``, and is reused for the next new row.
    ``default_sort_key`` orders the rows if no column does. ``optional_columns`` are always searched, but shown only
    after :meth:`choose_columns`.
    """

    def __init__(
        self,
        columns: Sequence[Column[T]],
        *,
        identity: Callable[[T], object],
        group: Callable[[T], str],
        default_sort_key: Callable[[T], Any],
        optional_columns: Sequence[Column[T]] = (),
        empty: str = "Empty.",
        id: str | None = None,
    ) -> None:
        super().__init__(columns, identity=identity, empty=empty, id=id)
        self.all_columns = (*columns, *optional_columns)
        self.has_custom_columns = False
        self.group = group
        self.default_sort_key = default_sort_key
        self._group_indexes: dict[str, tuple[int, ...]] | None = None  # built by the first apply()
        self._free: list[int] = []  # the indexes of deleted rows

    def show(self, rows: Sequence[T], haystack: list[str] | None = None, *, follow: bool = False) -> None:
        self._group_indexes = None
        self._free = []
        super().show(rows, haystack, follow=follow)

    @property
    def count(self) -> int:
        """The number of rows, including those that the filter hides."""
        return len(self.order)

    def _sort(self) -> None:
        if self._group_indexes is not None:
            descending = self.reversed and self.sorted_by >= 0
            self.order = sorted(self.order, key=self._key(), reverse=descending)
        else:
            super()._sort()

    def _key(self) -> Callable[[int], Any]:
        return (
            super()._key() if self.sorted_by >= 0 else lambda index: self.default_sort_key(self.rows[index])
        )

    def apply(self, changes: Mapping[str, Sequence[T]]) -> None:
        """Replace the rows of each given group. A deleted group has no rows."""
        if self._group_indexes is None:
            self._group_indexes = {}
            for index, row in enumerate(self.rows):
                name = self.group(row)
                self._group_indexes[name] = (*self._group_indexes.get(name, ()), index)
        self.rows = list(self.rows)
        self.order = list(self.order)
        cursor_index = self.matching[self.cursor] if self.cursor < len(self.matching) else -1
        for name, rows in changes.items():
            old_indexes = {
                self.identity(self.rows[index]): index for index in self._group_indexes.pop(name, ())
            }
            if new_indexes := tuple(self._put(row, old_indexes.pop(self.identity(row), -1)) for row in rows):
                self._group_indexes[name] = new_indexes
            for index in old_indexes.values():
                self.order.remove(index)
                self._free.append(index)
        self._narrow_again()
        self._keep_cursor_on(cursor_index)

    def _put(self, row: T, index: int) -> int:
        """Store a row at its index in ``rows``, or at a free one if ``index`` is -1. Return the index."""
        assert isinstance(self.order, list)
        if index < 0:
            index = self._free.pop() if self._free else len(self.rows)
            self._store(row, index)
            self._insert_sorted(index)
        elif self.rows[index] != row:
            key = self._key()
            old_key = key(index)
            self._store(row, index)
            if key(index) != old_key:
                self.order.remove(index)
                self._insert_sorted(index)
        return index

    def _store(self, row: T, index: int) -> None:
        assert isinstance(self.rows, list)
        self.rows[index : index + 1] = [row]
        if self._haystack is not None:  # otherwise the next filter builds it
            self._haystack[index : index + 1] = haystack_of([row], self.all_columns)

    def _insert_sorted(self, index: int) -> None:
        assert isinstance(self.order, list)
        descending = self.reversed and self.sorted_by >= 0
        if descending:
            self.order.reverse()
        insort(self.order, index, key=self._key())
        if descending:
            self.order.reverse()

    def _keep_cursor_on(self, cursor_index: int) -> None:
        """Redraw, and keep the cursor on the row at ``cursor_index`` (-1: none), at the same line of the screen."""
        line = self.cursor
        with contextlib.suppress(ValueError):
            line = self.matching.index(cursor_index)
        if cursor_index < 0:
            self._layout_width = None
        if self.sorted_by < 0 and round(self.scroll_y):
            self._set_height(self.line_count() + self.header_rows)
            self.scroll_to(y=self.scroll_y + line - self.cursor, animate=False, force=True)
        self.lines_changed(cursor=line)

    def choose_columns(self, titles: Sequence[str]) -> None:
        """Show exactly these columns, in this order, before there are rows. Unknown titles are left out."""
        by_name = {column.title: column for column in self.all_columns}
        columns = tuple(dataclasses.replace(by_name[t], rank=0) for t in titles if t in by_name)  # noqa: TID251
        self.has_custom_columns = bool(columns)
        self.columns = columns or self.columns
