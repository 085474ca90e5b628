"""Render the table of ``ko-tui pods``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.backend.model.finding import PASSED, RANK, Finding, Severity
from ko_tui.i18n import plural, tr
from ko_tui.render.endpoint import state_piece, unchecked_legend
from ko_tui.render.lines import Line, padded, plain, table_lines, text_lines
from ko_tui.render.page import Block, Note, Page
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.commands.pods.query import EndpointRow, Pods, PodsResult

MAX_ROWS = 20  # of a longer list, a terminal gets only the rows with a remark


def render_pods(result: PodsResult, query: Pods, page: Page) -> Sequence[Block]:
    """Return a row for each endpoint or group. A terminal also gets a summary, and a shorter table."""
    if (query.selector or query.field_selector) and not (result.pods or result.groups or query.problems):
        return []
    if query.output_format == "name":
        return [[(visible(row.key), "")] for row in result.pods]
    states = [row.state for row in result.pods or result.groups]
    legend = unchecked_legend(states)
    table = _table(result, query)
    if page.columns and result.pods and not query.no_headers:
        return [_summary(result), *_short_table(table, states, page.columns), *text_lines(legend, tone="dim")]
    lines = _lines(table, states)
    return [*(lines[1:] if query.no_headers else lines), *([Note(legend, bare=True)] if legend else [])]


def _table(result: PodsResult, query: Pods) -> list[list[str]]:
    """Return the headings, and the cells of each row without its state."""
    if query.by == "pod" and query.output_format == "wide":
        headings = [tr("NAMESPACE"), tr("NAME"), "IP", "MAC", tr("SUBNET"), "VPC", tr("NODE")]
        cells = [
            [row.namespace, _name(row), ",".join(row.ips), row.mac, row.subnet, row.vpc, row.node]
            for row in result.pods
        ]
    elif query.by == "pod":
        headings = [tr("NAMESPACE"), tr("NAME"), "IP", tr("NODE")]
        cells = [[row.namespace, _name(row), row.ip, row.node] for row in result.pods]
    else:
        headings = [tr("NAMESPACE"), tr("WORKLOAD"), tr("PODS"), tr("PROBLEMS")]
        cells = [[row.namespace, row.workload, str(row.pods), str(row.problems)] for row in result.groups]
    return [headings, *cells]


def _lines(table: Sequence[Sequence[str]], states: Sequence[Finding]) -> list[Line]:
    """Return a table with the states as its last column. Only that column has their tones."""
    heading, *rows = map(plain, table_lines(table[0], table[1:]))
    width = max(map(cell_len, [heading, *rows])) + 2
    lines: list[Line] = [[(padded(heading, width) + tr("NETWORK"), "head")]]
    for row, (text, tone) in zip(rows, map(state_piece, states), strict=True):
        lines.append([(padded(row, width), ""), (one_line(text), tone)])
    return lines


def _summary(result: PodsResult) -> Line:
    if count := sum(row.network in (Severity.CRITICAL, Severity.WARNING) for row in result.pods):
        return [(plural(count, "{count} problem", "{count} problems"), "strong")]
    if not result.ok:
        return [(tr("Some results are unknown"), "strong")]
    return [(tr("No problems found"), "good"), (f" {tr('(connections were traced in OVN only)')}", "dim")]


def _short_table(table: Sequence[Sequence[str]], states: Sequence[Finding], width: int) -> list[Line]:
    """Return the table for a terminal: without IP and node if it is too wide. The worst state is first."""
    shown = len(states)
    if shown > MAX_ROWS:
        problems = sum(RANK[state.severity] < RANK[Severity.INFO] for state in states)
        shown = max(problems, sum(state.severity not in PASSED for state in states[:MAX_ROWS]))
    lines = _lines(table[: shown + 1], states[:shown]) if shown else []
    if any(cell_len(plain(line)) > width for line in lines):
        lines = _lines([row[:2] for row in table[: shown + 1]], states[:shown])
    if hidden := len(states) - shown:
        lines.append([(tr("{count:,} without a problem not shown (-o wide lists all)", count=hidden), "dim")])
    return lines


def _name(row: EndpointRow) -> str:
    return row.name if row.namespace else f"node/{row.name}"
