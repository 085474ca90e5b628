"""One OpenFlow flow in detail."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from ko_tui.i18n import tr
from ko_tui.render.highlight import code_line, highlight
from ko_tui.render.lines import BLANK, Line, Piece, glyphs, section
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.ovn.output.dump_flows import OpenFlow


def openflow_lines(
    flow: OpenFlow,
    decoded: Mapping[str, Any] | None,
    table: str,
    logical: tuple[str, str] | None,
    per_second: float | None,
    *,
    asked: bool = True,
    row: str = "",
    named: Mapping[str, str] | None = None,
) -> list[Line]:
    """An OpenFlow: its table, the logical flow that it is made from, counters, fields and actions.

    Without ``asked`` it is not known yet whether a logical flow is behind it; ``row`` is the southbound row that it is
    made from when none is; ``named`` says what the value of a field stands for.
    """
    g = glyphs()
    lines: list[Line] = [
        [
            (tr("Table {table}", table=flow.table), "head"),
            (tr("  priority {priority}", priority=flow.priority), "dim"),
        ],
        [(visible(table), "")],
    ]
    cookie: Piece = (f"  {flow.cookie}", "dim")
    if logical is not None:
        made_from: list[Line] = [[(f" {one_line(logical[0])}", "name")], code_line(logical[1], "match")]
        lines += section(tr("Created from logical flow"), made_from, cookie)
    elif row:
        lines += section(tr("Created by ovn-controller from"), [[(f" {one_line(row)}", "name")]], cookie)
    elif flow.cookie.strip("0"):
        words = "is not looked up yet: L does it"
        if asked:
            words = "names no logical flow: it is ovn-controller's own"
        lines += [BLANK, [(tr("Its cookie {cookie} {words}.", cookie=flow.cookie, words=words), "dim")]]
    rate = (
        "" if per_second is None else tr("  {per_second:.1f}/s since the last refresh", per_second=per_second)
    )
    counted = (
        tr("no counters")
        if flow.packets is None
        else tr("{packets:,} packets, {bytes:,} bytes", packets=flow.packets, bytes=flow.bytes or 0)
    )
    age = "" if flow.duration is None else tr("  in {duration:,.0f} s", duration=flow.duration)
    lines += section(tr("Counters"), [[(f" {tr(counted)}{age}{rate}", "")]])
    if decoded is None:
        return [*lines, BLANK, [(tr("Not decoded:"), "warn")], code_line(flow.raw.strip(), "openflow")]
    from ko_tui.ovn.packet import split_actions

    fields: list[Line] = [
        [
            (f" {g.bullet} {one_line(name):<14} ", "name"),
            (one_line(value), ""),
            (f"  {one_line((named or {}).get(name, ''))}", "dim"),
        ]
        for name, value in decoded["match"].items()
        if name != "priority"
    ]
    actions: list[Line] = [
        [(f" {g.bullet} ", "dim"), *highlight(one_line(action), "openflow")]
        for action in split_actions(flow.actions)
    ]
    lines += section(tr("When"), fields or [[(f" {g.bullet} {tr('every packet')}", "")]])
    return [*lines, BLANK, [(tr("Then"), "head")], *actions]
