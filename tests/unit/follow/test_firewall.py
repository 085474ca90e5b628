"""Firewall rules and failed reads. The fixtures are what iptables-nft-save 1.8.9 printed after real packets."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef, ProgramStartError
from ko_tui.backend.commands.follow import kernel_drops
from ko_tui.backend.commands.follow.firewall import PacketHeaders, find_dnat_rule
from ko_tui.backend.commands.follow.kernel import Kernel
from ko_tui.backend.commands.follow.kernel_counters import READ_COUNTERS
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.unchecked import FAILED_READ, NO_NFT, collecting_unchecked, failed_read
from ko_tui.backend.model.finding import Finding
from tests.support.folders import FIXTURES
from tests.support.followed_paths import Node

FOLDER = FIXTURES / "firewall"
FILTER = "iptables-nft-save -c -t filter"


class NodeWithoutNft(Node):
    def run(self, pod: PodRef, argv: Sequence[str], **options: Any) -> CommandRun:
        if argv[0] == "nft":
            raise ProgramStartError("nft")
        return super().run(pod, argv, **options)


@pytest.fixture(autouse=True)
def tunnel_address(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kernel_drops, "tunnel_address", lambda *_: "172.18.0.4")


def drops_with(fixture: str, more_rules: str = "") -> KernelDrops:
    empty = (
        " ".join(READ_COUNTERS),
        "tc -s qdisc show",
        "iptables-nft-save -c -t raw",
        "iptables-nft-save -c -t mangle",
    )
    node = NodeWithoutNft(
        {**dict.fromkeys(empty, ""), FILTER: (FOLDER / f"{fixture}.txt").read_text() + more_rules}
    )
    return KernelDrops(node, kernels={"b": Kernel("b", "b", node.ovs("b"))}, before={"b": {}})


def diagnose(drops: KernelDrops) -> tuple[Finding | None, list[str]]:
    """Return the cause for 30 lost Geneve packets, and the keys of what was not checked."""
    unchecked: list[Finding] = []
    with collecting_unchecked(unchecked):
        finding = drops.diagnose_tunnel("b", 30, source="172.18.0.3", target="172.18.0.4", port=6081)
    return finding, [item.key for item in unchecked]


def test_the_last_rule_rejects_all_tunnel_traffic() -> None:
    finding, unchecked = diagnose(drops_with("rejects-the-rest"))
    assert finding is not None and not unchecked
    assert finding.facts["rule"] == "-A INPUT -j REJECT --reject-with icmp-host-prohibited"


def test_a_last_rule_that_rejects_other_traffic_is_not_the_cause() -> None:
    assert diagnose(drops_with("accepts-geneve")) == (None, [NO_NFT])


def test_a_counter_whose_first_read_failed_is_not_a_cause() -> None:
    drops = drops_with("rejects-the-rest")
    drops.unread["b"] = [failed_read("b", "timeout")]
    assert diagnose(drops) == (None, [FAILED_READ, NO_NFT])


def test_a_failed_read_is_not_an_empty_output() -> None:
    node = Node({"ip -4 neigh": ""})
    kernel = Kernel.of_node(node, "b")
    unchecked: list[Finding] = []
    with collecting_unchecked(unchecked):
        assert kernel.read(node, "ip", "-4", "neigh") == ""
        assert kernel.read(node, "dmesg", "-T", optional=True) is None
        assert not unchecked
        assert kernel.sysctl(node, "net.ipv4.ip_forward") is None
    assert [(finding.key, finding.object) for finding in unchecked] == [(FAILED_READ, "b")]


@pytest.mark.parametrize(
    ("rule", "fits"),
    [
        ("-A INPUT -p udp -m multiport --dports 53,6000:6100 -j DROP", True),
        ("-A INPUT -p udp -m multiport --dports 53,4789 -j DROP", False),
        ("-A INPUT -s 2001:470::/32 -j DROP", False),
        ("-A INPUT ! -s 172.18.0.0/16 -j DROP", False),
        ("-A INPUT ! -s 10.0.0.0/8 -j DROP", True),
    ],
)
def test_lists_ranges_and_negations(rule: str, fits: bool) -> None:
    assert PacketHeaders.of_tunnel("172.18.0.3", "172.18.0.4", 6081).fits(rule, has_counted=True) is fits


def test_an_accept_rule_of_kube_ovn_does_not_hide_the_last_rule() -> None:
    accept = "[900:54000] -A INPUT -m set --match-set ovn40subnets src -j ACCEPT\n"
    finding, _ = diagnose(drops_with("rejects-the-rest", accept))
    assert finding is not None and finding.facts["rule"].startswith("-A INPUT -j REJECT")


@pytest.mark.parametrize(
    ("line", "is_found"),
    [
        ("[3:90] -A PREROUTING -p udp -m multiport --dports 53,6081 -j REDIRECT --to-ports 53", True),
        ("[0:0] -A PREROUTING -p udp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("[3:90] -A PREROUTING -p tcp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("[3:90] -A PREROUTING -d 10.96.0.9/32 -p udp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("[3:90] -A OUTPUT -p udp --dport 6081 -j DNAT --to-destination 10.0.0.1", False),
        ("[3:90] -A KUBE-SEP-A -p udp -m udp -j DNAT --to-destination 10.0.0.1:53", False),
    ],
)
def test_only_a_used_nat_rule_for_the_tunnel_is_a_cause(line: str, is_found: bool) -> None:
    assert bool(find_dnat_rule(line, PacketHeaders.of_tunnel("172.18.0.3", "172.18.0.4", 6081))) is is_found
