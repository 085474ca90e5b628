"""A tie between flows with different results leaves the outcome open, whichever of them ovn-trace takes."""

import json

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.judge import outcome
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.reach import reachability
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.changed_rows import ChangedCluster
from tests.support.sources import reach_all

REQUEST = parse_line("node/kube-ovn-worker default/client tcp 80")
RIVALS = [
    ("lr_in_ip_routing", "drop;"),
    ("ls_in_l2_lkup", "drop;"),
    ("ls_in_l2_lkup", 'outport = "server.default"; output;'),
    ("lr_in_ip_routing_ecmp", "reg0 = 10.16.0.11; next;"),
    ("lr_in_ip_routing_pre", "ip4.dst = 10.16.0.11; next;"),
    ("lr_in_arp_resolve", "eth.dst = 0a:00:00:00:00:09; next;"),
    ("lr_in_ip_routing_pre", "ct_lb_mark(backends=10.16.0.11:80);"),
]


def with_rival(stage: str, actions: str, *, is_swapped: bool) -> ChangedCluster:
    """Return the demo with a copy of the flow that the packet hits in a stage. One of the two gets ``actions``."""
    cluster = ChangedCluster(str(demo_path()))
    steps = trace_request(cluster.session, REQUEST).leg.steps[-1]
    uuid = next(step.flow.uuid for step in steps if step.flow and step.flow.name == stage)
    row = json.loads(cluster.session.database("sb").table("Logical_Flow").raw(uuid))
    own, other = (actions, row["actions"]) if is_swapped else (row["actions"], actions)
    cluster.set_south("Logical_Flow", f"_uuid={uuid}", actions=own)
    cluster.insert_south("Logical_Flow", **row | {"actions": other})
    return cluster


@pytest.mark.sample(cases=7)
@pytest.mark.parametrize("is_swapped", [False, True])
@pytest.mark.parametrize(("stage", "actions"), RIVALS)
def test_the_outcome_is_open(stage: str, actions: str, is_swapped: bool) -> None:
    session = with_rival(stage, actions, is_swapped=is_swapped).session
    connection = trace_request(session, REQUEST)
    report = TraceQuery(microflow=connection.plan.packet.microflow(), ct=("new",) * 4).run(session)
    assert (outcome(connection), report.ok) == (Outcome.NOT_CHECKED, None)


def test_a_tie_without_effect_keeps_the_outcome() -> None:
    session = with_rival("lr_in_ip_routing_ecmp", "reg9[20] = 1; next;", is_swapped=False).session
    assert outcome(trace_request(session, REQUEST)) is Outcome.ALLOWED


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("is_swapped", [False, True])
@pytest.mark.parametrize("actions", ["drop;", "ip4.dst = 10.16.0.13; next;"])
def test_pods_that_are_alike_do_not_share_a_tie(
    actions: str, is_swapped: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = ChangedCluster(str(demo_path()))
    request = parse_line("default/web-1 default/client tcp 80")
    steps = trace_request(cluster.session, request).leg.steps[-1]
    uuid = next(step.flow.uuid for step in steps if step.flow and step.flow.name == "ls_in_pre_lb")
    row = json.loads(cluster.session.database("sb").table("Logical_Flow").raw(uuid))
    for each in sorted(("next;", actions), reverse=is_swapped):
        cluster.insert_south(
            "Logical_Flow", **row | {"priority": 999, "match": "ip4.src == 10.16.0.11", "actions": each}
        )
    monkeypatch.setattr(reachability, "MIN_SOURCES_TO_GROUP", 0)
    results = reach_all(cluster.session, request)
    assert [source for source, summary in results.items() if summary.key == "undefined_path"] == [
        "default/server"
    ]
