"""A packet as the bytes of an Ethernet frame (RFC 791, 792, 768, 4443, 8200, 9293)."""

import ipaddress
import socket
import struct

from ko_tui.ovn.packet import Packet, Protocol

_DONT_FRAGMENT = 0x4000


def frame(packet: Packet, *, size: int = 0, number: int = 1) -> bytes:
    """Return an ICMP echo request, TCP or UDP packet as bytes. Raises ValueError for another protocol.

    ``size``: the length of its IP packet, filled up with zeros; 0 is the shortest. ``number``: its IP identification
    or IPv6 flow label, and the sequence number of an echo request. It may not be fragmented.
    """
    source, target = (ipaddress.ip_address(text).packed for text in (packet.ip_src, packet.ip_dst))
    header_size = 20 if packet.family == 4 else 40
    protocol, segment, checksum_offset = _transport_header(packet, size - header_size, number)
    segment = segment.ljust(size - header_size, b"\0")
    # ICMP for IPv4 is the only protocol whose checksum has no pseudo-header.
    pseudo_header = (
        b""
        if protocol == socket.IPPROTO_ICMP
        else source + target + struct.pack("!II", len(segment), protocol)
    )
    segment = _with_checksum(segment, checksum_offset, _checksum(pseudo_header + segment) or 0xFFFF)
    if packet.family == 4:
        fields = (0x45, 0, header_size + len(segment), number, _DONT_FRAGMENT, packet.ttl, protocol, 0)
        ip_header = struct.pack("!BBHHHBBH", *fields) + source + target
        ip_header = _with_checksum(ip_header, 10, _checksum(ip_header))
    else:
        ip_header = (
            struct.pack("!IHBB", 6 << 28 | number, len(segment), protocol, packet.ttl) + source + target
        )
    macs = bytes.fromhex(f"{packet.eth_dst}{packet.eth_src}".replace(":", ""))
    return macs + struct.pack("!H", 0x0800 if packet.family == 4 else 0x86DD) + ip_header + segment


def _transport_header(packet: Packet, length: int, number: int) -> tuple[int, bytes, int]:
    """Return the IP protocol number, the header with a checksum of 0, and the offset of that checksum."""
    if packet.protocol is Protocol.ICMP:
        header = struct.pack(
            "!BBHHH", packet.effective_icmp_type, packet.icmp_code, 0, packet.src_port or 1, number
        )
        return socket.IPPROTO_ICMP if packet.family == 4 else socket.IPPROTO_ICMPV6, header, 2
    if packet.protocol is Protocol.TCP:
        flags = 5 << 12 | packet.tcp_flags  # with a header length of five words
        return (
            socket.IPPROTO_TCP,
            struct.pack("!HHIIHHHH", packet.src_port, packet.dst_port, number, 0, flags, 65535, 0, 0),
            16,
        )
    if packet.protocol is Protocol.UDP:
        return (
            socket.IPPROTO_UDP,
            struct.pack("!HHHH", packet.src_port, packet.dst_port, max(length, 8), 0),
            6,
        )
    raise ValueError(f"{packet.protocol} is not sent")


def _with_checksum(header: bytes, offset: int, checksum: int) -> bytes:
    return header[:offset] + struct.pack("!H", checksum) + header[offset + 2 :]


def _checksum(content: bytes) -> int:
    """Return the Internet checksum (RFC 1071)."""
    content += b"\0" * (len(content) % 2)
    total: int = sum(struct.unpack(f"!{len(content) // 2}H", content))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF
