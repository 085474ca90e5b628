"""The packet of a trace before it is traced, with the reason for each field."""

from collections.abc import Sequence

from ko_tui.errors import KoError
from ko_tui.render.lines import Line, padded, text_lines, warnings
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line, visible
lazy from ko_tui.backend.paths.trace.model import TracePlan

LABEL_CELLS = 12


def plan_lines(plan: TracePlan) -> list[Line]:
    """Return a packet that is ready to be traced."""
    return [[(tr("Packet to trace"), "head")], *packet_lines(plan)]


def packet_lines(plan: TracePlan) -> list[Line]:
    """Return the warnings of a plan, then each field of its packet with the reason for its value."""
    lines = warnings(plan.warnings, "")
    for reason in plan.reasons:
        label = padded(tr(reason.field), LABEL_CELLS - 1)
        lines.append(
            [
                (f"{label} ", "dim"),
                (f"{one_line(reason.value)}  ", "strong"),
                (visible(tr(reason.why)), "dim"),
            ]
        )
    return lines


def problem_lines(error: KoError) -> list[Line]:
    """Return why a packet cannot be traced, and what to do."""
    return warnings([error.what], "") + text_lines(error.next_step, tone="dim")


def waiting_lines(text: str) -> Sequence[Line]:
    """Return a text that stands in for the packet until there is one."""
    return [[(tr(text), "dim")]]
