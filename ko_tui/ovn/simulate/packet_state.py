"""The packet as it stands at some point of a trace: header fields, conntrack state and registers as numbers.

A state is a plain dict so that it copies and compares fast. Its keys are those of Open vSwitch's ``struct flow``:
TCP, UDP and SCTP ports and ICMP type and code share ``tp_src`` and ``tp_dst``, ARP shares the IPv4 addresses,
and so on, as ovn-trace's results depend on it. Facts: lib/flow.h, lib/meta-flow.c, OVN's lib/logical-fields.c.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from functools import cache
from typing import NamedTuple

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.language.symbols import table
from ko_tui.ovn.output.trace_model import Stage, TraceLine
from ko_tui.ovn.packet import CT_STATES, TCP_FLAGS, openflow_name
from ko_tui.ovn.versions import OvnVersion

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
# ``chassis``: the number of the node that has the packet (NO_NODE: not known); 0 where a trace is as of ovn-trace.
NO_NODE = -1
EMPTY: State = dict.fromkeys(_KEYS.split(), 0)


class Place(Struct, frozen=True, gc=False):
    """Where a field lives: the bits ``mask`` of ``key``, the lowest of them at ``shift``.

    ``prerequisite`` is the match that Open vSwitch asks of the packet before it writes the field.
    """

    key: str
    shift: int
    width: int
    mask: int
    prerequisite: str
    register: bool

    def read(self, state: State) -> int:
        return (state[self.key] & self.mask) >> self.shift

    def write(self, state: State, value: int) -> None:
        """Write without asking for the prerequisite."""
        state[self.key] = state[self.key] & ~self.mask | value << self.shift & self.mask


_REGISTERS = frozenset({"xxreg0", "xxreg1", "xreg4", "flags", "inport", "outport", "remote_outport"})


@cache
def place_of(version: OvnVersion, field: FieldRef) -> Place | None:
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
    return Place(key, shift, width, ((1 << width) - 1) << shift, symbol.written, key in _REGISTERS)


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


def renew(state: State) -> None:
    """Give the packet the addresses that it really has: tables see them behind conntrack and on another node."""
    if late := state.pop(LATE_SOURCE, 0):
        state["nw_src" if state["eth.type"] == Eth.IP else "ipv6_src"] = late


# -- The connections of conntrack's zones, as far as one packet and its reply meet them (OVS, lib/conntrack.c) --


_ECHO = {8: 0, 0: 8, 128: 129, 129: 128}
_REQUESTS = (8, 128)
_SYN = 2
_RST = 4
_ACK = 16


class Ends(NamedTuple):
    """What conntrack knows a packet by. For an echo, the first port is its ICMP type."""

    protocol: int
    source: int
    destination: int
    source_port: int
    destination_port: int

    def turned(self) -> Ends:
        """Return those of the reply."""
        ports = (self.destination_port, self.source_port)
        if self.protocol in (Proto.ICMP, Proto.ICMPV6):
            ports = (_ECHO.get(self.source_port, 0), 0)
        return Ends(self.protocol, self.destination, self.source, *ports)


def ends_of(state: State) -> Ends:
    """Return the packet's ends."""
    way = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
    second = 0 if state["nw_proto"] in (Proto.ICMP, Proto.ICMPV6) else state["tp_dst"]
    return Ends(state["nw_proto"], state[f"{way}src"], state[f"{way}dst"], state["tp_src"], second)


class Connection(Struct, eq=False):
    """``original`` are the ends of its first packet, ``reply`` those of what answers it, translated."""

    original: Ends
    reply: Ends
    mark: int = 0
    label: int = 0
    answered: bool = False


