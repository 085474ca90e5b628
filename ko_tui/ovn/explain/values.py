"""Part of the explanation of flows."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cache

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.language.lexer import ETHERNET, IPV4, IPV6, Format, format_value
from ko_tui.ovn.language.symbols import table
from ko_tui.ovn.packet import CT_STATES, TCP_FLAGS
from ko_tui.util.regex import regex

PROTOCOLS = {1: "ICMP", 2: "IGMP", 6: "TCP", 17: "UDP", 47: "GRE", 58: "ICMPv6", 89: "OSPF", 132: "SCTP"}


def describe_value(kind: str, value: str) -> str:
    """Return ``value`` in words; ``value`` itself when ``kind`` has no better way or does not fit."""
    formatter = _FORMATTERS.get(kind)
    return formatter(value) if formatter else value


def value_kind(field: str) -> str:
    """Return how the values of a field are shown; "" for numbers and text as they stand."""
    symbol = table().get(field)
    return symbol.shown if symbol is not None else ""


@cache
def address_format(field: str) -> Format:
    """Return how the addresses of a field are written; DECIMAL for fields with other values."""
    form, _ = _ADDRESSES.get(value_kind(field), (Format.DECIMAL, 0))
    return form


def number(value: str) -> int | None:
    """Return the number that ``value`` spells in OVN's ways (decimal, hexadecimal), or None."""
    text = value.strip()
    try:
        return int(text, 16) if text.lower().startswith("0x") else int(text, 10)
    except ValueError:
        return None


def _bool(value: str) -> str:
    bit = number(value)
    if bit not in (0, 1):
        return value
    return tr("yes" if bit else "no")


def _named(kind: str) -> Callable[[str], str]:
    def formatter(value: str) -> str:
        key = number(value)
        text = (
            None if key is None else PROTOCOLS.get(key) if kind == "protocol" else find_text(f"{kind}.{key}")
        )
        return f"{key}{text_for('known', what=text)}" if text else value

    return formatter


def _bits(names: tuple[str, ...]) -> Callable[[str], str]:
    def formatter(value: str) -> str:
        bits = number(value)
        if bits is None or bits < 0 or bits >= 1 << 32:
            return value
        flags = [name for bit, name in enumerate(names) if bits >> bit & 1]
        return "|".join(flags) if flags else tr("none")

    return formatter


def _hints(value: str) -> str:
    bits = number(value)
    if bits is None or not 0 <= bits < 16:
        return value
    hints = [text_for(f"hint.{bit}") for bit in range(4) if bits >> bit & 1]
    return text_for("join.list").join(hints) if hints else tr("none")


def _spelled(shape: Format, width: int) -> Callable[[str], str]:
    def formatter(value: str) -> str:
        bits = number(value)
        return value if bits is None or not 0 <= bits < 1 << width else format_value(bits, shape)

    return formatter


_ADDRESSES = {"ipv4": (IPV4, 32), "ipv6": (IPV6, 128), "mac": (ETHERNET, 48)}
FLAGS = ("ct_state", "tcp_flags")
"""Kinds whose values are flags, one a bit."""
_FORMATTERS: dict[str, Callable[[str], str]] = {
    "bool": _bool,
    "hints": _hints,
    **{kind: _spelled(*form) for kind, form in _ADDRESSES.items()},
    **{
        kind: _named(kind)
        for kind in (
            *("port", "protocol", "ethertype", "dscp", "tier", "group", "route_table"),
            *("arp_operation", "icmp4_type", "icmp6_type"),
        )
    },
    "ct_state": _bits(CT_STATES),
    "tcp_flags": _bits(TCP_FLAGS),
}


_STATE_FLAG = regex(r"([+-])(\w+)")


def parse_ct_state(text: str) -> dict[str, bool] | None:
    """Return the flags of a ct_state and whether each is set, in any spelling; None for other text.

    ``+new-est+trk`` (ovs-fields(7)), ``est|rpl|trk`` or ``est,rpl,trk``, and a number with or without a mask.
    """
    value, _, mask = text.strip().partition("/")
    if (bits := number(value)) is not None:
        told = number(mask) if mask else bits
        return {
            name: bool(bits >> at & 1) for at, name in enumerate(CT_STATES) if told is None or told >> at & 1
        }
    signed = {name: sign == "+" for sign, name in _STATE_FLAG.findall(text)}
    names = signed or dict.fromkeys(re.split(r"[|,]", text.strip()), True)
    return names if names.keys() <= set(CT_STATES) else None


def describe_ct_state(flags: dict[str, bool]) -> str:
    """Return the flags of a ct_state in words: ``reply direction, established connection``."""
    titles = {name: field.title for name in flags if (field := meaning_of("fields", f"ct.{name}"))}
    return text_for("join.list").join(
        titles[name] if is_set else tr("not {text}", text=titles[name])
        for name, is_set in flags.items()
        if name != "trk" or not is_set or len(flags) == 1  # any other flag implies it
    )
