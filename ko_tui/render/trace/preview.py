"""What would become of the packet in the trace form."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.rail import make_rail
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.trace.rail import rail_lines
from ko_tui.render.trace.verdict import return_path_piece, verdict_line

if TYPE_CHECKING:
    from ko_tui.backend.trace.model import TraceResult

NO_PREVIEW = tr("No preview: the flows are not loaded. Press Enter to trace.")
FLOWS_ALONE = tr("By the flows alone. Enter also checks nodes, other endpoints and the reply.")


def preview_lines(result: TraceResult | None, width: int, *, flows_alone: bool) -> list[Line]:
    """Return the verdict, its cause and the path, for ``width`` cells; without a result, that there is none."""
    if result is None:
        return text_lines(NO_PREVIEW, tone="dim")
    explained = result.whole
    back = result.return_path
    lines = [verdict_line(explained, back)]
    if back is not None and back.why:
        lines.append([return_path_piece(back)])
    lines += text_lines(*explained.cause.splitlines())
    lines += text_lines(FLOWS_ALONE if flows_alone else "", tone="dim")
    lines += rail_lines(make_rail(explained), width, Weight.MAJOR)
    return lines
