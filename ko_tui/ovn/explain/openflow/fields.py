"""Translate the fields and values of an OpenFlow flow to those of logical flows (ovs-fields(7), ovn-sb(5)).

ovn-controller writes a register through the widest one that overlaps it: ``reg8[16]`` is ``xreg4[48]``. The words for
the result are those of logical flows. A field that OVN has no name for keeps the name in Open vSwitch.
"""

import re
from collections.abc import Iterator
from functools import lru_cache

from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.values import ADDRESS_KINDS, parse_ct_state
from ko_tui.ovn.language.lexer import Format, parse_number, prefix_mask
from ko_tui.ovn.language.match import Compare, Constant, Expression, FieldRef, Not, StringConstant
from ko_tui.ovn.language.symbols import table
from ko_tui.ovn.layout.registers import RegisterField
from ko_tui.ovn.ovs_flow import match_fields, split_actions
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

FieldValues = dict[FieldRef, Constant | StringConstant]

_PREDICATES = {
    "ip": ("ip4",),
    "ipv6": ("ip6",),
    "icmp": ("icmp4",),
    **{f"{name}6": (name, "ip6") for name in ("tcp", "udp", "sctp")},
}
_WHOLE_TERMS: dict[tuple[str, str], Expression] = {
    ("nw_frag", "yes"): FieldRef("ip.is_frag"),
    ("nw_frag", "not_later"): Not(FieldRef("ip.later_frag")),
    ("vlan_tci", "0x1000/0x1000"): FieldRef("vlan.present"),
    ("vlan_tci", "0x0000/0x1000"): Not(FieldRef("vlan.present")),
    ("dl_dst", "01:00:00:00:00:00/01:00:00:00:00:00"): FieldRef("eth.mcast"),
}
# These tables of ovn-controller read the registers of the logical stage that looks them up.
_CALLERS = {
    **dict.fromkeys(("lb_hairpin", "lb_hairpin_reply", "snat_hairpin"), "ls_in_pre_hairpin"),
    "mac_binding": "lr_in_arp_resolve",
}
# Most names differ only in their header: dl_src is eth.src.
_HEADERS = {"dl": "eth", "nw": "ip", "ipv6": "ip6", "icmp": "icmp4", "icmpv6": "icmp6"}
_RENAMED = {"ip.src": "ip4.src", "ip.dst": "ip4.dst", "ip.tos": "ip.dscp", "eth.vlan": "vlan.vid"}
_WHOLE_MASKS = {"ip.dscp": "/0x3f", "tun_id": "/0xffffff"}
_FIELD = regex(r"(?s)(?:[no]xm_(?:of|nx)_)?(.*?)(?:\[(\d{0,3})(?:\.\.(\d{1,3}))?\])?$")
_NORTHD_REGISTER = regex(r"x*reg\d\b")
_WIDEST_REGISTER = regex(r"xxreg[01]")
_HAS_BITS = regex(r"x*reg\d|flags|ct_mark|ct_label|vlan\.tci")
_ASSIGNMENTS = (
    regex(r"(?:load|set_field):(?P<value>.+)->(?P<field>.+)"),
    regex(r"(?:mod|write|set)_(?P<field>\w+):(?P<value>.+)"),
)
_HEX = r"(0x[\da-f]+|0)"
_LOADED_HALVES = regex(rf"load:{_HEX}->(\w+)\[0\.\.63\],load:{_HEX}->\2\[64\.\.127\]")
_TESTED_QUARTERS = regex(rf"\breg([04])={_HEX},reg[15]={_HEX},reg[26]={_HEX},reg[37]={_HEX}(?=,|$)")
_SET_BITS = regex(r"1+")
_DECIMAL_BITS = 24  # of the largest tunnel key


class OpenFlowContext(MatchContext):
    """What decides the meaning of the fields in an OpenFlow flow."""

    stages: tuple[str, ...] = ()  # the logical stages that its table can implement, or else the table's key
    protocol: str | None = None  # that it matches, such as tcp6
    is_ovn: bool = True  # False on a bridge that OVN does not program

    def register(self, name: str) -> RegisterField | None:
        """Return the meaning of a register; None if it has none in this table, or more than one."""
        if not _NORTHD_REGISTER.match(name):
            # A zone and a port key have 16 bits.
            return super().register(name.removesuffix("[0..15]")) if self.is_ovn else None
        stages = (_CALLERS.get(stage, stage) for stage in self.stages)
        contexts = (
            MatchContext(self.version, stage, self.names, self.is_read)
            for stage in stages
            if stage.startswith(("ls_", "lr_"))
        )
        meanings = {context.register(name) for context in contexts} - {None}
        return meanings.pop() if len(meanings) == 1 else None


def logical_terms(match: str, context: OpenFlowContext) -> Iterator[tuple[str, Expression]]:
    """Yield the terms of a match in OVN's language, each with the name of its OpenFlow field."""
    for name, value in match_fields(_TESTED_QUARTERS.sub(_joined_quarters, match)).items():
        if not value:
            yield from ((name, FieldRef(predicate)) for predicate in _PREDICATES.get(name, (name,)))
        elif (name, value) in _WHOLE_TERMS:
            yield name, _WHOLE_TERMS[name, value]
        elif name == "ct_state" and (flags := parse_ct_state(value)):
            for flag, is_set in flags.items():
                yield name, FieldRef(f"ct.{flag}") if is_set else Not(FieldRef(f"ct.{flag}"))
        else:
            for field, constant in _field_values(name, value, context).items():
                yield name, Compare(field, "==", constant)


