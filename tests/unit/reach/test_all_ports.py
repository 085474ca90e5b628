"""Open ports, isolation and the connections of a rule, compared with single traces."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.saved_lflows import lflow_list
from ko_tui.backend.commands.query import to_json
from ko_tui.backend.commands.reach.query import ReachQuery
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.network.policies.unchecked import UncheckedPolicies
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.reach import all_ports
from ko_tui.backend.paths.reach.openings import Opening
from ko_tui.backend.paths.reach.peer_names import PeerNames
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.reach.rule_use import RuleUse, find_rule_use
from ko_tui.ovn.output.lflow_list import Flow, parse_flow
from ko_tui.render.reach.open_ports import opening_ports
from tests.support.changed_model import NO_NODE, changed_model, model_with_early_drop
from tests.support.saved import open_model, put_in_doubt

pytestmark = pytest.mark.sweep

API = "prod/api-6b9f7"
ALLOW = "$np1.prod.ingress.allow.IPv4.0"


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    cluster = open_model()
    yield cluster
    cluster.close()


def openings(cluster: Cluster, *words: str, sources: str = "") -> list[Opening]:
    result = ReachQuery(words, sources=sources).run(cluster)
    assert result.open is not None
    return list(result.open.openings)


def states_of(cluster: Cluster, source: str) -> set[str]:
    return {each.state for each in openings(cluster, API, "family=4") if source in each.endpoints}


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


def test_open_ports_are_named_as_the_policy_does(model: Cluster) -> None:
    allowed = {each.peers[0]: opening_ports(each) for each in openings(model, API) if each.state == "allowed"}
    assert allowed["role=client in default"] == "TCP 80"
    assert allowed["its node"].endswith("all traffic")


@pytest.mark.parametrize("family", ["family=4", "family=6"])
@pytest.mark.parametrize("pod", [API, "prod/db-0", "default/server"])
def test_open_ports_agree_with_traces(model: Cluster, pod: str, family: str) -> None:
    allowed = [each for each in openings(model, pod, family) if each.state == "allowed"]
    for protocol, port in (("tcp", 80), ("tcp", 5432), ("icmp", 0)):
        traced = ReachQuery((pod, protocol, *([str(port)] if port else []), family)).run(model).sources
        listed = {
            key
            for each in allowed
            for ports in each.ports
            if ports.protocol == protocol and ports.low <= port <= ports.high
            for key in each.endpoints
        }
        known = [each for each in traced if each.reached is not None and each.key != "nic_sends"]
        assert {each.source.key: each.reached for each in known} == {
            each.source.key: each.source.key in listed for each in known
        }


def test_a_service_is_not_open_if_the_second_packet_is_dropped(model: Cluster) -> None:
    def families(cluster: Cluster) -> list[int]:
        listed = openings(cluster, sources="default/server")
        return [each.ports[0].family for each in listed if "svc/default/web" in each.endpoints]

    assert families(model) == [0]
    assert families(model_with_early_drop("10.16.0.0/16")) == [6]


def test_one_source_gets_its_destinations_and_the_table_on_request(model: Cluster) -> None:
    allowed = [each for each in openings(model, sources="default/client") if each.state == "allowed"]
    keys = {key for each in allowed for key in each.endpoints}
    assert {API, "svc/default/web"} <= keys
    assert not keys & {"default/client", "vpc2/tenant-a", "vpc2/tenant-b"}
    assert any(each.networks == ["0.0.0.0/0"] for each in allowed)
    assert ReachQuery(sources="default/client", by="pod").run(model).columns


def test_a_vpc_without_a_default_route_reaches_no_external_address() -> None:
    demo = open_session(SessionOptions(demo=True))
    assert [each.endpoints for each in openings(demo, sources="vpc2/tenant-a")] == [["vpc2/tenant-b"]]


@pytest.mark.parametrize(
    ("ports", "state"), [("> 2000", "allowed"), ("> 40000", "partly"), ("== 5353", "partly")]
)
def test_a_port_is_allowed_only_for_all_ephemeral_ports(model: Cluster, ports: str, state: str) -> None:
    cluster = with_flows(model, ALLOW, match=f"outport == @np1.prod && tcp.src {ports}")
    assert states_of(cluster, "default/client") == {state}


def test_a_floating_ip_is_not_external_and_an_empty_service_is_not_listed(model: Cluster) -> None:
    listed = openings(model, sources="default/dhcp-pod")
    assert any(each.peers == ["pods behind 203.0.113.10/32"] for each in listed)
    assert not any("svc/default/empty" in each.endpoints for each in listed)


def test_clients_outside_are_cidrs(model: Cluster) -> None:
    match = "outport == @np1.prod && ip4.src == 1.0.0.0/8 && ip4.src != 1.0.0.0/9 && 80 <= tcp.dst <= 90"
    result = to_json(ReachQuery((API, "family=4")).run(with_flows(model, ALLOW, match=match)))
    (outside,) = (each for each in result["open"]["openings"] if each["networks"])
    assert outside["networks"] == ["1.128.0.0/9"]
    assert [(each["from"], each["to"]) for each in outside["ports"]] == [(80, 90)]


def test_a_group_is_named_only_with_all_its_members(model: Cluster) -> None:
    roster = Roster(model.inventory().endpoints)
    names = PeerNames(model, roster)
    prod = roster.mask(each for each in roster.senders if each.namespace == "prod")
    assert names.of(prod) == ["namespace prod"]
    assert names.of(prod & ~roster.bit(roster.endpoints[API])) == ["prod/db-0"]


@pytest.mark.parametrize("change", [{"actions": "future_action;"}, {"priority": 3000}])
def test_unknown_actions_and_equal_priorities_prove_nothing(model: Cluster, change: dict[str, Any]) -> None:
    cluster = with_flows(model, ALLOW, **change)
    assert states_of(cluster, "default/client") == {"undecided"}


def test_a_policy_outside_ovn_is_unknown(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(all_ports, "unchecked_policies", lambda *_: UncheckedPolicies(ingress=("prod/a",)))
    assert states_of(model, "default/client") == {"unenforced"}


def test_unbound_ports_and_stale_databases_are_unknown() -> None:
    cluster = changed_model(("sb", "Port_Binding", "client.default", NO_NODE))
    assert states_of(cluster, "default/client") == {"unbound"}
    put_in_doubt(cluster)
    assert ReachQuery(("vpc2/tenant-b",)).run(cluster).ok is None
    assert use_of(cluster, flows_with(cluster, ALLOW)[0]).doubt


def test_each_flow_of_an_acl_has_its_connections(model: Cluster) -> None:
    first, second = (use_of(model, flow) for flow in flows_with(model, ALLOW))
    assert first == second
    assert (first.sources, first.destinations) == (["role=client in default"], [API])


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
