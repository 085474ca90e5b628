"""Routes of routers, nodes and pods that lead to the wrong place."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.routes import LogicalRouter, OwnHopOfRoute
from ko_tui.backend.network.nodes.kernel import NodeKernel, UnderlayThroughOvn
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.places import visit_places
from ko_tui.backend.paths.hops import obstacle
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.gateways import NODE, add_source_route, skip_node_policy
from tests.unit.network.questions import make, traced


@pytest.mark.parametrize(
    ("prefix", "hop", "expected"),
    [
        ("10.17.0.0/16", "203.0.113.2", [OwnHopOfRoute]),
        ("10.17.0.0/16", "203.0.113.1", []),
        ("10.17.0.0/16", "100.64.0.1", []),
        ("203.0.113.0/24", "203.0.113.2", []),
    ],
)
def test_own_next_hop_is_a_problem_only_on_a_gateway_port(
    cluster: ChangedCluster, prefix: str, hop: str, expected: list[type]
) -> None:
    """Source: Kube-OVN issue 1394."""
    add_source_route(cluster, hop, prefix)
    result = check_subjects(Model(cluster.session), [LogicalRouter("ovn-cluster", "")])
    assert list(map(type, result.problems)) == expected


def test_node_policy_is_not_called_missing_if_another_policy_decides(cluster: ChangedCluster) -> None:
    """Source: Kube-OVN issue 2072."""
    skip_node_policy(cluster)
    assert traced(cluster, "default/server 8.8.8.8 tcp 443") == (Effect.STOPS, "own_hop")


@pytest.mark.parametrize("field", ["logicalGateway", "u2oInterconnection"])
def test_underlay_subnet_with_a_router_may_use_ovn0(cluster: ChangedCluster, field: str) -> None:
    """Source: Kube-OVN issues 2910 and 4207."""
    make(cluster, UnderlayThroughOvn)
    cluster.patch_object("Subnet", "vlan100", spec={field: True})
    assert not check_subjects(Model(cluster.session), [NodeKernel(NODE, NODE)]).problems


def test_route_to_another_pod_is_named_for_request_and_reply(cluster: ChangedCluster) -> None:
    """Source: Kube-OVN issue 1981."""
    flow = cluster.south_row("Logical_Flow", 'match="ip4.src == $ovn.default.kube.ovn.worker_ip4"')
    rest = flow["actions"].partition(";")[2].replace("join", "ovn-default")
    cluster.set_south(
        "Logical_Flow", f"_uuid={flow['_uuid']}", priority=31500, actions=f"reg0 = 10.16.0.13;{rest}"
    )
    assert traced(cluster, "default/server default/dhcp-pod icmp") == (Effect.STOPS, "diverted")
    reply = TraceQuery(("default/dhcp-pod", "default/server", "icmp")).run(cluster.session).trace.diagnosis
    assert "10.16.0.13" in reply.headline
    assert [step.finding.key for step in reply.next_steps] == ["diverted"]


def test_address_in_the_vpc_of_another_nic_needs_a_route(cluster: ChangedCluster) -> None:
    """Source: Kube-OVN issue 4680."""
    trace = trace_request(cluster.session, parse_line("vpc2/tenant-a default/dhcp-pod icmp")).leg.traced
    model = Model(cluster.session)
    assert obstacle(visit_places(trace, model)[0]).statement.key == "other_vpc"
    second = next(nic for nic in cluster.session.inventory().endpoints if nic.kind == "attachment")
    trace = replace(trace, source=replace(trace.source, attached=(second,)))
    assert obstacle(visit_places(trace, model)[0]).statement.key == "other_nic"
