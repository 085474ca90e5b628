"""Two traces side by side."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.i18n import N_
from ko_tui.ovn.explain.comparison import compare, comparison_rows
from ko_tui.render.lines import (
    BLANK,
    Line,
    Tone,
    text_lines,
)
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.trace.model import TraceResult
    from ko_tui.ovn.explain.comparison import TraceComparison
from ko_tui.render.trace.verdict import verdict_line

BEFORE = "before"
_DIFFERENCES: dict[str, Tone] = {"sentence": "strong", "group": "head", "alike": "dim", "stage": "warn"}
_LEADS = {"group": "", "alike": "   ", "stage": " ", "a": "     A  ", "b": "     B  "}


def comparison_lines(comparison: TraceComparison, packets: tuple[str, str]) -> list[Line]:
    """Both packets with their verdicts, where they diverge, and each difference with both flows."""
    lines: list[Line] = []
    for letter, packet, trace in zip("AB", packets, (comparison.a, comparison.b), strict=True):
        lines.append([(f"{letter}  ", "head"), (f"{one_line(packet)}  ", "strong"), *verdict_line(trace)])
        lines += text_lines(trace.cause, tone="strong", indent="   ")
    lines.append(BLANK)
    for row in comparison_rows(comparison):
        if row.kind == "group":
            lines.append(BLANK)
        lines.append([(f"{_LEADS.get(row.kind, '')}{one_line(row.text)}", _DIFFERENCES.get(row.kind, ""))])
    return lines


def two_traces_lines(a: TraceResult, b: TraceResult, names: tuple[str, str] | None = None) -> list[Line]:
    """Both packets, or their ``names``, with their verdicts, and where they diverge."""
    return comparison_lines(
        compare(a.whole, b.whole), names or (a.plan.request.line(), b.plan.request.line())
    )


def describe_retrace(before: TraceResult, after: TraceResult) -> tuple[str, Tone]:
    """Return whether a packet that was traced again still goes the same way, and the tone to say it in."""
    parts = compare(before.whole, after.whole).divergence
    if parts is None:
        return N_("Traced again: same path."), "good"
    stage = one_line(parts.stage.stage.name)
    return f"Traced again: it goes another way now, in {stage}. :compare {BEFORE} shows both.", "warn"
