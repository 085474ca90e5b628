"""Which packets are captured, and which may be compared between nodes whose captures began and ended apart."""

from collections.abc import Sequence
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.backend.commands.drops.counters import DropReport, RuleDrops
from ko_tui.backend.commands.follow import kernel_drops, switch
from ko_tui.backend.commands.follow.arrival import find_doubt
from ko_tui.backend.commands.follow.capture_filter import capture_filter
from ko_tui.backend.commands.follow.counts import count_packets
from ko_tui.backend.commands.follow.evidence import LossEvidence, known_cause
from ko_tui.backend.commands.follow.kernel_counters import READ_COUNTERS, KernelCounter
from ko_tui.backend.commands.follow.loss import find_loss
from ko_tui.backend.commands.follow.model import CapturePoint, Gap, ObservedPacket, PathCapture, cause
from ko_tui.backend.commands.follow.netns_checks import check_receiver_settings, check_silent_source
from ko_tui.backend.commands.follow.query import Follow, trace_to_follow
from ko_tui.backend.commands.follow.sampling import choose_sample_rate
from ko_tui.backend.commands.follow.stale_mac import compare_macs
from ko_tui.backend.commands.query import Frontend, to_json
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.facts.switch_ports import SwitchPort, SwitchPorts
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packets.decode import ACK, RST, SYN, IcmpHeader, PacketId, decode
from ko_tui.backend.model.packets.pcap import LINKTYPE_ETHERNET, CapturedPacket
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.nodes.daemons import SwitchSilent
from ko_tui.backend.network.ports.interface import InterfaceDown
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import ClusterError
from ko_tui.ovn.frame import frame
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.render.follow import follow_lines
from ko_tui.render.lines import plain
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.followed_paths import (
    CLIENT,
    ECHO_REQUEST,
    RECEIVED,
    SENT,
    SERVER,
    Node,
    kernels_of,
    loss_of,
    routing,
    way,
)
from tests.unit.network.questions import fail_commands, make


def seen(node: str, number: int, time: float) -> ObservedPacket:
    mark: PacketId = (number, number)
    return ObservedPacket(
        node, "eth0", "b", "10.0.0.1", "10.0.0.2", (0, 0), 84, mark, time=time, icmp=ECHO_REQUEST
    )


@pytest.fixture(autouse=True)
def no_status(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.commands.follow.evidence.check_subjects", lambda *_, **__: CheckResult()
    )


def test_other_clients_do_not_fill_the_captures(model: Cluster) -> None:
    packet = "default/client default/web-0 tcp 8080"
    inside = " ".join(capture_filter([way(model, packet, CapturePoint("pod", "n", "web-0"))]))
    assert inside.startswith("((host 10.16.0.10) and (host 10.16.0.12) and (tcp port 8080 or icmp[0] = 3 or")
    probe = " ".join(capture_filter([way(model, packet, CapturePoint("pod", "n", "web-0"))], 40000))
    assert "((tcp port 8080) and tcp portrange 40000-40029 or icmp[0] = 3 or" in probe
    leaving = way(model, packet, CapturePoint("pod", "n", "client"), CapturePoint("outside", "n", ""))
    outside = " ".join(capture_filter([leaving]))
    assert "10.16.0.10" not in outside  # a translation may have changed it


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("packet", "filtered"),
    [
        ("default/client default/web-0 icmp", "icmp and icmp[6:2] % 7 = 0"),
        ("default/client fd00:10:16::c icmp", "icmp6 and ip6[46:2] % 7 = 0"),
        ("default/client default/web-0 udp 53", "udp port 53 and ip[4:2] % 7 = 0"),
        ("default/client default/web-0 tcp 80", "tcp[13] & 18 = 2 and tcp[4:4] % 7 = 0 or"),
        ("default/client default/web-0 tcp 80", "(tcp[24:4] % 7 = 0 or tcp[28:4] % 7 = 0)"),
        ("default/client fd00:10:16::c tcp 80", "(ip6[64:4] % 7 = 0 or ip6[68:4] % 7 = 0)"),
    ],
)  # fmt: skip
def test_of_many_packets_some_are_watched(model: Cluster, packet: str, filtered: str) -> None:
    busy = [replace(seen("a", n, n / 100), ports=(40_000, 80)) for n in range(50)]
    path = way(model, packet, CapturePoint("pod", "n", "web-0"))
    assert filtered in " ".join(capture_filter([path], rate=choose_sample_rate(busy)))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("header", "sequence", "refused"),
    [
        ({"tcp_flags": RST | ACK}, 0, True),
        ({"tcp_flags": RST | ACK}, 4711, False),  # the server has ended its connection
        ({"icmp": IcmpHeader(4, 3, 3)}, 0, True),
        ({"icmp": IcmpHeader(4, 3, 4)}, 0, False),  # a packet was too large
    ],
)
def test_only_some_errors_refuse_a_connection(
    model: Cluster, header: dict[str, Any], sequence: int, refused: bool
) -> None:
    path = way(
        model, "default/client default/web-0 tcp 8080", CapturePoint("pod", "a", "default/client", "c")
    )
    answer = ObservedPacket(
        "a", "c", "", "10.16.0.12", "10.16.0.10", (8080, 40000), 40, (0, sequence), **header
    )
    count_packets(path, [answer], {"a": {"c": CLIENT}})
    assert bool(path.refused) is refused


