"""Render the throughput and latency that ``perf`` measured."""

from __future__ import annotations

from ko_tui.backend.commands.ko.perf.model import PerfResult
from ko_tui.backend.commands.ko.perf.query import Perf, PerfOutcome
from ko_tui.backend.commands.ko.perf.units import row_cells
from ko_tui.render.lines import Line, table_lines, text_lines
from ko_tui.render.page import Page
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible


def render_perf(result: PerfOutcome, query: Perf, page: Page) -> list[Line]:
    return result_lines(result.measurements)


def result_lines(result: PerfResult) -> list[Line]:
    """Return a table for each section with its problems, then the recovery time after each lost leader."""
    lines: list[Line] = []
    for section in result.sections:
        title = tr(
            "{heading}: {source} to {target}",
            heading=section.title,
            source=section.source,
            target=section.target,
        )
        lines.append([(visible(title), "strong")])
        if rows := [row_cells(section, row) for row in section.rows]:
            lines += table_lines([*map(tr, rows[0])], [[*row.values()] for row in rows], right=True)
        for row in section.rows:
            for problem in row.problems:
                lines += text_lines(
                    tr("  {size} bytes: {problem}", size=row.size, problem=problem), tone="warn"
                )
    lines += text_lines(*(recovery.text() for recovery in result.recoveries))
    if result.problem:
        lines += text_lines(tr("Not finished: {problem}", problem=result.problem), tone="bad")
    return lines
