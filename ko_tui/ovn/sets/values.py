"""The value that a field has in many packets: a constant, a table of constants, or a variable.

MAC addresses, ports and registers need no variables of their own, and a match on one of them is a dictionary lookup.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from ko_tui.ovn.sets.space import PacketSet, Space, Variable

Constants = Sequence[tuple[int, int]]
"""Values with their masks; -1 for all bits."""
_Index = dict[int, PacketSet | list[PacketSet]]  # a list is joined when it is first needed
_FEW_LAYERS = 4  # need no index


class UnsupportedError(Exception):
    """What happens to some packets cannot be expressed in sets. Their ending is unknown."""


class Cases:
    """Constants, each with its packets. These sets count only within a layer, which keeps them small and shared."""

    def __init__(self, pairs: Iterable[tuple[int, PacketSet]]) -> None:
        self.pairs = list(pairs)
        self.unions: dict[tuple[int, int, int, Constants], PacketSet] = {}  # a cache
        self._indexes: dict[tuple[int, int], _Index] = {}

    def index(self, offset: int, mask: int) -> _Index:
        """Return the sets by some bits of their constants."""
        index = self._indexes.get((offset, mask))
        if index is None:
            lists = defaultdict(list)
            for value, packets in self.pairs:
                lists[value >> offset & mask].append(packets)
            index = self._indexes[offset, mask] = {
                key: sets if len(sets) > 1 else sets[0] for key, sets in lists.items()
            }
        return index


class Free(NamedTuple):
    """Any value of a variable. The result for an ``excluded`` value is not valid."""

    variable: Variable
    excluded: frozenset[int] = frozenset()


Source = int | Cases | Free


class Layer(NamedTuple):
    """For ``packets``, the ``width`` bits from ``shift`` on are those of ``source`` from ``offset`` on."""

    shift: int
    width: int
    packets: PacketSet
    source: Source
    offset: int = 0

    def constants(self, mask: int) -> Collection[int]:
        """Return the values that some bits may have. Raises UnsupportedError for a variable."""
        if isinstance(self.source, Free):
            raise UnsupportedError(self.source.variable.name.lower())
        if isinstance(self.source, Cases):
            return self.source.index(self.offset, mask)
        return [self.source >> self.offset & mask]

    def selector(self, space: Space, value: int, mask: int) -> PacketSet | None:
        """Return which of its packets have a value, or None. The set is not valid for other packets."""
        source = self.source
        if isinstance(source, Cases):
            index = source.index(self.offset, mask)
            packets = index.get(value)
            if isinstance(packets, list):
                packets = index[value] = space.union(packets)
            return packets
        if isinstance(source, int):
            return space.all if source >> self.offset & mask == value else None
        if value in source.excluded and mask.bit_count() == space.widths[source.variable]:
            return None
        return space.equal(source.variable, value << self.offset, mask << self.offset)


class Value:
    """Adjacent bits of a field as they were read for some packets: ``layers`` with disjoint sets."""

    def __init__(self, space: Space, shift: int, width: int, layers: Sequence[Layer]) -> None:
        self.space = space
        self.shift = shift
        self.width = width
        self.layers = layers
        self._mask = (1 << width) - 1
        self._free = [number for number, layer in enumerate(layers) if isinstance(layer.source, Free)]
        self._indexes: dict[int, dict[int, list[int]]] = {}
        self._matching: dict[Constants, PacketSet] = {}

    def among(self, constants: Constants) -> PacketSet:
        """Return the packets that have one of some values. The set is not valid for packets that were not read."""
        key = tuple(constants)  # many rules have address sets with the same members
        if key not in self._matching:
            parts = self._selected(key)
            is_whole = len(self.layers) == 1
            self._matching[key] = self.space.union(
                part if is_whole else part & layer.packets for layer, part in parts
            )
        return self._matching[key]

    def _selected(self, constants: Constants) -> Iterator[tuple[Layer, PacketSet]]:
        if len(constants) == 1 or len(self.layers) > _FEW_LAYERS:
            yield from ((layer, self.space.union(found.values())) for layer, found in self.select(constants))
            return
        for layer in self.layers:  # the same address sets are matched in several tables
            known = layer.source.unions if isinstance(layer.source, Cases) else {}
            key = self.shift, self.width, layer.offset, constants
            if key not in known:
                selectors = (layer.selector(self.space, *constant) for constant in self._own_bits(constants))
                known[key] = self.space.union(selector for selector in selectors if selector is not None)
            yield layer, known[key]

    def _own_bits(self, constants: Constants) -> Constants:
        return [
            ((value & mask) >> self.shift & self._mask, mask >> self.shift & self._mask)
            for value, mask in constants
        ]

    def select(self, constants: Constants) -> Iterator[tuple[Layer, dict[int, PacketSet]]]:
        """Yield each layer that has some of the constants, with their selectors by their positions."""
        found = defaultdict[int, dict[int, PacketSet]](dict)
        for position, (value, mask) in enumerate(self._own_bits(constants)):
            for number in self._candidates(value, mask):
                selector = self.layers[number].selector(self.space, value, mask)
                if selector is not None:
                    found[number][position] = selector
        return ((self.layers[number], selectors) for number, selectors in found.items())

    def _candidates(self, value: int, mask: int) -> Iterable[int]:
        if len(self.layers) <= _FEW_LAYERS:
            return range(len(self.layers))
        if mask not in self._indexes:
            self._indexes[mask] = self._layers_by_constant(mask)
        return self._indexes[mask].get(value, self._free)

    def _layers_by_constant(self, mask: int) -> dict[int, list[int]]:
        index: dict[int, list[int]] = {}
        for number in set(range(len(self.layers))).difference(self._free):
            alone = [*self._free, number]  # shared by thousands of constants
            for constant in self.layers[number].constants(mask):
                index[constant] = [*index[constant], number] if constant in index else alone
        return index

    def cases(self, layer: Layer) -> Iterator[tuple[int, PacketSet]]:
        """Yield the constants of a layer with their selectors. Raises UnsupportedError for a variable."""
        for value in layer.constants(self._mask):
            selector = layer.selector(self.space, value, self._mask)
            assert selector is not None
            yield value, selector

    def constants(self) -> set[int]:
        """Return the values that may occur. Raises UnsupportedError for a variable."""
        return set[int]().union(*(layer.constants(self._mask) for layer in self.layers))

    def split(self, values: Iterable[int] | None = None) -> dict[int, PacketSet]:
        """Return the packets that have each value, or each of some."""
        wanted = sorted(self.constants() if values is None else values)
        parts = defaultdict[int, list[PacketSet]](list)
        for layer, selectors in self.select(exactly(wanted)):
            for position, selector in selectors.items():
                if part := selector & layer.packets:
                    parts[wanted[position]].append(part)
        return {value: self.space.union(sets) for value, sets in parts.items()}

    def mapped(self, function: Callable[[int], int], width: int = 32) -> Value:
        """Return the value of ``width`` bits in which each constant is replaced. Raises UnsupportedError."""
        layers = [
            Layer(
                0, width, layer.packets, source_of((function(old), part) for old, part in self.cases(layer))
            )
            for layer in self.layers
        ]
        return Value(self.space, 0, width, layers)

    def equals(self, other: Value) -> PacketSet:
        """Return the packets in which two values are equal. Two different variables are taken to differ."""
        copies = {(layer.source, layer.offset): layer.packets for layer in other.layers}
        parts = []
        for layer in self.layers:
            copied = layer.packets & copies.get((layer.source, layer.offset), self.space.none)
            parts.append(copied)
            if copied != layer.packets:
                parts += self._equal_parts(layer._replace(packets=layer.packets - copied), other)
        return self.space.union(parts)

    def _equal_parts(self, layer: Layer, other: Value) -> Iterator[PacketSet]:
        if isinstance(layer.source, Free):
            free = Value(self.space, 0, self.width, [layer])
            for rival in other.layers:
                if not isinstance(rival.source, Free) and rival.packets & layer.packets:
                    yield from other._equal_parts(rival, free)
            return
        cases = list(self.cases(layer))
        for rival, selectors in other.select(exactly(value for value, _ in cases)):
            if both := rival.packets & layer.packets:
                yield both & self.space.union(cases[at][1] & selector for at, selector in selectors.items())


def exactly(values: Iterable[int]) -> Constants:
    """Return values as constants in which all bits count."""
    return [(value, -1) for value in values]


def source_of(pairs: Iterable[tuple[int, PacketSet]]) -> Source:
    """Return the simplest source for constants whose selectors cover a layer."""
    cases = Cases(pairs)
    values = {value for value, _ in cases.pairs}
    return values.pop() if len(values) == 1 else cases
