"""Real packets raise the counts of the logical flows that they match."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import read_drop_counters
from ko_tui.backend.model.flows.counts import CountedFlows, FlowCounts, count_packets
from ko_tui.backend.model.flows.logical import logical_flows
from ko_tui.backend.model.flows.openflow import dump_flows
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.output.dump_flows import Rate
from ko_tui.render.flows.openflow_rules import OpenFlowRules
from tests.lab.command_line import CommandLine
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.stored_flows import stored_flows

pytestmark = [pytest.mark.lab, pytest.mark.taped]
PACKETS = 100
SWITCH = CountedFlows("ovn-default")
REQUEST = "default/client default/web-1 udp 7777"
SEND = (
    "import socket, time; s = socket.socket(type=socket.SOCK_DGRAM)\n"
    f"for _ in range({PACKETS}): s.sendto(b'x', ('10.16.0.13', 7777)); time.sleep(0.002)"
)
POLICIES = {"pa": "web-1.default", "pb": "web-1.default", "pc": "api-6b9f7.prod"}


@pytest.fixture(scope="module", autouse=True)
def policies(running_lab: RunningLab) -> Iterator[None]:
    """Two policies isolate web-1, and a third one the pod of prod/np1."""
    lab = running_lab.cluster
    assert lab.ping("default/client", "10.16.0.13")  # so that no ARP request is counted later
    for name, port in POLICIES.items():
        group = f"{name}.default"
        lab.nbctl("pg-add", group, port)
        lab.nbctl("set", "Port_Group", group, f"external_ids:np=default/{name}")
        lab.nbctl("acl-add", group, "to-lport", "2000", f"outport == @{group} && ip", "drop")
        lab.nbctl(
            "acl-add", group, "to-lport", "2001", f"outport == @{group} && udp.dst == 53", "allow-related"
        )
    lab.sync()
    yield
    for name in POLICIES:
        lab.nbctl("pg-del", f"{name}.default")
    lab.sync()


def packets(counts: FlowCounts, *uuids: str) -> int:
    traffic = counts.of(uuids)
    return traffic.packets if traffic else 0


def test_100_packets_raise_the_flows_on_their_path_and_no_rival(session: Cluster, lab_cluster: Lab) -> None:
    path = [step.stage for step in trace_request(session, parse_line(REQUEST)).explained.stages]
    store = logical_flows(session, SWITCH.datapath).value
    flows = {flow.uuid: flow for stage in path for flow in stored_flows(store, SWITCH.datapath, stage.name)}
    [drop] = [flows[stage.uuid] for stage in path if "@p" in stage.match]
    both = {
        uuid
        for uuid, flow in flows.items()
        if flow.match.replace("@pb", "@pa") == drop.match.replace("@pb", "@pa")
    }
    expected = {stage.uuid for stage in path} | both
    assert len(both) == 2

    def grown(before: FlowCounts) -> dict[str, int]:
        lab_cluster.wait_for_counters()
        after = count_packets(session, SWITCH)
        return {uuid: new for uuid in flows if (new := packets(after, uuid) - packets(before, uuid))}

    def only_the_path_grows() -> bool:
        """The pods send packets of their own now and then, such as router solicitations."""
        lab_cluster.wait_for_counters()
        before = count_packets(session, SWITCH)
        lab_cluster.run_in_pod("default/client", "python3", "-c", SEND)
        return grown(before) == dict.fromkeys(expected, PACKETS)

    table = SWITCH._replace(table=("egress", drop.table))
    first = count_packets(session, table)
    until(only_the_path_grows, "100 packets on each flow of the path, and none on another", 30)
    last = count_packets(session, table, first)
    assert (len(last.nodes), last.total_nodes) == (3, 3)
    traffic = last.of(both)
    assert traffic and traffic.per_second
    assert traffic.packets == packets(last, drop.uuid), "a shared counter is summed once"
    alone = last.of([drop.uuid])
    assert alone and alone.is_shared and not traffic.is_shared


def test_trace_and_drops_name_both_policies(
    session: Cluster, running_lab: RunningLab, line: CommandLine
) -> None:
    both = "NetworkPolicy default/pa, default/pb"
    running_lab.cluster.run_in_pod("default/client", "python3", "-c", SEND)
    running_lab.cluster.wait_for_counters()
    assert both in {row.owner_label for row in read_drop_counters(session).rows}
    assert both in line(running_lab, "trace", *REQUEST.split()).out.splitlines()[0]
    with_object = line(running_lab, "trace", "default/server", "prod/api-6b9f7", "tcp", "80").out
    assert "NetworkPolicy default/pc, prod/np1" in with_object.splitlines()[0]
    assert "role=client" in with_object


def test_flows_that_ovn_did_not_create_are_marked(session: Cluster, lab_cluster: Lab) -> None:
    name = "kube-ovn-worker"
    node = lab_cluster.node_place(name)
    node.run("ovs-ofctl", "add-flow", "br-int", "priority=500,tcp,tp_dst=8098,actions=drop")
    node.run("ovs-ofctl", "add-flow", "br-int", "cookie=0xbad,priority=501,tcp,tp_dst=8098,actions=normal")
    try:
        rules = OpenFlowRules(dump_flows(session, name))
    finally:
        node.run("ovs-ofctl", "del-flows", "br-int", "table=0,tcp,tp_dst=8098")
    assert {flow.priority for flow in rules.dump.flows if rules.row(Rate(flow, None)).warning} == {500, 501}


def test_of_many_nodes_those_of_the_selected_rule_are_read(
    session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.model.flows.counts.MAX_NODES", 1)
    counts = count_packets(session, SWITCH, match="outport == @np1.prod")
    assert (list(counts.nodes), counts.total_nodes) == (["kube-ovn-worker2"], 3)
    assert len(count_packets(session, SWITCH).nodes) == 1
