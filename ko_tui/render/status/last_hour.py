"""Render the last hour as a timeline: problems, changes and elections. Time that was not observed is dotted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.commands.status.timeline import extend_timeline
from ko_tui.render.database_log import change_line, moment_text
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut_line, padded
from ko_tui.render.status.observations import StateSpan
from ko_tui.render.status.signs import RANKS, sign
from ko_tui.render.status.times import HOUR, clock_time
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.commands.status.model import Timeline
    from ko_tui.backend.commands.status.overview import Overview, Period, RecentChanges
    from ko_tui.ovn.explain.changes.northbound import ObjectChange

LANES = 3
LABEL = 10  # cells before a lane
MARGIN = 2  # cells after a lane, so that it ends where the title in a border does
MIN_TICK_DISTANCE = 14  # cells from one time of the axis to the next


class Lane:
    """One row of the timeline, for the hour that ends at ``now``. A cell is None while it was not observed."""

    def __init__(self, now: float, width: int) -> None:
        self.now = now
        self.cells: list[Piece | None] = [None] * max(1, width - LABEL - MARGIN)

    def paint(self, since: float, until: float, piece: Piece) -> None:
        """Fill the cells that a period touches."""
        if since <= until and until >= self.now - HOUR and since <= self.now:
            for cell in range(self._cell(since), self._cell(until) + 1):
                self.cells[cell] = piece

    def observe(self, periods: Iterable[Period]) -> None:
        """Draw a line through the periods that were observed."""
        for since, until in periods:
            self.paint(since, until, (glyphs().heavy, "dim"))

    def add_events(self, other: Lane) -> None:
        """Draw the marks of another lane over this one."""
        for cell, piece in enumerate(other.cells):
            if piece is not None and piece[1] != "dim":
                self.cells[cell] = piece

    def _cell(self, time: float) -> int:
        count = len(self.cells)
        return max(0, min(count - 1, int((time - self.now + HOUR) / HOUR * count)))

    def line(self, label: str, missing: str) -> Line:
        """Return the label and the lane. Long dotted parts contain the text ``missing``."""
        pieces: list[Piece] = [(padded(label, LABEL), "")]
        for piece, run in groupby(self.cells):
            count = len(list(run))
            pieces.append((_dots(count, missing), "dim") if piece is None else (piece[0] * count, piece[1]))
        return pieces


def _dots(count: int, text: str) -> str:
    dot = glyphs().dot if glyphs().dot != glyphs().line else "."
    rest = count - cell_len(text) - 2
    if rest < 2:
        return dot * count
    return f"{dot * (rest // 2)} {text} {dot * (rest - rest // 2)}"


def hour_lines(
    overview: Overview, spans: Sequence[StateSpan], changes: RecentChanges | None, width: int, height: int
) -> list[Line]:
    """Return the lanes, or one for all if ``height`` is too small. ``changes`` is None if the log was not read."""
    now = overview.time
    missing = tr("not observed")
    no_log = tr("not read" if changes is None else "not in the log")
    problems = _problem_lane(spans, Lane(now, width))
    changed = _change_lane(changes, Lane(now, width))
    elections = _election_lane(overview, Lane(now, width))
    if height < LANES:
        problems.add_events(elections)
        problems.add_events(changed)
        return [problems.line(tr("last hour"), missing)]
    return [
        problems.line(tr("problems"), missing),
        changed.line(tr("changes"), no_log),
        elections.line(tr("elections"), missing),
    ]


def change_rows(changes: Sequence[ObjectChange], now: float, width: int) -> list[Line]:
    """Return a row for each change, without its commands. All have a date if one needs it."""
    has_dates = any(len(moment_text(change.time, now)) > LABEL for change in changes)
    return [_change_row(change, 0.0 if has_dates else now, width) for change in changes]


def _change_row(change: ObjectChange, now: float, width: int) -> Line:
    _, *description = change_line(replace(change, commands=[], writer=""), now)
    when = moment_text(change.time, now)
    short = when[5:-3] if len(when) > LABEL else when[:-3]  # without the year and the seconds
    author: Piece = (f"  {tr('by nbctl')}", "warn") if change.commands else ("", "")
    writer: Piece = (f"  {one_line(change.writer)}" if change.writer and not change.commands else "", "dim")
    return [*cut_line([(f"{short}  ", "dim"), *description, writer], width - cell_len(author[0])), author]


def _problem_lane(spans: Sequence[StateSpan], lane: Lane) -> Lane:
    for span in sorted(spans, key=lambda span: -RANKS[span.state]):  # the worst last
        lane.paint(
            span.since, span.until, (glyphs().heavy, "good") if span.state == "ok" else sign(span.state)
        )
    return lane


def _change_lane(changes: RecentChanges | None, lane: Lane) -> Lane:
    if changes is not None:
        lane.observe(changes.covered)
        for change in changes.listed:
            time = min(change.time, lane.now)  # the log may have been read after the rest
            lane.paint(time, time, (glyphs().changed, "change"))
    return lane


def _election_lane(overview: Overview, lane: Lane) -> Lane:
    health = overview.health
    timeline = health.timeline or extend_timeline(None, health)
    lane.now = health.taken_at  # the times of leaders are by this machine's clock
    lane.observe(_known_terms(timeline, health.taken_at, sum(map(bool, health.plane.members.values()))))
    leaders = [leader for history in timeline.leaders.values() for leader in history]
    for leader in leaders:
        # A leader since the first query was not elected at that time, only first seen.
        if leader.pod and leader.since != timeline.began:
            lane.paint(leader.since, leader.since, (glyphs().diamond, "accent"))
    return lane


def _known_terms(timeline: Timeline, now: float, databases_read: int) -> Iterator[Period]:
    """Yield the periods whose elections are known: those with queries, and the time since the last election."""
    last = [history[-1] for history in timeline.leaders.values() if history]
    if not last or databases_read < len(last):
        return
    yield timeline.watched_since, timeline.watched_until
    yield max(leader.since for leader in last), now


def axis(now: float, width: int) -> str:
    """Return the times below the lanes, for the bottom border."""
    cells = width - LABEL - MARGIN
    steps = next((steps for steps in (6, 4, 2) if cells // steps >= MIN_TICK_DISTANCE), 1)
    text = ""
    for step in range(steps + 1):
        start = max(0, min(step * cells // steps - 2, cells - 5))
        gap = f" {glyphs().line * (start - len(text) - 2)} " if step else ""
        text += gap + clock_time(now - HOUR + step * HOUR / steps)
    return text
