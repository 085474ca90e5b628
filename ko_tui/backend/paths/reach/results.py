"""The results of many sources for one destination. A large cluster has too many to keep an object for each."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import reduce
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.paths.connection.summary import ConnectionSummary, summarize_endpoints
from ko_tui.backend.paths.reach.renaming import for_sources, renamed
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.texts.i18n import english
from ko_tui.util.bit_masks import lowest_bit, overlay

SourceSummary = tuple[Endpoint, ConnectionSummary]


class Example(Struct, frozen=True, eq=False):
    """The result of a traced connection, which may stand for others.

    ``backend`` is the pod or address behind a Service if the result is for that alone.
    """

    summary: ConnectionSummary
    source: Endpoint
    destination: Endpoint
    backend: Endpoint | None = None

    def between(self, source: Endpoint, destination: Endpoint, receiver: Endpoint) -> ConnectionSummary:
        """Return the result for other ends."""
        backends = [(self.backend, receiver)] if self.backend else []
        return renamed(self.summary, (self.destination, destination), *backends, (self.source, source))


Part = tuple[int, Example]
"""A mask of sources, and the connection that stands for theirs."""


class Leg(NamedTuple):
    """The way to a ``receiver``: the destination, or one ``backend`` of it. Sources in no ``parts`` connect."""

    receiver: Endpoint
    backend: str
    parts: Sequence[Part]


class Results(Struct, frozen=True):
    """``pools`` has the legs for each mask of sources. Iteration yields each source, the worst first."""

    roster: Roster
    destination: Endpoint
    pools: Sequence[tuple[int, Sequence[Leg]]] = ()

    def __iter__(self) -> Iterator[SourceSummary]:
        return iter(sorted(self._unsorted(), key=_order))

    def only(self, sources: int) -> Results:
        """Return the results of some sources."""
        return replace(self, pools=[(mask & sources, legs) for mask, legs in self.pools if mask & sources])

    def with_examples(self, examples: Iterable[Example]) -> Results:
        """Return the results with those of some single sources added or replaced."""
        parts = [(self.roster.bit(example.source), example) for example in examples]
        if not parts:
            return self
        sources = sum(mask for mask, _ in parts)
        return replace(
            self, pools=[*self.only(~sources).pools, (sources, [Leg(self.destination, "", parts)])]
        )

    def with_results(self, results: Iterable[SourceSummary]) -> Results:
        return self.with_examples(Example(summary, source, self.destination) for source, summary in results)

    def with_copies(self, originals: Mapping[int, int]) -> Results:
        """Return the results with further sources. The bit of each is mapped to that of one with the same result."""
        return self.with_results(
            (self.roster.senders[lowest_bit(copy)], summary)
            for copy, original in originals.items()
            for _, summary in self.only(original)
        )

    def _unsorted(self) -> Iterator[SourceSummary]:
        for sources, legs in self.pools:
            parts = [
                (mask & sources, (position, example))
                for position, leg in enumerate(legs)
                for mask, example in leg.parts
            ]
            connecting = sources & ~reduce(int.__or__, (mask for mask, _ in parts), 0)
            for mask, examples in overlay(parts) + ([(connecting, ())] if connecting else []):
                source = self.roster.senders[lowest_bit(mask)]
                summary = self._summary(source, legs, dict(sorted(examples, key=lambda pair: pair[0])))
                yield from for_sources(summary, source, self.roster.members(mask))

    def _summary(
        self, source: Endpoint, legs: Sequence[Leg], examples: Mapping[int, Example]
    ) -> ConnectionSummary:
        by_backend = {}
        for position, example in examples.items():
            leg = legs[position]
            summary = example.between(source, self.destination, leg.receiver)
            if example.backend is None:
                return summary
            by_backend[leg.backend] = summary
        return summarize_endpoints(by_backend, len(legs))


def _order(result: SourceSummary) -> tuple[int, bool, str, str]:
    source, summary = result
    return summary.outcome.rank, summary.is_partial, english(summary.why), source.key
