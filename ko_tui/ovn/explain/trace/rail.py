"""A trace as one rail from the sender to the receiver: which rows it has, and where to look first."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, groupby
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.effects import STOPPING, Effect
from ko_tui.ovn.explain.dataflow import earlier_stages, registers_set
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, PathStep, Weight
from ko_tui.ovn.explain.rules import is_from_acl
from ko_tui.ovn.explain.trace.effect import sets_next_hop
from ko_tui.ovn.explain.trace.trail import ROUTING_STAGES
from ko_tui.ovn.explain.trace.verdict import main_outcome
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.ovn.reason import Reason

_ROUTE_FAULTS = (Reason.RESOLVE, Reason.MISROUTED)
_ROUTINE = ("no_rule", "tracked.")  # effects that every switch on the path has


class RailRow(Struct, frozen=True):
    """A row of the rail. ``stage`` is the index of its stage, or of the stage next to it."""

    kind: Literal[
        "sender",
        "pipeline",
        "stage",
        "copies",
        "step",
        "receiver",
        "summary",
        "checks",
        "table",
        "point",
        "reply",
        "fork",
    ]
    stage: int
    step: PathStep | None = None
    table: tuple[int, int] | None = (
        None  # the indexes of an OpenFlow pass and of its lookup, or -1 for its heading
    )
    point: int = 0  # the index of a point where real packets are counted
    folded: int = 0  # the stages without a row that it stands for
    has_egress: bool = False  # the heading of an ingress pipeline also names the egress pipeline


class Rail(Struct, frozen=True, dict=True):
    """The stages of a trace in the order in which they are shown.

    ``path`` has the indexes of those that the packet itself passes; the others belong to copies of it, and to packets
    that OVN makes in its place. ``outcome`` is how the packet ends.
    """

    trace: ExplainedTrace
    stages: Sequence[ExplainedStage]
    path: Sequence[int]
    outcome: Outcome | None

    @property
    def ending(self) -> ExplainedTrace:
        """The trace that has the end of the path."""
        return self.trace.resumed or self.trace

    @property
    def effect(self) -> Effect:
        """What becomes of this packet. The effect on a Service as a whole may differ."""
        effect = self.ending.rule_effect
        if effect is not None and effect is not Effect.STOPS_SOME:
            return effect
        return self.outcome.verdict.effect if self.outcome is not None else Effect.MAY_STOP

    def rows(
        self, least: Weight, revealed: Collection[int] = (), *, only_revealed: bool = False
    ) -> list[RailRow]:
        """Return the rows for the stages of at least this weight and the ``revealed`` ones, or only for those."""
        if not self.stages:
            return []
        weighty = (
            () if only_revealed else (index for index in self._listed(least) if self._is_shown(index, least))
        )
        middle = self._pipeline_rows(least, {*revealed, *weighty})
        before = (RailRow("step", 0, step) for step in self.trace.steps_before)
        after = (RailRow("step", self.path[-1], step) for step in self.trace.steps_after)
        return [RailRow("sender", 0), *before, *middle, *after, RailRow("receiver", self.path[-1])]

    @cached_property
    def culprit(self) -> int | None:
        """The stage whose decision stops the packet, which a later one may carry out. None if no stage stops it."""
        if self.effect not in STOPPING or self.deciding_step():
            return None
        drops = (index for index in self.path if self.stages[index].effect.loses)
        causes = (self._wrong_route(), self._stopping_stage(), *drops)
        return min((index for index in causes if index is not None), default=None)

    def deciding_stage(self) -> int:
        """Return the stage to look at first: the one that decides, else the first that rewrites the packet."""
        stages = (self.culprit, self._wrong_route(), self._stopping_stage(), self._first_rewrite())
        return next(index for index in stages if index is not None)

    def is_decided_by_rule(self, index: int) -> bool:
        """Return whether an ACL decides at a stage, or a route or router policy that loses the packet."""
        flow = self.stages[index].stage
        return is_from_acl(flow) or (index == self.culprit and flow.name in ROUTING_STAGES)

    def deciding_step(self) -> PathStep | None:
        """Return the part outside of OVN that loses the packet or may lose it, unless a stage stops it first."""
        losses = (step for step in self.trace.steps if not step.passes and step.effect is not Effect.NOT_READ)
        if self._stopping_stage() is not None:
            losses = (step for step in self.trace.steps_before if step.stops)
        return min(losses, key=lambda step: not step.stops, default=None)

    def by_weight(self) -> list[int]:
        """Return the stages that can have a row, the most important first. Those of copies come last."""
        path = set(self.path)
        stages = (index for index, stage in enumerate(self.stages) if not stage.is_idle_tier)
        return sorted(stages, key=lambda index: (index in path, self._weights[index]), reverse=True)

    def crosses_tunnel(self, index: int) -> bool:
        """Return whether the packet reaches a stage from another node."""
        stage = self.stages[index]
        previous = self.stages[index - stage.distance].node if index >= stage.distance else ""
        return bool(previous and stage.node) and previous != stage.node

    def _listed(self, least: Weight) -> Sequence[int]:
        """Return the stages whose pipelines have a heading. Those of copies need much room."""
        return range(len(self.stages)) if least <= Weight.DETAIL else self.path

    def _pipeline_rows(self, least: Weight, shown: Collection[int]) -> Iterator[RailRow]:
        """Yield each pipeline of the path below its heading, and then one row for the folded stages of copies."""
        listed = {*self._listed(least), *shown}
        indexes = [index for index in range(len(self.stages)) if index in listed]
        sections: list[list[RailRow]] = []
        for _, run in groupby(
            indexes, key=lambda index: (id(self.stages[index].block), self.stages[index].node)
        ):
            heading, *rows = self._section(list(run), shown)
            if least is Weight.CRUCIAL and sections and not rows and self._can_join(sections[-1][0], heading):
                ingress = sections[-1][0]
                sections[-1][0] = replace(ingress, folded=ingress.folded + heading.folded, has_egress=True)
            else:
                sections.append([heading, *rows])
        yield from chain.from_iterable(sections)
        if copies := self._count(set(range(len(self.stages))).difference(indexes)):
            yield RailRow("copies", self.path[-1], folded=copies)

    def _section(self, members: Sequence[int], shown: Collection[int]) -> list[RailRow]:
        """Return the heading of a pipeline, and the rows of its ``shown`` stages."""
        folded = self._count(index for index in members if index not in shown)
        stages = (RailRow("stage", index) for index in members if index in shown)
        return [RailRow("pipeline", members[0], folded=folded), *stages]

    def _count(self, indexes: Iterable[int]) -> int:
        return sum(not self.stages[index].is_idle_tier for index in indexes)

    def _can_join(self, ingress: RailRow, egress: RailRow) -> bool:
        """Return whether two headings are the pipelines of one switch or router on one node."""
        first = self.stages[ingress.stage]
        second = self.stages[egress.stage]
        return (
            (first.pipeline, second.pipeline) == ("ingress", "egress")
            and first.datapath == second.datapath
            and not (ingress.has_egress or self.crosses_tunnel(egress.stage))
        )

    def _is_shown(self, index: int, least: Weight) -> bool:
        """Return whether a stage has a row. The last turn of a loop over ACL tiers stands for the whole loop."""
        stage = self.stages[index]
        weight = self._weights[index]
        is_acl_result = weight >= Weight.MAJOR and stage.effect.key == "no_rule"
        return not stage.is_idle_tier and (weight >= least or is_acl_result)

    @cached_property
    def _weights(self) -> Sequence[Weight]:
        return [self._weight(index) for index in range(len(self.stages))]

    def _weight(self, index: int) -> Weight:
        """Return the weight of a stage. What every switch does counts only next to the sender and the receiver."""
        stage = self.stages[index]
        at_end = any(stage.block is self.stages[edge].block for edge in (self.path[0], self.path[-1]))
        is_routine = stage.effect.key.startswith(_ROUTINE)
        if stage.effect.weight is Weight.MAJOR and not is_routine:
            return Weight.CRUCIAL
        if stage.effect.weight > Weight.DETAIL and (at_end or not is_routine):
            return stage.effect.weight
        return (
            Weight.DETAIL if any(register.value != "0" for register in registers_set(stage)) else Weight.IDLE
        )

    def _wrong_route(self) -> int | None:
        """Return the stage that chose the next hop, if that is where the packet goes wrong."""
        outcome = main_outcome(self.trace.trace)
        if outcome is None or outcome.reason not in _ROUTE_FAULTS:
            return None
        return next((index for index in reversed(self.path) if sets_next_hop(self.stages[index])), None)

    def _stopping_stage(self) -> int | None:
        outcome = self.outcome
        if outcome is None or outcome.verdict.effect is Effect.PASSES:
            return None
        decided = outcome.decided or outcome.stage
        return next((index for index in self.path if self.stages[index].stage is decided), None)

    def _first_rewrite(self) -> int:
        """Return the first rewrite that lasts; without one, the first stage of the highest weight."""
        rewrites = (
            index
            for index in self.path
            if self._weight(index) is Weight.CRUCIAL
            and self.stages[index].effect.kind == "rewrite"
            and not self._is_overruled(index)
        )
        first = next(rewrites, None)
        return max(self.path, key=self._weight, default=0) if first is None else first

    def _is_overruled(self, index: int) -> bool:
        """Return whether a later stage of the same router replaces the next hop that a stage chose."""
        stage = self.stages[index]
        later = (self.stages[other] for other in self.path if other > index)
        return sets_next_hop(stage) and any(
            other.block is stage.block and sets_next_hop(other) for other in later
        )


def make_rail(trace: ExplainedTrace) -> Rail:
    """Return the rail of a trace. After a wait for ARP or ND it follows the packet, not the request."""
    stages = trace.stages
    outcome = main_outcome(trace.trace)
    if trace.resumed is not None:
        stages = [*stages[: _last_stage(stages, outcome) + 1], *trace.resumed.stages]
        outcome = main_outcome(trace.resumed.trace)
    if not stages:
        return Rail(trace, (), (), outcome)
    last = _last_stage(stages, outcome)
    return Rail(trace, stages, sorted([last, *earlier_stages(stages, last)]), outcome)


def _last_stage(stages: Sequence[ExplainedStage], outcome: Outcome | None) -> int:
    ends_at = outcome.stage if outcome is not None else None
    return next((index for index, stage in enumerate(stages) if stage.stage is ends_at), len(stages) - 1)
