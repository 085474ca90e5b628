"""Two traces side by side, as a list with a cursor."""

from __future__ import annotations

from textual import events

from ko_tui.ovn.explain.trace.comparison import StagePair, TraceComparison
from ko_tui.render.lines import Line
from ko_tui.render.trace.fork import ForkRow, fork_rows
from ko_tui.widgets.line_view import LineView


class ForkView(LineView):
    """The pairs of stages that differ; all of them once it is unfolded."""

    def __init__(self, comparison: TraceComparison) -> None:
        super().__init__(id="fork")
        self.comparison = comparison
        self._rows: list[ForkRow] = []
        self._is_unfolded = comparison.same

    @property
    def current(self) -> StagePair | None:
        """The pair under the cursor."""
        return self._rows[self.cursor].pair if self._rows else None

    def on_resize(self, _: events.Resize | None = None) -> None:
        """List the rows. The cursor stays on its pair if that is listed, and else goes to the fork."""
        wanted = filter(None, (self.current, self.comparison.fork))
        self._rows = list(fork_rows(self.comparison, self.size.width, is_unfolded=self._is_unfolded))
        pairs = [row.pair for row in self._rows]
        self.lines_changed(cursor=next((pairs.index(pair) for pair in wanted if pair in pairs), 0))

    def toggle_folding(self) -> None:
        self._is_unfolded = not self._is_unfolded
        self.on_resize()

    def line_count(self) -> int:
        return len(self._rows)

    def line(self, index: int) -> Line:
        return self._rows[index].line

    def selectable(self, index: int) -> bool:
        return self._rows[index].pair is not None or index in (0, len(self._rows) - 1)
