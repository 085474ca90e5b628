"""The rows of a whole connection: the request, a lost reply, the OpenFlow tables, and the points with packets."""

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.paths.diagnosis.wording import worded
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.explain.model import ExplainedStage, PathStep, Weight, without_idle_tiers
from ko_tui.ovn.explain.trace.effect import sets_next_hop
from ko_tui.ovn.explain.trace.rail import Rail, RailRow, make_rail
from ko_tui.ovn.reason import Reason
lazy from ko_tui.backend.access.recorded import PointCounts
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodePass, TableLookup


class WholePath(Struct, frozen=True, dict=True):
    """The path of a trace. The stages of a lost reply are numbered after those of the request."""

    result: "Connection"
    shows_tables: bool = False

    @cached_property
    def request(self) -> Rail:
        return make_rail(self.result.explained)

    @cached_property
    def reply(self) -> Rail | None:
        """The rail of the reply, if the flows lose it."""
        reply = self.result.failed_reply
        return _lost_reply(reply, self.result) if reply and reply.flows.stages else None

    @cached_property
    def stages(self) -> Sequence[ExplainedStage]:
        return [*self.request.stages, *(self.reply.stages if self.reply else ())]

    @cached_property
    def listed_stages(self) -> Sequence[ExplainedStage]:
        """Those that every output lists and counts."""
        return without_idle_tiers(self.stages)

    @property
    def datapath(self) -> DatapathTrace | None:
        """The OpenFlow trace, if its tables are shown."""
        return self.result.datapath if self.shows_tables else None

    def locate(self, stage: int) -> tuple[Rail, int]:
        """Return the rail that has a stage, and its index there."""
        count = len(self.request.stages)
        return (self.reply, stage - count) if self.reply and stage >= count else (self.request, stage)

    def table_at(self, row: RailRow) -> tuple[NodePass, TableLookup | None] | None:
        """Return the pass of a row of OpenFlow, and its lookup unless it is the heading."""
        if row.table is None or self.datapath is None:
            return None
        number, index = row.table
        node_pass = self.datapath.passes[number]
        return node_pass, node_pass.lookups[index] if index >= 0 else None

    def counts_at(self, row: RailRow) -> PointCounts | None:
        """Return the real packets at a row that is a point of the path."""
        counts = self.result.counts
        if not counts or row.stage >= len(self.request.stages):
            return None
        if row.kind == "receiver":
            return counts[-1] if len(counts) > 1 else None
        return counts[row.point] if row.kind in ("sender", "point") else None

    def deciding_stage(self) -> int:
        """Return the stage to look at first."""
        if self.reply is None:
            return self.request.deciding_stage()
        return len(self.request.stages) + self.reply.deciding_stage()

    def is_decided_by_rule(self, stage: int) -> bool:
        """See :meth:`Rail.is_decided_by_rule`."""
        rail, index = self.locate(stage)
        return rail.is_decided_by_rule(index)

    def by_weight(self) -> list[int]:
        """Return the stages that can have a row, the most important first. Those of a lost reply lead."""
        offset = len(self.request.stages)
        of_reply = [offset + index for index in self.reply.by_weight()] if self.reply else []
        return [*of_reply, *self.request.by_weight()]

    def deciding_row(self) -> RailRow:
        """Return the row to look at first."""
        step = None if self.reply or self.result.works else self.request.deciding_step()
        return RailRow("step" if step else "stage", self.deciding_stage(), step)

    def table_row(self, stage: int) -> RailRow:
        """Return the table where OpenFlow differs from the logical flows, or else that of a stage, or the first."""
        assert self.datapath is not None
        differing = self.datapath.differing_stage
        wanted = stage if differing is None else differing
        rows = list(self._table_rows(self.datapath, is_unfolded=False))
        for row in rows:
            _, lookup = self.table_at(row) or (None, None)
            if lookup and (lookup.fit == "parts" or lookup.stage_index == wanted >= 0):
                return row
        return rows[0] if differing is None else rows[-1]

    def rows(
        self,
        least: Weight,
        revealed: Collection[int] = (),
        *,
        is_unfolded: bool = False,
        merges_checks: bool = True,
    ) -> list[RailRow]:
        """Return the rows for the stages of at least this weight, and for the ``revealed`` ones."""
        rows = self.request.rows(least, revealed)
        if rows and self._has_summary(least):
            rows = _with_summary(rows, {*revealed} - {self.deciding_stage()})
        if least >= Weight.MAJOR and merges_checks:
            rows = _with_merged_checks(rows)
        if rows and self.datapath:
            rows = self._with_tables(rows, self.datapath, is_unfolded)
        return [*self._with_points(rows), *self._reply_rows(least, revealed)]

    def _has_summary(self, least: Weight) -> bool:
        """Return whether one row stands for the pipelines of the request, because the loss is elsewhere."""
        if self.is_unreached:
            return least >= Weight.MINOR
        return self.reply is not None and least is Weight.CRUCIAL

    def _reply_rows(self, least: Weight, revealed: Collection[int]) -> Iterator[RailRow]:
        """Yield the rows of a lost reply. With the least room, its only stages are the ``revealed`` ones."""
        if self.reply is None:
            return
        offset = len(self.request.stages)
        yield RailRow("reply", offset)
        own = {index - offset for index in revealed}
        for row in self.reply.rows(least, own, only_revealed=least is Weight.CRUCIAL)[1:]:
            yield replace(row, stage=row.stage + offset)

    @property
    def failing_end(self) -> str:
        """The end that has the sign of a loss for which no other row has it: "sender", "receiver" or ""."""
        hop = self.result.path.end
        if not hop.stops or self.reply or self.request.deciding_step() or self.request.culprit is not None:
            return ""
        return "sender" if hop.place == self.result.plan.source.display_key else "receiver"

    @property
    def is_unreached(self) -> bool:
        """Whether the packet never gets to its stages."""
        return self.is_lost_before_stages or self.result.explained.skips_stages

    @property
    def is_lost_before_stages(self) -> bool:
        return any(step.stops and step.part is not Part.DNS for step in self.result.explained.steps_before)

    def _with_tables(
        self, rows: Sequence[RailRow], datapath: DatapathTrace, is_unfolded: bool
    ) -> list[RailRow]:
        ends = (index + 1 for index, row in enumerate(rows) if row.step and row.step.part is Part.OPENFLOW)
        end = next(ends, len(rows) - 1)
        return [*rows[:end], *self._table_rows(datapath, is_unfolded=is_unfolded), *rows[end:]]

    def _table_rows(self, datapath: DatapathTrace, *, is_unfolded: bool) -> Iterator[RailRow]:
        """Yield a heading for each pass, and its lookups. Those without effect are left out unless ``is_unfolded``."""
        for number, node_pass in enumerate(datapath.passes):
            step = PathStep(Part.OPENFLOW, f"node/{node_pass.node}", node_pass.end_text)
            yield RailRow("table", 0, step, table=(number, -1))
            for index, lookup in enumerate(node_pass.lookups):
                if is_unfolded or lookup.fit != "quiet":
                    stage = min(max(lookup.stage_index, 0), len(self.request.stages) - 1)
                    yield RailRow("table", stage, step, table=(number, index))

    def _with_points(self, rows: Sequence[RailRow]) -> Iterator[RailRow]:
        """Add the points between both ends: those of a tunnel where it is crossed, and the rest before the receiver."""
        counts = self.result.counts
        pending = list(range(1, len(counts) - 1))
        for row in rows:
            is_crossing = row.kind == "pipeline" and self.request.crosses_tunnel(row.stage)
            while pending and (
                row.kind == "receiver" or (is_crossing and "tunnel" in counts[pending[0]].kind)
            ):
                yield RailRow("point", row.stage, point=pending.pop(0))
            yield row


