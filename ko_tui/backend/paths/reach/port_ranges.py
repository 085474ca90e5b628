"""Ranges of ports."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.packet import MAX_PORT, PORT_PROTOCOLS, Protocol


class PortRange(Struct, frozen=True, order=True):
    """The destination ports from ``low`` to ``high``, inclusive. Both are 0 for ICMP."""

    family: int
    protocol: Protocol
    low: int = field(default=0, name="from")
    high: int = field(default=0, name="to")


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
