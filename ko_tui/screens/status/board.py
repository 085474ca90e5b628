"""The layout of the Status screen: banner, tiles, problems, trends and the last hour."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from ko_tui.i18n import N_, tr
from ko_tui.render.status.banner import Headline
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.status import ProblemList, StatusBanner, StatusPart, Summary

if TYPE_CHECKING:
    from ko_tui.render.status.model import StatusModel
    from ko_tui.render.status.problems import ListedProblem

TILES = {
    "databases": N_("Databases"),
    "control": N_("Control plane"),
    "nodes": N_("Nodes"),
    "pods": N_("Pods"),
}
CHECKING = N_("Checking cluster health…")


class Board(Vertical):
    """Draws a StatusModel. Until it has one, only the banner and the empty list are shown."""

    def __init__(self) -> None:
        super().__init__(classes="-empty")
        self.model: StatusModel | None = None
        self.entries: Sequence[ListedProblem] = ()  # in the order of the list
        self.banner = StatusBanner()
        self.tiles = [Summary(self._draw_tile, id=name) for name in TILES]
        self.problems = ProblemList(self._draw_problems, id="problems")
        self.trends = Summary(self._draw_trends, id="trends")
        self.trends.can_focus = False
        self.hour = Summary(self._draw_hour, id="hour")
        self._last_tile = self.tiles[0]

    def compose(self) -> ComposeResult:
        self.show_waiting()
        yield self.banner
        with Horizontal(id="tiles"):
            for tile, title in zip(self.tiles, TILES.values(), strict=True):
                yield Panel(tile, title=title)
        with Horizontal():
            yield Panel(self.problems, title=tr("Problems"))
            yield Panel(self.trends, title=tr("Trends"), id="trends-panel")
        yield Panel(self.hour, title=tr("Last hour"), id="hour-panel")

    def show(self, model: StatusModel) -> None:
        """Draw all parts."""
        self.model = model
        self.remove_class("-empty")
        self.set_class(model.assessment.overview.health is None, "-past")
        self.banner.show(model.headline())
        for part in (*self.tiles, self.problems, self.trends, self.hour):
            part.draw(part)

    def show_waiting(self, reason: str = CHECKING) -> None:
        """Show why the first result is missing."""
        self.banner.show(Headline("unknown", tr(reason)))

    @property
    def selected(self) -> ListedProblem | None:
        """The problem under the cursor."""
        block = self.problems.block
        return self.entries[block] if block is not None else None

    def on_status_part_left(self, message: StatusPart.Left) -> None:
        """Move the focus: sideways through the tiles, up and down between them, the problems and the last hour."""
        message.stop()
        if isinstance(message.part, Summary) and message.part in self.tiles:
            index = self.tiles.index(message.part) + message.columns
            self._last_tile = self.tiles[index % len(self.tiles)]
        rows: list[StatusPart] = [part for part in (self._last_tile, self.problems, self.hour) if part.region]
        if message.columns or message.part not in rows:
            target = rows[0] if rows else message.part
        else:
            target = rows[max(0, min(rows.index(message.part) + message.rows, len(rows) - 1))]
        self.screen.set_focus(target)

    def _draw_tile(self, part: StatusPart) -> None:
        if self.model is None or not part.size:
            return
        tile = self.model.tile(part.id or "", *part.size)
        part.show_changed(tile.lines)
        panel = _set_footer(part, tile.footer)
        panel.update_classes({f"-{state}": state == tile.state for state in ("critical", "warning")})

    def _draw_problems(self, part: StatusPart) -> None:
        """Draw the list. The cursor stays on the worst problem or, once moved down, on the one it was moved to."""
        if self.model is None:
            return
        previous = self.selected.subject if self.selected is not None and self.problems.block else None
        self.entries = self.model.entries
        subjects = [entry.subject for entry in self.entries]
        width, height = part.outer_size
        blocks = self.model.problem_blocks(width - 1, height)
        self.problems.show_blocks(blocks, subjects.index(previous) if previous in subjects else 0)
        if not blocks:
            part.show_changed([self.model.no_problems()])
        _set_footer(part, self.model.list_footer(overflows=sum(map(len, blocks)) > height))

    def _draw_trends(self, part: StatusPart) -> None:
        if self.model is not None and part.size:
            part.show_changed(self.model.trend_lines(part.size.width))

    def _draw_hour(self, part: StatusPart) -> None:
        if self.model is not None and part.size:
            part.show_changed(self.model.hour_lines(*part.size))
            _set_footer(part, self.model.axis(part.size.width))


def _set_footer(part: StatusPart, footer: str) -> Panel:
    """Show ``footer`` in the border around a part, and return that panel."""
    panel = part.query_ancestor(Panel)
    panel.set_titles(panel.titles[0], footer)
    return panel
