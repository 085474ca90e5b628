"""Whole rounds of ``follow`` with a simulated clock and tcpdump: late packets neither invent nor hide a loss."""

from collections.abc import Mapping, Sequence
from math import inf
from random import Random
from types import SimpleNamespace
from unittest import mock

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow import capture_round, evidence, loss
from ko_tui.backend.commands.follow.arrival import find_doubt
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import Gap, ObservedPacket, PathCapture, cause
from ko_tui.backend.commands.follow.nodes import Tap
from ko_tui.backend.model.checks import CheckResult
from tests.support.followed_paths import CLIENT, SERVER, Node, way

# The places that a request and then its reply pass: node, interface, and the far end of the tunnel.
REQUEST = [("a", "c", ""), ("a", "eth0", "b"), ("b", "eth0", "b"), ("b", "w", "")]
REPLY = [("b", "w", ""), ("b", "eth0", "a"), ("a", "eth0", "a"), ("a", "c", "")]
# Legs, by the direction and the last point that sees the packets -> the index of the first place that does not.
LEGS = {
    ("request", "pod", "a"): 1,
    ("request", "tunnel", "a"): 2,
    ("request", "tunnel", "b"): 3,
    ("reply", "pod", "b"): 5,
    ("reply", "tunnel", "b"): 6,
    ("reply", "tunnel", "a"): 7,
}
CLOCKS = {"a": 1_760_000_000.0, "b": 1_760_000_003.7}  # at time.monotonic() == 0
FASTEST_REPORT = 0.004  # seconds
REQUEST_AT_SERVER, REPLY_AT_CLIENT_NODE, REPLY_AT_CLIENT = 3, 6, 7
ROUND_END = 5.4  # seconds
Place = tuple[str, str, str]


@pytest.fixture
def path(model: Cluster) -> PathCapture:
    return way(model, "default/client default/web-0 udp 53", CLIENT, SERVER)


def traffic(path: PathCapture, step: int = 0, since: float = inf, until: float = inf) -> list[ObservedPacket]:
    """Return a minute of requests and replies. A packet that is due at ``step`` between two times waits there."""
    addresses, ports = (path.packet.ip_src, path.packet.ip_dst), (40000, 53)
    packets = []
    for number in range(1, 400):
        at = number * 0.15
        for index, place in enumerate(REQUEST + REPLY):
            at = until if index == step and since <= at < until else at + 0.001
            order = 1 if index < len(REQUEST) else -1
            source, target = addresses[::order]
            source_port, target_port = ports[::order]
            key = (1000 + order * number, 0)
            packets.append(
                ObservedPacket(
                    *place, source, target, (source_port, target_port), 100, key, at, CLOCKS[place[0]] + at
                )
            )
    return sorted(packets, key=lambda packet: packet.reported_at)


def lossy_traffic(
    path: PathCapture,
    leg: Place,
    *,
    rate: float,
    share: float,
    late: Mapping[str, float],
    seed: int,
    ids: tuple[int | None, int | None] = (0, 0),
) -> list[ObservedPacket]:
    """Return requests and replies, of which ``leg`` loses a ``share``. An ID of None differs in each packet.

    The traffic begins after the round does. From the second exchange on, the nodes report ``late`` seconds late.
    """
    addresses, ports = (path.packet.ip_src, path.packet.ip_dst), (40000, path.packet.dst_port)
    random = Random(seed)
    packets = []
    for number in range(int(rate * 16)):
        at = 0.51 + number / rate
        is_lost = random.random() < share and number > 0
        for index, place in enumerate((REQUEST + REPLY)[: LEGS[leg] if is_lost else None]):
            at += 0.0002
            is_reply = index >= len(REQUEST)
            order = -1 if is_reply else 1
            source, target = addresses[::order]
            source_port, target_port = ports[::order]
            fixed = ids[is_reply]
            key = (20000 + order * (number + 1) if fixed is None else fixed, 0)
            reported_at = at + FASTEST_REPORT + (late.get(place[0], 0.0) if number else 0.0)
            time = CLOCKS[place[0]] + at
            packets.append(
                ObservedPacket(
                    *place, source, target, (source_port, target_port), 100, key, reported_at, time
                )
            )
    return sorted(packets, key=lambda packet: packet.reported_at)


