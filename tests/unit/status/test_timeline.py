"""The history that Status shows: the leaders of the last hour."""

from __future__ import annotations

from ko_tui.backend.commands.status.model import Health, LeaderTerm, Timeline
from ko_tui.backend.commands.status.timeline import extend_timeline
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.ovn.output.cluster_status import RaftStatus

START = 1_800_000_000.0
POD = "ovn-central-5f7b8d9c6d-"


def query(
    at: float,
    leader: str = "2kx7p",
    term: int = 2,
    won_ms: int | None = None,
    role: str = "leader",
) -> Health:
    """Return what a status query collects at START + ``at`` seconds."""
    status = RaftStatus("clustered", role=role, term=term, election_won_ms=won_ms)
    return Health(
        START + at, plane=ControlPlane(members={"nb": [RaftMember(POD + leader, "n1", True, status)]})
    )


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


def test_the_time_before_a_gap_does_not_count_as_watched() -> None:
    timeline = after(query(0), query(15), query(900), query(915))
    assert (timeline.watched_since, timeline.watched_until) == (START + 900, START + 915)


def test_an_hour_is_kept_with_the_leader_at_its_start() -> None:
    timeline = after(*(query(600 * term, term=term) for term in range(1, 10)))
    assert [one.term for one in timeline.leaders["nb"]] == list(range(3, 10))
