"""Explain a whole log: its messages by weight, and what follows from their order."""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.ovn.explain.logs.messages import (
    MAX_LINKS,
    MAX_STREAKS,
    LogMessage,
    group_messages,
    parse_messages,
)
from ko_tui.ovn.explain.logs.other_lines import OtherLines
from ko_tui.ovn.explain.logs.waits import StartupWaits
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.explain.wording import first_names
from ko_tui.texts.i18n import join, tr

_CLOCK_LENGTH = len("00:00:00")


def explain_log(text: str | Iterable[str]) -> ExplainedState:
    """Explain a log, given whole or in parts of whole lines. Unknown informational lines are only counted."""
    others = OtherLines()
    state = explain_messages(parse_messages([text] if isinstance(text, str) else text, others))
    problems = [*state.problems, *others.problems(), *others.failures()]
    notes = [*others.facts(), *([] if problems else others.topics()), *others.notes()]
    if problems and not state.problems and not state.rows:
        return replace(state, summary=problems[0], problems=problems[1:], rows=notes)
    verdict = (
        []
        if problems
        else [
            tr(
                "These lines show no known failure. Look for errors before and after them, or run: ko-tui status"
            )
        ]
    )
    return replace(state, problems=problems, rows=[*verdict, *state.rows, *notes])


def explain_messages(messages: Iterable[LogMessage]) -> ExplainedState:
    """Explain the messages of one log."""
    port_events: dict[str, str] = {}
    waits = StartupWaits()
    groups = group_messages(_record_events(_joined_failures(messages), port_events, waits))
    first, last = _time_span(groups)
    is_one_day = first[:-_CLOCK_LENGTH] == last[:-_CLOCK_LENGTH]
    problems = []
    critical = []
    rows = []
    for group in groups:
        if waits.has_ended(group.key, len(group.objects)):
            rows.append(tr("Resolved later, if all lines are from one pod: {text}", text=group.cause))
        elif group.weight != "info":
            problems.append(_entry(group, with_date=not is_one_day))
            if group.weight == "bad":
                critical.append(problems[-1])
        elif group.key:
            rows.append(_entry(group, with_date=not is_one_day))
        else:
            rows.append(
                tr(
                    "Other informational lines: {count}. The last: {line}",
                    count=group.count,
                    line=group.text[:80],
                )
            )
    problems += _implied_problems(groups, port_events)
    return ExplainedState(_summary(groups, first, last), problems, rows, kind="log", critical=tuple(critical))


def _joined_failures(messages: Iterable[LogMessage]) -> Iterator[LogMessage]:
    """Yield a failed command as one message, with its output and the errors of its callers in the same second."""
    head: LogMessage | None = None
    for message in messages:
        if head and message.is_general and message.weight != "info" and message.last in ("", head.last):
            cause = message.text.rpartition(": ")[2]
            head.later = (
                *(text for text in head.later[-MAX_LINKS:] if not text.endswith(cause)),
                message.text,
            )
            head.joined += 1
            head.is_fatal |= message.is_fatal
            continue
        if head:
            yield head
        head = message if message.key == "command_failed" and message.last else None
        if head is None:
            yield message
    if head:
        yield head


def _implied_problems(groups: Sequence[LogMessage], port_events: dict[str, str]) -> Iterator[str]:
    """Yield the problems that follow from lines which are harmless by themselves."""
    keys = {group.key for group in groups}
    if "slow_details" in keys and "slow" not in keys:
        yield tr(
            "The process stalled for a second or more, which can make clients disconnect. The duration is in "
            "an earlier line: 'Unreasonably long poll interval'. Check its CPU limit and disk."
        )
    if released := [port for port, event in reversed(port_events.items()) if event == "released"]:
        yield (
            tr(
                "Released and not bound again: {ports}. Normal for a deleted or migrated pod. A pod "
                "that still runs here has no network: its interface was removed, or another one had "
                "the same iface-id.",
                ports=first_names(released),
            )
        )


def _record_events(
    messages: Iterable[LogMessage], events: dict[str, str], waits: StartupWaits
) -> Iterator[LogMessage]:
    """Yield the messages, update ``waits``, and record whether each port was last claimed or released.

    A message after which the program exits becomes critical.
    """
    for message in messages:
        if message.is_fatal:
            message.weight = "bad"
        waits.read(message.key, message.text)
        if message.key in ("claimed", "released"):
            events[message.values["port"]] = message.key
            if len(events) > MAX_STREAKS:
                del events[next(iter(events))]
        yield message


def _time_span(groups: Sequence[LogMessage]) -> tuple[str, str]:
    times = [time for group in groups for time in (group.first, group.last) if time]
    return min(times, default=""), max(times, default="")


def _summary(groups: Sequence[LogMessage], first: str, last: str) -> str:
    count = sum(group.count + group.joined for group in groups)
    if first:
        return tr(
            "Log lines: {count}, from {first} to {last}; message types: {kinds}.",
            count=count,
            first=first,
            last=last,
            kinds=len(groups),
        )
    return tr("Log lines: {count}; message types: {kinds}.", count=count, kinds=len(groups))


def _entry(group: LogMessage, *, with_date: bool) -> str:
    times = [time if with_date else time[-_CLOCK_LENGTH:] for time in (group.first, group.last)]
    where = f"{'-'.join(dict.fromkeys(times))} {group.module}".strip()
    text = join("\n", group.explained())
    if not where:
        return tr("{count}x {text}", count=group.count, text=text)
    return tr("{count}x {where}, {text}", count=group.count, where=where, text=text)
