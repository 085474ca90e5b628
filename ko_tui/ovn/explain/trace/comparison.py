"""Align two traces, and find their fork: the first table where a different flow decides.

Two flows decide alike if they have the same priority and actions; those of ACLs also need the same match. A flow that
only continues to the next table decides nothing. Nor does bookkeeping, if the packets are on different datapaths.
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import groupby, zip_longest
from typing import ClassVar

from msgspec import Struct

from ko_tui.ovn.explain.dataflow import is_read
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, Weight
from ko_tui.ovn.explain.rules import is_from_acl
from ko_tui.ovn.explain.trace.rail import make_rail

_ROUTINE = ("tracked.", "no_rule", "no_acls")


class StagePair(Struct, frozen=True, eq=False):
    """A table in both traces. A side is None if its packet passes the table by default, or does not reach it."""

    a: ExplainedStage | None
    b: ExplainedStage | None
    shares_datapath: bool = True

    @property
    def stage(self) -> ExplainedStage:
        """The stage of whichever trace has one."""
        stage = self.a or self.b
        assert stage is not None
        return stage

    @property
    def same(self) -> bool:
        """Whether no different flow decides here."""
        return self.is_alike or (self.is_bookkeeping and not self.shares_datapath)

    @property
    def is_alike(self) -> bool:
        return _decision(self.a) == _decision(self.b)

    @property
    def is_bookkeeping(self) -> bool:
        """Whether no rule, route or lookup takes effect here for either packet."""
        return all(map(_is_bookkeeping, filter(None, (self.a, self.b))))


class PipelinePair(Struct, frozen=True):
    """The stages of each packet in one pipeline, and the same stages in pairs."""

    a: Sequence[ExplainedStage]
    b: Sequence[ExplainedStage]
    pairs: Sequence[StagePair]
    is_reply: bool = False

    def arrivals(self, pair: StagePair) -> list[ExplainedStage | None]:
        """Return for each side the stage of a pair, or else its next one. None if the packet ends before it."""
        later = self.pairs[self.pairs.index(pair) :]
        return [
            next((each.a for each in later if each.a), None),
            next((each.b for each in later if each.b), None),
        ]


class ComparedFlow(Struct, frozen=True):
    """The flow that one packet matched in a stage."""

    datapath: str
    priority: int | None
    match: str
    uuid: str
    actions: Sequence[str]


class StageDifference(Struct, frozen=True):
    """A stage in which the packets matched different flows; None for a packet without that stage."""

    pipeline: str
    table: int
    stage: str
    a: ComparedFlow | None
    b: ComparedFlow | None


class TraceComparison(Struct, frozen=True, dict=True):
    """Two traces side by side, in the order of the path.

    ``loss`` is where only one of the packets is lost. ``reasons`` has why a packet misses the other's flow.
    """

    a: ExplainedTrace
    b: ExplainedTrace
    pipelines: Sequence[PipelinePair]
    loss: StagePair | None = None
    reasons: Mapping[StagePair, str | None] = {}
    not_in_json: ClassVar[tuple[str, ...]] = ("a", "b", "pipelines", "loss", "reasons")
    also_in_json: ClassVar[tuple[str, ...]] = ("same", "verdicts", "stages", "differences")

    @property
    def pairs(self) -> list[StagePair]:
        return [pair for pipeline in self.pipelines for pair in pipeline.pairs]

    @cached_property
    def fork(self) -> StagePair | None:
        """The first table where a different flow decides; None if there is none."""
        return next((pair for pair in self.pairs if not pair.same), None)

    def arrivals(self, pair: StagePair | None) -> list[ExplainedStage]:
        """Return the stages that have the two packets as they arrive at a table; fewer if one does not."""
        pipeline = next((each for each in self.pipelines if pair in each.pairs), None)
        return list(filter(None, pipeline.arrivals(pair))) if pair and pipeline else []

    def pair_of(self, uuid: str | None) -> StagePair | None:
        """Return the last pair in which only one packet takes a flow, or None."""
        return next(
            (
                pair
                for pair in reversed(self.pairs)
                if [each.stage.uuid for each in (pair.a, pair.b) if each].count(uuid or "?") == 1
            ),
            None,
        )

    @property
    def fields(self) -> list[str]:
        """The fields and registers that the flows at the fork test, and in which the packets differ."""
        stages = filter(None, (self.fork.a, self.fork.b) if self.fork else ())
        matches = " ".join(stage.stage.match for stage in stages)
        return [name for name in differing_fields(self.arrivals(self.fork)) if is_read(name, matches)]

    @property
    def same(self) -> bool:
        """Whether both packets take the same path."""
        return self.fork is None

    @property
    def verdicts(self) -> list[str]:
        return [str(self.a.effect), str(self.b.effect)]

    @property
    def stages(self) -> int:
        """The number of stages that were compared."""
        return len(self.pairs)

    @property
    def differences(self) -> list[StageDifference]:
        return [_difference(pair) for pair in self.pairs if not pair.same]


def differing_fields(stages: Sequence[ExplainedStage]) -> list[str]:
    """Return the fields and registers in which the packets differ that arrive at some stages."""
    packets = [stage.packet_before for stage in stages]
    return [
        name
        for name in sorted(set().union(*packets))
        if len({packet.get(name, "0") for packet in packets}) > 1
    ]


def _difference(pair: StagePair) -> StageDifference:
    flow = pair.stage.stage
    return StageDifference(
        pair.stage.pipeline, flow.table, flow.name, _compared_flow(pair.a), _compared_flow(pair.b)
    )


def _compared_flow(stage: ExplainedStage | None) -> ComparedFlow | None:
    if stage is None:
        return None
    flow = stage.stage
    return ComparedFlow(stage.datapath, flow.priority, flow.match, flow.uuid, flow.actions)


def _is_bookkeeping(stage: ExplainedStage) -> bool:
    if is_from_acl(stage.stage) or stage.stage.name == "ls_in_l2_lkup":
        return False
    return stage.effect.weight < Weight.MINOR or stage.effect.key.startswith(_ROUTINE)


def _decision(stage: ExplainedStage | None) -> object:
    if stage is None:
        return None
    flow = stage.stage
    if is_from_acl(flow):
        return flow.priority, flow.actions, flow.match
    return None if flow.actions == ["next;"] else (flow.priority, flow.actions)


def compare(a: ExplainedTrace, b: ExplainedTrace) -> TraceComparison:
    """Pair the stages that two packets pass. Their last pipelines are paired if they lead to the same port."""
    short, long = sorted(sides := (_pipelines(a), _pipelines(b)), key=len)
    if (
        short
        and short[-1][0].pipeline == "egress"
        and "outport" not in differing_fields((short[-1][0], long[-1][0]))
    ):
        short[-1:-1] = [[]] * (len(long) - len(short))
    return TraceComparison(a, b, [_align(left or (), right or ()) for left, right in zip_longest(*sides)])


def _pipelines(trace: ExplainedTrace) -> list[list[ExplainedStage]]:
    rail = make_rail(trace)
    stages = (rail.stages[index] for index in rail.path if not rail.stages[index].is_idle_tier)
    return [list(run) for _, run in groupby(stages, key=lambda stage: id(stage.block))]


def _align(a: Sequence[ExplainedStage], b: Sequence[ExplainedStage]) -> PipelinePair:
    left = _by_visit(a)
    right = _by_visit(b)
    is_shared = len({stage.datapath for stage in (*a, *b)}) == 1
    pairs = (StagePair(left.get(visit), right.get(visit), is_shared) for visit in left | right)
    return PipelinePair(a, b, sorted(pairs, key=lambda pair: pair.stage.stage.table))


def _by_visit(stages: Sequence[ExplainedStage]) -> dict[tuple[str, int], ExplainedStage]:
    """Return stages by the name of their table and the number of earlier visits to it."""
    names = [stage.stage.name for stage in stages]
    return {(name, names[:index].count(name)): stages[index] for index, name in enumerate(names)}
