"""The reasons that a plan gives for its fields, and the states of conntrack with which it is simulated."""

from collections.abc import Iterator
from contextlib import closing

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.names.logical_ports import find_port, port_owner
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.plan import TracePlan, _describe_inport, prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import UsageError
from ko_tui.ovn.simulate.conntrack import Ct

BLOCKED = "default/server prod/api-6b9f7 tcp 80"


@pytest.fixture
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as session:
        yield session


def plan_of(demo: Cluster, line: str) -> TracePlan:
    return prepare_trace(demo, parse_line(line))


@pytest.mark.parametrize(
    ("destination", "has_choice"), [("default/server", True), ("default/dhcp-pod", False)]
)
def test_the_ip_family_is_a_choice_only_between_dual_stack_pods(
    demo: Cluster, destination: str, has_choice: bool
) -> None:
    reasons = plan_of(demo, f"default/client {destination} icmp").reasons
    assert any("IPv4 is the default" in reason.why for reason in reasons) is has_choice


def test_the_inport_is_explained_for_a_host_network_pod_and_for_a_vm(demo: Cluster) -> None:
    assert "uses its node's network" in plan_of(demo, "default/host-agent default/server icmp").reasons[0].why
    plan = plan_of(demo, "default/client default/server icmp")
    vm = replace(plan.source, kind="vm", vm="vm1", lsp="vm1.default")
    assert "named after the VM vm1" in _describe_inport(vm, plan.request)


def test_a_simulation_has_the_conntrack_state_of_its_plan(demo: Cluster) -> None:
    result = simulate_verdict(demo, plan_of(demo, f"{BLOCKED} ct=est,rpl"))
    states = [step.state["ct_state"] for step in result.simulation.steps if step.state["ct_state"]]
    assert states[0] == Ct.TRK | Ct.EST | Ct.RPL


def test_a_new_connection_is_added_to_the_tracked_ones(demo: Cluster) -> None:
    tracker, entries = None, []
    for port in (80, 81):
        plan = plan_of(demo, f"default/client default/server tcp {port}")
        tracker = simulate_verdict(demo, plan, connections=tracker).simulation.tracker
        entries.append(len(tracker.zones["client.default"]))
    assert entries[1] == 2 * entries[0] > 0


def test_a_port_must_be_on_the_node_that_is_named_with_it(demo: Cluster) -> None:
    node = plan_of(demo, BLOCKED).source.node
    assert port_owner(demo, find_port(demo, f"lsp/server.default@{node}")).key == "default/server"
    with pytest.raises(UsageError, match="is not on node other"):
        port_owner(demo, find_port(demo, "lsp/server.default@other"))
