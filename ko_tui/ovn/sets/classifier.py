"""Divide the packets in a table among its flows."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.sets.flows import Flow, Level, Lookup
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.sets.values import exactly
from ko_tui.util.regex import regex

Hit = tuple[Flow, PacketSet]
_REDIRECTS = regex(r"\b(?:drop;|output;|ct_lb|ct_[ds]nat\(|(?:outport|\w+\.dst) =)")


class Batch(NamedTuple):
    """Packets whose flows have actions of one shape. The sets of the ``hits`` count only within ``packets``."""

    packets: PacketSet
    hits: Sequence[Hit]


class Classifier:
    """``unmatched`` are the packets that no flow has taken so far.

    ``contested`` are those that match flows of one priority with different effects. Each node may choose another.
    """

    def __init__(self, matcher: Matcher, checkpoint: Callable[[], None]) -> None:
        self._matcher = matcher
        self._network = matcher.network
        self._space = matcher.fields.space
        self._checkpoint = checkpoint
        self.unmatched = matcher.packets
        self.contested = self._space.none

    def batches(self, levels: Iterable[Level]) -> Iterator[Batch]:
        """Yield the packets that the flows of a table take."""
        for level in levels:
            if not self.unmatched:
                return
            yield from self._take(self._disjoint(level.flows), self._space.all)
            for lookup in level.lookups:
                self._checkpoint()
                yield from self._look_up(lookup)

    def _disjoint(self, flows: Iterable[Flow]) -> list[Hit]:
        """Return what each flow matches before the others. One stands for its neighbours with the same effect."""
        hits: list[Hit] = []
        matched = self._space.none
        by_decision = defaultdict[Hashable, list[PacketSet]](list)
        for _, equal in groupby(self._matching(flows), lambda hit: _effect(hit[0])):
            (flow, *_), sets = zip(*equal, strict=True)
            matching = self._space.union(sets)
            hits.append((flow, matching - matched))
            matched |= matching
            by_decision[_decision(flow)].append(matching)
        if len(by_decision) > 1:
            self._find_contested(map(self._space.union, by_decision.values()))
        return hits

    def _matching(self, flows: Iterable[Flow]) -> Iterator[Hit]:
        for flow in flows:
            if matching := self._matcher.flow(flow):
                self._checkpoint()
                yield flow, matching

    def _find_contested(self, decisions: Iterable[PacketSet]) -> None:
        decided = self._space.none
        for packets in decisions:
            self.contested |= packets & decided & self.unmatched
            decided |= packets

    def _look_up(self, lookup: Lookup) -> Iterator[Batch]:
        """No set is intersected for each flow, which is what makes large tables cheap."""
        matcher = self._matcher
        common = matcher.owner(lookup.owner)
        common = common and common & matcher.text(lookup.common_match)
        common &= matcher.text(self._network.symbols[lookup.field].prerequisites or "1")
        if not common:
            return
        flows = list(lookup.flows.values())
        key, *other_parts = matcher.fields.read(self._network.bits(FieldRef(lookup.field)), matcher.packets)
        for layer, selectors in key.select(exactly(lookup.flows)):
            if within := common & layer.packets:
                hits = [(flows[position], selector) for position, selector in selectors.items()]
                yield from self._take(self._disjoint(dict(hits)) if other_parts else hits, within)

    def _take(self, hits: Iterable[Hit], within: PacketSet) -> Iterator[Batch]:
        by_shape = defaultdict[int, list[Hit]](list)
        for hit in hits:
            by_shape[self._network.program(hit[0]).shape].append(hit)
        for alike in by_shape.values():
            needed = self._matcher.text(self._network.program(alike[0][0]).prerequisites)
            if (
                packets := self._space.union(selector for _, selector in alike)
                & within
                & needed
                & self.unmatched
            ):
                self.unmatched -= packets
                yield Batch(packets, alike)


def _decision(flow: Flow) -> Hashable:
    """Return a value that is equal for flows that send a packet the same way."""
    redirects = not flow.is_rule and _REDIRECTS.search(flow.actions)
    return flow.denies, flow.next_hop, flow.actions if redirects else ""


def _effect(flow: Flow) -> Hashable:
    """Return a value that is equal for flows that no ending has to distinguish."""
    is_anonymous = flow.actions.endswith("next;") and not (flow.denies or flow.next_hop or "^" in flow.match)
    return flow.actions if is_anonymous else flow
