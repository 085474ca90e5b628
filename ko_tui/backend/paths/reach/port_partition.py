"""Divide protocols and ports into ranges that all flows treat alike, so that one packet can stand for each range."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.language.match import Compare, Constant, Expression, comparisons
from ko_tui.ovn.packet import MAX_PORT, PORT_PROTOCOLS, Protocol
from ko_tui.util.regex import regex

COMPARED_PROTOCOLS = (Protocol.TCP, Protocol.UDP, Protocol.ICMP)
PORT_FIELD = regex(r"\b(?:tcp|udp|sctp)\.(?:src|dst)\b")


class PortRange(Struct, frozen=True, order=True):
    """The destination ports from ``low`` to ``high``, inclusive. Both are 0 for ICMP."""

    family: int
    protocol: Protocol
    low: int = field(default=0, name="from")
    high: int = field(default=0, name="to")


def boundaries_of(match: Expression) -> dict[Protocol, list[int]]:
    """Return the ports of each protocol at which a match can differ from its result for the port before."""
    boundaries: dict[Protocol, set[int]] = {}
    for term in comparisons(match):
        if PORT_FIELD.fullmatch(term.field.name):
            protocol = Protocol(term.field.name.partition(".")[0])
            boundaries.setdefault(protocol, set()).update(port_boundaries(term))
    return {protocol: sorted(ports) for protocol, ports in boundaries.items()}


def port_boundaries(term: Compare) -> Iterator[int]:
    """Yield the ports at which the result of a comparison can differ from that for the port before."""
    for value in term.values:
        if isinstance(value, Constant):
            size = 1 if value.mask is None else (~value.mask & MAX_PORT) + 1
            yield value.value
            yield value.value + size


def split_ports(family: int, protocol: Protocol, boundaries: Iterable[int] = ()) -> list[PortRange]:
    """Return all ports of a protocol, in ranges that start at 1 and at the ``boundaries``."""
    if protocol not in PORT_PROTOCOLS:
        return [PortRange(family, protocol)]
    starts = sorted({1, MAX_PORT + 1, *(port for port in boundaries if 1 <= port <= MAX_PORT)})
    return [PortRange(family, protocol, start, next_start - 1) for start, next_start in pairwise(starts)]


def merge_ranges(ranges: Sequence[PortRange]) -> tuple[PortRange, ...]:
    """Return the ranges in order, with adjacent ones merged."""
    merged: list[PortRange] = []
    for ports in sorted(ranges):
        if merged and _is_adjacent(merged[-1], ports):
            merged[-1] = replace(merged[-1], high=ports.high)
        else:
            merged.append(ports)
    return tuple(merged)


def _is_adjacent(first: PortRange, second: PortRange) -> bool:
    return (first.family, first.protocol, first.high + 1) == (second.family, second.protocol, second.low)
