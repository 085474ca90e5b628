"""The guide that follows a connection that a policy blocks in the demo cluster, from Status to step mode."""

from typing import Literal

from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.screens.frame.worker import WorkerScreen

FIRST_POD = "default/server"  # the cursor of Pods starts on it
GUIDED_DESTINATION = "prod/api-6b9f7"

Step = Literal["status", "pods", "form", "trace", "register", "rivals", "allowed", "step"]
_HINTS: dict[Step, str] = {
    "status": N_("A policy drops packets to prod/api. Press 2 to find the sender."),
    "pods": N_("default/server sends them. Press Enter, then run Trace from it."),
    "form": N_("Type prod/api, and press Enter twice."),
    "trace": N_("This stage sets reg8[17], the drop verdict. Press → to follow it."),
    "register": N_("Each stage that uses it is marked. Press w for the rules that lost."),
    "rivals": N_("The allow rule needs default/client. Press Enter to try it."),
    "allowed": N_("client has role=client, and server does not. Press d to step through."),
    "step": N_("Press ↓ for each stage, Tab and Enter for a name, 1 for Status."),
}
_TRACE_STEP = list(_HINTS).index("trace") + 1


def show_hint(screen: WorkerScreen, step: Step, *ends: str) -> None:
    """Show the hint of a step in the demo, unless the guide is past it, or the screen is about other ``ends``.

    The steps that follow the trace need that trace. After the last one, Status suggests what to try next.
    """
    has_hints = screen.ko.settings.demo_hints and not screen.ko.dashboard  # that refuses their keys
    if not (has_hints and screen.session and screen.session.options.demo):
        return
    source = "default/client" if step in ("allowed", "step") else FIRST_POD
    if ends != (source, GUIDED_DESTINATION)[: len(ends)]:
        return
    number = list(_HINTS).index(step) + 1
    reached = screen.ko.demo_step
    if reached <= number and (number <= _TRACE_STEP or reached >= _TRACE_STEP):
        screen.ko.demo_step = number
        text = tr("Tour {number}/{count}: {hint}", number=number, count=len(_HINTS), hint=tr(_HINTS[step]))
        screen.notices.show(text, "accent")
    elif reached >= len(_HINTS) - 1 and step == "status":
        screen.notices.show(tr("End of the tour. The demo has two faults: press Enter on one."), "accent")
