"""Packets as bytes: made from the simulator's packet state, and read back into one."""

import struct
from dataclasses import dataclass, field

from ko_tui.ovn.language.lexer import mac
from ko_tui.ovn.simulate.packet_state import Eth, Proto, State

TAG = b"ko-tui packet "


@dataclass(frozen=True)
class Frame:
    """What can be told of a packet from outside; ``tag`` is that of the packet it is, or quotes (0: none)."""

    source: str
    destination: str
    kind: int
    ip_source: int = 0
    ip_destination: int = 0
    protocol: int = 0
    ttl: int = 0
    from_port: int = 0
    to_port: int = 0
    flags: int = 0
    tag: int = 0
    vlan: int = field(default=0, compare=False)

    def __str__(self) -> str:
        ends = f"{address(self.ip_source)}:{self.from_port} -> {address(self.ip_destination)}:{self.to_port}"
        return (
            f"{self.source}>{self.destination} {self.kind:04x} {ends} proto {self.protocol} ttl {self.ttl} "
            f"flags {self.flags:x} tag {self.tag}"
        )


def address(value: int) -> str:
    """Return an address as text, short enough for a list of differences."""
    if value >> 32:
        return f"{value:032x}"
    return ".".join(str(value >> shift & 255) for shift in (24, 16, 8, 0))


def checksum(data: bytes) -> int:
    """Return the Internet checksum (RFC 1071)."""
    data += b"\0" * (len(data) % 2)
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def encode(state: State, tag: int, vlan: int = 0) -> bytes:
    """Return the packet, with ``tag`` in its payload."""
    ether = state["eth.dst"].to_bytes(6, "big") + state["eth.src"].to_bytes(6, "big")
    ether += struct.pack("!HH", 0x8100, vlan) if vlan else b""
    ether += struct.pack("!H", state["eth.type"])
    if state["eth.type"] == Eth.ARP:
        body = struct.pack("!HHBBH", 1, Eth.IP, 6, 4, state["nw_proto"])
        body += state["arp_sha"].to_bytes(6, "big") + state["nw_src"].to_bytes(4, "big")
        body += state["arp_tha"].to_bytes(6, "big") + state["nw_dst"].to_bytes(4, "big")
        return ether + body
    payload = TAG + b"%08d" % tag
    v6 = state["eth.type"] == Eth.IPV6
    size, way = (16, "ipv6_") if v6 else (4, "nw_")
    ends = state[f"{way}src"].to_bytes(size, "big") + state[f"{way}dst"].to_bytes(size, "big")
    upper, at = _upper(state, payload)
    protocol = state["nw_proto"]
    if at is not None:
        pseudo = ends + struct.pack("!IHBB", len(upper), 0, 0, protocol) if protocol != Proto.ICMP else b""
        upper = upper[:at] + struct.pack("!H", checksum(pseudo + upper) or 0xFFFF) + upper[at + 2 :]
    if v6:
        return ether + struct.pack("!IHBB", 6 << 28, len(upper), protocol, state["nw_ttl"]) + ends + upper
    fragment = 0x2000 if state.get("nw_frag", 0) & 1 else 0
    head = struct.pack("!BBHHHBBH", 0x45, state.get("nw_tos", 0), 20 + len(upper), tag & 0xFFFF, fragment,
                       state["nw_ttl"], protocol, 0) + ends  # fmt: skip
    return ether + head[:10] + struct.pack("!H", checksum(head)) + head[12:] + upper


def _upper(state: State, payload: bytes) -> tuple[bytes, int | None]:
    """Return what follows the IP header, and where its checksum goes."""
    protocol, one, two = state["nw_proto"], state["tp_src"], state["tp_dst"]
    if protocol == Proto.TCP:
        return struct.pack(
            "!HHIIHHHH", one, two, 1, 0, 5 << 12 | state["tcp_flags"], 1024, 0, 0
        ) + payload, 16
    if protocol == Proto.UDP:
        return struct.pack("!HHHH", one, two, 8 + len(payload), 0) + payload, 6
    if protocol == Proto.ICMPV6 and one in (135, 136):
        option = 1 if one == 135 else 2
        link = state["arp_sha" if one == 135 else "arp_tha"]
        body = struct.pack("!BBHI", one, two, 0, 0) + state["nd_target"].to_bytes(16, "big")
        return body + (bytes((option, 1)) + link.to_bytes(6, "big") if link else b""), 2
    if protocol in (Proto.ICMP, Proto.ICMPV6):
        return struct.pack("!BBHHH", one, two, 0, 77, 1) + payload, 2
    return payload, None


def decode(data: bytes) -> Frame:
    """Return what a frame says of itself."""
    destination, source = (mac(int.from_bytes(data[at : at + 6], "big")) for at in (0, 6))
    (kind,) = struct.unpack_from("!H", data, 12)
    at, vlan = 14, 0
    if kind == 0x8100:
        vlan, kind = struct.unpack_from("!HH", data, 14)
        at = 18
    _, found, number = data.partition(TAG)
    tag = int(number[:8]) if found and number[:8].isdigit() else 0
    if kind == Eth.ARP:
        operation, spa, tpa = struct.unpack_from("!6xH6xI6xI", data, at)
        return Frame(source, destination, kind, spa, tpa, operation, vlan=vlan)
    if kind == Eth.IP:
        ttl, protocol, src, dst = struct.unpack_from("!8xBB2xII", data, at)
        at += (data[at] & 15) * 4
    elif kind == Eth.IPV6:
        protocol, ttl = data[at + 6], data[at + 7]
        src, dst = (int.from_bytes(data[at + n : at + n + 16], "big") for n in (8, 24))
        at += 40
    else:
        return Frame(source, destination, kind, tag=tag, vlan=vlan)
    one, two, flags = 0, 0, 0
    if protocol in (Proto.TCP, Proto.UDP) and len(data) >= at + 4:
        one, two = struct.unpack_from("!HH", data, at)
        flags = data[at + 13] if protocol == Proto.TCP else 0
    elif protocol in (Proto.ICMP, Proto.ICMPV6):
        one, two = data[at], data[at + 1]
    return Frame(source, destination, kind, src, dst, protocol, ttl, one, two, flags, tag, vlan)
