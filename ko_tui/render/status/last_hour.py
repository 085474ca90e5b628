"""The last hour as a time line: problems, changes and elections. Time that was not observed is dotted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.status.components import extended
from ko_tui.i18n import tr
from ko_tui.render.history.log import change_line, moment_text
from ko_tui.render.lines import BLANK, Line, Piece, glyphs, padded
from ko_tui.render.status.problems import clock
from ko_tui.render.status.signs import RANKS, fitted, sign
from ko_tui.render.status.watch import HOUR, Span
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.status.model import Timeline
    from ko_tui.backend.status.overview import Overview, Period, RecentChanges
    from ko_tui.ovn.explain.changes import ObjectChange

LABEL = 10  # cells before a lane
MARGIN = 2  # cells behind it: there the title in a border ends
LEAST_TICK = 14  # cells from one time of the axis to the next


class Lane:
    """The cells of the hour that ends at ``now``; at first none was observed."""

    def __init__(self, now: float, width: int) -> None:
        self.now = now
        self.cells: list[Piece | None] = [None] * max(1, width - LABEL - MARGIN)

    def paint(self, since: float, until: float, piece: Piece) -> None:
        """Fill the cells that a period touches."""
        if since <= until and until >= self.now - HOUR and since <= self.now:
            for cell in range(self._cell(since), self._cell(until) + 1):
                self.cells[cell] = piece

    def observe(self, periods: Iterable[Period]) -> None:
        """Draw a line through the periods that are known."""
        for since, until in periods:
            self.paint(since, until, (glyphs().heavy, "dim"))

    def _cell(self, time: float) -> int:
        count = len(self.cells)
        return max(0, min(count - 1, int((time - self.now + HOUR) / HOUR * count)))

    def line(self, label: str, missing: str) -> Line:
        """Return the lane behind its label; long dotted parts have the words ``missing``."""
        pieces: list[Piece] = [(padded(label, LABEL), "")]
        for piece, run in groupby(self.cells):
            count = len([*run])
            pieces.append((_dots(count, missing), "dim") if piece is None else (piece[0] * count, piece[1]))
        return pieces


def _dots(count: int, words: str) -> str:
    dot = glyphs().dot if glyphs().dot != glyphs().line else "."
    rest = count - cell_len(words) - 2
    if rest < 2:
        return dot * count
    return f"{dot * (rest // 2)} {words} {dot * (rest - rest // 2)}"


def hour_lines(
    overview: Overview, spans: Sequence[Span], changes: RecentChanges | None, width: int, height: int
) -> list[Line]:
    """Return the newest changes, and at the bottom the lanes. ``changes`` is None when the log was not read."""
    now = overview.time
    missing = tr("not observed" if overview.health is not None else "not recorded")
    no_log = tr("not read" if changes is None else "not in the log")
    lanes = [
        _problems(spans, Lane(now, width)).line(tr("problems"), missing),
        _changes(changes, Lane(now, width)).line(tr("changes"), no_log),
        _elections(overview, Lane(now, width)).line(tr("elections"), missing),
    ]
    room = max(0, height - len(lanes))
    listed = _change_list(changes, now, room - (room > 2))
    return [*(fitted(line, width - 1) for line in listed), *[BLANK] * (room - len(listed)), *lanes]


def _change_list(changes: RecentChanges | None, now: float, most: int) -> list[Line]:
    if changes is None or not most:
        return []
    lines = [_change_line(change, now) for change in changes.listed[:most] if change.time >= now - HOUR]
    if changes.listed and not lines:
        return [[(f"{tr('Earlier:')} ", "dim"), *_change_line(changes.listed[0], now)]]
    return lines or [[(tr("No changes in the log."), "dim")]]


def _change_line(change: ObjectChange, now: float) -> Line:
    """Return a change in short: its commands are in Changes."""
    _, *words = change_line(replace(change, commands=[], writer=""), now)
    when = moment_text(change.time, now)
    by = tr("by hand") if change.commands else one_line(change.writer)
    short = when[5:-3] if len(when) > LABEL else when
    return [(f"{short}  ", "dim"), *words, (f"  {by}", "dim")]


def _problems(spans: Sequence[Span], lane: Lane) -> Lane:
    for span in sorted(spans, key=lambda span: -RANKS[span.state]):  # the worst last
        lane.paint(
            span.since, span.until, (glyphs().heavy, "good") if span.state == "ok" else sign(span.state)
        )
    return lane


def _changes(changes: RecentChanges | None, lane: Lane) -> Lane:
    if changes is not None:
        lane.observe(changes.covered)
        for change in changes.listed:
            time = min(change.time, lane.now)  # the log may have been read after the rest
            lane.paint(time, time, (glyphs().changed, "change"))
    return lane


def _elections(overview: Overview, lane: Lane) -> Lane:
    health = overview.health
    if health is None:
        return lane
    timeline = health.timeline or extended(None, health)
    lane.now = health.taken_at  # the times of leaders are by this machine's clock
    lane.observe(_known_terms(timeline, health.taken_at, len([*filter(None, health.members.values())])))
    leaders = [leader for history in timeline.leaders.values() for leader in history]
    for leader in leaders:
        if leader.pod and leader.since != timeline.began:  # else it only led at the first query
            lane.paint(leader.since, leader.since, (glyphs().diamond, "accent"))
    return lane


def _known_terms(timeline: Timeline, now: float, answering: int) -> Iterator[Period]:
    """Yield the periods whose elections are known: those of the queries, and since both leaders were elected."""
    last = [history[-1] for history in timeline.leaders.values() if history]
    if not last or answering < len(last):
        return
    yield from ((lag.since, lag.until) for lag in timeline.lags)
    yield max(leader.since for leader in last), now


def axis(now: float, width: int) -> str:
    """Return the times below the lanes, for the bottom border."""
    cells = width - LABEL - MARGIN
    steps = next((steps for steps in (6, 4, 2) if cells // steps >= LEAST_TICK), 1)
    text = ""
    for step in range(steps + 1):
        start = max(0, min(step * cells // steps - 2, cells - 5))
        gap = f" {glyphs().line * (start - len(text) - 2)} " if step else ""
        text += gap + clock(now - HOUR + step * HOUR / steps)
    return text
