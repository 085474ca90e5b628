"""The connections that a rule decides, compared with single traces."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.saved_lflows import lflow_list
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.reach.peer_names import PeerNames
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.reach.rule_use import RuleUse, find_rule_use
from ko_tui.ovn.output.lflow_list import Flow, parse_flow
from ko_tui.ovn.packet import Protocol
from ko_tui.render.port_ranges import ports_text
from tests.support.changed_model import changed_model
from tests.support.saved import open_model, put_in_doubt

API = "prod/api-6b9f7"
ALLOW = "$np1.prod.ingress.allow.IPv4.0"


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    cluster = open_model()
    yield cluster
    cluster.close()


def flows_with(cluster: Cluster, text: str, datapath: str = "ovn-default") -> list[Flow]:
    lines = lflow_list(cluster.database("sb"), [datapath], uuids=True)
    return [parse_flow(line) for line in lines if text in line]


def use_of(cluster: Cluster, flow: Flow, datapath: str = "ovn-default") -> RuleUse:
    return find_rule_use(
        cluster, next(each for each in datapaths(cluster).value if each.name == datapath), [flow]
    )


def with_flows(model: Cluster, text: str, **columns: Any) -> Cluster:
    rows = [row for row in model.rows("sb", "Logical_Flow", ("_uuid", "match")).value if text in row["match"]]
    assert rows
    return changed_model(*(("sb", "Logical_Flow", str(row["_uuid"]), columns) for row in rows))


def test_a_stale_database_puts_the_connections_in_doubt() -> None:
    cluster = changed_model()
    assert not use_of(cluster, flows_with(cluster, ALLOW)[0]).doubt
    put_in_doubt(cluster)
    assert use_of(cluster, flows_with(cluster, ALLOW)[0]).doubt


@pytest.mark.slow
def test_equal_priorities_put_the_connections_in_doubt(model: Cluster) -> None:
    cluster = with_flows(model, ALLOW, priority=3000)
    assert use_of(cluster, flows_with(cluster, ALLOW)[0]).doubt


def test_a_group_is_named_only_with_all_its_members(model: Cluster) -> None:
    roster = Roster(model.inventory().endpoints)
    names = PeerNames(model, roster)
    prod = roster.mask(each for each in roster.senders if each.namespace == "prod")
    assert names.of(prod) == ["namespace prod"]
    assert names.of(prod & ~roster.bit(roster.endpoints[API])) == ["prod/db-0"]


@pytest.mark.sweep
def test_each_flow_of_an_acl_has_its_connections(model: Cluster) -> None:
    first, second = (use_of(model, flow) for flow in flows_with(model, ALLOW))
    assert first == second
    assert (first.sources, first.destinations) == (["role=client in default"], [API])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("datapath", "stage"),
    [
        ("ovn-cluster", "(lr_in_policy "),
        ("ovn-cluster", "(lr_in_ip_routing "),
        ("ovn-default", "outport == @"),
    ],
)
def test_the_example_of_a_rule_passes_it(model: Cluster, datapath: str, stage: str) -> None:
    uses = [
        (flow, use_of(model, flow, datapath)) for flow in flows_with(model, stage, datapath) if flow.priority
    ]
    examples = [(flow, use.example) for flow, use in uses if use.example and not use.is_reply]
    assert examples
    for flow, example in examples:
        stages = trace_request(model, replace(example, engine="local")).leg.flows.stages
        assert (flow.stage, flow.priority) in {(each.stage.name, each.stage.priority) for each in stages}, (
            example.line()
        )


@pytest.mark.slow
def test_a_shadowed_acl_names_the_higher_one(model: Cluster) -> None:
    cluster = with_flows(model, ALLOW, priority=2999)
    use = use_of(cluster, flows_with(cluster, ALLOW)[0])
    assert use.example is None
    assert [(each.flow.priority, each.owner.owner.name) for each in use.shadows] == [(3000, "np1")]


@pytest.mark.slow
def test_an_earlier_tier_shadows_an_acl() -> None:
    demo = open_session(SessionOptions(demo=True))
    flows = flows_with(demo, "outport == @ovn.sg.kubeovn_deny_all")
    use = use_of(demo, next(flow for flow in flows if flow.match.startswith("reg8[30..31] == 3")))
    assert use.example is None
    assert any(each.flow.match.startswith("reg8[30..31] == 2") for each in use.shadows)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tcp", "others", "text"),
    [
        ([(80, 80), (443, 443)], False, "TCP 80, TCP 443"),
        ([(8000, 8080)], False, "TCP 8000-8080"),
        ([(1, 5431), (5433, 65535)], True, "all traffic except TCP 5432"),
        ([(1, 65535)], True, "all traffic"),
    ],
)
def test_ports_are_named_by_the_shorter_list(tcp: list[tuple[int, int]], others: bool, text: str) -> None:
    ranges = [PortRange(4, Protocol.TCP, *ends) for ends in tcp]
    if others:
        ranges += [
            PortRange(4, Protocol.UDP, 1, 65535),
            PortRange(4, Protocol.SCTP, 1, 65535),
            PortRange(4, Protocol.ICMP),
        ]
    assert ports_text(ranges) == text
