"""Evaluate a match clause by clause: each is true, false or unknown for a packet, and has the packet's value."""

from collections.abc import Callable, Mapping
from functools import cache, cached_property
from typing import Any

from msgspec import Struct

from ko_tui.ovn.explain.values import PROTOCOLS, address_format
from ko_tui.ovn.language.lexer import Format, format_value, ip4, ip6, mac, parse_number
from ko_tui.ovn.language.match import (
    AddressSet,
    Compare,
    Constant,
    Expression,
    FieldRef,
    Not,
    Or,
    PortGroup,
    comparisons,
    fields,
    terms,
)
from ko_tui.ovn.language.match_parser import parse
from ko_tui.ovn.language.symbols import Symbol, table
from ko_tui.ovn.layout.register_layout import RegisterLayout
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.ovn.simulate import matching
from ko_tui.ovn.simulate.matching import Scope, empty_scope
from ko_tui.ovn.simulate.microflow import MicroflowError as MicroflowError  # what evaluate raises
from ko_tui.ovn.simulate.microflow import packet_of, parse_microflow
from ko_tui.ovn.simulate.packet_format import ct_text
from ko_tui.ovn.simulate.packet_state import (
    EMPTY,
    VLAN_PRESENT,
    Eth,
    Proto,
    State,
    locate_field,
    locate_register,
)
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import plural, tr

FAMILIES = {Eth.IP: "IPv4", Eth.IPV6: "IPv6", Eth.ARP: "ARP"}
MAX_MEMBERS = 20
"""How many members of a set are listed with a clause."""

_ADDRESS_BITS = {Format.IPV4: 32, Format.IPV6: 128, Format.ETHERNET: 48}
PortName = Callable[[int], str]


class Clause(Struct, frozen=True):
    """One term of a match, evaluated for a packet."""

    text: str
    value: bool | None  # None: unknown
    packet: str = ""  # the packet's values of the fields in the term, formatted for display
    note: str = ""  # about a set: "10.16.0.9 is not in $np1.allow"
    members: tuple[str, ...] = ()  # the first members of that set
    alternatives: tuple[Clause, ...] = ()  # the terms of an "or"
    protocol: str = ""  # "IPv4 TCP"; set if the packet has no value for any field in the term


class View(Struct, dict=True):
    """A packet and the names in scope. ``known`` has the known bits of each key; None means all bits."""

    state: State
    scope: Scope
    port_name: PortName
    known: Mapping[str, int] | None = None

    @cached_property
    def scopes(self) -> tuple[Scope, Scope]:
        """Return the scopes that decide whether the packet must match and whether it may match."""
        return self.scope.partial(self.known)


def clauses(expression: Expression, view: View) -> list[Clause]:
    """Evaluate the terms of the top-level "and", in written order."""
    return [evaluate_clause(term, view) for term in terms(expression)]


def evaluate_clause(term: Expression, view: View) -> Clause:
    """Evaluate one term."""
    alternatives = tuple(evaluate_clause(part, view) for part in term.terms) if isinstance(term, Or) else ()
    note, members = _membership(term.term if isinstance(term, Not) else term, view)
    packet, protocol = _packet_values(term, view)
    return Clause(str(term), judge(term, view), packet, note, members, alternatives, protocol)


def judge(expression: Expression, view: View) -> bool | None:
    """Return whether the packet matches; None when that depends on something unknown."""
    return matching.judge(expression, view.state, view.scopes)


def _packet_values(term: Expression, view: View) -> tuple[str, str]:
    """Return ``Clause.packet`` and ``Clause.protocol`` for a term.

    A single value is shown alone, several with their field names. The packet's protocol stands in for predicates
    and for fields that the packet does not have.
    """
    refs = list(dict.fromkeys(fields(term)))
    protocol = _describe_with_vlan(view) if _only_vlan_fields(refs) else describe_protocol(view)
    has_predicate = any(view.scope.symbols[ref.name].kind == "predicate" for ref in refs)
    absent = [ref for ref in refs if _lacks_field(ref, view)]
    values = _field_values(term, [ref for ref in refs if ref not in absent], view)
    if values:
        return _describe_values(values, absent, has_predicate, protocol), ""
    if absent:
        return f"none: {tr('the packet is {what}', what=protocol)}", protocol
    return (protocol, protocol) if has_predicate else ("", "")


