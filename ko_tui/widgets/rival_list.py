"""The flow that won the selected stage, and below it the nearest flows that lost."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from textual import events

from ko_tui.render.flows.traffic import nodes_read_text
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.render.trace.rail import spread
from ko_tui.render.trace.rivals import rival_lines
from ko_tui.texts.i18n import tr
from ko_tui.widgets.line_view import LineView

if TYPE_CHECKING:
    from ko_tui.backend.model.flows.counts import FlowCounts
    from ko_tui.backend.paths.debugger.rivals import ListedFlow, TableFlows


class RivalList(LineView):
    """The flows of a stage's table, followed by those of the tables before it that the trace omits."""

    header_rows = 1

    def __init__(self) -> None:
        super().__init__(id="rivals")
        self.tables: Sequence[TableFlows] = ()
        self._title = ""
        self._counts: FlowCounts | None = None
        self._rows: list[ListedFlow | None] = []  # None for the title of a table
        self._lines: list[Line] = []  # as far as they were shown
        self._later_lines: Iterator[Line] = iter(())

    def show(self, tables: Sequence[TableFlows], title: str, counts: FlowCounts | None = None) -> None:
        """Show some tables. The cursor goes to the nearest rival, unless they are the same."""
        is_new = tables is not self.tables
        self.tables = tables
        self._title = title
        self._counts = counts
        self._rows = [flow for table in tables for flow in (None, *table.flows)][1:]
        self._lines = []
        self._later_lines = self._lay_out(self.size.width - 1)  # a cell for the scroll bar
        losers = (index for index, flow in enumerate(self._rows) if flow and flow.reasons)
        with self.prevent(self.Moved):
            self.lines_changed(cursor=next(losers, 0) if is_new else None)

    def keep_cursor_in_sight(self) -> None:
        """Show the winner too, unless the user has moved far below it."""
        if self.shows_cursor and self.cursor >= self.page:
            super().keep_cursor_in_sight()
        else:
            self.scroll_to(y=0, animate=False, force=True)

    def _lay_out(self, width: int) -> Iterator[Line]:
        for number, table in enumerate(self.tables):
            if number:
                title = tr("{table}, just before: only its default flow matches", table=table.name)
                yield [(f"{glyphs().tee} {title}", "dim")]
            yield from rival_lines(table, width, None if number else self._counts)

    @property
    def current(self) -> ListedFlow | None:
        """The flow under the cursor, while the list has the focus."""
        return self._rows[self.cursor] if self._rows and self.shows_cursor else None

    @property
    def shows_cursor(self) -> bool:
        return self.screen.focused is self

    def header(self, row: int) -> Line:
        return spread(
            [(self._title, "dim")],
            (nodes_read_text(self._counts) if self.tables else "", "dim"),
            self.size.width - 1,
        )

    def line_count(self) -> int:
        return len(self._rows)

    def line(self, index: int) -> Line:
        while index >= len(self._lines):
            self._lines.append(next(self._later_lines))
        return self._lines[index]

    def selectable(self, index: int) -> bool:
        return self._rows[index] is not None

    def on_resize(self, _: events.Resize) -> None:
        self.show(self.tables, self._title, self._counts)