def test_a_pod_that_is_the_endpoint_of_its_service(model: Cluster) -> None:
    path = way(model, "default/client svc/default/hairpin tcp 80", CLIENT)
    own, service = "10.16.0.10", "10.96.0.101"
    ends = [
        (own, service, (40000, 80)),
        (service, own, (40000, 8080)),
        (own, service, (8080, 40000)),
        (service, own, (80, 40000)),
    ]
    seen = [
        ObservedPacket("a", "c", "", *addresses, ports, 60, (number, number), tcp_flags=ACK)
        for number, (*addresses, ports) in enumerate(ends)
    ]
    count_packets(path, seen, {"a": {"c": CLIENT}})
    assert path.requests == [{(0, 0): 60}] and path.replies == [{(3, 3): 60}]
    assert loss_of(path) is None


def test_a_packet_belongs_to_the_endpoint_that_conntrack_has(model: Cluster) -> None:
    """OVN drops those to an address that no port has before any capture sees that address."""
    path, other = (
        replace(way(model, "default/server svc/default/web tcp 80", CLIENT), endpoint=endpoint)
        for endpoint in ("10.16.0.12:8080", "10.16.0.99:8080")
    )
    seen = [ObservedPacket("a", "c", "", "10.16.0.11", "10.96.0.100", (40000, 80), 60, (1, 1), tcp_flags=SYN)]
    for one in (path, other):
        one.endpoint_by_client_port = {40000: "10.16.0.99:8080"}
        count_packets(one, seen, {"a": {"c": CLIENT}})
    assert not path.sent and other.sent


@pytest.mark.parametrize(
    ("packet", "ports", "headers"),
    [
        ("icmp", (0, 0), ({"icmp": ECHO_REQUEST}, {"icmp": IcmpHeader(4, 0)})),
        ("tcp 8080", (40000, 8080), ({"tcp_flags": ACK},) * 2),
    ],
)
def test_connections_of_the_destination_are_left_out(
    model: Cluster, packet: str, ports: tuple[int, int], headers: tuple[dict[str, Any], ...]
) -> None:
    """Two pods that ping each other, or are clients of each other at the same port."""
    path = way(model, f"default/client default/web-0 {packet}", CLIENT)
    client, server = "10.16.0.10", "10.16.0.12"
    seen = [
        ObservedPacket("a", "c", "", *ends, used, 84, (number, 0), **header)
        for number, (ends, used, header) in enumerate([
            ((client, server), ports, headers[0]),
            ((server, client), ports, headers[0]),
            ((client, server), ports[::-1], headers[1]),
        ])
    ]  # fmt: skip
    count_packets(path, seen, {"a": {"c": CLIENT}})
    assert path.requests == [{(0, 0): 84}] and path.replies == [{}]


