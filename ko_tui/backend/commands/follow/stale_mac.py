"""Detect that the physical network sends replies to the MAC address of an earlier gateway.

A router keeps that address until its ARP entry expires. The new gateway then sees the replies, but drops them.
"""

from collections.abc import Iterable

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.model import CapturePoint, PathCapture, cause
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packets.capture import CaptureEvents, CaptureRequest, run_capture
from ko_tui.backend.model.packets.decode import decode
from ko_tui.backend.model.packets.pcap import LINKTYPE_ETHERNET, CapturedPacket
from ko_tui.backend.model.packets.targets import CaptureTarget
from ko_tui.ovn.packet import split_port


def check_reply_mac(
    cluster: Cluster, path: PathCapture, outside: CapturePoint, cancel: Cancel
) -> Finding | None:
    """Capture a few Ethernet frames where a path leaves the cluster, and return a finding if their MACs differ."""
    interface = outside.interface or path.reply_interface
    if not interface or not path.egress_sources:
        return None
    server = path.packet.ip_dst
    clients = " or ".join(f"host {address}" for address in sorted(path.egress_sources))
    request = CaptureRequest((), (f"host {server} and ({clients})",), count=8, seconds=2)
    packets: list[CapturedPacket] = []
    with path.recording_unread("tcpdump", outside.node):
        target = CaptureTarget(outside.node, interface, outside.netns)
        run_capture(cluster, target, request, CaptureEvents(packets.extend), cancel)
    return compare_macs(packets, outside, interface, server)


def compare_macs(
    packets: Iterable[CapturedPacket], outside: CapturePoint, interface: str, server: str
) -> Finding | None:
    """Return a finding if replies from ``server`` go to another MAC address than the requests come from."""
    request_macs: dict[str, str] = {}  # by the client's IP address
    reply_macs: dict[str, str] = {}
    for packet in packets:
        if packet.linktype != LINKTYPE_ETHERNET:
            continue
        decoded = decode(packet)
        source, _ = split_port(decoded.source)
        destination, _ = split_port(decoded.destination)
        if source == server:
            reply_macs[destination] = packet.content[:6].hex(":")
        else:
            request_macs[source] = packet.content[6:12].hex(":")
    for address, old in reply_macs.items():
        new = request_macs.get(address, old)
        if new != old:
            key = "old_mac_of_gateway" if outside.netns else "old_mac"
            return cause(key, address=address, old=old, new=new, interface=interface, name=outside.name)
    return None
