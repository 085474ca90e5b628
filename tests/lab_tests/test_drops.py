"""Packets that must be dropped are sent for real: each drop has its rule and its object."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.drops.counters import DropReport, read_drop_counters
from ko_tui.backend.flows.owners import NorthboundRows
from ko_tui.backend.session import Session, open_session
from tests.lab.cluster import Lab
from tests.lab.places import LabFailed, until
from tests.lab.release import stage
from tests.lab.running import RunningLab
from tests.lab.vips import vip_without_backends
from tests.lab_tests.command_line import CommandLine

pytestmark = pytest.mark.lab
PACKETS = 10


@pytest.fixture(scope="module")
def session(running_lab: RunningLab) -> Iterator[Session]:
    opened = open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin"))
    yield opened
    opened.close()


@dataclass(frozen=True)
class Kind:
    """Packets from a pod, or from outside of the cluster: ``shell`` sends them. Who drops them, where and why."""

    name: str
    pod: str
    shell: str
    reason: str
    object: str
    node: str
    where: str


PING = f"ping -q -c {PACKETS} -i 0.01 -W 1"


def connect(address: str, port: int) -> str:
    """A shell command that begins so many connections; each sends one packet before it is given up."""
    attempt = f"s = socket.socket(); s.setblocking(False); s.connect_ex(('{address}', {port}))"
    return f'python3 -c "import socket\nfor _ in range({PACKETS}): {attempt}"'


# The second fragment of a packet whose TTL ends at the router: there is no ICMP error for it.
FRAGMENTS = f"""python3 -c "
import socket, struct
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
head = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 28, 7, 185, 1, 17, 0, bytes([10, 16, 0, 10]), bytes([198, 51, 100, 1]))
for _ in range({PACKETS}): s.sendto(head + bytes(8), ('198.51.100.1', 0))"
"""
# Frames of a VLAN that no subnet has.
FRAMES = f"""python3 -c "
import socket
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); s.bind(('eth0', 0))
for _ in range({PACKETS}): s.send(bytes.fromhex('020000000001' '020000000002' '81000309' '0800') + bytes(60))"
"""
NEIGHBOUR = "ip neigh {} 10.16.0.200 lladdr 00:00:00:aa:bb:cc dev eth0"
KINDS = (
    Kind("NetworkPolicy ingress", "default/server", f"{PING} 10.16.0.20", "acl", "NetworkPolicy prod/np1",
         "kube-ovn-worker2", f"ovn-default {stage('ls_out_acl')}"),
    Kind("NetworkPolicy egress", "default/web-0", f"{PING} 10.16.0.10", "acl", "NetworkPolicy default/no-way-out",
         "kube-ovn-worker2", f"ovn-default {stage('ls_in_acl')}"),
    Kind("security group", "default/server", connect("10.16.0.21", 22), "acl", "Pod prod/db-0",
         "kube-ovn-worker", f"ovn-default {stage('ls_out_acl')}"),
    Kind("subnet ACL", "default/multi", f"{PING} 10.16.0.32", "acl", "Subnet ovn-default",
         "kube-ovn-worker2", f"ovn-default {stage('ls_out_acl')}"),
    Kind("port security", "default/server",
         f"ip addr add 10.16.0.99/32 dev eth0; {PING} -I 10.16.0.99 10.16.0.10; ip addr del 10.16.0.99/32 dev eth0",
         "port_security", "Pod default/server", "kube-ovn-worker", "ovn-default server.default"),
    Kind("no route", "vpc2/tenant-a", f"{PING} 198.51.100.1", "no_route", "Vpc vpc2", "kube-ovn-worker",
         "vpc2 lr_in_ip_routing"),
    Kind("TTL", "vpc2/tenant-a", FRAGMENTS, "ttl_silent", "Vpc vpc2", "kube-ovn-worker", "vpc2 lr_in_ip_input"),
    Kind("unknown destination", "default/server",
         f"{NEIGHBOUR.format('replace')}; {PING} 10.16.0.200; {NEIGHBOUR.format('del')}", "unknown_mac",
         "Subnet ovn-default", "kube-ovn-worker", "ovn-default ls_in_l2_unknown"),
    Kind("Service without endpoints", "default/server", connect("10.96.0.102", 80), "no_backend",
         "Service default/empty", "kube-ovn-worker", "ovn-default ls_in_lb"),
    Kind("default drop", "", FRAMES, "unknown_port", "Node kube-ovn-worker2",
         "kube-ovn-worker2", "br-int"),
)  # fmt: skip
# OVN sends another packet in place of these. It counts them, and does not sample them.
REPLACED = (
    Kind("TTL, with an ICMP error", "default/client", f"{PING} -t 1 10.17.0.5", "ttl", "Vpc ovn-cluster",
         "kube-ovn-worker", "ovn-cluster lr_in_ip_input"),
    Kind("next hop without a MAC", "default/client", f"{PING} 10.17.0.99", "next_hop", "Vpc ovn-cluster",
         "kube-ovn-worker", "ovn-cluster lr_in_arp_request"),
    Kind("rejecting ACL", "default/multi", f"{PING} 10.16.0.13", "reject", "Subnet ovn-default",
         "kube-ovn-control-plane", f"ovn-default {stage('ls_out_acl')}"),
)  # fmt: skip


@pytest.fixture(scope="module", autouse=True)
def more_rules(lab_cluster: Lab) -> Iterator[None]:
    with rules(lab_cluster):
        yield


@contextlib.contextmanager
def rules(lab_cluster: Lab) -> Iterator[None]:
    """Add an egress policy and subnet ACLs as Kube-OVN writes them, and a VIP without backends."""
    group, match = "no.way.out.default", "ip4.src == 10.16.0.31 && ip4.dst == 10.16.0.32"
    rejected = "ip4.src == 10.16.0.31 && ip4.dst == 10.16.0.13"
    lab_cluster.nbctl(
        "pg-add", group, "web-0.default", "--", "set", "Port_Group", group, "external_ids:np=default/no-way-out",
        "--", "acl-add", group, "from-lport", "2000", f"inport == @{group} && ip", "drop",
        "--", "--log", "--name=subnet", "acl-add", "ovn-default", "to-lport", "1100", match, "drop",
        "--", "acl-add", "ovn-default", "to-lport", "1100", rejected, "reject",
    )  # fmt: skip
    lab_cluster.sync()
    # A switch in userspace drops what it would send to a tunnel whose neighbour it is still learning.
    assert lab_cluster.ping("default/client", "10.16.0.12")
    with vip_without_backends(lab_cluster):
        yield
    lab_cluster.nbctl("pg-del", group, "--", "acl-del", "ovn-default", "to-lport", "1100", match,
                       "--", "acl-del", "ovn-default", "to-lport", "1100", rejected)  # fmt: skip
    lab_cluster.sync()


def send(lab: Lab, kind: Kind) -> None:
    if kind.pod:
        lab.run_in_pod(kind.pod, "sh", "-c", kind.shell, check=False)
    else:
        lab.run_outside("sh", "-c", kind.shell)


def named(drops: DropReport, kind: Kind) -> int:
    """How many new packets have the rule, the object and the place of their kind."""
    wanted = (kind.reason, kind.object, kind.node, kind.where)
    return sum(d.new or 0 for d in drops.rows if (d.reason, d.owner_label, d.node, d.where) == wanted)


@pytest.mark.sample(every=5)
@pytest.mark.parametrize("kind", KINDS + REPLACED, ids=lambda kind: kind.name)
def test_the_rule_and_the_object_are_named(session: Session, lab_cluster: Lab, kind: Kind) -> None:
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


def test_packets_that_no_acl_allows(session: Session, lab_cluster: Lab) -> None:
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


def test_packets_to_the_gateway_are_not_dropped(session: Session, lab_cluster: Lab) -> None:
    """OVN looks a copy of each reply up in a table of its own, to see that the gateway's MAC binding is in use."""
    assert lab_cluster.ping("default/dhcp-pod", "203.0.113.1")
    before = read_drop_counters(session)
    lab_cluster.run_in_pod("default/dhcp-pod", "sh", "-c", f"{PING} 203.0.113.1")
    lab_cluster.wait_for_counters()
    dropped = [d for d in read_drop_counters(session, before).rows if d.new and d.reason == "explicit"]
    # An ARP request for the SNAT address can arrive at any time, and each node but the gateway node drops it.
    assert not [d for d in dropped if "arp.op == 1" not in d.logical_match]


