"""The guide that leads a new user through the four faults of the demo cluster."""

from __future__ import annotations

import time
from typing import Literal

from ko_tui.i18n import N_
from ko_tui.screens.worker import WorkerScreen

GuideStep = Literal["pods", "builder", "result", "status", "changes"]
FIRST_POD = "default/server"  # the source of the first fault, where the cursor starts
SECOND_TRACE = "trace default/web-0 svc/kube-system/kube-dns udp 53"
_STARTED_AT = int(time.time())
_HINTS: dict[GuideStep, str] = {
    "pods": N_("Fault 1 of 4: default/server cannot connect to prod/api:80. Press t."),
    "builder": N_("Fault 1 of 4: trace default/server to prod/api, port 80, TCP."),
    "status": N_("Fault 4 of 4: svc/default/empty worked yesterday. Press 6 to see what changed."),
    "changes": N_("Enter shows the effect. Try next: :map, :what-if. Your own cluster: ko-tui"),
}
_HINTS_AFTER_TRACE = {  # by the start of the traced destination
    "prod/api": N_("Fault 2 of 4: default/web-0 cannot resolve names. To trace: press : Up Enter"),
    "svc/kube-system/kube-dns": N_("Fault 3 of 4: vpc2/tenant-b has no network. Press 1 for Status."),
}


def show_guide(screen: WorkerScreen, step: GuideStep, destination: str = "") -> None:
    """Show the next hint, in the demo only. ``destination`` is that of the trace that was just shown."""
    destination = destination or screen.ko.guided_to
    if _is_demo(screen) and (hint := _hint(step, destination)):
        screen.notices.show(hint, "accent")
        screen.ko.guided_to = destination


def suggested_commands(screen: WorkerScreen) -> list[str]:
    """Return the lines that the demo adds to the command history.

    The trace of the second fault is offered before any command is typed, and when the guide reaches that fault.
    """
    if not _is_demo(screen):
        return []
    typed = {entry["line"] for entry in screen.ko.command_history.entries() if entry["at"] >= _STARTED_AT}
    is_next = not typed or screen.ko.guided_to.startswith("prod/api")
    return [SECOND_TRACE] if is_next and SECOND_TRACE not in typed else []


def _hint(step: GuideStep, destination: str) -> str:
    next_fault = next((hint for name, hint in _HINTS_AFTER_TRACE.items() if destination.startswith(name)), "")
    if next_fault and step in ("pods", "builder"):
        return next_fault
    return _HINTS.get(step, next_fault)


def _is_demo(screen: WorkerScreen) -> bool:
    return screen.session is not None and screen.session.options.demo
