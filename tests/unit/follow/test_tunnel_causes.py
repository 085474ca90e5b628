"""Losses between two tunnel devices, from captures and outputs of Linux 6.1 and Open vSwitch 3.1.

In each case of tests/fixtures/tunnel_faults.json.xz, node a (172.18.0.3) sent 30 pings to node b (172.18.0.4). Each
node has a capture of all its interfaces, and its commands with their outputs from before and after the pings.
The list of tc filters is from another recording of the same kind of filter, in tests/fixtures/tc.
"""

import json
import lzma
from base64 import b64decode
from collections.abc import Iterator, Sequence
from functools import cache
from math import inf
from typing import Any

import pytest

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow import recorder
from ko_tui.backend.commands.follow.counts import count_packets
from ko_tui.backend.commands.follow.evidence import LossEvidence
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.loss import find_loss
from ko_tui.backend.commands.follow.model import CapturePoint, Gap, ObservedPacket, PathCapture
from ko_tui.backend.commands.follow.nodes import NodeInterfaces, Tap, WatchedNodes
from ko_tui.backend.commands.follow.tunnel.xfrm import find_policy
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.facts.routes import parse_links
from ko_tui.backend.model.packets.capture import CaptureEvents
from ko_tui.backend.model.packets.pcap import PcapStream
from ko_tui.backend.model.packets.targets import CaptureTarget
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import ClusterError
from ko_tui.render.follow import point_lines
from ko_tui.render.lines import plain
from tests.support.folders import FIXTURES
from tests.support.followed_paths import ECHO_REQUEST, Node
from tests.support.saved import open_model

PODS = {
    "a": CapturePoint("pod", "a", "default/client", "pod_h"),
    "b": CapturePoint("pod", "b", "default/web-0", "pod_h"),
}
GENEVE = "genev_sys_6081"


@cache
def recordings() -> dict[str, Any]:
    cases: dict[str, Any] = json.loads(lzma.decompress((FIXTURES / "tunnel_faults.json.xz").read_bytes()))
    return cases


class RecordedNodes(Node):
    def __init__(self, case: str, failing: str) -> None:
        super().__init__({})
        self.failing = failing
        self.case = recordings()[case]
        self.phase = "before"

    def select(self, queries: Sequence[RowQuery], **options: Any) -> Any:
        if queries[0].table != "Chassis":
            return super().select(queries, **options)
        addresses = {"a": "172.18.0.3", "b": "172.18.0.4"}
        settings = {"other_config": {}, "transport_zones": ()}
        chassis = [
            dict.fromkeys(("_uuid", "name", "hostname", "encaps"), node) | settings for node in addresses
        ]
        encaps = [{"_uuid": node, "ip": address, "type": "geneve"} for node, address in addresses.items()]
        return [Cached(rows, 0.0) for rows in (chassis, encaps, [], [])]

    def run(self, pod: PodRef, argv: Sequence[str], **_: Any) -> CommandRun:
        if "tables" in argv[0] or argv[0] == "nft":  # the nodes had no firewall
            return CommandRun(tuple(argv), pod, "", exit_code=0)
        command = " ".join(argv)
        if f"{pod.name}: {command}" == self.failing:
            raise ClusterError("It cannot run.")
        if command.startswith("tc -s filter show"):
            filters = (
                (FIXTURES / "tc/u32.txt").read_text().partition("# ingress\n")[2].partition("# egress")[0]
            )
            return CommandRun(tuple(argv), pod, filters, exit_code=0)
        if (recorded := self.case[pod.name][self.phase].get(command)) is None:
            raise ClusterError("It was not recorded.")
        text, status = recorded
        return CommandRun(tuple(argv), pod, "" if status else text, text if status else "", exit_code=status)


@pytest.fixture(scope="module")
def ping() -> Iterator[Connection]:
    session = open_model()
    yield trace_request(session, parse_line("default/client default/web-0 icmp"))
    session.close()


