"""The state of the Status screen, and each of its parts as lines."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.render.changes import change_rows
from ko_tui.render.lines import Line
from ko_tui.render.status import problem_list, problems, tiles
from ko_tui.render.status.banner import LARGE_HEIGHT, Headline
from ko_tui.render.status.drops import drop_rows, drops_note, no_drops_line
from ko_tui.render.status.heights import Heights, share_heights
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.signs import is_problem, sign, signed
from ko_tui.render.status.times import clock_time
from ko_tui.texts.i18n import join, plural, tr

if TYPE_CHECKING:
    from ko_tui.backend.commands.drops.counters import RuleDrops
    from ko_tui.backend.commands.status.overview import Overview, RecentChanges
    from ko_tui.ovn.explain.changes.northbound import ObjectChange

MAX_ROWS = 6  # of drops, and of changes
MAX_CHANGES = 20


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

    @property
    def drops(self) -> Sequence[RuleDrops]:
        """The rules that drop packets now, the most notable first."""
        return [trend.drops for trend, _ in self.assessment.overview.drops.listed]

    @property
    def listed_changes(self) -> Sequence[ObjectChange]:
        """The last changes, the newest first."""
        return self.changes.listed[:MAX_CHANGES] if self.changes else ()

    def heights(self, width: int, height: int, selected: int) -> Heights:
        """Return the rows of each part, for problems of this ``width``."""
        full = self._full_heights()
        entries = self.entries
        required = len(problem_list.whole_entry(entries[selected], width)) if entries else 1
        return share_heights(height, full, problem_list.wanted_height(entries, width, height), required)

    def _full_heights(self) -> Heights:
        min_drops = 1 if self.assessment.overview.drops.age is None else 2  # live ones come and go
        return Heights(
            banner=LARGE_HEIGHT,
            tiles=tiles.SUMMARY_ROWS,
            drops=min(MAX_ROWS, max(min_drops, len(self.drops))),
            changes=min(MAX_ROWS, max(1, len(self.listed_changes))),
        )

    def drop_rows(self, width: int) -> list[Line]:
        """Return a row for each of the ``drops``."""
        return drop_rows(self.assessment.overview.drops, width)

    def no_drops(self) -> Line:
        """Return the line that is shown in place of these rows."""
        return no_drops_line(self.assessment.overview.drops)

    def drops_footer(self, height: int) -> str:
        """Return what a panel of this ``height`` leaves out, and the age of its counters."""
        if self.is_old:
            return tr("No new result since {time}", time=clock_time(self.assessment.overview.time))
        return drops_note(self.assessment.overview.drops, height)

    def change_rows(self, width: int) -> list[Line]:
        """Return a row for each of the ``listed_changes``."""
        return change_rows(self.listed_changes, self.assessment.overview.time, width)

    def changes_title(self) -> str:
        """Return the title of these rows, with what they leave out."""
        is_partial = self.changes is not None and self.changes.lacks_bindings
        return tr("Changed, without port bindings") if is_partial else tr("Changed")

    def no_changes(self) -> Line:
        """Return the line that is shown in place of these rows."""
        return signed("info", tr("No changes in the log.") if self.changes else tr("The log was not read."))

    def list_footer(self, *, overflows: bool) -> str:
        """Return the number of notes, which are shown with the tables, and that of the entries if they do not fit."""
        listed = len(self.entries)
        parts = [tr("{count:,} entries", count=listed)] if overflows else []
        if notes := len(self.assessment.entries) - listed:
            parts.append(plural(notes, "[d] show {count:,} note", "[d] show {count:,} notes"))
        return join(", ", parts)

    def headline(self) -> Headline:
        """Return what the banner shows."""
        return problems.headline_of(self.assessment, old=self.is_old)

    def tab_mark(self) -> str:
        """Return the sign of the state and the number of problems, for the tab; "" if it is healthy."""
        state = self.headline().state
        count = "" if self.is_old else self.assessment.problems or ""
        return f"{sign(state)[0]}{count}" if is_problem(state) or state == "checking" else ""

    def tile(self, name: str, width: int, height: int) -> tiles.Tile:
        """Return the tile "databases", "control", "nodes" or "pods"."""
        return tiles.tile(name, self.assessment, width, height, old=self.is_old)

    def problem_blocks(self, width: int, height: int, selected: int = 0) -> list[list[Line]]:
        """Return the lines of each entry."""
        return problem_list.entry_blocks(self.entries, width, height, selected)

    def no_problems(self) -> Line:
        """Return the line that is shown in place of an empty list."""
        is_certain = self.headline().state == "ok"
        return signed("ok" if is_certain else "info", tr("No problems found"))
