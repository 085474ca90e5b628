"""The state of a packet at one point of a trace: header fields, conntrack state and registers, as numbers.

A state is a plain dict so that it is fast to copy and compare. Its keys follow Open vSwitch's ``struct flow``, because
ovn-trace's results depend on that layout: TCP, UDP and SCTP ports and the ICMP type and code share ``tp_src`` and
``tp_dst``, ARP shares the IPv4 addresses, and so on. Source: lib/flow.h, lib/meta-flow.c, OVN's lib/logical-fields.c.
"""

import re
from functools import cache

from msgspec import Struct

from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.language.symbols import table
from ko_tui.ovn.versions import DEFAULT, OvnVersion

State = dict[str, int]


class Eth:
    """Types of Ethernet frames."""

    IP = 0x0800
    ARP = 0x0806
    RARP = 0x8035
    IPV6 = 0x86DD


class Proto:
    """Protocols above IP."""

    ICMP = 1
    IGMP = 2
    TCP = 6
    UDP = 17
    ICMPV6 = 58
    SCTP = 132


class Ct:
    """Bits of ct_state."""

    NEW, EST, REL, RPL, INV, TRK, SNAT, DNAT = (1 << n for n in range(8))


ARP_REQUEST = 1
ND_SOLICITATION = 135
ND_ADVERTISEMENT = 136
VLAN_PRESENT = 0x1000  # the bit that marks a tagged packet (ovs-fields(7), vlan_tci)
FRAG_ANY = 1
FRAG_LATER = 2
LOOPBACK = 1 << 0
"""``flags.loopback``: the packet may leave by the port it came in by."""
_KEYS = """
eth.src eth.dst eth.type vlan.tci nw_src nw_dst ipv6_src ipv6_dst ipv6_label nw_proto nw_tos nw_ttl nw_frag tp_src
tp_dst tcp_flags arp_sha arp_tha nd_target pkt.mark
ct_state ct_mark ct_label ct_nw_proto ct_nw_src ct_nw_dst ct_ipv6_src ct_ipv6_dst ct_tp_src ct_tp_dst
xxreg0 xxreg1 xreg4 flags reg11 reg12 reg13 inport outport remote_outport chassis
"""
REGISTER_KEYS = ("xxreg0", "xxreg1", "xreg4")
"""The registers of ovn-northd. The first two can hold an IPv6 address."""
# ``chassis``: the number of the node that has the packet (NO_NODE: unknown); 0 when simulating ovn-trace.
NO_NODE = -1
EVERY_NODE = -2  # a broadcast from a physical network: each port that has a node is resident
EMPTY: State = dict.fromkeys(_KEYS.split(), 0)


class FieldLocation(Struct, frozen=True, gc=False):
    """Where a field is stored: the bits ``mask`` of ``key``, the lowest of them at ``shift``.

    Open vSwitch writes the field only if the packet matches ``prerequisite``.
    """

    key: str
    shift: int
    width: int
    mask: int
    prerequisite: str

    def read(self, state: State) -> int:
        return (state[self.key] & self.mask) >> self.shift

    def write(self, state: State, value: int) -> None:
        """Write the field without checking the prerequisite."""
        state[self.key] = state[self.key] & ~self.mask | value << self.shift & self.mask


@cache
def locate_field(version: OvnVersion, field: FieldRef) -> FieldLocation | None:
    """Return where a field's bits are stored; None for predicates and OVN's own fields, which no packet has."""
    symbols = table(version)
    symbol = symbols.get(field.name)
    if symbol is None:
        return None
    first = field.low or 0
    width = (symbol.width if field.high is None else field.high - first + 1) or 32
    while symbol.parent:
        first += symbol.low
        symbol = symbols[symbol.parent]
    key = symbol.key or symbol.name
    shift = symbol.shift + first
    if key not in EMPTY:
        return None
    return FieldLocation(key, shift, width, ((1 << width) - 1) << shift, symbol.written)


@cache
def locate_register(name: str) -> FieldLocation:
    """Return where a register, or a part of one, is stored. That is the same in all releases."""
    whole, *bits = re.findall(r"\w+", name)
    place = locate_field(DEFAULT, FieldRef(whole, int(bits[0]), int(bits[-1])) if bits else FieldRef(whole))
    assert place is not None, name
    return place


def is_ip(state: State) -> bool:
    """Return whether the packet is IPv4 or IPv6."""
    return state["eth.type"] in (Eth.IP, Eth.IPV6)


def register(state: State, index: int) -> int:
    """Return the 32-bit register ``reg<index>`` of OpenFlow (10 flags, 11 to 13 zones, 14 inport, 15 outport)."""
    if index < 4:
        return state["xxreg0"] >> 32 * (3 - index) & 0xFFFFFFFF
    if index < 8:
        return state["xxreg1"] >> 32 * (7 - index) & 0xFFFFFFFF
    if index < 10:
        return state["xreg4"] >> 32 * (9 - index) & 0xFFFFFFFF
    return state[("flags", "reg11", "reg12", "reg13", "inport", "outport")[index - 10]]


def clear_conntrack(state: State) -> None:
    """Reset the conntrack fields, as ``ct_clear`` does."""
    for key in ("ct_state", "ct_mark", "ct_label", "ct_nw_proto", "ct_tp_src", "ct_tp_dst"):
        state[key] = 0
    if state["eth.type"] == Eth.IP:
        state["ct_nw_src"] = state["ct_nw_dst"] = 0
    elif state["eth.type"] == Eth.IPV6:
        state["ct_ipv6_src"] = state["ct_ipv6_dst"] = 0


LATE_SOURCE = "late_source"
"""Key of the source address that the datapath gives a packet while the flow tables still match the old one."""


def apply_late_source(state: State) -> None:
    """Apply a pending source NAT. Flow tables see it only after conntrack or on another node."""
    if late := state.pop(LATE_SOURCE, 0):
        state["nw_src" if state["eth.type"] == Eth.IP else "ipv6_src"] = late
