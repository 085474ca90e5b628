"""The state of a restore in words, with the commands that resume or undo it."""

import shlex

from ko_tui.backend.model.facts.restore_journal import PUT_BACK, RestoreJournal
from ko_tui.texts.i18n import tr


def restore_command(journal: RestoreJournal, option: str) -> str:
    """Return the command line for this restore with ``--resume`` or ``--abort``."""
    context = ["--context", journal.context] if journal.context else []
    return shlex.join(["ko-tui", *context, "--allow-write", "nb", "restore", option])


def next_steps(journal: RestoreJournal) -> str:
    """Return the state of an unfinished restore, and how to resume or undo it."""
    if journal.begun(PUT_BACK):
        return tr("Continue undoing with: {value}", value=restore_command(journal, "--abort"))
    if not journal.begun("stop"):
        return tr(
            "ovn-central and its databases are unchanged. Resume with: {resume} - or end the restore with: {undo}",
            resume=restore_command(journal, "--resume"),
            undo=restore_command(journal, "--abort"),
        )
    down = ""
    if "start" not in journal.done:
        is_certain = "stop" in journal.done and not journal.begun("start")
        down = tr("ovn-central is stopped. ") if is_certain else tr("ovn-central may be stopped. ")
    return tr(
        "{down}Resume with: {resume} - or undo with: {undo} - No files were deleted: see {kept} "
        "here and *.ko-{stamp} in /etc/ovn of the nodes.",
        down=down,
        resume=restore_command(journal, "--resume"),
        undo=restore_command(journal, "--abort"),
        kept=journal.kept,
        stamp=journal.stamp,
    )


def progress_text(journal: RestoreJournal) -> str:
    """Return the progress in words: ``done: reach, keep; it stopped at 'prepare'``."""
    last = journal.events[-1] if journal.events else None
    broken = (
        tr("; it stopped at {step!r}", step=last.step) if last is not None and last.what != "done" else ""
    )
    return tr("done: {done}{broken}", done=", ".join(journal.done) or tr("nothing yet"), broken=broken)
