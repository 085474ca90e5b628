"""Ask ``status``, ``pods``, ``why``, ``trace`` and ``changes`` about a fault, and find contradictions."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from datetime import datetime
from pathlib import Path

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.changes.query import Changes
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Query, Result
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import KoError
from tests.support.drift.fault_lab import Packets
from tests.support.drift.faults import Fault
from tests.support.drift.mutation_run import names_any, open_saved, problems, read_later


class Answers(msgspec.Struct, frozen=True):
    """What the commands say. ``True`` means no problem and ``None`` unknown."""

    status: Sequence[str]
    status_names_owner: bool
    pods: Severity
    pods_reason: str
    why: bool | None
    trace: bool | None
    trace_delivers: bool
    trace_names_owner: bool
    changes: Sequence[str]


class Record(msgspec.Struct, frozen=True):
    """``answers`` are those of the live cluster, for a fault that no snapshot shows."""

    packets: Packets
    answers: Answers | None = None


def ask(cluster: Cluster, fault: Fault, start: float) -> Answers:
    """Run the five commands. ``start`` is the time just before the fault."""
    words = tuple(fault.connection.split())
    status = problems(Status().run(cluster).findings)
    pod = Pods(f"~^{fault.victim}$").run(cluster).pods[0]
    trace = _unless_refused(TraceQuery(words), cluster)
    changes = (
        Changes(since=datetime.fromtimestamp(start).isoformat(), all=True).run(cluster).change_set.listed
    )
    return Answers(
        [f"{finding.key}: {finding.title}" for finding in status],
        names_any(status, fault.owners),
        pod.network,
        str(pod.reason),
        Why(fault.victim).run(cluster).ok,
        trace and trace.ok,
        bool(trace and trace.findings[0].verdict == "passes"),
        _mentions(trace.findings if trace else (), fault.owners),
        [f"{change.object.kind} {change.object.path}" for change in changes if change.time >= start],
    )


def _unless_refused[R: Result](query: Query[R], cluster: Cluster) -> R | None:
    """Return the result, or None if the command ends with an error. That is no verdict."""
    try:
        return query.run(cluster)
    except KoError:
        return None


def _mentions(findings: Sequence[Finding], owners: Sequence[str]) -> bool:
    return names_any(findings, owners) or any(
        owner in finding.title for finding in findings for owner in owners
    )


def ask_saved(snapshot: Path, fault: Fault, start: float) -> Answers:
    """Run the five commands on a snapshot, as if nothing had changed since for a while."""
    with closing(open_saved(snapshot)) as cluster:
        read_later(cluster)
        return ask(cluster, fault, start)


def contradictions(fault: Fault, packets: Packets, answers: Answers) -> Iterator[str]:
    """Yield ``COMMAND: what is wrong`` for each answer that the packets or another answer refute."""
    yield from _of_status(fault, answers)
    yield from _of_pod(packets, answers)
    if fault.owners and packets.works and not answers.trace_names_owner:
        yield "trace: passes a policy that is not in force, and does not name it"
    if (answers.trace and not packets.works) or (
        packets.works and not (answers.trace or answers.trace_delivers)
    ):
        yield f"trace: ok is {answers.trace}, but the connection {_outcome(packets.works)}"
    if fault.seen_in == "databases" and not answers.changes:
        yield "changes: none"


def unknown(answers: Answers) -> list[str]:
    """Return the commands that gave no verdict."""
    return [name for name in ("why", "trace") if getattr(answers, name) is None]


def _of_status(fault: Fault, answers: Answers) -> Iterator[str]:
    if fault.owners and not answers.status_names_owner:
        yield f"status: does not name {fault.owners[0]}; it has {list(answers.status)}"
    if not fault.owners and answers.status:
        yield f"status: reports what the objects intend: {list(answers.status)}"


def _of_pod(packets: Packets, answers: Answers) -> Iterator[str]:
    has_problem = answers.pods in (Severity.CRITICAL, Severity.WARNING)
    if not (packets.gateway or packets.dns):
        if answers.pods is Severity.OK:
            yield "pods: ok for a pod that reaches neither its gateway nor DNS"
        if answers.why:
            yield "why: ok for a pod that reaches neither its gateway nor DNS"
    if has_problem and answers.why:
        yield f"why: ok, but pods has: {answers.pods_reason}"
    if answers.pods is Severity.OK and answers.why is False:
        yield "why: a problem, but pods has none"


def _outcome(works: bool) -> str:
    return "works" if works else "fails"
