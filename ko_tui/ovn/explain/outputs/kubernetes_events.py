"""Explain Kubernetes events. An event that has a cause comes before those that only show its effect."""

from collections import defaultdict
from collections.abc import Sequence

from ko_tui.ovn.explain.logs.messages import LogMessage, quoted_message
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.wording import first_names
from ko_tui.ovn.output.kubectl import PrintedEvent, parse_events
from ko_tui.texts.i18n import join, tr

_EFFECTS = ("no_address", "no_route", "probe_failed", "back_off", "sandbox_changed")
_DISRUPTIONS = ("SandboxChanged",)  # their type is Normal


def explain_events(output: ToolOutput) -> ExplainedState | None:
    """Explain the warnings and disruptions, grouped by reason and meaning. Return None if there is no event."""
    events = parse_events(output.text)
    if not events:
        return None
    warnings = [event for event in events if event.is_warning]
    scheduled = {event.object for event in events if event.reason == "Scheduled"}
    groups = defaultdict(list)
    messages = {}
    rows = {}
    for event in (event for event in events if event.is_warning or event.reason in _DISRUPTIONS):
        if event.reason == "FailedScheduling" and event.object in scheduled:
            rows[tr("FailedScheduling is resolved where a Scheduled event follows.")] = True
            continue
        message = quoted_message(event.message)
        groups[event.reason, message.group_key].append(event)
        messages[event.reason, message.group_key] = message
    if not groups:
        reasons = list(dict.fromkeys(event.reason for event in events))
        rows[tr("Reasons: {reasons}", reasons=reasons)] = True
    order = sorted(groups, key=lambda key: _rank(messages[key]))
    summary = tr("Events: {count}; warnings: {warnings}.", count=len(events), warnings=len(warnings))
    problems = {key: _problem(groups[key], messages[key]) for key in order}
    critical = tuple(problems[key] for key in order if messages[key].weight == "bad")
    return ExplainedState(summary, list(problems.values()), list(rows), critical=critical)


def _rank(message: LogMessage) -> tuple[bool, int, bool]:
    effect = _EFFECTS.index(message.key) if message.key in _EFFECTS else -1
    return message.weight == "info", effect, message.weight != "bad"


def _problem(events: Sequence[PrintedEvent], message: LogMessage) -> str:
    objects = first_names(list(dict.fromkeys(event.object for event in events)))
    where = f"{events[0].reason} {objects}".strip()
    count = sum(event.count for event in events)
    return tr("{count}x {where}, {text}", count=count, where=where, text=join("\n", message.explained()))
