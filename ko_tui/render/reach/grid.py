"""Render the reachability grid as lines or CSV."""

from __future__ import annotations

import csv
import io
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.reach.grid import GridCell, GridColumn, Grouping, group_names
from ko_tui.backend.paths.reach.result import Reach, ReachState
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Tone, cut, named, plain, spaced
from ko_tui.render.page import Block, Page, Unfolded, Verbatim
from ko_tui.render.reach.open_ports import open_ports_lines
from ko_tui.render.reach.sources import reach_lines, state_word
from ko_tui.texts.i18n import N_, english, plural, tr
from ko_tui.util.escaping import visible
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.commands.reach.query import ReachQuery, ReachResult

HEADINGS: dict[str, str] = {
    "namespace": N_("NAMESPACE"),
    "subnet": N_("SUBNET"),
    "node": N_("NODE"),
    "pod": N_("POD"),
}

T = TypeVar("T")
_MAX_NAME_WIDTH = 24
_GAP = "  "
_MAX_NAMED_SOURCES = 3
_MAX_NAMED_SERVICES = 2
_MAX_REASONS = 3
_UNCHECKED = (ReachState.UNKNOWN, ReachState.UNVERIFIED)
_OWN_SERVICE = regex(r"kube-ovn-(?:cni|controller|monitor|pinger|webhook)|ovn-(?:nb|sb|northd)")


def render_reach(result: ReachResult, query: ReachQuery, page: Page) -> Iterable[Block]:
    """Render the result of ``reach``: open ports, the sources of one destination, or the grid."""
    if result.open:
        return open_ports_lines(result.open, lists_all=query.all)
    if query.words:
        max_names = len(result.sources) if query.all else _MAX_NAMED_SOURCES
        return [*reach_lines(result.sources, max_names), *_trace_advice(result, query, page)]
    if query.csv:
        return [Verbatim(grid_csv(result.columns, result.grouping))]
    lists_all = query.all or query.to or page.options.namespace
    listed = [column for column in result.columns if lists_all or not _is_routine(column)] or result.columns
    return [
        _grid_summary(result),
        Unfolded(grid_lines(listed, result.grouping, page.width)),
        *_omitted_lines(len(result.columns) - len(listed)),
        *_legend(result),
        *reason_lines(result.columns, None if query.all else _MAX_REASONS),
        *unchecked_lines(result.columns),
    ]


def _is_routine(column: GridColumn) -> bool:
    """Return whether a Service is one of Kube-OVN's own, and no connection to it fails."""
    fails = any(reach.state.outcome is Outcome.FAILS for _, reach in column.results.by_state)
    return bool(_OWN_SERVICE.fullmatch(column.target.service.name)) and not (fails or column.problem)


def _omitted_lines(count: int) -> list[Line]:
    return (
        [[(tr("Services of Kube-OVN that are not listed: {count} (--all)", count=count), "dim")]]
        if count
        else []
    )


def unchecked_lines(columns: Sequence[GridColumn]) -> Iterator[Line]:
    """Yield the sources that could not be judged, each once with its first reason, grouped by the kind of reason."""
    masks = [
        sum(mask for mask, reach in column.results.by_state if reach.state in _UNCHECKED)
        for column in columns
    ]
    groups: dict[str, list[Reach]] = {}
    seen = 0
    for column, mask in zip(columns, masks, strict=True):
        for reach in column.results.only(mask & ~seen):
            groups.setdefault(reach.key, []).append(reach)
        seen |= mask
    for group in groups.values():
        sources = sum(columns[0].results.roster.bit(reach.source) for reach in group)
        titles = [column.target.title for column, mask in zip(columns, masks, strict=True) if mask & sources]
        names = named([reach.source.display_key for reach in group], _MAX_NAMED_SOURCES)
        yield [
            state_word(group[0].state),
            (visible(f"  {names} {glyphs().arrow} {named(titles, _MAX_NAMED_SERVICES)}: "), "name"),
            (visible(_first_reason(group)), ""),
        ]


def _first_reason(group: Sequence[Reach]) -> str:
    first = group[0]
    if all(reach.why == first.why for reach in group):
        return first.why
    return tr("For example, {name}: {text}", name=first.source.display_key, text=first.why)


def _judged_line(cell: GridCell | None) -> Line:
    """Return a cell without the sources that were not checked, unless it has no others."""
    if cell is None:
        return cell_line(cell)
    states = tuple(pair for pair in cell.states if pair[0] not in _UNCHECKED)
    return cell_line(replace(cell, states=states) if any(state.outcome for state, _ in states) else cell)


def _legend(result: ReachResult) -> list[Line]:
    cells = (cell for column in result.columns for cell in column.cells(result.grouping).values())
    text = tr("The nodes of some sources or endpoints were not checked.")
    return [[(text, "dim")]] if any(cell.only_ovn for cell in cells) else []


def _grid_summary(result: ReachResult) -> Line:
    """Return how many Services have connections that fail by a fault, or else whether all are known."""
    faults = (ReachState.FAILS, ReachState.PARTLY)
    failing = sum(
        any(reach.state in faults for _, reach in column.results.by_state) for column in result.columns
    )
    if failing:
        text = tr(
            "Services with failing connections: {count:,} of {total:,}",
            count=failing,
            total=len(result.columns),
        )
    else:
        text = tr("No problems found") if result.ok else tr("Some connections were not checked")
    return [(text, "strong")]


