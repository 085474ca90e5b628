"""Render the last day as bars: the leader of each database, and how far the nodes were behind."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.i18n import plural, tr
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, cut, padded
from ko_tui.render.status.times import time_or_date
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.commands.status.model import LagPeriod, LeaderTerm, Timeline

LABEL_WIDTH = 13
MIN_BAR_WIDTH = 10
MAX_BAR_WIDTH = 60


def timeline_lines(timeline: Timeline | None, now: float, width: int) -> list[Line]:
    """Return a line for the leader of each database, and one for the lag; none before a cluster's second query.

    All bars start at the first query of the last day, and end at the Unix time ``now``.
    """
    if timeline is None or timeline.began >= now:
        return []
    began = timeline.began
    leaders = {database: terms for database, terms in sorted(timeline.leaders.items()) if terms}
    summaries = [_leader_summary(terms, began, now) for terms in leaders.values()]
    if timeline.lags:
        summaries.append(_lag_summary(timeline.lags, now))
    bar_width = _bar_width(width, summaries)
    bars = [
        (tr("{database} leader", database=database.upper()), _leader_bar(terms, began, now, bar_width))
        for database, terms in leaders.items()
    ]
    if timeline.lags:
        bars.append((tr("nb_cfg lag"), _lag_bar(timeline.lags, began, now, bar_width)))
    summary_width = max(0, width - LABEL_WIDTH - bar_width - 3)
    return [
        [
            (f" {padded(label, LABEL_WIDTH - 1)}", "dim"),
            (bar, "accent"),
            (f"  {cut(summary, summary_width)}", ""),
        ]
        for (label, bar), summary in zip(bars, summaries, strict=True)
    ]


def pod_suffix(pod: str) -> str:
    """Return the unique part of a leader's pod name, such as ``2kx7p``; "no leader" for ""."""
    return one_line(pod).rpartition("-")[2] or tr("no leader")


def _bar_width(width: int, summaries: Sequence[str]) -> int:
    available = width - LABEL_WIDTH - 3 - max(map(cell_len, summaries), default=0)
    return max(MIN_BAR_WIDTH, min(available, MAX_BAR_WIDTH))


def _leader_summary(terms: Sequence[LeaderTerm], began: float, now: float) -> str:
    return plural(
        sum(term.since > began for term in terms if term.pod),
        "{name} since {time}, {count} election",
        "{name} since {time}, {count} elections",
        none="{name} since {time}",
        name=pod_suffix(terms[-1].pod),
        time=time_or_date(terms[-1].since, now),
    )


def _leader_bar(terms: Sequence[LeaderTerm], began: float, now: float, width: int) -> str:
    """Return a line with a mark at each election, and the name of each leader that has room for it."""
    starts = [int(max(0.0, term.since - began) / (now - began) * (width - 1)) for term in terms]
    bar = ""
    for term, start, end in zip(terms, starts, [*starts[1:], width], strict=True):
        length = end - start
        mark = glyphs().tee_left if start else ""
        name = f"{pod_suffix(term.pod)} "
        label = f"{mark} {name}".lstrip() if len(mark) + len(name) + 2 <= length else mark
        bar += label[:length] + glyphs().heavy * (length - len(label))
    return bar


def _lag_summary(periods: Sequence[LagPeriod], now: float) -> str:
    worst = max(periods, key=lambda period: period.lag)
    if not worst.lag:
        return "0"
    return tr(
        "max {lag} at {time}, {node}",
        lag=worst.lag,
        time=time_or_date(worst.since, now),
        node=one_line(worst.node),
    )


def _lag_bar(periods: Sequence[LagPeriod], began: float, now: float, width: int) -> str:
    """Return small bars, with blanks for times without a query. A lag of one or two is normal, and stays low."""

    def cell_of(at: float) -> int:
        return min(width - 1, max(0, int((at - began) / (now - began) * width)))

    lags: dict[int, int] = {}
    for period in periods:
        for cell in range(cell_of(period.since), cell_of(period.until) + 1):
            lags[cell] = max(period.lag, lags.get(cell, 0))
    bars = glyphs().spark
    tallest = len(bars) - 1
    scale = max(tallest, *(period.lag for period in periods))
    return "".join(
        bars[math.ceil(lags[cell] * tallest / scale)] if cell in lags else " " for cell in range(width)
    )
