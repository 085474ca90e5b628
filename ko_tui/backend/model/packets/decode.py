"""Decode the headers of a captured packet.

Formats: RFC 791 (IPv4), 8200 (IPv6), 9293 (TCP), 768 (UDP), 792 and 4443 (ICMP), 826 (ARP), 8926 (Geneve) and
IEEE 802.1Q. An unknown protocol is named by its number. Descriptions use tcpdump's vocabulary and are not translated.
"""

import zlib
from ipaddress import IPv4Address, IPv6Address

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.packets.pcap import (
    LINKTYPE_ETHERNET,
    LINKTYPE_LINUX_SLL,
    LINKTYPE_LINUX_SLL2,
    CapturedPacket,
)
from ko_tui.ovn.packet import with_port

GENEVE_PORT = 6081
SYN = 0x02
ACK = 0x10
RST = 0x04
_TCP_FLAGS = {SYN: "SYN", ACK: "ACK", 0x01: "FIN", RST: "RST", 0x08: "PSH", 0x20: "URG"}

# IP protocol numbers
_ICMP = 1
_TCP = 6
_UDP = 17
_ICMP6 = 58
_SCTP = 132
_IPV6_EXTENSIONS = (0, 43, 60)  # hop-by-hop options, routing, destination options

_IPV6_HEADER_BYTES = 40
_MIN_UDP_GSO_BYTES = 1024  # offloads change the length of larger datagrams, such as those of QUIC
_VLAN_ETHERTYPES = (0x8100, 0x88A8)
_ICMP_TYPES = {
    4: {0: "echo reply", 3: "unreachable", 5: "redirect", 8: "echo request", 11: "time exceeded"},
    6: {
        1: "unreachable",
        2: "packet too big",
        3: "time exceeded",
        128: "echo request",
        129: "echo reply",
        133: "router solicitation",
        134: "router advertisement",
        135: "neighbour solicitation",
        136: "neighbour advertisement",
    },
}

PacketId = tuple[int, int]
"""The IP identification and the TCP or echo sequence number of a packet. NAT changes neither."""


class IcmpHeader(Struct, frozen=True):
    """The header of an ICMP message. ``family`` is 4 or 6."""

    family: int
    type: int
    code: int = 0
    echo_id: int | None = None
    quoted_port: int | None = None  # of an error: the destination port of the packet that caused it

    @property
    def is_echo_request(self) -> bool:
        return (self.family, self.type) in ((4, 8), (6, 128))

    @property
    def is_echo_reply(self) -> bool:
        return (self.family, self.type) in ((4, 0), (6, 129))

    @property
    def is_unreachable(self) -> bool:
        return (self.family, self.type) in ((4, 3), (6, 1))

    @property
    def is_fragmentation_needed(self) -> bool:
        return (self.family, self.type, self.code) == (4, 3, 4)

    @property
    def is_neighbour_discovery(self) -> bool:
        """Whether it is a router or neighbour solicitation or advertisement (RFC 4861)."""
        return self.family == 6 and 133 <= self.type <= 136


class DecodedPacket(Struct, frozen=True):
    """The headers of a packet. Of a Geneve packet, all fields but ``tunnel`` describe the inner packet."""

    protocol: str  # the innermost one that was decoded
    source: str  # with the port, if the protocol has ports
    destination: str
    info: str  # for display only: "[SYN] 0 bytes ttl 64"
    vlan: int | None = None
    tunnel: GeneveHeader | None = None
    size: int = 0  # bytes of the IP packet
    id: PacketId = (0, 0)
    header_bytes: int = 0  # of a TCP packet: its IP and TCP headers, with their options
    tcp_flags: int = 0  # without the ECN bits
    icmp: IcmpHeader | None = None
    is_arp_request: bool = False

    def line(self) -> str:
        """Return the packet as one line of text."""
        vlan = f"vlan {self.vlan} " if self.vlan is not None else ""
        inner = f"{vlan}{self.protocol} {self.source} > {self.destination} {self.info}".rstrip()
        return f"{self.tunnel} | {inner}" if self.tunnel else inner


class GeneveHeader(Struct, frozen=True):
    """The network identifier and the outer addresses of a Geneve packet."""

    vni: int
    source: str
    destination: str

    def __str__(self) -> str:
        return f"geneve vni {self.vni} {self.source} > {self.destination}"


class EndpointPacket(Struct, frozen=True):
    """A packet that was captured at an endpoint."""

    endpoint: Endpoint
    packet: CapturedPacket
    decoded: DecodedPacket


class _TruncatedError(Exception):
    """The packet ends inside a header."""


