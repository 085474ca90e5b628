"""Notifications about operations that were killed before they could clean up."""

from typing import Literal

from textual.app import App

from ko_tui.backend.commands.temporary.journal import read_journals
from ko_tui.backend.model.facts.restore_journal import unfinished_restores
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible

NOTIFICATION_SECONDS = 15.0


def notify_of_leftovers(app: App[int]) -> None:
    """Show a notification for each unfinished journal on this machine. No cluster is contacted."""
    for restore in unfinished_restores():
        text = tr(
            "The restore of {context}, started {time}, was interrupted at {following!r}. To resume or "
            "undo it: ko-tui --context {context} --allow-write nb restore --resume, or --abort. Press 1"
            " for details.",
            context=restore.context,
            time=restore.events[0].time,
            following=restore.following,
        )
        _notify(app, tr("Interrupted restore"), text, "error")
    for journal in read_journals()[0]:
        text = tr(
            "{operation} (started {started}) was killed and left {count} objects in {context}, "
            "namespace {namespace}. To remove them: ko-tui --context {context} --allow-write cleanup",
            operation=journal.operation,
            started=journal.started,
            count=len(journal.objects),
            context=journal.context,
            namespace=journal.namespace,
        )
        _notify(app, tr("Leftover objects"), text, "warning")


def _notify(app: App[int], title: str, text: str, severity: Literal["warning", "error"]) -> None:
    app.notify(visible(text), title=title, severity=severity, timeout=NOTIFICATION_SECONDS, markup=False)
