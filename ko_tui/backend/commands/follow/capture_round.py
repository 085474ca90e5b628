"""One round of captures: start them, wait for enough packets, count them, and look for a loss."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from math import inf

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.commands.follow.arrival import needs_more_packets
from ko_tui.backend.commands.follow.capture_filter import capture_filter
from ko_tui.backend.commands.follow.conntrack import tracked_endpoints
from ko_tui.backend.commands.follow.counts import count_packets, has_unmatched_packets
from ko_tui.backend.commands.follow.kernel_drops import MAX_RETRANSMISSIONS
from ko_tui.backend.commands.follow.loss import find_loss
from ko_tui.backend.commands.follow.model import ENOUGH, PathCapture
from ko_tui.backend.commands.follow.nodes import Tap, WatchedNodes
from ko_tui.backend.commands.follow.probe import ProbePackets, first_probe_port, send_probe
from ko_tui.backend.commands.follow.recorder import PacketRecorder
from ko_tui.backend.commands.follow.sampling import SampleRate, choose_sample_rate
from ko_tui.backend.commands.follow.segments import directions, is_full_speed, is_stalled, missing_packets
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.backend.model.packets.decode import RST
from ko_tui.texts.i18n import plural, tr

DEFAULT_SECONDS = 60.0  # to wait for enough packets
IDLE_SECONDS = 10.0  # to wait for the first packet
READY_SECONDS = 15.0  # for all captures to start, or to end
LATE_SECONDS = 0.5  # for a node to report a packet; four times as long if it is busy
LOSS_SECONDS = 3.0  # after which a packet counts as lost, and no longer as slow (the threshold of RFC 7680)
_TRANSIT_SECONDS = 0.4  # for a packet to reach the next point
_RETRANSMIT_SECONDS = 2.5  # for a client to retransmit its first packet
_STALL_SECONDS = 2.5  # for a retransmission to end a stall, and for its arrival to be reported
_SPARE_PACKETS = 2  # a better estimate of a node's clock can move the first packets before the start


class RoundOptions(Struct, frozen=True):
    """How long a round lasts, and where it reports progress. ``on_counts`` gets the counts whenever they change."""

    seconds: float | None = None  # None: until there are enough packets
    on_text: OnText = quiet
    on_counts: Callable[[Sequence[PathCapture]], None] = quiet
    connect: Callable[[], None] | None = None  # makes real connections; the round ends when it returns


class CaptureRound:
    """Captures the packets of ``paths`` once, and updates the paths.

    It sends ``probe_packets`` packets itself; with 0 it waits for real ones. ``rate`` samples the packets.
    """

    def __init__(
        self,
        nodes: WatchedNodes,
        paths: Sequence[PathCapture],
        options: RoundOptions,
        *,
        probe_packets: int = 0,
        rate: SampleRate | None = None,
    ) -> None:
        self.rate = rate
        self.next_rate: SampleRate | None = None  # set if the captures overflowed, and a lower rate exists
        self._cluster = nodes.evidence.cluster
        self._cancel = nodes.evidence.cancel
        self._nodes = nodes
        self._paths = paths
        self._options = options
        self._seconds = options.seconds or DEFAULT_SECONDS
        self._probe = ProbePackets(probe_packets, first_probe_port(time.time()) if probe_packets else 0)
        words = capture_filter(paths, self._probe.first_port, rate)
        self._recorder = PacketRecorder(self._cluster, nodes, words, int(self._seconds) + 20)
        # Packets count if they are first seen in this period of time.monotonic().
        self._start = inf
        self._end = inf
        self._stalled_since = inf
        self._overflowed = False
        self._counted: int | None = None  # how many of the recorder's packets were last counted

    def run(self) -> list[PathCapture]:
        """Return the paths that had packets, or else the first one, each with its loss. Raises ClusterError."""
        recorder = self._recorder
        self._cancel.on_cancel(recorder.stop.cancel)
        with ThreadPoolExecutor(len(self._nodes.taps) * 2, thread_name_prefix="ko-follow") as pool:
            captures = [pool.submit(recorder.capture, tap) for tap in self._nodes.taps]
            try:
                self._record(pool)
            finally:
                recorder.stop.cancel()
            for capture in captures:
                capture.result()
        # The captures stop at different times, so a packet that arrives meanwhile can seem to be lost.
        recorder.packets = recorder.packets[: self._counted]
        if self._overflowed:
            self.next_rate = choose_sample_rate(recorder.packets, self.rate)
        plan = self._paths[0].result.plan
        with self._nodes.evidence.stacks.reading(plan.source.node):
            endpoints = tracked_endpoints(self._cluster, plan)
            for path in self._paths:
                path.endpoint_by_client_port = endpoints
        self._count(self._end)
        return self._evaluate([path for path in self._paths if path.sent] or [self._paths[0]])

    def _record(self, pool: Executor) -> None:
        recorder = self._recorder
        # A node that is slow to start its capture is busy, and reports packets late too.
        startup_seconds = self._wait_for_all_taps(recorder.listening)
        delay = min(max(startup_seconds - LATE_SECONDS, 0), LATE_SECONDS * 6)
        # Packets that are already under way would seem to be missing at the first point.
        self._wait(lambda: self._probe.count > 0, _TRANSIT_SECONDS)
        self._start = time.monotonic()
        if self._probe.count:
            self._send_probe(delay)
        elif self._options.connect:
            self._options.connect()
            self._wait(lambda: False, _TRANSIT_SECONDS + delay)
        else:
            self._wait_for_traffic()
        self._end = time.monotonic()
        grace_seconds = LATE_SECONDS * (4 if self.rate else 1) + delay
        self._wait(lambda: not any(map(has_unmatched_packets, self._paths)), grace_seconds)
        reached_limit = self._has_reached_limit()
        if not self._options.connect:  # which has waited for its own timeout
            self._wait(self._has_none_under_way, LOSS_SECONDS - grace_seconds, self._end)
        if any(has_unmatched_packets(path) or not path.replies[0] for path in self._paths):
            recorder.flush(pool)
            self._wait_for_all_taps(recorder.ended)
        self._overflowed = (reached_limit or recorder.has_dropped) and not self._cancel.cancelled

    def _has_none_under_way(self) -> bool:
        """Return whether the last packet in each direction has arrived, or can no longer be captured."""
        return self._cannot_continue() or not any(
            next(reversed(list(sent)), None) in missing_packets(path, sent, received)
            for path in self._paths
            for sent, received in directions(path)
        )

    def _send_probe(self, delay: float) -> None:
        """Send the probe and wait for its replies, ``delay`` seconds longer than usual."""
        if self._cancel.cancelled:
            return
        source = self._paths[0].points[0]
        self._options.on_text(tr("sending packets as {source}", source=source.name))
        mtu = self._nodes.interfaces[source.node].mtu(source.interface)
        send_probe(self._cluster, self._paths[0], self._probe, mtu, self._recorder.add)
        self._wait(
            lambda: sum(len(path.replies[0]) for path in self._paths) >= self._probe.count,
            _TRANSIT_SECONDS * 3 + delay,
        )

    def _wait_for_traffic(self) -> None:
        nodes = plural(len(self._nodes.interfaces), "1 node", "{count} nodes")
        self._options.on_text(tr("watching {nodes} for {seconds:g} s", nodes=nodes, seconds=self._seconds))
        self._wait(lambda: self._cannot_continue() or self._has_seen_enough(), self._seconds)

    def _cannot_continue(self) -> bool:
        """Return whether a capture is full, or all have ended. One that has failed does not stop the others."""
        return self._has_reached_limit() or self._recorder.ended.issuperset(self._nodes.taps)

    def _has_reached_limit(self) -> bool:
        return any(tap.node not in self._nodes.unwatched for tap in self._recorder.ended.copy())

    def _has_seen_enough(self) -> bool:
        elapsed = time.monotonic() - self._start
        counts = [max(len(path.sent), len(path.replies[0])) for path in self._paths]
        if not any(counts):
            return elapsed > (self._options.seconds or IDLE_SECONDS)
        if self._stays_stalled():
            return True
        if elapsed < _RETRANSMIT_SECONDS and any(map(_is_connecting, self._paths)):
            return False
        if elapsed < IDLE_SECONDS and any(
            needs_more_packets(path, self._recorder.packets) for path in self._paths
        ):
            return False
        # At first every endpoint of a Service needs enough packets; later their total will do.
        return (sum(counts) if elapsed > IDLE_SECONDS / 2 else min(counts)) >= ENOUGH + _SPARE_PACKETS

    def _stays_stalled(self) -> bool:
        """Return whether a stall has lasted. Random loss causes short ones, as does a packet that is under way."""
        now = time.monotonic()
        self._stalled_since = min(self._stalled_since, now) if any(map(is_stalled, self._paths)) else inf
        return now - self._stalled_since >= _STALL_SECONDS

    def _wait(self, is_done: Callable[[], bool], seconds: float, end: float = inf) -> None:
        """Count and report the packets sent before ``end``, until ``is_done``, the timeout, or cancellation."""
        deadline = time.monotonic() + seconds
        recorder = self._recorder
        self._counted = None
        with recorder.changed:
            while True:
                if self._counted != len(recorder.packets):
                    self._counted = len(recorder.packets)
                    self._count(end)
                    shown = (path for path in self._paths if path.sent or path is self._paths[0])
                    self._options.on_counts([replace(path) for path in shown])
                remaining = deadline - time.monotonic()
                if is_done() or self._cancel.cancelled or remaining <= 0:
                    return
                recorder.changed.wait(min(remaining, 0.1))

    def _wait_for_all_taps(self, ready: set[Tap]) -> float:
        """Wait until every tap is in ``ready`` or has ended, and return the seconds. Late nodes become unwatched."""
        started = time.monotonic()

        def pending() -> set[Tap]:
            return set(self._nodes.taps) - ready - self._recorder.ended

        self._wait(lambda: not pending(), READY_SECONDS)
        if not self._cancel.cancelled:
            for tap in pending():
                reason = tr("tcpdump did not respond within {seconds:g} s", seconds=READY_SECONDS)
                self._nodes.unwatched[tap.node] = reason
        return time.monotonic() - started

    def _count(self, end: float) -> None:
        packets = self._recorder.packets_between(self._start, end)
        if self._probe.count:  # the source's kernel resets the connections that it did not open
            packets = [packet for packet in packets if packet.tcp_flags != RST]
        failed = set(self._nodes.unwatched) - {packet.node for packet in packets}
        points = {
            node: interfaces.points
            for node, interfaces in self._nodes.interfaces.items()
            if node not in failed
        }
        for path in self._paths:
            count_packets(path, packets, points, include_unassigned=path is self._paths[0])

    def _evaluate(self, paths: list[PathCapture]) -> list[PathCapture]:
        """Complete the paths with the facts of this round, and find their losses."""
        recorder = self._recorder
        evidence = self._nodes.evidence
        seconds = self._end - self._start
        if not self._probe.count:  # the counters also grew before and after the round
            one_in = self.rate.one_in if self.rate else 1
            counted_seconds = time.monotonic() - self._nodes.counters_read_at
            evidence.kernels.max_drops_per_loss = MAX_RETRANSMISSIONS * one_in * counted_seconds / seconds
        self._paths[0].arp_node = recorder.arp_node or self._paths[0].arp_node
        for path in self._paths:
            path.unknown_tunnel_sources |= recorder.unknown_tunnel_sources
            path.nodes_with_foreign_frames |= recorder.nodes_with_foreign_frames
        for path in paths:
            path.other_endpoint_packets = sum(len(other.sent) for other in paths if other is not path)
            # Sampling means that an earlier round overflowed, even if no packet was sampled.
            path.capture_overflow = self._overflowed or self.rate is not None
            path.seconds = seconds
            path.probe_packets = self._probe.count
            path.unwatched = self._nodes.unwatched
            path.is_full_speed = is_full_speed(path, recorder.packets)
            is_incomplete = self._cancel.cancelled or self.next_rate or recorder.has_dropped
            path.loss = None if is_incomplete else find_loss(path, evidence)
        return paths


def _is_connecting(path: PathCapture) -> bool:
    """Return whether requests were sent, and the connection is neither established nor refused yet."""
    return bool(path.sent) and not (path.replies[0] and (path.past_syn or path.refused))