def _lost_reply(reply: Leg, request: Connection) -> Rail:
    """Return the rail of a lost reply. If it is misrouted, the stage that chose its last next hop is the drop."""
    rail = make_rail(
        replace(
            worded(reply.flows, reply.diagnosis, reply.end),
            rule_effect=Effect.STOPS,
            target=request.plan.client.display_key,
            resumed=None,
        )
    )
    routes = [index for index in rail.path if sets_next_hop(rail.stages[index])]
    is_misrouted = reply.flows.effect is not Effect.STOPS or reply.traced.reason is Reason.MISROUTED
    if not (routes and is_misrouted) or request.plan.source.lsp in reply.traced.outputs:
        return rail
    stages = list(rail.stages)
    stage = stages[routes[-1]]
    stages[routes[-1]] = replace(stage, effect=replace(stage.effect, kind="drop", weight=Weight.MAJOR))
    return replace(rail, stages=stages)


def _with_summary(rows: Sequence[RailRow], kept: Collection[int]) -> list[RailRow]:
    """Replace the rows in OVN with one, which the ``kept`` stages follow."""
    inside = [index for index, row in enumerate(rows) if row.kind not in ("sender", "step", "receiver")]
    stages = [row for row in rows if row.kind == "stage" and row.stage in kept]
    folded = sum(row.folded + (row.kind == "stage") for row in rows) - len(stages)
    return [*rows[: inside[0]], RailRow("summary", 0, folded=folded), *stages, *rows[inside[-1] + 1 :]]


def _with_merged_checks(rows: Sequence[RailRow]) -> list[RailRow]:
    """Replace the checks of the hosts that pass with one row, in the place of the last."""
    passed = [row for row in rows if row.step and row.step.is_routine]
    if len(passed) < 2:
        return list(rows)
    return [
        replace(row, kind="checks") if row is passed[-1] else row for row in rows if row not in passed[:-1]
    ]
