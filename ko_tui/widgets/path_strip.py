"""The strip above a path."""

from collections.abc import Sequence

from textual import events
from textual.geometry import Size

from ko_tui.render.lines import Line
from ko_tui.render.trace.strip import STRIP_ROWS, Box, DrawnStrip, draw_strip, strip_boxes
from ko_tui.widgets.sized_text import SizedText
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.widgets.rail_view import RailView

STRIP_FROM = 20  # rows of the terminal


class PathStrip(SizedText):
    """Shows where the cursor of a path is. A click moves that cursor."""

    def __init__(self, view: RailView) -> None:
        super().__init__(self._strip_lines, id="strip")
        self.styles.height = STRIP_ROWS
        self._view = view
        self._path: WholePath | None = None
        self._boxes: Sequence[Box] = ()
        self._drawn = DrawnStrip((), ())

    def follow_cursor(self) -> None:
        """Show the path and the cursor as they are now."""
        if self._path is not self._view.rail:
            self._path = self._view.rail
            self._boxes = strip_boxes(self._path)
        self.display = bool(self._boxes) and self.app.size.height >= STRIP_FROM
        self.redraw()

    def _strip_lines(self, size: Size) -> Sequence[Line]:
        view = self._view
        if self._boxes:
            self._drawn = draw_strip(
                self._boxes, None if view.is_on_verdict else view.current_row, size.width
            )
        return self._drawn.lines

    def on_click(self, event: events.Click) -> None:
        for column, row in reversed(self._drawn.targets):
            if column <= event.x:
                self._view.select(row)
                return
