"""Packets in the rules that kube-proxy 1.34 and kube-ovn-cni 1.16.2 installed on the node 172.18.0.12."""

import json
import lzma
from collections.abc import Mapping
from pathlib import Path

import pytest

from ko_tui.ovn.linux.hooks import Hook, pass_hook
from ko_tui.ovn.linux.ipsets import IpSet, parse_ipsets
from ko_tui.ovn.linux.netfilter import parse_tables
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.ovn.linux.packet import KernelPacket, in_range
from ko_tui.ovn.linux.rules import Context
from ko_tui.ovn.linux.traversal import Traversal, Way
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT

RECORDED = Path(__file__).parents[2] / "fixtures/real/node"
NODE, OUTSIDE, POD = "172.18.0.12", "172.18.0.1", "10.16.0.8"


class Node:
    def ipsets(self) -> Mapping[str, IpSet]:
        return parse_ipsets((RECORDED / "ipset-save.txt").read_text())

    def address_type(self, address: str) -> str:
        return "local" if address == NODE else "unicast"


def decide(name: str, hook: str, packet: KernelPacket) -> list[Way]:
    [table] = (
        table for table in parse_tables((RECORDED / "iptables-save.txt").read_text()) if table.name == name
    )
    traversal = Traversal(Context(Node()))
    [chain] = (chain for chain in table.base_chains() if chain.hook == hook)
    decisions = traversal.run(chain, [Way(packet)])
    assert not traversal.doubts
    return decisions


@pytest.mark.parametrize(
    ("source", "port", "endpoints", "mark"),
    [
        (OUTSIDE, 30080, ["10.16.0.8:8080", "10.16.0.9:8080"], 0x4000),
        (POD, 30081, ["10.16.0.11:8080"], 0),  # externalTrafficPolicy Local does not apply to pods
        (OUTSIDE, 30081, [], 0),
        (OUTSIDE, 22, [], 0),
    ],
)
def test_node_port_leads_to_each_endpoint(source: str, port: int, endpoints: list[str], mark: int) -> None:
    decisions = decide("nat", "PREROUTING", KernelPacket(source, NODE, "tcp", port))
    assert [decision.to for decision in decisions if decision.rule] == endpoints
    assert {decision.packet.mark for decision in decisions} == {mark}
    assert {bool(decision.masquerade) for decision in decisions} == {bool(mark)}


@pytest.mark.parametrize(
    ("table", "hook", "packet", "target"),
    [
        ("filter", "INPUT", KernelPacket(OUTSIDE, NODE, "tcp", 30081), "DROP"),
        ("filter", "INPUT", KernelPacket(OUTSIDE, NODE, "udp", 6081), "ACCEPT"),
        ("filter", "FORWARD", KernelPacket(OUTSIDE, "192.0.2.1", "tcp", 80, state="INVALID"), "DROP"),
        ("nat", "POSTROUTING", KernelPacket(POD, OUTSIDE, "tcp", 443), "MASQUERADE"),
        ("nat", "POSTROUTING", KernelPacket(OUTSIDE, POD, "tcp", 8080), "ACCEPT"),
        ("nat", "POSTROUTING", KernelPacket(OUTSIDE, POD, "tcp", 8080, mark=0x4000), "MASQUERADE"),
    ],
)
def test_target(table: str, hook: str, packet: KernelPacket, target: str) -> None:
    assert [decision.target or "ACCEPT" for decision in decide(table, hook, packet)] == [target]


def test_json_of_a_newer_nft_leads_to_each_endpoint_or_names_the_drop() -> None:
    items = json.loads(lzma.decompress((RECORDED / "kube-proxy.nft.json.xz").read_bytes()))["nftables"]
    own = [item for item in items if next(iter(item.values())).get("family") == "ip"]
    chains = list(NftTable(json.dumps({"nftables": own})).base_chains())

    def send(address: str) -> list[Way]:
        return pass_hook(
            Traversal(Context(Node())), Hook("OUTPUT"), chains, KernelPacket(NODE, address, "udp", 53)
        )

    assert [(way.packet.target, way.packet.mark, way.doubt) for way in send("10.96.0.10")] == [
        ("10.16.0.3:53", 0x4000, ""),
        ("10.16.0.5:53", 0x4000, ""),
    ]
    [lost] = send("10.96.1.14")
    assert lost.rule.text.startswith("ip kube-proxy cluster-ips-check: ip daddr 10.96.0.0/12 drop comment")


@pytest.mark.parametrize(("ports", "holds"), [("1024:65535", True), ("51820", False), ("45000:65535", None)])
def test_port_of_a_client_stands_for_all_ephemeral_ones(ports: str, holds: bool | None) -> None:
    assert in_range(DEFAULT_SOURCE_PORT, ports) is holds
