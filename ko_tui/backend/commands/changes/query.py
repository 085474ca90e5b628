"""The commands ``changes`` and ``when``."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated, ClassVar

from msgspec import UNSET, Struct, UnsetType
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import counted
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.changes.effect import change_effect
from ko_tui.backend.commands.query import (
    Frontend,
    Query,
    Result,
    Scope,
    argument,
    connection_argument,
    option,
)
from ko_tui.backend.commands.trace.workloads import read_connection
from ko_tui.backend.commands.when.connection_history import (
    ConnectionHistory,
    StateChange,
    connection_history,
)
from ko_tui.backend.model.database_log.changes import changes_since, in_namespace
from ko_tui.backend.model.database_log.log import DatabaseLog
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.lookup import NotTraceableError, find_endpoint
from ko_tui.backend.model.names.syntax import from_dns_name, parse_resource
from ko_tui.backend.model.state.clock import cluster_now
from ko_tui.backend.paths.reach.comparison import NetworkComparison
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.changes import ChangeSet, ObjectChange
from ko_tui.util.arguments import OUTPUT
from ko_tui.util.escaping import utc_time


class ChangeEntry(Struct, frozen=True):
    """The change of one object. ``effect`` is set only with ``--effects``, and None if it is not known."""

    time: str | None  # in RFC 3339 form
    number: int
    kind: str
    namespace: str
    name: str
    text: Sequence[str]  # one phrase for each difference
    commands: Sequence[str]  # of ovn-nbctl, if it was changed by hand
    writer: str
    maybe_uncommitted: bool  # it follows the last commit in a database file, and may never have taken effect
    effect: NetworkComparison | UnsetType | None = UNSET


class ChangesResult(Result, frozen=True):
    """``ok`` is True if nothing changed."""

    since: str | None
    pod: str  # whose log was read
    pods_created: int
    pods_deleted: int
    changes: Sequence[ChangeEntry]
    change_set: ChangeSet
    log: DatabaseLog
    now: float

    not_in_json: ClassVar = ("change_set", "log", "now")


class Changes(Query[ChangesResult], frozen=True):
    """List the changes to the network by Kubernetes object, newest first. Manual changes are shown with their
    ovn-nbctl command. The history comes from the OVN database logs, which usually cover the last few hours. Exit
    status 0: no changes; 1: some changes."""

    object: Annotated[
        str,
        argument(
            "a pod, or a part of an object's kind, namespace or name",
            metavar="OBJECT",
        ),
    ] = ""
    since: Annotated[
        str, option("only changes after this time: 2h, 14:00, or '2026-12-22 14:00'", metavar="TIME")
    ] = ""
    all: Annotated[
        bool,
        option(
            "also list each pod that was created or deleted, and each MAC address that was learned",
            group=OUTPUT,
        ),
    ] = False
    effects: Annotated[
        bool,
        option("also show which connections each change broke or allowed; takes a few seconds per change"),
    ] = False
    namespace: str | None = None  # in place of -n

    cluster_options = ("--namespace", "--large")

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ChangesResult:
        namespace = cluster.options.namespace if self.namespace is None else self.namespace
        with frontend.interruptible(tr("stopping")):
            changes, log = changes_since(cluster, self.since, self.object, everything=self.all, cancel=cancel)
            changes = replace(changes, listed=in_namespace(changes.listed, namespace))
            if self.object and not changes.listed:
                _check_name(cluster, self.object, frontend)
            if self.effects:
                entries = [
                    _change_entry(change, change_effect(cluster, change, cancel=cancel))
                    for change in counted(changes.listed, N_("Change {done:,} of {count:,}"))
                ]
            else:
                entries = [_change_entry(change) for change in changes.listed]
        return ChangesResult(
            since=utc_time(log.history.since),
            pod=log.pod,
            pods_created=changes.pods_added,
            pods_deleted=changes.pods_removed,
            changes=entries,
            change_set=changes,
            log=log,
            now=cluster_now(cluster),
            ok=not changes.listed,
            findings=[*_change_findings(changes), *_log_findings(log)],
        )


def _check_name(cluster: Cluster, text: str, frontend: Frontend) -> None:
    """Keep a mistyped name from passing as an object without changes. Raises UnknownNameError."""
    if parse_resource(from_dns_name(text), ""):
        with suppress(NotTraceableError):  # a headless Service exists too
            find_endpoint(cluster, text, cluster.default_namespace)
    else:
        frontend.note(tr("no change matches {name!r}. To list all changes, omit the name.", name=text))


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
    scope: Scope = "ovn"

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
            ok=history.works,
            findings=[
                *history.present_problems,
                *_state_findings(history.states[0]),
                *_log_findings(history.log),
            ],
        )


def _change_findings(changes: ChangeSet) -> list[Finding]:
    count = len(changes.listed)
    title = tr("Changes found: {count:,}", count=count)
    return [Finding(Severity.INFO, "history.changed", title, facts={"count": count})] if count else []


def _state_findings(state: StateChange) -> list[Finding]:
    if state.works:
        return []
    if state.works is None:
        return [Finding(Severity.UNKNOWN, "history.undecided", state.text)]
    return [Finding(Severity.CRITICAL, "history.failing", state.text, facts={"since": utc_time(state.time)})]


def _log_findings(log: DatabaseLog) -> list[Finding]:
    if not log.unverified:
        return []
    title = tr("The history could not be compared with the database: it may be incomplete.")
    return [Finding(Severity.UNKNOWN, "history.unverified", title, object=log.pod)]


def _change_entry(change: ObjectChange, effect: NetworkComparison | UnsetType | None = UNSET) -> ChangeEntry:
    return ChangeEntry(
        time=utc_time(change.time),
        number=change.number,
        kind=change.object.kind,
        namespace=change.object.namespace,
        name=change.object.name,
        text=change.parts,
        commands=change.commands,
        writer=change.writer,
        maybe_uncommitted=change.maybe_uncommitted,
        effect=effect,
    )


def _state_entry(state: StateChange) -> StateEntry:
    changes = [_change_entry(change) for change in state.causes]
    return StateEntry(
        utc_time(state.time), state.works, bool(state.brief), state.text, state.comment, changes
    )
