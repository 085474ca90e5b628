"""Check an object of any kind."""

from collections.abc import Sequence
from itertools import chain

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.report_result import ReportResult
from ko_tui.backend.commands.status.unreached import Unreachable
from ko_tui.backend.commands.why.answer import Parts, build_answer
from ko_tui.backend.commands.why.dependencies import as_own_error, own_first, problems_of_object, vpc_warnings
from ko_tui.backend.commands.why.endpoints import ServiceEndpoints
from ko_tui.backend.commands.why.object_connections import SOURCE_FIELDS, connection_checks
from ko_tui.backend.commands.why.object_states import JustChanged, deletion, description, not_created
from ko_tui.backend.commands.why.purposes import PURPOSES, purpose_finding
from ko_tui.backend.commands.why.services import created_endpoints
from ko_tui.backend.commands.why.workloads import workload_findings
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Report, causes_first
from ko_tui.backend.model.findings import add_unread, cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.dependency_checks import RelatedProblems, first_findings
from ko_tui.backend.network.object_view import read_view


def explain_object(cluster: Cluster, item: TypedObject, cancel: Cancel) -> ReportResult:
    """Return the problems of an object and of its dependencies, with its view and its purpose."""
    model = current_model(cluster)
    related = problems_of_object(model, item)
    created = findings_of(created_endpoints, cluster, item, cancel)
    others = vpc_warnings(model, item, related)
    faults = replace(related, problems=[problem for problem in related.problems if problem not in others])
    report = _check_object(model, item, faults, created, cancel)
    view = read_view(model, item, related, first_findings(model, others))
    parts = Parts(report, item, view)
    found = (check.title for check in report.checks if isinstance(check.fault, ServiceEndpoints))
    purpose = purpose_finding(model, item, view, *found) if parts.ok and item.kind in PURPOSES else None
    return build_answer(parts, purpose=purpose)


def _check_object(
    model: Model, item: TypedObject, related: RelatedProblems, created: Sequence[Finding], cancel: Cancel
) -> Report:
    """Return the report on an object with its ``related`` problems. Its own come first, each after its cause.

    ``created`` are the findings about a Service that was made of it. Without a fault, the report has no title.
    """
    result = related.result
    problems = sorted(
        related.problems, key=lambda problem: (item.kind, item.key) not in problem.objects(model)
    )
    checks = [*cluster_findings(problems, result.causes, model.namespace), *result.crashes]
    checks = [*(as_own_error(item, check) for check in checks), *created]
    if isinstance(item, Workload):
        checks = list(dict.fromkeys((*workload_findings(model, item), *checks)))
    if item.kind in SOURCE_FIELDS:
        checks += connection_checks(model.cluster, item, result, checks, cancel)
    checks = causes_first([*checks, *deletion(model, item, checks), *read_or([], not_created, model, item)])
    checks = own_first(model, item, related, checks)
    for error in related.own_errors:
        add_unread(checks, error)
    if any((item.kind, item.key) in each.objects(model) for each in (*result.passing, *result.expected)):
        checks.append(Finding.of(JustChanged(item.kind, item.key)))
    faults = (check for check in checks if RANK[check.severity] < RANK[Severity.INFO])
    worst = next(chain(faults, (check for check in checks if isinstance(check.fault, Unreachable))), None)
    return Report(worst.title if worst else "", [*checks, *description(item)])
