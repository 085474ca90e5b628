"""The facts of the rows of a path that are neither stages nor steps: its ends, switches and routers."""

from collections.abc import Sequence

from ko_tui.ovn.effects import Effect
from ko_tui.render.endpoint import endpoint_lines
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.trace.packet import layer_lines
from ko_tui.render.trace.stage_card import CardEntry, joined_rows
from ko_tui.render.trace.whole_path import point_lines
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.ovn.explain.trace.rail import RailRow


def end_at(path: WholePath, row: RailRow) -> Endpoint:
    """Return the endpoint of the row of a sender or receiver. A lost reply is meant for the client."""
    plan = path.result.plan
    return plan.client if row.kind == "sender" or row.stage >= len(path.request.stages) else plan.destination


def backend_at(path: WholePath, row: RailRow) -> str:
    """Return ``NAMESPACE/NAME`` of the pod that a row names in place of its Service; "" for any other row."""
    ending = path.request.ending
    name = ending.hops[-1].label if ending.hops and path.request.effect is Effect.PASSES else ending.target
    is_pod = name.count("/") == 1 and not name.startswith("node/")
    return name if is_pod and end_at(path, row).kind == "service" else ""


def landmark_facts(path: WholePath, row: RailRow, width: int) -> Sequence[Line]:
    """Return what is known about a row, in ``width`` cells."""
    if row.kind in ("sender", "receiver"):
        end = end_at(path, row)
        if backend_at(path, row):
            return [
                *text_lines(tr("An endpoint of Service {name}", name=end.title)),
                *_headers(path, row, width),
            ]
        return [*endpoint_lines(end, width), *_headers(path, row, width)]
    if row.kind == "point":
        return point_lines(path.result.counts)
    if row.kind != "pipeline":
        return []
    stage = path.stages[row.stage]
    entries = [
        CardEntry(tr("Node"), text_lines(stage.node)),
        CardEntry(tr("Headers"), layer_lines(stage)),
    ]
    return joined_rows(entries, width)


def _headers(path: WholePath, row: RailRow, width: int) -> Sequence[Line]:
    """Return the headers with which the packet leaves OVN for its receiver; none for a sender, or if it is lost."""
    if row.kind == "sender" or not path.stages or path.locate(row.stage)[0].effect is not Effect.PASSES:
        return []
    return joined_rows([CardEntry(tr("Receives"), layer_lines(path.stages[row.stage]))], width)
