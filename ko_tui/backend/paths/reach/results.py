"""Give each source the summary of the traced connections that stand for its own."""

from collections.abc import Iterator, Mapping, Sequence
from functools import reduce
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.paths.connection.summary import ConnectionSummary, summarize_endpoints
from ko_tui.backend.paths.reach.renaming import for_sources, renamed
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.util.bit_masks import lowest_bit, overlay

SourceSummary = tuple[Endpoint, ConnectionSummary]


class Example(Struct, frozen=True, eq=False):
    """The result of a traced connection, which may stand for others.

    ``backend`` is the pod or address behind a Service if the result is for that alone.
    """

    summary: ConnectionSummary
    source: Endpoint
    backend: Endpoint | None = None


Part = tuple[int, Example]
"""A mask of sources, and the connection that stands for theirs."""


class Branch(NamedTuple):
    """The connections to one ``receiver``: the destination itself, or the pod of one of its backends.

    ``parts`` has an example for each set of sources with something to report. All other sources connect.
    """

    receiver: Endpoint
    backend: str
    parts: Sequence[Part]


def summaries(roster: Roster, sources: int, branches: Sequence[Branch]) -> Iterator[SourceSummary]:
    """Yield each of a mask of sources with the summary of its connections on all ``branches``."""
    parts = [
        (mask & sources, (position, example))
        for position, branch in enumerate(branches)
        for mask, example in branch.parts
    ]
    connecting = sources & ~reduce(int.__or__, (mask for mask, _ in parts), 0)
    for mask, examples in overlay(parts) + ([(connecting, ())] if connecting else []):
        source = roster.senders[lowest_bit(mask)]
        yield from for_sources(_summary(source, branches, dict(examples)), source, roster.members(mask))


def _summary(
    source: Endpoint, branches: Sequence[Branch], examples: Mapping[int, Example]
) -> ConnectionSummary:
    by_backend = {}
    for position, example in sorted(examples.items()):
        if example.backend is None and position == 0:  # a single trace stops there too
            return renamed(example.summary, (example.source, source))
        branch = branches[position]
        backends = [(example.backend, branch.receiver)] if example.backend else []
        by_backend[branch.backend] = renamed(example.summary, *backends, (example.source, source))
    return summarize_endpoints(by_backend, len(branches))
