"""Flows."""

from __future__ import annotations

from ko_tui.ovn.packet import TRANSPORTS, with_port
from ko_tui.util.regex import regex

# The words that stand for a type of packet.
_TYPES = frozenset(
    {"arp", "ip", "ipv6", "icmp", "icmp6", "tcp", "tcp6", "udp", "udp6", "sctp", "sctp6", "rarp", "mpls"}
)
_KEPT = regex(
    r"^(dl_src|dl_dst|dl_vlan|dl_vlan_pcp|nw_src|nw_dst|nw_tos|nw_ttl|ipv6_src|ipv6_dst|tp_src|tp_dst|tcp_flags|"
    r"icmp_type|icmp_code|arp_spa|arp_tpa|arp_sha|arp_tha|arp_op|nd_target|nd_sll|nd_tll)$"
)


def split_actions(text: str) -> list[str]:
    """Split actions (or fields of a match) at the top level: ``ct(zone=24,nat),recirc(0x3)`` -> two."""
    parts = []
    depth = 0
    start = 0
    for at, character in enumerate(text):
        if character == "(":
            depth += 1
        elif character == ")":
            depth -= 1
        elif character == "," and depth == 0:
            parts.append(text[start:at])
            start = at + 1
    parts.append(text[start:])
    return [word for word in parts if word]


def read_flow(text: str) -> tuple[str, dict[str, str]]:
    """A ``Flow:`` line -> the word of its protocol, and the fields that are the packet's own, in printed order.

    Ports get the name of their protocol: what is printed as ``tp_src`` is not understood of a UDP packet.
    """
    protocol = ""
    fields = {}
    for part in split_actions(text):
        name, sign, value = part.partition("=")
        if not sign and name in _TYPES:
            protocol = name
        elif sign and _KEPT.match(name):
            fields[_own_name(name, protocol)] = value
    return protocol, fields


def summarize_flow(text: str, *, source_port: bool = True) -> str:
    """Return ``tcp 10.16.0.4:1000 -> 10.16.0.5:80`` for such a line; "" when it has no addresses."""
    protocol, fields = read_flow(text)
    ends = []
    for side, asked in (("src", "spa"), ("dst", "tpa")):
        names = (f"nw_{side}", f"ipv6_{side}", f"arp_{asked}", f"dl_{side}")
        address = next((fields[name] for name in names if name in fields), "")
        ports = (fields[f"{kind}_{side}"] for kind in TRANSPORTS if f"{kind}_{side}" in fields)
        ends.append(with_port(address, next(ports, "") if source_port or side == "dst" else ""))
    return f"{protocol} {' -> '.join(ends)}" if all(ends) else ""


def _own_name(name: str, protocol: str) -> str:
    if protocol == "icmp6":
        return name.replace("icmp_", "icmpv6_")
    return name.replace("tp_", f"{protocol.removesuffix('6')}_")
