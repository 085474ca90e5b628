"""A packet as the bytes of an Ethernet frame (RFC 791, 792, 768, 4443, 8200, 9293)."""

from __future__ import annotations

import ipaddress
import struct

from ko_tui.ovn.packet import Packet, Protocol

_DONT_FRAGMENT = 0x4000


def frame(packet: Packet, *, size: int = 0, number: int = 1) -> bytes:
    """Return an ICMP echo request, TCP or UDP packet as bytes. Raises ValueError for another protocol.

    ``size``: the length of its IP packet, filled up with zeros; 0 is the shortest. ``number``: its IP identification
    or IPv6 flow label, and the sequence number of an echo request. It may not be fragmented.
    """
    source, target = (ipaddress.ip_address(text).packed for text in (packet.ip_src, packet.ip_dst))
    header = 20 if packet.family == 4 else 40
    if packet.protocol is Protocol.ICMP:
        kind, at = (1, 2) if packet.family == 4 else (58, 2)
        upper = struct.pack("!BBHHH", packet.echo_type, packet.icmp_code, 0, packet.src_port or 1, number)
    elif packet.protocol is Protocol.TCP:
        kind = 6
        at = 16
        flags = 5 << 12 | packet.tcp_flags
        upper = struct.pack("!HHIIHHHH", packet.src_port, packet.dst_port, number, 0, flags, 65535, 0, 0)
    elif packet.protocol is Protocol.UDP:
        kind = 17
        at = 6
        length = max(size - header, 8)
        upper = struct.pack("!HHHH", packet.src_port, packet.dst_port, length, 0)
    else:
        raise ValueError(f"{packet.protocol} is not sent")
    upper = upper.ljust(size - header, b"\0")
    pseudo = b"" if kind == 1 else source + target + struct.pack("!II", len(upper), kind)
    checksum = _checksum(pseudo + upper) or 0xFFFF
    upper = upper[:at] + struct.pack("!H", checksum) + upper[at + 2 :]
    if packet.family == 4:
        words = (0x45, 0, header + len(upper), number, _DONT_FRAGMENT, packet.ttl, kind, 0)
        ip = struct.pack("!BBHHHBBH", *words) + source + target
        ip = ip[:10] + struct.pack("!H", _checksum(ip)) + ip[12:]
    else:
        ip = struct.pack("!IHBB", 6 << 28 | number, len(upper), kind, packet.ttl) + source + target
    ethernet = bytes.fromhex(f"{packet.eth_dst}{packet.eth_src}".replace(":", ""))
    return ethernet + struct.pack("!H", 0x0800 if packet.family == 4 else 0x86DD) + ip + upper


def _checksum(content: bytes) -> int:
    """Return the Internet checksum (RFC 1071)."""
    content += b"\0" * (len(content) % 2)
    total: int = sum(struct.unpack(f"!{len(content) // 2}H", content))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF
