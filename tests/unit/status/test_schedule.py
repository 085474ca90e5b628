"""Which nodes a repeated status queries, and how many commands that takes each minute."""

from collections.abc import Hashable

import pytest

from ko_tui.backend.commands.status import schedule
from ko_tui.backend.commands.status.schedule import MAX_NODES, MAX_SUSPECTS, Schedule

CENTRAL = {"nb": 6, "sb": 6, "northd": 3, "size": 1}
TICK = 10.0
NODE_EXECS = 2


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    seconds = [1e9]
    monkeypatch.setattr(schedule, "now", lambda: seconds[0])
    return seconds


def nodes(count: int) -> dict[str, Hashable]:
    return {f"node-{number:04d}": 0 for number in range(count)}


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(("count", "per_minute"), [(3, 13), (10, 35), (100, 22), (1000, 22)])
def test_an_idle_screen_comes_to_every_node_within_its_budget(
    clock: list[float], count: int, per_minute: int
) -> None:
    plan = Schedule()
    versions = nodes(count)
    assert set(plan.central_parts(CENTRAL, 0)) == set(CENTRAL)
    queried = list(plan.choose_nodes(versions, ()).due)
    assert len(queried) == min(count, MAX_NODES)
    first = len(queried)
    parts: list[str] = []
    minutes = 25
    for _ in range(int(minutes * 60 / TICK)):
        clock[0] += TICK
        parts += plan.central_parts(CENTRAL, 0)
        queried += plan.choose_nodes(versions, ()).due
    assert (len(queried) - first) * NODE_EXECS + sum(CENTRAL[part] for part in parts) <= per_minute * minutes
    assert set(parts) == set(CENTRAL)
    assert len(set(queried)) == min(count, len(queried)) >= min(count, 100)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("count", [1, 3, 10])
@pytest.mark.parametrize("troubled", [0, 1, 5, 10])
def test_each_node_of_a_small_cluster_is_queried_every_minute(
    clock: list[float], count: int, troubled: int
) -> None:
    plan = Schedule()
    plan.choose_nodes(nodes(count), ())
    plan.record_trouble(list(nodes(troubled)), central=False)
    queries = 0
    for _ in range(50):  # ten minutes, in which each refresh takes 2 s
        clock[0] += TICK + 2
        queries += len(plan.choose_nodes(nodes(count), ()).due)
        assert clock[0] - min(plan._nodes.read_at.values(), default=clock[0]) < 58
    assert queries * NODE_EXECS <= 10 * 42


def test_a_large_cluster_reads_a_few_pingers_in_turn() -> None:
    plan = Schedule()
    chosen = [node for _ in range(500) for node in plan.choose_pingers(list(nodes(1000)))]
    assert sorted(chosen) == list(nodes(1000))


def test_many_suspects_leave_room_for_a_sample() -> None:
    suspects = list(nodes(100))
    due = Schedule().choose_nodes(nodes(400), suspects).due
    assert len(set(due)) == MAX_NODES and due[:MAX_SUSPECTS] == suspects[:MAX_SUSPECTS]


@pytest.mark.usefixtures("clock")
def test_a_change_or_a_problem_does_not_wait_for_its_turn() -> None:
    plan = Schedule()
    plan.choose_nodes(nodes(3), ())
    plan.central_parts(CENTRAL, "term 1")
    assert not plan.choose_nodes(nodes(3), ()).due and not plan.central_parts(CENTRAL, "term 1")
    restarted = nodes(3) | {"node-0001": 1}
    assert plan.choose_nodes(restarted, ()).due == ["node-0001"]
    assert len(plan.central_parts(CENTRAL, "term 2")) == len(CENTRAL)
    plan.record_trouble({"node-0002"}, central=True)
    assert plan.choose_nodes(restarted, ["node-0000"]).due == ["node-0000", "node-0002"]
    assert len(plan.central_parts(CENTRAL, "term 2")) == len(CENTRAL)


def test_an_outdated_result_is_not_kept(clock: list[float]) -> None:
    plan = Schedule()
    first = plan.choose_nodes(nodes(400), ()).due
    assert set(plan.choose_nodes(nodes(400), ()).kept) == set(first)
    all_restarted = dict.fromkeys(nodes(400), 1)
    choice = plan.choose_nodes(all_restarted, ())
    assert len(choice.due) == MAX_SUSPECTS and not choice.kept
    clock[0] += schedule.KEPT_SECONDS + 1
    assert not plan.choose_nodes(all_restarted, ()).kept
