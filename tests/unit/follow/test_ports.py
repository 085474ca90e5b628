"""Losses at the node's end of a veth. The fixtures are what tc 6.1 printed under Linux 6.1, for ports v1 and v2."""

import re

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow.evidence import LossEvidence
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import CapturePoint, Span
from ko_tui.backend.commands.follow.ports import (
    check_diverting_filters,
    check_link,
    check_ports,
    check_skipped_filters,
)
from ko_tui.backend.model.facts.routes import Link, parse_links
from tests.support.folders import FIXTURES
from tests.support.followed_paths import Node, kernels_of, way

FOLDER = FIXTURES / "tc"
V1 = CapturePoint("pod", "a", "default/client", "v1")
V2 = CapturePoint("pod", "a", "default/web-0", "v2")


def evidence_of(
    fixture: str, *, dropped_before: int = 0, master: str = "ovs-system", mtu: int = 1400
) -> LossEvidence:
    qdiscs, ingress, egress = re.split(r"# \w+\n", (FOLDER / f"{fixture}.txt").read_text())
    earlier = re.sub(r"dropped [1-9]\d*", f"dropped {dropped_before}", qdiscs)
    node = Node({"tc -s qdisc show": earlier})
    kernels = KernelDrops(node)
    kernels.growth.start([CapturePoint("node", "a", "")])
    node.printed = {
        "tc -s qdisc show": qdiscs,
        "tc -s filter show dev v1 ingress": ingress,
        "tc -s filter show dev v1 egress": egress,
    }
    links = {("a", "v1"): Link(4, "v1", 1400, master=master), ("a", "v2"): Link(5, "v2", mtu, master=master)}
    return LossEvidence(node, DropReport(0.0), kernels, links=links)


def leg_of(
    model: Cluster, lost: int, *, is_reply: bool = False, size: int = 84, protocol: str = "icmp"
) -> Span:
    path = way(model, f"default/client default/web-0 {protocol}", V1, V2)
    missing = {(number, number): size for number in range(lost)}
    return Span(path, int(is_reply), V1 if is_reply else V2, is_reply, missing, [])


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("fixture", "before", "lost", "is_reply", "facts"), [
    ("police", 0, 10, False, {"interface": "v1", "rate": "100Kbit"}),
    ("police", 0, 10, True, None),  # an ingress qdisc lists its filters for egress too
    ("police", 10, 10, False, None),  # it dropped them earlier
    ("police", 0, 30, False, None),
    ("netem", 0, 3, False, {"interface": "v2", "kind": "netem"}),
    ("netem", 0, 3, True, None),
    ("u32", 0, 20, False, {"direction": "ingress", "filter": "pref 49152 u32 gact action drop"}),
    ("u32", 0, 2, False, None),  # the packets of other connections
    ("flower", 20, 20, True, {"direction": "egress", "filter": "pref 49152 flower gact action drop"}),
    ("flower", 20, 20, False, None),
    ("bpf", 40, 20, False, {"filter": "pref 49152 bpf gact action drop"}),
])  # fmt: skip
def test_a_qdisc_or_filter_is_the_cause_only_if_it_counted_the_packets(
    model: Cluster, fixture: str, before: int, lost: int, is_reply: bool, facts: dict[str, str] | None
) -> None:
    finding = check_ports(leg_of(model, lost, is_reply=is_reply), evidence_of(fixture, dropped_before=before))
    assert (finding and {name: finding.facts[name] for name in facts or ()}) == facts


def test_the_userspace_datapath_takes_packets_before_the_ingress_filters(model: Cluster) -> None:
    assert check_ports(leg_of(model, 20), evidence_of("u32", master="")) is None


def test_open_vswitch_is_not_blamed_behind_a_redirect(model: Cluster) -> None:
    finding = check_diverting_filters(leg_of(model, 20), evidence_of("mirred"))
    assert finding is not None and finding.key == "follow.filter_or_switch"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("fixture", "is_lost", "is_doubted"),
    [("u32", True, False), ("police", False, True), ("mirred", False, True), ("flower", False, False)],
)
def test_the_filters_that_a_probe_skips(
    model: Cluster, fixture: str, is_lost: bool, is_doubted: bool
) -> None:
    path = leg_of(model, 0).path
    finding = check_skipped_filters(path, evidence_of(fixture))
    assert (finding is not None, path.doubt is not None) == (is_lost, is_doubted)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("protocol", "size", "is_named"),
    [("icmp", 1378, True), ("icmp", 1300, False), ("tcp 80", 1400, True), ("tcp 80", 8052, False)],
)
def test_only_plain_packets_exceed_the_mtu_of_a_port(
    model: Cluster, protocol: str, size: int, is_named: bool
) -> None:
    finding = check_ports(leg_of(model, 9, size=size, protocol=protocol), evidence_of("netem", mtu=1300))
    assert (finding.key if finding else None) == ("follow.port_mtu" if is_named else None)


@pytest.mark.parametrize(
    ("flags", "interface"),
    [
        ("NO-CARRIER,BROADCAST,MULTICAST,UP", "eth0"),
        ("BROADCAST,MULTICAST", "v2"),
    ],
)
def test_which_end_of_a_veth_is_down(flags: str, interface: str) -> None:
    node = Node({})
    (link,) = parse_links(f"5: v2@if2: <{flags}> mtu 1500 qdisc noqueue master ovs-system state DOWN")
    kernels = kernels_of(node, (V2.name, "a", "n", "eth0"))
    finding = check_link(V2, LossEvidence(node, DropReport(0.0), kernels, links={("a", "v2"): link}))
    assert finding is not None and (finding.key, finding.facts["interface"]) == ("port.down", interface)
