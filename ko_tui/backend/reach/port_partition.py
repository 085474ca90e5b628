"""Divide protocols and ports into ranges that all flows treat alike, so that one packet can stand for each range."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.reach.changed_flows import all_flows
from ko_tui.backend.reach.endpoint_masks import EndpointMasks, PairMask, ProtocolFilter
from ko_tui.ovn.language.match import Compare, Constant, Expression, comparisons
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.packet import PORT_PROTOCOLS, Protocol
from ko_tui.util.regex import regex

MAX_PORT = 65535
COMPARED_PROTOCOLS = (Protocol.TCP, Protocol.UDP, Protocol.ICMP)
PORT_FIELD = regex(r"\b(?:tcp|udp|sctp)\.(?:src|dst)\b")
_PROTOCOL_FIELD = regex(r"\b(?:tcp|udp|sctp|icmp[46]?|ip\.proto)\b")


class PortRange(Struct, frozen=True, order=True):
    """The destination ports from ``low`` to ``high``, inclusive. Both are 0 for ICMP."""

    family: int
    protocol: Protocol
    low: int = field(default=0, name="from")
    high: int = field(default=0, name="to")


class PortPartition:
    """Records for which pairs of endpoint groups the flows of two databases depend on the protocol or port."""

    def __init__(self, before: Database, after: Database, masks: EndpointMasks) -> None:
        self._by_protocol: dict[int, set[PairMask]] = {4: set(), 6: set()}
        self._boundaries: dict[Protocol, dict[PairMask, set[int]]] = {
            protocol: {} for protocol in COMPARED_PROTOCOLS
        }
        for text in filter(_PROTOCOL_FIELD.search, {row.match for row in all_flows(before, after)}):
            match = parse_or_none(text)
            if match is None:
                continue
            pairs = masks.pairs(match)
            if pairs.senders and pairs.receivers:
                self._add_protocols(match, pairs)
                if PORT_FIELD.search(text):
                    self._add_ports(match, pairs)

    def _add_protocols(self, match: Expression, pairs: PairMask) -> None:
        protocol_filter = ProtocolFilter(match)
        for family, dependent in self._by_protocol.items():
            for reply in (False, True):
                results = {
                    protocol_filter.can_match(family, protocol, reply=reply)
                    for protocol in COMPARED_PROTOCOLS
                }
                if len(results) > 1:
                    dependent.add(pairs.reversed() if reply else pairs)

    def _add_ports(self, match: Expression, pairs: PairMask) -> None:
        for term in comparisons(match):
            protocol, _, side = term.field.name.partition(".")
            if protocol in self._boundaries and side in ("src", "dst"):
                requests = (
                    pairs if side == "dst" else pairs.reversed()
                )  # the server's port is the source of a reply
                self._boundaries[Protocol(protocol)].setdefault(requests, set()).update(port_boundaries(term))

    def depends_on_protocol(self, family: int, source: int, destination: int) -> bool:
        """Return whether any flow distinguishes protocols between two groups, given by their numbers."""
        return any(pairs.contains(source, destination) for pairs in self._by_protocol[family])

    def ranges(self, family: int, protocol: Protocol, source: int, destination: int) -> list[PortRange]:
        """Return the ranges for connections between two groups, given by their numbers."""
        boundaries = self._boundaries[protocol].items()
        relevant = [ports for pairs, ports in boundaries if pairs.contains(source, destination)]
        return split_ports(family, protocol, set[int]().union(*relevant))

    def finest_ranges(self, family: int, protocol: Protocol, more_boundaries: set[int]) -> list[PortRange]:
        """Return ranges that are valid for connections between any two endpoints."""
        return split_ports(family, protocol, more_boundaries.union(*self._boundaries[protocol].values()))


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
