"""Notes on killed runs, from the journals on this machine. No cluster is contacted."""

from ko_tui.backend.commands.temporary.journal import read_journals
from ko_tui.backend.model.facts.restore_journal import unfinished_restores
from ko_tui.backend.model.facts.restore_progress import next_steps
from ko_tui.cli.messages import note
from ko_tui.texts.i18n import tr

_REPORT_OBJECTS = frozenset({"cleanup", "diagnose"})
_REPORT_RESTORES = frozenset({"nb", "status"})


def note_leftovers(command: str = "") -> None:
    """Print what killed runs have left, except what ``command`` reports itself."""
    if command not in _REPORT_OBJECTS:
        _note_objects()
    if command not in _REPORT_RESTORES:
        _note_restores()


def _note_objects() -> None:
    for journal in read_journals()[0]:
        note(
            tr(
                "{operation} (started {started}) was killed and left objects in {context}, namespace "
                "{namespace}: {names}.\n  Remove them: ko-tui --context {target} --allow-write cleanup",
                operation=journal.operation,
                started=journal.started,
                context=journal.context,
                namespace=journal.namespace,
                names=", ".join(key.name for key in journal.objects),
                target=journal.context,
            )
        )


def _note_restores() -> None:
    for journal in unfinished_restores():
        note(
            tr(
                "the restore of {context}, started {time}, stopped at {following!r}.\n  {journal}",
                context=journal.context,
                time=journal.events[0].time,
                following=journal.following,
                journal=next_steps(journal),
            )
        )
