"""Two traces held against each other: where a good and a bad packet part. Pure on explained traces.

Stages are paired by their names in the order of the way, so that pods on two switches can be compared. A flow is the
same when it says the same once each packet's own ports and addresses are taken out.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from difflib import SequenceMatcher
from typing import Any, Literal

from msgspec import Struct

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, fields_of
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.output.trace_model import Verdict

Side = Literal["a", "b"]
RowKind = Literal["sentence", "group", "alike", "stage", "a", "b"]
_OWN = ("inport", "outport", "eth.src", "eth.dst", "ip4.src", "ip4.dst", "ip6.src", "ip6.dst")
_OWN_MORE = ("arp.sha", "arp.tha", "arp.spa", "arp.tpa", "nd.target", "reg0", "reg1", "xxreg0", "xxreg1")


class StagePair(Struct, frozen=True):
    """A stage of one trace beside its counterpart in the other; None: that packet does not come here, or OVN did not
    print it because the packet only goes on."""

    a: ExplainedStage | None
    b: ExplainedStage | None
    same: bool

    @property
    def stage(self) -> ExplainedStage:
        """Return the stage of whichever packet has one."""
        stage = self.a or self.b
        assert stage is not None
        return stage


class TraceComparison(Struct, frozen=True):
    """The stages of both traces side by side, in the order of the way."""

    a: ExplainedTrace
    b: ExplainedTrace
    pairs: tuple[StagePair, ...]

    @property
    def parts(self) -> StagePair | None:
        """Return where the packets part, or None when they go the same way.

        That is the first difference; when the verdicts differ, the last one up to where the verdict was made.
        """
        differing = [pair for pair in self.pairs if not pair.same]
        if not differing or self.a.verdict is self.b.verdict:
            return differing[0] if differing else None
        ends = [len(self.pairs)]
        for trace, side in ((self.a, "a"), (self.b, "b")):
            last = trace.stages[-1] if trace.stages and trace.verdict is not Verdict.DELIVERED else None
            ends += [
                at for at, pair in enumerate(self.pairs) if last is not None and getattr(pair, side) is last
            ]
        decided = [pair for pair in self.pairs[: min(ends) + 1] if not pair.same]
        return decided[-1] if decided else differing[0]


class ComparisonRow(Struct, frozen=True):
    """A line of a comparison as a person reads it; ``text`` may hold names from the cluster."""

    kind: RowKind
    text: str


def compare(a: ExplainedTrace, b: ExplainedTrace) -> TraceComparison:
    """Pair the stages of two traces."""
    names = [[(stage.depth, stage.pipeline, stage.stage.name) for stage in trace.stages] for trace in (a, b)]
    pairs: list[StagePair] = []
    matcher = SequenceMatcher(None, names[0], names[1], autojunk=False)
    for kind, a_from, a_to, b_from, b_to in matcher.get_opcodes():
        if kind == "equal":
            for number in range(a_to - a_from):
                one = a_from + number
                other = b_from + number
                same = _says(a, one) == _says(b, other)
                pairs.append(StagePair(a.stages[one], b.stages[other], same))
            continue
        pairs += [StagePair(stage, None, stage.quiet) for stage in a.stages[a_from:a_to]]
        pairs += [StagePair(None, stage, stage.quiet) for stage in b.stages[b_from:b_to]]
    return TraceComparison(a, b, tuple(pairs))


def _says(trace: ExplainedTrace, number: int) -> tuple[object, ...]:
    """Return what a stage's flow says, without the packet's own ports and addresses."""
    stage = trace.stages[number]
    before = trace.stages[number - 1].packet if number else {}
    texts = [stage.stage.match, *stage.stage.actions]
    return (stage.stage.priority, *(_without(text, (before, stage.packet)) for text in texts))


def _without(text: str, packets: tuple[Mapping[str, str], ...]) -> str:
    """Return a text with the packet's own values replaced by the names of their fields."""
    own: dict[str, str] = {}
    for name in (*_OWN, *_OWN_MORE):
        for packet in packets:
            if len(value := packet.get(name, "")) > 1 and value != UNKNOWN:
                own.setdefault(value, f"<{name}>")
    if not own:
        return text
    longest = sorted(own, key=len, reverse=True)
    pattern = re.compile(r"(?<![\w.:-])(?:" + "|".join(map(re.escape, longest)) + r")(?![\w.:/-])")
    return pattern.sub(lambda match: own[match[0]], text)


