"""The path of a trace, and its stages."""

from __future__ import annotations

from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.render.lines import Line, section
from ko_tui.render.trace.rail import verbose_rail_lines
from ko_tui.render.trace.verdict import note_lines, verdict_line
from ko_tui.texts.i18n import tr


def explained_trace_lines(explained: ExplainedTrace, width: int) -> list[Line]:
    """Return the verdict, notes and stages of a trace that was read from a text."""
    return [
        verdict_line(explained),
        *note_lines(explained),
        *trace_lines(explained, width),
    ]


def trace_lines(trace: ExplainedTrace, width: int) -> list[Line]:
    """Return the rail with a card for each stage, in ``width`` cells."""
    return section(tr("Stages"), verbose_rail_lines(make_rail(trace), width))
