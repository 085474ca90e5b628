"""Add to a trace the settings on its path, the problems of all that it depends on, and recent changes of these."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import RECENT_SECONDS, dependencies, recent_edit
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.rejected_flows import releases
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import add_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_source
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.packet_findings import info_note
from ko_tui.backend.model.problem import Cost, ObjectKey
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.dependency_checks import first_findings, related_problems
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.subject import Port
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.settings import path_settings, physical_network, subnet_with_range
from ko_tui.backend.paths.diagnosis.model import CAUSE_OF, CHANGE_NOTE
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.simulator_cache import COPY_NOTE
from ko_tui.texts.i18n import N_, format_duration, join, tr

if TYPE_CHECKING:
    from ko_tui.ovn.explain.changes.northbound import ObjectChange

MAX_CHANGES = 2


def with_surroundings(cluster: Cluster, result: Connection, *, ovn_only: bool = False) -> Connection:
    """Return a connection with these facts. They do not change its outcome. Raises only when cancelled.

    Logs, rows and the control plane cost about 15 round trips, so they are read only if the outcome is in doubt. The
    database's log is read unless the connection works from socket to socket.
    """
    model = Model(cluster, is_narrow=True, budget=Budget()) if ovn_only else current_model(cluster)
    settings = tuple(path_settings(model, result))
    keys = [*_path_objects(model, result), *(setting.cause.key for setting in settings if setting.cause)]
    stated = [*result.diagnosis.findings, *result.diagnosis.causes]
    is_in_doubt = not ovn_only and _is_in_doubt(cluster, result)
    problems = problem_notes(model, keys, stated, Cost.EXTRA_READS if is_in_doubt else Cost.PATH)
    if (service := result.plan.service).kind == "service":
        keys.append((Service.kind, service.title))
    changes = change_notes(model, keys, reads_log=not (result.works and result.path.is_read))
    return replace(result.noting(*problems, *changes), settings=settings)


def _is_in_doubt(cluster: Cluster, result: Connection) -> bool:
    """Return whether it fails, is not checked, has a warning, or passes a node with another release than the rest."""
    nodes = {node for leg in result.path.legs for node in leg.flows.nodes}
    return (
        result.outcome in (Outcome.FAILS, Outcome.NOT_CHECKED)
        or any(note.severity is Severity.WARNING and note.key != COPY_NOTE for note in result.diagnosis.notes)
        or any(read_or((set(), set()), releases, cluster, node)[1] for node in nodes)
    )


def sender_notes(cluster: Cluster, request: TraceRequest, stated: Finding) -> list[Finding]:
    """Return the same facts for a packet that is not sent. Raises KoError."""
    model = current_model(cluster)
    source = find_source(cluster, request.source, request.namespace)
    keys = list(_end_objects([source]))
    network = physical_network(model, source.switch, [source.node])
    return [
        *problem_notes(model, keys, [stated], Cost.EXTRA_READS),
        *([info_note("path.setting", network)] if network else []),
        *change_notes(model, keys, reads_log=True),
    ]


def _path_objects(model: Model, result: Connection) -> Iterator[ObjectKey]:
    """Yield the objects that the shown path passes. The Subnets and Vpcs of its pods follow from those."""
    legs = result.path.all_legs
    plans = (leg.plan for leg in legs)
    pods = list(_end_objects(end for plan in plans for end in (plan.client, plan.source, plan.destination)))
    yield from pods
    if result.plan.service.kind == "service" and not result.works:
        yield Service.kind, result.plan.service.title
    if (cause := result.diagnosis.cause_object) and cause.kind in KINDS:
        yield cause.key
    known = dependencies(model, pods)
    for leg in legs:
        yield from (("Node", node) for node in leg.flows.nodes)
        names = dict.fromkeys((stage.stage.name[:2], stage.datapath) for stage in leg.flows.stages)
        datapaths = (("Vpc" if prefix == "lr" else "Subnet", name) for prefix, name in names)
        yield from (key for key in datapaths if key not in known)
        if subnet := read_or(None, subnet_with_range, model, leg.traced):
            yield subnet.kind, subnet.name


def _end_objects(ends: Iterable[Endpoint]) -> Iterator[ObjectKey]:
    for end in ends:
        if end.kind == "node":
            yield "Node", end.node
        elif end.namespace and end.kind != "service":
            yield Pod.kind, end.pod_key


def problem_notes(
    model: Model, keys: Collection[ObjectKey], stated: Sequence[Finding], cost: Cost
) -> list[Finding]:
    """Return a note for each first cause among the problems of some objects, unless it is ``stated`` already."""
    related = related_problems(model, keys, cost)
    known = {finding.key for finding in stated}
    deciding = (problem for problem in related.problems if problem.key in known)
    causes = {problem.key: cause.key for problem in deciding if (cause := related.result.causes.get(problem))}
    findings = (finding for finding in first_findings(model, related.roots) if finding.key not in known)
    notes = [_as_note(finding, [key for key in causes if causes[key] == finding.key]) for finding in findings]
    if cost is Cost.PATH:  # a trace that is in doubt reads far more, and its verdict names what it lacks
        notes += _failed_reads(related.result)
    return sorted(notes, key=lambda note: CAUSE_OF not in note.facts)


def _failed_reads(result: CheckResult) -> list[Finding]:
    """Return a note for each failed read of a check, except for ports and nodes: the hops report those."""
    notes: list[Finding] = []
    for subject, errors in result.unread.items():
        for error in errors:
            if error.is_error and not isinstance(subject, Port | NodeSubject):
                add_unread(notes, error)
    return notes


def _as_note(finding: Finding, effects: Sequence[str]) -> Finding:
    label = N_("Cause: {text}") if effects else N_("Also on this path: {text}")
    facts = {**finding.facts, CAUSE_OF: effects} if effects else finding.facts
    return replace(finding, severity=Severity.WARNING, title=tr(label, text=finding.title), facts=facts)


def change_notes(model: Model, keys: Collection[ObjectKey], *, reads_log: bool) -> list[Finding]:
    """Return the latest changes of the last hour to some objects, their namespaces and all that they depend on."""
    pods = [name for kind, name in keys if kind == Pod.kind]
    needed = [*dependencies(model, keys), *(("Namespace", pod.partition("/")[0]) for pod in pods)]
    changes = {key: edit for key in needed if (edit := recent_edit(model, key))}
    logged = read_or(None, _logged_changes, model.cluster, needed, pods) if reads_log else []
    for change in logged or ():
        age = cluster_now(model.cluster) - change.time
        text = join("; ", (*change.parts[:1], *change.commands[:1]))
        changes[change.object.key] = (
            max(age, 0),
            text if change.existence else tr("in OVN, {text}", text=text),
        )
    recent = sorted(changes.items(), key=lambda entry: entry[1][0])
    texts = [
        tr(
            "Changed {age} ago: {kind} {name}: {text}",
            age=format_duration(age),
            kind=kind,
            name=name,
            text=text,
        )
        for (kind, name), (age, text) in recent[:MAX_CHANGES]
    ]
    if more := len(recent[MAX_CHANGES:]):
        texts[-1] = tr("{first} (and {count} more)", first=texts[-1], count=more)
    notes = [info_note(CHANGE_NOTE, text) for text in texts]
    if logged is None and model.cluster.live:
        title = tr("Recent changes in OVN were not read. To read them: ko-tui changes")
        notes.append(Finding(Severity.UNKNOWN, "path.changes_unread", title))
    return notes


def _logged_changes(cluster: Cluster, keys: Collection[ObjectKey], pods: Sequence[str]) -> list[ObjectChange]:
    """Return the changes of some objects, and of the ports and policies of pods, oldest first. Raises KoError."""
    from ko_tui.backend.model.database_log.changes import changes_since  # few traces need the history

    read = partial(changes_since, cluster, f"{RECENT_SECONDS}s", limit=SMALL_MB)
    changes = [change for change in read()[0].listed if change.object.key in keys]
    changes += (change for pod in dict.fromkeys(pods) for change in read(pod)[0].listed)
    edits = (change for change in changes if change.object.kind != Pod.kind or not change.existence)
    return sorted(edits, key=lambda change: change.time)
