"""The headers and registers of all packets at once.

A packet is in one table at a time, so one store serves them all: a write adds a layer for the packets that it changes.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ko_tui.ovn.sets.space import PacketSet, Space
from ko_tui.ovn.sets.values import Constants, Layer, Source, UnsupportedError, Value, exactly, source_of

_MAX_WIDTH = 128


class Bits(NamedTuple):
    """Some bits of a field. The keys are those of the simulator's packet state, and those below."""

    key: str
    shift: int = 0
    width: int = 32


DATAPATH = Bits("datapath")
CHASSIS = Bits("chassis")
INPORT = Bits("inport")
OUTPORT = Bits("outport")
FLAGS = Bits("flags")
LOOPBACK = Bits("flags", 0, 1)
ETH_SRC = Bits("eth.src", 0, 48)
ETH_DST = Bits("eth.dst", 0, 48)
ETH_TYPE = Bits("eth.type", 0, 16)
IP_SRC = {4: Bits("nw_src"), 6: Bits("ipv6_src", 0, 128)}
IP_DST = {4: Bits("nw_dst"), 6: Bits("ipv6_dst", 0, 128)}
PROTOCOL = Bits("nw_proto", 0, 8)
TTL = Bits("nw_ttl", 0, 8)
SRC_PORT = Bits("tp_src", 0, 16)
DST_PORT = Bits("tp_dst", 0, 16)
TCP_FLAGS = Bits("tcp_flags", 0, 16)
ICMP_TYPE = Bits("icmp.type", 0, 8)  # not in the place of the ports, so that a ping needs no special cases
CT_STATE = Bits("ct_state")
CT_MARK = Bits("ct_mark")
CT_LABEL = Bits("ct_label", 0, 128)


class _Stack(NamedTuple):
    """The layers of a key, the latest last, and what was read from them."""

    layers: tuple[Layer, ...]
    reads: dict[tuple[Bits, PacketSet], list[Value]]


class Fields:
    """The fields of all packets. One that was not written is 0."""

    def __init__(self, space: Space) -> None:
        self.space = space
        self._stacks: dict[str, _Stack] = {}
        self._zero = _Stack((Layer(0, _MAX_WIDTH, space.all, 0),), {})

    def copy(self) -> Fields:
        """Return the fields as they are now."""
        fields = Fields(self.space)
        fields._stacks = dict(self._stacks)
        return fields

    def write(self, bits: Bits, packets: PacketSet, source: Source) -> None:
        if packets:
            self._push(bits.key, [Layer(bits.shift, bits.width, packets, source)])

    def clear(self, packets: PacketSet, keys: Iterable[str]) -> None:
        for key in keys:
            self.write(Bits(key, 0, _MAX_WIDTH), packets, 0)

    def store(self, bits: Bits, *parts: Value) -> None:
        """Write what was read from another field."""
        layers = (layer._replace(shift=part.shift + bits.shift) for part in parts for layer in part.layers)
        self._push(bits.key, layers)

    def _push(self, key: str, layers: Iterable[Layer]) -> None:
        if added := tuple(layers):
            self._stacks[key] = _Stack(self._stacks.get(key, self._zero).layers + added, {})

    def look_up(self, target: Bits, key: Bits, table: Mapping[int, int], packets: PacketSet) -> PacketSet:
        """Write ``table[key]`` to the packets whose key is in the table, and return them."""
        results = list(table.values())
        found = []
        for layer, selectors in self.value(key, packets).select(exactly(table)):
            found.append(self.space.union(selectors.values()) & layer.packets)
            self.write(target, found[-1], source_of((results[at], part) for at, part in selectors.items()))
        return self.space.union(found)

    def read(self, bits: Bits, packets: PacketSet) -> Sequence[Value]:
        """Return a field of some packets, in several parts if it was written in parts."""
        stack = self._stacks.get(bits.key, self._zero)
        parts = stack.reads.get((bits, packets))
        if parts is None:
            parts = stack.reads[bits, packets] = self._read(stack.layers, bits, packets, 0)
        return parts

    def _read(self, layers: Sequence[Layer], bits: Bits, packets: PacketSet, at: int) -> list[Value]:
        key, low, width = bits
        found = defaultdict[tuple[Source, int], list[PacketSet]](list)
        rest = packets
        for layer in reversed(layers):
            end = layer.shift + layer.width
            if end <= low or layer.shift >= low + width or not (part := rest & layer.packets):
                continue
            if cut := next((edge - low for edge in (layer.shift, end) if low < edge < low + width), 0):
                lower = self._read(layers, Bits(key, low, cut), packets, at)
                return lower + self._read(layers, Bits(key, low + cut, width - cut), packets, at + cut)
            found[_origin(layer, bits)].append(part)
            if part == rest:
                break
            rest -= part
        visible = [Layer(at, width, self.space.union(parts), *origin) for origin, parts in found.items()]
        return [Value(self.space, at, width, visible)]

    def value(self, bits: Bits, packets: PacketSet) -> Value:
        """Return a field of some packets. Raises UnsupportedError if it was written in parts."""
        value, *others = self.read(bits, packets)
        if others:
            raise UnsupportedError(bits.key)
        return value

    def among(self, bits: Bits, packets: PacketSet, constants: Constants) -> PacketSet:
        """Return which of some packets have one of these values. The set is not valid for other packets."""
        first, *others = self.read(bits, packets)
        if not others:
            return first.among(constants)
        alternatives = []
        for constant in constants:
            matching = first.among([constant])
            for part in others:
                matching = matching and matching & part.among([constant])
            alternatives.append(matching)
        return self.space.union(alternatives)

    def having(self, bits: Bits, packets: PacketSet, *values: int) -> PacketSet:
        """Return those of some packets that have one of these values."""
        return packets and packets & self.among(bits, packets, exactly(values))

    def same(self, other: Fields, pairs: Iterable[tuple[Bits, Bits]], packets: PacketSet) -> PacketSet:
        """Return the packets in which the first field of each pair equals the second one of ``other``."""
        for own, theirs in pairs:
            packets = packets and self.value(own, packets).equals(other.value(theirs, packets))
        return packets

    def take(self, other: Fields, pairs: Iterable[tuple[Bits, Bits]], packets: PacketSet) -> None:
        """Set the first field of each pair to the second one of ``other``, all at the same time."""
        if packets:
            values = {own: other.read(theirs, packets) for own, theirs in pairs}
            for bits, parts in values.items():
                self.store(bits, *parts)


def _origin(layer: Layer, bits: Bits) -> tuple[Source, int]:
    """Return the source and offset of some bits within a layer. Equal constants have the same."""
    offset = layer.offset + bits.shift - layer.shift
    if isinstance(layer.source, int):
        return layer.source >> offset & (1 << bits.width) - 1, 0
    return layer.source, offset