def test_answers_to_other_pods_behind_the_same_address_are_left_out(model: Cluster) -> None:
    def passed(interface: str, source: str, target: str, echo: int, number: int) -> ObservedPacket:
        icmp = IcmpHeader(4, 8 if target == server else 0, echo_id=echo)
        return ObservedPacket("a", interface, "", source, target, (0, 0), 84, (number, 1), icmp=icmp)

    path = way(model, "default/client default/web-0 icmp", CLIENT, CapturePoint("outside", "a", ""))
    server, shared = "10.16.0.12", "203.0.113.254"
    seen = [
        passed("c", "10.16.0.10", server, 7, 1),
        passed("eth1", shared, server, 8, 1),
        passed("eth1", server, shared, 8, 2),
        passed("c", server, "10.16.0.10", 7, 2),
        passed("eth1", shared, server, 9, 3),  # of another pod
        passed("eth1", server, shared, 9, 4),
    ]
    count_packets(path, seen, {"a": {"c": CLIENT}})
    assert path.requests == [{(1, 1): 84}] * 2 and path.replies == [{(2, 1): 84}] * 2


def test_a_full_capture_does_not_mean_that_nothing_was_sent(model: Cluster) -> None:
    full = way(model, "default/client default/web-0 tcp 8080", CapturePoint("pod", "n", "client"))
    full.requests, full.replies, full.capture_overflow = [{}], [{}], True
    assert "Too much traffic" in plain(follow_lines([full])[0])


def found(way: PathCapture, seen: Sequence[int], cluster: Cluster | None = None) -> Finding:
    """Return the loss when so many packets were seen at each place, and no answer."""
    way.requests = [{(n, n): 84 for n in range(count)} for count in seen]
    way.replies, way.probe_packets = [{} for _ in seen], 3
    lost = loss_of(way, cluster)
    assert lost is not None
    return lost


def dropped(where: str, new: int, match: str, rule: str = "dropped by an ACL") -> RuleDrops:
    flow = OpenFlow("", "", 0, 0, match, "drop")
    return RuleDrops("b", where, "", rule, "", None, new, 0, 1.0, 0, new, 1.0, flow)