def comparison_rows(comparison: TraceComparison) -> Iterator[ComparisonRow]:
    """Yield the comparison in lines: in one sentence where the packets part, then each difference with both flows."""
    parts = comparison.parts
    if parts is None:
        yield ComparisonRow("sentence", tr("Same path: {count} stages match.", count=len(comparison.pairs)))
        return
    where = {"stage": parts.stage.stage.name, "datapath": parts.stage.datapath}
    yield ComparisonRow("sentence", tr("Paths diverge at {datapath} / {stage}.", **where))
    ended = {"a": comparison.a.stages[-1:], "b": comparison.b.stages[-1:]}
    group: tuple[str, list[str]] = ("", [])
    alike = 0
    for at, pair in enumerate(comparison.pairs):
        current = _group(pair, group)
        if current != group or not pair.same:
            if alike:
                yield ComparisonRow("alike", tr("{count} alike", count=alike))
            alike = 0
        if current != group:
            yield ComparisonRow("group", f"{' | '.join(current[1])}  {current[0]}")
            group = current
        if pair.same:
            alike += 1
            continue
        yield ComparisonRow("stage", f"{pair.stage.stage.table}  {pair.stage.stage.name}  {pair.stage.title}")
        yield ComparisonRow("a", _side(pair.a))
        yield ComparisonRow("b", _side(pair.b))
        alone: Side | None = "b" if pair.a in ended["a"] else "a" if pair.b in ended["b"] else None
        rest = comparison.pairs[at + 1 :]
        if alone is not None and rest and all(getattr(later, alone) is not None for later in rest):
            yield ComparisonRow(alone, tr("has {count} more stages", count=len(rest)))
            return
    if alike:
        yield ComparisonRow("alike", tr("{count} alike", count=alike))


def _group(pair: StagePair, before: tuple[str, list[str]]) -> tuple[str, list[str]]:
    """Return the pipeline and the datapaths of a pair; where one packet has no stage it stays in the group before."""
    names = list(dict.fromkeys(stage.datapath for stage in (pair.a, pair.b) if stage is not None))
    alone = pair.a is None or pair.b is None
    if alone and before[0] == pair.stage.pipeline and names[0] in before[1]:
        return before
    return pair.stage.pipeline, names


def _side(stage: ExplainedStage | None) -> str:
    if stage is None:
        return text_for("compare.absent")
    if stage.stage.no_match or stage.stage.priority is None:
        return tr("no flow matches: an implicit drop")
    done = text_for("join.list").join(a.text for a in stage.actions if not a.source.startswith("next"))
    flow = tr("priority {priority}, {match}", priority=stage.stage.priority, match=stage.stage.match)
    return f"{flow}: {done}" if done else flow


def comparison_json(comparison: TraceComparison) -> dict[str, Any]:
    """Return ``same``, the ``verdicts``, and the ``differences`` with both flows (docs/trace-json.md)."""
    differing = [pair for pair in comparison.pairs if not pair.same]

    def flow(stage: ExplainedStage | None) -> dict[str, Any] | None:
        if stage is None:
            return None
        return {"datapath": stage.datapath, **fields_of(stage.stage, "priority match uuid actions")}

    return {
        "same": not differing,
        "verdicts": [str(comparison.a.verdict), str(comparison.b.verdict)],
        "stages": len(comparison.pairs),
        "differences": [
            {
                "pipeline": pair.stage.pipeline,
                "table": pair.stage.stage.table,
                "stage": pair.stage.stage.name,
                "a": flow(pair.a),
                "b": flow(pair.b),
            }
            for pair in differing
        ],
    }
