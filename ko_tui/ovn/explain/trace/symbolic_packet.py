"""The traced packet at each stage, as far as it can be derived from the text of a trace.

Constants, copies, exchanges, the TTL, NAT and load balancing are followed. A value that exists only on the real
node stays ``UNKNOWN`` until a later match of the same branch reveals it.
"""

import re
from collections.abc import Iterator, Sequence
from functools import cache

from msgspec import Struct, field

from ko_tui.ovn.addresses import ip_field
from ko_tui.ovn.explain.values import address_format, describe_value, value_kind
from ko_tui.ovn.language.actions import Action, ActionCall, Assign, Exchange, ResultCall
from ko_tui.ovn.language.arguments import LbBackend
from ko_tui.ovn.language.lexer import DECIMAL, parse_number
from ko_tui.ovn.language.match import Constant, FieldRef, RequiredValues, StringConstant, Value
from ko_tui.ovn.layout.register_layout import RegisterLayout
from ko_tui.ovn.ovs_flow import read_flow
from ko_tui.ovn.packet import CT_STATES, TRANSPORTS, openflow_name, split_port, with_port
from ko_tui.util.regex import regex

UNKNOWN = "?"
NO_MAC = "00:00:00:00:00:00"

_REGISTER = regex(r"(x{0,2})reg(\d+)(?:\[(\d+)(?:\.\.(\d+))?\])?\Z")
_HEADER_FIELDS = """
pkt.mark ct_state ct_mark ct_label eth.src eth.dst eth.type ip4.src ip4.dst ip6.src ip6.dst ip.proto ip.ttl
arp.spa arp.tpa arp.op arp.sha arp.tha nd.target nd.sll nd.tll tcp.flags tcp.src tcp.dst udp.src udp.dst sctp.src
sctp.dst icmp4.type icmp4.code icmp6.type icmp6.code
"""
_BY_OPENFLOW_NAME = {openflow_name(name): name for name in _HEADER_FIELDS.split()}
_BLOCK_VALUE = regex(
    r"(ip[46]\.(?:src|dst)|(?:tcp|udp|sctp)\.src|ct_state|reg\d+\[[\d.]+\]|x{0,2}reg\d+)\s*=\s*([^,)/\s]+)"
)
_NAT_COMMENT = regex(r"nat\((src|dst)=([^)]+)\)")
_MAC_BINDING_COMMENT = regex(r"MAC binding to ([0-9a-fA-F:]+?)\.?\s*\*/")
# The result of these checks is 0 unless a later match tests for another value.
_USUALLY_ZERO = (
    "check_in_port_sec",
    "check_out_port_sec",
    "chk_lb_hairpin",
    "chk_lb_hairpin_reply",
    "chk_lb_aff",
)


@cache
def register_bits(name: str) -> int:
    """Return the mask of a register, or of a part of one, within all registers as one number; 0 for other names.

    Registers are numbered downwards so that the parts of a wide one keep their order: reg0 is the most
    significant quarter of xxreg0.
    """
    register = _REGISTER.match(name)
    if register is None:
        return 0
    prefix, number, first_bit, last_bit = register.groups()
    words = {"": 1, "x": 2, "xx": 4}[prefix]
    low = int(first_bit or 0)
    high = int(last_bit or first_bit or 32 * words - 1)
    words_below = 16 - (int(number) + 1) * words
    return ((1 << (high - low + 1)) - 1) << (32 * words_below + low)