def _only_vlan_fields(refs: list[FieldRef]) -> bool:
    return bool(refs) and all(ref.name.startswith("vlan.") for ref in refs)


def _field_values(term: Expression, refs: list[FieldRef], view: View) -> dict[FieldRef, str]:
    """Return the packet's values of these fields, in the notation of the term's first constant."""
    operands = (value for comparison in comparisons(term) for value in comparison.values)
    notation = next((value.format for value in operands if isinstance(value, Constant)), None)
    return {
        ref: value
        for ref in refs
        if view.scope.symbols[ref.name].kind != "predicate" and (value := _field_text(ref, view, notation))
    }


def _describe_values(
    values: dict[FieldRef, str], absent: list[FieldRef], has_predicate: bool, protocol: str
) -> str:
    text = ", ".join(f"{ref} = {value}" for ref, value in values.items())
    if absent:
        missing = tr(" and no ").join(map(str, absent))
        return tr("{values}, but no {fields}: it is {what}", values=text, fields=missing, what=protocol)
    if has_predicate:
        return tr("{values}, and is {what}", values=text, what=protocol)
    return next(iter(values.values())) if len(values) == 1 else text


def _lacks_field(ref: FieldRef, view: View) -> bool:
    """Return whether the packet fails the field's prerequisites, as an ARP packet does for ``ip4.src``."""
    symbol = view.scope.symbols[ref.name]
    if (
        symbol.kind == "predicate"
        or not symbol.prerequisites
        or locate_field(view.scope.version, ref) is None
    ):
        return False
    _, may_match = view.scopes
    return not may_match.predicate(symbol.prerequisites)(view.state)


def _field_text(ref: FieldRef, view: View, notation: Format | None = None) -> str:
    """Return the packet's value of a field for display; "" for a field that packets do not store."""
    symbol = view.scope.symbols[ref.name]
    if symbol.kind == "predicate":
        return describe_protocol(view)
    location = locate_field(view.scope.version, ref)
    if location is None:
        return ""
    if view.known is not None and view.known.get(location.key, 0) & location.mask != location.mask:
        return tr("unspecified")
    value = location.read(view.state)
    is_port = symbol.width == 0
    return view.port_name(value) if is_port else _format_field(str(ref), value, notation)


def _format_field(name: str, value: int, notation: Format | None) -> str:
    """Format a value in the usual notation of its field, else in ``notation``."""
    if (address := address_format(name)) is not Format.DECIMAL:
        return format_value(value, address)
    if name == "ip.proto" and value in PROTOCOLS:
        return f"{value} ({PROTOCOLS[value]})"
    if name == "eth.type":
        return f"{value:#x} ({FAMILIES[value]})" if value in FAMILIES else f"{value:#x}"
    if name == "ct_state":
        return ct_text(value)
    return _format_number(value, notation)


def _format_number(value: int, notation: Format | None) -> str:
    if notation in _ADDRESS_BITS and value.bit_length() <= _ADDRESS_BITS[notation]:
        return format_value(value, notation)
    return f"{value:#x}" if notation is Format.HEXADECIMAL or value > 0xFFFFF else str(value)


def describe_protocol(view: View) -> str:
    """Return the packet's protocol: ``IPv4 TCP``, ``ARP``."""
    if not _is_specified(view, "eth.type"):
        return tr("of unspecified type")
    eth_type = view.state["eth.type"]
    family = FAMILIES.get(eth_type) or tr("of Ethernet type {type}", type=f"{eth_type:#x}")
    if eth_type not in (Eth.IP, Eth.IPV6) or not _is_specified(view, "nw_proto"):
        return family
    proto = view.state["nw_proto"]
    if proto == Proto.ICMPV6 and eth_type == Eth.IPV6:
        return PROTOCOLS[proto]
    return f"{family} {PROTOCOLS.get(proto) or tr('protocol {number}', number=proto)}"


def _describe_with_vlan(view: View) -> str:
    protocol = describe_protocol(view)
    if not _is_specified(view, "vlan.tci", VLAN_PRESENT):
        return protocol
    tci = view.state["vlan.tci"]
    if tci & VLAN_PRESENT:
        return tr("{kind} in VLAN {vlan}", kind=protocol, vlan=tci & 0xFFF)
    return tr("{kind} without a VLAN tag", kind=protocol)


def _is_specified(view: View, key: str, bits: int = -1) -> bool:
    """Return whether any of these bits of a key are known."""
    return view.known is None or bool(view.known.get(key, 0) & bits)


