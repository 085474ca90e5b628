"""Two traces side by side."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.ovn.explain.trace.comparison import TraceComparison, compare, comparison_rows
from ko_tui.render.lines import BLANK, Line, Tone, text_lines
from ko_tui.render.trace.verdict import verdict_line
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.paths.connection.model import Connection

BEFORE = "before"
"""The argument of ``:compare`` that stands for the previous trace of the same packet."""
_ROW_TONES: dict[str, Tone] = {"sentence": "strong", "group": "head", "alike": "dim", "stage": "warn"}
_ROW_PREFIXES = {"alike": "   ", "stage": " ", "a": "     A  ", "b": "     B  "}


def comparison_lines(comparison: TraceComparison, packets: tuple[str, str]) -> list[Line]:
    """Return both packets with their verdicts, where they diverge, and each difference with both flows."""
    lines: list[Line] = []
    for letter, packet, trace in zip("AB", packets, (comparison.a, comparison.b), strict=True):
        lines.append([(f"{letter}  ", "head"), (f"{one_line(packet)}  ", "strong"), *verdict_line(trace)])
        lines += text_lines(trace.cause, tone="strong", indent="   ")
    lines.append(BLANK)
    for row in comparison_rows(comparison):
        if row.kind == "group":
            lines.append(BLANK)
        lines.append([(_ROW_PREFIXES.get(row.kind, "") + one_line(row.text), _ROW_TONES.get(row.kind, ""))])
    return lines


def two_traces_lines(a: Connection, b: Connection, names: tuple[str, str] | None = None) -> list[Line]:
    """Return the comparison of two traces, which are called by their ``names`` or else by their packets."""
    return comparison_lines(
        compare(a.explained, b.explained), names or (a.plan.request.line(), b.plan.request.line())
    )


def describe_retrace(before: Connection, after: Connection) -> tuple[str, Tone]:
    """Return a message, with its tone, on whether a packet that was traced again takes the same path."""
    divergence = compare(before.explained, after.explained).divergence
    if divergence is None:
        return tr("Traced again: same path."), "good"
    stage = one_line(divergence.stage.stage.name)
    return tr(
        "Traced again: the path now differs at {stage}. :compare {name} shows both.",
        stage=stage,
        name=BEFORE,
    ), "warn"
