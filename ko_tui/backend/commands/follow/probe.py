"""Inject packets into the source node's Open vSwitch, as if the source pod had sent them."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.commands.follow.model import ENOUGH, ObservedPacket, PathCapture
from ko_tui.backend.model.facts.switch_ports import BRIDGE, switch_ports
from ko_tui.backend.model.packets.decode import decode
from ko_tui.backend.model.packets.pcap import LINKTYPE_ETHERNET, CapturedPacket
from ko_tui.ovn.frame import frame

_SMALL_PACKETS = ENOUGH - 5  # the others have the size of the MTU


class ProbePackets(Struct, frozen=True):
    """The packets of a probe. Each has its own source port, since closed connections stay tracked for minutes."""

    count: int
    first_port: int


def first_probe_port(now: float) -> int:
    """Return the first source port of a probe at a Unix time. Probes within five minutes get different ports."""
    return 32768 + int(now * 3) % 930 * ENOUGH


def send_probe(
    cluster: Cluster,
    path: PathCapture,
    probe: ProbePackets,
    mtu: int,
    on_sent: Callable[[Sequence[ObservedPacket]], None],
) -> None:
    """Send the packets at the first point of a path, whose interface has the ``mtu``. Raises ClusterError.

    No capture sees them there, so ``on_sent`` gets them instead. It is called from several threads.
    """
    source = path.points[0]
    port = next(port for port in switch_ports(cluster, source.node).ports if port.name == source.interface)
    packet_out = ("ovs-ofctl", "--timeout=10", "packet-out", BRIDGE, str(port.number), "resubmit(,0)")

    def build(index: int) -> bytes:
        source_port = probe.first_port + index
        size = 0 if index < _SMALL_PACKETS else mtu
        return frame(replace(path.packet, src_port=source_port), size=size, number=source_port)

    def observe(content: bytes) -> ObservedPacket:
        decoded = decode(CapturedPacket(0.0, len(content), content, LINKTYPE_ETHERNET))
        return ObservedPacket.from_decoded(
            decoded, source.node, source.interface, reported_at=time.monotonic()
        )

    def send(batch: Sequence[bytes]) -> None:
        argv = (*packet_out, *map(bytes.hex, batch))
        require_success(cluster.run(cluster.ovs(source.node), argv, timeout=15, writes=True))
        on_sent([observe(content) for content in batch])

    frames = [build(index) for index in range(probe.count)]
    # The length of an exec request is limited, so each large packet is sent by itself.
    batches = [frames[:_SMALL_PACKETS], *([large] for large in frames[_SMALL_PACKETS:])]
    with ThreadPoolExecutor(8, thread_name_prefix="ko-probe") as pool:
        list(pool.map(send, batches))
