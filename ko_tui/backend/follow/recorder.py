"""Run tcpdump on several nodes at once, and collect their packets on one timeline."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import Executor
from functools import partial
from math import inf

from msgspec.structs import replace

from ko_tui.backend.capture.decode import DecodedPacket, GeneveHeader, PacketId, decode
from ko_tui.backend.capture.pcap import LINKTYPE_LINUX_SLL2, CapturedPacket
from ko_tui.backend.capture.targets import CaptureTarget
from ko_tui.backend.capture.tcpdump import CaptureRequest, run_tcpdump, tcpdump_command
from ko_tui.backend.cluster.chassis import node_of_tunnel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.long_running import LongCommand, end_long
from ko_tui.backend.follow.model import ObservedPacket
from ko_tui.backend.follow.nodes import Tap, WatchedNodes
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.errors import KoError

MAX_PACKETS = 2000  # for each tap
_SNAPLEN = 200  # bytes: two IP headers, the tunnel's options and the transport header
# In the header of LINKTYPE_LINUX_SLL2:
_INTERFACE_INDEX = slice(4, 8)
_PACKET_TYPE = 10
_OUTGOING = 4


class PacketRecorder:
    """The captures of one round. ``changed`` guards the attributes, and is notified when they change."""

    def __init__(
        self, cluster: Cluster, nodes: WatchedNodes, capture_filter: tuple[str, ...], seconds: int
    ) -> None:
        self.changed = threading.Condition()
        self.packets: list[ObservedPacket] = []  # without ARP requests and neighbour discovery
        self.listening: set[Tap] = set()
        self.ended: set[Tap] = set()
        self.arp_node = ""  # a node that sent an ARP request to the physical network
        self.unknown_tunnel_sources: dict[str, str] = {}
        self.stop = Cancel()  # ends all captures at once
        self._cluster = cluster
        self._nodes = nodes
        self._request = CaptureRequest((), capture_filter, MAX_PACKETS, seconds, _SNAPLEN)
        self._running: list[tuple[PodRef, LongCommand]] = []
        self._clock_offsets: dict[str, float] = {}  # node -> time.monotonic() minus its clock, at most

    def capture(self, tap: Tap) -> None:
        """Run the capture of one tap to its end. If it fails, its node is added to the unwatched ones."""
        try:
            pod = self._cluster.cni(tap.node) if tap.netns else self._cluster.ovs(tap.node)
            command = tcpdump_command(CaptureTarget(pod, tap.interface, tap.netns), self._request)
            self._running.append((pod, command))
            run_tcpdump(self._cluster, pod, command, cancel=self.stop, on_packets=partial(self._receive, tap))
        except KoError as error:
            self._nodes.unwatched[tap.node] = error.what
        finally:
            with self.changed:
                self.ended.add(tap)
                self.changed.notify_all()

    def flush(self, pool: Executor) -> None:
        """Have every tcpdump exit, so that it delivers the packets that it still holds. Does not wait."""
        for pod, command in self._running:
            pool.submit(end_long, self._cluster, pod, command, self.stop)

    def add(self, packets: Sequence[ObservedPacket]) -> None:
        """Add packets that no capture sees."""
        with self.changed:
            self.packets += packets

    def packets_between(self, start: float, end: float) -> list[ObservedPacket]:
        """Return the packets that were first seen, at any point, between two values of time.monotonic()."""
        first_seen: dict[PacketId, float] = {}
        repeats = Counter[tuple[object, ...]]()
        packets = []
        for packet in self.packets:
            # UDP packets may all have the same ID. Those at one place are then distinguished by their order.
            key = (packet.node, packet.interface, packet.tunnel_to, packet.source, packet.target, packet.id)
            if repeats[key]:
                identification, sequence = packet.id
                packet = replace(packet, id=(identification + (repeats[key] << 32), sequence))
            # A busy node reports packets late, so its own timestamps are used.
            seen_at = packet.time + self._clock_offsets[packet.node] if packet.time else packet.reported_at
            repeats[key] += seen_at >= start
            first_seen[packet.id] = min(seen_at, first_seen.get(packet.id, inf))
            packets.append(packet)
        return [packet for packet in packets if start <= first_seen[packet.id] <= end]

    def _receive(self, tap: Tap, packets: Sequence[CapturedPacket]) -> None:
        with self.changed:
            self.listening.add(tap)
            for captured in packets:
                decoded = decode(captured)
                packet = self._observe(tap, captured, decoded)
                if decoded.is_arp_request:
                    is_physical = packet.interface not in self._nodes.interfaces[tap.node].points
                    if is_physical and captured.content[_PACKET_TYPE] == _OUTGOING:
                        self.arp_node = tap.node
                elif not (decoded.icmp and decoded.icmp.is_neighbour_discovery):
                    self.packets.append(packet)
            self.changed.notify_all()

    def _observe(self, tap: Tap, captured: CapturedPacket, decoded: DecodedPacket) -> ObservedPacket:
        interface = tap.interface
        if captured.linktype == LINKTYPE_LINUX_SLL2:
            link = self._nodes.interfaces[tap.node].links.get(
                int.from_bytes(captured.content[_INTERFACE_INDEX])
            )
            interface = link.name if link else ""
        tunnel_to = self._tunnel_target(tap.node, decoded.tunnel) if decoded.tunnel else ""
        now = time.monotonic()
        self._clock_offsets[tap.node] = min(now - captured.time, self._clock_offsets.get(tap.node, inf))
        return ObservedPacket.from_decoded(
            decoded, tap.node, interface, reported_at=now, time=captured.time, tunnel_to=tunnel_to
        )

    def _tunnel_target(self, node: str, tunnel: GeneveHeader) -> str:
        """Return the node, or else the address, that a tunnel packet goes to. Note a source that is not a node."""
        target = node_of_tunnel(self._cluster, tunnel.destination) or tunnel.destination
        if target == node and not node_of_tunnel(self._cluster, tunnel.source):
            self.unknown_tunnel_sources[node] = tunnel.source
        return target
