"""Times and single changes from the database logs, as other views show them too."""

import time

from ko_tui.render.lines import Line, Tone
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.model.database_log.log import DatabaseLog
lazy from ko_tui.ovn.explain.changes.northbound import ObjectChange

_MAX_COMMAND_LENGTH = 120


def moment_text(at: float, now: float) -> str:
    """Return a Unix time as ``14:03:22``, with the date unless it is that of ``now``; "?" for 0."""
    if not at:
        return "?"
    then = time.localtime(at)
    is_today = then[:3] == time.localtime(now)[:3]
    return time.strftime("%H:%M:%S" if is_today else "%Y-%m-%d %H:%M:%S", then)


def change_line(change: ObjectChange, now: float) -> Line:
    """Return when an object changed, what changed, and who changed it."""
    number = f"#{change.number}  " if change.number else ""
    author_tone: Tone = "warn" if change.commands else "dim"
    return [
        (f"{moment_text(change.time, now)}  {number}", "dim"),
        (one_line(f"{change.object.kind} {change.object.path}".strip()), "name"),
        (one_line(_predicate(change)), ""),
        *((f" ({caveat})", "warn") for caveat in change.caveats),
        *((f"  [{shortened(one_line(author))}]", author_tone) for author in change.by),
    ]


def _predicate(change: ObjectChange) -> str:
    """Return what follows the name of the object in the line of a change."""
    if not change.existence:
        return f": {join('; ', change.parts)}"
    event = tr("was created") if change.existence > 0 else tr("was deleted")
    return f" {join(': ', filter(None, (event, join('; ', change.parts[1:]))))}"


def shortened(command: str) -> str:
    """Return a command, cut off if it is long: one ovn-nbctl command can create a whole network."""
    return command if len(command) <= _MAX_COMMAND_LENGTH else f"{command[: _MAX_COMMAND_LENGTH - 3]}..."


def origin_notes(log: DatabaseLog, now: float) -> list[str]:
    """Return how far a log reaches back, followed by any reasons to doubt it."""
    since = moment_text(log.history.since, now)
    if log.pod:
        origin = tr("History since {time}, from the log of {pod}.", time=since, pod=log.pod)
    else:
        origin = tr("History since {time}.", time=since)
    return [origin, *log_caveats(log, now)]


def log_caveats(log: DatabaseLog, now: float) -> list[str]:
    """Return the reasons to doubt a log: gaps, a missing verification, and clock skew."""
    notes = []
    for begin, end in log.history.gaps:
        if end > log.history.since:
            notes.append(
                tr(
                    "No history from {begin} to {end}: changes in that period are dated {end}.",
                    begin=moment_text(begin, now),
                    end=moment_text(end, now),
                )
            )
    if log.unverified:
        notes.append(tr("The history could not be compared with the database: it may be incomplete."))
    return notes + clock_notes(log)


def clock_notes(log: DatabaseLog) -> list[str]:
    """Return by how much the times in a log may be wrong; nothing if the clocks agree."""
    seconds = log.history.clock_error
    if not seconds:
        return []
    return [
        tr(
            "The clocks of the database servers differ or were adjusted: times may be off by {seconds:.0f} s.",
            seconds=seconds,
        )
    ]
