"""The packets that nested actions such as ``arp``, ``icmp4`` and ``tcp_reset`` create."""

from __future__ import annotations

from ko_tui.ovn.simulate.packet_state import (
    Eth,
    Proto,
    State,
)

_RST = 4
_SOLICITED_NODE = 0xFF02_0000_0000_0000_0000_0001_FF00_0000


def nested_packet(name: str, state: State, *, whole: bool = False) -> tuple[str, State] | None:
    """Return the header that ovn-trace prints and the packet that the nested actions get; None for no effect.

    ``whole``: a neighbour solicitation is one. ovn-trace leaves it the protocol and destination of the packet that
    asked for it, so that the next router routes it, and two routers on a switch send it to each other for ever.
    """
    packet = dict(state)
    if name == "clone":
        return "clone", packet
    if name == "arp":
        packet.update({"nw_frag": 0, "nw_tos": 0, "nw_ttl": 0, "tcp_flags": 0, "eth.type": Eth.ARP})
        packet.update({"nw_proto": 1, "arp_sha": packet["eth.src"], "arp_tha": 0})
        return "arp", packet
    if name in ("nd_na", "nd_na_router"):
        packet["eth.src"] = state["eth.dst"]
        packet["eth.dst"] = state["eth.src"]
        packet["ipv6_dst"] = state["ipv6_src"]
        packet["ipv6_src"] = state["nd_target"]
        packet.update({"tp_src": 136, "arp_sha": 0, "arp_tha": state["eth.dst"]})
        return "nd_na", packet
    if name == "nd_ns":
        multicast = _SOLICITED_NODE | state["ipv6_dst"] & 0xFFFFFF
        packet["eth.dst"] = 0x3333 << 32 | multicast & 0xFFFFFFFF
        packet.update({"tp_src": 135, "arp_sha": 0, "arp_tha": state["eth.dst"]})
        if whole:
            packet.update({"nw_proto": Proto.ICMPV6, "nw_ttl": 255, "tp_dst": 0, "ipv6_dst": multicast})
        return "nd_ns", packet
    back = name == "reject"
    if back:
        by_protocol = {Proto.TCP: "tcp_reset", Proto.SCTP: "sctp_abort"}
        name = by_protocol.get(state["nw_proto"], "icmp4" if state["eth.type"] == Eth.IP else "icmp6")
    name = name.removesuffix("_error")
    changed = _REFUSALS[name]
    if back:
        first = next(iter(changed))
        if state[first] == changed[first]:
            return None  # an answer is not answered
        way = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
        packet["eth.dst"] = state["eth.src"]
        packet["eth.src"] = state["eth.dst"]
        packet[f"{way}dst"] = state[f"{way}src"]
        packet[f"{way}src"] = state[f"{way}dst"]
    packet.update({"nw_ttl": 255, **changed})
    if name == "sctp_abort" and state["eth.type"] != Eth.IP:
        packet["nw_proto"] = Proto.TCP  # as ovn-trace has it
    return name, packet


_REFUSALS = {  # first what tells such a packet from others
    "icmp4": {"tp_src": 3, "tp_dst": 1, "nw_proto": Proto.ICMP},
    "icmp6": {"tp_src": 1, "tp_dst": 1, "nw_proto": Proto.ICMPV6},
    "tcp_reset": {"tcp_flags": _RST, "nw_proto": Proto.TCP},
    "sctp_abort": {"tcp_flags": _RST, "nw_proto": Proto.SCTP},
}