def whole_actions(actions: str) -> list[str]:
    """Return the actions of a flow, with one ``load`` for the two halves of an IPv6 address."""
    return split_actions(_LOADED_HALVES.sub(_joined_halves, actions))


def assigned_values(action: str, context: OpenFlowContext) -> FieldValues:
    """Return the constants that an action sets, by field. The result is empty for other actions."""
    parts = next(filter(None, (pattern.fullmatch(action) for pattern in _ASSIGNMENTS)), None)
    return _field_values(parts["field"], parts["value"], context) if parts else {}


def logical_field(text: str, context: OpenFlowContext) -> FieldRef:
    """Return a field under OVN's name: ``reg8[16]`` for ``OXM_OF_PKT_REG4[48]``."""
    name, low, high = _FIELD.findall(text.lower())[0]
    name = _logical_name(name.replace("pkt_reg", "xreg"), context)
    return _bits(name, int(low), int(high or low), context) if low else FieldRef(name)


def _joined_halves(halves: re.Match[str]) -> str:
    low, field, high = halves.groups()
    return f"load:{int(high, 16) << 64 | int(low, 16):#x}->{field}[]"


def _joined_quarters(quarters: re.Match[str]) -> str:
    first, *values = quarters.groups()
    return f"xxreg{int(first) // 4}=0x" + "".join(f"{int(value, 16):08x}" for value in values)


def _logical_name(name: str, context: OpenFlowContext) -> str:
    if name == "reg10" and context.is_ovn:
        return "flags"
    header, _, member = name.partition("_")
    if header in ("tp", "icmp") and context.protocol:
        header = _PREDICATES.get(context.protocol, (context.protocol,))[0]
    dotted = f"{_HEADERS.get(header, header)}.{member}"
    return _RENAMED.get(dotted) or (dotted if dotted in table(context.version) else name)


def _bits(name: str, low: int, high: int, context: OpenFlowContext) -> FieldRef:
    return _narrowest(name, low, high, context.version) if context.is_ovn else FieldRef(name, low, high)


@lru_cache(1024)
def _narrowest(name: str, low: int, high: int, version: OvnVersion) -> FieldRef:
    """Return some bits of a field as bits of the narrowest symbol that has them all."""
    symbol = table(version).get(name)
    if symbol is None:
        return FieldRef(name, low, high)
    if symbol.parent:
        return _narrowest(symbol.parent, symbol.low + low, symbol.low + high, version)
    parts = (part for part in table(version).values() if part.parent == name)
    covering = (part for part in parts if part.low <= low and high < part.low + part.width)
    symbol = min(covering, key=lambda part: part.width, default=symbol)
    if high - low + 1 == symbol.width:
        return FieldRef(symbol.name)
    return FieldRef(symbol.name, low - symbol.low, high - symbol.low)


def _field_values(name: str, text: str, context: OpenFlowContext) -> FieldValues:
    """Return the value of a field. A register with a mask has one value for each part in the mask."""
    field = logical_field(name, context)
    number = parse_number(text.removesuffix(_WHOLE_MASKS.get(field.name, "")))
    if number is None:
        return {field: StringConstant(text.strip('"'))}
    if field.name == "ip.dscp":
        return {field: Constant(number.value >> 2 if "tos" in name.lower() else number.value)}
    if field.name == "vlan.vid":  # set_field includes the bit for "has a tag"
        return {field: Constant(number.value & 0xFFF)}
    if number.mask and _HAS_BITS.match(field.name):
        return dict(_masked_values(field.name, number.value, number.mask, context))
    if number.mask is None and number.format in (Format.DECIMAL, Format.HEXADECIMAL):
        return {field: _constant(field, number.value, context)}
    return {field: Constant(number.value, number.format, number.mask)}


def _masked_values(
    name: str, value: int, mask: int, context: OpenFlowContext
) -> Iterator[tuple[FieldRef, Constant]]:
    """Yield the field and value of each run of bits in a mask. Adjacent flags are separate fields."""
    if context.kind(name) == "ipv4" and mask == prefix_mask(min(mask.bit_count(), 32), 32):
        yield FieldRef(name), Constant(value, Format.IPV4, mask)
        return
    for run in _SET_BITS.finditer(f"{mask:b}"[::-1]):
        bits = range(*run.span())
        are_flags = all(context.kind(str(_bits(name, bit, bit, context))) == "bool" for bit in bits)
        width = 1 if are_flags else len(bits)
        for low in bits[::width]:
            field = _bits(name, low, low + width - 1, context)
            yield field, _constant(field, (value >> low) % (1 << width), context)


def _constant(field: FieldRef, value: int, context: OpenFlowContext) -> Constant:
    """Return a number in the notation of its field: an address as an address."""
    kind = "ipv6" if _WIDEST_REGISTER.fullmatch(str(field)) else context.kind(str(field))
    notation, width = ADDRESS_KINDS.get(kind, (Format.DECIMAL, _DECIMAL_BITS))
    return Constant(value, notation if value.bit_length() <= width else Format.HEXADECIMAL)
