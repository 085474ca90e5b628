"""The guide that leads a new user through the five faults of the demo cluster."""

from __future__ import annotations

import time
from collections.abc import Collection
from typing import TYPE_CHECKING, Protocol

from ko_tui.texts.i18n import N_

if TYPE_CHECKING:  # the first paint does without the backend
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.paths.trace.model import TracePlan
    from ko_tui.screens.frame.app.state import AppState
    from ko_tui.screens.frame.notices import Notices

FIRST_POD = "default/server"  # the source of the first fault, where the cursor starts
_TRACES = {
    2: "trace default/web-0 svc/kube-system/kube-dns udp 53",
    5: "trace default/client default/host-agent tcp 9100",
}
_STARTED_AT = int(time.time())
_SUBJECTS = {
    1: (FIRST_POD, "prod/api"),
    2: ("default/web-0", "dns"),
    3: ("vpc2/tenant-b",),
    4: ("default/empty",),
    5: ("default/client", ":9100"),
}
"""A fault is found when a result is about all of these."""
_HINTS = {
    1: N_("Fault 1 of 5: default/server cannot connect to prod/api:80. Press 2, then t."),
    2: N_("Fault 2 of 5: default/web-0 cannot resolve names. Press [:] [Up] [Enter]."),
    3: N_("Fault 3 of 5: vpc2/tenant-b has no network. Press 1, then Enter."),
    4: N_("Fault 4 of 5: svc/default/empty worked yesterday. Press 1, then C for changes."),
    5: N_("Fault 5 of 5: client cannot reach host-agent:9100. Press [:] [Up] [Enter]."),
}
_BUILDER_HINT = N_("Fault 1 of 5: trace default/server to prod/api, port 80, TCP.")
_LAST_HINT = N_("All 5 faults found. Try next: :flows, :drops. Your own cluster: ko-tui")


class GuidedScreen(Protocol):
    """What the guide needs of a screen."""

    @property
    def ko(self) -> AppState: ...
    @property
    def session(self) -> Cluster | None: ...
    @property
    def notices(self) -> Notices: ...


def show_hint(screen: GuidedScreen, *, in_form: bool = False) -> None:
    """Hint at the first fault that is not found yet; in the demo only."""
    if _is_guided(screen) and (fault := _next_fault(screen.ko.demo_faults_seen)):
        screen.notices.show(_BUILDER_HINT if in_form and fault == 1 else _HINTS[fault], "accent")


def note_results(screen: GuidedScreen, subjects: Collection[str]) -> None:
    """Note the faults in the results on a screen, and hint at the next if one is new; in the demo only.

    ``subjects`` has a text for each result, with the names of what it is about.
    """
    if not _is_guided(screen):
        return
    seen = screen.ko.demo_faults_seen
    for fault, names in _SUBJECTS.items():
        if fault not in seen and any(all(name in text for name in names) for text in subjects):
            seen.add(fault)
            screen.notices.show(_HINTS.get(_next_fault(seen), _LAST_HINT), "accent")


def note_trace(screen: GuidedScreen, plan: TracePlan) -> None:
    """Note the fault that a trace shows."""
    note_results(screen, [f"{plan.source.key} {plan.destination.key} {plan.dialled}"])


def suggested_commands(screen: GuidedScreen) -> list[str]:
    """Return the lines that the demo adds to the command history.

    The trace of a fault is offered when the guide reaches it; that of the second also before any command is typed.
    """
    if not _is_guided(screen):
        return []
    typed = {entry["line"] for entry in screen.ko.command_history.entries() if entry["at"] >= _STARTED_AT}
    line = _TRACES.get(_next_fault(screen.ko.demo_faults_seen), "" if typed else _TRACES[2])
    return [line] if line and line not in typed else []


def _next_fault(seen: set[int]) -> int:
    """Return the number of the first fault that was not seen yet; 0 after all."""
    return min(_HINTS.keys() - seen, default=0)


def _is_guided(screen: GuidedScreen) -> bool:
    has_hints = screen.ko.settings.demo_hints and not screen.ko.dashboard  # that refuses their keys
    return has_hints and screen.session is not None and screen.session.options.demo
