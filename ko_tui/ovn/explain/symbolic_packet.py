"""What actions, block headers and comments of a trace do to the running packet, and what matches tell about it.

Symbolic and modest: constants, copies, exchanges, TTL, NAT and load balancing as the trace prints them. A value
that only the real node knows stays ``?`` until a later match of the same branch tells it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import cache

from msgspec import Struct, field

from ko_tui.ovn.explain.values import address_format, describe_value, value_kind
from ko_tui.ovn.language.actions import Action, Assign, Call, Endpoint, Exchange, Result
from ko_tui.ovn.language.lexer import DECIMAL, parse_number
from ko_tui.ovn.language.match import Constant, FieldRef, Required, StringConstant, Value
from ko_tui.ovn.packet import CT_STATES, TRANSPORTS, openflow_name, read_flow, split_port, with_port
from ko_tui.util.regex import regex

# -- The packet at one stage --

UNKNOWN = "?"
HAIRPIN = "reg0[6]"  # set when the chosen backend is the sender itself (northd.h, REGBIT_HAIRPIN)
_REGISTER = regex(r"(x{0,2})reg(\d+)(?:\[(\d+)(?:\.\.(\d+))?\])?\Z")
_HEADERS = """
pkt.mark ct_state ct_mark ct_label eth.src eth.dst eth.type ip4.src ip4.dst ip6.src ip6.dst ip.proto ip.ttl
arp.spa arp.tpa arp.op arp.sha arp.tha nd.target nd.sll nd.tll tcp.flags tcp.src tcp.dst udp.src udp.dst sctp.src
sctp.dst icmp4.type icmp4.code icmp6.type icmp6.code
"""
_OPENFLOW = {openflow_name(name): name for name in _HEADERS.split()}


@cache
def register_bits(name: str) -> int:
    """Return the bits of a register, or of a part of one, within all registers as one number; 0 for other names.

    Registers are numbered downwards so that the parts of a wide one keep their order: reg0 is the most
    significant quarter of xxreg0.
    """
    register = _REGISTER.match(name)
    if register is None:
        return 0
    size = {"": 1, "x": 2, "xx": 4}[register[1]]
    low, high = (int(register[3]), int(register[4] or register[3])) if register[3] else (0, 32 * size - 1)
    last = (int(register[2]) + 1) * size  # registers up to and with this one
    return ((1 << high - low + 1) - 1) << (16 - last) * 32 + low


class RunningPacket(Struct):
    """Fields by OVN's names. ``bits`` and ``known`` are the registers as one number and which bits are known."""

    fields: dict[str, str] = field(default_factory=dict)
    registers: dict[str, str] = field(default_factory=dict)
    bits: int = 0
    unknown: int = 0
    stack: list[str] = field(default_factory=list)

    def copy(self) -> RunningPacket:
        """Return an independent packet with the same values."""
        return RunningPacket(
            dict(self.fields), dict(self.registers), self.bits, self.unknown, list(self.stack)
        )

    def view(self) -> dict[str, str]:
        """Return all names and values, header fields first."""
        return {**self.fields, **self.registers}

    def read(self, name: str) -> str:
        """Return the value of a field or register; ``?`` when it is not known. Unset registers and flags are 0."""
        if mask := register_bits(name):
            if self.unknown & mask:
                return UNKNOWN
            return self.registers.get(name) or str((self.bits & mask) // (mask & -mask))
        if name.startswith("flags."):
            return self.registers.get(name, "0")
        return self.fields.get(name, UNKNOWN)

    def write(self, name: str, value: str) -> None:
        """Give a field or register a value in OVN's spelling, ``?`` for one that is not known."""
        mask = register_bits(name)
        if not mask:
            (self.registers if name.startswith("flags") else self.fields)[name] = value
            return
        for other in [other for other in self.registers if register_bits(other) & mask and other != name]:
            del self.registers[other]
        self.registers[name] = value
        number = parse_number(value)
        if number is None:
            self.unknown |= mask
            return
        self.unknown &= ~mask
        self.bits = self.bits & ~mask | number.value * (mask & -mask) & mask

    def clear_registers(self) -> None:
        """Forget registers and flags, as at the start of a pipeline."""
        self.registers.clear()
        self.bits = self.unknown = 0

    def add_state(self, names: set[str], without: set[str]) -> None:
        """Add bits of ct_state (``new``, ``trk``) and remove others."""
        known = self.fields.get("ct_state", "")
        now = {part for part in known.split("|") if part and part != UNKNOWN}
        now = (now | names) - without
        if names - {"trk"}:
            now.add("trk")
        self.fields["ct_state"] = "|".join(sorted(now, key=CT_STATES.index)) if now else UNKNOWN

    @property
    def transport(self) -> str:
        """Return ``tcp``, ``udp`` or ``sctp``; empty for others."""
        return next((name for name in TRANSPORTS if f"{name}.dst" in self.fields), "")

    @property
    def family(self) -> str:
        """Return ``ip4`` or ``ip6``; empty for others."""
        return next((name for name in ("ip4", "ip6") if f"{name}.dst" in self.fields), "")

    def endpoint(self, side: str) -> str:
        """Return ``10.16.0.4:53`` or ``[fd00::1]:53`` of ``src`` or ``dst``; empty when the packet is not IP."""
        if not self.family:
            return ""
        address = self.fields.get(f"{self.family}.{side}", UNKNOWN)
        return with_port(address, self.fields.get(f"{self.transport}.{side}", "") if self.transport else "")


def packet_from_flow(flow: str) -> RunningPacket:
    """Return the packet of ovn-trace's first line, in OpenFlow's spelling (``udp,dl_src=...,nw_dst=...``)."""
    text = flow.strip().removeprefix("#").strip()
    pairs = dict(re.findall(r"(?:^|,\s*)(?!icmp_)(\w+)=([^,]*)", text)) | read_flow(text)[1]
    return RunningPacket({own: pairs[name] for name, own in _OPENFLOW.items() if name in pairs})


_HEADER_VALUE = regex(r"(ip[46]\.(?:src|dst)|ct_state|reg\d+\[[\d.]+\]|x{0,2}reg\d+)\s*=\s*([^,)/\s]+)")
_NAT_COMMENT = regex(r"nat\((src|dst)=([^)]+)\)")
_BINDING = regex(r"MAC binding to ([0-9a-fA-F:]+?)\.?\s*\*/")
_QUIET_RESULTS = (
    "check_in_port_sec",
    "check_out_port_sec",
    "chk_lb_hairpin",
    "chk_lb_hairpin_reply",
    "chk_lb_aff",
)


def apply_action(
    packet: RunningPacket, action: Action, later: Sequence[Required], beyond: Sequence[Required] = ()
) -> list[str]:
    """Apply ``action`` to the packet; return the names that it wrote.

    ``later`` is what the following stages of the same pipeline require: it tells what look-ups answered.
    ``beyond`` is that of the whole branch: it tells which backend a load balancer chose.
    """
    match action:
        case Assign(field, value):
            name = str(field)
            if isinstance(value, FieldRef):
                text = packet.read(str(value))
                packet.write(
                    name, text if address_format(name) is DECIMAL else describe_value(value_kind(name), text)
                )
            elif isinstance(value, StringConstant):
                packet.write(name, value.value)
            else:
                packet.write(name, str(value))
            return [name]
        case Exchange(left, right):
            first = packet.read(str(left))
            second = packet.read(str(right))
            packet.write(str(left), second)
            packet.write(str(right), first)
            return [str(left), str(right)]
        case Call("ip.ttl--"):
            ttl = packet.read("ip.ttl")
            packet.write("ip.ttl", str(int(ttl) - 1) if ttl.isdecimal() else UNKNOWN)
            return ["ip.ttl"]
        case Call("ct_lb" | "ct_lb_mark" | "ct_lb_mark_local"):
            return _load_balance(packet, action.arguments.get("backends", ()), beyond)
        case Call("ct_clear"):
            packet.fields.pop("ct_state", None)
            return ["ct_state"]
        case Call("push", {"field": field}):
            packet.stack.append(packet.read(str(field)))
        case Call("pop", {"field": field}):
            packet.write(str(field), packet.stack.pop() if packet.stack else UNKNOWN)
            return [str(field)]
        case Result(name, field=field):
            answer = told(str(field), later)
            packet.write(str(field), answer or ("0" if name in _QUIET_RESULTS else UNKNOWN))
            return [str(field)]
    return []


def apply_text(packet: RunningPacket, text: str) -> list[str]:
    """Apply a comment or the header of a block: NAT, a MAC binding, ct_state, a selected member."""
    changed: list[str] = []
    if text.startswith("/*"):
        if comment := _NAT_COMMENT.search(text):
            family = "ip6" if ":" in comment[2] else "ip4"
            packet.write(f"{family}.{comment[1]}", comment[2])
            changed.append(f"{family}.{comment[1]}")
        if comment := _BINDING.search(text):
            packet.write("eth.dst", comment[1])
            changed.append("eth.dst")
        elif text.startswith("/* No MAC binding"):  # a lookup of what is known already only fails
            packet.write("eth.dst", "00:00:00:00:00:00")
            changed.append("eth.dst")
        return changed
    for name, value in _HEADER_VALUE.findall(text):
        if name == "ct_state":
            packet.fields["ct_state"] = value
        else:
            packet.write(name, value)
        changed.append(name)
    if text.startswith(("ct_lb", "ct_next", "ct_snat", "ct_dnat")) and "ct_state" not in changed:
        # A pass of conntrack adds to what is known; what it added shows in the header or in later matches.
        if "default (use --ct" in text:
            packet.add_state({"est", "trk"}, set())
            changed.append("ct_state")
        elif "ct_state" not in packet.fields and text.startswith(("ct_lb", "ct_next")):
            packet.fields["ct_state"] = UNKNOWN
    return changed


def learn(packet: RunningPacket, match: Required) -> None:
    """Set values that are not known yet from a matching flow."""
    states: dict[str, set[str]] = {"0": set(), "1": set()}
    for name, values in match.items():
        value = _exact(values)
        if name.startswith("ct."):
            states[value or "0"].add(name[3:])
        elif packet.read(name) == UNKNOWN and (name in packet.fields or register_bits(name)) and value:
            packet.write(name, value)
    if states["1"] or (states["0"] and packet.fields.get("ct_state")):
        packet.add_state(states["1"], states["0"])


def told(name: str, later: Sequence[Required]) -> str | None:
    """Return the value of ``name`` in the first later match that requires one, or None."""
    return next((_exact(match[name]) for match in later if name in match), None)


def _exact(values: Sequence[Value]) -> str | None:
    """Return a value as the packet has it; None for a prefix, or several."""
    value = values[0] if len(values) == 1 else None
    if isinstance(value, StringConstant):
        return value.value
    return str(value) if isinstance(value, Constant) and value.mask is None else None


def _load_balance(
    packet: RunningPacket, backends: Sequence[Endpoint], later: Sequence[Required]
) -> list[str]:
    """Set the destination to the chosen backend: the only one, or the one that later matches test."""
    if not backends:
        return []
    chosen = backends[0] if len(backends) == 1 else None
    if chosen is None:
        by_address = {str(backend.address): backend for backend in backends}
        tested = map(_exact, _values(later, "ip4.dst", "ip6.dst", "reg0", "xxreg0"))
        chosen = next((by_address[a] for a in tested if a in by_address), None)
        if chosen is None:
            left = [b for b in backends if _within(b.address.value, later)]
            chosen = left[0] if len(left) == 1 else None
    family = packet.family or ("ip6" if ":" in str(backends[0].address) else "ip4")
    if chosen is None and told(HAIRPIN, later) == "1":
        sender = packet.read(f"{family}.src")
        chosen = next((backend for backend in backends if str(backend.address) == sender), None)
    ports = {backend.port for backend in backends}
    port = chosen.port if chosen else (ports.pop() if len(ports) == 1 else None)
    address = str(chosen.address) if chosen else UNKNOWN
    return _send_to(packet, family, address, str(port) if port is not None else UNKNOWN)


def _values(later: Sequence[Required], *names: str) -> Iterator[Sequence[Value]]:
    """Yield what later matches require of these fields."""
    return (match[name] for match in later for name in names if name in match)


def _within(address: int, later: Sequence[Required]) -> bool:
    """Return whether the address fits every later test of the destination by prefix."""
    for values in _values(later, "ip4.dst", "ip6.dst"):
        masks = [(v.value, -1 if v.mask is None else v.mask) for v in values if isinstance(v, Constant)]
        if masks and not any(address & mask == value for value, mask in masks):
            return False
    return True


def _send_to(packet: RunningPacket, family: str, address: str, port: str) -> list[str]:
    """Set the destination, and the port if there is one; return the names that were written."""
    values = {f"{family}.dst": address}
    if packet.transport and port:
        values[f"{packet.transport}.dst"] = port
    for name, value in values.items():
        packet.write(name, value)
    return list(values)


def translate(packet: RunningPacket, endpoint: str) -> list[str]:
    """Apply ``--lb-dst=IP[:PORT]`` at a load balancing action without endpoints (ovn-trace, execute_ct_lb)."""
    address, port = split_port(endpoint)
    family = "ip6" if ":" in address else "ip4"
    return _send_to(packet, family, address, port) if packet.family == family else []
