"""The flow that won a stage and its nearest rivals: a row for each, and a card for the selected one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.ovn.explain.rules import rule_match
from ko_tui.render.flows.traffic import packets_text, rate_text
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, cut, padded, plain, section, sized_line, text_lines
from ko_tui.render.trace.stage_card import CardEntry, rule_card
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.model.flows.counts import FlowCounts
    from ko_tui.backend.paths.debugger.rivals import ListedFlow, TableFlows

_VERDICTS: dict[str, Piece] = {
    "allow": (N_("allow"), "good"),
    "drop": (N_("drop"), "bad"),
    "reject": (N_("reject"), "bad"),
}
_SHARE = 5  # the action and the owner each take at most one fifth of a row


def rival_lines(
    table: TableFlows, width: int, counts: FlowCounts | None = None, *, wraps: bool = False
) -> Iterator[Line]:
    """Yield a row for each flow: priority, action, owner, why it lost, and its packets if they were counted."""
    most = width // _SHARE
    leads = _aligned(
        [
            [_sign(flow), (str(flow.stage.stage.priority), "dim"), _action(flow), _owner(flow, most)]
            for flow in table.flows
        ],
        most,
    )
    tails = _aligned([_traffic(flow, counts) for flow in table.flows], most, is_numeric=True)
    for flow, lead, tail in zip(table.flows, leads, tails, strict=True):
        if wraps:
            yield from fold([*lead, _why(flow)], width, hanging=cell_len(plain(lead)))
        else:
            yield [*sized_line([*lead, _why(flow)], width - cell_len(plain(tail))), *tail]


def why_not_lines(tables: Sequence[TableFlows], width: int) -> Iterator[Line]:
    """Yield each table below its name, for the shell."""
    for table in tables:
        yield from section(
            one_line(table.name), rival_lines(table, width, wraps=True), (f"  {lost_text(table)}", "dim")
        )


def lost_text(table: TableFlows) -> str:
    """Return how many flows of a table lost."""
    return plural(table.count, "1 other flow", "{count:,} other flows; the nearest:", none="no other flows")


def rival_card(flow: ListedFlow, width: int, height: int) -> list[Line]:
    """Return all clauses that a flow failed, followed by the flow."""
    return rule_card(flow.stage, width, height, CardEntry(tr("Lost"), text_lines(*flow.reasons, tone="warn")))


def _aligned(rows: Sequence[Line], most: int, *, is_numeric: bool = False) -> list[Line]:
    """Return rows whose cells are as wide as their columns, up to ``most``. An empty column takes no room."""
    widths = [min(most, max(cell_len(text) for text, _ in column)) for column in zip(*rows, strict=True)]
    return [
        [
            (text.rjust(width + 1) if is_numeric else padded(cut(text, width), width + 1), tone)
            for (text, tone), width in zip(row, widths, strict=True)
            if width
        ]
        for row in rows
    ]


def _sign(flow: ListedFlow) -> Piece:
    signs = glyphs()
    by_standing: dict[str, Piece] = {
        "wins": (signs.head, "accent"),
        "ties": (signs.alike, "warn"),
        "outranked": (signs.hollow, "dim"),
        "ignored": (signs.warn, "warn"),
    }
    return by_standing.get(flow.rival.standing, (signs.bad, "dim"))


def _action(flow: ListedFlow) -> Piece:
    if flow.verdict is None:
        return adapt_glyphs(one_line(tr("next") if flow.stage.quiet else flow.stage.effect.text)), ""
    text, tone = _VERDICTS[flow.verdict]
    return tr(text), tone


def _owner(flow: ListedFlow, cells: int) -> Piece:
    if not flow.stage.objects:
        return "", ""
    owner = flow.stage.objects[0].owner or flow.stage.objects[0]
    name = owner.path if cell_len(owner.path) <= cells else owner.name
    return cut(one_line(name or owner.kind), cells, middle=True), "name"


def _why(flow: ListedFlow) -> Piece:
    if flow.reasons:
        return one_line(join("; ", flow.reasons)), ""
    match = flow.stage.stage.match
    return tr(
        "wins: {match}",
        match=tr("any packet") if match == "1" else one_line(rule_match(flow.stage.stage.name, match)),
    ), "strong"


def _traffic(flow: ListedFlow, counts: FlowCounts | None) -> Line:
    if counts is None or not counts.nodes:
        return []
    traffic = counts.of(flow.rival.uuids)
    rate = rate_text(traffic.per_second) if traffic and traffic.per_second else ""
    return [(packets_text(traffic), "strong" if traffic and traffic.packets else "dim"), (rate, "change")]
