"""Sets of endpoints as bit masks: bit N stands for the endpoint with the number N."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import TypeVar

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.ovn.language.lexer import ETHERNET, IPV4, IPV6, parse_number
from ko_tui.ovn.simulate.port_masks import mask_of, set_bits

Label = TypeVar("Label", bound=Hashable)

_WIDTHS = {IPV4: 32, ETHERNET: 48, IPV6: 128}
ADDRESS_WIDTHS = frozenset(_WIDTHS.values())

SizedAddress = tuple[int, int]
"""The width in bits and the value of an IP or MAC address."""


class EndpointSets:
    """Numbers the ``endpoints``, and finds them by their logical ports and addresses."""

    def __init__(self, endpoints: Sequence[Endpoint]) -> None:
        self.endpoints = endpoints
        self.all = (1 << len(endpoints)) - 1
        self.port_numbers = {
            endpoint.lsp: number for number, endpoint in enumerate(endpoints) if endpoint.lsp
        }
        self._owners: dict[int, dict[int, tuple[int, ...]]] = {width: {} for width in ADDRESS_WIDTHS}
        for number, endpoint in enumerate(endpoints):
            alone = (number,)  # one object for all addresses that only this endpoint has
            for width, value in parse_addresses((*endpoint.ips, endpoint.mac)):
                self._owners[width][value] = self._owners[width].get(value, ()) + alone
        self._further_addresses = {
            (number, *address)
            for number, endpoint in enumerate(endpoints)
            if len(endpoint.ips) > 1
            for address in parse_addresses(endpoint.ips) - packet_addresses(endpoint)
        }
        self._interned: dict[int, int] = {}

    def members(self, mask: int) -> tuple[Endpoint, ...]:
        """Return the endpoints of a set, in their order."""
        return tuple(self.endpoints[number] for number in set_bits(mask))

    def owners(self, address: SizedAddress) -> Sequence[int]:
        """Return the numbers of the endpoints that have an address."""
        return self._owners[address[0]].get(address[1], ())

    def sender_of(self, address: SizedAddress) -> int | None:
        """Return the number of an endpoint that has this among its :func:`packet_addresses`, or None."""
        return next(
            (number for number in self.owners(address) if (number, *address) not in self._further_addresses),
            None,
        )

    def with_family(self, family: int) -> int:
        """Return the set of the endpoints that have an address of an IP family."""
        return mask_of(number for number, endpoint in enumerate(self.endpoints) if endpoint.ip(family))

    def with_ports(self, ports: Iterable[str]) -> int:
        """Return the set of the endpoints that have these logical ports."""
        return mask_of(self.port_numbers[port] for port in ports if port in self.port_numbers)

    def with_addresses(
        self, width: int, operands: Iterable[tuple[int, int]], *, in_packets: bool = False
    ) -> int:
        """Return the set of the endpoints with an address of this width that equals a (value, bit mask) pair.

        With ``in_packets``, only the :func:`packet_addresses` count.
        """
        owners = self._owners[width]
        ignored = self._further_addresses if in_packets else ()
        addresses = matching_values(owners, width, operands)
        return mask_of(
            number for value in addresses for number in owners[value] if (number, width, value) not in ignored
        )

    def interned(self, mask: int) -> int:
        """Return one object for all equal sets. In a large cluster each takes kilobytes."""
        return self._interned.setdefault(mask, mask)


def matching_values(
    values: dict[int, tuple[int, ...]] | set[int], width: int, operands: Iterable[tuple[int, int]]
) -> Iterator[int]:
    """Yield those of the ``values`` of a field that equal one of the (value, bit mask) pairs."""
    all_bits = (1 << width) - 1
    prefixes: dict[int, set[int]] = {}
    for value, bits in operands:
        if bits & all_bits != all_bits:
            prefixes.setdefault(bits, set()).add(value & bits)
        elif value in values:
            yield value
    for bits, networks in prefixes.items():
        yield from (value for value in values if value & bits in networks)


def packet_addresses(endpoint: Endpoint) -> set[SizedAddress]:
    """Return the addresses that simulated packets have for an endpoint: its MAC, and the first of each IP family."""
    return parse_addresses((endpoint.mac, endpoint.ip(4), endpoint.ip(6)))


def parse_addresses(texts: Iterable[str]) -> set[SizedAddress]:
    """Return those of the texts that are IP or MAC addresses."""
    numbers = (number for text in texts if (number := parse_number(text)) is not None)
    return {(_WIDTHS[number.format], number.value) for number in numbers if number.format in _WIDTHS}


def overlay(labelled: Iterable[tuple[int, Label]]) -> list[tuple[int, tuple[Label, ...]]]:
    """Cut overlapping sets into disjoint ones. Each has the labels of all the sets that contain it."""
    labels_by_set: dict[int, list[Label]] = {}
    for mask, label in labelled:
        labels_by_set.setdefault(mask, []).append(label)
    parts: list[tuple[int, tuple[Label, ...]]] = []
    covered = 0
    for mask, labels in labels_by_set.items():
        if mask & covered:
            _cut_parts(parts, mask, labels)
        if uncovered := mask & ~covered:
            parts.append((uncovered, tuple(labels)))
        covered |= mask
    return parts


def _cut_parts(parts: list[tuple[int, tuple[Label, ...]]], mask: int, labels: Sequence[Label]) -> None:
    for index in [index for index, (part, _) in enumerate(parts) if part & mask]:
        part, old_labels = parts[index]
        parts[index] = part & mask, (*old_labels, *labels)
        if outside := part & ~mask:
            parts.append((outside, old_labels))
