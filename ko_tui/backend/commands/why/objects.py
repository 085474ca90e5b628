"""Check an object of any kind, and add its view to the result of its checks.

A problem that is not known to affect a pod or Service is only "related", and does not change the exit status. Neither
does a field that has no effect or is unknown. A field that differs gives 1, and a failed read gives 3.
"""

from collections.abc import Iterator, Sequence
from itertools import chain
from operator import attrgetter

from msgspec.structs import asdict, replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.diagnose.checks import subnet_summary
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.commands.status.connection_cache import current_traces
from ko_tui.backend.commands.status.connections import STEP_NAMES, describe_counts
from ko_tui.backend.commands.status.consequences import (
    blocked_by,
    connection_findings,
    why_unfinished,
    with_problems,
)
from ko_tui.backend.commands.status.unreached import Unreachable, Unverified
from ko_tui.backend.commands.why.dependencies import additions, own_first, with_additions
from ko_tui.backend.commands.why.endpoints import ENDPOINTS
from ko_tui.backend.commands.why.purposes import PURPOSES, purpose_finding
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.commands.why.workloads import workload_findings
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import created_by
from ko_tui.backend.model.finding import Finding, Report, causes_first, is_consequence
from ko_tui.backend.model.findings import add_unread, cluster_findings, finding_of, noting_unread
from ko_tui.backend.model.links import is_missing
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.syntax import kind_of, kinds_named
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Cost, ObjectKey
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.dependency_checks import RelatedProblems, related_problems
from ko_tui.backend.network.gateways.pods import named_gateways
from ko_tui.backend.network.messages.errors import ObjectError
from ko_tui.backend.network.nodes.pinger import DNS_SERVICE
from ko_tui.backend.network.object_view import ObjectView, read_view
from ko_tui.backend.network.objects.deletions import StuckDeletion, deletion_obstacle
from ko_tui.backend.network.objects.readiness import SEE_CONTROLLER_LOG
from ko_tui.backend.network.objects.subject import CHECKED_KINDS
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.summary import describe_subject, summarize_rules
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.network.services.selected_pods import why_empty
from ko_tui.backend.network.settings.fields import MAX_LISTED, FieldEffect
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, abbreviate, join, tr
from ko_tui.util.short_names import is_shortened, matching_names

DIFFERING_FIELD = "setting.differs"
FAILED_READ = "object.unread"
_SOURCE_FIELDS = {"Vpc": attrgetter("vpc"), "Subnet": attrgetter("switch")}  # of an endpoint
VIEW_KEYS = (DIFFERING_FIELD, FAILED_READ)


class ObjectReport(ReportResult, frozen=True, kw_only=True):
    """The checks of an object, and the facts about it."""

    view: ObjectView


class ServiceReport(SourcesResult, frozen=True, kw_only=True):
    """The sources that can connect to a Service, and the facts about it."""

    view: ObjectView


def find_object(cluster: Cluster, text: str) -> TypedObject | None:
    """Return the object for ``[KIND/][NAMESPACE/]NAME``, or None. Raises UsageError if several match."""
    model = current_model(cluster)
    alias, _, path = text.partition("/")
    if path and kind_of(alias) in KINDS:
        items = _objects_of_kind(model, alias, "" if "/" in path else cluster.options.namespace)
    else:
        path = text
        kinds = [kind for kind in KINDS if kind in CHECKED_KINDS or kind in POLICY_KINDS]
        list_in_parallel(cluster, kinds)
        items = [item for kind in kinds for item in read_or((), model.objects, KINDS[kind])]
    names = matching_names(path, (item.name for item in items)) if is_shortened(path) else [path]
    matches = [item for item in items if item.key == path or item.name in names]
    matches = [
        item for item in matches if item.kind == "Subnet" or item.namespace == cluster.default_namespace
    ] or matches
    if len(matches) > 1:
        raise UsageError(
            tr("{count} objects have the name {name}.", count=len(matches), name=path),
            tr("Choose one: {keys}.", keys=", ".join(f"{item.kind}/{item.key}" for item in matches)),
        )
    return next(iter(matches), None)


