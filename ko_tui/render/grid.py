"""Render the reachability grid as lines, CSV or HTML."""

from __future__ import annotations

import csv
import html
import io
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.backend.reach.grid import GridCell, GridColumn, Grouping, failure_reasons, group_names
from ko_tui.backend.reach.result import Reach
from ko_tui.i18n import N_, tr
from ko_tui.render.lines import BLANK, Line, Piece, Tone, cut, named, padded, plain, warnings
from ko_tui.render.page import Block, Page, Unfolded, Verbatim
from ko_tui.render.reach import reach_groups, reach_lines, reach_reason, reach_state
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.reach.reach_query import ReachQuery, ReachResult

HEADINGS: dict[str, str] = {
    "namespace": N_("NAMESPACE"),
    "subnet": N_("SUBNET"),
    "node": N_("NODE"),
    "pod": N_("POD"),
}

_MIN_NAME_WIDTH = 9
_MAX_NAME_WIDTH = 24
_MIN_CELL_WIDTH = 4
_MAX_TITLE_WIDTH = 18
_RESULT_WIDTH = 9
_GAP = "  "
_MAX_NAMED_SOURCES = 12
_MAX_NAMED_SERVICES = 3
_MAX_REASONS = 8
_MAX_TOOLTIP_REASONS = 5
_STYLE = """body{background:#14171d;color:#d6dae2;font:14px/1.45 system-ui,sans-serif;margin:2em}
table{border-collapse:collapse}td,th{padding:.3em .8em;border:1px solid #3a4352;text-align:left}
th{color:#7aa2d6;position:sticky;top:0;background:#14171d}
.good{color:#8fbf7f}.bad{color:#ec7a7a}.warn{color:#e0b46c}.dim{color:#8b93a1}"""

_SizedColumn = tuple[GridColumn, int]


def render_reach(result: ReachResult, query: ReachQuery, page: Page) -> Iterable[Block]:
    """Render the result of ``reach``: the sources of one destination, or the grid."""
    if query.words:
        max_names = len(result.sources) if query.all else _MAX_NAMED_SOURCES
        return [*reach_lines(result.sources, max_names), *_trace_advice(result, query, page)]
    if query.csv:
        return [Verbatim(grid_csv(result.columns, result.grouping))]
    if query.html:
        return [Verbatim(grid_html(result.columns, result.grouping, result.cluster_label))]
    return [
        Unfolded(grid_lines(result.columns, result.grouping, page.width)),
        *_legend(result),
        BLANK,
        *reason_lines(result.columns),
    ]


def _legend(result: ReachResult) -> list[Line]:
    cells = (cell for column in result.columns for cell in column.cells(result.grouping).values())
    text = tr("allowed: OVN delivers the packets, but the node of a source or endpoint was not checked.")
    return [BLANK, [(text, "dim")]] if any(cell.only_ovn for cell in cells) else []


def _trace_advice(result: ReachResult, query: ReachQuery, page: Page) -> list[Line]:
    """Return the command that traces a source that cannot connect, if there is one.

    A VPC from which no source connects comes last, because it is usually not meant to.
    """
    failed = [reach for reach in result.sources if reach.reached is False]
    if not failed:
        return []
    vpcs = {reach.source.vpc for reach in result.sources if reach.reached}
    blocked = min(failed, key=lambda reach: reach.source.vpc not in vpcs).source
    command = page.options.command_line("trace", blocked.display_key, *query.words)
    return [BLANK, [(visible(tr("See the path and the next steps: {command}", command=command)), "dim")]]


def cell_line(cell: GridCell | None) -> Line:
    """Return ``yes``, ``no``, ``partly`` or ``unknown``; if the sources differ, ``8 yes, 1 no, 3 unknown``.

    ``allowed`` takes the place of ``yes`` if a node of any of these connections was not checked.
    """
    if cell is None or not cell.count:
        return [("-", "dim")]
    refused = cell.count - cell.reached - cell.partly - cell.unknown
    results: list[tuple[int, str, Tone]] = [
        (cell.reached, tr("allowed"), "dim") if cell.only_ovn else (cell.reached, tr("yes"), "good"),
        (cell.partly, tr("partly"), "warn"),
        (refused, tr("no"), "bad"),
        (cell.unknown, tr("unknown"), "warn"),
    ]
    pieces: list[Piece] = []
    for count, word, tone in results:
        if count == cell.count:
            return [(word, tone)]
        if count:
            pieces.append((f"{count:,} {word}", tone))
    return [*((f"{text}, ", tone) for text, tone in pieces[:-1]), pieces[-1]]


def cell_piece(cell: GridCell | None) -> Piece:
    """Return the text of a cell in a single tone."""
    line = cell_line(cell)
    return plain(line), line[0][1] if len(line) == 1 else "warn"


def cell_reason_lines(column: GridColumn, by: Grouping, name: str) -> list[Line]:
    """Return each result and reason among the sources of a cell, followed by these sources."""
    if column.problem:
        return warnings([column.problem], "")
    lines: list[Line] = []
    for group in reach_groups(column.of(by, name)):
        sources = named([reach.source.display_key for reach in group], 2)
        state, tone = reach_state(group[0])
        reason = visible(reach_reason(group[0]))
        lines.append([(f"{padded(state, _RESULT_WIDTH)}{_GAP}", tone), (reason or sources, "")])
        if reason:
            lines.append([(f"{padded('', _RESULT_WIDTH)}{_GAP}{sources}", "dim")])
    return lines


