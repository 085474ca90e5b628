"""``trace`` reads a connection from socket to socket. Each verdict is compared with a real connection."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

import pytest

from tests.support.faults.making import at
from tests.support.generated_faults.network import ConnectedLab, nat_command
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import ask

pytestmark = pytest.mark.lab
CLIENT, SERVER, NODE = "default/server", "default/web-1", "kube-ovn-worker"
POD, DNS, WEB = "10.16.0.13 tcp 8080", "10.96.0.10 udp 53", "10.96.0.100 tcp 80"
NODE_PORT, OUTSIDE = "172.18.0.3 tcp 30080", "198.51.100.7 tcp 7070"
BLOCK_ARP = """nb: acl-add ovn-default from-lport 1000 'inport == "server.default" && arp' drop"""
STATELESS = "nb: acl-add ovn-default to-lport 1500 'udp.src == 53' allow-stateless"
UNDO_ACLS = "nb: acl-del ovn-default"


class Case(NamedTuple):
    reason: str
    target: str
    change: str
    undo: str = ""  # by default, the change with "del" for "add"


CASES = (
    Case("kernel.no_listener", "10.16.0.13 tcp 81", f"{NODE}: true"),
    Case("kernel.rejecting_route", POD, f"{CLIENT}: ip rule add dport 8080 prohibit"),
    Case("kernel.silent_hop", POD, f"{SERVER}: ip route add 10.16.0.11 via 10.16.0.222"),
    Case("kernel.own_address", POD, f"{CLIENT}: ip address add 10.16.0.13 dev lo"),
    Case(
        "kernel.wrong_neighbour", POD, f"{CLIENT}: ip neigh add 10.16.0.13 dev eth0 lladdr 02:00:00:00:00:07"
    ),
    Case(
        "kernel.firewall",
        POD,
        f"{SERVER}: iptables -A OUTPUT -p tcp --sport 8080 -j DROP",
        f"{SERVER}: iptables -F",
    ),
    Case(
        "kernel.firewall",
        POD,
        f"{SERVER}: iptables-legacy -P INPUT DROP",
        f"{SERVER}: iptables-legacy -P INPUT ACCEPT",
    ),
    Case("kernel.firewall", OUTSIDE, f"{NODE}: iptables -A FORWARD -o ovn0 -j DROP", f"{NODE}: iptables -F"),
    Case("kernel.qdisc", POD, f"{CLIENT}: tc qdisc add dev eth0 root pfifo limit 0"),
    Case(
        "kernel.no_forwarding",
        OUTSIDE,
        f"{NODE}: sysctl -w net.ipv4.ip_forward=0",
        f"{NODE}: sysctl -w net.ipv4.ip_forward=1",
    ),
    Case(
        "kernel.no_proxy_rule",
        NODE_PORT,
        f"{NODE}: iptables -t nat -F KUBE-NODEPORTS",
        f"{NODE}: {nat_command()}",
    ),
    Case(
        "kernel.no_masquerade",
        OUTSIDE,
        f"{NODE}: iptables -t nat -F OVN-POSTROUTING",
        f"{NODE}: {nat_command()}",
    ),
    Case(
        "node_differs",
        POD,
        f"{NODE}: ovs-ofctl add-flow br-int priority=500,tcp,tp_src=8080,actions=drop",
        f"{NODE}: ovs-ofctl del-flows br-int table=0,tcp",
    ),
    Case("arp_blocked", POD, BLOCK_ARP, UNDO_ACLS),
    Case("reply_lost", DNS, STATELESS, UNDO_ACLS),
)


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        yield running


@contextmanager
def changed(lab: RunningLab, change: str, undo: str) -> Iterator[None]:
    at(lab, f"{CLIENT}: ip neigh flush all")
    at(lab, change)
    lab.cluster.sync()
    at(lab, f"{NODE}: ovs-appctl revalidator/purge")
    try:
        yield
    finally:
        at(lab, undo or change.replace(" add ", " del "))
        lab.cluster.sync()


def connects(lab: RunningLab, target: str, attempts: int = 1) -> bool:
    address, protocol, port = target.split()
    return any(ask(lab.cluster, CLIENT, address, int(port), protocol.upper(), 0.5) for _ in range(attempts))


@pytest.mark.parametrize("target", [POD, DNS, WEB, NODE_PORT, "fd00:10:16::d tcp 8080"])
def test_working_connection_is_delivered_within_30_execs(lab: RunningLab, target: str) -> None:
    assert connects(lab, target, attempts=20)
    before = len(lab.audit)
    answer = run_json(lab, "trace", CLIENT, *target.split())
    assert (answer.status, answer.document["scope"]) == (0, "end_to_end")
    assert {step["part"] for step in answer.document["steps"]} >= {"route", "socket"}
    assert sum(request.path.endswith("/exec") for request in lab.audit[before:]) <= 30


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.reason)
def test_loss_is_named_and_its_advice_runs(lab: RunningLab, case: Case) -> None:
    with changed(lab, case.change, case.undo):
        assert not connects(lab, case.target)
        answer = run_json(lab, "trace", CLIENT, *case.target.split())
        assert (answer.status, answer.document["reason"]) == (1, case.reason), answer.explanation
        for command in re.findall(r" in (?:node/)?(\S+: .*)", "\n".join(answer.document["next_steps"])):
            assert at(lab, command)


def test_unknown_condition_gives_no_verdict(lab: RunningLab) -> None:
    with changed(
        lab, f"{CLIENT}: iptables -A OUTPUT -m owner --uid-owner 7 -j DROP", f"{CLIENT}: iptables -F"
    ):
        answer = run_json(lab, "trace", CLIENT, *POD.split())
    assert (answer.status, answer.document["reason"]) == (3, "kernel.unknown_rule")


def test_nftables_table_is_not_taken_for_empty(lab: RunningLab) -> None:
    with changed(
        lab, f"{SERVER}: nft add table inet firewalld", f"{SERVER}: nft delete table inet firewalld"
    ):
        document = run_json(lab, "trace", CLIENT, *POD.split()).document
    assert document["scope"] == "ovn"
    assert [step["place"] for step in document["steps"] if step["kind"] == "unread"] == [SERVER]


@pytest.mark.parametrize("option", ["--ovn-only", "--read-only-strict"])
def test_ovn_alone_allows_a_closed_port(lab: RunningLab, option: str) -> None:
    answer = run_json(lab, "trace", CLIENT, SERVER, "tcp", "81", option)
    assert (answer.status, answer.document["scope"], answer.document["steps"]) == (0, "ovn", [])


@pytest.mark.parametrize(("change", "target"), [(BLOCK_ARP, POD), (STATELESS, DNS)], ids=["arp", "reply"])
def test_commands_on_the_databases_see_the_whole_exchange(lab: RunningLab, change: str, target: str) -> None:
    with changed(lab, change, UNDO_ACLS):
        assert run_json(lab, "trace", CLIENT, *target.split(), "--ovn-only").status == 1
        assert run_json(lab, "when", CLIENT, *target.split()).status == 1
        sources = run_json(lab, "reach", *target.split()).document["sources"]
    reached = {source["source"]: source["reached"] for source in sources}
    assert reached[CLIENT] is False
    assert reached["default/client"] is (change == BLOCK_ARP)


def test_reply_to_a_masqueraded_node_goes_to_its_join_address(lab: RunningLab) -> None:
    with changed(lab, "nb: acl-add ovn-default to-lport 1400 'ip4.dst == 172.18.0.0/24' drop", UNDO_ACLS):
        assert any(ask(lab.cluster, NODE, "10.96.0.10", 53, "UDP", 0.5) for _ in range(20))
        assert run_json(lab, "trace", f"node/{NODE}", *DNS.split()).status == 0
