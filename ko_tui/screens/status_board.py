"""The parts of the Status screen, laid out and drawn."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from ko_tui.render.lines import Line
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.signs import signed
from ko_tui.texts import Phrase, tr
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.status import ProblemList, StatusBanner, StatusPart, Summary

if TYPE_CHECKING:
    from ko_tui.backend.health.overview import RecentChanges
    from ko_tui.render.status.problems import Assessment, Entry
    from ko_tui.render.status.watch import Span

TILES = {
    "databases": Phrase("Databases"),
    "control": Phrase("Control plane"),
    "nodes": Phrase("Nodes"),
    "pods": Phrase("Pods"),
}
CHECKING = Phrase("Checking cluster health…")


class Board(Vertical):
    """Shows an assessment. What draws it imports the cluster's side, and so is imported after the first paint."""

    def __init__(self) -> None:
        super().__init__(classes="-empty")
        self.assessment: Assessment | None = None
        self.spans: Sequence[Span] = ()
        self.changes: RecentChanges | None = None
        self.age = ""  # of an old assessment
        self.entries: Sequence[Entry] = ()  # that the list shows
        self.banner = StatusBanner()
        self.tiles = [Summary(self._draw_tile, id=name) for name in TILES]
        self.problems = ProblemList(self._draw_problems, id="problems")
        self.trends = Summary(self._draw_trends, id="trends")
        self.trends.can_focus = False
        self.hour = Summary(self._draw_hour, id="hour")
        self._last_tile = self.tiles[0]

    def compose(self) -> ComposeResult:
        self.banner.show(Headline("unknown", CHECKING))
        yield self.banner
        with Horizontal(id="tiles"):
            for tile, title in zip(self.tiles, TILES.values(), strict=True):
                yield Panel(tile, title=title)
        with Horizontal():
            yield Panel(self.problems, title=Phrase("Problems"))
            yield Panel(self.trends, title=Phrase("Trends"), id="trends-panel")
        yield Panel(self.hour, title=Phrase("Last hour"), id="hour-panel")

    def show(self, assessment: Assessment, spans: Sequence[Span]) -> None:
        """Show a new result, with the states that were observed before."""
        self.assessment = assessment
        self.spans = spans
        self.remove_class("-empty")
        self.set_class(assessment.overview.health is None, "-past")
        self._draw_all()

    def show_changes(self, changes: RecentChanges | None) -> None:
        """Show the changes of the log; None: it could not be read."""
        self.changes = changes
        self._draw_hour(self.hour)

    def show_age(self, age: str, error: str) -> None:
        """Let the result look old by its ``age``, or current with ""; before the first result show the ``error``."""
        if self.assessment is None:
            self.banner.show(Headline("unknown", error or CHECKING))
        elif age != self.age:
            self.age = age
            self._draw_all()

    @property
    def selected(self) -> Entry | None:
        """Return the problem under the cursor."""
        block = self.problems.block
        return self.entries[block] if block is not None else None

    def select_next(self) -> bool:
        """Go to the next problem, after the last to the first; return whether there is one."""
        starts = self.problems.starts
        if starts:
            self.problems.focus()
            self.problems.move_to(
                next((start for start in starts if start > self.problems.cursor), starts[0])
            )
        return bool(starts)

    def on_status_part_left(self, message: StatusPart.Left) -> None:
        """Move the focus: sideways through the tiles, up and down between them, the problems and the last hour."""
        message.stop()
        if isinstance(message.part, Summary) and message.part in self.tiles:
            place = self.tiles.index(message.part) + message.columns
            self._last_tile = self.tiles[place % len(self.tiles)]
        rows = [part for part in (self._last_tile, self.problems, self.hour) if part.region]
        if message.columns:
            target = rows[0]
        else:
            target = rows[max(0, min(rows.index(message.part) + message.rows, len(rows) - 1))]
        self.screen.set_focus(target)

    def _draw_all(self) -> None:
        from ko_tui.render.status.problems import headline_of

        if self.assessment is not None:
            self.banner.show(headline_of(self.assessment, self.age))
        for part in (*self.tiles, self.problems, self.trends, self.hour):
            part.draw(part)

    def _draw_tile(self, part: StatusPart) -> None:
        if self.assessment is None or not part.size:
            return
        from ko_tui.render.status.tiles import tile

        drawn = tile(part.id or "", self.assessment, *part.size, old=bool(self.age))
        part.show_changed(drawn.lines)
        panel = _set_footer(part, drawn.footer)
        panel.update_classes({f"-{state}": state == drawn.state for state in ("critical", "warning")})

    def _draw_problems(self, part: StatusPart) -> None:
        if self.assessment is None:
            return
        from ko_tui.render.status.problems import entry_lines

        before = self.selected
        self.entries = self.assessment.entries
        subjects = [(entry.check.key, entry.check.object) for entry in self.entries]
        subject = (before.check.key, before.check.object) if before is not None else None
        width, height = part.outer_size
        blocks = entry_lines(self.entries, width - 1, height)
        self.problems.show_blocks(blocks, subjects.index(subject) if subject in subjects else 0)
        if not blocks:
            part.show_changed([self._no_problems(self.assessment)])
        _set_footer(part, tr("{count:,} in all", count=len(blocks)) if len(blocks) > height else "")

    def _no_problems(self, assessment: Assessment) -> Line:
        if assessment.overview.health is None:
            return signed("info", tr("Not recorded for this time."))
        return signed("ok" if assessment.state == "ok" and not self.age else "info", tr("No problems found"))

    def _draw_trends(self, part: StatusPart) -> None:
        if self.assessment is None or self.assessment.overview.health is None or not part.size:
            return
        from ko_tui.render.status.tiles import trend_lines

        part.show_changed(trend_lines(self.assessment.overview.health, part.size.width))

    def _draw_hour(self, part: StatusPart) -> None:
        if self.assessment is None or not part.size:
            return
        from ko_tui.render.status.last_hour import axis, hour_lines

        overview = self.assessment.overview
        part.show_changed(hour_lines(overview, self.spans, self.changes, *part.size))
        _set_footer(part, axis(overview.time, part.size.width))


def _set_footer(part: StatusPart, footer: str) -> Panel:
    """Show ``footer`` in the border around a part; return that panel."""
    panel = part.query_ancestor(Panel)
    panel.set_titles(panel.titles[0], footer)
    return panel
