"""The guide that leads a new user through the four faults of the demo cluster."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Literal

from ko_tui.i18n import N_
from ko_tui.screens.worker import WorkerScreen

if TYPE_CHECKING:  # the first paint does without the backend
    from ko_tui.backend.trace.model import TracePlan

GuideStep = Literal["pods", "builder", "result", "status", "changes"]
FIRST_POD = "default/server"  # the source of the first fault, where the cursor starts
SECOND_TRACE = "trace default/web-0 svc/kube-system/kube-dns udp 53"
_STARTED_AT = int(time.time())
_TRACED_FAULTS = {(FIRST_POD, "prod/api-6b9f7"): 1, ("default/web-0", "svc/kube-system/kube-dns"): 2}
_HINTS = {
    1: N_("Fault 1 of 4: default/server cannot connect to prod/api:80. Press t."),
    2: N_("Fault 2 of 4: default/web-0 cannot resolve names. To trace: press : Up Enter"),
    3: N_("Fault 3 of 4: vpc2/tenant-b has no network. Press 1 for Status."),
    4: N_("Fault 4 of 4: svc/default/empty worked yesterday. Press 6 to see what changed."),
}
_BUILDER_HINT = N_("Fault 1 of 4: trace default/server to prod/api, port 80, TCP.")
_LAST_HINT = N_("Enter shows the effect. Try next: :map, :what-if. Your own cluster: ko-tui")


def show_guide(screen: WorkerScreen, step: GuideStep, plan: TracePlan | None = None) -> None:
    """Note the fault that a screen shows, and hint at the next one; in the demo only. ``plan`` is the shown trace."""
    if not _is_demo(screen):
        return
    seen = screen.ko.demo_faults_seen
    if fault := _shown_fault(step, plan, _next_fault(seen)):
        seen.add(fault)
    elif step in ("result", "status"):
        return
    if hint := _hint(step, _next_fault(seen)):
        screen.notices.show(hint, "accent")


def suggested_commands(screen: WorkerScreen) -> list[str]:
    """Return the lines that the demo adds to the command history.

    The trace of the second fault is offered before any command is typed, and when the guide reaches that fault.
    """
    if not _is_demo(screen):
        return []
    typed = {entry["line"] for entry in screen.ko.command_history.entries() if entry["at"] >= _STARTED_AT}
    is_next = not typed or _next_fault(screen.ko.demo_faults_seen) == 2
    return [SECOND_TRACE] if is_next and SECOND_TRACE not in typed else []


def _next_fault(seen: set[int]) -> int:
    """Return the number of the first fault that was not seen yet; 0 after all."""
    return min(_HINTS.keys() - seen, default=0)


def _shown_fault(step: GuideStep, plan: TracePlan | None, next_fault: int) -> int:
    """Return the fault that a screen shows, or 0. Status and Changes count once the guide has led to them."""
    if plan is not None:
        return _TRACED_FAULTS.get((plan.source.key, plan.destination.key), 0)
    if step == "status" and next_fault >= 3:
        return 3
    return 4 if step == "changes" and next_fault == 4 else 0


def _hint(step: GuideStep, next_fault: int) -> str:
    if step == "changes":
        return _LAST_HINT
    return _BUILDER_HINT if step == "builder" and next_fault == 1 else _HINTS.get(next_fault, "")


def _is_demo(screen: WorkerScreen) -> bool:
    return screen.session is not None and screen.session.options.demo
