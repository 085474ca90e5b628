"""Packets that must be dropped are sent for real: each drop has its rule and its object."""

import contextlib
import json
from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import DropReport, read_drop_counters
from ko_tui.backend.commands.status.overview import read_overview
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.drop_traffic import (
    KINDS,
    NO_ROUTE_BUT_FALLBACK,
    PACKETS,
    PING,
    REPLACED,
    Kind,
    named,
    rules,
    send,
)
from tests.support.lab.cluster import Lab
from tests.support.lab.places import LabFailed, until
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module", autouse=True)
def more_rules(lab_cluster: Lab) -> Iterator[None]:
    with rules(lab_cluster):
        yield


@pytest.mark.taped
@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("kind", KINDS + REPLACED, ids=lambda kind: kind.name)
def test_the_rule_and_the_object_are_named(session: Cluster, lab_cluster: Lab, kind: Kind) -> None:
    before = read_drop_counters(session)
    send(lab_cluster, kind)
    found: list[DropReport] = []

    def counted() -> bool:
        """The switch writes its counters now and then."""
        found[:] = [read_drop_counters(session, before)]
        return named(found[0], kind) >= PACKETS

    with contextlib.suppress(LabFailed):
        until(counted, "the drops", 10)
    assert counted(), [(d.new, d.reason, d.owner_label, d.node, d.where) for d in found[0].rows if d.new]


@pytest.mark.taped
def test_a_custom_vpc_counts_packets_without_a_route_as_held(session: Cluster, lab_cluster: Lab) -> None:
    before = read_drop_counters(session)
    send(lab_cluster, NO_ROUTE_BUT_FALLBACK)
    lab_cluster.wait_for_counters()
    drops = read_drop_counters(session, before)
    assert named(drops, NO_ROUTE_BUT_FALLBACK) >= PACKETS
    assert all("no route" in row.rule for row in drops.rows if row.where == NO_ROUTE_BUT_FALLBACK.where)


@pytest.mark.taped
def test_packets_that_no_acl_allows(session: Cluster, lab_cluster: Lab) -> None:
    lab_cluster.nbctl("set", "NB_Global", ".", "options:default_acl_drop=true")
    lab_cluster.sync()
    try:
        before = read_drop_counters(session)
        lab_cluster.run_in_pod("default/server", "sh", "-c", f"{PING} 10.16.0.13", check=False)
        found = ("acl_default", "Subnet ovn-default")
        until(
            lambda: (
                found
                in {(d.reason, d.owner_label) for d in read_drop_counters(session, before).rows if d.new}
            ),
            "it",
        )
    finally:
        lab_cluster.nbctl("remove", "NB_Global", ".", "options", "default_acl_drop")
        lab_cluster.sync()


@pytest.mark.taped
def test_packets_to_the_gateway_are_not_dropped(session: Cluster, lab_cluster: Lab) -> None:
    """OVN looks a copy of each reply up in a table of its own, to see that the gateway's MAC binding is in use."""
    assert lab_cluster.ping("default/dhcp-pod", "203.0.113.1")
    before = read_drop_counters(session)
    lab_cluster.run_in_pod("default/dhcp-pod", "sh", "-c", f"{PING} 203.0.113.1")
    lab_cluster.wait_for_counters()
    dropped = [d for d in read_drop_counters(session, before).rows if d.new and d.reason == "explicit"]
    # An ARP request for the SNAT address can arrive at any time, and each node but the gateway node drops it.
    assert not [d for d in dropped if "arp.op == 1" not in d.logical_match]


@pytest.mark.taped
def test_a_policy_that_is_newer_than_what_was_read(session: Cluster, lab_cluster: Lab) -> None:
    before = read_drop_counters(session)
    for table in ("ACL", "Port_Group"):
        NorthboundRows(session).by_text(table, "name", "")  # is used again for a minute
    lab_cluster.nbctl(
        "pg-add", "newest", "web-1.default", "--", "set", "Port_Group", "newest", "external_ids:np=default/newest",
        "--", "acl-add", "newest", "to-lport", "2000", "outport == @newest && ip", "drop",
    )  # fmt: skip
    lab_cluster.sync()
    lab_cluster.run_in_pod("default/client", "sh", "-c", f"{PING} 10.16.0.13", check=False)
    until(
        lambda: (
            "NetworkPolicy default/newest"
            in {d.owner_label for d in read_drop_counters(session, before).rows}
        ),
        "it",
    )
    lab_cluster.nbctl("pg-del", "newest")
    lab_cluster.sync()


