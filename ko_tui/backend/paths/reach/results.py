"""The results of many sources for one destination. A large cluster has too many to keep an object for each."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import reduce
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.paths.reach.result import Reach, for_sources, renamed, service_reach
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.texts.i18n import english
from ko_tui.util.bit_masks import lowest_bit, overlay

_WORST_FIRST = {False: 0, None: 1, True: 2}


class Example(Struct, frozen=True, eq=False):
    """The result of a traced connection, which may stand for others.

    ``backend`` is the pod or address behind a Service if the result is for that alone.
    """

    reach: Reach
    destination: Endpoint
    backend: Endpoint | None = None

    def between(self, source: Endpoint, destination: Endpoint, receiver: Endpoint) -> Reach:
        """Return the result for other ends."""
        backends = [(self.backend, receiver)] if self.backend else []
        return renamed(self.reach, source, (self.destination, destination), *backends)


Part = tuple[int, Example]
"""A mask of sources, and the connection that stands for theirs."""


class Leg(NamedTuple):
    """The way to a ``receiver``: the destination, or one ``backend`` of it. Sources in no ``parts`` connect."""

    receiver: Endpoint
    backend: str
    parts: Sequence[Part]


class Results(Struct, frozen=True):
    """``pools`` has the legs for each mask of sources. Iteration yields a result for each source, the worst first.

    Only the sources in the mask ``checked`` are known to have working nodes: see ``Reach.only_ovn``.
    """

    roster: Roster
    destination: Endpoint
    pools: Sequence[tuple[int, Sequence[Leg]]] = ()
    checked: int = -1

    def __iter__(self) -> Iterator[Reach]:
        results = (
            each for mask, reach in self._blocks() for each in for_sources(reach, self.roster.members(mask))
        )
        return iter(sorted(results, key=_order))

    def only(self, sources: int) -> Results:
        """Return the results of some sources."""
        return replace(self, pools=[(mask & sources, legs) for mask, legs in self.pools if mask & sources])

    def with_examples(self, examples: Iterable[Example]) -> Results:
        """Return the results with those of some single sources added or replaced."""
        parts = [(self.roster.bit(example.reach.source), example) for example in examples]
        if not parts:
            return self
        sources = sum(mask for mask, _ in parts)
        return replace(
            self, pools=[*self.only(~sources).pools, (sources, [Leg(self.destination, "", parts)])]
        )

    def with_results(self, results: Iterable[Reach]) -> Results:
        return self.with_examples(Example(reach, self.destination) for reach in results)

    def with_copies(self, originals: Mapping[int, int]) -> Results:
        """Return the results with further sources. The bit of each is mapped to that of one with the same result."""
        return self.with_results(
            replace(reach, source=self.roster.senders[lowest_bit(copy)])
            for copy, original in originals.items()
            for reach in self.only(original)
        )

    def _blocks(self) -> Iterator[tuple[int, Reach]]:
        for sources, legs in self.pools:
            parts = [
                (mask & sources, (position, example))
                for position, leg in enumerate(legs)
                for mask, example in leg.parts
            ]
            connecting = sources & ~reduce(int.__or__, (mask for mask, _ in parts), 0)
            for mask, examples in overlay(parts) + ([(connecting, ())] if connecting else []):
                source = self.roster.senders[lowest_bit(mask)]
                reach = self._reach(source, legs, dict(sorted(examples, key=lambda pair: pair[0])))
                unchecked = mask & ~self.checked if reach.reached else 0
                if mask != unchecked:
                    yield mask ^ unchecked, reach
                if unchecked:
                    yield unchecked, replace(reach, only_ovn=True)

    def _reach(self, source: Endpoint, legs: Sequence[Leg], examples: Mapping[int, Example]) -> Reach:
        by_backend = {}
        for position, example in examples.items():
            leg = legs[position]
            reach = example.between(source, self.destination, leg.receiver)
            if example.backend is None:
                return reach
            by_backend[leg.backend] = reach
        return service_reach(source, by_backend, len(legs))


def _order(result: Reach) -> tuple[int, bool, str, str]:
    return _WORST_FIRST[result.reached], result.partly, english(result.why), result.source.key
