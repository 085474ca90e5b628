"""Messages at the start: the guide of the demo, and what killed runs have left in a cluster."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Literal

from ko_tui.i18n import tr
from ko_tui.util.files import has_journal

if TYPE_CHECKING:
    from textual.app import App

    from ko_tui.screens.worker import WorkerScreen


Step = Literal["pods", "builder", "result", "status", "changes"]
STARTED = int(time.time())
FIRST = "default/server"  # whose packets the first fault stops: there the demo begins
SECOND = "trace default/web-0 svc/kube-system/kube-dns udp 53"  # the command line offers it on Up
_WORDS: dict[Step, str] = {
    "pods": tr("Fault 1 of 4: default/server cannot connect to prod/api:80. Press t."),
    "builder": tr("Fault 1 of 4: trace default/server to prod/api, port 80, TCP."),
    "status": tr("Fault 4 of 4: svc/default/empty worked yesterday. Press 6 to see what changed."),
    "changes": tr("Enter shows the effect. Try next: :map, :what-if. Your own cluster: ko-tui"),
}
_AFTER = {
    "prod/api": tr("Fault 2 of 4: default/web-0 cannot resolve names. To trace: press : Up Enter"),
    "svc/kube-system/kube-dns": tr("Fault 3 of 4: vpc2/tenant-b has no network. Press 1 for Status."),
}


def guide_words(step: Step, destination: str) -> str:
    """Return the next step towards the faults of the demo; after a result, towards the next one."""
    after = next((words for name, words in _AFTER.items() if destination.startswith(name)), "")
    return (after if step in ("pods", "builder") else "") or _WORDS.get(step, after)


def offered_lines(place: WorkerScreen) -> list[str]:
    """Return what the command line of the demo offers on the first Up: the second fault, until another command was
    typed, and where the guide has come to it, until it was typed itself."""
    if place.session is None or not place.session.options.demo:
        return []
    typed = {entry["line"] for entry in place.ko.command_history.entries() if entry["at"] >= STARTED}
    is_next = not typed or place.ko.guided_to.startswith("prod/api")
    return [SECOND] if is_next and SECOND not in typed else []


# -- What killed runs have left in a cluster, from the journals of this machine --


SECONDS = 15.0


def tell(app: App[int]) -> None:
    """Notify of what killed runs left in a cluster, from the journals of this machine.

    Queries no cluster, and imports nothing when there is no journal."""
    if not has_journal():
        return
    from ko_tui.backend.operations.restore.journal import unfinished_restores
    from ko_tui.backend.operations.temporary.journal import read_journals
    from ko_tui.util.escaping import visible

    def notify(title: str, words: str, severity: Literal["warning", "error"]) -> None:
        app.notify(visible(tr(words)), title=tr(title), severity=severity, timeout=SECONDS, markup=False)

    for restore in unfinished_restores():
        words = tr(
            "The restore of {context}, started {time}, was interrupted at {following!r}. To resume or "
            "undo it: operations restore nb and restore undo (need --allow-write). Details: Status.",
            context=restore.context,
            time=restore.events[0].time,
            following=restore.following,
        )
        notify(tr("Interrupted restore"), words, "error")
    for journal in read_journals()[0]:
        words = tr(
            "{operation} (started {started}) was killed and left {count} objects in {context}, "
            "namespace {namespace}. To remove them: operation cleanup (needs --allow-write).",
            operation=journal.operation,
            started=journal.started,
            count=len(journal.objects),
            context=journal.context,
            namespace=journal.namespace,
        )
        notify(tr("Leftover objects"), words, "warning")