@pytest.fixture(autouse=True)
def two_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    def replay_capture(
        cluster: RecordedNodes,
        target: CaptureTarget,
        _request: object,
        events: CaptureEvents,
        _cancel: object,
    ) -> None:
        events.on_packets(list(PcapStream().feed(b64decode(cluster.case[target.node]["pcap"]))))

    monkeypatch.setattr(
        "ko_tui.backend.commands.follow.evidence.check_subjects", lambda *_, **__: CheckResult()
    )
    monkeypatch.setattr(recorder, "run_capture", replay_capture)


def points_of(node: str) -> dict[str, CapturePoint | None]:
    return {"pod_h": PODS.get(node), GENEVE: CapturePoint("tunnel_device", node, GENEVE, GENEVE)}


def followed(trace: Connection, case: str, failing: str = "") -> PathCapture:
    """Return the path of a recorded case. ``failing`` is a read that fails, as "NODE: COMMAND"."""
    cluster = RecordedNodes(case, failing)
    kernels = KernelDrops(cluster)
    kernels.growth.start([CapturePoint("node", node, "") for node in PODS])
    interfaces = {}
    for node in PODS:
        links = parse_links(cluster.run(cluster.ovs(node), ("ip", "link", "show")).stdout)
        interfaces[node] = NodeInterfaces({link.number: link for link in links}, points_of(node))
    evidence = LossEvidence(cluster, DropReport(0.0), kernels)
    captures = recorder.PacketRecorder(cluster, WatchedNodes(interfaces, (), {}, (), evidence, 0.0), (), 1)
    for node in PODS:
        captures.capture(Tap(node))
    cluster.phase = "after"
    path = PathCapture(trace, list(PODS.values()))
    path.nodes_with_foreign_frames = captures.nodes_with_foreign_frames
    count_packets(path, captures.packets_between(-inf, inf), {node: interfaces[node].points for node in PODS})
    path.loss = find_loss(path, evidence)
    return path


# The case, the last place that saw the packets, the cause, and some of its facts.
FAULTS: list[tuple[str, str, str, dict[str, object]]] = [
    ("device-down", "b tunnel", "chassis.tunnel_device", {"node": "b"}),
    ("device-missing", "b tunnel", "chassis.tunnel_device", {"node": "b"}),
    ("device-mtu", "a pod", "follow.tunnel_device_mtu", {"mtu": 1300}),
    ("device-queue", "a pod", "kernel.qdisc", {"interface": GENEVE, "kind": "netem"}),
    ("device-filter", "b tunnel_device", "kernel.tc_filter", {"interface": GENEVE, "direction": "ingress"}),
    ("blackhole", "a tunnel_device", "kernel.rejecting_route", {"route": "blackhole 172.18.0.4"}),
    (
        "rule-for-replies",
        "b tunnel_device",
        "kernel.rejecting_route",
        {"place": "node/b", "route": "ip rule 100: from all to 172.18.0.3 ipproto udp dport 6081 prohibit"},
    ),
    ("nic-down", "a tunnel_device", "kernel.device_down", {"node": "a", "interface": "eth0"}),
    ("no-carrier", "a tunnel_device", "kernel.device_down", {"node": "b"}),
    ("detour", "a tunnel_device", "kernel.wrong_route", {"way": "via 172.18.0.77 dev eth0"}),
    (
        "wrong-mac",
        "a tunnel",
        "kernel.wrong_neighbour",
        {"mac": "02:00:00:00:00:99", "own": "02:00:00:00:00:04"},
    ),
    ("xfrm-block", "a tunnel_device", "kernel.xfrm", {"node": "a", "direction": "out"}),
    ("ipsec-sender-only", "a tunnel_device", "follow.ipsec_one_side", {"node": "a"}),
    ("ipsec-receiver-only", "b tunnel", "follow.ipsec_required", {"node": "b"}),
    ("esp-blocked", "a tunnel_device", "follow.ipsec_tunnel", {"here": "a", "there": "b"}),
    (
        "ingress-filter",
        "b tunnel",
        "kernel.tc_filter",
        {"name": "b", "interface": "eth0", "direction": "ingress"},
    ),
    (
        "egress-filter-for-replies",
        "b tunnel_device",
        "kernel.tc_filter",
        {"name": "b", "direction": "egress"},
    ),
    ("nic-queue", "a tunnel_device", "kernel.qdisc", {"interface": "eth0"}),
    ("receiver-mtu", "a tunnel", "mtu.ovn0", {"node": "b", "mtu": 1400}),
    ("network-mtu", "a tunnel", "follow.tunnel_large", {"size": 1458}),
    ("network", "a tunnel", "follow.tunnel", {"here": "a", "there": "b"}),
    ("checksum", "b tunnel", "follow.tunnel_checksum", {"node": "b"}),
    ("stacked-queue", "a tunnel", "kernel.qdisc", {"node": "a", "interface": "eth0"}),
    ("stacked-rp-filter", "b tunnel", "kernel.reverse_path", {"where": "bond0/7", "interface": "mg"}),
]


