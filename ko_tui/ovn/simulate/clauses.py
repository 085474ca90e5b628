"""A match taken apart: each clause true, false or unknown for a packet, with the packet's own value beside it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache, cached_property
from typing import Any

from msgspec import Struct

from ko_tui.i18n import tr
from ko_tui.ovn.explain.values import PROTOCOLS, address_format
from ko_tui.ovn.language.lexer import Format, format_value, ip4, ip6, mac, parse_number
from ko_tui.ovn.language.match import (
    AddressSet,
    Boolean,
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
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.ovn.simulate import matching
from ko_tui.ovn.simulate.matching import Scope, empty_scope
from ko_tui.ovn.simulate.microflow import MicroflowError as MicroflowError  # what evaluate raises
from ko_tui.ovn.simulate.microflow import packet_of, parse_microflow
from ko_tui.ovn.simulate.packet_format import ct_text
from ko_tui.ovn.simulate.packet_state import EMPTY, Eth, Proto, State, locate_field
from ko_tui.ovn.versions import DEFAULT, OvnVersion

FAMILIES = {Eth.IP: "IPv4", Eth.IPV6: "IPv6", Eth.ARP: "ARP"}
MEMBERS = 20
"""Members of a set that are told with a clause."""
VLAN_PRESENT = 0x1000  # the bit that Open vSwitch keeps for "has a tag" (ovs-fields(7), vlan_tci)
NONE = "none: "  # before what the packet is instead, where it has no such field
PortName = Callable[[int], str]


class Clause(Struct, frozen=True):
    """One term of a match. ``value`` None: not known. ``packet`` is what the packet has there, as a person reads it.

    ``note`` is a sentence about sets ("10.16.0.9 is not in $np1.allow"); ``members`` the first of the set's members.
    ``is_kind``: ``packet`` says what the packet is ("IPv4 TCP"), because the term asks for no value.
    """

    text: str
    value: bool | None
    packet: str = ""
    note: str = ""
    members: tuple[str, ...] = ()
    alternatives: tuple[Clause, ...] = ()  # the terms of an "or"
    is_kind: bool = False

    def sentence(self) -> str:
        """Return what the packet is or has there, without a full stop; "" when there is nothing to say."""
        if self.note or not self.packet:
            return self.note
        if self.packet.startswith(NONE):
            return self.packet.removeprefix(NONE)
        return tr("the packet is {what}" if self.is_kind else "the packet has {what}", what=self.packet)


class View(Struct, dict=True):
    """A packet to judge matches by. ``known`` says which bits of each key are known; None: all of them."""

    state: State
    scope: Scope
    port_name: PortName
    known: Mapping[str, int] | None = None

    @cached_property
    def scopes(self) -> tuple[Scope, Scope]:
        """Return what decides whether the packet must match, and whether it may."""
        return self.scope.partial(self.known)


def clauses(expression: Expression, view: View) -> list[Clause]:
    """Return the terms that must all hold, judged, in written order."""
    return [clause(term, view) for term in terms(expression)]


def clause(term: Expression, view: View) -> Clause:
    """Judge one term."""
    parts = tuple(clause(each, view) for each in term.terms) if isinstance(term, Or) else ()
    note, members = _membership(term.term if isinstance(term, Not) else term, view)
    packet, is_kind = _values(term, view)
    return Clause(str(term), judge(term, view), packet, note, members, parts, is_kind)


def judge(expression: Expression, view: View) -> bool | None:
    """Return whether the packet matches; None when that depends on something unknown."""
    return matching.judge(expression, view.state, view.scopes)


# -- Values of the packet --
def _values(term: Expression, view: View) -> tuple[str, bool]:
    """Return the values of the fields that a term names, and whether they say only what the packet is.

    One value stands as it is, several with their names; predicates and fields that the packet has not are told
    together by what the packet is instead.
    """
    asked = (value for comparison in comparisons(term) for value in comparison.values)
    shape = next((value.format for value in asked if isinstance(value, Constant)), None)
    named = list(dict.fromkeys(fields(term)))
    what = summary(view, tag=bool(named) and all(ref.name.startswith("vlan.") for ref in named))
    values: list[tuple[FieldRef, str]] = []
    absent: list[FieldRef] = []
    kinds = 0
    for ref in named:
        if view.scope.symbols[ref.name].kind == "predicate":
            kinds += 1
        elif (value := shown(ref, view, shape)).startswith(NONE):
            absent.append(ref)
        elif value:
            values.append((ref, value))
    if not values:
        return (
            (f"{NONE}{tr('the packet is {what}', what=what)}", False)
            if absent
            else (what, True)
            if kinds
            else ("", False)
        )
    words = (
        values[0][1] if len(values) + len(absent) + kinds == 1 else ", ".join(f"{r} = {v}" for r, v in values)
    )
    if absent:
        missing = tr(" and no ").join(map(str, absent))
        words = tr("{values}, but no {fields}: it is {what}", values=words, fields=missing, what=what)
    elif kinds:
        words = tr("{values}, and is {what}", values=words, what=what)
    return words, False


def shown(ref: FieldRef, view: View, shape: Format | None = None) -> str:
    """Return a field's value for people, or what the packet is instead when it has no such field."""
    symbol = view.scope.symbols[ref.name]
    if symbol.kind == "predicate":
        return summary(view)
    place = locate_field(view.scope.version, ref)
    if place is None:
        return ""
    if symbol.prerequisites and not view.scopes[1].predicate(symbol.prerequisites)(view.state):
        return f"{NONE}{tr('the packet is {what}', what=summary(view))}"
    if view.known is not None and view.known.get(place.key, 0) & place.mask != place.mask:
        return tr("unspecified")
    return _spelled(ref, place.read(view.state), symbol.width == 0, shape, view)


