"""What the pingers confirm, and which nodes their failures point to."""

from collections.abc import Iterable, Iterator, Mapping
from functools import partial

from msgspec import Struct

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.facts.pinger_output import ProbeKind
from ko_tui.backend.model.facts.pingers import IN_CLUSTER, PingerResults, pinger_results, read_pinger
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or


class PingCount(Struct, frozen=True):
    """The number of pingers that have ``tested`` targets of one kind, and of those that have ``reached`` them all."""

    reached: int
    tested: int


def count_pings(model: Model, nodes: Iterable[str]) -> Mapping[ProbeKind, PingCount]:
    """Return the counts for each kind of target that the pingers of some nodes have recently tested."""
    pingers = [read_or(PingerResults(), pinger_results, model, node) for node in nodes]
    passed = [{target.kind for target in results.passed} for results in pingers]
    failed = [{target.kind for target in results.failed | results.suspect} for results in pingers]
    counts = {}
    for kind in IN_CLUSTER:
        reached = sum(kind in good - bad for good, bad in zip(passed, failed, strict=True))
        if tested := reached + sum(kind in bad for bad in failed):
            counts[kind] = PingCount(reached, tested)
    return counts


def nodes_losing_pings(cluster: Cluster, nodes: Iterable[str]) -> Iterator[str]:
    """Read the pingers of some nodes, and yield the nodes that they do not reach.

    A pinger's own node is included unless one other node accounts for all failures, and if its log cannot be read.
    """
    for node, results in map_parallel(nodes, partial(read_pinger, cluster)):
        if not isinstance(results, PingerResults):
            yield node
            continue
        unreached = {target.node or node for target in results.failed | results.suspect}
        if len(unreached) > 1:
            yield node
        yield from sorted(unreached)