def run_round(
    path: PathCapture,
    packets: list[ObservedPacket],
    stops: Mapping[str, float] | None = None,
    held: Sequence[ObservedPacket] = (),
) -> PathCapture:
    """Return the path after a round of five seconds.

    Each capture continues for its seconds in ``stops`` after a flush. The ``held`` packets are reported last.
    """
    cluster = Node({})
    nodes = mock.Mock(
        evidence=evidence.LossEvidence(cluster, DropReport(0.0), KernelDrops(cluster, path.packet.family)),
        taps=[Tap("a"), Tap("b")],
        interfaces={end.node: SimpleNamespace(points={end.interface: end}) for end in (CLIENT, SERVER)},
        unwatched={},
        counters_read_at=0.0,
    )
    capture = capture_round.CaptureRound(nodes, [path], capture_round.RoundOptions(5.0))
    recorder = capture._recorder
    recorder.listening.update(nodes.taps)
    recorder.stop.on_cancel(lambda: recorder.add(held))
    now = 0.0
    pending = list(packets)
    stops_at = dict.fromkeys(CLOCKS, inf)

    def is_captured(packet: ObservedPacket) -> bool:
        return packet.time - CLOCKS[packet.node] <= stops_at[packet.node]

    def wait(seconds: float) -> None:
        nonlocal now, pending
        now += max(seconds, 0.001)
        due = [packet for packet in pending if packet.reported_at <= now]
        pending = list(filter(is_captured, pending[len(due) :]))
        for packet in due:
            offset = recorder._clock_offsets.get(packet.node, inf)
            recorder._clock_offsets[packet.node] = min(offset, packet.reported_at - packet.time)
        recorder.add(due)
        for tap in nodes.taps:
            if now >= stops_at[tap.node] and all(packet.node != tap.node for packet in pending):
                recorder.ended.add(tap)

    def flush(*_: object) -> None:
        nonlocal pending
        for node in CLOCKS:
            stops_at[node] = min(stops_at[node], now + (stops or {}).get(node, 0.02))
        pending = list(filter(is_captured, pending))

    with (
        mock.patch.object(capture_round, "time", SimpleNamespace(monotonic=lambda: now)),
        mock.patch.object(capture_round, "tracked_endpoints", return_value={}),
        mock.patch.object(evidence, "check_subjects", return_value=CheckResult()),
        mock.patch.object(loss, "explain_span", return_value=cause("few", count=0, enough=0, line="")),
        mock.patch.object(recorder.changed, "wait", wait),
        mock.patch.multiple(recorder, capture=mock.Mock(), flush=flush),
    ):
        (captured,) = capture.run()
    return captured


def answer(path: PathCapture) -> Place | str:
    """Return the place of the loss, or else "not checked" or "green"."""
    if path.loss is None:
        return "not checked" if find_doubt(path) else "green"
    gap = Gap.of(path.loss)
    return gap.direction, path.points[gap.point].kind, path.points[gap.point].node


def new_path(model: Cluster, service: str, *, family: int = 4) -> PathCapture:
    path = way(model, f"default/client default/web-0 {service}", CLIENT, SERVER)
    if family == 6:  # the saved cluster has only IPv4
        leg = path.result.leg
        packet = replace(leg.plan.packet, ip_src="fd00:10:16::5", ip_dst="fd00:10:16::9")
        leg = replace(leg, plan=replace(leg.plan, packet=packet))
        path.result = path.result.showing(replace(path.result.path, legs=(leg,)))
    assert path.packet.family == family
    return path


def wrong_answers(leg: Place, answers: list[Place | str]) -> list[Place | str]:
    return [given for given in answers if given not in (leg, "not checked")]


def test_packets_that_only_one_node_reports_as_it_stops_are_not_lost(path: PathCapture) -> None:
    packets = traffic(path)
    reported = [packet for packet in packets if packet.reported_at < 2]
    held = [packet for packet in packets[len(reported) :] if packet.node == "b"]
    captured = run_round(path, reported, held=held)
    assert captured.sent and captured.loss is None


