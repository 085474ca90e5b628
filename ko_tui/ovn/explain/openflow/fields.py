"""The fields and registers of an OpenFlow flow under their names in logical flows (ovs-fields(7), ovn-sb(5))."""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv6Address

from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.util.regex import regex

_FIELDS = {
    "dl_src": "eth.src",
    "dl_dst": "eth.dst",
    "nw_src": "ip4.src",
    "nw_dst": "ip4.dst",
    "ipv6_src": "ip6.src",
    "ipv6_dst": "ip6.dst",
    "nw_ttl": "ip.ttl",
    "nw_proto": "ip.proto",
    "arp_op": "arp.op",
    "arp_spa": "arp.spa",
    "arp_tpa": "arp.tpa",
    "nd_target": "nd.target",
}
_PROTOCOLS = {
    "ip": "ip4",
    "ipv6": "ip6",
    "icmp": "icmp4",
    **{f"{name}6": f"{name} && ip6" for name in ("tcp", "udp", "sctp")},
}
_NAMED_BITS = {"flags[0]": "flags.loopback", "ct_mark[0]": "ct_mark.blocked", "ct_mark[1]": "ct_mark.natted"}
_NUMBER = r"0x[\da-f]+|0"
_REGISTER_TEST = regex(rf"(reg\d+|ct_mark)=({_NUMBER})(?:/({_NUMBER}))?")
_LOAD = regex(rf"load:({_NUMBER})->[NO]XM_(?:NX|OF)_(|PKT_|XX)REG(\d+)\[(\d*)(?:\.\.(\d+))?\]")
_WORDS = {"": 1, "PKT_": 2, "XX": 4}  # of 32 bits, in each kind of register
_LOADED_HALVES = regex(rf"load:({_NUMBER})->(\w+XXREG\d)\[0\.\.63\],load:({_NUMBER})->\2\[64\.\.127\]")
_CT_FLAG = regex(r"([+-])(\w+)")
_SET_BITS = regex(r"1+")


def logical_term(term: str, transport: str, context: MatchContext) -> str:
    """Return a term of an OpenFlow match in OVN's language. One without a counterpart does not parse there."""
    name, _, value = term.partition("=")
    if not value:
        return _PROTOCOLS.get(name, name)
    if name == "ct_state":
        return " && ".join(f"{'!' if sign == '-' else ''}ct.{flag}" for sign, flag in _CT_FLAG.findall(value))
    if name in ("tp_src", "tp_dst"):
        return f"{transport}.{name[3:]} == {value}"
    if tests := tested_registers(term, context):
        return " && ".join(f"{register} == {value}" for register, value in tests.items())
    return f"{_FIELDS[name]} == {value}" if name in _FIELDS else term


def tested_registers(term: str, context: MatchContext) -> dict[str, str]:
    """Return the values that a term such as ``reg0=0x80/0x80`` requires: ``{"reg0[7]": "1"}``."""
    test = _REGISTER_TEST.fullmatch(term)
    if test is None:
        return {}
    mask = int(test[3] or "ffffffff", 16)
    tests = {}
    for bits in _SET_BITS.finditer(f"{mask:b}"[::-1]):
        name = _subfield(test[1], bits.start(), bits.end() - 1)
        tests[name] = _value(name, int(test[2], 16) % (1 << bits.end()) >> bits.start(), context)
    return tests


def whole_actions(actions: str) -> list[str]:
    """Return the actions of a flow, with one ``load`` for the two halves of an IPv6 address."""

    def joined(halves: re.Match[str]) -> str:
        low, register, high = halves.groups()
        return f"load:{int(high, 16) << 64 | int(low, 16):#x}->{register}[]"

    return split_actions(_LOADED_HALVES.sub(joined, actions))


def loaded_register(action: str, context: MatchContext) -> tuple[str, str] | None:
    """Return the register and value of a ``load``: ``reg8[16]`` for ``OXM_OF_PKT_REG4[48]``; None for other actions."""
    load = _LOAD.fullmatch(action)
    if load is None:
        return None
    value, kind, number, first, last = load.groups()
    words = _WORDS[kind]
    low = int(first or 0)
    high = int(last or first or 32 * words - 1)
    if (low, high) == (0, 127):
        return f"xxreg{number}", str(IPv6Address(int(value, 16) % (1 << 128)))
    if low // 32 != high // 32:
        return f"{'x' * (words // 2)}reg{number}[{low}..{high}]", value
    name = _subfield(f"reg{(int(number) + 1) * words - 1 - low // 32}", low % 32, high % 32)
    return name, _value(name, int(value, 16), context)


def _subfield(register: str, low: int, high: int) -> str:
    register = "flags" if register == "reg10" else register
    if (low, high) == (0, 31):
        return register
    name = f"{register}[{low}]" if low == high else f"{register}[{low}..{high}]"
    return _NAMED_BITS.get(name, name)


def _value(register: str, number: int, context: MatchContext) -> str:
    return (
        str(IPv4Address(number)) if context.kind(register) == "ipv4" and 0 < number < 1 << 32 else str(number)
    )
