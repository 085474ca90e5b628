"""The command ``when``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, ClassVar

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.change_entries import ChangeEntry, change_entry, log_findings
from ko_tui.backend.commands.query import (
    Frontend,
    Query,
    Result,
    connection_argument,
    option,
)
from ko_tui.backend.commands.when.connection_history import (
    ConnectionHistory,
    StateChange,
    connection_history,
)
from ko_tui.backend.commands.workloads import read_connection
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import utc_time


class StateEntry(Struct, frozen=True):
    """The outcome of a connection from a time on."""

    time: str | None  # in RFC 3339 form
    works: bool | None
    brief: bool  # it only interrupts a longer state
    text: str
    by: str  # the program that wrote the southbound database
    changes: Sequence[ChangeEntry]


class WhenResult(Result, frozen=True):
    """``ok`` is whether the connection works now. ``turns`` are its states, newest first."""

    since: str | None
    pod: str  # whose log was read
    turns: Sequence[StateEntry]
    history: ConnectionHistory
    now: float
    outcome: Outcome

    not_in_json: ClassVar = ("history", "now")


class When(Query[WhenResult], frozen=True):
    """Show when a connection started or stopped working, and which change caused it. The history comes from the OVN
    database logs, which usually cover the last few hours. Exit status 0: it works now; 1: it does not; 3:
    unknown."""

    words: Annotated[tuple[str, ...], connection_argument()]
    compare: Annotated[bool, option("also compare the traces before and after the last change")] = False
    request: TraceRequest | None = None  # in place of the words

    cluster_options = ("--namespace", "--large")

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> WhenResult:
        request = self.request or read_connection(cluster, self.words, frontend)
        with frontend.interruptible(tr("stopping")):
            history = connection_history(cluster, request, cancel=cancel)
        return WhenResult(
            since=utc_time(history.log.history.since),
            pod=history.log.pod,
            turns=[_state_entry(state) for state in history.states],
            history=history,
            now=cluster_now(cluster),
            outcome=history.outcome,
            ok=history.works,
            findings=[
                *history.present_problems,
                *_state_findings(history.states[0]),
                *log_findings(history.log),
            ],
        )


def _state_findings(state: StateChange) -> list[Finding]:
    if state.works:
        return []
    if state.works is None:
        return [Finding(Severity.UNKNOWN, "history.undecided", state.text)]
    return [Finding(Severity.CRITICAL, "history.failing", state.text, facts={"since": utc_time(state.time)})]


def _state_entry(state: StateChange) -> StateEntry:
    changes = [change_entry(change) for change in state.causes]
    return StateEntry(
        utc_time(state.time), state.works, bool(state.brief), state.text, state.comment, changes
    )