@pytest.mark.parametrize("step", [REQUEST_AT_SERVER, REPLY_AT_CLIENT])
@pytest.mark.parametrize("seconds", [0.3, 2.5])
def test_packets_that_arrive_after_the_round_are_not_lost(
    path: PathCapture, step: int, seconds: float
) -> None:
    captured = run_round(path, traffic(path, step, since=2.9, until=ROUND_END + seconds))
    assert captured.sent and captured.loss is None


def test_the_last_replies_are_lost_if_they_never_arrive(path: PathCapture) -> None:
    captured = run_round(path, traffic(path, REPLY_AT_CLIENT_NODE, since=2.9))
    assert captured.loss is not None
    gap = Gap.of(captured.loss)
    point = captured.points[gap.point]
    assert (gap.direction, point.kind, point.node) == ("reply", "tunnel", "b")


@pytest.mark.parametrize("late", [{}, {"a": 0.3}, {"b": 0.3}])
@pytest.mark.parametrize(("share", "expected"), [(0.25, "not checked"), (0, "green")])
def test_later_datagrams_with_the_same_id_do_not_hide_a_loss(
    path: PathCapture, share: float, expected: str, late: Mapping[str, float]
) -> None:
    packets = lossy_traffic(path, ("request", "tunnel", "a"), rate=50, share=share, late=late, seed=1)
    assert answer(run_round(path, packets)) == expected


def test_ipv6_datagrams_lost_within_a_node_are_not_blamed_on_the_tunnel_after_it(model: Cluster) -> None:
    """Equal IPv6 datagrams have one hash for each direction. The far node is late, and its capture stops first."""
    ids = (0x5A17C3E9, 0x91B2044D)
    wrong = []
    for leg, near, far in [(("request", "pod", "a"), "a", "b"), (("reply", "pod", "b"), "b", "a")]:
        for rate, share, seed in [(20, 0.4, 2), (20, 0.4, 3), (50, 0.5, 1), (50, 0.5, 2)]:
            path = new_path(model, "udp 53", family=6)
            packets = lossy_traffic(path, leg, rate=rate, share=share, late={far: 0.45}, seed=seed, ids=ids)
            wrong += wrong_answers(leg, [answer(run_round(path, packets, {near: 0.3}))])
    assert not wrong


def test_lost_replies_with_one_id_are_not_green_if_the_requests_have_their_own(model: Cluster) -> None:
    """Only the server sends ID 0, and its node reports late."""
    wrong = []
    for leg in [("reply", "tunnel", "b"), ("reply", "tunnel", "a")]:
        for seconds, stops in [(0.3, {}), (0.6, {"a": 0.4})]:
            path = new_path(model, "udp 53")
            packets = lossy_traffic(
                path, leg, rate=30, share=0.25, late={"b": seconds}, seed=2, ids=(None, 0)
            )
            wrong += wrong_answers(leg, [answer(run_round(path, packets, stops))])
    assert not wrong


def test_lost_sctp_packets_with_one_id_are_not_green(model: Cluster) -> None:
    """SCTP packets have no sequence number in their ID either, so they too are matched by their order."""
    wrong = []
    for leg in [("request", "tunnel", "a"), ("reply", "tunnel", "b")]:
        for late in [{}, {"a": 0.3}]:
            path = new_path(model, "sctp 3868")
            packets = lossy_traffic(path, leg, rate=30, share=0.25, late=late, seed=1)
            wrong += wrong_answers(leg, [answer(run_round(path, packets))])
    assert not wrong


def test_datagrams_with_one_id_that_a_service_spreads_are_not_lost(model: Cluster) -> None:
    path = replace(way(model, "default/client 10.96.0.10 udp 53", CLIENT, SERVER), endpoint="10.16.0.12:53")
    service = path.packet.ip_dst
    packets = []
    for number, packet in enumerate(traffic(path)):
        socket = number // len(REQUEST + REPLY) % 3
        server = service if packet.interface == "c" else ("10.16.0.12", "10.16.0.12", "10.16.0.13")[socket]
        if packet.target == service:
            packets.append(replace(packet, target=server, ports=(40000 + socket, 53), id=(0, 0)))
        else:
            packets.append(replace(packet, source=server, ports=(53, 40000 + socket), id=(0, 0)))
    assert answer(run_round(path, packets)) == "not checked"
