"""Describe the values of fields and registers: ``17`` as UDP, a number as an IP address, bits as flags."""

import re
from collections.abc import Mapping
from functools import cache

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.wording import in_parentheses, join_list
from ko_tui.ovn.language.lexer import ETHERNET, IPV4, IPV6, Format, format_value
from ko_tui.ovn.language.symbols import table
from ko_tui.ovn.packet import CT_STATES, TCP_FLAGS
from ko_tui.texts.catalog import find_text, text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

PROTOCOLS = {1: "ICMP", 2: "IGMP", 6: "TCP", 17: "UDP", 47: "GRE", 58: "ICMPv6", 89: "OSPF", 132: "SCTP"}
FLAG_NAMES = {"ct_state": CT_STATES, "tcp_flags": TCP_FLAGS}
"""The kinds of values that have one flag in each bit, with the names of the flags from the lowest bit."""

ADDRESS_KINDS = {"ipv4": (IPV4, 32), "ipv6": (IPV6, 128), "mac": (ETHERNET, 48)}  # format, and width in bits
# A number of these kinds may have a name: KIND.NUMBER in texts/explain.toml.
_NAMED_KINDS = (
    "port",
    "ethertype",
    "dscp",
    "tier",
    "group",
    "route_table",
    "arp_operation",
    "icmp4_type",
    "icmp6_type",
)
_ACL_HINT_BITS = 4
_SIGNED_FLAG = regex(r"([+-])(\w+)")


def value_kind(field: str) -> str:
    """Return the kind of a field's values, such as ``ipv4`` or ``port``; "" for plain numbers and strings."""
    symbol = table().get(field)
    return symbol.shown if symbol is not None else ""


@cache
def address_format(field: str) -> Format:
    """Return how the addresses of a field are written; DECIMAL for a field that holds no address."""
    written_as, _ = ADDRESS_KINDS.get(value_kind(field), (Format.DECIMAL, 0))
    return written_as


def describe_value(kind: str, value: str) -> str:
    """Describe a value in OVN's spelling. Return it unchanged if it does not fit the kind, or the kind is unknown."""
    number = _parse_integer(value)
    if number is None or number < 0:
        return value
    return _describe_number(kind, number) or value


def _describe_number(kind: str, number: int) -> str | None:
    if kind in ADDRESS_KINDS:
        written_as, width = ADDRESS_KINDS[kind]
        return format_value(number, written_as) if number.bit_length() <= width else None
    if kind in FLAG_NAMES:
        return _describe_flags(number, FLAG_NAMES[kind])
    if kind == "hints":
        return _describe_acl_hints(number)
    if kind == "bool" and number in (0, 1):
        return tr("yes") if number else tr("no")
    name = _name_of_number(kind, number)
    return f"{number}{in_parentheses(name)}" if name else None


def _name_of_number(kind: str, number: int) -> str | None:
    if kind == "protocol":
        return PROTOCOLS.get(number)
    return find_text(f"{kind}.{number}") if kind in _NAMED_KINDS else None


def _describe_flags(bits: int, names: tuple[str, ...]) -> str | None:
    if bits.bit_length() > 32:
        return None
    return "|".join(name for bit, name in enumerate(names) if bits >> bit & 1) or tr("none")


def _describe_acl_hints(bits: int) -> str | None:
    if bits.bit_length() > _ACL_HINT_BITS:
        return None
    return join_list(text_for(f"hint.{bit}") for bit in range(_ACL_HINT_BITS) if bits >> bit & 1) or tr(
        "none"
    )


def _parse_integer(value: str) -> int | None:
    """Return a decimal or hexadecimal number; None for other text."""
    text = value.strip()
    try:
        return int(text, 16 if text.lower().startswith("0x") else 10)
    except ValueError:
        return None


def parse_ct_state(text: str) -> dict[str, bool] | None:
    """Return whether each flag that a ct_state mentions is set; None if the text is not a ct_state.

    Accepts ``+new-est+trk`` (ovs-fields(7)), ``est|rpl|trk``, ``est,rpl,trk``, and a number with or without a mask.
    """
    value, _, mask = text.strip().partition("/")
    if (bits := _parse_integer(value)) is not None:
        tested = _parse_integer(mask) if mask else bits
        return {
            name: bool(bits >> bit & 1)
            for bit, name in enumerate(CT_STATES)
            if tested is None or tested >> bit & 1
        }
    signed = {name: sign == "+" for sign, name in _SIGNED_FLAG.findall(text)}
    flags = signed or dict.fromkeys(re.split(r"[|,]", text.strip()), True)
    return flags if flags.keys() <= set(CT_STATES) else None


def describe_ct_state(flags: Mapping[str, bool]) -> str:
    """Describe the flags of a ct_state: ``reply direction, established connection``."""
    phrases = []
    for name, is_set in flags.items():
        is_implied = name == "trk" and is_set and len(flags) > 1
        if not is_implied and (meaning := meaning_of("fields", f"ct.{name}")):
            phrases.append(meaning.title if is_set else tr("not {text}", text=meaning.title))
    return join_list(phrases)