@pytest.mark.slow
def test_a_policy_that_is_newer_than_what_was_read(session: Session, lab_cluster: Lab) -> None:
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


def test_on_the_command_line(running_lab: RunningLab, line: CommandLine) -> None:
    send(running_lab.cluster, KINDS[0])
    once = line(running_lab, "drops")
    assert once.status == 1 and "3 of 3 nodes read" in once.out
    assert "blocked by NetworkPolicy prod/np1" in once.out
    form = json.loads(line(running_lab, "drops", "--json").out)
    drop = next(each for each in form["drops"] if each["reason"] == "acl")
    assert drop["object"] == {"kind": "NetworkPolicy", "namespace": "prod", "name": "np1"}
    assert drop["packets"] >= PACKETS and drop["per_second"] is None


@pytest.mark.slow
def test_watch_adds_rates(running_lab: RunningLab, line: CommandLine) -> None:
    running = line.start(running_lab, "drops", "-w", "--interval", "1", "--all")
    assert running.stdout is not None
    assert any("RATE" in text for text in running.stdout)
    running.terminate()
    running.communicate()


@pytest.mark.slow
def test_a_node_that_cannot_be_read_is_named(running_lab: RunningLab, line: CommandLine) -> None:
    opened = open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin"))
    silent = opened.ovs("kube-ovn-worker2")
    opened.close()
    with running_lab.faults.active("no_handshake", pod=silent.name) as fault:
        said = line(running_lab, "drops", "--for", "0.1s")
    assert fault.hits and "2 of 3 nodes read" in said.out and "kube-ovn-worker2 was not read: " in said.out
    assert said.status in (1, 3), said.out  # 1 when the other nodes dropped something meanwhile


def test_a_user_who_may_run_nothing_in_pods(running_lab: RunningLab, line: CommandLine) -> None:
    said = line(running_lab, "drops", context="noexec")
    assert said.status == 3 and said.out.startswith("None of 3 nodes could be read")
    assert said.out.count("was not read: ") == 3 and "forbidden" in said.out
