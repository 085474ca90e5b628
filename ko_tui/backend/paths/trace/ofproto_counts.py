"""Read how many packets the flows on a traced packet's path have counted."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.switch_ports import BRIDGE
from ko_tui.backend.model.flows.openflow import DUMP_FLOWS
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, TableLookup
from ko_tui.ovn.output.dump_flows import parse_dump
from ko_tui.util.clock import now

_DUMP_SECONDS = 90


class FlowCount(Struct, frozen=True):
    """The packets of the flow that one lookup matched."""

    packets: int
    grown: int | None = None  # since the previous reading; None at the first one


class LiveCounts(Struct, frozen=True):
    """One reading of the counters along a trace."""

    taken_at: float  # by clock.now()
    stages: Mapping[int, FlowCount] = field(default_factory=dict)  # by the index of the logical stage
    steps: Mapping[tuple[int, int], FlowCount] = field(
        default_factory=dict
    )  # by the indexes of pass and lookup
    nodes: tuple[str, ...] = ()
    runs: tuple[CommandRun, ...] = ()
    seconds: float | None = None  # since the previous reading

    @property
    def grown(self) -> bool:
        """Whether any packet was counted since the previous reading."""
        return any(count.grown for count in self.steps.values())


def live_counts(
    cluster: Cluster,
    trace: DatapathTrace,
    previous: LiveCounts | None = None,
    *,
    cancel: Cancel | None = None,
) -> LiveCounts:
    """Return the packet counts of a trace's flows, and their growth since ``previous``. Raises ClusterError."""
    runs = {
        node: require_success(
            cluster.run(cluster.ovs(node), DUMP_FLOWS, timeout=_DUMP_SECONDS, cancel=cancel)
        )
        for node in trace.nodes
    }
    taken_at = now()
    seconds = taken_at - previous.taken_at if previous else None
    earlier = previous.steps if previous else {}
    stages = {}
    steps = {}
    for key, step, packets in _counted_lookups(trace, runs):
        steps[key] = _flow_count(packets, earlier.get(key))
        if step.stage_index >= 0:
            stages[step.stage_index] = steps[key]
    return LiveCounts(taken_at, stages, steps, trace.nodes, tuple(runs.values()), seconds)


class _FlowCounters:
    """The packet counts in one node's flow dump."""

    def __init__(self, dump: str) -> None:
        self._by_match = {}
        self._by_cookie = Counter[tuple[int | None, str]]()
        for flow in parse_dump(dump):
            self._by_match[flow.table, flow.priority, flow.match.strip(" ,")] = flow.packets or 0
            self._by_cookie[flow.table, flow.cookie] += flow.packets or 0

    def packets_of(self, step: TableLookup) -> int | None:
        """Return the packets of a lookup's flow. If it was replaced since, those of the flows with its cookie."""
        rule = step.rule
        if step.bridge != BRIDGE or rule.no_match or rule.priority is None:
            return None
        packets = self._by_match.get((rule.table, rule.priority, rule.match.strip(" ,")))
        return self._by_cookie.get((rule.table, rule.cookie)) if packets is None and step.uuid else packets


def _counted_lookups(
    trace: DatapathTrace, runs: Mapping[str, CommandRun]
) -> Iterator[tuple[tuple[int, int], TableLookup, int]]:
    """Yield the indexes, the lookup and the packets of each lookup whose flow is in its node's dump."""
    counters = {node: _FlowCounters(run.stdout) for node, run in runs.items()}
    for pass_index, node_pass in enumerate(trace.passes):
        for step_index, step in enumerate(node_pass.lookups):
            if (packets := counters[node_pass.node].packets_of(step)) is not None:
                yield (pass_index, step_index), step, packets


def _flow_count(packets: int, previous: FlowCount | None) -> FlowCount:
    if previous is None:
        return FlowCount(packets)
    grown = max(0, packets - previous.packets)  # a flow that was replaced counts from 0 again
    return FlowCount(packets, grown)
