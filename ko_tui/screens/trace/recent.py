"""The history of traced packets, kept for each cluster."""

from collections.abc import Mapping
from typing import Any

from ko_tui.backend.access.recorded import RecordedConnection
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.trace.recorded import recorded_connections
from ko_tui.ovn.packet import split_port
from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import from_recorded
from ko_tui.widgets.bars import age_text
from ko_tui.widgets.choice_list import ChoiceItem
lazy from ko_tui.backend.paths.trace.request import TraceRequest

MAX_LISTED = 100
LINE_WIDTH = 41  # cells that align most traces


def remember_trace(screen: WorkerScreen, request: TraceRequest, outcome: Outcome) -> None:
    """Add a trace to the history of the open cluster."""
    screen.ko.trace_history.add(request.line(), outcome=str(outcome), cluster=_cluster_name(screen))


def recent_traces(screen: WorkerScreen) -> list[ChoiceItem]:
    """Return the traces of the open cluster, the newest first."""
    cluster = _cluster_name(screen)
    newest_first = reversed(screen.ko.trace_history.entries())  # their times are only whole seconds
    entries = [entry for entry in newest_first if entry.get("cluster", cluster) == cluster]
    return [_choice(entry) for entry in entries[:MAX_LISTED]]


def recorded_traces(screen: WorkerScreen, matcher: EndpointMatcher) -> list[ChoiceItem]:
    """Return the connections that the open snapshot has recorded, those that failed first."""
    recorded = recorded_connections(screen.session) if screen.session else []
    return [_recorded_choice(connection, matcher) for connection in recorded[:MAX_LISTED]]


def _recorded_choice(connection: RecordedConnection, matcher: EndpointMatcher) -> ChoiceItem:
    line = connection.key.line()
    receiver = matcher.owner(split_port(connection.key.target)[0])
    name = receiver.display_key if receiver else ""
    state = tr("failed") if connection.has_failed else ""
    return ChoiceItem(
        line, line.ljust(LINE_WIDTH), f"{state:<6}  {name}", "bad" if state else "name", "trace"
    )


def _choice(entry: Mapping[str, Any]) -> ChoiceItem:
    line = str(entry["line"])
    label = next((outcome.label for outcome in Outcome if outcome == entry.get("outcome")), "")
    age = age_text(from_recorded(float(entry.get("at", 0))))
    summary = f"{label} {age}"
    return ChoiceItem(line, line.ljust(LINE_WIDTH), summary, "name", "trace")


def _cluster_name(screen: WorkerScreen) -> str:
    return screen.session.info.label if screen.session is not None else ""
