"""Why a packet was dropped, and why the other flows of the stage did not match."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, Piece, Tone, glyphs, text_lines
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.trace.replay import Replay
    from ko_tui.ovn.simulate.drop_reason import NearMiss


def why_not_lines(replay: Replay) -> list[Line]:
    """Every drop of a trace with the flows that came near. The cause that the trace shows is not repeated."""

    lines: list[Line] = []
    drops = list(replay.drops())
    for drop in drops:
        if len(drops) > 1 or not replay.cause:
            lines += _sentence(drop.sentence)
        lines += [*_head(drop.step.visited.name), *_near_misses(drop.nearest, replay)]
    if lines:
        return lines
    return [
        [
            (
                tr(
                    "The cluster has changed since the trace: this packet is no longer dropped."
                    if replay.dropped and replay.by_flow
                    else "No flow drops this packet."
                ),
                "",
            )
        ]
    ]


def stage_why_not_lines(replay: Replay, stage: str) -> list[Line]:
    """The drops up to ``stage``; where it dropped nothing, its flows that did not decide."""
    from ko_tui.ovn.simulate.drop_reason import lost, near_misses

    lines = list[Line]()
    ends = lost(replay.simulation)
    if not ends and replay.dropped and not replay.by_flow:
        lines += _sentence(replay.headline, replay.cause)
    for end in ends:
        drop = replay.explain(end)
        if len(ends) == 1 and replay.cause:
            lines += _sentence(replay.headline, replay.cause)
        else:
            lines += _sentence(drop.sentence)
        if stage in (end.end.visited.name, end.decided.visited.name):
            return [*lines, *_head(end.decided.visited.name), *_near_misses(drop.nearest, replay)]
    step = next((s for s in replay.simulation.steps if s.visited.name == stage), None)
    if step is None:
        return [
            *lines,
            [(tr("The simulated packet does not pass this stage; choose one that it passes."), "warn")],
        ]
    nearest = near_misses(replay.simulator, step, limit=12)
    return [*lines, *_head(stage), *_near_misses(nearest, replay)]


def _sentence(sentence: str, *more: str) -> list[Line]:
    first: Line = [(f"{glyphs().bad} ", "bad"), (visible(sentence), "strong")]
    return [first, *text_lines(*more, indent="  "), BLANK]


def _head(stage: str) -> list[Line]:
    return [[(tr("Other flows of {stage}, closest first", stage=stage), "head")], BLANK]


def _near_misses(misses: Sequence[NearMiss], replay: Replay) -> list[Line]:
    lines = [line for miss in misses for line in near_miss_lines(miss, replay.names(miss.flow))]
    return lines or [[(tr("No similar flow in this stage."), "dim")]]


def near_miss_lines(miss: NearMiss, name: str) -> list[Line]:
    """One flow: its priority, the object behind it (``name``), its match, and which clauses hold."""
    g = glyphs()
    flow = miss.flow
    priority = tr("priority {priority}", priority=flow.priority)
    lines: list[Line] = [
        [(priority, "warn"), (f"  {flow.uuid[:8]}  ", "dim"), (visible(name), "accent")],
        code_line(one_line(flow.match), "match"),
    ]
    lines += text_lines(miss.sentence() if miss.outranked else "", tone="dim", indent="   ")
    signs: dict[bool | None, tuple[str, Tone]] = {
        True: (g.ok, "good"),
        False: (g.bad, "bad"),
        None: (g.unknown, "warn"),
    }
    for clause in miss.clauses:
        sign, tone = signs[clause.value]
        value = clause.sentence()
        why: Piece = (f"  {visible(value)}" if value else "", "change")
        lines.append([(f"   {sign} ", tone), (visible(clause.text), ""), why])
    return [*lines, BLANK]