@pytest.mark.taped
def test_on_the_command_line(running_lab: RunningLab, line: CommandLine) -> None:
    send(running_lab.cluster, KINDS[0])
    once = line(running_lab, "drops")
    assert once.status == 1 and "3 of 3 nodes read" in once.out
    assert "blocked by NetworkPolicy prod/np1" in once.out
    form = json.loads(line(running_lab, "drops", "--json").out)
    policy = {"kind": "NetworkPolicy", "namespace": "prod", "name": "np1"}
    drop = next(each for each in form["drops"] if each["object"] == policy)  # other tests leave counters too
    assert drop["reason"] == "acl"
    assert drop["packets"] >= PACKETS and drop["per_second"] is None


def test_watch_adds_rates(running_lab: RunningLab, line: CommandLine) -> None:
    running = line.start(running_lab, "drops", "-w", "--interval", "1", "--all")
    assert running.stdout is not None
    assert any("RATE" in text for text in running.stdout)
    running.terminate()
    running.communicate()


@pytest.mark.taped
def test_a_node_that_cannot_be_read_is_named(
    running_lab: RunningLab, session: Cluster, line: CommandLine
) -> None:
    path = f"{session.ovs('kube-ovn-worker2').name}/exec"
    with running_lab.faults.active(
        "http_status", path=path, code=500, message="error dialing backend"
    ) as fault:
        said = line(running_lab, "drops", "--for", "0.1s")
    assert fault.hits and "2 of 3 nodes read" in said.out and "kube-ovn-worker2 was not read: " in said.out
    assert said.status in (1, 3), said.out  # 1 when the other nodes dropped something meanwhile


@pytest.mark.taped
def test_a_user_who_may_run_nothing_in_pods(running_lab: RunningLab, line: CommandLine) -> None:
    said = line(running_lab, "drops", context="noexec")
    assert said.status == 3 and said.out.startswith("None of 3 nodes could be read")
    assert said.out.count("was not read: ") == 3 and "forbidden" in said.out


@pytest.mark.taped
def test_packets_that_pass_the_mtu_check_are_no_drops(session: Cluster, lab_cluster: Lab) -> None:
    port = ("Logical_Router_Port", "ovn-cluster-ovn-external")
    lab_cluster.nbctl("set", *port, "options:gateway_mtu=1400")
    lab_cluster.sync()
    try:
        lab_cluster.run_in_pod("default/dhcp-pod", "sh", "-c", f"{PING} 203.0.113.1")
        until(lambda: read_drop_counters(session).size_checks, "the counters of the MTU check", 10)
        assert "too_big" not in {row.reason for row in read_drop_counters(session).rows}
    finally:
        lab_cluster.nbctl("remove", *port, "options", "gateway_mtu")
        lab_cluster.sync()


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("cookie", ["0", "0xbad"])
def test_a_flow_that_ovn_did_not_create_is_a_problem(running_lab: RunningLab, cookie: str) -> None:
    lab = running_lab.cluster
    node = lab.node_place("kube-ovn-worker")
    flow = "table=0,priority=500,tcp,nw_src=10.16.0.11,tp_dst=8099"
    node.run("ovs-ofctl", "add-flow", "br-int", f"cookie={cookie},{flow},actions=drop")
    try:
        assert not lab.ask("default/server", "10.16.0.13", 8099, seconds=0.3)
        lab.wait_for_counters()
        with opened_session(running_lab) as cluster:
            overview = read_overview(cluster)
    finally:
        node.run("ovs-ofctl", "--strict", "del-flows", "br-int", flow)
    (problem,) = (item for item in overview.health.checked.problems if isinstance(item, ForeignDrop))
    assert problem.flow.endswith(flow)
    trend, traffic = overview.drops.listed[0]
    assert trend.drops.is_foreign
    assert (traffic.protocol, traffic.port) == ("tcp", "8099")
