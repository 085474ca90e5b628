"""Why a packet was dropped, and why the other flows of the stage did not match."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.ovn.simulate.drop_reason import dropped_branches
from ko_tui.ovn.simulate.near_misses import NearMiss, near_misses
from ko_tui.render.flows.logical import priority_label
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, Piece, text_lines
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.paths.trace.replay import NearestFlow, Replay, WhyNot

MAX_NEAR_MISSES = 12  # of a stage that does not drop the packet


def why_not_lines(why_not: WhyNot) -> list[Line]:
    """Return each drop of a trace with the closest flows. A cause that the trace shows is not repeated."""
    drops = why_not.drops
    if not drops and why_not.was_dropped_by_flow:
        return text_lines(tr("The cluster has changed since the trace: this packet is no longer dropped."))
    if not drops:
        return text_lines(tr("No flow drops this packet."))
    lines: list[Line] = []
    for drop in drops:
        if len(drops) > 1 or not why_not.has_cause:
            lines += _drop_lines(drop.sentence)
        lines += _other_flow_lines(drop.stage, drop.nearest)
    return lines


def stage_why_not_lines(replay: Replay, stage: str) -> list[Line]:
    """Return the drops up to a stage, and the flows of that stage that came closest to matching."""
    lines: list[Line] = []
    losses = dropped_branches(replay.simulation)
    if not losses and replay.dropped and not replay.by_flow:
        lines += _drop_lines(replay.headline, replay.cause)
    for loss in losses:
        drop = replay.explain(loss)
        if len(losses) == 1 and replay.cause:
            lines += _drop_lines(replay.headline, replay.cause)
        else:
            lines += _drop_lines(drop.sentence)
        if stage in (loss.end.visited.name, loss.decided.visited.name):
            return lines + _other_flow_lines(loss.decided.visited.name, replay.nearest_flows(drop.nearest))
    return lines + _passed_stage_lines(replay, stage)


def _passed_stage_lines(replay: Replay, stage: str) -> list[Line]:
    step = next((step for step in replay.simulation.steps if step.visited.name == stage), None)
    if step is None:
        return [[(tr("The simulated packet does not reach this stage. Choose a stage on its path."), "warn")]]
    return _other_flow_lines(
        stage, replay.nearest_flows(near_misses(replay.simulator, step, limit=MAX_NEAR_MISSES))
    )


def _drop_lines(sentence: str, cause: str = "") -> list[Line]:
    heading: Line = [(f"{glyphs().bad} ", "bad"), (visible(sentence), "strong")]
    return [heading, *text_lines(cause, indent="  "), BLANK]


def _other_flow_lines(stage: str, flows: Sequence[NearestFlow]) -> list[Line]:
    lines: list[Line] = [[(tr("Other flows of {stage}, closest first", stage=stage), "head")], BLANK]
    for flow in flows:
        lines += near_miss_lines(flow.miss, flow.object)
    if not flows:
        lines.append([(tr("No similar flow in this stage."), "dim")])
    return lines


def near_miss_lines(miss: NearMiss, owner: str) -> list[Line]:
    """Return the priority, ``owner`` and match of a flow, and which of its clauses hold."""
    flow = miss.flow
    lines: list[Line] = [
        [
            (priority_label(flow.priority), "warn"),
            (f"  {flow.uuid[:8]}  ", "dim"),
            (visible(owner), "accent"),
        ],
        code_line(one_line(flow.match), "match"),
    ]
    if miss.outranked:
        lines += text_lines(miss.sentence(), tone="dim", indent="   ")
    signs = glyphs()
    by_value: dict[bool | None, Piece] = {
        True: (signs.ok, "good"),
        False: (signs.bad, "bad"),
        None: (signs.unknown, "warn"),
    }
    for clause in miss.clauses:
        sign, tone = by_value[clause.value]
        actual = clause.sentence()
        lines.append(
            [
                (f"   {sign} ", tone),
                (visible(clause.text), ""),
                (f"  {visible(actual)}" if actual else "", "change"),
            ]
        )
    return [*lines, BLANK]
