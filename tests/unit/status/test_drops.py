"""Which rules drop now, which of them are new, and which flows are not OVN's."""

from collections.abc import Sequence

import pytest

from ko_tui.backend.commands.drops.counters import RuleDrops
from ko_tui.backend.commands.drops.details import DroppedTraffic, dropped_traffic, trace_form_line
from ko_tui.backend.commands.status.drops import CurrentDrops, DropTrend, current_drops, next_trend
from ko_tui.backend.commands.status.schedule import Schedule
from ko_tui.backend.model.facts.drop_counters import NodeCounters, is_foreign_drop
from ko_tui.ovn.output.dump_flows import parse_line
from ko_tui.render.lines import plain
from ko_tui.render.status.drops import drop_rows
from ko_tui.util.clock import now
from tests.integration.screens.recorded import open_recorded
from tests.support.saved import open_model

DAY = 86_400
START = 1_800_000_000.0
INTERVAL = 40


def reading(
    packets: int, age: float = DAY, new: int | None = None, idle: int = 0, match: str = "ip"
) -> RuleDrops:
    rate = None if new is None else new / INTERVAL
    flow = parse_line(f"{match} actions=drop")
    return RuleDrops("node-1", "", "", "a rule", "acl", None, packets, 0, age, idle, new, rate, flow)


def trend_of(packets: int, age: float, growth: Sequence[int]) -> DropTrend:
    """Return the trend of a counter that grows by so many packets in each interval."""
    trend = next_trend(reading(packets, age), None, START)
    for number, new in enumerate(growth, 1):
        packets += new
        seconds = number * INTERVAL
        trend = next_trend(reading(packets, age + seconds, new), trend, START + seconds)
    return trend


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("packets", "age", "growth", "novelty"),
    [
        pytest.param(DAY, DAY, [], "", id="one reading"),
        pytest.param(DAY, DAY, [40, 45], "usual", id="steady"),
        pytest.param(DAY, DAY, [40, 400], "high", id="ten times its average"),
        pytest.param(300, DAY, [40], "new", id="old rule that began minutes ago"),
        pytest.param(300, 300, [], "new", id="young rule"),
        pytest.param(7, 300, [1], "", id="router solicitations of a new pod"),
        pytest.param(500, 3 * DAY, [0, 2], "usual", id="sporadic"),
    ],
)
def test_novelty(packets: int, age: float, growth: list[int], novelty: str) -> None:
    assert trend_of(packets, age, growth).novelty == novelty


@pytest.mark.parametrize(("growth", "since"), [([0, 9, 9], START + 2 * INTERVAL), ([9, 9, 9], 0)])
def test_start_has_a_time_only_if_it_was_observed(growth: list[int], since: float) -> None:
    assert trend_of(10, DAY, growth).since == since


@pytest.mark.parametrize(("new", "idle", "is_active"), [(None, 5, True), (None, 600, False), (0, 45, False)])
def test_a_total_alone_is_no_current_drop(new: int | None, idle: int, is_active: bool) -> None:
    assert DropTrend(reading(100, new=new, idle=idle)).is_active == is_active


@pytest.mark.parametrize(
    ("line", "is_foreign"),
    [
        ("cookie=0x0, table=0, priority=500,udp6 actions=drop", True),
        ("cookie=0x0, table=0, priority=0 actions=drop", False),
        ("cookie=0x0, table=0, priority=500,udp actions=resubmit(,8)", False),
        ("cookie=0x5a1b2c3d, table=44, priority=2000,ip actions=drop", False),
    ],
)
def test_foreign_flows(line: str, is_foreign: bool) -> None:
    assert is_foreign_drop(parse_line(line)) == is_foreign


@pytest.mark.parametrize(
    ("match", "traffic", "form"),
    [
        (
            "tcp,nw_dst=10.16.0.13,tp_dst=80",
            ("", "default/web-1", "tcp", "80"),
            "only to default/web-1 tcp 80",
        ),
        ("udp6,ipv6_src=fd00::/64,tp_dst=0x40/0xffc0", ("fd00::/64", "", "udp", ""), ""),
        ("ip,nw_src=10.16.0.10", ("10.16.0.10", "", "", ""), "only from 10.16.0.10"),  # two VPCs have it
    ],
)
def test_traffic_of_a_flow(match: str, traffic: tuple[str, ...], form: str) -> None:
    cluster = open_model()
    assert dropped_traffic(cluster, reading(1, match=match)) == DroppedTraffic(*traffic)
    assert trace_form_line(cluster, reading(1, match=match)) == form


@pytest.mark.parametrize("width", [50, 76, 156])
def test_a_row_is_whole(width: int) -> None:
    traffic = DroppedTraffic("a/" + "long-name" * 9, "b/c", "tcp", "80")
    (row,) = drop_rows(CurrentDrops([(trend_of(10, DAY, [0, 40_000_000]), traffic)]), width)
    assert traffic.source in plain(row)
    assert row[-1][0].startswith("new ")


def test_a_node_that_drops_is_read_out_of_turn_once() -> None:
    nodes = {f"node-{number}": 1 for number in range(1000)}
    schedule = Schedule()
    first = schedule.choose_nodes(nodes, []).due[0]
    schedule.record_drops([first])
    assert first in schedule.choose_nodes(nodes, []).due
    assert first not in schedule.choose_nodes(nodes, []).due


@pytest.mark.parametrize("failed", [(), ("tc",)])
def test_a_failed_tool_leaves_the_kernel_unchecked(failed: tuple[str, ...]) -> None:
    cluster = open_recorded()
    for age in (INTERVAL, 0):
        drops = current_drops(cluster, {"node-1": NodeCounters(now() - age, {}, failed_tools=failed)}, 1)
    assert drops.covers_kernels == (not failed)
