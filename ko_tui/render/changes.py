"""What changed in the network, one line for each object."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.render.database_log import change_line, origin_notes
from ko_tui.render.lines import BLANK, Line, text_lines
from ko_tui.texts.i18n import plural, tr

if TYPE_CHECKING:
    from ko_tui.backend.commands.changes.query import Changes, ChangesResult
    from ko_tui.backend.model.database_log.log import DatabaseLog
    from ko_tui.ovn.explain.changes.northbound import ChangeSet, ObjectChange
    from ko_tui.render.page import Page


def render_changes(result: ChangesResult, query: Changes, page: Page) -> list[Line]:
    """Return the output of the command ``changes``: each change, then the notes."""
    lines = [change_line(change, result.now) for change in result.change_set.listed]
    if not lines:
        lines.append([(tr("No changes."), "good")])
    return [*lines, BLANK, *text_lines(*change_notes(result.change_set, result.log, result.now), tone="dim")]


def detail_lines(change: ObjectChange, now: float) -> list[Line]:
    """Return a change in full."""
    time_and_object = change_line(change, now)[:2]
    return [
        time_and_object,
        *text_lines(*change.caveats, tone="warn"),
        *text_lines(*change.parts),
        *text_lines(*change.by, tone="dim"),
    ]


def change_notes(changes: ChangeSet, log: DatabaseLog, now: float) -> list[str]:
    """Return what is not listed, and where the history comes from."""
    notes = []
    if changes.pods_added or changes.pods_removed:
        added = plural(changes.pods_added, "{count:,} pod created", "{count:,} pods created")
        notes.append(tr("{added}, {removed:,} deleted.", added=added, removed=changes.pods_removed))
    if changes.learned:
        notes.append(tr("MAC addresses learned: {count:,}.", count=changes.learned))
    if changes.quiet:
        notes.append(tr("Counter and state updates: {count:,}.", count=changes.quiet))
    if changes.without_moves:
        notes.append(
            tr(
                "Port binding changes are not listed: the SB log was not read. "
                "You can read it even if it is large (--all)."
            )
        )
    return notes + origin_notes(log, now)
