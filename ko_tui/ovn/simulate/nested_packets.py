"""The packets that nested actions such as ``arp``, ``icmp4`` and ``tcp_reset`` create."""

from ko_tui.ovn.simulate.packet_state import (
    ARP_REQUEST,
    ND_ADVERTISEMENT,
    ND_SOLICITATION,
    Eth,
    Proto,
    State,
)

_RST = 4
_SOLICITED_NODE = 0xFF02_0000_0000_0000_0000_0001_FF00_0000


_ERROR_FIELDS = {  # the first field identifies such a packet
    "icmp4": {"tp_src": 3, "tp_dst": 1, "nw_proto": Proto.ICMP},
    "icmp6": {"tp_src": 1, "tp_dst": 1, "nw_proto": Proto.ICMPV6},
    "tcp_reset": {"tcp_flags": _RST, "nw_proto": Proto.TCP},
    "sctp_abort": {"tcp_flags": _RST, "nw_proto": Proto.SCTP},
}


def nested_packet(name: str, state: State, *, complete: bool = False) -> tuple[str, State] | None:
    """Return the title that ovn-trace prints and the packet for the nested actions; None if there is no packet.

    ``complete`` builds a real neighbour solicitation. ovn-trace keeps the protocol and destination of the original
    packet, so the next router routes it, and two routers on one switch send it to each other forever.
    """
    match name:
        case "clone":
            return "clone", dict(state)
        case "arp":
            return "arp", _arp_request(state)
        case "nd_na" | "nd_na_router":
            return "nd_na", _neighbour_advertisement(state)
        case "nd_ns":
            return "nd_ns", _neighbour_solicitation(state, complete)
        case "reject":
            return _rejection(state)
    name = name.removesuffix("_error")
    return name, _error_packet(name, state)


def _arp_request(state: State) -> State:
    cleared = dict.fromkeys(("nw_frag", "nw_tos", "nw_ttl", "tcp_flags", "arp_tha"), 0)
    return state | cleared | {"eth.type": Eth.ARP, "nw_proto": ARP_REQUEST, "arp_sha": state["eth.src"]}


def _neighbour_advertisement(state: State) -> State:
    return state | {
        "eth.src": state["eth.dst"],
        "eth.dst": state["eth.src"],
        "ipv6_dst": state["ipv6_src"],
        "ipv6_src": state["nd_target"],
        "tp_src": ND_ADVERTISEMENT,
        "arp_sha": 0,
        "arp_tha": state["eth.dst"],
    }


def _neighbour_solicitation(state: State, complete: bool) -> State:
    multicast = _SOLICITED_NODE | state["ipv6_dst"] & 0xFFFFFF
    packet = state | {
        "eth.dst": 0x3333 << 32 | multicast & 0xFFFFFFFF,
        "tp_src": ND_SOLICITATION,
        "arp_sha": 0,
        "arp_tha": state["eth.dst"],
    }
    if complete:
        packet |= {"nw_proto": Proto.ICMPV6, "nw_ttl": 255, "tp_dst": 0, "ipv6_dst": multicast}
    return packet


def _rejection(state: State) -> tuple[str, State] | None:
    """Return the reply of ``reject``; None if the packet is itself such a reply."""
    is_ipv4 = state["eth.type"] == Eth.IP
    by_protocol = {Proto.TCP: "tcp_reset", Proto.SCTP: "sctp_abort"}
    name = by_protocol.get(state["nw_proto"], "icmp4" if is_ipv4 else "icmp6")
    key, value = next(iter(_ERROR_FIELDS[name].items()))
    if state[key] == value:
        return None
    packet = _error_packet(name, state)
    for prefix in ("eth.", "nw_" if is_ipv4 else "ipv6_"):
        packet[f"{prefix}src"] = state[f"{prefix}dst"]
        packet[f"{prefix}dst"] = state[f"{prefix}src"]
    return name, packet


def _error_packet(name: str, state: State) -> State:
    packet = state | {"nw_ttl": 255, **_ERROR_FIELDS[name]}
    if name == "sctp_abort" and state["eth.type"] != Eth.IP:
        packet["nw_proto"] = Proto.TCP  # as ovn-trace does
    return packet
