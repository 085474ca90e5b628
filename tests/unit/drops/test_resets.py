"""Counts over several readings, while flows are replaced."""

from contextlib import closing
from itertools import product

import pytest

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops import counters, query
from ko_tui.backend.model.facts.drop_counters import NodeCounters
from ko_tui.backend.model.flows.logical import cookie_of, stage_hint
from ko_tui.ovn.output.dump_flows import OpenFlow, rates
from tests.support.saved import open_model


def flow(packets: int, age: float, cookie: str = "0000000a") -> OpenFlow:
    return OpenFlow("", cookie, 46, 3000, f"udp,reg1=0x{cookie}", "drop", packets, duration=age)


def count(monkeypatch: pytest.MonkeyPatch, *readings: list[OpenFlow]) -> query.DropsResult:
    """Return the result of ``drops --for`` on a node that has these flows at intervals of 5 s."""
    waits: list[float] = []

    def read(*_: object) -> NodeCounters:
        return NodeCounters(sum(waits), {each.key: each for each in readings[int(sum(waits) / 5)]})

    monkeypatch.setattr(Cancel, "wait", lambda _, seconds: waits.append(seconds))
    monkeypatch.setattr(counters, "read_node", read)
    monkeypatch.setattr(counters, "now", lambda: sum(waits))
    monkeypatch.setattr(query, "now", lambda: sum(waits))
    monkeypatch.setattr("ko_tui.backend.commands.query.check_need", lambda *_: None)
    with closing(open_model()) as cluster:
        return query.Drops(duration=f"{5 * (len(readings) - 1)}s", node=("kube-ovn-worker",)).run(cluster)


@pytest.mark.parametrize("events", list(product(("grows", "replaced", "removed"), repeat=2)), ids="-".join)
def test_each_packet_counts_once(monkeypatch: pytest.MonkeyPatch, events: tuple[str, ...]) -> None:
    readings = [[flow(7, 100)]]
    for event in events:
        old = readings[-1][0] if readings[-1] and event == "grows" else flow(0, -3)
        readings.append(
            [] if event == "removed" else [flow((old.packets or 0) + 50, (old.duration or 0) + 5)]
        )
    result = count(monkeypatch, *readings)
    assert result.report.dropped == 50 * (2 - events.count("removed"))
    assert ("drops.reset" in [finding.key for finding in result.findings]) is (set(events) != {"grows"})
    assert not result.ok


def test_a_flow_that_is_in_neither_the_first_nor_the_last_reading(monkeypatch: pytest.MonkeyPatch) -> None:
    assert count(monkeypatch, [], [flow(50, 100)], []).report.dropped == 50


def test_the_flows_of_an_acl_are_one_row(monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(open_model()) as cluster:
        rows = [
            row
            for row in cluster.database("sb").table("Logical_Flow").containing("@np1.prod")
            if row["priority"] == 3000
        ]
    flows = [flow(10, 2, cookie_of(row)) for row in rows if stage_hint(row) == stage_hint(rows[0])]
    assert [row.new for row in count(monkeypatch, [], flows).drops] == [20]


def test_the_rate_of_a_replaced_flow() -> None:
    assert rates([flow(70, 100)], [flow(50, 2)], 5)[0].per_second == 10
