"""Run tcpdump on several nodes at once, and collect their packets on one timeline."""

import threading
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import Executor
from functools import partial
from math import inf

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.long_running import LongCommand, end_long
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.backend.commands.follow.byte_ranges import with_pieces
from ko_tui.backend.commands.follow.model import ObservedPacket
from ko_tui.backend.commands.follow.nodes import Tap, WatchedNodes
from ko_tui.backend.model.facts.chassis import node_of_tunnel
from ko_tui.backend.model.packets.capture import CaptureEvents, CaptureRequest, run_capture
from ko_tui.backend.model.packets.decode import DecodedPacket, GeneveHeader, PacketId, decode
from ko_tui.backend.model.packets.pcap import LINKTYPE_LINUX_SLL2, CapturedPacket
from ko_tui.backend.model.packets.targets import CaptureTarget
from ko_tui.errors import KoError

MAX_PACKETS = 2000  # for each tap
_SNAPLEN = 200  # bytes: two IP headers, the tunnel's options and the transport header
# In the header of LINKTYPE_LINUX_SLL2:
_INTERFACE_INDEX = slice(4, 8)
_PACKET_TYPE = 10
_OTHER_HOST = 3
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
        self.nodes_with_foreign_frames: set[str] = set()
        self.has_dropped = False  # a tcpdump was too slow, and missed packets
        self.stop = Cancel()  # ends all captures at once
        self._cluster = cluster
        self._nodes = nodes
        self._request = CaptureRequest((), capture_filter, MAX_PACKETS, seconds, _SNAPLEN)
        self._running: dict[Tap, tuple[PodRef, LongCommand]] = {}
        self._clock_offsets: dict[str, float] = {}  # node -> time.monotonic() minus its clock, at most

    def capture(self, tap: Tap) -> None:
        """Run the capture of one tap to its end. If it fails, its node is added to the unwatched ones."""
        target = CaptureTarget(tap.node, tap.interface, tap.netns)
        events = CaptureEvents(partial(self._receive, tap), partial(self._start, tap))
        try:
            if run_capture(self._cluster, target, self._request, events, self.stop):
                self.has_dropped = True
        except KoError as error:
            self._nodes.unwatched[tap.node] = error.what
        finally:
            with self.changed:
                self.ended.add(tap)
                self.changed.notify_all()

    def flush(self, pool: Executor) -> None:
        """Have every tcpdump exit, so that it delivers the packets that it still holds. Does not wait."""
        for pod, command in list(self._running.values()):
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
            # A busy node reports packets late, so its own timestamps are used.
            seen_at = packet.time + self._clock_offsets[packet.node] if packet.time else packet.reported_at
            # UDP and SCTP packets may all have the same ID. Those at one place are then distinguished by their order.
            key = (packet.place, packet.id)
            if repeats[key]:
                identification, sequence = packet.id
                packet = replace(
                    packet, id=(identification + (repeats[key] << 32), sequence), is_late_repeat=seen_at > end
                )
            repeats[key] += seen_at >= start
            first_seen[packet.id] = min(seen_at, first_seen.get(packet.id, inf))
            packets.append(packet)
        selected = with_pieces({key for key, seen in first_seen.items() if start <= seen <= end}, packets)
        return [packet for packet in packets if packet.id in selected]

    def _start(self, tap: Tap, pod: PodRef, command: LongCommand) -> None:
        self._running[tap] = (pod, command)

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
                elif self._is_for_other_host(packet, captured):
                    if packet.tunnel_to == tap.node:
                        self.nodes_with_foreign_frames.add(tap.node)
                elif not (decoded.icmp and decoded.icmp.is_neighbour_discovery):
                    self.packets.append(packet)
            self.changed.notify_all()

    def _is_for_other_host(self, packet: ObservedPacket, captured: CapturedPacket) -> bool:
        """Return whether the kernel ignores a tunnel packet for its destination MAC.

        A bridge shows its own frames once more. The userspace datapath takes them from the NIC itself.
        """
        is_for_kernel = packet.tunnel_to and self._nodes.interfaces[packet.node].tunnel_device
        return bool(is_for_kernel) and _packet_type(captured) == _OTHER_HOST

    def _observe(self, tap: Tap, captured: CapturedPacket, decoded: DecodedPacket) -> ObservedPacket:
        interface = tap.interface
        if captured.linktype == LINKTYPE_LINUX_SLL2:
            link = self._nodes.interfaces[tap.node].links.get(
                int.from_bytes(captured.content[_INTERFACE_INDEX])
            )
            interface = link.name if link else ""
        is_outgoing = _packet_type(captured) == _OUTGOING
        tunnel_to = self._tunnel_target(tap.node, decoded.tunnel, is_outgoing) if decoded.tunnel else ""
        now = time.monotonic()
        self._clock_offsets[tap.node] = min(now - captured.time, self._clock_offsets.get(tap.node, inf))
        packet = ObservedPacket.from_decoded(
            decoded, tap.node, interface, reported_at=now, time=captured.time, tunnel_to=tunnel_to
        )
        point = self._nodes.interfaces[tap.node].points.get(interface)
        return replace(packet, enters_tunnel=True) if is_outgoing and point and point.is_of_tunnel else packet

    def _tunnel_target(self, node: str, tunnel: GeneveHeader, is_outgoing: bool) -> str:
        """Return the node, or else the address, that a tunnel packet goes to. Note a source that is not a node."""
        # Behind a one-to-one NAT, packets arrive for another address than the node's tunnel address.
        is_received = not is_outgoing and self._nodes.interfaces[node].tunnel_device
        target = node_of_tunnel(self._cluster, tunnel.destination) or (
            node if is_received else tunnel.destination
        )
        if target == node and not node_of_tunnel(self._cluster, tunnel.source):
            self.unknown_tunnel_sources[node] = tunnel.source
        return target


def _packet_type(captured: CapturedPacket) -> int | None:
    """Return whom a frame is for, as in packet(7); None for a link type without that field."""
    return captured.content[_PACKET_TYPE] if captured.linktype == LINKTYPE_LINUX_SLL2 else None