def _trace_advice(result: ReachResult, query: ReachQuery, page: Page) -> list[Line]:
    """Return the command that traces the worst source that cannot connect or was not checked."""
    failed = [
        reach
        for reach in result.sources
        if not reach.reached and reach.state is not ReachState.NOT_APPLICABLE
    ]
    if result.ok or not failed:
        return []
    blocked = min(failed, key=lambda reach: (reach.reached is None, reach.state)).source
    command = page.options.command_line("trace", blocked.display_key, *query.words)
    return [BLANK, [(visible(tr("See the path and the next steps: {command}", command=command)), "dim")]]


def cell_line(cell: GridCell | None) -> Line:
    """Return the word for the state of a cell; if the sources differ, ``8 Allowed, 1 Fails``.

    Sources that do not apply are not counted.
    """
    if cell is None or not cell.count:
        return [("-", "dim")]
    working = (ReachState.ALLOWED, cell.reached)
    counts: Counter[str] = Counter()
    tones: dict[str, Tone] = {}
    for state, count in (working, *(pair for pair in cell.states if pair[0] < ReachState.NOT_APPLICABLE)):
        word, tone = state_word(state)
        counts[word] += count
        tones.setdefault(word, tone)
    pieces = [
        (word if count == cell.count else f"{count:,} {word}", tones[word])
        for word, count in counts.items()
        if count
    ]
    if not pieces:
        return [state_word(ReachState.NOT_APPLICABLE)]
    return [*((f"{text}, ", tone) for text, tone in pieces[:-1]), pieces[-1]]


def grid_lines(columns: Sequence[GridColumn], by: Grouping, width: int) -> list[Line]:
    """Return the grid for a terminal of this width. Columns that do not fit follow in further tables.

    The rows are the Services unless there are more groups of sources.
    """
    names = group_names(columns, by)
    titles = [column.target.title for column in columns]
    cells = [column.cells(by) for column in columns]
    if len(names) <= len(columns):
        first = _table_column(tr("SERVICE"), titles, _label)
        others = [_table_column(name, [each.get(name) for each in cells], _judged_line) for name in names]
    else:
        first = _table_column(tr(HEADINGS[by]), names, _label)
        others = [
            _table_column(title, list(map(each.get, names)), _judged_line)
            for title, each in zip(titles, cells, strict=True)
        ]
    lines: list[Line] = []
    for table in _split_columns(first, others, width):
        lines += [BLANK, *([piece for cell in row for piece in cell] for row in zip(*table, strict=True))]
    return lines[1:]


def _label(name: str, tone: Tone = "name") -> Line:
    return [(cut(visible(name), _MAX_NAME_WIDTH, middle=True), tone)]


def _table_column(heading: str, cells: Sequence[T], render: Callable[[T], Line]) -> list[Line]:
    """Return a heading and its cells, padded to the same width and followed by a gap. Most cells are equal."""
    distinct = list(set(cells))
    lines = [_label(heading, "head"), *map(render, distinct)]
    width = max(cell_len(plain(line)) for line in lines) + len(_GAP)
    filled: list[Line] = [[*line, (" " * (width - cell_len(plain(line))), "")] for line in lines]
    line_of = dict(zip(distinct, filled[1:], strict=True))
    return [filled[0], *map(line_of.__getitem__, cells)]


def _split_columns(first: list[Line], others: Iterable[list[Line]], width: int) -> Iterator[list[list[Line]]]:
    """Yield tables that fit in ``width``, each with the ``first`` column and at least one other."""
    table = [first]
    for column in others:
        if len(table) > 1 and sum(cell_len(plain(cells[0])) for cells in (*table, column)) > width + len(
            _GAP
        ):
            yield table
            table = [first]
        table.append(column)
    yield table


def reason_lines(columns: Sequence[GridColumn], limit: int | None) -> list[Line]:
    """Return why sources cannot connect, the worst and most frequent reasons first, each with its Services."""
    counts: Counter[tuple[ReachState, str]] = Counter()
    titles: dict[tuple[ReachState, str], list[str]] = {}
    for column in columns:
        found = {
            reason: count for reason, count in column.results.reasons().items() if reason[0] not in _UNCHECKED
        }
        if column.problem:
            found[ReachState.UNKNOWN, column.problem] = 1
        counts.update(found)
        for reason in found:
            titles.setdefault(reason, []).append(column.target.title)
    shown = sorted(counts, key=lambda reason: (reason[0], -counts[reason], english(reason[1])))[:limit]
    lines: list[Line] = [
        [
            state_word(state),
            (f"  {named(titles[state, why], _MAX_NAMED_SERVICES)}: ", "name"),
            (visible(why), ""),
        ]
        for state, why in shown
    ]
    if more := len(counts) - len(shown):
        lines.append(
            [(plural(more, "{count:,} more reason (--all)", "{count:,} more reasons (--all)"), "dim")]
        )
    return spaced(lines)


def grid_csv(columns: Sequence[GridColumn], by: Grouping) -> str:
    """Return the grid as CSV, with a header row."""
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\n")
    writer.writerow([by, *(column.target.title for column in columns)])
    for name in group_names(columns, by):
        writer.writerow([name, *(plain(cell_line(column.cells(by).get(name))) for column in columns)])
    return output.getvalue()
