"""The history that Status shows: leaders and nb_cfg lag of the last day, shared by all processes."""

from __future__ import annotations

from pathlib import Path
from typing import Any, cast

import pytest

from ko_tui.backend.commands.status.model import Health, LagPeriod, LeaderTerm, Timeline
from ko_tui.backend.commands.status.timeline import DAY, MAX_ENTRIES, extend_timeline, record_timeline
from tests.support.timeline import POD, START, cluster, file, query

__all__ = ["file"]


def after(*queries: Health) -> Timeline:
    timeline = None
    for health in queries:
        timeline = extend_timeline(timeline, health)
    assert timeline is not None
    return timeline


def test_an_election_is_noted_once_with_its_own_time() -> None:
    timeline = after(
        query(0),
        query(60),
        query(120, leader="8hq4z", term=3, won_ms=40_000),
        query(135, leader="8hq4z", term=3),
    )
    assert timeline.leaders["nb"] == [
        LeaderTerm(START, POD + "2kx7p", 2),
        LeaderTerm(START + 80, POD + "8hq4z", 3),
    ]


def test_a_database_without_a_leader_has_none_since_then() -> None:
    lost = query(60, role="candidate")
    back = query(120, leader="8hq4z", term=3)
    timeline = after(query(0), lost, back)
    assert [(one.since - START, one.pod[-5:]) for one in timeline.leaders["nb"]] == [
        (0, "2kx7p"), (60, ""), (120, "8hq4z"),
    ]  # fmt: skip


def test_equal_lags_are_one_entry_and_gaps_stay_unknown() -> None:
    timeline = after(
        *(query(at) for at in range(0, 600, 15)), query(600, lag=7), query(615, lag=3), query(9000)
    )
    assert timeline.lags == [
        LagPeriod(START, START + 585, 0, ""),
        LagPeriod(START + 600, START + 615, 7, "n2"),
        LagPeriod(START + 9000, START + 9000, 0, ""),
    ]


def test_a_day_is_kept_within_bounds() -> None:
    timeline = after(*(query(at, lag=at // 60 % 5, term=at // 60) for at in range(0, 2 * int(DAY), 60)))
    assert len(timeline.lags) == MAX_ENTRIES and len(timeline.leaders["nb"]) == MAX_ENTRIES
    assert timeline.began == START + DAY - 60
    quiet = after(query(0), query(3 * DAY))
    assert [one.since for one in quiet.leaders["nb"]] == [START], "who leads since long ago is still known"


@pytest.mark.parametrize("content", [b"", b"{", b'{"x": 3}', b"\xff\x00", b"[]"])
def test_a_damaged_file_is_replaced(file: Path, content: bytes) -> None:
    file.write_bytes(content)
    own = cluster()
    record_timeline(own, query(0))
    file.write_bytes(content)
    assert record_timeline(own, query(15)).began == START, "the process remembers it"
    assert record_timeline(cluster(), query(30)).began == START


def test_without_a_file_the_history_lasts_as_long_as_the_process(file: Path) -> None:
    file.mkdir()
    own = cast(Any, cluster())
    record_timeline(own, query(0))
    assert record_timeline(own, query(15)).began == START