def decode(packet: CapturedPacket) -> DecodedPacket:
    """Return the headers of a packet. A truncated packet or an unknown link type has the protocol ``?``."""
    content = packet.content
    try:
        if packet.linktype == LINKTYPE_LINUX_SLL:
            return _network(_u16(content, 14), content[16:])
        if packet.linktype == LINKTYPE_LINUX_SLL2:
            return _network(_u16(content, 0), content[20:])
        if packet.linktype == LINKTYPE_ETHERNET:
            return _ethernet(content)
    except _TruncatedError:
        return DecodedPacket("?", "", "", f"cut short at {len(content)} bytes")
    return DecodedPacket("?", "", "", f"link type {packet.linktype}, {packet.length} bytes")


def _ethernet(frame: bytes) -> DecodedPacket:
    destination = _take(frame, 0, 6).hex(":")
    source = _take(frame, 6, 6).hex(":")
    ethertype = _u16(frame, 12)
    offset = 14
    vlan = None
    while ethertype in _VLAN_ETHERTYPES:
        vlan = _u16(frame, offset) & 0xFFF
        ethertype = _u16(frame, offset + 2)
        offset += 4
    decoded = _network(ethertype, frame[offset:], source, destination)
    return decoded if decoded.tunnel else replace(decoded, vlan=vlan)


def _network(ethertype: int, packet: bytes, source_mac: str = "", destination_mac: str = "") -> DecodedPacket:
    decoder = {0x0800: _ipv4, 0x86DD: _ipv6, 0x0806: _arp}.get(ethertype)
    if decoder is None:
        return DecodedPacket(f"0x{ethertype:04x}", source_mac, destination_mac, f"{len(packet)} bytes")
    return decoder(packet)


def _arp(packet: bytes) -> DecodedPacket:
    operation = _u16(packet, 6)
    sender_mac = _take(packet, 8, 6).hex(":")
    sender = str(IPv4Address(_take(packet, 14, 4)))
    target = str(IPv4Address(_take(packet, 24, 4)))
    descriptions = {1: f"who has {target}? tell {sender} ({sender_mac})", 2: f"{sender} is at {sender_mac}"}
    info = descriptions.get(operation, f"op {operation}")
    return DecodedPacket("arp", sender, target, info, is_arp_request=operation == 1)


def _ipv4(packet: bytes) -> DecodedPacket:
    header = _take(packet, 0, 20)
    header_bytes = (header[0] & 15) * 4
    source = str(IPv4Address(header[12:16]))
    destination = str(IPv4Address(header[16:20]))
    if fragment_offset := _u16(header, 6) & 0x1FFF:
        return DecodedPacket("ip", source, destination, f"fragment at {fragment_offset * 8}")
    payload = packet[header_bytes:]
    decoded = _transport(header[9], payload, source, destination)
    if decoded.tunnel:
        return decoded
    return replace(
        decoded,
        info=f"{decoded.info} ttl {header[8]}",
        size=_u16(header, 2),
        id=_packet_id(decoded.protocol, _u16(header, 4), payload),
        header_bytes=header_bytes + _tcp_header_bytes(payload) if decoded.protocol == "tcp" else 0,
    )


def _ipv6(packet: bytes) -> DecodedPacket:
    header = _take(packet, 0, _IPV6_HEADER_BYTES)
    protocol = header[6]
    header_bytes = _IPV6_HEADER_BYTES
    while protocol in _IPV6_EXTENSIONS:
        protocol, length = _take(packet, header_bytes, 2)
        header_bytes += 8 + length * 8
    payload = packet[header_bytes:]
    decoded = _transport(protocol, payload, str(IPv6Address(header[8:24])), str(IPv6Address(header[24:40])))
    if decoded.tunnel:
        return decoded
    return replace(
        decoded,
        info=f"{decoded.info} hlim {header[7]}",
        size=_u16(header, 4) + _IPV6_HEADER_BYTES,
        id=_packet_id(decoded.protocol, _ipv6_identification(header, protocol, payload), payload),
        header_bytes=header_bytes + _tcp_header_bytes(payload) if decoded.protocol == "tcp" else 0,
    )


