"""Decode."""

from __future__ import annotations

import ipaddress
import struct
import zlib

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.capture.pcap import (
    LINKTYPE_ETHERNET,
    LINKTYPE_LINUX_SLL,
    LINKTYPE_LINUX_SLL2,
    CapturedPacket,
)
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.ovn.packet import with_port

GENEVE_PORT = 6081
_ICMP4 = {0: "echo reply", 3: "unreachable", 5: "redirect", 8: "echo request", 11: "time exceeded"}
_ICMP6 = {
    1: "unreachable",
    2: "packet too big",
    3: "time exceeded",
    128: "echo request",
    129: "echo reply",
    133: "router solicitation",
    134: "router advertisement",
    135: "neighbour solicitation",
    136: "neighbour advertisement",
}
NEIGHBOUR = ("router", "neighbour")  # how the words for neighbour discovery begin (RFC 4861)
_FLAGS = ((0x02, "SYN"), (0x10, "ACK"), (0x01, "FIN"), (0x04, "RST"), (0x08, "PSH"), (0x20, "URG"))


class DecodedPacket(Struct, frozen=True):
    """``protocol`` is the innermost that was understood; ``source`` and ``destination`` hold ports where there are."""

    protocol: str
    source: str
    destination: str
    info: str
    vlan: int | None = None
    tunnel: str = ""  # outer header of a Geneve packet: "geneve vni 3 172.18.0.2 -> 172.18.0.3"
    size: int = 0  # of the innermost IP packet, in bytes
    # The same wherever it passes: its IP identification, and TCP or echo sequence.
    mark: tuple[int, int] = (0, 0)
    headers: int = 0  # of a TCP packet: the bytes of ``size`` that are IP and TCP headers, with their options

    def line(self) -> str:
        vlan = f"vlan {self.vlan} " if self.vlan is not None else ""
        inner = f"{vlan}{self.protocol} {self.source} > {self.destination} {self.info}".rstrip()
        return f"{self.tunnel} | {inner}" if self.tunnel else inner


class EndpointPacket(Struct, frozen=True):
    """A packet seen at an endpoint."""

    endpoint: Endpoint
    packet: CapturedPacket
    decoded: DecodedPacket


def decode(packet: CapturedPacket) -> DecodedPacket:
    """Describe a packet as far as it can be read. Raises nothing."""
    try:
        if packet.linktype == LINKTYPE_LINUX_SLL:
            return _network(_u16(packet.content, 14), packet.content[16:])
        if packet.linktype == LINKTYPE_LINUX_SLL2:
            return _network(_u16(packet.content, 0), packet.content[20:])
        if packet.linktype == LINKTYPE_ETHERNET:
            return _ethernet(packet.content)
    except _Short:
        return DecodedPacket("?", "", "", f"cut short at {len(packet.content)} bytes")
    return DecodedPacket("?", "", "", f"link type {packet.linktype}, {packet.length} bytes")


def _ethernet(content: bytes) -> DecodedPacket:
    destination = _mac(_take(content, 0, 6))
    source = _mac(_take(content, 6, 6))
    kind = _u16(content, 12)
    at = 14
    vlan = None
    while kind in (0x8100, 0x88A8):
        vlan = _u16(content, at) & 0xFFF
        kind = _u16(content, at + 2)
        at = at + 4
    decoded = _network(kind, content[at:], source, destination)
    return decoded if decoded.tunnel else replace(decoded, vlan=vlan)  # that of the inner packet


def _network(kind: int, content: bytes, source: str = "", destination: str = "") -> DecodedPacket:
    read = {0x0800: _ipv4, 0x86DD: _ipv6, 0x0806: _arp}.get(kind)
    return (
        read(content)
        if read
        else DecodedPacket(f"0x{kind:04x}", source, destination, f"{len(content)} bytes")
    )


def _arp(content: bytes) -> DecodedPacket:
    operation = _u16(content, 6)
    sha = _mac(_take(content, 8, 6))
    spa = str(ipaddress.IPv4Address(_take(content, 14, 4)))
    tpa = str(ipaddress.IPv4Address(_take(content, 24, 4)))
    info = {1: f"who has {tpa}? tell {spa} ({sha})", 2: f"{spa} is at {sha}"}.get(
        operation, f"op {operation}"
    )
    return DecodedPacket("arp", spa, tpa, info)


def _ipv4(content: bytes) -> DecodedPacket:
    head = _take(content, 0, 20)
    size = (head[0] & 15) * 4
    source = str(ipaddress.IPv4Address(head[12:16]))
    destination = str(ipaddress.IPv4Address(head[16:20]))
    offset = _u16(head, 6) & 0x1FFF
    if offset:
        return DecodedPacket("ip", source, destination, f"fragment at {offset * 8}")
    decoded = _transport(head[9], content[size:], source, destination, f"ttl {head[8]}")
    return _marked(decoded, _u16(head, 2), _u16(head, 4), content, size)


