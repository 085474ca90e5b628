"""What changed in the network, a line for each object."""

from __future__ import annotations

import time
from collections.abc import Sequence
from itertools import groupby, zip_longest
from typing import TYPE_CHECKING

from ko_tui.catalog import text_for
from ko_tui.i18n import N_, join, plural, tr
from ko_tui.render.lines import BLANK, Line, Tone, text_lines
from ko_tui.render.what_if import comparison_lines
from ko_tui.util.escaping import one_line, utc_time

if TYPE_CHECKING:
    from ko_tui.backend.database_log.log import DatabaseLog
    from ko_tui.backend.history.connection_history import ConnectionHistory, StateChange
    from ko_tui.backend.reach.comparison import NetworkComparison
    from ko_tui.ovn.explain.changes import ChangeSet, ObjectChange

LONGEST = 120  # characters of a command
TONES: dict[bool | None, Tone] = {True: "good", False: "bad", None: "warn"}


def moment_text(at: float, now: float) -> str:
    """Return a time of the same day as 14:03:22, another with its date; "?" when unknown."""
    then = time.localtime(at)
    today = time.localtime(now)
    form = "%H:%M:%S" if then[:3] == today[:3] else "%Y-%m-%d %H:%M:%S"
    return time.strftime(form, then) if at else "?"


def change_line(change: ObjectChange, now: float) -> Line:
    """Return when an object changed, what is different, and by which commands."""
    by: Line = [
        (f"  [{shortened(one_line(each))}]", "warn" if change.commands else "dim") for each in change.by
    ]
    when = moment_text(change.time, now)
    thing = f"{change.object.kind} {change.object.path}".strip()
    text = one_line(tr(join("; ", change.parts)))
    number = f"#{change.number}  " if change.number else ""
    return [(f"{when}  {number}", "dim"), (one_line(thing), "name"), (f": {text}", ""), *by]


def detail_lines(change: ObjectChange, now: float) -> list[Line]:
    """Return a change in full."""
    head = change_line(change, now)[:2]
    return [head, *text_lines(*change.parts), *text_lines(*change.by, tone="dim"), BLANK]


def effect_lines(effect: NetworkComparison | None) -> list[Line]:
    """Return which connections a change broke or allowed."""
    return (
        comparison_lines(effect) if effect else text_lines(N_("Effect on connections: unknown."), tone="warn")
    )


def shortened(command: str) -> str:
    """Return a command, of a long one its begin: a script may make a whole network by one."""
    return command if len(command) <= LONGEST else f"{command[: LONGEST - 3]}..."


def changes_lines(
    found: ChangeSet, past: DatabaseLog, now: float, effects: Sequence[NetworkComparison | None] = ()
) -> list[Line]:
    """A line for each change and its effect, then what is not listed, and how far the history goes back."""
    lines = list[Line]()
    for change, effect in zip_longest(found.listed, effects):
        lines.append(change_line(change, now))
        lines += [[("  ", ""), *line] for line in effect_lines(effect) if line != BLANK] if effects else []
    if not lines:
        lines.append([(tr("No changes."), "good")])
    return [*lines, BLANK, *text_lines(*change_notes(found, past, now), tone="dim")]


def change_notes(found: ChangeSet, past: DatabaseLog, now: float) -> list[str]:
    """Return what is not listed, and where the history is from."""
    added = plural(found.pods_added, "{count:,} pod created", "{count:,} pods created")
    pods = tr("{added}, {removed:,} deleted.", added=added, removed=found.pods_removed)
    texts = [pods] if found.pods_added or found.pods_removed else []
    texts += [tr("MAC addresses learned: {count:,}.", count=found.learned)] * bool(found.learned)
    texts += [tr("Updates of counters and states: {count:,}.", count=found.quiet)] * bool(found.quiet)
    texts += [tr("Ports that changed node are not listed: try --all.")] * found.without_moves
    return texts + origin_notes(past, now)


