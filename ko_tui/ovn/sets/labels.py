"""Give each connection a label, such as how it ends, and look up the labels of all senders at once.

The label's number is one more variable. So a lookup takes no longer in a cluster with thousands of other labels.
"""

from collections.abc import Callable, Hashable, Iterable, Mapping

from ko_tui.ovn.sets.space import PacketSet, Space, Variable
from ko_tui.util.bit_masks import merge_masks, refine


class Numbering[T: Hashable]:
    """Numbers values in the order of their first use. ``values`` has them by number."""

    def __init__(self, *first: T) -> None:
        self.values = list(first)
        self._numbers = {value: number for number, value in enumerate(first)}

    def number(self, value: T) -> int:
        number = self._numbers.setdefault(value, len(self.values))
        if number == len(self.values):
            self.values.append(value)
        return number


class Labels[T: Hashable]:
    """A function from connections to labels. Those of one ``numbering`` can be combined."""

    def __init__(self, space: Space, numbering: Numbering[T], relation: PacketSet) -> None:
        self.space = space
        self.numbering = numbering
        self.relation = relation
        self._senders: dict[PacketSet, dict[tuple[T, ...], int]] = {}

    def add(self, packets: PacketSet, cases: Iterable[tuple[T, PacketSet]]) -> None:
        """Label connections that have no label yet. The sets of ``cases`` are disjoint within ``packets``."""
        space = self.space
        parts = (space.equal(Variable.LABEL, self.numbering.number(label)) & part for label, part in cases)
        self.relation |= space.union(parts) & packets

    def where(self, accepts: Callable[[T], object]) -> Labels[T]:
        """Return the function for only some labels."""
        numbers = (number for number, label in enumerate(self.numbering.values) if accepts(label))
        return Labels(self.space, self.numbering, self.relation & self.space.among(Variable.LABEL, numbers))

    def within(self, packets: PacketSet) -> Labels[T]:
        """Return the function for only some connections."""
        return Labels(self.space, self.numbering, self.relation & packets)

    @property
    def packets(self) -> PacketSet:
        """The connections that have a label."""
        return self.space.without(self.relation, Variable.LABEL)

    def of(self, packets: PacketSet) -> list[T]:
        """Return the labels that occur among some connections."""
        ranges = self.space.ranges(self.relation & packets, Variable.LABEL)
        return [self.numbering.values[number] for numbers in ranges for number in numbers]

    def senders(self, values: Mapping[Variable, int]) -> Mapping[tuple[T, ...], int]:
        """Return disjoint masks of senders by their labels. They have several if the next hops of a route differ.

        ``values`` has all variables before NEXT_HOP. If it lacks OUTSIDE, that is 0.
        """
        return self._cached(self.space.given(self.relation, {Variable.OUTSIDE: 0, **values}))

    def _cached(self, given: PacketSet) -> Mapping[tuple[T, ...], int]:
        if given not in self._senders:
            self._senders[given] = self._partition(given)
        return self._senders[given]

    def _partition(self, given: PacketSet) -> dict[tuple[T, ...], int]:
        space = self.space
        by_any_hop = space.without(given, Variable.NEXT_HOP)
        masks = {
            self.numbering.values[number]: space.mask(senders)
            for numbers, senders in space.branches(by_any_hop, Variable.LABEL)
            for number in numbers
        }
        if by_any_hop == given:
            return {(label,): mask for label, mask in masks.items()}
        parts = refine(space.mask(space.project(given, Variable.SENDER)), masks.values())
        return merge_masks((tuple(label for label in masks if masks[label] & part), part) for part in parts)