@pytest.mark.sample(cases=8)
@pytest.mark.parametrize(("case", "place", "key", "facts"), FAULTS, ids=[fault[0] for fault in FAULTS])
def test_place_and_cause(ping: Connection, case: str, place: str, key: str, facts: dict[str, object]) -> None:
    path = followed(ping, case)
    assert path.loss is not None
    point = path.points[Gap.of(path.loss).point]
    assert (f"{point.node} {point.kind}", path.loss.key) == (place, key)
    assert facts.items() <= path.loss.facts.items()


@pytest.mark.parametrize(
    ("case", "failing", "key"),
    [
        ("no-carrier", "b: ip -j addr show", "kernel.silent_hop"),
        ("ingress-filter", "b: tc -s filter show dev eth0 ingress", "follow.receiver_stack"),
        ("xfrm-block", "a: ip xfrm policy", "follow.sender_stack"),
    ],
)
def test_a_failed_read_leaves_the_place(ping: Connection, case: str, failing: str, key: str) -> None:
    path = followed(ping, case, failing)
    assert path.loss is not None and path.loss.key == key


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("case", "places"),
    [
        ("healthy", [GENEVE, "eth0 (tunnel)", "eth0 (tunnel)", GENEVE]),
        ("stacked-healthy", [GENEVE, "br0 (tunnel)", "bond0.7 (tunnel)", GENEVE]),
        ("ipsec-healthy", [GENEVE, "eth0 (tunnel)", "eth0 (tunnel)", GENEVE]),  # only requests are encrypted
    ],
)
def test_healthy_tunnels(ping: Connection, case: str, places: list[str]) -> None:
    path = followed(ping, case)
    assert path.loss is None
    rows = [plain(line) for line in point_lines(path)[2:-1]]
    assert all(place in row for place, row in zip(places, rows, strict=True))


def test_a_gateway_node_that_does_not_send_them_on(ping: Connection) -> None:
    """Its tunnel device sees the packets only as they arrive, so the network behind it is not blamed."""
    places = [
        ("a", "pod_h", ""),
        ("a", GENEVE, ""),
        ("a", "eth0", "c"),
        ("c", "eth0", "c"),
        ("c", GENEVE, ""),
    ]
    packets = [
        ObservedPacket(
            *place,
            "10.16.0.10",
            "10.16.0.12",
            (0, 0),
            84,
            (1, 1),
            icmp=ECHO_REQUEST,
            enters_tunnel=index == 1,
        )
        for index, place in enumerate(places)
    ]
    path = PathCapture(ping, list(PODS.values()))
    count_packets(path, packets, {node: points_of(node) for node in "abc"})
    assert [(point.node, point.kind, point.is_entry) for point in path.points[1:-1]] == [
        ("a", "tunnel_device", False),
        ("a", "tunnel", False),
        ("c", "tunnel", True),
        ("c", "tunnel_device", True),
    ]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("direction", "target", "port", "applies"),
    [
        ("out", "172.18.0.4", 6081, True),
        ("in", "172.18.0.4", 6081, False),
        ("out", "172.18.0.5", 6081, False),
        ("out", "172.18.0.4", 4789, False),
    ],
)
def test_only_a_policy_for_the_tunnel_applies(direction: str, target: str, port: int, applies: bool) -> None:
    text, _ = recordings()["xfrm-block"]["a"]["after"]["ip xfrm policy"]
    assert (find_policy(text, direction, "172.18.0.3", target, port) is not None) is applies
