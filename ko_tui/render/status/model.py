"""The state of the Status screen, and each of its parts as lines."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.i18n import join, plural, tr
from ko_tui.render.lines import Line
from ko_tui.render.status import last_hour, problem_list, problems, tiles
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.signs import is_problem, signed

if TYPE_CHECKING:
    from ko_tui.backend.commands.status.overview import Overview, RecentChanges


class StatusModel:
    """The last overview with its problems, and what was observed before it."""

    def __init__(self, overview: Overview) -> None:
        self.observations = StatusObservations()
        self.assessment = problems.Assessment(overview, ())
        self.changes: RecentChanges | None = None  # None if the log was not read
        self.is_old = False  # the overview may no longer be true

    def add(self, overview: Overview, dns_age: str = "") -> None:
        """Add the result of a query. ``dns_age`` is "" unless its trace to DNS is old."""
        self.assessment = problems.assess(overview, self.observations, dns_age)

    @property
    def entries(self) -> Sequence[problems.ListedProblem]:
        """The problems, the worst first."""
        return [entry for entry in self.assessment.entries if is_problem(entry.check.severity)]

    def list_footer(self, *, overflows: bool) -> str:
        """Return the number of notes, which are shown with the tables, and that of the entries if they do not fit."""
        listed = len(self.entries)
        parts = [tr("{count:,} entries", count=listed)] if overflows else []
        if notes := len(self.assessment.entries) - listed:
            parts.append(plural(notes, "{count:,} note: d shows it", "{count:,} notes: d shows them"))
        return join(", ", parts)

    def headline(self) -> Headline:
        """Return what the banner shows."""
        return problems.headline_of(self.assessment, old=self.is_old)

    def tile(self, name: str, width: int, height: int) -> tiles.Tile:
        """Return the tile "databases", "control", "nodes" or "pods"."""
        return tiles.tile(name, self.assessment, width, height, old=self.is_old)

    def problem_blocks(self, width: int, height: int) -> list[list[Line]]:
        """Return the lines of each entry."""
        return problem_list.entry_blocks(self.entries, width, height)

    def no_problems(self) -> Line:
        """Return the line that is shown in place of an empty list."""
        if self.assessment.overview.health is None:
            return signed("info", tr("Not recorded for this time."))
        is_certain = self.assessment.state == "ok" and not self.is_old
        return signed("ok" if is_certain else "info", tr("No problems found"))

    def trend_lines(self, width: int) -> list[Line]:
        """Return the counts with their sparklines."""
        health = self.assessment.overview.health
        return tiles.trend_lines(health, width) if health is not None else []

    def hour_lines(self, width: int, height: int) -> list[Line]:
        """Return the newest changes and the timeline."""
        return last_hour.hour_lines(
            self.assessment.overview, self.observations.spans, self.changes, width, height
        )

    def axis(self, width: int) -> str:
        """Return the times below the timeline."""
        return last_hour.axis(self.assessment.overview.time, width)
