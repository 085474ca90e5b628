"""A list whose rows take several lines while the screen has lines to spare."""

from textual.geometry import Size
from textual.strip import Strip

from ko_tui.render.lines import Line
from ko_tui.widgets.line_view import LineView, paint_line


class WrappingView(LineView):
    """The cursor counts rows. A list that scrolls has one line for each, so wrapping costs a long one nothing."""

    _wrapped: list[tuple[int, Line]] = []
    _wrapped_to: Size | None = None

    def wrapped_lines(self, available: int) -> list[tuple[int, Line]]:
        """Return all rows in at most ``available`` lines, each with the number of its row; none if rows do not wrap."""
        return []

    def lines_changed(self, *, cursor: int | None = None) -> None:
        self._wrapped_to = None
        super().lines_changed(cursor=cursor)

    def _lines_in_sight(self) -> list[tuple[int, Line]]:
        if self._wrapped_to != self.size:
            self._wrapped_to = self.size
            self._wrapped = self.wrapped_lines(self.page)
        return self._wrapped

    def render_line(self, y: int) -> Strip:
        lines = self._lines_in_sight()
        number = y - self.header_rows
        if not lines or number < 0:
            return super().render_line(y)
        if number >= len(lines):
            return Strip.blank(self.size.width, self.visual_style.rich_style)
        row, line = lines[number]
        if number and lines[number - 1][0] == row:  # the cursor marks one line, so that a key sends no more
            return paint_line(self, line, self.visual_style.rich_style)
        return self.row_strip(row, line)

    def refresh_lines(self, y_start: int, line_count: int = 1) -> None:
        """Redraw the line of a row, which is further down when those above it wrap."""
        rows = [row for row, _ in self._wrapped]
        if line_count == 1 and y_start - self.header_rows in rows:
            y_start = rows.index(y_start - self.header_rows) + self.header_rows
        super().refresh_lines(y_start, line_count)

    def row_at(self, y: int) -> int | None:
        lines = self._lines_in_sight()
        number = y - self.header_rows
        if not lines:
            return super().row_at(y)
        return lines[number][0] if 0 <= number < len(lines) else None