def _objects_of_kind(model: Model, alias: str, namespace: str) -> list[TypedObject]:
    """Return the objects for a word of kubectl. Unless ``namespace`` is "", omit those of other namespaces."""
    items = (item for kind in kinds_named(alias) for item in model.objects(KINDS[kind]))
    return [item for item in items if not namespace or item.namespace in ("", namespace)]


def problems_of_object(model: Model, item: TypedObject, *others: ObjectKey) -> RelatedProblems:
    """Return the problems that ``status`` finds in an object, what it creates or depends on, and ``others``."""
    own = [(each.kind, each.key) for each in (item, *created_by(model, item))]
    return related_problems(model, [*own, *others], Cost.EXTRA_READS, own=own)


def check_object(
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
    checks = [*(_as_own_error(item, check) for check in checks), *created]
    if isinstance(item, Workload):
        checks = list(dict.fromkeys((*workload_findings(model, item), *checks)))
    if item.kind in _SOURCE_FIELDS:
        checks += _connection_checks(model.cluster, item, result, checks, cancel)
    checks = causes_first([*checks, *_deletion(model, item, checks), *read_or([], _not_created, model, item)])
    checks = own_first(model, item, related, checks)
    for error in related.own_errors:
        add_unread(checks, error)
    if any((item.kind, item.key) in each.objects(model) for each in (*result.passing, *result.expected)):
        title = tr("{kind} {name} has just changed", kind=item.kind, name=item.key)
        checks.append(
            untyped_finding(
                Severity.UNKNOWN, "object.changing", title, next_step=tr("Check again in a few seconds.")
            )
        )
    faults = (check for check in checks if RANK[check.severity] < RANK[Severity.INFO])
    worst = next(chain(faults, (check for check in checks if isinstance(check.fault, Unreachable))), None)
    return Report(worst.title if worst else "", [*checks, *_description(item)])


def _as_own_error(item: TypedObject, check: Finding) -> Finding:
    """Return an error that repeats in a log as a fault of its object, without the advice that leads here."""
    if check.key != ObjectError.key or (check.facts["kind"], check.facts["path"]) != (item.kind, item.key):
        return check
    advice = "" if is_consequence(check) else tr("Correct what the error names. It is retried automatically.")
    return replace(check, severity=Severity.WARNING, next_step=advice)


def _not_created(model: Model, item: TypedObject) -> list[Finding]:
    """Return a finding for each object that the controller should have made of one. Raises UnreadError."""
    text = N_("{kind} {name} has no effect: its {target} {key} does not exist")
    advice = tr(SEE_CONTROLLER_LOG, namespace=model.namespace, name=item.name)
    return [
        untyped_finding(
            Severity.WARNING,
            "object.not_created",
            tr(text, kind=item.kind, name=item.key, target=kind, key=key),
            next_step=advice,
        )
        for kind, key in item.creates()
        if item.is_ready and is_established(model, item) and is_missing(model, kind, key)
    ]


def with_purpose(model: Model, item: TypedObject, result: ObjectReport) -> ObjectReport:
    """Return a result without a fault with what the object is for, and what was found about that."""
    if not result.ok or item.kind not in PURPOSES:
        return replace(result, title=result.title or result.checks[0].title)
    endpoints = [check for check in result.checks if check.key == ENDPOINTS]
    finding = purpose_finding(model, item, result.view, *(check.title for check in endpoints))
    return replace(
        result,
        title=result.title or finding.title,
        ok=None if finding.severity is Severity.UNKNOWN else True,
        worst=min(result.worst, finding.severity, key=RANK.__getitem__),
        checks=[finding, *(check for check in result.checks if check not in endpoints or check.evidence)],
    )


def _deletion(model: Model, item: TypedObject, checks: Sequence[Finding]) -> Iterator[Finding]:
    """Yield what an object waits for if it is being deleted, and that has not taken too long yet."""
    if item.is_terminating and all(check.key != StuckDeletion.key for check in checks):
        title = tr("{kind} {name} is being deleted", kind=item.kind, name=item.key)
        yield untyped_finding(Severity.UNKNOWN, StuckDeletion.key, title, deletion_obstacle(model, item)[1])


def _connection_checks(
    cluster: Cluster, item: TypedObject, result: CheckResult, causes: Sequence[Finding], cancel: Cancel
) -> list[Finding]:
    """Return whether the logical flows let the pods of a Vpc or Subnet reach their gateway, DNS and the API server."""
    field = _SOURCE_FIELDS[item.kind]
    traced = current_traces(
        cluster, None, is_source=lambda nic: field(nic) == item.name, cancel=cancel
    ).connections
    findings = [*connection_findings(with_problems(traced, result), causes), *traced.crashes]
    findings += blocked_by(traced, item.kind, item.name)
    for check in (check for check in traced.checks if not check.failures):
        text = tr("{counts}; only the first IP family was traced", counts=describe_counts(check))
        outcome = Outcome.NOT_CHECKED if check.unchecked else Outcome.ALLOWED
        findings.append(
            untyped_finding(
                Severity.OK,
                "pod.traced",
                tr(STEP_NAMES[check.target]),
                text,
                facts={"outcome": outcome.value},
            )
        )
    if why := why_unfinished(traced):
        findings.append(
            Finding.of(Unverified(tr("Some connections of its pods were not checked"), Severity.UNKNOWN, why))
        )
    return findings


def _description(item: TypedObject) -> Iterator[Finding]:
    """Yield the addresses of a Subnet. Then yield the rules of a policy, or when any other object was created."""
    if isinstance(item, Subnet):
        yield subnet_summary(item)
    policy = decode_policy(item.kind, item.raw) if item.kind in POLICY_KINDS else None
    rows = [(tr("Selects"), describe_subject(policy))] if policy else []
    rows += ((tr("Rule"), text) for text in (summarize_rules(policy) if policy else ()))
    yield from (untyped_finding(Severity.OK, "object.rule", label, text) for label, text in rows if text)
    if not any(text for _, text in rows):
        yield untyped_finding(Severity.OK, "object.created", tr("Created"), item.metadata.creation_timestamp)


def with_related(
    model: Model, item: TypedObject, result: ReportResult | SourcesResult
) -> ObjectReport | ServiceReport:
    """Return the result for a pod, VM or Service with the problems of all that it depends on, and with its view."""
    lacks_dns = any(finding.facts.get("reason") == NoEndpoints.key for finding in result.findings)
    dns = [("Service", DNS_SERVICE)] if lacks_dns and isinstance(item, Pod) else []
    gateways = named_gateways(item) if isinstance(item, Pod) else ()
    related = problems_of_object(model, item, *dns, *gateways)
    if isinstance(item, Service) and isinstance(result, SourcesResult):
        result = with_source_findings(result, _service_findings(model, item, related, result))
    added = additions(model, item, related, result.findings)
    for error in related.own_errors:
        if result.ok and error.is_error:  # if it is not ok, its own steps have the error
            add_unread(added.own, error)
    if findings := [*added.causes, *added.own]:
        if isinstance(result, ReportResult):
            result = with_additions(result, item, added)
        else:
            result = with_source_findings(result, findings)
    return with_view(model, item, result, related, added.others)


def _service_findings(
    model: Model, service: Service, related: RelatedProblems, result: SourcesResult
) -> list[Finding]:
    """Return the problems of a Service itself, after why it is empty if a source has found that."""
    key = service.kind, service.key
    own = (each for each in related.problems if key in each.objects(model) and type(each) is not NoEndpoints)
    findings = [_as_own_error(service, each) for each in cluster_findings(own, {}, model.namespace)]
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
    keys = {finding.key for finding in result.findings}
    findings = [finding for finding in _view_findings(view) if finding.key not in keys]
    if isinstance(result, ReportResult):
        return ObjectReport(**asdict(_with_findings(item, result, findings, view)), view=view)
    return ServiceReport(**asdict(with_source_findings(result, findings)), view=view)


def with_source_findings(result: SourcesResult, findings: Sequence[Finding]) -> SourcesResult:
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
            yield untyped_finding(Severity.WARNING, DIFFERING_FIELD, setting.sentence, cause=setting.owner)
    failed = [setting.field for setting in view.settings if setting.effect is FieldEffect.READ_FAILED]
    failed += (source.name for source in view.sources if source.has_failed)
    if failed:
        yield untyped_finding(
            Severity.UNKNOWN,
            FAILED_READ,
            tr("Reads have failed for {names}.", names=abbreviate(failed, MAX_LISTED)),
        )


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