def _membership(term: Expression, view: View) -> tuple[str, tuple[str, ...]]:
    """Return ``Clause.note`` and ``Clause.members`` for a comparison with one named set."""
    if not isinstance(term, Compare) or len(term.values) != 1:
        return "", ()
    named_set = term.values[0]
    if isinstance(named_set, AddressSet):
        members = view.scope.address_set(named_set.name)
    elif isinstance(named_set, PortGroup):
        members = view.scope.port_group(named_set.name)
    else:
        return "", ()
    if members is None:
        return tr("{set} is not in the database", set=named_set), ()
    listed = members[:MAX_MEMBERS]
    if _lacks_field(term.field, view):
        return "", listed
    value = _field_text(term.field, view)
    size = plural(len(members), "which has 1 member", "which has {count} members", none="which is empty")
    if judge(Compare(term.field, "==", term.value), view):
        return tr("{value} is in {set}, {size}", value=value, set=named_set, size=size), listed
    return tr("{value} is not in {set}, {size}", value=value, set=named_set, size=size), listed


@cache
def _header_fields() -> tuple[Symbol, ...]:
    """Return the fields of the headers that follow the Ethernet header."""
    return tuple(
        symbol for symbol in table().values() if symbol.key and symbol.prerequisites and not symbol.shift
    )


def fields_of(state: State) -> dict[str, str]:
    """Return the packet's header fields, with OVN's names and notation."""
    values = {"eth.src": mac(state["eth.src"]), "eth.dst": mac(state["eth.dst"])}
    for field in _header_fields():
        if empty_scope().predicate(field.written)(state):
            values[field.name] = format_value(state[field.key], address_format(field.name))
    return values


def next_hop_of(state: State, layout: RegisterLayout) -> dict[str, str]:
    """Return the register that holds a router's next hop, with its address; empty if it is not set."""
    name, spell = (layout.next_hop6, ip6) if state["eth.type"] == Eth.IPV6 else (layout.next_hop4, ip4)
    place = locate_register(name)
    return {name: spell(place.read(state))} if state[place.key] else {}


def evaluate(match: str, microflow: str, *, version: OvnVersion = DEFAULT) -> dict[str, Any]:
    """Evaluate a match for a microflow, and return ``{"value", "clauses"}``.

    Fields that the microflow does not set, address sets, port groups and conntrack marks are unknown.
    Raises ExpressionError for an invalid match and MicroflowError for an invalid microflow.
    """
    names = {"": 0, "none": 0}
    scope = Scope(
        version,
        lambda _: None,
        lambda _: None,
        lambda name: names.setdefault(name, len(names)),
        lambda _: True,
    )
    expression = parse(match, version=scope.version)
    state, known = packet_of(parse_microflow(microflow, version), scope)
    view = View(
        state, scope, lambda number: {n: name for name, n in names.items() if n}.get(number, ""), known
    )
    return {
        "value": judge(expression, view),
        "clauses": [clause_json(clause) for clause in clauses(expression, view)],
    }


def clause_json(clause: Clause) -> dict[str, Any]:
    """Return a clause as plain values, without its empty optional keys."""
    optional = {
        "note": clause.note,
        "members": list(clause.members),
        "clauses": [clause_json(part) for part in clause.alternatives],
    }
    required = {"text": clause.text, "value": clause.value, "packet": clause.packet}
    return required | {name: value for name, value in optional.items() if value}


_PROTOCOLS = {Protocol.TCP: Proto.TCP, Protocol.UDP: Proto.UDP, Protocol.SCTP: Proto.SCTP}


def state_of(packet: Packet) -> State:
    """Return the state for a packet's header fields. ``inport`` is not set."""
    state = dict(EMPTY)
    protocol = packet.protocol
    for name, value in packet.fields():
        number = parse_number(str(value))
        assert number is not None, value
        state[table()[name].key or name] = number.value
    v4 = packet.family == 4
    is_ip = protocol not in (Protocol.ARP_REQUEST, Protocol.ARP_REPLY)
    if is_ip:
        state["nw_proto"] = _PROTOCOLS.get(protocol, Proto.ICMP if v4 else Proto.ICMPV6)
        state["eth.type"] = Eth.IP if v4 else Eth.IPV6
    else:
        state["eth.type"] = Eth.ARP
    return state
