"""Refuse one kind of read in all pods, as an outdated policy, a broken path or an old snapshot does."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from itertools import filterfalse
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import (
    ApiUnavailableError,
    ForbiddenError,
    NotInProfileError,
    NotInSnapshotError,
)
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Frontend, Query
from ko_tui.backend.commands.status.passed import passed_checks
from ko_tui.backend.commands.status.query import Status, StatusResult
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.errors import KoError
from ko_tui.render.status.cluster_rows import signed_nodes
from ko_tui.render.status.summary import figures, headline_line
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example
from tests.support.saved import uncached

WAYS = ("refused", "failed", "unsaved")
_ONLY_DETAILS = re.compile("past drops$")  # a snapshot has the rates of drops from it, which decide nothing
_REASON = "The test withholds this."


class RefusedReads(Frontend):
    """Records the ``results`` of each kind of read, and withholds one kind."""

    def __init__(self, cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
        self.results: dict[str, set[object]] = defaultdict(set)
        self.notes: list[str] = []
        self._cluster = cluster
        self._withheld = ("", "")
        source = uncached(cluster)
        for method in ("get", "list", "exec", "logs", "database"):
            monkeypatch.setattr(source, method, partial(self._read, method, getattr(source, method)))

    def run(self, query: Query[Any], read: str = "", way: str = "") -> Any:
        """Return the result of a query without one kind of read; None if it ends with an error."""
        self._withheld = read, way
        self.results = defaultdict(set)
        self.notes = []
        self._cluster.cache.forget()
        try:
            return query.run(self._cluster, frontend=self)
        except KoError:
            return None
        finally:
            self._withheld = ("", "")

    def note(self, text: str) -> None:
        self.notes.append(text)

    def _read(self, method: str, read: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        name = _kind_of_read(method, *arguments)
        withheld, way = self._withheld
        if name == withheld:
            refusal = NotInProfileError if method == "exec" else ForbiddenError
            raise {"refused": refusal, "failed": ApiUnavailableError, "unsaved": NotInSnapshotError}[way](
                _REASON
            )
        result = read(*arguments, **options)
        self.results[name].add(id(result) if method == "database" else repr(result))
        return result


def _kind_of_read(method: str, target: Any, *rest: Any) -> str:
    if method == "exec":
        return re.sub(r"--net=\S+", "--net=POD", " ".join(rest[0]))
    if method == "logs":
        return f"logs of {target.container}"
    return f"database {target}" if method == "database" else target.plural


def _status_ticks(status: StatusResult, before: StatusResult, way: str) -> Iterator[str]:
    """Yield the outputs of a status that do not show that it lacks a read, which it had ``before``."""
    known = {finding.key for finding in before.findings}
    health = replace(status.health, findings=[each for each in status.findings if each.key not in known])
    if health.severity in (Severity.CRITICAL, Severity.WARNING):
        return
    is_named = _REASON in repr((status.partial, status.not_checked))
    if not is_named and set(status.unchecked_parts) <= set(before.unchecked_parts) and not health.exit_code:
        yield "metrics"
    if way != "unsaved" and not health.exit_code:
        yield "exit status"
    if headline_line(health)[0][1] == "good":
        yield "headline"


def _node_ticks(status: StatusResult, node: str) -> Iterator[str]:
    health = status.health
    if any(chassis.node == node and sign[1] == "good" for chassis, sign in signed_nodes(health)):
        yield "sign of the node"
    if any(figure.label == "nodes" and figure.state == "ok" for figure in figures(health)):
        yield "count of the nodes"
    if any(check.object == node and check.severity is Severity.OK for check in passed_checks(health)):
        yield "diagnose"


def unnoticed_reads(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, way: str, part: slice) -> list[str]:
    """Return the reads of a healthy cluster whose loss ``status`` hides, among a ``part`` of the sorted reads."""
    reads = RefusedReads(cluster, monkeypatch)
    before = reads.run(Status())
    ticks = []
    for read in sorted(filterfalse(_ONLY_DETAILS.search, reads.results))[part]:
        if status := reads.run(Status(), read, way):
            ticks += (f"{output}: {read[:90]} ({way})" for output in _status_ticks(status, before, way))
    return ticks


def false_ticks(cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch, example: Example) -> list[str]:
    """Return the outputs that pass without a read in which the fault of an example shows."""
    reads = RefusedReads(cluster.session, monkeypatch)
    before = reads.run(Status())
    healthy = reads.results
    example.change(cluster)
    problems = reads.run(Status()).health.checked.problems
    nodes = {each.subject.node for each in problems if isinstance(each.subject, NodeSubject)}
    queries: list[Query[Any]] = [Pods(f"~^{example.pod}$"), Why(example.pod)] if example.pod else []
    if example.connection and not example.is_allowed:
        queries.append(TraceQuery(tuple(example.connection.split())))
    ticks: list[str] = []
    for read in [read for read, results in reads.results.items() if results != healthy.get(read)]:
        for way in WAYS:
            status = reads.run(Status(), read, way)
            outputs = [] if status is None else list(_status_ticks(status, before, way))
            if status and example.problem.key in {each.key for each in status.health.checked.problems}:
                continue  # another read shows the fault too
            outputs += (tick for node in nodes if status for tick in _node_ticks(status, node))
            outputs += (type(query).__name__ for query in queries if _passes(reads, query, read, way))
            ticks += (f"{output}: {read[:90]} ({way})" for output in outputs)
    return ticks


def _passes(reads: RefusedReads, query: Query[Any], read: str, way: str) -> bool:
    """Return whether a query passes. One on a snapshot may, if it names what the file lacks."""
    result = reads.run(query, read, way)
    notes = [*reads.notes, *(step.evidence for step in getattr(result, "checks", ()))]
    is_named = way == "unsaved" and any("Not in the snapshot" in note for note in notes)
    if result and isinstance(query, TraceQuery):
        is_named = way == "unsaved" and "Not in the snapshot: " in result.headline
    return bool(result and result.ok and not is_named)
