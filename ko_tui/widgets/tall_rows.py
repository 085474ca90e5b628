"""A list whose rows have several lines each."""

from collections.abc import Sequence

from textual.geometry import Region, Size
from textual.strip import Strip

from ko_tui.render.lines import Line
from ko_tui.widgets.line_view import LineView, paint_line


class TallRowView(LineView):
    """The cursor and the scroll position count rows, so only the rows in sight and the last page are measured."""

    _sight: Sequence[tuple[int, int]] = ()  # for each line in sight: its row, and its index in that row
    _sight_of: tuple[Size, int] | None = None

    def row_lines(self, row: int) -> Sequence[Line]:
        """Return the lines of a row. This is called often, so keep the result."""
        raise IndexError(row)

    def line(self, index: int) -> Line:
        return self.row_lines(index)[0]

    def lines_changed(self, *, cursor: int | None = None) -> None:
        self._sight_of = None
        super().lines_changed(cursor=cursor)

    def _set_height(self, height: int) -> None:
        super()._set_height(self._last_top() + self.size.height if self.size else height)

    def _last_top(self) -> int:
        return self._first_row(self.line_count() - 1, self.page)

    def _first_row(self, last: int, lines: int) -> int:
        """Return the first of the rows up to ``last`` that fit in so many lines."""
        for row in range(last, -1, -1):
            lines -= len(self.row_lines(row))
            if lines < 0:
                return min(row + 1, last)
        return 0

    def _lines_in_sight(self) -> Sequence[tuple[int, int]]:
        """Return the lines from the top row on. The last page begins with the end of the row above it."""
        top = min(round(self.scroll_y), self.line_count())
        if self._sight_of != (self.size, top):
            self._sight_of = self.size, top
            lines: list[tuple[int, int]] = []
            for row in range(top, self.line_count()):
                lines += self._parts(row)
                if len(lines) >= self.page:
                    break
            if top and len(lines) < self.page:
                lines[:0] = self._parts(top - 1)[len(lines) - self.page :]
            self._sight = lines[: self.page]
        return self._sight

    def _parts(self, row: int) -> list[tuple[int, int]]:
        return [(row, index) for index in range(len(self.row_lines(row)))]

    def render_line(self, y: int) -> Strip:
        if y < self.header_rows:
            return super().render_line(y)
        base = self.visual_style.rich_style
        if self.row_at(y) is None:
            return Strip.blank(self.size.width, base)
        row, index = self._lines_in_sight()[y - self.header_rows]
        line = self.row_lines(row)[index]
        # The cursor marks one line, so that a key sends no more.
        return paint_line(self, line, base) if index else self.row_strip(row, line)

    def refresh_lines(self, y_start: int, line_count: int = 1) -> None:
        """Redraw the first line of a row. ``y_start`` is the number of the row, plus the rows of the header."""
        first = y_start - self.header_rows, 0
        if self.size and first in (lines := self._lines_in_sight()):
            self.refresh(Region(0, lines.index(first) + self.header_rows, self.size.width, 1))

    def row_at(self, y: int) -> int | None:
        lines = self._lines_in_sight()
        return lines[y - self.header_rows][0] if 0 <= y - self.header_rows < len(lines) else None

    def keep_cursor_in_sight(self) -> None:
        """Scroll half a page unless all lines of the selected row are visible."""
        if not (self.size.height and self.line_count()):
            return
        cursor = min(self.cursor, self.line_count() - 1)
        if not self._first_row(cursor, self.page) <= round(self.scroll_y) <= cursor:
            lines = (self.page + len(self.row_lines(cursor))) // 2
            self._scroll_to_row(self._first_row(cursor, lines))

    def action_page(self, pages: float) -> None:
        rows = int(len({row for row, _ in self._lines_in_sight()}) * pages) or (1 if pages > 0 else -1)
        self._scroll_to_row(round(self.scroll_y) + rows)
        self.move_to(self.cursor + rows)

    def _scroll_to_row(self, row: int) -> None:
        self.scroll_to(y=max(0, min(row, self._last_top())), animate=False, force=True)