class RunningPacket(Struct):
    """The values of a packet's fields and registers, by OVN's names and in OVN's spelling."""

    fields: dict[str, str] = field(default_factory=dict)
    registers: dict[str, str] = field(default_factory=dict)  # and flags, by the name that wrote them
    bits: int = 0  # all registers as one number, for reading a part under another name
    unknown: int = 0  # the mask of the bits whose value is unknown
    stack: list[str] = field(default_factory=list)
    has_carried_state: bool = False  # its ct_state is from before a patch port, where a real packet loses it
    ingress_flags: dict[str, str] = field(default_factory=dict)  # in egress: those that ingress left set

    def copy(self) -> RunningPacket:
        """Return an independent packet with the same values."""
        return RunningPacket(
            dict(self.fields),
            dict(self.registers),
            self.bits,
            self.unknown,
            list(self.stack),
            self.has_carried_state,
            dict(self.ingress_flags),
        )

    def view(self) -> dict[str, str]:
        """Return all names and values, header fields first."""
        return {**self.fields, **self.registers}

    def read(self, name: str) -> str:
        """Return the value of a field or register, or ``UNKNOWN``. Registers and flags start as 0."""
        if mask := register_bits(name):
            if self.unknown & mask:
                return UNKNOWN
            return self.registers.get(name) or str((self.bits & mask) // _lowest_bit(mask))
        if name.startswith("flags."):
            return self.registers.get(name, "0")
        return self.fields.get(name, UNKNOWN)

    def write(self, name: str, value: str) -> None:
        """Set a field or register to a value, which may be ``UNKNOWN``."""
        if mask := register_bits(name):
            self._write_register(name, mask, value)
        elif name.startswith("flags"):
            self.registers[name] = value
            self.ingress_flags.pop(name, None)
        else:
            self.fields[name] = value

    def _write_register(self, name: str, mask: int, value: str) -> None:
        overlapping = [other for other in self.registers if register_bits(other) & mask and other != name]
        for other in overlapping:
            del self.registers[other]
        self.registers[name] = value
        number = parse_number(value)
        if number is None:
            self.unknown |= mask
        else:
            self.unknown &= ~mask
            self.bits = (self.bits & ~mask) | (number.value * _lowest_bit(mask) & mask)

    def clear_registers(self, *, is_egress: bool) -> None:
        """Reset registers and flags, as ovn-trace does at the start of a pipeline."""
        flags = {name: value for name, value in self.registers.items() if name.startswith("flags.")}
        self.ingress_flags = {name: value for name, value in flags.items() if is_egress and value != "0"}
        self.registers.clear()
        self.bits = 0
        self.unknown = 0

    def clear_state(self) -> None:
        """Make the packet untracked."""
        self.fields.pop("ct_state", None)
        self.has_carried_state = False

    def add_state(self, flags: set[str], without: set[str]) -> None:
        """Set flags of ct_state, such as ``new``, and clear those in ``without``."""
        current = set(self.fields.get("ct_state", "").split("|")) - {"", UNKNOWN}
        state = (current | flags) - without
        if flags - {"trk"}:
            state.add("trk")
        self.fields["ct_state"] = "|".join(sorted(state, key=CT_STATES.index)) or UNKNOWN

    @property
    def transport(self) -> str:
        """``tcp``, ``udp`` or ``sctp``; "" for other protocols."""
        return next((name for name in TRANSPORTS if f"{name}.dst" in self.fields), "")

    @property
    def family(self) -> str:
        """``ip4`` or ``ip6``; "" if the packet is not IP."""
        return next((name for name in ("ip4", "ip6") if f"{name}.dst" in self.fields), "")

    def endpoint(self, side: str) -> str:
        """Return ``10.16.0.4:53`` or ``[fd00::1]:53`` for ``src`` or ``dst``; "" if the packet is not IP."""
        if not self.family:
            return ""
        address = self.fields.get(f"{self.family}.{side}", UNKNOWN)
        return with_port(address, self.fields.get(f"{self.transport}.{side}", "") if self.transport else "")


def _lowest_bit(mask: int) -> int:
    return mask & -mask


def packet_from_flow(flow: str) -> RunningPacket:
    """Return the packet in the first line of ovn-trace, which has OpenFlow's spelling: ``udp,nw_dst=...``."""
    text = flow.strip().removeprefix("#").strip()
    values = dict(re.findall(r"(?:^|,\s*)(?!icmp_)(\w+)=([^,]*)", text)) | read_flow(text)[1]
    return RunningPacket(
        {ovn_name: values[name] for name, ovn_name in _BY_OPENFLOW_NAME.items() if name in values}
    )


def apply_action(
    packet: RunningPacket,
    action: Action,
    layout: RegisterLayout,
    later: Sequence[RequiredValues] = (),
    beyond: Sequence[RequiredValues] = (),
) -> list[str]:
    """Apply an action to the packet, and return the names that it wrote.

    ``later`` is what the following matches of the same pipeline require; it reveals the results of lookups.
    ``beyond`` is the same for the rest of the branch; it reveals which backend a load balancer chose.
    """
    match action:
        case Assign(field, value):
            return _write(packet, {str(field): _assigned_value(packet, str(field), value)})
        case Exchange(left, right):
            return _write(packet, {str(left): packet.read(str(right)), str(right): packet.read(str(left))})
        case ResultCall(name, field=field):
            default = "0" if name in _USUALLY_ZERO else UNKNOWN
            return _write(packet, {str(field): _required_value(str(field), later) or default})
        case ActionCall("ct_lb" | "ct_lb_mark" | "ct_lb_mark_local", {"backends": backends}) if backends:
            return _load_balance(packet, backends, beyond, layout)
        case ActionCall():
            return _apply_call(packet, action)
    return []


def _write(packet: RunningPacket, values: dict[str, str]) -> list[str]:
    """Write values to the packet, and return their names."""
    for name, value in values.items():
        packet.write(name, value)
    return list(values)


def _assigned_value(packet: RunningPacket, target: str, value: Value | FieldRef) -> str:
    if isinstance(value, FieldRef):
        text = packet.read(str(value))
        return text if address_format(target) is DECIMAL else describe_value(value_kind(target), text)
    return value.value if isinstance(value, StringConstant) else str(value)


def _apply_call(packet: RunningPacket, call: ActionCall) -> list[str]:
    match call:
        case ActionCall("ip.ttl--"):
            ttl = packet.read("ip.ttl")
            return _write(packet, {"ip.ttl": str(int(ttl) - 1) if ttl.isdecimal() else UNKNOWN})
        case ActionCall("ct_clear"):
            packet.clear_state()
            return ["ct_state"]
        case ActionCall("push", {"field": field}):
            packet.stack.append(packet.read(str(field)))
        case ActionCall("pop", {"field": field}):
            return _write(packet, {str(field): packet.stack.pop() if packet.stack else UNKNOWN})
    return []


def apply_text(packet: RunningPacket, text: str) -> list[str]:
    """Apply a comment of a trace or the header of a block, and return the names that it wrote."""
    return _apply_comment(packet, text) if text.startswith("/*") else _apply_block_header(packet, text)


def _apply_comment(packet: RunningPacket, comment: str) -> list[str]:
    values = {}
    if nat := _NAT_COMMENT.search(comment):
        side, address = nat.groups()
        values[f"{ip_field(address)}.{side}"] = address
    if binding := _MAC_BINDING_COMMENT.search(comment):
        values["eth.dst"] = binding[1]
    elif comment.startswith("/* No MAC binding"):
        values["eth.dst"] = NO_MAC
    return _write(packet, values)


def _apply_block_header(packet: RunningPacket, header: str) -> list[str]:
    written = _write(packet, dict(_BLOCK_VALUE.findall(header)))
    if "ct_state" in written or not header.startswith(("ct_lb", "ct_next", "ct_snat", "ct_dnat")):
        return written
    # The packet passed conntrack, but the header lacks the state: it is ovn-trace's default, or later matches show it.
    if "default (use --ct" in header:
        packet.add_state({"est", "trk"}, set())
        return [*written, "ct_state"]
    if header.startswith(("ct_lb", "ct_next")):
        packet.fields.setdefault("ct_state", UNKNOWN)
    return written


def learn(packet: RunningPacket, match: RequiredValues) -> None:
    """Fill in unknown values from what a flow that matched requires."""
    for name, values in match.items():
        value = _exact_value(values)
        if value and (_is_pending(packet, name) or packet.ingress_flags.get(name) == value):
            packet.write(name, value)
    flags, without = required_state(match)
    if flags or (without and packet.fields.get("ct_state")):
        packet.add_state(flags, without)


def required_state(match: RequiredValues) -> tuple[set[str], set[str]]:
    """Return the flags of ct_state that a match requires, and those that it excludes."""
    tested = {name.removeprefix("ct."): values for name, values in match.items() if name.startswith("ct.")}
    flags = {flag for flag, values in tested.items() if _exact_value(values) == "1"}
    return flags, tested.keys() - flags


def _is_pending(packet: RunningPacket, name: str) -> bool:
    """Return whether a register or a field of this packet has an unknown value."""
    return packet.read(name) == UNKNOWN and (name in packet.fields or register_bits(name) != 0)


def _required_value(name: str, later: Sequence[RequiredValues]) -> str | None:
    """Return the value that the first later test of a field requires, or None."""
    return next(map(_exact_value, _tests(later, name)), None)


def _tests(later: Sequence[RequiredValues], *names: str) -> Iterator[Sequence[Value]]:
    """Yield the values that each later test of one of these fields accepts."""
    return (match[name] for match in later for name in names if name in match)


def _exact_value(values: Sequence[Value]) -> str | None:
    """Return the only value that a test accepts; None for a prefix or a set."""
    value = values[0] if len(values) == 1 else None
    if isinstance(value, StringConstant):
        return value.value
    return str(value) if isinstance(value, Constant) and value.mask is None else None


def _load_balance(
    packet: RunningPacket,
    backends: Sequence[LbBackend],
    later: Sequence[RequiredValues],
    layout: RegisterLayout,
) -> list[str]:
    """Set the destination to the chosen backend, as far as that is known."""
    family = packet.family or ip_field(str(backends[0].address))
    chosen = _tested_backend(backends, later, layout)
    if chosen is None and _required_value(layout.hairpin, later) == "1":  # the backend is the sender itself
        chosen = next((each for each in backends if str(each.address) == packet.read(f"{family}.src")), None)
    ports = {chosen.port} if chosen else {backend.port for backend in backends}
    port = ports.pop() if len(ports) == 1 else None
    return _send_to(
        packet, family, str(chosen.address) if chosen else UNKNOWN, UNKNOWN if port is None else str(port)
    )


def _tested_backend(
    backends: Sequence[LbBackend], later: Sequence[RequiredValues], layout: RegisterLayout
) -> LbBackend | None:
    """Return the backend that a later match names, or the only one that fits all later matches."""
    if len(backends) == 1:
        return backends[0]
    by_address = {str(backend.address): backend for backend in backends}
    for address in map(_exact_value, _tests(later, "ip4.dst", "ip6.dst", *layout.next_hops)):
        if address in by_address:
            return by_address[address]
    fitting = [backend for backend in backends if _fits_destination_tests(backend.address.value, later)]
    return fitting[0] if len(fitting) == 1 else None


def _fits_destination_tests(address: int, later: Sequence[RequiredValues]) -> bool:
    for values in _tests(later, "ip4.dst", "ip6.dst"):
        prefixes = [value for value in values if isinstance(value, Constant)]
        if prefixes and not any(_is_in_prefix(address, prefix) for prefix in prefixes):
            return False
    return True


def _is_in_prefix(address: int, prefix: Constant) -> bool:
    return (address if prefix.mask is None else address & prefix.mask) == prefix.value


def _send_to(packet: RunningPacket, family: str, address: str, port: str) -> list[str]:
    values = {f"{family}.dst": address}
    if packet.transport and port:
        values[f"{packet.transport}.dst"] = port
    return _write(packet, values)


def translate(packet: RunningPacket, endpoint: str) -> list[str]:
    """Apply ``--lb-dst=IP[:PORT]`` at a load balancing action without backends (ovn-trace, execute_ct_lb)."""
    address, port = split_port(endpoint)
    family = ip_field(address)
    return _send_to(packet, family, address, port) if packet.family == family else []
