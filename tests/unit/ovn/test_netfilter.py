"""Packets in the rules that kube-proxy 1.34 and kube-ovn-cni 1.16.2 installed on the node 172.18.0.12."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import pytest

from ko_tui.ovn.linux.matches import IpSet, parse_ipsets
from ko_tui.ovn.linux.netfilter import Decision, Traversal, parse_tables
from ko_tui.ovn.linux.packet import KernelPacket

RECORDED = Path(__file__).parents[2] / "fixtures/real/node"
NODE, OUTSIDE, POD = "172.18.0.12", "172.18.0.1", "10.16.0.8"


class Node:
    def ipsets(self) -> Mapping[str, IpSet]:
        return parse_ipsets((RECORDED / "ipset-save.txt").read_text())

    def is_local(self, address: str) -> bool:
        return address == NODE


def decide(name: str, hook: str, packet: KernelPacket) -> list[Decision]:
    [table] = (
        table for table in parse_tables((RECORDED / "iptables-save.txt").read_text()) if table.name == name
    )
    traversal = Traversal(table.chain, Node())
    decisions = traversal.run(hook, packet)
    assert not traversal.undecided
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
    assert [decision.rule.to[0] for decision in decisions if decision.rule] == endpoints
    assert {decision.packet.mark for decision in decisions} == {mark}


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
    assert [decision.target for decision in decide(table, hook, packet)] == [target]