def _ipv6(content: bytes) -> DecodedPacket:
    head = _take(content, 0, 40)
    source = str(ipaddress.IPv6Address(head[8:24]))
    destination = str(ipaddress.IPv6Address(head[24:40]))
    following = head[6]
    at = 40
    while following in (0, 43, 60):  # hop-by-hop, routing, destination options
        following = _take(content, at, 2)[0]
        at = at + 8 + content[at + 1] * 8
    decoded = _transport(following, content[at:], source, destination, f"hlim {head[7]}")
    return _marked(decoded, _u16(head, 4) + 40, _identification(head, following, content[at:]), content, at)


def _identification(head: bytes, protocol: int, content: bytes) -> int:
    """Return what tells an IPv6 packet from others of its connection, as the identification of IPv4 does.

    It is made of the flow label and of what neither address translation nor segmentation changes: the acknowledgement
    and options of TCP (those of a SYN may be rewritten), length and first bytes of UDP, first bytes of an echo request.
    """
    own = head[1:4]
    if protocol == 6 and len(content) >= 20:
        own += content[8:12]
        if not content[13] & 2:
            own += content[20 : (content[12] >> 4) * 4]
    elif protocol == 17:
        own += content[4:6] + content[8:40]
    elif protocol == 58:  # of an error the flow label of the packet that it is about
        own += content[8 : 12 if content[:1] < b"\x80" else 40]
    return zlib.crc32(own)


def _marked(decoded: DecodedPacket, size: int, number: int, packet: bytes, ip_header: int) -> DecodedPacket:
    if decoded.tunnel:
        return decoded
    content = packet[ip_header:]
    # Address translation may change the identifier of an echo, which is before its sequence.
    field = {"tcp": content[4:8], "icmp": content[6:8], "icmp6": content[6:8]}.get(decoded.protocol, b"")
    sequence = int.from_bytes(field)
    if decoded.protocol == "tcp" and not number:  # as of each RST that refuses a connection
        number = int.from_bytes(content[8:12])
    headers = ip_header + (content[12] >> 4) * 4 if decoded.protocol == "tcp" else 0
    return replace(decoded, size=size, mark=(number, sequence), headers=headers)


def _transport(protocol: int, content: bytes, source: str, destination: str, life: str) -> DecodedPacket:
    if protocol in (6, 17, 132):
        name = {6: "tcp", 17: "udp", 132: "sctp"}[protocol]
        sport = _u16(content, 0)
        dport = _u16(content, 2)
        if protocol == 17 and dport == GENEVE_PORT:
            return _geneve(content[8:], source, destination)
        info = f"{max(0, len(content) - 8)} bytes {life}"
        if protocol == 6:
            _, _, offset, flags = struct.unpack("!IIBB", _take(content, 4, 10))
            named = ",".join(word for bit, word in _FLAGS if flags & bit) or "no flags"
            info = f"[{named}] {max(0, len(content) - (offset >> 4) * 4)} bytes {life}"
        ends = (with_port(source, sport), with_port(destination, dport))
        return DecodedPacket(name, *ends, info)
    if protocol in (1, 58):
        kind, code = _take(content, 0, 2)
        names = _ICMP4 if protocol == 1 else _ICMP6
        info = names.get(kind, f"type {kind}") + (f" code {code}" if code else "")
        if "echo" in info:
            info += f" id {_u16(content, 4)} seq {_u16(content, 6)}"
        elif protocol == 1 or kind < 128:  # an error: of the packet to which port
            about = content[8:]
            at = (content[8] & 15) * 4 if protocol == 1 and len(content) > 8 else 40
            if len(about) >= at + 4 and about[9 if protocol == 1 else 6] in (6, 17):
                info += f" port {_u16(about, at + 2)}"
        elif kind in (135, 136):
            info += f" {ipaddress.IPv6Address(_take(content, 8, 16))}"
        return DecodedPacket("icmp" if protocol == 1 else "icmp6", source, destination, f"{info} {life}")
    return DecodedPacket(f"ip proto {protocol}", source, destination, f"{len(content)} bytes {life}")


def _geneve(content: bytes, source: str, destination: str) -> DecodedPacket:
    head = _take(content, 0, 8)
    options = (head[0] & 0x3F) * 4
    vni = int.from_bytes(head[4:7])
    inner = _ethernet(content[8 + options :])
    tunnel = f"geneve vni {vni} {source} > {destination}"
    return replace(inner, tunnel=tunnel)


def _mac(part: bytes) -> str:
    return part.hex(":")


def _u16(content: bytes, at: int) -> int:
    return int.from_bytes(_take(content, at, 2))


def _take(content: bytes, at: int, size: int) -> bytes:
    part = content[at : at + size]
    if len(part) < size:
        raise _Short
    return part


class _Short(Exception):
    """The packet ends before its header does."""