def cell_reasons_text(results: Iterable[Reach], limit: int = 1) -> str:
    """Return the most frequent reasons of a cell. If there are several, each has its number of sources."""
    reasons = failure_reasons(results)
    if len(reasons) == 1:
        return reasons[0][0]
    return "; ".join(f"{why} ({len(sources)})" for why, sources in reasons[:limit])


def name_width(names: Sequence[str], by: str) -> int:
    """Return the width of the first column."""
    widest = max(map(cell_len, [*names, tr(HEADINGS[by])]))
    return max(_MIN_NAME_WIDTH, min(_MAX_NAME_WIDTH, widest))


def column_width(title: str, cells: Iterable[str]) -> int:
    """Return the width of a Service's column. A long title is truncated, but never a cell."""
    return max(_MIN_CELL_WIDTH, min(_MAX_TITLE_WIDTH, cell_len(title)), *map(cell_len, cells))


def grid_lines(columns: Sequence[GridColumn], by: Grouping, width: int) -> list[Line]:
    """Return the grid for a terminal of this width. Columns that do not fit follow in further tables."""
    names = group_names(columns, by)
    first_width = name_width(names, by)
    lines: list[Line] = []
    for table in _split_columns(columns, by, width - first_width):
        if lines:
            lines.append(BLANK)
        titles = "".join(f"{_GAP}{_fit(column.target.title, size)}" for column, size in table)
        lines.append([(f"{padded(tr(HEADINGS[by]), first_width)}{titles}".rstrip(), "head")])
        for name in names:
            row: list[Piece] = [(_fit(name, first_width), "name")]
            for column, size in table:
                text, tone = cell_piece(column.cells(by).get(name))
                row.append((f"{_GAP}{padded(text, size)}", tone))
            lines.append(row)
    return lines


def _split_columns(columns: Sequence[GridColumn], by: Grouping, width: int) -> Iterator[list[_SizedColumn]]:
    """Yield runs of columns that fit in ``width``, each with at least one column."""
    table: list[_SizedColumn] = []
    used = 0
    for column in columns:
        size = column_width(column.target.title, (cell_piece(cell)[0] for cell in column.cells(by).values()))
        if table and used + len(_GAP) + size > width:
            yield table
            table = []
            used = 0
        table.append((column, size))
        used += len(_GAP) + size
    if table:
        yield table


def _fit(name: str, width: int) -> str:
    return padded(cut(visible(name), width, middle=True), width)


def reason_lines(columns: Sequence[GridColumn]) -> list[Line]:
    """Return the reasons why sources cannot connect, the most frequent first, each with its Services."""
    counts: Counter[str] = Counter()
    titles: dict[str, list[str]] = {}
    for column in columns:
        for why, count in _reason_counts(column):
            counts[why] += count
            titles.setdefault(why, []).append(column.target.title)
    if not counts:
        return []
    lines: list[Line] = [[(tr("Why others cannot connect"), "head")]]
    for why, _ in counts.most_common(_MAX_REASONS):
        lines.append([(f"  {named(titles[why], _MAX_NAMED_SERVICES)}: ", "name"), (visible(why), "")])
    if len(counts) > _MAX_REASONS:
        more = tr("{count} more reasons. To list all: -o json", count=len(counts) - _MAX_REASONS)
        lines.append([(f"  {more}", "dim")])
    return lines


def _reason_counts(column: GridColumn) -> list[tuple[str, int]]:
    if column.problem:
        return [(column.problem, 1)]
    return [(why, len(sources)) for why, sources in failure_reasons(column.results)]


def grid_csv(columns: Sequence[GridColumn], by: Grouping) -> str:
    """Return the grid as CSV, with a header row."""
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\n")
    writer.writerow([by, *(column.target.title for column in columns)])
    for name in group_names(columns, by):
        writer.writerow([name, *(cell_piece(column.cells(by).get(name))[0] for column in columns)])
    return output.getvalue()


def grid_html(columns: Sequence[GridColumn], by: Grouping, cluster: str = "") -> str:
    """Return the grid as an HTML page. The reasons are the tooltips of the cells."""
    title = _escape(tr("Reachability of Services {cluster}", cluster=cluster)).strip()
    headings = "".join(f"<th>{_escape(column.target.title)}</th>" for column in columns)
    rows = [f"<tr><th>{_escape(tr(HEADINGS[by]))}</th>{headings}</tr>"]
    names = group_names(columns, by)
    for name, *cells in zip(names, *(_html_cells(column, by, names) for column in columns), strict=True):
        rows.append(f"<tr><th>{_escape(name)}</th>{''.join(cells)}</tr>")
    return (
        f'<!doctype html><html><head><meta charset="utf-8"><title>{title}</title><style>{_STYLE}</style></head>'
        f"<body><h1>{title}</h1><table>{''.join(rows)}</table></body></html>\n"
    )


def _html_cells(column: GridColumn, by: Grouping, names: Sequence[str]) -> list[str]:
    groups = column.groups(by)
    cells = []
    for name in names:
        text, tone = cell_piece(column.cells(by).get(name))
        tooltip = cell_reasons_text(groups.get(name, ()), _MAX_TOOLTIP_REASONS)
        cells.append(f'<td class="{tone}" title="{_escape(tooltip)}">{_escape(text)}</td>')
    return cells


def _escape(text: str) -> str:
    return html.escape(visible(text))
