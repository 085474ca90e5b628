"""The packet of a trace before it is traced: its fields, its engine and its command."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.errors import KoError
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import BLANK, Line, Piece, padded, text_lines, warnings
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.paths.trace.engine import EngineProposal
    from ko_tui.backend.paths.trace.model import TracePlan
    from ko_tui.backend.paths.trace.request import Engine

LABEL_CELLS = 12
_ENGINES = {
    "ovn-trace": N_("ovn-trace, in an ovn-central pod"),
    "local": N_("ko-tui, on a copy of the SB database"),
}


def plan_lines(plan: TracePlan, engine: Sequence[Line] = (), *, with_command: bool = True) -> list[Line]:
    """Return a packet that is ready to be traced, the lines about its ``engine``, and the command that would run."""
    lines: list[Line] = [[(tr("Enter traces this packet"), "head")], *packet_lines(plan), *engine]
    if not with_command:
        return lines
    command, _, microflow = shlex.join(plan.ovn_trace).partition(" '")
    return [
        *lines,
        BLANK,
        [(tr("The command"), "dim")],
        [(visible(command), "name")],
        highlight(visible(f"'{microflow}"), "match"),
    ]


def packet_lines(plan: TracePlan) -> list[Line]:
    """Return the warnings of a plan, then each field of its packet with the reason for its value."""
    lines = warnings(plan.warnings, "")
    for reason in plan.reasons:
        label = padded(tr(reason.field), LABEL_CELLS - 1)
        lines.append(
            [
                (f"{label} ", "dim"),
                (f"{one_line(reason.value)}  ", "strong"),
                (visible(tr(reason.why)), "dim"),
            ]
        )
    return lines


def engine_lines(engine: Engine, proposal: EngineProposal | None, *, chosen: bool) -> list[Line]:
    """Return the engine, and why it is used: it was ``chosen``, or proposed."""
    line: list[Piece] = [
        (padded(tr("traced by"), LABEL_CELLS), "dim"),
        (tr(_ENGINES[engine]), "strong"),
    ]
    reason = proposal.why if proposal is not None else ""
    return [
        line,
        *text_lines(tr("Set manually.") if chosen else reason, tone="dim", indent=" " * LABEL_CELLS),
    ]


def problem_lines(error: KoError) -> list[Line]:
    """Return why a packet cannot be traced, and what to do."""
    return warnings([error.what], "") + text_lines(error.next_step, tone="dim")


def waiting_lines(text: str) -> Sequence[Line]:
    """Return a text that stands in for the packet until there is one."""
    return [[(tr(text), "dim")]]
