"""Firewall rules and failed reads. The fixtures are what iptables-nft-save 1.8.9 printed after real packets."""

import json
from collections.abc import Sequence
from contextlib import closing
from typing import Any
from unittest import mock

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import Cancel, PodRef, ProgramStartError
from ko_tui.backend.commands.follow import counter_growth
from ko_tui.backend.commands.follow.faults import FailedRead, NoNft
from ko_tui.backend.commands.follow.kernel_counters import READ_COUNTERS
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import CapturePoint
from ko_tui.backend.commands.follow.tunnel.causes import _check_nat
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import ClusterError
from ko_tui.ovn.linux.netlink import ListedTable
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.ovn.linux.packet import KernelPacket
from tests.support.folders import FIXTURES
from tests.support.followed_paths import CLIENT, SERVER, Node, kernels_of, routing, way
from tests.support.saved import open_model

FOLDER = FIXTURES / "firewall"
FILTER = "iptables-nft-save -c -t filter"
GENEVE = KernelPacket("172.18.0.3", "172.18.0.4", "udp", 6081, source_port=40000)
LAST_RULE = "-A INPUT -j REJECT --reject-with icmp-host-prohibited"
UNKNOWN_MATCH = "-A INPUT -m bpf --object-pinned /sys/fs/bpf/rule -j DROP"
OTHER_PORT = "-A INPUT -p udp -m udp --dport 161 -j DROP"


class NodeWithoutNft(Node):
    """It has the address 172.18.0.4, and its pod 10.16.0.12. Other listings are empty."""

    def __init__(self) -> None:
        local = "".join(f"local {address} dev eth0 table local\n" for address in ("172.18.0.4", "10.16.0.12"))
        super().__init__(routing(f"{local}default dev eth0"))
        self.is_failing = False

    def run(self, pod: PodRef, argv: Sequence[str], **options: Any) -> CommandRun:
        argv = argv[2:] if argv[0] == "nsenter" else argv
        if argv[0] == "nft":
            raise ProgramStartError("nft")
        if self.is_failing:
            raise ClusterError("timeout")
        return CommandRun(tuple(argv), pod, self.printed.get(" ".join(argv), ""), exit_code=0)


def table(rule: str, packets: int) -> str:
    if rule == "-P INPUT DROP":
        return f"*filter\n:INPUT DROP [{packets}:0]\n[0:0] -A INPUT -p udp -j ACCEPT\nCOMMIT\n"
    return f"*filter\n:INPUT ACCEPT [0:0]\n[{packets}:0] {rule}\nCOMMIT\n"


def started(node: Node) -> KernelDrops:
    drops = KernelDrops(node)
    drops.growth.start([CapturePoint("node", "b", "")])
    return drops


def diagnose(rules: str, *, fails_first: bool = False) -> tuple[Finding | None, set[str]]:
    """Return the cause for 30 lost Geneve packets, and the keys of what was not checked."""
    node = NodeWithoutNft()
    node.is_failing = fails_first
    drops = started(node)
    node.is_failing = False
    node.printed[FILTER] = rules
    return drops.diagnose_tunnel("b", 30, GENEVE, is_receiver=True), {
        item.key for item in drops.stacks.unread
    }


@pytest.mark.parametrize("other", ["", "[900:54000] -A INPUT -s 10.16.0.0/16 -j ACCEPT\n"])
def test_the_last_rule_rejects_all_tunnel_traffic(other: str) -> None:
    finding, unchecked = diagnose(
        (FOLDER / "rejects-the-rest.txt").read_text().replace("[1:84]", f"{other}[1:84]")
    )
    assert finding and (finding.facts["rule"], finding.severity) == (LAST_RULE, Severity.WARNING)
    assert not unchecked


def test_a_last_rule_that_rejects_other_traffic_is_not_the_cause() -> None:
    assert diagnose((FOLDER / "accepts-geneve.txt").read_text()) == (None, set())


def test_a_counter_whose_first_read_failed_is_not_a_cause() -> None:
    assert diagnose(table(UNKNOWN_MATCH, 300), fails_first=True) == (None, {FailedRead.key, NoNft.key})


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("rule", "is_named"),
    [
        ("-A INPUT -p udp -m multiport --dports 53,6000:6100 -j DROP", True),
        ("-A INPUT -p udp -m multiport --dports 53,4789 -j DROP", False),
        ("-A INPUT ! -s 172.18.0.0/16 -j DROP", False),
        ("-A INPUT ! -s 10.0.0.0/8 -j DROP", True),
        (UNKNOWN_MATCH, True),
    ],
)
def test_of_real_traffic_only_a_trace_excludes_a_rule(rule: str, is_named: bool) -> None:
    finding, _ = diagnose(table(rule, 30))
    assert (finding and finding.facts["rule"]) == (rule if is_named else None)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("rule", [OTHER_PORT, "-P INPUT DROP", UNKNOWN_MATCH])
