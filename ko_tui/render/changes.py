"""What changed in the network, one line for each object."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.render.database_log import change_line, moment_text, origin_notes
from ko_tui.render.lines import BLANK, Line, Piece, text_lines
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.changes.query import Changes, ChangesResult
lazy from ko_tui.backend.model.database_log.log import DatabaseLog
lazy from ko_tui.ovn.explain.changes.northbound import ChangeSet, ObjectChange
lazy from ko_tui.render.page import Page

TIME_CELLS = 8  # of a time without a date


def render_changes(result: ChangesResult, query: Changes, page: Page) -> list[Line]:
    """Return the output of the command ``changes``: each change, then the notes."""
    lines = [change_line(change, result.now) for change in result.change_set.listed]
    if not lines:
        lines.append([(tr("No changes."), "")])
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


def change_rows(changes: Sequence[ObjectChange], now: float) -> list[Line]:
    """Return a row for each change, without its commands. All have a date if one needs it."""
    has_dates = any(len(moment_text(change.time, now)) > TIME_CELLS for change in changes)
    return [_change_row(change, 0.0 if has_dates else now) for change in changes]


def _change_row(change: ObjectChange, now: float) -> Line:
    _, *description = change_line(replace(change, commands=[], writer=""), now)
    when = moment_text(change.time, now)
    short = when[5:-3] if len(when) > TIME_CELLS else when[:-3]  # without the year and the seconds
    author: Piece = (f"  {tr('by nbctl')}", "warn") if change.commands else ("", "")
    writer: Piece = (f"  {one_line(change.writer)}" if change.writer and not change.commands else "", "dim")
    return [(f"{short}  ", "dim"), *description, writer, author]
