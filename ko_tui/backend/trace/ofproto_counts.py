"""Packet counters."""

from __future__ import annotations

from collections import Counter

from msgspec import Struct, field

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.ofproto_model import DatapathTrace
from ko_tui.ovn.output.dump_flows import parse_dump
from ko_tui.util.clock import now

#
# A flow is found in a node's dump as ofproto/trace named it: by table, priority and match. If it was replaced since,
# the flows with the same cookie are counted instead.

DUMP_SECONDS = 90
MOST_RATES = 8


class FlowCount(Struct, frozen=True):
    """Packets of one lookup's flow; ``grown`` by how many since the last look, None at the first.

    ``rates``: packets a second between the last looks, MOST_RATES at most.
    """

    packets: int
    grown: int | None = None
    rates: tuple[float, ...] = ()


class LiveCounts(Struct):
    """``stages``: stage of the logical trace -> count; ``steps``: (pass, lookup) -> count. ``taken_at`` is
    by ``clock.now``."""

    taken_at: float
    stages: dict[int, FlowCount] = field(default_factory=dict)
    steps: dict[tuple[int, int], FlowCount] = field(default_factory=dict)
    nodes: tuple[str, ...] = ()
    runs: tuple[CommandRun, ...] = ()
    seconds: float | None = None  # since the last look

    @property
    def grown(self) -> bool:
        """Whether any packet was counted since the last look."""
        return any(count.grown for count in self.steps.values())


def live_counts(
    cluster: Cluster,
    trace: DatapathTrace,
    before: LiveCounts | None = None,
    *,
    cancel: Cancel | None = None,
) -> LiveCounts:
    """Return the packet counts of every flow of a trace; ``before`` is the last look at the same trace.

    Raises ClusterError kinds.
    """
    nodes = tuple(dict.fromkeys(part.node for part in trace.passes))
    runs = []
    for node in nodes:
        argv = ("ovs-ofctl", "--timeout=60", "--no-names", "dump-flows", "br-int")
        runs.append(
            require_success(cluster.run(cluster.ovs(node), argv, timeout=DUMP_SECONDS, cancel=cancel))
        )
    counts = LiveCounts(now(), nodes=nodes, runs=tuple(runs))
    if before is not None:
        counts.seconds = counts.taken_at - before.taken_at
    for node, run in zip(nodes, runs, strict=True):
        flows = tuple(parse_dump(run.stdout))
        by_match = {(flow.table, flow.priority, _plain(flow.match)): flow.packets or 0 for flow in flows}
        by_cookie: Counter[tuple[int | None, str]] = Counter()
        for flow in flows:
            by_cookie[flow.table, flow.cookie] += flow.packets or 0
        for number, part in enumerate(trace.passes):
            for at, step in enumerate(part.steps if part.node == node else ()):
                rule = step.rule
                if step.bridge != "br-int" or rule.no_match or rule.priority is None:
                    continue
                packets = by_match.get((rule.table, rule.priority, _plain(rule.match)))
                if packets is None and step.uuid:
                    packets = by_cookie.get((rule.table, rule.cookie))
                if packets is None:
                    continue
                last = before.steps.get((number, at)) if before is not None else None
                counts.steps[number, at] = _count(packets, last, counts.seconds)
                if step.at >= 0:
                    counts.stages[step.at] = counts.steps[number, at]
    return counts


def _count(packets: int, last: FlowCount | None, seconds: float | None) -> FlowCount:
    if last is None:
        return FlowCount(packets)
    grown = max(0, packets - last.packets)  # a flow that was replaced begins to count from 0
    return FlowCount(packets, grown, (*last.rates, grown / (seconds or 1.0))[-MOST_RATES:])


def _plain(match: str) -> str:
    return match.strip(" ,")