def origin_notes(past: DatabaseLog, now: float) -> list[str]:
    """Return how far the history goes back, and whether its times are to be trusted."""
    text = N_("History since {time}, from the log of {pod}.") if past.pod else N_("History since {time}.")
    texts = [tr(text, time=moment_text(past.history.since, now), pod=past.pod)]
    text = N_("No history from {begin} to {end}: what changed then has the time {end}.")
    gaps = [gap for gap in past.history.gaps if gap[1] > past.history.since]
    texts += [tr(text, begin=moment_text(begin, now), end=moment_text(end, now)) for begin, end in gaps]
    if past.unverified:
        texts.append(tr("The history could not be compared with the database: it may be incomplete."))
    return texts + clock_notes(past)


def clock_notes(past: DatabaseLog) -> list[str]:
    """Return by how much the times of a history may be wrong; nothing where its clocks agree."""
    seconds = past.history.clock_error or abs(past.skew)
    return (
        [
            tr(
                "The clocks of the database servers differ or were set: times may be wrong by "
                "{seconds:.0f} s.",
                seconds=seconds,
            )
        ]
        if seconds
        else []
    )


def state_change_lines(turn: StateChange, now: float) -> list[Line]:
    """Return the verdict on a connection from a time on, and the change that led to it."""
    when = moment_text(turn.time, now)
    brief = tr("At {time}, for {seconds:.1f} s: {text}", time=when, seconds=turn.brief, text=turn.text)
    lines = text_lines(brief if turn.brief else turn.text, tone=TONES[turn.works], indent="  ")
    lines += [[("  ", ""), *change_line(change, now)] for change in turn.causes]
    if turn.comment and not turn.causes:
        by = tr("by {program}", program=shortened(one_line(turn.comment)))
        lines.append([(f"  {when}  {by}", "dim")])
    return lines


def connection_history_lines(found: ConnectionHistory, now: float) -> list[Line]:
    """Since when a connection works or not, then each time at which that changed, newest first."""
    lines = list[Line]()
    rest = [*found.turns]
    until = 0.0
    for works, lasting in groupby((turn for turn in found.turns if not turn.brief), lambda turn: turn.works):
        *_, first = lasting
        form = "until" if lines else "before" if first.time == found.past.history.since else "since"
        text = text_for(f"changes.turn.{TONES[works]}.{form}", time=moment_text(until or first.time, now))
        lines += text_lines(text, tone="" if lines else "strong")
        count = rest.index(first) + 1
        until = first.time
        lines += [line for turn in rest[:count] for line in state_change_lines(turn, now)]
        del rest[:count]
    if len(found.turns) == 1:
        lines += text_lines(
            tr(
                "OVN has treated this connection alike all the time. A node, the physical network or the "
                "pod itself may have changed: that is not in OVN's databases."
            )
        )
    return [*lines, BLANK, *text_lines(*origin_notes(found.past, now), tone="dim")]


def fate_json(found: ConnectionHistory) -> dict[str, object]:
    """Return the same as JSON."""
    return {
        "since": utc_time(found.past.history.since),
        "pod": found.past.pod,
        "turns": [
            {
                "time": utc_time(turn.time),
                "works": turn.works,
                "brief": bool(turn.brief),
                "text": turn.text,
                "by": turn.comment,
                "changes": [change_json(change) for change in turn.causes],
            }
            for turn in found.turns
        ],
    }


def change_json(change: ObjectChange) -> dict[str, object]:
    return {
        "time": utc_time(change.time),
        "number": change.number,
        "kind": change.object.kind,
        "namespace": change.object.namespace,
        "name": change.object.name,
        "text": [str(part) for part in change.parts],
        "commands": change.commands,
        "writer": change.writer,
    }


def changes_json(
    found: ChangeSet, past: DatabaseLog, effects: Sequence[NetworkComparison | None]
) -> dict[str, object]:
    """Return the changes as JSON."""
    from ko_tui.backend.query import to_json

    return {
        "since": utc_time(past.history.since),
        "pod": past.pod,
        "pods_created": found.pods_added,
        "pods_deleted": found.pods_removed,
        "changes": [
            change_json(change) | ({"effect": effect and to_json(effect)} if effects else {})
            for change, effect in zip_longest(found.listed, effects)
        ],
    }
