"""Sets of ports as bit masks: bit N stands for the port with the number N."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.ovn.language.lexer import parse_number
from ko_tui.ovn.simulate.southbound import Southbound


class Member(NamedTuple):
    """A logical port with its IP and MAC addresses.

    Members of different ``kinds`` never stand for each other. ``owner`` is its pod, or "" if it has none.
    """

    port: str
    addresses: tuple[str, ...]
    kind: Hashable = None
    owner: str = ""


class MemberAddress(NamedTuple):
    """An IP or MAC address as a number, with its width in bits."""

    width: int
    value: int


Slot = tuple[int, int]
"""One address of every member: its width, and its position among the member's addresses of that width."""


def parse_member_address(text: str) -> MemberAddress | None:
    """Return an IP or MAC address, or None."""
    number = parse_number(text)
    if number is None:
        return None
    if ":" not in text:
        return MemberAddress(32, number.value)
    return MemberAddress(48 if text.count(":") == 5 and "::" not in text else 128, number.value)


def mask_of(numbers: Iterable[int]) -> int:
    """Return the mask with these bits set, in linear time."""
    numbers = list(numbers)
    bits = bytearray(max(numbers, default=0) // 8 + 1)
    for number in numbers:
        bits[number >> 3] |= 1 << (number & 7)
    return int.from_bytes(bits, "little")


def lowest_bit(mask: int) -> int:
    """Return the number of the lowest bit that is set."""
    return (mask & -mask).bit_length() - 1


def set_bits(mask: int) -> Iterator[int]:
    """Yield the numbers of the bits that are set, the lowest first, in linear time."""
    bits = mask.to_bytes((mask.bit_length() + 7) // 8, "little")
    occupied = bits.translate(_OCCUPIED)
    position = occupied.find(1)
    while position >= 0:
        for bit in _BITS[bits[position]]:
            yield 8 * position + bit
        position = occupied.find(1, position + 1)


_MOST_LISTED = 256  # a mask with more bits is not listed under each of them
_OCCUPIED = bytes([0, *[1] * 255])
_BITS = [tuple(bit for bit in range(8) if byte >> bit & 1) for byte in range(256)]


class MaskIndex:
    """Finds the masks that have a bit, without testing each one. Equal masks get the same key."""

    def __init__(self) -> None:
        self._keys: dict[int, int] = {}
        self._by_bit: dict[int, list[int]] = {}
        self._large: list[tuple[int, int]] = []  # mask and key
        self._last: tuple[int, list[int]] = (-1, [])

    def add(self, mask: int) -> int:
        """Return the key of a mask. A negative mask has all higher bits."""
        count = len(self._keys)
        key = self._keys.setdefault(mask, count)
        if key == count:
            self._last = (-1, [])
            if mask < 0 or mask.bit_count() > _MOST_LISTED:
                self._large.append((mask, key))
            else:
                for number in set_bits(mask):
                    self._by_bit.setdefault(number, []).append(key)
        return key

    def containing(self, number: int) -> Sequence[int]:
        """Return the keys of the masks that have a bit."""
        if self._last[0] != number:
            bit = 1 << number
            large = (key for mask, key in self._large if mask & bit)
            self._last = (number, [*self._by_bit.get(number, ()), *large])
        return self._last[1]


class PortMasks:
    """Numbers the members in their order, and finds them by address, port and node."""

    def __init__(self, southbound: Southbound, members: Sequence[Member]) -> None:
        self.members = members
        self.all = (1 << len(members)) - 1
        self.nodes = [southbound.chassis_of(member.port) for member in members]
        # What all tables share: the destinations of their flows, and the members that pass a comparison.
        self.destinations = MaskIndex()
        self.passing: dict[Hashable, int] = {}
        self._by_slot: dict[Slot, dict[int, tuple[int, ...]]] = {}
        self._by_port: dict[str, tuple[int, ...]] = {}
        self._by_owner: dict[str, tuple[int, ...]] = {}
        by_node: dict[int, list[int]] = {}
        for number, member in enumerate(members):
            alone = (number,)  # one object for all keys that only this member has
            for address, slot in self.slots(number).items():
                owners = self._by_slot.setdefault(slot, {})
                owners[address.value] = owners.get(address.value, ()) + alone
            self._by_port[member.port] = self._by_port.get(member.port, ()) + alone
            if member.owner:
                self._by_owner[member.owner] = self._by_owner.get(member.owner, ()) + alone
            by_node.setdefault(self.nodes[number], []).append(number)
        self._on_node = {node: mask_of(numbers) for node, numbers in by_node.items()}
        self._in_prefix: dict[tuple[Slot, int, int], int] = {}

    def slots(self, number: int) -> Mapping[MemberAddress, Slot]:
        """Return the addresses of a member, each with its slot."""
        slots: dict[MemberAddress, Slot] = {}
        for address in filter(None, map(parse_member_address, self.members[number].addresses)):
            slots[address] = (address.width, sum(other.width == address.width for other in slots))
        return slots

    def on_node(self, node: int) -> int:
        """Return the members that a chassis has claimed, given its number; for 0 those that none has."""
        return self._on_node.get(node, 0)

    def with_address(self, address: MemberAddress) -> list[int]:
        """Return the numbers of the members that have an address."""
        return [
            number
            for slot, owners in self._by_slot.items()
            if slot[0] == address.width
            for number in owners.get(address.value, ())
        ]

    def with_port(self, port: str) -> Sequence[int]:
        """Return the numbers of the members that have a logical port."""
        return self._by_port.get(port, ())

    def siblings(self, number: int) -> Sequence[int]:
        """Return the numbers of a member and of the other NICs of its pod."""
        return self._by_owner.get(self.members[number].owner, (number,))

    def relatives(self, number: int) -> Collection[int]:
        """Return the numbers of a member and of those that share its port, its pod or an address."""
        member = self.members[number]
        twins = (twin for address in self.slots(number) for twin in self.with_address(address))
        return {*self._by_port[member.port], *self.siblings(number), *twins}

    def matching(self, slot: Slot, constants: Iterable[tuple[int, int]]) -> int:
        """Return the members whose address in a slot equals one of the (value, mask) pairs."""
        owners = self._by_slot.get(slot, {})
        full = (1 << slot[0]) - 1
        exact: list[int] = []
        in_prefixes = 0
        for value, bits in constants:
            if bits & full == full:
                exact += owners.get(value & full, ())
            else:
                in_prefixes |= self._prefix_mask(slot, value & bits & full, bits & full)
        return in_prefixes | mask_of(exact)

    def _prefix_mask(self, slot: Slot, network: int, bits: int) -> int:
        key = (slot, network, bits)
        if key not in self._in_prefix:
            owners = self._by_slot.get(slot, {}).items()
            self._in_prefix[key] = mask_of(
                number for address, numbers in owners if address & bits == network for number in numbers
            )
        return self._in_prefix[key]
