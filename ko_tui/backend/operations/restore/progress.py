"""x"""

from __future__ import annotations

import shlex

from ko_tui.backend.operations.restore.journal import PUT_BACK, RestoreJournal
from ko_tui.i18n import tr


def restore_command(journal: RestoreJournal, option: str) -> str:
    """Return the command line that continues this restore."""
    context = tr(" --context {context}", context=shlex.quote(journal.context)) if journal.context else ""
    return tr("ko-tui --allow-write{context} nb restore {option}", context=context, option=option)


def next_steps(journal: RestoreJournal) -> str:
    """Return the state of the restore and how to resume or undo it."""
    if journal.begun(PUT_BACK):
        return tr("Continue undoing with: {value}", value=restore_command(journal, "--abort"))
    down = tr("ovn-central is stopped. ") if journal.begun("stop") and "start" not in journal.done else ""
    return tr(
        "{down}Resume with: {value} - or undo with: {value2} - No files were deleted: see {kept} "
        "here and *.ko-{stamp} in /etc/ovn of the nodes.",
        down=down,
        value=restore_command(journal, "--resume"),
        value2=restore_command(journal, "--abort"),
        kept=journal.kept,
        stamp=journal.stamp,
    )