def _spelled(ref: FieldRef, value: int, is_string: bool, shape: Format | None, view: View) -> str:
    name = str(ref)
    if is_string:
        return view.port_name(value)
    if (form := address_format(name)) is not Format.DECIMAL:
        return format_value(value, form)
    if ref.low is None:
        if name == "ip.proto" and value in PROTOCOLS:
            return f"{value} ({PROTOCOLS[value]})"
        if name == "eth.type":
            return f"{value:#x}" + (f" ({FAMILIES[value]})" if value in FAMILIES else "")
        if name == "ct_state":
            return ct_text(value)
    if shape in (Format.IPV4, Format.IPV6, Format.ETHERNET) and value >> {
        Format.IPV4: 32, Format.IPV6: 128, Format.ETHERNET: 48}[shape] == 0:  # fmt: skip
        return format_value(value, shape)
    return f"{value:#x}" if shape is Format.HEXADECIMAL or value > 0xFFFFF else str(value)


def summary(view: View, *, tag: bool = False) -> str:
    """Return the packet's protocol in a word or two: ``IPv4 TCP``, ``ARP``; with ``tag`` its VLAN too."""
    if tag:
        tci = view.state["vlan.tci"]
        known = view.known is None or view.known.get("vlan.tci", 0) & VLAN_PRESENT
        kind = summary(view)
        if not known:
            return kind
        if tci & VLAN_PRESENT:
            return tr("{kind} in VLAN {vlan}", kind=kind, vlan=tci & 0xFFF)
        return tr("{kind} without a VLAN tag", kind=kind)
    state = view.state
    if view.known is not None and not view.known.get("eth.type"):
        return tr("of unspecified type")
    ether = state["eth.type"]
    family = FAMILIES.get(ether) or tr("of Ethernet type {type}", type=f"{ether:#x}")
    if ether not in (Eth.IP, Eth.IPV6):
        return family
    if view.known is not None and not view.known.get("nw_proto"):
        return family
    proto = state["nw_proto"]
    if proto == Proto.ICMPV6 and ether == Eth.IPV6:
        return PROTOCOLS[proto]
    return f"{family} {PROTOCOLS.get(proto) or tr('protocol {number}', number=proto)}"


def _membership(term: Expression, view: View) -> tuple[str, tuple[str, ...]]:
    """Return the sentence and members for a comparison with one named set."""
    if isinstance(term, Boolean) or not isinstance(term, Compare) or len(term.values) != 1:
        return "", ()
    value = term.values[0]
    if isinstance(value, AddressSet):
        members = view.scope.address_set(value.name)
    elif isinstance(value, PortGroup):
        members = view.scope.port_group(value.name)
    else:
        return "", ()
    if members is None:
        return tr("{set} is not in the database", set=value), ()
    inside = judge(Compare(term.field, "==", term.value), view)
    packet = shown(term.field, view)
    if packet.startswith(NONE):
        return "", members[:MEMBERS]
    size = (
        tr("which has {count} members", count=len(members))
        if len(members) > 1
        else tr("which has 1 member" if members else "which is empty")
    )
    return tr(
        "{value} is in {set}, {size}" if inside else "{value} is not in {set}, {size}",
        value=packet,
        set=value,
        size=size,
    ), members[:MEMBERS]


@cache
def _headers() -> tuple[Symbol, ...]:
    """Return the fields behind the Ethernet header."""
    return tuple(each for each in table().values() if each.key and each.prerequisites and not each.shift)


def fields_of(state: State) -> dict[str, str]:
    """Return the header fields that the packet has, by OVN's names and in its spelling."""
    found = {"eth.src": mac(state["eth.src"]), "eth.dst": mac(state["eth.dst"])}
    for field in _headers():
        if empty_scope().predicate(field.written)(state):
            found[field.name] = format_value(state[field.key], address_format(field.name))
    return found


def next_hop_of(state: State) -> dict[str, str]:
    """Return the register of a router's next hop and its address; nothing while there is none."""
    if not (hop := state["xxreg0"]):
        return {}
    return {"xxreg0": ip6(hop)} if state["eth.type"] == Eth.IPV6 else {"reg0": ip4(hop >> 96)}


# -- Whether a packet matches, and which clause fails --


def evaluate(match: str, microflow: str, *, version: OvnVersion = DEFAULT) -> dict[str, Any]:
    """Return ``{"value", "clauses"}``; what the microflow does not name is unknown, as are sets and conntrack marks.

    Raises ExpressionError for the match and MicroflowError for the microflow.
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
        "clauses": [clause_json(each) for each in clauses(expression, view)],
    }


def clause_json(clause: Clause) -> dict[str, Any]:
    """Return a clause as plain values, without what it does not have."""
    more = {
        "note": clause.note,
        "members": list(clause.members),
        "clauses": [clause_json(part) for part in clause.alternatives],
    }
    made = {"text": clause.text, "value": clause.value, "packet": clause.packet}
    return made | {name: value for name, value in more.items() if value}


_PROTOCOLS = {Protocol.TCP: Proto.TCP, Protocol.UDP: Proto.UDP, Protocol.SCTP: Proto.SCTP}


def state_of(packet: Packet) -> State:
    """Return the state of a packet whose fields are known, without its port."""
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
    return state | {"eth.type": (Eth.IP if v4 else Eth.IPV6) if is_ip else Eth.ARP}