class Tracker(Struct):
    """The connections of each conntrack zone. Kept from one trace to the next, it tells what a reply meets."""

    zones: dict[Hashable, dict[Ends, Connection]] = field(default_factory=dict)
    hairpins: set[Ends] = field(default_factory=set)  # of replies that turn round, as each node learns them

    def copy(self) -> Tracker:
        """Return connections that may change without these."""
        zones: dict[Hashable, dict[Ends, Connection]] = {}
        for zone, known in self.zones.items():
            copies = {id(connection): replace(connection) for connection in known.values()}
            zones[zone] = {ends: copies[id(connection)] for ends, connection in known.items()}
        return Tracker(zones, set(self.hairpins))

    def look(self, zone: Hashable, state: State, *, translate: bool) -> Connection | None:
        """Give the packet the state that its connection has in ``zone``, and with ``translate`` its addresses."""
        renew(state)
        ends = ends_of(state)
        known = self.zones.get(zone, {})
        connection = known.get(ends)
        clear_conntrack(state)
        if connection is None:
            state["ct_state"] = Ct.TRK | self._unknown(ends, state, known)
            self._remember(state, ends)
            return None
        reply = connection.reply == ends and connection.original != ends
        connection.answered |= reply
        state["ct_state"] = Ct.TRK | (Ct.EST if connection.answered else Ct.NEW) | (Ct.RPL if reply else 0)
        state["ct_mark"] = connection.mark
        state["ct_label"] = connection.label
        self._remember(state, connection.original)
        if translate:
            _translate(state, ends, (connection.original if reply else connection.reply).turned())
        return connection

    def commit(self, zone: Hashable, state: State, to: Ends | None = None) -> Connection | None:
        """Keep the packet's connection, translated to ``to`` if it is a new one; None for a packet that begins none."""
        renew(state)
        ends = ends_of(state)
        known = self.zones.setdefault(zone, {})
        connection = self.look(zone, state, translate=to is not None)
        if connection is None and state["ct_state"] & Ct.NEW:
            translated = to or ends
            connection = Connection(ends, translated.turned())
            known[ends] = known[connection.reply] = connection
            if to is not None:
                _translate(state, ends, to)
        return connection

    def _unknown(self, ends: Ends, state: State, known: dict[Ends, Connection]) -> int:
        """Return new, related or invalid: what a packet of no known connection is."""
        if ends.protocol in (Proto.ICMP, Proto.ICMPV6) and ends.source_port not in _REQUESTS:
            error = ends.source_port not in _ECHO
            about = any(
                c.original.source == ends.destination or c.reply.source == ends.destination
                for c in known.values()
            )
            return Ct.REL | Ct.RPL if error and about else Ct.INV
        flags = state["tcp_flags"]
        if ends.protocol == Proto.TCP and (
            flags & (_SYN | _ACK) == _SYN | _ACK or not flags & (_SYN | _ACK | _RST)
        ):
            return Ct.INV
        return Ct.NEW

    def _remember(self, state: State, original: Ends) -> None:
        way = "ct_nw_" if state["eth.type"] == Eth.IP else "ct_ipv6_"
        state["ct_nw_proto"] = original.protocol
        state[f"{way}src"] = original.source
        state[f"{way}dst"] = original.destination
        state["ct_tp_src"] = original.source_port
        state["ct_tp_dst"] = original.destination_port


def _translate(state: State, ends: Ends, to: Ends) -> None:
    way = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
    if (ends.source, ends.source_port) != (to.source, to.source_port):
        state["ct_state"] |= Ct.SNAT
    if (ends.destination, ends.destination_port) != (to.destination, to.destination_port):
        state["ct_state"] |= Ct.DNAT
    state[f"{way}src"] = to.source
    state[f"{way}dst"] = to.destination
    if ends.protocol not in (Proto.ICMP, Proto.ICMPV6):
        state["tp_src"] = to.source_port
        state["tp_dst"] = to.destination_port


# -- The tree that a trace builds, and its printing exactly as ``ovn-trace`` prints it (utilities/ovn-trace.c) --


DROP = "drop;"


class TraceNode(msgspec.Struct, eq=False):
    """A title of the trace, or the line of a table, and what follows from it: lines, and nodes of its own."""

    text: str = ""  # of a title
    stage: Stage | None = None  # of a table
    always_indent: bool = False
    children: list[TraceNode | TraceLine | str] = []

    def add(self, line: TraceLine | str) -> None:
        """Add a line."""
        self.children.append(line)

    def title(self, text: str) -> TraceNode:
        """Add a title, and return it."""
        child = TraceNode(text)
        self.children.append(child)
        return child


