"""Since when a connection works or not."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.paths.debugger.fork import compare_connections
from ko_tui.render.database_log import change_line, moment_text, origin_notes, shortened
from ko_tui.render.lines import BLANK, Line, Tone, text_lines
from ko_tui.render.outcome import outcome_piece
from ko_tui.render.trace.fork import comparison_lines
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.commands.when.connection_history import ConnectionHistory, StateChange
    from ko_tui.backend.commands.when.query import When, WhenResult
    from ko_tui.render.page import Page

# By StateChange.works:
TONES: dict[bool | None, Tone] = {True: "accent", False: "bad", None: "warn"}


def render_when(result: WhenResult, query: When, page: Page) -> list[Line]:
    """Return the output of the command ``when``."""
    lines = connection_history_lines(result.history, result.now)
    if result.history.states[0].works is False:
        command = page.options.command_line("fix", *query.words)
        lines += text_lines(tr("Find a repair: {command}", command=command))
    return lines + _comparison_lines(result.history, result.now, page.width) if query.compare else lines


def connection_history_lines(history: ConnectionHistory, now: float) -> list[Line]:
    """Return the periods in which a connection worked or not, newest first, each with its states."""
    lines: list[Line] = []
    end = 0.0
    for period in _periods(history.states):
        oldest = period[-1]
        template = N_("{outcome} since {time}.")
        if lines:
            template = N_("{outcome} until {time}.")
        elif oldest.time == history.log.history.since:
            template = N_("{outcome} since before {time}.")
        outcome = next(state.outcome for state in period if not state.brief)
        time = moment_text(end or oldest.time, now)
        lines.append([outcome_piece(outcome, tr(template, outcome=outcome.label, time=time))])
        for state in period:
            lines += state_change_lines(state, now)
        end = oldest.time
    is_new_service = any(cause.object.kind == "Service" for cause in history.states[0].causes)
    if len(history.states) == 1 and (history.states[0].works is False or is_new_service):
        lines += text_lines(tr("OVN's handling of this connection has not changed since then."))
    elif len(history.states) == 1 and history.works is not False:
        lines += text_lines(
            tr(
                "OVN's handling of this connection has not changed. A node, the physical network or the pod"
                " itself may have changed; OVN's databases do not record that."
            )
        )
    notes = text_lines(*origin_notes(history.log, now), tone="dim")
    return [*_present_problem_lines(history), *lines, BLANK, *notes]


def _present_problem_lines(history: ConnectionHistory) -> list[Line]:
    """Return the problem of a pod or node that the databases do not record; no lines without one."""
    fault = next((finding for finding in history.present_problems if finding.verdict), None)
    if fault is None:
        return []
    is_broken = history.works is False
    headline = history.outcome.headline(
        tr("A pod or node has a problem. Its start time is unknown.")
        if is_broken
        else tr("The result depends on more than OVN's databases.")
    )
    return [
        [outcome_piece(history.outcome, headline)],
        *text_lines(fault.title, tone="bad" if is_broken else "warn", indent="  "),
        *text_lines(fault.next_step, indent="  "),
        BLANK,
        *text_lines(tr("In OVN:")),
    ]


def state_change_lines(state: StateChange, now: float) -> list[Line]:
    """Return the verdict of one state, and the change that led to it."""
    time = moment_text(state.time, now)
    text = state.text
    if state.brief:
        text = tr("At {time}, for {seconds:.1f} s: {text}", time=time, seconds=state.brief, text=text)
    lines = text_lines(text, tone=TONES[state.works], indent="  ")
    lines += [[("  ", ""), *change_line(change, now)] for change in state.causes]
    if state.comment and not any(change.number for change in state.causes):
        author = tr("Southbound database changed by {program}", program=shortened(one_line(state.comment)))
        lines.append([(f"  {time}  {author}", "dim")])
    return lines


def _periods(states: Sequence[StateChange]) -> list[list[StateChange]]:
    """Group the states, newest first, into periods with the same outcome. A brief state does not end a period."""
    periods: list[list[StateChange]] = []
    brief: list[StateChange] = []
    for state in states:
        if state.brief:
            brief.append(state)
            continue
        if not periods or periods[-1][-1].works != state.works:
            periods.append([])
        periods[-1] += [*brief, state]
        brief = []
    return periods


def _comparison_lines(history: ConnectionHistory, now: float, width: int) -> list[Line]:
    """Return the traces before and after the last lasting change, side by side."""
    lasting = [state for state in history.states if not state.brief]
    if len(lasting) < 2:
        return []
    new, old = lasting[:2]
    if new.result is None or old.result is None:
        return []
    return [
        BLANK,
        *comparison_lines(
            compare_connections(old.result, new.result),
            (moment_text(old.time, now), moment_text(new.time, now)),
            width,
            (old.result, new.result),
        ),
    ]
