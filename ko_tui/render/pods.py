"""Render the table of ``ko-tui pods``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.render.endpoint import state_piece
from ko_tui.render.lines import Line, table_lines
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.inventory.pods import EndpointRow, Pods, PodsResult
    from ko_tui.render.page import Page


def render_pods(result: PodsResult, query: Pods, page: Page) -> list[Line]:
    """Return a row for each endpoint or group, in the tone of its state."""
    if (query.selector or query.field_selector) and not (result.pods or result.groups or query.problems):
        return []
    if query.output_format == "name":
        return [[(visible(row.key), "")] for row in result.pods]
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
    states = [state_piece(row.state) for row in result.pods or result.groups]
    rows = [[*row, text] for row, (text, _) in zip(cells, states, strict=True)]
    lines = table_lines([*headings, tr("NETWORK")], rows, tones=(tone for _, tone in states))
    return lines[1:] if query.no_headers else lines


def _name(row: EndpointRow) -> str:
    return row.name if row.namespace else f"node/{row.name}"
