"""The reachability grid as lines, CSV and HTML."""

from __future__ import annotations

import csv
import html
import io
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.i18n import tr
from ko_tui.render.lines import BLANK, Line, Piece, Tone, cut, named, padded, plain, warnings
from ko_tui.render.reach import reach_groups, reach_reason, reach_state
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.reach.grid import GridCell, GridColumn, Grouping

NAME_WIDTH = (9, 24)  # of the first column, at least and at most
CELL_WIDTH = (4, 18)
NAMED = 3  # Services that are named with a reason
RESULT_WIDTH = 9
HEADINGS: dict[str, str] = {
    "namespace": tr("NAMESPACE"),
    "subnet": tr("SUBNET"),
    "node": tr("NODE"),
    "pod": tr("POD"),
}
_STYLE = """body{background:#14171d;color:#d6dae2;font:14px/1.45 system-ui,sans-serif;margin:2em}
table{border-collapse:collapse}td,th{padding:.3em .8em;border:1px solid #3a4352;text-align:left}
th{color:#7aa2d6;position:sticky;top:0;background:#14171d}
.good{color:#8fbf7f}.bad{color:#ec7a7a}.warn{color:#e0b46c}.dim{color:#8b93a1}"""


def cell_line(cell: GridCell | None) -> Line:
    """Return ``yes``, ``no``, ``partly`` or ``unknown``; where the sources differ, ``8 yes, 1 no, 3 unknown``."""
    if cell is None or not cell.count:
        return [("-", "dim")]
    refused = cell.count - cell.reached - cell.partly - cell.unknown
    results: list[tuple[int, str, Tone]] = [
        (cell.reached, tr("yes"), "good"),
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
    """Return the words of a cell in one tone."""
    line = cell_line(cell)
    return plain(line), line[0][1] if len(line) == 1 else "warn"


def cell_reason_lines(column: GridColumn, by: Grouping, name: str) -> list[Line]:
    """Return each result and reason among the sources of a cell, and below it these sources."""
    if column.problem:
        return warnings([column.problem], "")
    lines: list[Line] = []
    for group in reach_groups(column.of(by, name)):
        sources = named([reach.source.short_key for reach in group], 2)
        words, tone = reach_state(group[0])
        reason = visible(reach_reason(group[0]))
        result: Piece = (f"{padded(words, RESULT_WIDTH)}  ", tone)
        lines.append([result, (reason or sources, "")])
        if reason:
            lines.append([(f"{padded('', RESULT_WIDTH)}  {sources}", "dim")])
    return lines


def name_width(names: Sequence[str], by: str) -> int:
    """Return the width of the first column."""
    widest = max(map(cell_len, [*names, tr(HEADINGS[by])]), default=0)
    return max(NAME_WIDTH[0], min(NAME_WIDTH[1], widest))


def column_width(title: str, cells: Iterable[str]) -> int:
    """Return the width of a Service's column. A long title is cut, a cell never."""
    return max(CELL_WIDTH[0], min(CELL_WIDTH[1], cell_len(title)), *map(cell_len, cells))


def grid_lines(columns: Sequence[GridColumn], by: Grouping, width: int) -> list[Line]:
    """Return the grid for ``width`` cells; columns without room follow below, under the same names."""
    from ko_tui.backend.reach.grid import group_names

    names = group_names(columns, by)
    first = name_width(names, by)
    lines: list[Line] = []
    waiting = [(column, _width(column, by)) for column in columns]
    while waiting:
        room = width - first
        shown: list[tuple[GridColumn, int]] = []
        while waiting and (not shown or waiting[0][1] + 2 <= room):
            room -= waiting[0][1] + 2
            shown.append(waiting.pop(0))
        lines += [BLANK] if lines else []
        titles = "".join(
            f"  {padded(cut(visible(column.target.title), size, middle=True), size)}"
            for column, size in shown
        )
        lines.append([(f"{padded(tr(HEADINGS[by]), first)}{titles}".rstrip(), "head")])
        for name in names:
            pieces: list[Piece] = [(padded(cut(visible(name), first, middle=True), first), "name")]
            for column, size in shown:
                text, tone = cell_piece(column.cells(by).get(name))
                pieces.append((f"  {padded(text, size)}", tone))
            lines.append(pieces)
    return lines


def reason_lines(columns: Sequence[GridColumn], most: int = 8) -> list[Line]:
    """Return the reasons why sources cannot connect, the most frequent first, with the Services that they are about."""
    from ko_tui.backend.reach.grid import failure_reasons

    found: dict[str, tuple[int, list[str]]] = {}
    for column in columns:
        problem = [(column.problem, [""])] if column.problem else []
        for why, sources in problem or failure_reasons(column.results):
            count, titles = found.get(why, (0, []))
            found[why] = (count + len(sources), [*titles, column.target.title])
    ordered = sorted(found.items(), key=lambda pair: -pair[1][0])
    lines: list[Line] = []
    for why, (_, titles) in ordered[:most]:
        lines.append([(f"  {named(titles, NAMED)}: ", "name"), (visible(tr(why)), "")])
    if len(ordered) > most:
        lines.append([("  " + tr("{count} more reasons", count=len(ordered) - most), "dim")])
    return [[(tr("Why others cannot connect"), "head")], *lines] if lines else []


def _width(column: GridColumn, by: Grouping) -> int:
    return column_width(column.target.title, (cell_piece(cell)[0] for cell in column.cells(by).values()))


def why_words(column: GridColumn, by: Grouping, name: str, most: int = 1) -> str:
    """Return the most frequent reasons of one cell, with their number of sources."""
    from ko_tui.backend.reach.grid import failure_reasons

    found = failure_reasons(column.of(by, name))
    if len(found) == 1:
        return tr(found[0][0])
    return "; ".join(f"{tr(why)} ({len(sources)})" for why, sources in found[:most])


def grid_csv(columns: Sequence[GridColumn], by: Grouping) -> str:
    """Return the grid as CSV, with a heading."""
    from ko_tui.backend.reach.grid import group_names

    target = io.StringIO()
    writer = csv.writer(target, lineterminator="\n")
    writer.writerow([by, *(column.target.title for column in columns)])
    for name in group_names(columns, by):
        writer.writerow([name, *(cell_piece(column.cells(by).get(name))[0] for column in columns)])
    return target.getvalue()


def grid_html(columns: Sequence[GridColumn], by: Grouping, cluster: str = "") -> str:
    """Return the grid as a page; the reasons are shown when the mouse is on a cell."""
    from ko_tui.backend.reach.grid import group_names

    title = html.escape(visible(tr("Reachability of Services {cluster}", cluster=cluster)).strip())
    heads = "".join(f"<th>{html.escape(visible(column.target.title))}</th>" for column in columns)
    rows = []
    for name in group_names(columns, by):
        cells = []
        for column in columns:
            text, tone = cell_piece(column.cells(by).get(name))
            why = html.escape(visible(why_words(column, by, name, 5)), quote=True)
            cells.append(f'<td class="{tone}" title="{why}">{html.escape(text)}</td>')
        rows.append(f"<tr><th>{html.escape(visible(name))}</th>{''.join(cells)}</tr>")
    return (
        f'<!doctype html><html><head><meta charset="utf-8"><title>{title}</title><style>{_STYLE}</style></head>'
        f"<body><h1>{title}</h1><table><tr><th>{html.escape(tr(HEADINGS[by]))}</th>{heads}</tr>"
        f"{''.join(rows)}</table></body></html>\n"
    )
