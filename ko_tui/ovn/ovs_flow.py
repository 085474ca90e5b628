"""Read the flows and action lists that Open vSwitch prints (ovs-fields(7), ovs-actions(7))."""

from ko_tui.ovn.packet import TRANSPORTS, with_port
from ko_tui.util.regex import regex

# The protocol shorthands of ovs-fields(7).
_PROTOCOLS = frozenset(
    {"arp", "ip", "ipv6", "icmp", "icmp6", "tcp", "tcp6", "udp", "udp6", "sctp", "sctp6", "rarp", "mpls"}
)
_TERM = regex(r"([^=,\s]+)=?(\([^)]*\)|[^,\s]*)")
_HEADER_FIELD = regex(
    r"^(dl_src|dl_dst|dl_vlan|dl_vlan_pcp|nw_src|nw_dst|nw_tos|nw_ttl|ipv6_src|ipv6_dst|tp_src|tp_dst|tcp_flags|"
    r"icmp_type|icmp_code|arp_spa|arp_tpa|arp_sha|arp_tha|arp_op|nd_target|nd_sll|nd_tll)$"
)


def split_actions(text: str) -> list[str]:
    """Split actions or match fields at the commas outside parentheses: ``ct(zone=24,nat),recirc(0x3)`` has two."""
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
    return [part for part in parts if part]


def match_fields(match: str) -> dict[str, str]:
    """Return the values of a match by field, in printed order. A protocol, such as ``tcp``, has an empty value."""
    return dict(_TERM.findall(match))


def matched_protocol(match: str) -> str | None:
    """Return the protocol that a match requires, such as ``tcp6`` or ``ip``."""
    return next((name for name in match_fields(match) if name in _PROTOCOLS), None)


def matched_transport(match: str) -> str | None:
    """Return "tcp", "udp", "sctp" or "icmp" if a match requires that protocol in either IP family."""
    return next(
        (name for name in (*TRANSPORTS, "icmp") if matched_protocol(match) in (name, f"{name}6")), None
    )


def read_flow(text: str) -> tuple[str, dict[str, str]]:
    """Return the protocol and the header fields of a ``Flow:`` line, in printed order.

    Ports are named after their protocol, because Open vSwitch prints ``tp_src`` but does not accept it for UDP.
    """
    protocol = matched_protocol(text) or ""
    headers = (field for field in match_fields(text).items() if _HEADER_FIELD.match(field[0]))
    return protocol, {_protocol_field_name(name, protocol): value for name, value in headers}


def summarize_flow(text: str, *, source_port: bool = True) -> str:
    """Return ``tcp 10.16.0.4:1000 -> 10.16.0.5:80`` for a ``Flow:`` line, or "" if it has no addresses."""
    protocol, fields = read_flow(text)
    endpoints = []
    for side, arp_field in (("src", "spa"), ("dst", "tpa")):
        names = (f"nw_{side}", f"ipv6_{side}", f"arp_{arp_field}", f"dl_{side}")
        address = next((fields[name] for name in names if name in fields), "")
        ports = (fields[f"{kind}_{side}"] for kind in TRANSPORTS if f"{kind}_{side}" in fields)
        endpoints.append(with_port(address, next(ports, "") if source_port or side == "dst" else ""))
    return f"{protocol} {' -> '.join(endpoints)}" if all(endpoints) else ""


def _protocol_field_name(name: str, protocol: str) -> str:
    if protocol == "icmp6":
        return name.replace("icmp_", "icmpv6_")
    return name.replace("tp_", f"{protocol.removesuffix('6')}_")


def connection_fields(transport: str, port: int | str) -> str:
    """Return the conntrack fields of a new, tracked connection for ofproto/trace; "" for a protocol without ports."""
    number = {"tcp": 6, "udp": 17, "sctp": 132}.get(transport)
    return f"ct_state=0x21,ct_nw_proto={number},ct_tp_dst={port}" if number else ""