def test_a_rule_that_names_the_address_is_the_cause(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    rows = [
        dropped("ovn-default web-0.default", 3, "reg14=0x3,metadata=0x1", "port security"),
        dropped("ovn-default ls_in_acl", 4, "ip,metadata=0x1,nw_dst=10.16.0.10"),
    ]
    monkeypatch.setattr(switch, "read_drop_counters", lambda *_, **__: DropReport(0.0, rows))
    lost = found(way(model, "default/client default/web-0", CLIENT, SENT, RECEIVED, SERVER), (3, 3, 3, 0))
    assert lost.title == "b drops them: dropped by an ACL."


def test_a_pod_that_sends_to_an_old_mac_address(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    row = replace(dropped("ovn-default ls_in_l2_unknown", 3, "metadata=0x1"), reason="unknown_mac")
    monkeypatch.setattr(switch, "read_drop_counters", lambda *_, **__: DropReport(0.0, [row]))
    entry = "10.16.0.12 dev eth0 lladdr 0a:00:00:00:00:77 REACHABLE"
    node = Node(routing("default dev eth0", entry, "nsenter --net=c "))
    path = way(model, "default/client default/web-0", CLIENT, SENT)
    path.requests, path.replies, path.probe_packets = [{(n, n): 84 for n in range(3)}, {}], [{}, {}], 3
    lost = find_loss(
        path, LossEvidence(node, DropReport(0.0), kernels_of(node, (CLIENT.name, "a", "c", "eth0")))
    )
    assert lost is not None and "for 10.16.0.12 to the MAC address 0a:00:00:00:00:77" in lost.title


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(("where", "new", "named"), [
    ("ovn-default ls_out_acl_eval", 3, True),
    ("ovn-default ls_out_acl_eval", 500, False),  # of other connections
    ("ovn-default ls_in_apply_port_sec", 2, False),  # fewer than are missing
    ("other-net ls_out_acl_eval", 3, False),
    ("another_interface", 3, False),
    ("w", 3, True),
])  # fmt: skip
def test_only_a_rule_that_may_have_dropped_them_is_the_cause(
    model: Cluster, monkeypatch: pytest.MonkeyPatch, where: str, new: int, named: bool
) -> None:
    drop = dropped(where, new, "ip,metadata=0x1")
    monkeypatch.setattr(switch, "COUNTER_DELAY_SECONDS", 0)
    monkeypatch.setattr(switch, "read_drop_counters", lambda *_, **__: DropReport(0.0, [drop]))
    lost = found(way(model, "default/client default/web-0", CLIENT, SENT, RECEIVED, SERVER), (3, 3, 3, 0))
    assert ("dropped by an ACL" in lost.title) is named
    assert named or lost.title == "Open vSwitch on b receives them but does not forward them."


@pytest.mark.parametrize(
    ("here", "outside", "enter", "name"),
    [
        (CapturePoint("node", "a", "ovn0", "ovn0"), CapturePoint("outside", "a", ""), "", "node/a"),
        (
            CapturePoint("pod", "a", "vpc/gateway", "g"),
            CapturePoint("outside", "a", "vpc/gateway", "net1", "/run/netns/g"),
            "nsenter --net=/run/netns/g ",
            "vpc/gateway",
        ),
    ],
    ids=["node", "gateway"],
)
def test_the_next_hop_does_not_answer(
    model: Cluster, here: CapturePoint, outside: CapturePoint, enter: str, name: str
) -> None:
    entries = "172.18.0.10 dev eth0 lladdr 0a:00:00:00:00:01 STALE\n172.18.0.1 dev eth0 FAILED"
    node = Node(routing("default via 172.18.0.1 dev eth0", entries, enter))
    lost = found(way(model, "default/client default/web-0", CLIENT, here, outside), (3, 3, 0), node)
    assert (lost.key, lost.facts["place"], lost.facts["address"]) == ("kernel.silent_hop", name, "172.18.0.1")


def test_two_interfaces_of_a_node_have_the_same_logical_port(
    model: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As an interrupted CNI request leaves them."""
    run = CommandRun(("ovs-vsctl",), PodRef("kube-system", "b", "openvswitch"), "", exit_code=0)
    ports = tuple(SwitchPort(name, 1, "", "web-0.default") for name in ("w", "old"))
    monkeypatch.setattr(switch, "switch_ports", lambda *_: SwitchPorts("b", ports, run))
    path = way(model, "default/client default/web-0", CLIENT, SENT, RECEIVED, SERVER)
    lost = found(path, (3, 3, 3, 0))
    assert lost.title.startswith("w, old on b have the same iface-id, web-0.default")


@pytest.mark.parametrize(
    ("route", "neighbours", "key"),
    [
        ("", "", "kernel.no_route"),
        ("default dev eth0", "10.16.0.12 dev eth0 FAILED", "kernel.silent_hop"),
        ("default dev eth0", "10.16.0.12 dev eth0 lladdr 0a:00:00:00:00:01 STALE", None),
        ("default dev net1", "", "kernel.wrong_route"),
    ],
)
def test_why_a_pod_sends_nothing(model: Cluster, route: str, neighbours: str, key: str | None) -> None:
    pod = Node(routing(route, neighbours, "nsenter --net=c "))
    kernels = kernels_of(pod, (CLIENT.name, "a", "c", "eth0"))
    why = check_silent_source(way(model, "default/client default/web-0", CLIENT, SERVER), kernels)
    assert (why and why.key) == key


def test_replies_to_an_old_mac_address() -> None:
    """A router keeps the ARP entry of a gateway that was replaced (Kube-OVN issue 4690)."""
    request = Packet(
        "", "", "0a:00:00:00:00:01", "0a:00:00:00:00:02", Protocol.UDP, "10.0.0.20", "10.0.0.1", 1, 2
    )
    reply = replace(
        request, eth_src=request.eth_dst, eth_dst="0a:00:00:00:00:99", ip_src="10.0.0.1", ip_dst="10.0.0.20"
    )

    def found_with(*packets: Packet) -> Finding | None:
        frames = [frame(packet) for packet in packets]
        captured = [CapturedPacket(0.0, len(one), one, LINKTYPE_ETHERNET) for one in frames]
        return compare_macs(
            captured, CapturePoint("outside", "a", "vpc/gateway", "net1", "g"), "net1", "10.0.0.1"
        )

    found = found_with(request, reply)
    assert found is not None and "arping -c 1 -A -I net1 10.0.0.20 in vpc/gateway" in found.next_step
    assert found_with(request, replace(reply, eth_dst=request.eth_src)) is None


def test_a_node_that_does_not_forward_ipv6(model: Cluster) -> None:
    node = Node({"ip -6 netconf": "inet6 all forwarding off\ninet6 ovn0 forwarding on"})
    kernel, outside = CapturePoint("node", "a", "ovn0", "ovn0"), CapturePoint("outside", "a", "")
    lost = found(way(model, "default/client fd00:10:16::c icmp", CLIENT, kernel, outside), (3, 3, 0), node)
    assert (lost.key, lost.facts["setting"]) == ("kernel.no_forwarding", "net.ipv6.conf.all.forwarding")


@pytest.mark.parametrize("protocol", ["tcp", "udp", "icmp"])
def test_packets_without_identification_are_known_again(protocol: str) -> None:
    """IPv6 has none. Address translation changes addresses and ports, and a tunnel shortens what is captured."""
    sent = Packet(
        "a", "b", "00:00:00:00:00:01", "00:00:00:00:00:02", Protocol(protocol), "fd00::1", "fd00::2", 4000, 53
    )
    translated = replace(sent, ip_src="fd00::9", ip_dst="fd00::8")
    first, again, second = (
        decode(CapturedPacket(0.0, 300, frame(one, size=300, number=number)[:length], LINKTYPE_ETHERNET)).id
        for one, number, length in ((sent, 1, 300), (translated, 1, 120), (sent, 2, 300))
    )
    assert first == again != second


@pytest.mark.parametrize(("used", "is_full"), [("65536", True), ("65000", False)])
def test_a_full_conntrack_table_of_the_kernel(model: Cluster, used: str, is_full: bool) -> None:
    files = "cat /proc/sys/net/netfilter/nf_conntrack_"
    node = Node({f"{files}count": used, f"{files}max": "65536"})
    kernel, outside = CapturePoint("node", "a", "ovn0", "ovn0"), CapturePoint("outside", "a", "")
    lost = found(way(model, "default/client default/web-0", CLIENT, kernel, outside), (3, 3, 0), node)
    assert ("a drops new connections: its kernel tracks 65,536" in lost.title) is is_full


def test_a_gateway_that_brings_no_answer(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    followed = way(model, "default/client default/web-0 tcp 80", CLIENT, SERVER)
    node = Node({})
    monkeypatch.setattr(node, "inventory", model.inventory, raising=False)
    assert found(followed, (3, 3), node).title == "default/web-0 receives them but sends no reply."
    followed.points[1] = CapturePoint("pod", "b", "default/server", "s")  # it has another address
    assert found(followed, (3, 3), node).title.startswith("The gateway default/server receives them")


def test_few_packets_of_a_client_tell_no_cause(model: Cluster) -> None:
    path = way(model, "default/client default/web-0", CLIENT, SERVER)
    path.requests, path.replies = [{(n, n): 84 for n in range(4)}, {}], [{}, {}]
    lost = loss_of(path)
    assert lost is not None and lost.title == "Too few packets to determine a cause: 4 of 30."
    path.requests = [{(n, n): 84 for n in range(40)}, {(n, n): 84 for n in range(39)}]
    path.replies = [{(99, 99): 84}] * 2
    assert loss_of(path) is None  # a single one may have been missed


def test_a_made_up_mac_address_is_not_shown(model: Cluster) -> None:
    traced = trace_to_follow(model, parse_line("default/underlay 192.168.100.1 icmp"), Cancel())
    assert PathCapture(traced, []).line == "default/underlay -> 192.168.100.1 icmp"


def test_the_endpoint_with_a_loss_is_shown_first(model: Cluster) -> None:
    good, bad = (way(model, "default/client default/web-0 icmp", CLIENT, SERVER) for _ in range(2))
    for one in (good, bad):
        one.requests, one.replies, one.probe_packets = [{(1, 1): 28}] * 2, [{(2, 2): 28}] * 2, 3
    bad.loss = Gap(1, "no_reply", 1, 1).caused_by(cause("no_answer", name="default/web-0"))
    shown = [plain(line) for line in follow_lines([good, bad])]
    assert "gets no reply" in shown[0]
    assert "its ARP, MAC, routes, firewall and tc were not tested" in shown[-1]


def test_no_node_was_watched(model: Cluster) -> None:
    path = way(model, "default/client default/web-0", CLIENT, SENT)
    path.requests, path.replies, path.unwatched = [{}, {}], [{}, {}], {"a": "The connection ended."}
    assert "No node on the path could be watched." in plain(follow_lines([path])[0])


def test_a_node_that_was_not_watched_lost_nothing(model: Cluster) -> None:
    followed = way(model, "default/client default/web-0", CLIENT, SENT, RECEIVED, SERVER)
    followed.unwatched = {"b": "No exec there."}
    lost = found(followed, (3, 3, 0, 0))
    assert lost.title == "They continue to b, which could not be watched: No exec there."
    assert Gap.of(lost).after_point == 1
    followed.replies[:2] = [{(9, 9): 84}] * 2
    assert loss_of(followed) is None
    doubt = find_doubt(followed)  # one reply does not show that three requests arrived
    assert doubt is not None and doubt.key == "follow.target_not_watched"


def test_replies_are_not_known_to_arrive_if_the_source_was_not_watched(model: Cluster) -> None:
    followed = way(model, "default/client default/web-0", CLIENT, SENT, RECEIVED, SERVER)
    followed.unwatched = {"a": "No exec there."}
    followed.requests = [{}, {}, {(1, 1): 84}, {(1, 1): 84}]
    followed.replies = [{}, {}, {(2, 1): 84}, {(2, 1): 84}]
    doubt = find_doubt(followed)
    assert doubt is not None and doubt.key == "follow.source_not_watched"


@pytest.mark.parametrize(("replies", "key"), [(30, None), (3, "follow.entry_not_watched")])
def test_replies_that_return_by_another_node(model: Cluster, replies: int, key: str | None) -> None:
    followed = way(model, "default/client 203.0.113.1 udp 53", CLIENT, CapturePoint("outside", "a", ""))
    followed.requests = [{(1, number): 84 for number in range(30)}] * 2
    followed.replies = [{(2, number): 84 for number in range(replies)}, {}]
    assert loss_of(followed) is None
    doubt = find_doubt(followed)
    assert (doubt and doubt.key) == key


def test_segments_that_a_network_card_joined_are_no_loss(model: Cluster) -> None:
    followed = way(model, "default/client default/web-0 tcp 80", CLIENT, SERVER)
    segments = {(1, 5000): 1400, (2, 6360): 1400, (3, 7720): 1400}
    followed.requests, followed.replies = [segments, {(1, 5000): 2760, (3, 7720): 1400}], [{(9, 9): 40}] * 2
    assert loss_of(followed) is None
    followed.requests[1] = {(1, 5000): 1400, (4, 6360): 1400, (3, 7720): 1400}  # the second was sent again
    lost = loss_of(followed)
    assert lost is not None and Gap.of(lost).lost == 1


COUNTED = "TcpExt: SyncookiesSent IPReversePathFilter\nTcpExt: 0 {}\nTcp: MaxConn InCsumErrors\nTcp: -1 {}\n"


@pytest.mark.parametrize(("rises", "route", "why", "step"), [
    ((3, 0), '[{"dev": "net1"}]', "w (rp_filter): its route to 10.16.0.10 uses net1", "conf.eth0.rp_filter=2"),
    ((3, 0), "", "w (rp_filter): it has no route to 10.16.0.10", "Add a route"),
    ((0, 9), '[{"dev": "bond0"}]', "w: wrong checksum", "in a: ethtool -K bond0 tx off"),
    ((2, 2), "", "", ""),  # fewer than are lost
])  # fmt: skip
def test_the_counters_of_a_pods_kernel(
    monkeypatch: pytest.MonkeyPatch, rises: tuple[int, int], route: str, why: str, step: str
) -> None:
    monkeypatch.setattr(kernel_drops, "tunnel_address", lambda *_: "172.18.0.4")
    enter = "nsenter --net=/run/netns/w "
    node = Node({
        f"{enter}{' '.join(READ_COUNTERS)}": COUNTED.format(*(7 + rise for rise in rises)),
        f"{enter}ip -j route get 10.16.0.10": route,
        "ip -j route get 172.18.0.4": route,
        "ethtool -i bond0": "driver: bonding",
        "ethtool -k bond0": "rx-checksumming: on\ntx-checksumming: on",
    })  # fmt: skip
    before = {
        KernelCounter("protocol", name): 7 for name in ("TcpExt.IPReversePathFilter", "Tcp.InCsumErrors")
    }
    drops = kernels_of(
        node, ("w", "b", "/run/netns/w", "eth0"), ("c", "a", "/run/netns/c", "eth0"), ("a", "a")
    )
    drops.growth.before["w"] = before
    found = drops.diagnose("w", 3, source="10.16.0.10", sender="c")
    assert found is None if not why else found is not None
    if found:
        assert why.replace("w", "w drops them", 1) in found.title and step in found.next_step


@pytest.mark.parametrize(("packets", "named"), [(4, "-A INPUT -p udp -j DROP"), (500, ""), (2, "")])
def test_only_a_firewall_rule_that_dropped_about_as_many(packets: int, named: str) -> None:
    rules = f"# Warning: iptables-legacy tables present, use iptables-legacy-save\n:INPUT DROP [{packets - 3}:9]\n"
    node = Node({
        "iptables-nft-save -c -t filter": rules,
        "iptables-nft-save -c -t raw": "",
        "iptables-nft-save -c -t mangle": "",
        "iptables-legacy-save -c": f"[{packets}:90] -A INPUT -p udp -j DROP\n[3:90] -A INPUT -j ACCEPT",
    })  # fmt: skip
    drops = kernels_of(node, ("b", "b"))
    found = drops.diagnose("b", 3)
    assert named in found.title if found else not named


@pytest.mark.parametrize(
    ("address", "name"),
    [("10.16.0.12", "ipv4.icmp_echo_ignore_all"), ("fd00:10:16::c", "ipv6.icmp.echo_ignore_all")],
)
def test_a_pod_that_ignores_pings(model: Cluster, address: str, name: str) -> None:
    path = way(model, f"default/client {address} icmp", CLIENT)
    node = Node({f"nsenter --net=w cat /proc/sys/net/{name.replace('.', '/')}": "1\n"})
    stacks = kernels_of(node, ("w", "b", "w"), family=path.packet.family).stacks
    found = check_receiver_settings(stacks, "w", path)
    assert found and (found.key, found.facts["setting"]) == ("kernel.ignores_pings", f"net.{name}")


@pytest.mark.parametrize(("address", "named"), [("10.16.0.99", True), ("10.16.0.12", False)])
def test_a_node_that_translates_the_address_itself(model: Cluster, address: str, named: bool) -> None:
    """As kube-proxy lets it."""
    path = way(model, "default/client default/web-0 tcp 8080", CLIENT)
    first = "src=10.16.0.10 dst=10.16.0.12"
    tracked = f"tcp 6 82 SYN_SENT {first} sport=9 dport=8080 [UNREPLIED] src={address} dst=10.16.0.10 sport=80 dport=9"
    node = Node({f"grep -m 20 {first} .*dport=8080  /proc/net/nf_conntrack": tracked})
    found = check_receiver_settings(kernels_of(node, ("b", "b")).stacks, "b", path)
    assert found == (cause("translated", name="b", endpoint=f"{address}:80") if named else None)


@pytest.mark.parametrize(("mtu", "lost"), [(1500, 9), (1400, 9), (1500, 2)])
def test_a_pod_that_sends_larger_packets_than_its_node_takes(mtu: int, lost: int) -> None:
    printed = "  eth0:  14 1 0 0 0 0 0 0  14 1 0 {} 0 0 0 0"
    node = Node({
        f"nsenter --net=c {' '.join(READ_COUNTERS)}": printed.format(lost),
        "nsenter --net=c ip addr show": f"2: eth0@if9: <UP> mtu {mtu} qdisc noqueue",
    })  # fmt: skip
    kernels = kernels_of(node, ("c", "a", "c", "eth0"))
    kernels.growth.before["c"] = {KernelCounter("tx_dropped", interface="eth0"): 2}
    found = kernels.check_pod_mtu("c", 1400)
    assert (found is not None) == (mtu > 1400 and lost > 2)


def test_evidence_that_cannot_be_read_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    cluster = ChangedCluster(str(demo_path()))
    fail_commands(cluster, "list Interface", ClusterError("No access."))
    path = way(cluster.session, "default/client default/web-1", CLIENT, SERVER)
    assert known_cause(cluster.session, path) is None
    assert [(finding.severity, finding.facts["node"]) for finding in path.unread] == [("unknown", NODE)]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("problem", "node", "key"),
    [
        (SwitchSilent, NODE, "chassis.silent"),
        (SwitchSilent, "kube-ovn-worker", None),
        (InterfaceDown, "", "port.down"),
    ],
)
def test_a_cause_is_on_the_given_node_or_at_an_end(
    monkeypatch: pytest.MonkeyPatch, problem: type[Problem], node: str, key: str | None
) -> None:
    monkeypatch.undo()
    cluster = ChangedCluster(str(demo_path()))
    make(cluster, problem)
    finding = known_cause(
        cluster.session, way(cluster.session, "default/client default/web-1", CLIENT, SERVER), node
    )
    assert (finding and finding.key) == key


def test_the_result_has_the_loss_as_a_finding(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    path = way(model, "default/client default/web-0", CLIENT, SERVER)
    path.loss = found(path, (3, 3))
    monkeypatch.setattr("ko_tui.backend.commands.follow.query.follow", lambda *_, **__: (path,))
    result = to_json(Follow(("default/client", "default/web-0")).execute(model, Cancel(), Frontend()))
    assert result["ok"] is False
    assert result["findings"][0]["key"] == "follow.no_answer"
    assert result["findings"][0]["facts"]["gap"] == {
        "point": 1,
        "direction": "no_reply",
        "lost": 3,
        "total": 3,
    }
    assert [point["requests"] for point in result["paths"][0]["points"]] == [3, 3]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("replies_received", "is_lost"), [(30, True), (33, False)])
def test_a_capture_that_ends_early_is_not_a_loss(
    model: Cluster, replies_received: int, is_lost: bool
) -> None:
    """Seen on an overloaded kernel lab: the client's node received replies that the server's node had not captured."""
    path = way(model, "default/client default/web-0 icmp", CLIENT, SENT, RECEIVED, SERVER)
    path.requests = [{(1, n): 84 for n in range(count)} for count in (34, 34, 30, 30)]
    path.replies = [
        {(2, n): 84 for n in range(count)} for count in (replies_received, replies_received, 30, 30)
    ]
    assert (loss_of(path) is not None) is is_lost