def laid_out(root: TraceNode) -> Iterator[tuple[int, TraceNode | TraceLine | str]]:
    """Yield what is below ``root`` in printed order with its column. A last node is not indented."""
    stack: list[tuple[list[TraceNode | TraceLine | str], int, int]] = [(root.children, 0, 0)]
    while stack:
        nodes, at, level = stack.pop()
        for number in range(at, len(nodes)):
            node = nodes[number]
            if not isinstance(node, TraceNode):
                yield 4 * (level + 1), node
                continue
            more = number + 1 < len(nodes) or node.always_indent
            yield 4 * (level + more), node
            stack += [(nodes, number + 1, level), (node.children, 0, level + 2 * more)]
            break


def detailed(root: TraceNode) -> str:
    """Return what is below ``root`` as ``--detailed`` prints it."""
    out: list[str] = []
    for column, node in laid_out(root):
        indent = " " * column
        if not isinstance(node, TraceNode):
            out.append(f"{indent}{node if isinstance(node, str) else node.text}\n")
        elif node.stage is not None:
            out.append(f"{indent}{_table_line(node.stage)}\n")
        else:
            dashes = "-" * len(node.text.encode("utf-8", "surrogatepass"))
            out.append(f"\n{indent}{node.text}\n{indent}{dashes}\n")
    return "".join(out)


def _table_line(stage: Stage) -> str:
    source = f"({stage.source})" if stage.source else ""
    label = " ".join(filter(None, (stage.name, source)))
    flow = f"{stage.match}, priority {stage.priority}, uuid {stage.uuid}"
    flow = "no match (implicit drop)" if stage.no_match else flow
    return f"{stage.table:2d}. {label}{': ' if label else ''}{flow}"


# -- A packet as Open vSwitch prints it --


_TCP_NAMES = (*TCP_FLAGS, "ns", "[200]", "[400]", "[800]")
_V4 = {Proto.ICMP: "icmp", Proto.TCP: "tcp", Proto.UDP: "udp", Proto.SCTP: "sctp"}
_SHORT = {Eth.ARP: "arp", Eth.RARP: "rarp", 0x8847: "mpls", 0x8848: "mplsm"}
_V6 = {Proto.ICMPV6: "icmp6", Proto.TCP: "tcp6", Proto.UDP: "udp6", Proto.SCTP: "sctp6"}


def ct_text(state: int) -> str:
    """Return conntrack bits joined with ``|``, lowest first; 0 when there are none."""
    names = [name for bit, name in enumerate(CT_STATES) if state >> bit & 1]
    if rest := state >> 8 << 8:
        names.append(f"{rest:#x}")
    return "|".join(names) or "0"


def flow_text(state: State) -> str:
    """Return the packet as ``flow_format`` writes it."""
    kind = state["eth.type"]
    proto = state["nw_proto"]
    out: list[str] = []
    for key in ("pkt.mark", "ct_state", "ct_mark", "ct_label"):
        if value := state[key]:
            out.append(f"{openflow_name(key)}={ct_text(value) if key == 'ct_state' else f'{value:#x}'}")
    if state["ct_nw_proto"] and state["ct_state"] & ~(Ct.INV | Ct.TRK):
        out += _original(state)
    names = {Eth.IP: _V4, Eth.IPV6: _V6}.get(kind)
    named = names is not None and proto in names
    if names is not None:
        out.append(names.get(proto, "ip" if kind == Eth.IP else "ipv6"))
    elif kind in _SHORT:
        out.append(_SHORT[kind])
    out += [f"reg{n}={value:#x}" for n in range(16) if (value := register(state, n))]
    tci = state["vlan.tci"]
    if tci & 0x1000:
        out += [f"dl_vlan={tci & 0xFFF}", f"dl_vlan_pcp={tci >> 13}", "vlan_tci1=0x0000"]
    elif tci:
        out += [f"vlan_tci=0x{tci:04x}", "vlan_tci1=0x0000"]
    else:
        out.append("vlan_tci=0x0000")
    out += [f"dl_src={mac(state['eth.src'])}", f"dl_dst={mac(state['eth.dst'])}"]
    if kind in (Eth.IP, Eth.IPV6):
        _ip(out, state, named)
    elif kind in (Eth.ARP, Eth.RARP):
        out += [
            f"arp_spa={ip4(state['nw_src'])}",
            f"arp_tpa={ip4(state['nw_dst'])}",
            f"arp_op={proto & 0xFF}",
            f"arp_sha={mac(state['arp_sha'])}",
            f"arp_tha={mac(state['arp_tha'])}",
        ]
    elif kind in _SHORT:
        out.append("mpls_label=0,mpls_tc=0,mpls_ttl=0,mpls_bos=0,mpls_lse1=0,mpls_lse2=0")
    else:
        out.append(f"dl_type=0x{kind:04x}")
    return ",".join(out)


