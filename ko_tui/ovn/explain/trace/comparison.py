"""Compare two explained traces, such as those of a good and a bad packet, and find where their paths diverge.

Stages are paired by name and order, so that pods on different switches can be compared. Two flows are the same if
they differ only in the ports and addresses of their own packets.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from itertools import groupby
from typing import ClassVar, Literal, NamedTuple

from msgspec import Struct

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.verdict import Verdict

_PACKET_FIELDS = (
    "inport",
    "outport",
    "eth.src",
    "eth.dst",
    "ip4.src",
    "ip4.dst",
    "ip6.src",
    "ip6.dst",
    "arp.sha",
    "arp.tha",
    "arp.spa",
    "arp.tpa",
    "nd.target",
    "reg0",
    "reg1",
    "xxreg0",
    "xxreg1",
)


class StagePair(Struct, frozen=True):
    """A stage of each trace. One is None if that packet does not reach the stage, or ovn-trace did not print it."""

    a: ExplainedStage | None
    b: ExplainedStage | None
    same: bool

    @property
    def stage(self) -> ExplainedStage:
        """The stage of whichever trace has one."""
        stage = self.a or self.b
        assert stage is not None
        return stage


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


class TraceComparison(Struct, frozen=True):
    """The stages of two traces side by side, in the order of the path."""

    a: ExplainedTrace
    b: ExplainedTrace
    pairs: tuple[StagePair, ...]

    not_in_json: ClassVar[tuple[str, ...]] = ("a", "b", "pairs")
    also_in_json: ClassVar[tuple[str, ...]] = ("same", "verdicts", "stages", "differences")

    @property
    def same(self) -> bool:
        """Whether both packets take the same path."""
        return all(pair.same for pair in self.pairs)

    @property
    def verdicts(self) -> list[str]:
        return [str(self.a.verdict), str(self.b.verdict)]

    @property
    def stages(self) -> int:
        """The number of stages that were compared."""
        return len(self.pairs)

    @property
    def differences(self) -> list[StageDifference]:
        return [_difference(pair) for pair in self.pairs if not pair.same]

    @property
    def divergence(self) -> StagePair | None:
        """Where the paths diverge; None if they do not.

        That is the first difference. If the verdicts differ, it is the last one up to the stage where a packet stops.
        """
        first = next((pair for pair in self.pairs if not pair.same), None)
        if self.a.verdict is self.b.verdict:
            return first
        last = None
        for pair in self.pairs:
            if not pair.same:
                last = pair
            if _stops_at(self.a, pair.a) or _stops_at(self.b, pair.b):
                break
        return last or first


def _is_last(trace: ExplainedTrace, stage: ExplainedStage | None) -> bool:
    return stage is not None and stage is trace.stages[-1]


def _stops_at(trace: ExplainedTrace, stage: ExplainedStage | None) -> bool:
    return trace.verdict is not Verdict.DELIVERED and _is_last(trace, stage)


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


def compare(a: ExplainedTrace, b: ExplainedTrace) -> TraceComparison:
    """Pair the stages of two traces."""
    pairs: list[StagePair] = []
    matcher = SequenceMatcher(None, _stage_keys(a), _stage_keys(b), autojunk=False)
    for operation, a_start, a_end, b_start, b_end in matcher.get_opcodes():
        if operation == "equal":
            for a_index, b_index in zip(range(a_start, a_end), range(b_start, b_end), strict=True):
                same = _generic_flow(a, a_index) == _generic_flow(b, b_index)
                pairs.append(StagePair(a.stages[a_index], b.stages[b_index], same))
        else:
            pairs += [StagePair(stage, None, same=stage.quiet) for stage in a.stages[a_start:a_end]]
            pairs += [StagePair(None, stage, same=stage.quiet) for stage in b.stages[b_start:b_end]]
    return TraceComparison(a, b, tuple(pairs))


def _stage_keys(trace: ExplainedTrace) -> list[tuple[int, str, str]]:
    return [(stage.depth, stage.pipeline, stage.stage.name) for stage in trace.stages]


def _generic_flow(trace: ExplainedTrace, index: int) -> tuple[int | None, list[str]]:
    """Return the priority, match and actions of a stage, with field names in place of the packet's own values."""
    stage = trace.stages[index]
    before = trace.stages[index - 1].packet if index else {}
    field_names = _fields_by_value(before, stage.packet)
    texts = [stage.stage.match, *stage.stage.actions]
    if field_names:
        values = "|".join(map(re.escape, sorted(field_names, key=len, reverse=True)))
        pattern = re.compile(rf"(?<![\w.:-])(?:{values})(?![\w.:/-])")
        texts = [pattern.sub(lambda value: f"<{field_names[value[0]]}>", text) for text in texts]
    return stage.stage.priority, texts


