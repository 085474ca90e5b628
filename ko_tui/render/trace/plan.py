"""The packet of a trace before it is traced: its fields, its engine and its command."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import (
    Line,
    Piece,
    padded,
    text_lines,
    warnings,
)
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.trace.engine import EngineProposal
    from ko_tui.backend.trace.model import TracePlan
    from ko_tui.backend.trace.request import Engine


def plan_lines(plan: TracePlan, engine: Sequence[Line] = ()) -> list[Line]:
    """Ready to be traced; ``engine`` says by what."""
    lines: list[Line] = [
        [(tr("Enter traces this packet"), "head")],
        *packet_lines(plan),
        *engine,
    ]
    if plan.request.engine == "local":
        return lines
    lines += [[("", "")], [(tr("The command"), "dim")]]
    command, _, match = shlex.join(plan.ovn_trace).partition(" '")
    lines += [[(visible(command), "name")], [*highlight(visible(f"'{match}"), "match")]]
    return lines


def packet_lines(plan: TracePlan) -> list[Line]:
    """Each field of the packet with its reason; warnings first."""
    lines = warnings(plan.warnings, "")
    for reason in plan.reasons:
        value: Piece = (f"{one_line(reason.value)}  ", "strong")
        lines.append(
            [(f"{padded(tr(one_line(reason.field)), 11)} ", "dim"), value, (visible(tr(reason.why)), "dim")]
        )
    return lines


_ENGINES = {
    "ovn-trace": tr("ovn-trace, in the leader pod"),
    "local": tr("ko-tui, on a copy of the SB database"),
    "both": tr("ovn-trace and ko-tui, compared"),
}


def engine_lines(engine: Engine, proposal: EngineProposal | None, key: str, *, chosen: bool) -> list[Line]:
    """By what it will be traced, why, and the key that changes it."""
    line: list[Piece] = [(padded(tr("traced by"), 12), "dim"), (f"{tr(_ENGINES[engine])}  ", "strong")]
    if key:
        line += [(key, "head"), (tr(" changes it"), "dim")]
    why = tr("Chosen by you.") if chosen else proposal.why if proposal is not None else ""
    return [line, *text_lines(why, tone="dim", indent=" " * 12)]


def problem_lines(error: KoError) -> list[Line]:
    """What keeps it from being traced."""
    return warnings([error.what], "") + text_lines(error.next_step, tone="dim")


def waiting_lines(words: str) -> Sequence[Line]:
    return [[(tr(words), "dim")]]