def _original(state: State) -> list[str]:
    """Return the tracked connection's original packet; a neighbour discovery has none."""
    kind = state["eth.type"]
    discovers = state["nw_proto"] == Proto.ICMPV6 and state["tp_dst"] == 0 and state["tp_src"] in (135, 136)
    if kind not in (Eth.IP, Eth.IPV6):
        return []
    way, show = ("ct_nw_", ip4) if kind == Eth.IP else ("ct_ipv6_", ip6)
    ends = [f"{way}{end}={show(state[way + end])}" for end in ("src", "dst")]
    ports = [f"ct_tp_src={state['ct_tp_src']}", f"ct_tp_dst={state['ct_tp_dst']}"]
    return [*([] if discovers and kind == Eth.IPV6 else ends), f"ct_nw_proto={state['ct_nw_proto']}", *ports]


def _ip(out: list[str], state: State, named: bool) -> None:
    kind = state["eth.type"]
    proto = state["nw_proto"]
    frag = state["nw_frag"]
    way, show = ("nw_", ip4) if kind == Eth.IP else ("ipv6_", ip6)
    out += [f"{way}{end}={show(state[way + end])}" for end in ("src", "dst")]
    if kind == Eth.IPV6:
        out.append(f"ipv6_label=0x{state['ipv6_label']:05x}")
    if not named:
        out.append(f"nw_proto={proto}")
    out += [f"nw_tos={state['nw_tos'] & 0xFC}", f"nw_ecn={state['nw_tos'] & 3}", f"nw_ttl={state['nw_ttl']}"]
    later = frag & FRAG_LATER
    if frag & FRAG_ANY:
        out.append("nw_frag=later" if later else "nw_frag=first")
    else:
        out.append("nw_frag=<error>" if later else "nw_frag=no")
    if later and (kind, proto) != (Eth.IPV6, Proto.ICMPV6):  # which has its type even then
        return
    if proto not in (Proto.ICMP, Proto.ICMPV6, Proto.TCP, Proto.UDP, Proto.SCTP, Proto.IGMP):
        return
    if (kind, proto) in ((Eth.IP, Proto.ICMP), (Eth.IPV6, Proto.ICMPV6)):
        out += [f"icmp_type={state['tp_src']}", f"icmp_code={state['tp_dst']}"]
        if kind == Eth.IPV6 and state["tp_dst"] == 0 and state["tp_src"] in (135, 136):
            out += [
                f"nd_target={ip6(state['nd_target'])}",
                f"nd_sll={mac(state['arp_sha'])}",
                f"nd_tll={mac(state['arp_tha'])}",
            ]
    else:
        out += [f"tp_src={state['tp_src']}", f"tp_dst={state['tp_dst']}"]
        if proto == Proto.TCP:
            out.append(f"tcp_flags={_tcp(state['tcp_flags'])}")


def _tcp(flags: int) -> str:
    return "|".join(name for bit, name in enumerate(_TCP_NAMES) if flags >> bit & 1) or "0"