def _fields_by_value(*packets: Mapping[str, str]) -> dict[str, str]:
    fields: dict[str, str] = {}
    for name in _PACKET_FIELDS:
        for packet in packets:
            value = packet.get(name, "")
            if len(value) > 1 and value != UNKNOWN:
                fields.setdefault(value, name)
    return fields


class ComparisonRow(Struct, frozen=True):
    """A line of a comparison. ``text`` may contain names from the cluster."""

    kind: Literal["sentence", "group", "alike", "stage", "a", "b"]
    text: str


class _Group(NamedTuple):
    """A pipeline, on the datapath of each packet."""

    pipeline: str
    datapaths: list[str]


def comparison_rows(comparison: TraceComparison) -> Iterator[ComparisonRow]:
    """Yield where the paths diverge, then each pipeline with its differences. Equal stages are only counted."""
    divergence = comparison.divergence
    if divergence is None:
        yield ComparisonRow("sentence", tr("Same path: {count} stages match.", count=len(comparison.pairs)))
        return
    stage = divergence.stage
    yield ComparisonRow(
        "sentence",
        tr("Paths diverge at {datapath} / {stage}.", datapath=stage.datapath, stage=stage.stage.name),
    )
    shown, remainder = _split_remainder(comparison)
    for group, members in groupby(zip(_groups(shown), shown, strict=True), key=lambda item: item[0]):
        yield ComparisonRow("group", f"{' | '.join(group.datapaths)}  {group.pipeline}")
        yield from _pair_rows([pair for _, pair in members])
    if remainder is not None:
        yield remainder


def _split_remainder(comparison: TraceComparison) -> tuple[Sequence[StagePair], ComparisonRow | None]:
    """Return the pairs up to the difference at which one trace ends, and a row that counts the other's stages."""
    pairs = comparison.pairs
    for index, pair in enumerate(pairs[:-1]):
        if pair.same:
            continue
        rest = pairs[index + 1 :]
        text = tr("has {count} more stages", count=len(rest))
        if _is_last(comparison.a, pair.a):
            return pairs[: index + 1], ComparisonRow("b", text)
        if _is_last(comparison.b, pair.b):
            return pairs[: index + 1], ComparisonRow("a", text)
    return pairs, None


def _groups(pairs: Sequence[StagePair]) -> Iterator[_Group]:
    """Yield the group of each pair. A stage of only one packet stays in the previous group if it fits there."""
    group = _Group("", [])
    for pair in pairs:
        datapaths = list(dict.fromkeys(stage.datapath for stage in (pair.a, pair.b) if stage is not None))
        is_single = pair.a is None or pair.b is None
        if not (is_single and group.pipeline == pair.stage.pipeline and datapaths[0] in group.datapaths):
            group = _Group(pair.stage.pipeline, datapaths)
        yield group


def _pair_rows(pairs: Sequence[StagePair]) -> Iterator[ComparisonRow]:
    for same, run in groupby(pairs, key=lambda pair: pair.same):
        if same:
            yield ComparisonRow("alike", tr("{count} identical", count=len(list(run))))
            continue
        for pair in run:
            yield ComparisonRow(
                "stage", f"{pair.stage.stage.table}  {pair.stage.stage.name}  {pair.stage.title}"
            )
            yield ComparisonRow("a", _describe_flow(pair.a))
            yield ComparisonRow("b", _describe_flow(pair.b))


def _describe_flow(stage: ExplainedStage | None) -> str:
    if stage is None:
        return text_for("compare.absent")
    if stage.stage.no_match or stage.stage.priority is None:
        return tr("no flow matches: an implicit drop")
    actions = join_list(action.text for action in stage.actions if not action.source.startswith("next"))
    flow = tr("priority {priority}, {match}", priority=stage.stage.priority, match=stage.stage.match)
    return f"{flow}: {actions}" if actions else flow
