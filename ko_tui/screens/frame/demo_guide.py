"""The guide that follows the first problem of the demo cluster through Status, Pods, Trace and Flows."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from ko_tui.texts.i18n import N_, tr

if TYPE_CHECKING:
    from ko_tui.screens.frame.worker import WorkerScreen

FIRST_POD = "vpc2/tenant-b"  # it has that problem, and the cursor of Pods starts on it
GUIDED_SWITCH = "vpc2-net"
GUIDED_REGISTER = "reg0[15]"

Step = Literal["status", "pods", "form", "trace", "rivals", "register", "flows"]
_HINTS: dict[Step, str] = {
    "status": N_("Follow the first problem. Press 2 to see its pod."),
    "pods": N_("On vpc2/tenant-b, press Enter for details, then T to trace to it."),
    "form": N_("Type tenant-a as the sender, and press Enter twice."),
    "trace": N_("It fails at the last stage. Press w to see its rules."),
    "rivals": N_("The drop rule reads reg0[15]. To follow it, press Esc, ↑, →."),
    "register": N_("Port security set it to 0. Press P to see that table in Flows."),
    "flows": N_("No flow drops it, so the port is the cause. Press 1 for the fix."),
}
_TRACE_STEP = list(_HINTS).index("trace") + 1


def show_hint(screen: WorkerScreen, step: Step, subject: str = FIRST_POD) -> None:
    """Show the hint of a step in the demo, unless the guide is past it, or the screen's ``subject`` is another pod.

    The steps that follow the trace need that trace. After the last one, Status suggests what to try next.
    """
    has_hints = screen.ko.settings.demo_hints and not screen.ko.dashboard  # that refuses their keys
    if not (has_hints and screen.session and screen.session.options.demo and subject == FIRST_POD):
        return
    number = list(_HINTS).index(step) + 1
    reached = screen.ko.demo_step
    if reached <= number and (number <= _TRACE_STEP or reached >= _TRACE_STEP):
        screen.ko.demo_step = number
        text = tr("Tour {number}/{count}: {hint}", number=number, count=len(_HINTS), hint=tr(_HINTS[step]))
        screen.notices.show(text, "accent")
    elif reached == len(_HINTS) and step == "status":
        screen.notices.show(tr("End of the tour. Try next: :trace server prod/api tcp 80"), "accent")