def _ipv6_identification(header: bytes, protocol: int, payload: bytes) -> int:
    """Return a substitute for the identification field of IPv4, which IPv6 lacks.

    It is a hash of the flow label and of fields that neither NAT nor segmentation changes.
    """
    stable = bytes([header[1] & 0x0F]) + header[2:4]  # without the traffic class, which QoS rules change
    if protocol == _TCP and len(payload) >= 20:
        stable += payload[8:12]  # acknowledgement number
        if not payload[13] & SYN:  # the options of a SYN may be rewritten
            stable += payload[20 : _tcp_header_bytes(payload)]
    elif protocol == _UDP:
        length = min(int.from_bytes(payload[4:6]), _MIN_UDP_GSO_BYTES)
        stable += length.to_bytes(2) + payload[8:40]  # and the first bytes of data
    elif protocol == _ICMP6:
        is_error = payload[:1] < b"\x80"
        # Of an error, the flow label of the quoted packet; of an echo, the first bytes of data.
        stable += payload[8:12] if is_error else payload[8:40]
    return zlib.crc32(stable)


def _packet_id(protocol: str, identification: int, payload: bytes) -> PacketId:
    if protocol == "tcp":
        # Every RST that refuses a connection has the identification 0, but its own acknowledgement number.
        return identification or int.from_bytes(payload[8:12]), int.from_bytes(payload[4:8])
    if protocol in ("icmp", "icmp6"):
        return identification, int.from_bytes(payload[6:8])  # not the echo identifier, which NAT may change
    return identification, 0


def _tcp_header_bytes(segment: bytes) -> int:
    return (segment[12] >> 4) * 4


def _transport(protocol: int, payload: bytes, source: str, destination: str) -> DecodedPacket:
    if protocol in (_ICMP, _ICMP6):
        return _icmp(4 if protocol == _ICMP else 6, payload, source, destination)
    if protocol not in (_TCP, _UDP, _SCTP):
        return DecodedPacket(f"ip proto {protocol}", source, destination, f"{len(payload)} bytes")
    if protocol == _UDP and _u16(payload, 2) == GENEVE_PORT:
        return _geneve(payload[8:], source, destination)
    source = with_port(source, _u16(payload, 0))
    destination = with_port(destination, _u16(payload, 2))
    if protocol == _TCP:
        return _tcp(payload, source, destination)
    name = "udp" if protocol == _UDP else "sctp"
    return DecodedPacket(name, source, destination, f"{max(0, len(payload) - 8)} bytes")


def _tcp(segment: bytes, source: str, destination: str) -> DecodedPacket:
    flags = _take(segment, 13, 1)[0] & 0x3F
    names = ",".join(name for bit, name in _TCP_FLAGS.items() if flags & bit) or "no flags"
    data_bytes = max(0, len(segment) - _tcp_header_bytes(segment))
    return DecodedPacket("tcp", source, destination, f"[{names}] {data_bytes} bytes", tcp_flags=flags)


def _icmp(family: int, message: bytes, source: str, destination: str) -> DecodedPacket:
    icmp_type, code = _take(message, 0, 2)
    header = IcmpHeader(family, icmp_type, code)
    info = _ICMP_TYPES[family].get(icmp_type, f"type {icmp_type}")
    if code:
        info += f" code {code}"
    if header.is_echo_request or header.is_echo_reply:
        header = replace(header, echo_id=_u16(message, 4))
        info += f" id {header.echo_id} seq {_u16(message, 6)}"
    elif (port := _quoted_port(header, message[8:])) is not None:
        header = replace(header, quoted_port=port)
        info += f" port {port}"
    elif family == 6 and icmp_type in (135, 136):
        info += f" {IPv6Address(_take(message, 8, 16))}"  # the target address
    return DecodedPacket("icmp" if family == 4 else "icmp6", source, destination, info, icmp=header)


def _quoted_port(icmp: IcmpHeader, quoted: bytes) -> int | None:
    """Return the destination port of the TCP or UDP packet that an ICMP error quotes; None if there is none."""
    if not quoted or (icmp.family == 6 and icmp.type >= 128):
        return None
    header_bytes = (quoted[0] & 15) * 4 if icmp.family == 4 else _IPV6_HEADER_BYTES
    protocol_offset = 9 if icmp.family == 4 else 6
    if len(quoted) < max(header_bytes + 4, protocol_offset + 1) or quoted[protocol_offset] not in (
        _TCP,
        _UDP,
    ):
        return None
    return _u16(quoted, header_bytes + 2)


def _geneve(packet: bytes, source: str, destination: str) -> DecodedPacket:
    header = _take(packet, 0, 8)
    option_bytes = (header[0] & 0x3F) * 4
    inner = _ethernet(packet[8 + option_bytes :])
    return replace(inner, tunnel=GeneveHeader(int.from_bytes(header[4:7]), source, destination))


def _u16(content: bytes, offset: int) -> int:
    return int.from_bytes(_take(content, offset, 2))


def _take(content: bytes, offset: int, size: int) -> bytes:
    part = content[offset : offset + size]
    if len(part) < size:
        raise _TruncatedError
    return part
