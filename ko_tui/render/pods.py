"""Render the table of ``ko-tui pods``."""

from collections.abc import Iterable, Sequence

from rich.cells import cell_len

from ko_tui.backend.commands.pod_states.cell_titles import CELL_TITLES
from ko_tui.backend.commands.pods.groups import GROUP_FIELDS
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.render.endpoint import state_piece
from ko_tui.render.lines import Line, Piece, Tone, padded, plain, text_lines
from ko_tui.render.page import Block, Page
from ko_tui.render.pod_cells import cell_piece, legend
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line, visible
lazy from ko_tui.backend.commands.pods.query import EndpointRow, Pods, PodsResult

_GROUP_TITLES = {
    "namespace": N_("NAMESPACE"),
    "workload": N_("WORKLOAD"),
    "node": N_("NODE"),
    "vpc": "VPC",
    "subnet": N_("SUBNET"),
}
MAX_ROWS = 20  # of a longer list, a terminal gets only the rows with a remark


def render_pods(result: PodsResult, query: Pods, page: Page) -> Sequence[Block]:
    """Return a row for each endpoint or group. A terminal also gets a summary, and a shorter table."""
    if (query.selector or query.field_selector) and not (result.pods or result.groups or query.problems):
        return []
    if query.output_format == "name":
        return [[(visible(row.key), "")] for row in result.pods]
    if page.columns and result.pods and not query.no_headers:
        return [_summary(result), *_short_table(result.pods, query, page.columns)]
    lines = _aligned(_pod_table(result.pods, query) if query.by == "pod" else _group_table(result, query))
    return lines[1:] if query.no_headers else lines


def _toned(texts: Iterable[str], tone: Tone = "") -> list[Piece]:
    return [(text, tone) for text in texts]


def _pod_table(rows: Sequence[EndpointRow], query: Pods) -> list[Line]:
    """Return the headings and the rows, with a piece for each column."""
    is_wide = query.output_format == "wide"
    more = ["MAC", tr("SUBNET"), "VPC"] if is_wide else []
    headings = [
        tr("NAMESPACE"),
        tr("NAME"),
        "IP",
        *more,
        tr("NODE"),
        *map(tr, CELL_TITLES.values()),
        tr("NOTE"),
    ]
    table: list[Line] = [_toned(headings, "head")]
    for row in rows:
        addresses = [",".join(row.ips), row.mac, row.subnet, row.vpc] if is_wide else [row.ip]
        cells = [cell_piece(row.cells, name) for name in CELL_TITLES]
        table.append([*_toned([row.namespace, _name(row), *addresses, row.node]), *cells, _note(row.state)])
    return table


def _group_table(result: PodsResult, query: Pods) -> list[Line]:
    fields = GROUP_FIELDS[query.by]
    headings = [*(tr(_GROUP_TITLES[name]) for name in fields), tr("PODS"), tr("PROBLEMS"), tr("NOTE")]
    rows = (
        [*_toned(str(getattr(row, name)) for name in (*fields, "pods", "problems")), _note(row.state)]
        for row in result.groups
    )
    return [_toned(headings, "head"), *rows]


def _note(state: Finding) -> Piece:
    return ("", "") if state.severity in PASSED else state_piece(state)


def _aligned(table: Sequence[Line]) -> list[Line]:
    widths = [max(cell_len(one_line(text)) for text, _ in column) + 2 for column in zip(*table, strict=True)]
    lines: list[Line] = []
    for row in table:
        *first, (last, last_tone) = row if row[-1][0] else row[:-1]
        cells = [
            (padded(one_line(text), width), tone) for (text, tone), width in zip(first, widths, strict=False)
        ]
        lines.append([*cells, (one_line(last), last_tone)])
    return lines


def _summary(result: PodsResult) -> Line:
    if count := sum(row.network in (Severity.CRITICAL, Severity.WARNING) for row in result.pods):
        return [(plural(count, "{count} problem", "{count} problems"), "strong")]
    if not result.ok:
        return [(tr("Some pods were not checked"), "strong")]
    return [
        (tr("No problems found"), "good"),
        (f" {tr('(traced in OVN only; MTUs and pod routes not checked)')}", "dim"),
    ]


def _short_table(rows: Sequence[EndpointRow], query: Pods, width: int) -> list[Line]:
    """Return the table for a terminal, with a legend. The worst state is first."""
    shown = len(rows)
    if shown > MAX_ROWS:
        problems = sum(RANK[row.network] < RANK[Severity.INFO] for row in rows)
        shown = max(problems, sum(row.network not in PASSED for row in rows[:MAX_ROWS]))
    lines = _fitted(_pod_table(rows[:shown], query), width) if shown else []
    if hidden := len(rows) - shown:
        lines.append(
            [(tr("Rows without a problem are hidden: {count:,} (-o wide lists all)", count=hidden), "dim")]
        )
    return [*lines, *text_lines(legend(row.cells for row in rows[:shown]), tone="dim")]


def _fitted(table: Sequence[Line], width: int) -> list[Line]:
    """Return the lines of a table. If it is too wide, notes go below their rows, and then IP and node are left out."""

    def fits(lines: Sequence[Line]) -> bool:
        return all(cell_len(plain(line)) <= width for line in lines)

    if fits(whole := _aligned(table)):
        return whole
    choices = [_aligned([[*row[:2], *row[start:-1]] for row in table]) for start in (2, 3, 4)]
    heading, *rows = next(filter(fits, choices), choices[-1])
    lines = [heading]
    for line, (*_, (note, tone)) in zip(rows, table[1:], strict=True):
        lines += [line, *text_lines(note, tone=tone, indent="  ")]
    return lines


def _name(row: EndpointRow) -> str:
    return row.name if row.namespace else f"node/{row.name}"
