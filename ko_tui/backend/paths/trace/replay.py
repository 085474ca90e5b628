"""Replay a traced packet in the simulator, to find the flows that came closest to passing it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, ClassVar

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.simulator import load_for_replay
from ko_tui.backend.paths.trace.local import simulator_options
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.simulator_cache import lock_simulator
from ko_tui.i18n import join
from ko_tui.ovn.output.trace_model import NOT_IN_TEXT
from ko_tui.ovn.simulate.clauses import clause_json
from ko_tui.ovn.simulate.drop_reason import DropExplanation, DroppedBranch, dropped_branches, explain_drop
from ko_tui.ovn.simulate.flow_names import FlowNames
from ko_tui.ovn.simulate.near_misses import NearMiss
from ko_tui.ovn.simulate.random_choices import closest_simulation
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, simulate_in_network
from ko_tui.ovn.verdict import Verdict


class NearestFlow(Struct, frozen=True):
    """A flow that came close to matching.

    ``object`` names the object that the flow was generated from. ``outranked`` is True if the flow does match, but
    loses to one with a higher priority.
    """

    uuid: str
    priority: int
    match: str
    actions: str
    object: str
    outranked: bool
    clauses: Sequence[Mapping[str, Any]]
    miss: NearMiss

    not_in_json: ClassVar[tuple[str, ...]] = ("miss",)


class ExplainedDrop(Struct, frozen=True):
    """Where one copy of a packet is dropped, and the other flows of that stage, the closest first."""

    reason: str
    sentence: str
    datapath: str
    pipeline: str
    table: int
    stage: str
    nearest: Sequence[NearestFlow]


class WhyNot(Struct, frozen=True):
    """The drops of a replayed packet.

    ``was_dropped_by_flow`` and ``has_cause`` describe the original trace, which may be older than the replay.
    """

    drops: Sequence[ExplainedDrop]
    was_dropped_by_flow: bool
    has_cause: bool

    not_in_json: ClassVar[tuple[str, ...]] = ("was_dropped_by_flow", "has_cause")


class Replay(Struct, frozen=True):
    """A traced packet in the simulator.

    ``dropped``, ``headline`` and ``cause`` are those of the trace. ``by_flow`` is whether a logical flow decided it.
    """

    simulator: Simulator
    simulation: Simulation
    names: FlowNames
    dropped: bool = False
    by_flow: bool = True
    headline: str = ""
    cause: str = ""

    def why_not(self) -> WhyNot:
        """Explain each drop, in the order of the trace. The result needs neither the simulator nor the cluster."""
        drops = [self._describe(self.explain(branch)) for branch in dropped_branches(self.simulation)]
        return WhyNot(drops, self.dropped and self.by_flow, bool(self.cause))

    def _describe(self, drop: DropExplanation) -> ExplainedDrop:
        step = drop.step
        nearest = self.nearest_flows(drop.nearest)
        return ExplainedDrop(
            drop.reason,
            drop.sentence,
            step.datapath.friendly,
            step.pipeline,
            step.table,
            step.visited.name,
            nearest,
        )

    def nearest_flows(self, misses: Sequence[NearMiss]) -> list[NearestFlow]:
        """Return flows that nearly matched, each with the name of its object."""
        return [
            NearestFlow(
                uuid=miss.flow.uuid,
                priority=miss.flow.priority,
                match=miss.flow.match,
                actions=miss.flow.actions_text,
                object=self.names(miss.flow),
                outranked=miss.outranked,
                clauses=[clause_json(clause) for clause in miss.clauses],
                miss=miss,
            )
            for miss in misses
        ]

    def explain(self, branch: DroppedBranch) -> DropExplanation:
        """Explain one of the drops of the simulation."""
        return explain_drop(self.simulator, branch, name_of=self.names)


@contextmanager
def replay_trace(
    cluster: Cluster, result: Leg, *, cancel: Cancel | None = None, may_download: bool = True
) -> Iterator[Replay]:
    """Simulate the packet of a trace with the same random choices. The simulator is locked inside the context."""
    plan = result.plan
    diagnosis = result.diagnosis
    if may_download:
        load_for_replay(cluster, cancel)
    with lock_simulator(cluster, cancel=cancel) as simulator:
        microflow = plan.packet.microflow()
        options = simulator_options(plan)
        # Repeat the random choices, such as the backend, that reproduce the output of the original trace.
        as_printed = closest_simulation(
            simulator, None, microflow, options, result.flows.trace.text, flow_line=False
        )
        # ovn-trace assumes conntrack states, so the real network may treat the packet differently. The result is
        # None if it does not. Without --ct, the packet starts a new connection.
        with_conntrack = simulate_in_network(simulator, as_printed, begins=not plan.request.ct)
        yield Replay(
            simulator,
            with_conntrack or as_printed,
            FlowNames(NorthboundRows(cluster)),
            dropped=diagnosis.verdict is Verdict.DROPPED,
            by_flow=diagnosis.is_by_flows and result.traced.reason not in NOT_IN_TEXT,
            headline=diagnosis.headline,
            cause=join("\n", (cause.title for cause in diagnosis.causes)),
        )