@pytest.mark.parametrize(
    ("counts", "is_named"),
    [((0, 0, 30), True), ((7, 7, 37), True), ((7, 8, 41), True), ((7, 7, 36), False), ((7, 17, 47), False)],
    ids=["unused", "used earlier", "little other traffic", "too few", "only other traffic"],
)
def test_a_rule_that_counts_only_during_a_probe_is_named_whatever_it_matches(
    rule: str, counts: tuple[int, ...], is_named: bool
) -> None:
    first, quiet, last = (table(rule, count) for count in counts)
    node = NodeWithoutNft()
    with mock.patch.object(counter_growth, "time") as clock:
        node.printed[FILTER], clock.monotonic.return_value = first, 0
        drops = started(node)
        node.printed[FILTER], clock.monotonic.return_value = quiet, 1
        drops.growth.measure_other_traffic(Cancel())
        node.printed[FILTER], clock.monotonic.return_value = last, 4
        finding = drops.diagnose_tunnel("b", 30, GENEVE, is_receiver=True)
    assert (finding and (finding.facts["rule"], finding.severity)) == (
        (rule, Severity.WARNING) if is_named else None
    )


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("rule", "is_lost", "is_doubted"),
    [("-A INPUT -p udp -j DROP", True, False), (OTHER_PORT, False, False), (UNKNOWN_MATCH, False, True)],
)
def test_packets_that_need_no_reply(rule: str, is_lost: bool, is_doubted: bool) -> None:
    with closing(open_model()) as session:
        path = way(session, "default/client default/web-0 udp 9000", CLIENT, SERVER)
        path.requests = [{(1, 1): 84}] * 2
        node = NodeWithoutNft()
        node.printed["iptables-nft-save -c"] = table(rule, 30)
        drops = kernels_of(node, (SERVER.name, "b", "w", "eth0"))
        finding = drops.diagnose(SERVER.name, 30, path=path, is_certain=False)
    assert (finding is not None, path.doubt is not None) == (is_lost, is_doubted)


@pytest.mark.parametrize(
    ("rule", "is_found"),
    [
        ("-A PREROUTING -p udp -m multiport --dports 53,6081 -j REDIRECT --to-ports 53", True),
        ("-A PREROUTING -p tcp -m tcp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("-A PREROUTING -d 10.96.0.9/32 -p udp -m udp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("-A OUTPUT -p udp -m udp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("-A KUBE-SEP-A -p udp -m udp -j DNAT --to-destination 10.0.0.1:53", False),
    ],
)
def test_only_a_nat_rule_for_the_tunnel_is_a_cause(rule: str, is_found: bool) -> None:
    node = NodeWithoutNft()
    node.printed["iptables-nft-save -c -t nat"] = f"*nat\n:PREROUTING ACCEPT [0:0]\n[3:90] {rule}\nCOMMIT\n"
    stacks = started(node).stacks
    receiver = mock.Mock(stack=stacks["b"], node="b", address=GENEVE.destination, seen_nics=["eth0"])
    assert bool(_check_nat(mock.Mock(receiver=receiver, stacks=stacks, packet=GENEVE, port=6081))) is is_found


@pytest.mark.parametrize(
    ("port", "counted", "is_named"),
    [(6081, None, True), (22, None, False), (6081, 30, True), (6081, 3, False)],
)
def test_a_rule_of_nftables_may_have_no_counter(port: int, counted: int | None, is_named: bool) -> None:
    match = {"op": "==", "left": {"payload": {"protocol": "udp", "field": "dport"}}, "right": port}
    counter = [{"counter": {"packets": counted, "bytes": 0}}] if counted else []
    items = [
        {"table": {"family": "inet", "name": "own"}},
        {"chain": {"name": "in", "type": "filter", "hook": "input"}},
        {"rule": {"chain": "in", "expr": [{"match": match}, *counter, {"drop": None}]}},
    ]
    with (
        mock.patch.object(
            Stack, "_listed_tables", return_value=[ListedTable("inet", "own", needs_nft=False)]
        ),
        mock.patch.object(Stack, "nft_table", return_value=NftTable(json.dumps({"nftables": items}))),
    ):
        finding = kernels_of(NodeWithoutNft(), ("b", "b")).diagnose_tunnel("b", 30, GENEVE, is_receiver=True)
    assert (finding and finding.key) == ("kernel.firewall" if is_named else None)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("replies", "is_lost"), [(16, True), (11, False)])
def test_undelivered_datagrams_are_a_loss_or_a_doubt(replies: int, is_lost: bool) -> None:
    with closing(open_model()) as session:
        path = way(session, "default/client default/web-0 udp 9000", CLIENT, SERVER)
        path.replies = [{(number, 0): 84 for number in range(replies)}] * 2
        node = NodeWithoutNft()
        node.printed[" ".join(READ_COUNTERS)] = "Ip: InReceives InDelivers\nIp: 100 50\n"
        drops = kernels_of(node, (SERVER.name, "b", "w", "eth0"))
        finding = drops.diagnose(SERVER.name, 32 - replies, path=path, is_certain=False)
    assert (finding is not None, path.doubt is None) == (is_lost, is_lost)
