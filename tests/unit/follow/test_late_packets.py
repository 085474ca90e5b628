"""Whole rounds of ``follow`` with a simulated clock and tcpdump: a late packet is not a lost one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from math import inf
from types import SimpleNamespace
from unittest import mock

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow import capture_round, evidence
from ko_tui.backend.commands.follow.arrival import find_doubt
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import Gap, ObservedPacket, PathCapture
from ko_tui.backend.commands.follow.nodes import Tap
from ko_tui.backend.model.checks import CheckResult
from tests.support.followed_paths import CLIENT, SERVER, Node, way
from tests.support.saved import open_model

# The places that a request and then its reply pass: node, interface, and the far end of the tunnel.
REQUEST = [("a", "c", ""), ("a", "eth0", "b"), ("b", "eth0", "b"), ("b", "w", "")]
REPLY = [("b", "w", ""), ("b", "eth0", "a"), ("a", "eth0", "a"), ("a", "c", "")]
REQUEST_AT_SERVER, REPLY_AT_CLIENT_NODE, REPLY_AT_CLIENT = 3, 6, 7
ROUND_END = 5.4  # seconds


@pytest.fixture(scope="module")
def session() -> Iterator[Cluster]:
    with closing(open_model()) as opened:
        yield opened


@pytest.fixture
def path(session: Cluster) -> PathCapture:
    return way(session, "default/client default/web-0 udp 53", CLIENT, SERVER)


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
            packets.append(ObservedPacket(*place, source, target, (source_port, target_port), 100, key, at))
    return sorted(packets, key=lambda packet: packet.reported_at)


def run_round(
    path: PathCapture, packets: Sequence[ObservedPacket], held: Sequence[ObservedPacket] = ()
) -> PathCapture:
    """Return the path after a round of five seconds. The ``held`` packets are reported as the captures stop."""
    cluster = Node({})
    nodes = mock.Mock(
        evidence=evidence.LossEvidence(cluster, DropReport(0.0), KernelDrops(cluster)),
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

    def wait(seconds: float) -> None:
        nonlocal now
        start, now = now, now + max(seconds, 0.001)
        recorder.add([packet for packet in packets if start < packet.reported_at <= now])

    with (
        mock.patch.object(capture_round, "time", SimpleNamespace(monotonic=lambda: now)),
        mock.patch.object(capture_round, "tracked_endpoints", return_value={}),
        mock.patch.object(evidence, "check_subjects", return_value=CheckResult()),
        mock.patch.object(recorder.changed, "wait", wait),
        mock.patch.multiple(recorder, capture=mock.Mock(), flush=lambda _: recorder.ended.update(nodes.taps)),
    ):
        (captured,) = capture.run()
    return captured


def test_packets_that_only_one_node_reports_as_it_stops_are_not_lost(path: PathCapture) -> None:
    packets = traffic(path)
    reported = [packet for packet in packets if packet.reported_at < 2]
    held = [packet for packet in packets[len(reported) :] if packet.node == "b"]
    captured = run_round(path, reported, held)
    assert captured.sent and captured.loss is None


@pytest.mark.parametrize("step", [REQUEST_AT_SERVER, REPLY_AT_CLIENT])
def test_packets_that_arrive_just_after_the_round_are_not_lost(path: PathCapture, step: int) -> None:
    captured = run_round(path, traffic(path, step, since=2.9, until=ROUND_END + 0.3))
    assert captured.sent and captured.loss is None


@pytest.mark.parametrize(("loses_one_in", "expected"), [(4, "follow.same_id"), (0, None)])
def test_later_datagrams_with_the_same_id_do_not_hide_a_loss(
    path: PathCapture, loses_one_in: int, expected: str | None
) -> None:
    def is_seen(packet: ObservedPacket) -> bool:
        is_leaving = packet.node == "a" and packet.source == path.packet.ip_src
        return is_leaving or not loses_one_in or packet.id[0] % loses_one_in != 0

    seen = filter(is_seen, traffic(path))
    packets = [replace(packet, id=(0, 0), reported_at=packet.reported_at / 8) for packet in seen]
    captured = run_round(path, packets)
    doubt = find_doubt(captured)
    assert (captured.loss, doubt and doubt.key) == (None, expected)


def test_the_last_replies_are_lost_if_they_never_arrive(path: PathCapture) -> None:
    captured = run_round(path, traffic(path, REPLY_AT_CLIENT_NODE, since=2.9))
    assert captured.loss is not None
    gap = Gap.of(captured.loss)
    point = captured.points[gap.point]
    assert (gap.direction, point.kind, point.node) == ("reply", "tunnel", "b")
