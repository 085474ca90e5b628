"""Add the problems of the dependencies of an object, and its view, to the result of its checks.

A problem that is not known to affect a pod or Service is only "related", and does not change the exit status. Neither
does a field that has no effect or is unknown. A field that differs gives 1, and a failed read gives 3.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import asdict, replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.commands.why.connection_faults import losses_in
from ko_tui.backend.commands.why.dependencies import (
    additions,
    as_own_error,
    problems_of_object,
    with_additions,
)
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.findings import add_unread, cluster_findings, finding_of, noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.dependency_checks import RelatedProblems
from ko_tui.backend.network.gateways.pods import named_gateways
from ko_tui.backend.network.nodes.pinger import DNS_SERVICE
from ko_tui.backend.network.object_view import ObjectView, read_view
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.network.services.selected_pods import why_empty
from ko_tui.backend.network.settings.fields import MAX_LISTED, FieldEffect
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, abbreviate, join, tr


class DifferingField(Fault, frozen=True):
    """A field of an object differs from what is in effect."""

    key = "setting.differs"
    title: str
    owner: ObjectRef


class FailedRead(TextOnly, frozen=True):
    key = "object.unread"
    severity = Severity.UNKNOWN
    title = N_("Reads have failed for {names}.")
    names: str


class ObjectReport(ReportResult, frozen=True, kw_only=True):
    """The checks of an object, and the facts about it."""

    view: ObjectView


class ServiceReport(SourcesResult, frozen=True, kw_only=True):
    """The sources that can connect to a Service, and the facts about it."""

    view: ObjectView


def with_related(
    cluster: Cluster, kind: type[TypedObject], key: str, result: ReportResult | SourcesResult
) -> ReportResult | SourcesResult:
    """Return the result for a pod, VM or Service with the problems of all that it depends on, and with its view."""
    model = current_model(cluster)
    item = read_or(None, model.object, kind, key)
    if item is None:
        return result
    lacks_dns = any(each.loss.is_like(NoEndpoints) for each in losses_in(result.findings))
    dns = [("Service", DNS_SERVICE)] if lacks_dns and isinstance(item, Pod) else []
    gateways = named_gateways(item) if isinstance(item, Pod) else ()
    related = problems_of_object(model, item, *dns, *gateways)
    if isinstance(item, Service) and isinstance(result, SourcesResult):
        result = _with_source_findings(result, _service_findings(model, item, related, result))
    added = additions(model, item, related, result.findings)
    for error in related.own_errors:
        if result.ok and error.is_error:  # if it is not ok, its own steps have the error
            add_unread(added.own, error)
    if findings := [*added.causes, *added.own]:
        if isinstance(result, ReportResult):
            result = with_additions(result, item, added)
        else:
            result = _with_source_findings(result, findings)
    return with_view(model, item, result, related, added.others)


def _service_findings(
    model: Model, service: Service, related: RelatedProblems, result: SourcesResult
) -> list[Finding]:
    """Return the problems of a Service itself, after why it is empty if a source has found that."""
    key = service.kind, service.key
    own = (each for each in related.problems if key in each.objects(model) and type(each) is not NoEndpoints)
    findings = [as_own_error(service, each) for each in cluster_findings(own, {}, model.namespace)]
    for error in related.own_errors:
        if error.withholds_verdict:
            add_unread(findings, error)
    with noting_unread(findings):
        if any(isinstance(row.summary.fault, NoEndpoints) for row in result.sources):
            empty = finding_of(why_empty(model, service), model.namespace)
            findings.insert(
                0, replace(empty, severity=min(empty.severity, Severity.WARNING, key=RANK.__getitem__))
            )
    return findings


def with_view(
    model: Model,
    item: TypedObject,
    result: ReportResult | SourcesResult,
    related: RelatedProblems,
    others: Sequence[Finding] = (),
) -> ObjectReport | ServiceReport:
    """Return a result with the view of its object. A field that differs and a failed read count; ``others`` do not."""
    view = replace(read_view(model, item, related), other_problems=others)
    stated = {finding.fault.category for finding in result.findings}
    findings = [finding for finding in _view_findings(view) if finding.fault.category not in stated]
    if isinstance(result, ReportResult):
        return ObjectReport(**asdict(_with_findings(item, result, findings, view)), view=view)
    return ServiceReport(**asdict(_with_source_findings(result, findings)), view=view)


def _with_source_findings(result: SourcesResult, findings: Sequence[Finding]) -> SourcesResult:
    """Return the result for a Service with further findings in front. A fault fails it, and a note does not."""
    severities = {finding.severity for finding in findings}
    ok = None if result.ok and Severity.UNKNOWN in severities else result.ok
    has_fault = not severities.isdisjoint((Severity.CRITICAL, Severity.WARNING))
    return replace(result, ok=False if has_fault else ok, findings=[*findings, *result.findings])


def _view_findings(view: ObjectView) -> Iterator[Finding]:
    """Yield the most serious first. The fields of another object count only between a pod and its owner or Subnet."""
    shown = view.object
    for setting in view.settings:
        if setting.effect is FieldEffect.DIFFERS and (
            setting.owner == shown or "Pod" in (shown.kind, setting.owner.kind)
        ):
            yield Finding.of(DifferingField(setting.sentence, setting.owner))
    failed = [setting.field for setting in view.settings if setting.effect is FieldEffect.READ_FAILED]
    failed += (source.name for source in view.sources if source.has_failed)
    if failed:
        yield Finding.of(FailedRead(abbreviate(failed, MAX_LISTED)))


def _with_findings(
    item: TypedObject, result: ReportResult, findings: Sequence[Finding], view: ObjectView
) -> ReportResult:
    """The view can only change the headline: it shows the details itself."""
    both = report_result(Report(result.title, [*findings, *result.checks]))
    if RANK[both.worst] < RANK[result.worst]:
        title = findings[0].title
        if isinstance(item, Pod) and not item.is_ready:
            title = join(" ", (tr("{pod} is not ready.", pod=item.key), title))
        return replace(result, ok=both.ok, worst=both.worst, findings=both.findings, title=title)
    unproven = [setting for setting in view.settings if setting.effect is not FieldEffect.IN_EFFECT]
    if unproven and result.ok and not isinstance(item, Pod):
        is_unmet = unproven[0].is_unmet and unproven[0].owner == view.object
        return replace(result, worst=Severity.INFO, title=unproven[0].sentence if is_unmet else result.title)
    return replace(result, findings=[*result.findings, *findings])
