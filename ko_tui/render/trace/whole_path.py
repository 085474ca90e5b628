"""The rows of a whole connection as lines, with the column of real packets, and the cards of those outside of OVN."""

from collections.abc import Mapping, Sequence
from itertools import groupby

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.model.outcome import Outcome
from ko_tui.ovn.effects import Part
from ko_tui.render import openflow
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import Line, Piece, cut, plain, sized_line
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.trace.rail import folded_note, row_line, spread, step_line
from ko_tui.render.trace.steps import step_card, step_lines, step_pieces, step_title
from ko_tui.render.trace.verdict import replace_options_with_keys
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.access.recorded import PointCounts
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.backend.paths.trace.ofproto_model import NodePass, TableLookup
lazy from ko_tui.ovn.explain.model import PathStep
lazy from ko_tui.ovn.explain.trace.rail import RailRow

PACKET_CELLS = 10
_POINTS = {"tunnel": N_("tunnel"), "outside": N_("physical network")}


def path_line(
    path: WholePath,
    row: RailRow,
    width: int,
    keys: Mapping[str, str],
    margin: int = 0,
    *,
    registers: bool = True,
) -> Line:
    """Return a row in ``width`` cells less a ``margin``, which replaces its registers.

    ``keys`` are those of the screen's shortcuts, by their ids.
    """
    if row.step:
        row = replace(row, step=replace(row.step, text=replace_options_with_keys(row.step.text, keys)))
    registers = registers and not margin
    with_counts = margin + (PACKET_CELLS if path.result.counts else 0)
    line = _row_line(path, row, width, with_counts, registers=registers)
    if counts := path.counts_at(row):
        return [*sized_line(line, width - with_counts), *_packet_pieces(counts)]
    if row.step and step_pieces(row.step)[2][0] not in plain(
        line
    ):  # it may use the empty cells of the counts
        return _row_line(path, row, width, margin, registers=registers)
    return line


def point_lines(counts: Sequence[PointCounts]) -> list[Line]:
    """Return a heading, and a line with the requests and the replies at each point."""
    rows: list[Line] = [
        [*_packet_pieces(point), (f"  {_point_name(point)}", "name"), (f"  {one_line(point.node)}", "dim")]
        for point in counts
    ]
    return [[(tr("Requests and replies"), "head")], *rows]


def path_title(path: WholePath, rows: Sequence[RailRow]) -> str:
    """Return how many stages a path has, and how many of them the ``rows`` lack."""
    count = len(path.listed_stages)
    if not count:
        return tr("The trace has no stages.")
    parts = [tr("Path"), tr("{count} stages", count=count)]
    if path.result.explained.skips_stages:
        parts[1] = tr("{count} stages if it entered OVN", count=count)
    if folded := count - sum(row.kind == "stage" for row in rows):
        parts.append(tr("{count} folded", count=folded))
    if path.result.counts:
        parts.append(tr("packets: requests, replies"))
    return f" {glyphs().dot} ".join(parts)


def row_card(path: WholePath, row: RailRow, keys: Mapping[str, str]) -> tuple[str, list[Line]]:
    """Return the title and the text for a row that has a step."""
    assert row.step is not None
    if path.datapath and row.table and (table := path.table_at(row)):
        node_pass, lookup = table
        if lookup is None:
            return step_title(row.step), [
                *openflow.summary_lines(path.datapath),
                *openflow.pass_lines(node_pass),
            ]
        return step_title(row.step), openflow.step_lines(path.datapath, node_pass, lookup)
    if row.kind == "checks":
        return tr("Checks that pass"), list(step_lines(_passed(path)))
    advice = [replace_options_with_keys(text, keys) for text in path.result.explained.next_steps]
    step = replace(row.step, text=replace_options_with_keys(row.step.text, keys))
    return step_title(step), step_card(step, advice)


def _row_line(path: WholePath, row: RailRow, width: int, margin: int, *, registers: bool) -> Line:
    signs = glyphs()
    if row.table and (table := path.table_at(row)):
        return _table_line(*table, width - margin)
    if row.kind == "checks" and row.step:
        parts = ", ".join(dict.fromkeys(step_pieces(step)[1] for step in _passed(path)))
        return step_line(
            replace(row.step, part=Part.HOSTS, place="", text=tr("OK: {parts}", parts=parts)), width, margin
        )
    if row.kind == "summary":
        return _summary_line(path, row, width - margin)
    if row.kind == "reply":
        return [(f"{signs.tee} {tr('reply')}", "head")]
    if row.kind == "point":
        point = path.result.counts[row.point]
        node = tr("on {node}", node=point.node)
        return spread([(f"{signs.dashed} {_point_name(point)}", "accent")], (node, "dim"), width - margin)
    if row.kind in ("sender", "receiver") and row.kind == path.failing_end:
        return [
            outcome_sign(Outcome.of(False, is_by_policy=path.result.outcome is Outcome.BLOCKED)),
            *row_line(path.request, row, width, margin)[1:],
        ]
    rail, index = path.locate(row.stage)
    return row_line(rail, replace(row, stage=index), width, margin, registers=registers)


def _passed(path: WholePath) -> list[PathStep]:
    return [step for step in path.request.trace.steps if step.is_routine]


def _summary_line(path: WholePath, row: RailRow, width: int) -> Line:
    rail = path.request
    signs = glyphs()
    names = f" {signs.crumb} ".join(
        name for name, _ in groupby(rail.stages[index].datapath for index in rail.path)
    )
    note = tr("allowed") if path.reply else tr("not reached")
    folded = folded_note(row)
    names = cut(one_line(names), width - cell_len(note + folded[0]) - 4, middle=True)
    title: Line = [(f"{signs.tee} ", "dim"), (names, "head" if path.reply else "dim"), folded]
    return spread(title, (note, "dim"), width)


def _table_line(node_pass: NodePass, lookup: TableLookup | None, width: int) -> Line:
    signs = glyphs()
    if lookup is None:
        title: Line = [(f"{signs.tee} OpenFlow ", "dim"), (one_line(node_pass.node), "head")]
        return spread(title, (node_pass.end_text, "bad" if node_pass.end == "dropped" else "dim"), width)
    by_fit: dict[str, Piece] = {
        "other-flow": (signs.unknown, "warn"),
        "follows": (signs.unknown, "dim"),
        "parts": (signs.bad, "bad"),
    }
    rule = lookup.rule
    is_drop = node_pass.end == "dropped" and lookup is node_pass.lookups[-1]
    match = tr("no flow matches") if rule.no_match else openflow.lookup_match(lookup)
    line: Line = [
        by_fit.get("parts" if is_drop else lookup.fit, (signs.down, "dim")),
        (f"  {rule.table:>3} ", "dim"),
        (f"{one_line(lookup.stage or lookup.bridge):<23} ", "dim" if lookup.fit == "quiet" else "name"),
    ]
    return [*line, *highlight(cut(one_line(match), max(1, width - cell_len(plain(line)))), "match")]


def _point_name(point: PointCounts) -> str:
    return tr(_POINTS[point.kind]) if point.kind in _POINTS else one_line(point.name or point.node)


def _packet_pieces(point: PointCounts) -> list[Piece]:
    return [
        (f"{'?' if count is None else count:>{PACKET_CELLS // 2}}", "strong" if count else "warn")
        for count in (point.requests, point.replies)
    ]
