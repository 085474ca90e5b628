"""One OpenFlow flow in detail."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from ko_tui.ovn.explain.openflow.fields import OpenFlowContext
from ko_tui.ovn.explain.openflow.syntax import describe_actions, describe_match
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, Piece, points, section
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.ovn.output.dump_flows import OpenFlow


def openflow_lines(
    flow: OpenFlow,
    context: OpenFlowContext,
    table: str,
    logical: tuple[str, str] | None,
    per_second: float | None,
    *,
    row: str = "",
    names: Mapping[str, str] | None = None,
) -> list[Line]:
    """Return the table, origin, counters, match and actions of a flow.

    ``table`` is the purpose of its table.
    ``logical`` is the stage and match of the logical flow that it implements; if it has none, ``row`` is the
    southbound row that it was made from. ``names`` has the names behind the values of its fields.
    """
    return [
        [
            (tr("Table {table}", table=flow.table), "head"),
            (tr("  priority {priority}", priority=flow.priority), "dim"),
        ],
        [(visible(table), "")],
        *_origin_lines(flow.cookie, logical, row),
        *section(tr("Counters"), [[(f" {_counters(flow, per_second)}", "")]]),
        *_rule_lines(flow, context, names or {}),
    ]


def _origin_lines(cookie: str, logical: tuple[str, str] | None, row: str) -> list[Line]:
    cookie_piece: Piece = (f"  {cookie}", "dim")
    if logical is not None:
        stage, match = logical
        lines: list[Line] = [[(f" {one_line(stage)}", "name")], code_line(match, "match")]
        return section(tr("Created from logical flow"), lines, cookie_piece)
    if row:
        return section(tr("Created by ovn-controller from"), [[(f" {one_line(row)}", "name")]], cookie_piece)
    if not cookie.strip("0"):
        return []
    text = tr("Its cookie {cookie} was not found in the southbound database.", cookie=cookie)
    return [BLANK, [(text, "dim")]]


def _counters(flow: OpenFlow, per_second: float | None) -> str:
    text = tr("no counters")
    if flow.packets is not None:
        text = tr("{packets:,} packets, {bytes:,} bytes", packets=flow.packets, bytes=flow.bytes or 0)
    if flow.duration is not None:
        text += tr("  in {duration:,.0f} s", duration=flow.duration)
    if per_second is not None:
        text += tr("  {per_second:.1f}/s since the last refresh", per_second=per_second)
    return text


def _rule_lines(flow: OpenFlow, context: OpenFlowContext, names: Mapping[str, str]) -> list[Line]:
    conditions = [*describe_match(flow.match, context), *map(": ".join, names.items())]
    actions = list(describe_actions(flow.actions, context))
    return [
        *section(tr("When"), [code_line(flow.match, "openflow"), *points(conditions, " ")]),
        *section(tr("Then"), [code_line(flow.actions, "openflow"), *points(actions, " ")]),
    ]
