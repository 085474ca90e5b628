"""Add to a trace the settings and the problems on its path, their causes, and recent changes."""

from collections.abc import Collection, Hashable, Iterable, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.trace.path_objects import (
    deciding_objects,
    end_objects,
    path_objects,
    reasons_of,
    with_parts,
)
from ko_tui.backend.commands.trace.recent_changes import change_notes, with_changes
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import SHARED_COMPONENTS
from ko_tui.backend.model.facts.rejected_flows import releases
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import add_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_source
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.dependency_checks import RelatedProblems, first_findings, related_problems
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.subject import Port
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.settings import path_settings, physical_network
from ko_tui.backend.paths.diagnosis.model import CauseOf
from ko_tui.backend.paths.faults import PathSetting
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.texts.i18n import N_, tr


def with_surroundings(cluster: Cluster, result: Connection, *, ovn_only: bool = False) -> Connection:
    """Return a connection with these facts. They do not change its outcome. Raises only when cancelled.

    Logs, rows and the control plane cost about 15 round trips, so they are read only if the outcome is in doubt.
    """
    model = Model(cluster, is_narrow=True, budget=Budget()) if ovn_only else current_model(cluster)
    result = replace(result, settings=tuple(path_settings(model, result)))
    keys = list(path_objects(model, result))
    on_path = {key for key in with_parts(model, keys) if key[0] != "Vpc"} | deciding_objects(model, result)
    stated = [*result.diagnosis.findings, *result.diagnosis.causes]
    cost = Cost.EXTRA_READS if not ovn_only and _is_in_doubt(cluster, result) else Cost.PATH
    notes = _problem_notes(model, related_problems(model, keys, cost), on_path, reasons_of(result), stated)
    return with_changes(cluster, result.noting(*notes))


def _is_in_doubt(cluster: Cluster, result: Connection) -> bool:
    """Return whether it fails, is not checked, has a warning, or passes a node with another release than the rest."""
    nodes = {node for leg in result.path.legs for node in leg.flows.nodes}
    return (
        result.outcome in (Outcome.FAILS, Outcome.NOT_CHECKED)
        or any(note.severity is Severity.WARNING for note in result.diagnosis.notes)
        or any(read_or((set(), set()), releases, cluster, node)[1] for node in nodes)
    )


def sender_notes(cluster: Cluster, request: TraceRequest, stated: Finding) -> list[Finding]:
    """Return the same facts for a packet that is not sent. Raises KoError."""
    model = current_model(cluster)
    source = find_source(cluster, request.source, request.namespace)
    keys = list(end_objects([source]))
    on_path = with_parts(model, keys)
    named = [stated.cause.key] if stated.cause else []
    network = physical_network(model, source.switch, [source.node])
    return [
        *_problem_notes(model, related_problems(model, keys, Cost.EXTRA_READS), on_path, [stated], [stated]),
        *([Finding.of(PathSetting(network))] if network else []),
        *change_notes(model, [key for key in on_path if key[0] != "Node" or key in named], named),
    ]


def _problem_notes(
    model: Model,
    related: RelatedProblems,
    on_path: Collection[ObjectKey],
    reasons: Sequence[Finding],
    stated: Sequence[Finding],
) -> list[Finding]:
    """Return a note for each first cause among the ``related`` problems, unless it is ``stated`` already.

    A note needs a link to the connection: it causes one of the ``reasons`` for the verdict, it or an effect of it
    is a problem of an object ``on_path``, or it is a problem of the control plane.
    """
    known = {finding.fault.category for finding in stated}
    deciding = {finding.fault.category for finding in reasons}
    notes = []
    for roots in _groups(related.roots):
        effects = [problem for problem in related.problems if related.result.causes.get(problem) in roots]
        caused = list(dict.fromkeys(problem.category for problem in effects if problem.category in deciding))
        if roots[0].category not in known and (label := _label(model, roots, effects, on_path, bool(caused))):
            (finding,) = first_findings(model, roots)
            note = replace(finding, title=tr(label, text=finding.title))
            notes.append(note.having(CauseOf(caused)) if caused else note)
    notes.sort(key=lambda note: (not note.detail(CauseOf), RANK[note.severity]))
    return [
        *(replace(note, severity=Severity.WARNING) for note in notes),
        *_failed_reads(related.result, stated),
    ]


def _groups(problems: Iterable[Problem]) -> Iterable[list[Problem]]:
    groups: dict[Hashable, list[Problem]] = {}
    for problem in problems:
        groups.setdefault(problem.group, []).append(problem)
    return groups.values()


def _label(
    model: Model,
    roots: Sequence[Problem],
    effects: Sequence[Problem],
    on_path: Collection[ObjectKey],
    is_cause: bool,
) -> str:
    """Return the template for the note on some alike problems; "" if they have no link to the connection."""
    own, affected = ({key for each in group for key in each.objects(model)} for group in (roots, effects))
    if is_cause:
        return N_("Cause: {text}")
    if own.isdisjoint(on_path) and not own.isdisjoint(SHARED_COMPONENTS):
        return N_("Also in the control plane: {text}")
    return "" if (own | affected).isdisjoint(on_path) else N_("Also on this path: {text}")


def _failed_reads(result: CheckResult, stated: Sequence[Finding]) -> list[Finding]:
    """Return a note for each way in which reads of checks have failed. The hops report those of ports and nodes."""
    errors = [(subject, error) for subject, each in result.unread.items() for error in each if error.is_error]
    known = {error.reason for subject, error in errors if isinstance(subject, Port | NodeSubject)}
    notes = list(stated)
    for _, error in errors:
        if error.reason not in known:
            known.add(error.reason)
            add_unread(notes, error)
    return notes[len(stated) :]
