"""``ko-tui cleanup``: what killed runs of ko-tui have left in the cluster, and its removal."""

from __future__ import annotations

import argparse
import json
import shlex
import sys
from typing import TYPE_CHECKING

from ko_tui.cli.messages import confirm, note
from ko_tui.cli.options import opened
from ko_tui.i18n import N_, tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.session import Session

SUMMARY = """List what interrupted runs of ko-tui have left in the cluster. With --allow-write it is removed, after you
confirm. Exit status 1: leftovers remain; 3: not all nodes could be read."""
TARGET = "cleanup"
OPTIONS = {"--json": "", "--busy": "also objects that ko-tui on another machine may be using"}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.temporary.journal import describe_settings
    from ko_tui.backend.operations.temporary.leftovers import find_leftovers, remove_leftovers

    with opened(args) as session:
        unread: list[str] = []
        found = find_leftovers(session, unread=unread)
        for problem in sorted(unread):
            note(tr("not read: {problem}", problem=problem))
        if args.json:
            print(json.dumps([leftover.to_json() for leftover in found], indent=2))
        elif found:
            print("\n".join(visible(str(leftover)) for leftover in found))
        chosen = [leftover for leftover in found if args.busy or not leftover.busy]
        if not found:
            note(N_("leftovers unknown") if unread else N_("no leftovers in the cluster"))
            return 3 if unread else 0
        if not chosen:
            note("another machine may be using them; --busy removes them all the same")
            return 1
        if session.options.mode != "allow-write":
            note(N_("read-only mode: to remove it, run ko-tui --allow-write cleanup"))
            return 1
        things = [str(thing) for leftover in chosen for thing in leftover.objects]
        effect = [f"Delete {', '.join(things)}."] if things else []
        effect += [f"Restore {describe_settings(each.settings)}." for each in chosen if each.settings]
        confirm("\n  ".join(effect), target=TARGET, given=args.yes)
        left = remove_leftovers(session, chosen, on_text=note)
    for problem in left:
        note(tr("left in the cluster: {problem}", problem=problem))
    if not left:
        note(N_("removed, as far as the nodes could be read") if unread else "removed")
    return 3 if left or unread else 0


# -- What every command reports of it at its start --


OWN = frozenset({"cleanup", "perf", "diagnose"})  # these look into the cluster too
OWN_RESTORE = frozenset({"nb", "status"})  # these tell of a restore themselves
WORD = "remove"


def tell(word: str) -> None:
    """Say on standard error what the journals of this machine know; asks no cluster, and never fails."""
    if word not in OWN:
        _tell_created()
    if word not in OWN_RESTORE:
        _tell_restores()


def _tell_restores() -> None:
    from ko_tui.backend.operations.restore.journal import unfinished_restores
    from ko_tui.backend.operations.restore.progress import next_steps

    for journal in unfinished_restores():
        begun = journal.events[0].time
        steps = next_steps(journal)
        note(
            tr(
                "the restore of {context}, begun {time}, stopped at {following!r}.\n  {journal}",
                context=journal.context,
                time=begun,
                following=journal.following,
                journal=steps,
            )
        )


def _tell_created() -> None:
    from ko_tui.backend.operations.temporary.journal import describe_settings, read_journals

    for journal in read_journals()[0]:
        names = ", ".join(thing.name for thing in journal.objects) or describe_settings(journal.settings)
        note(
            f"{journal.operation} of {journal.started} was killed before it removed what it had made in "
            f"{journal.context}, namespace {journal.namespace}: {names}.\n"
            f"  Remove them: ko-tui --context {shlex.quote(journal.context)} --allow-write cleanup"
        )


def offer(session: Session) -> None:
    """Say what this cluster still holds of killed runs; with --allow-write and a terminal, offer to remove it."""
    if not session.live:
        return
    from ko_tui.backend.operations.temporary.leftovers import find_leftovers, remove_leftovers
    from ko_tui.errors import KoError

    try:
        found = [leftover for leftover in find_leftovers(session) if not leftover.busy]
    except KoError:
        return  # the command itself will say what is wrong
    if not found:
        return
    for leftover in found:
        note(tr("left by a run that was killed: {leftover}", leftover=leftover))
    if session.options.mode != "allow-write":
        note(N_("read-only mode: to remove it, run ko-tui --allow-write cleanup"))
    elif not sys.stdin.isatty():
        note(N_("to remove it, run ko-tui --allow-write cleanup"))
    else:
        print(f"Type {WORD} to remove it first, or Enter to leave it: ", end="", file=sys.stderr, flush=True)
        if sys.stdin.readline().strip() == WORD:
            for problem in remove_leftovers(session, found, on_text=note):
                note(tr("left in the cluster: {problem}", problem=problem))
