"""Check an object of any kind, and add its view to the result of its checks."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import asdict, replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.reach.query import ReachResult
from ko_tui.backend.commands.report_result import ReportResult
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Report, Severity, causes_first
from ko_tui.backend.model.findings import add_unread, cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.syntax import kind_of
from ko_tui.backend.model.object_subject import ObjectAudit, ObjectSubject
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.nat import NatGatewayPod
from ko_tui.backend.network.gateways.pods import NAT_GATEWAY, running_gateway_pods
from ko_tui.backend.network.gateways.routes import LogicalRouter
from ko_tui.backend.network.object_view import ObjectView, read_view
from ko_tui.backend.network.objects.subject import CHECKED_KINDS, ObjectStatus, Outlier
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.summary import describe_subject, summarize_rules
from ko_tui.backend.network.settings.fields import FieldEffect
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.short_names import is_shortened, matching_names

DIFFERING_FIELD = "setting.differs"


class ObjectReport(ReportResult, frozen=True, kw_only=True):
    """The checks of an object, and the facts about it."""

    view: ObjectView


class ServiceReport(ReachResult, frozen=True, kw_only=True):
    """The sources that can connect to a Service, and the facts about it."""

    view: ObjectView


def find_object(cluster: Cluster, text: str) -> TypedObject | None:
    """Return the object for ``[KIND/][NAMESPACE/]NAME``, or None. Raises UsageError if several match."""
    model = current_model(cluster)
    alias, _, path = text.partition("/")
    if path and kind_of(alias) in KINDS:
        items = list(model.objects(KINDS[kind_of(alias)]))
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


def check_object(model: Model, item: TypedObject) -> Report:
    """Return the problems that ``status`` finds in an object, and in those that it refers to."""
    subjects: list[Subject] = [
        each.of(item) for each in (ObjectStatus, ObjectSubject, ObjectAudit, Outlier, ObjectRows)
    ]
    if item.kind == "Vpc":
        subjects.append(LogicalRouter(item.name, ""))
    if item.kind == NAT_GATEWAY:
        subjects += map(NatGatewayPod.of, read_or((), running_gateway_pods, model, item.name))
    result = check_subjects(model, subjects)
    checks = causes_first(
        [*cluster_findings(result.problems, result.causes, model.namespace), *result.crashes]
    )
    for error in result.errors:
        add_unread(checks, error)
    if result.passing or result.expected:
        title = tr("{kind} {name} has just changed", kind=item.kind, name=item.key)
        checks.append(
            Finding(Severity.UNKNOWN, "object.changing", title, next_step=tr("Check again in a few seconds."))
        )
    worst = next((check for check in checks if check.severity is not Severity.INFO), None)
    title = (
        worst.title if worst else tr("No check of {kind} {name} has failed.", kind=item.kind, name=item.key)
    )
    return Report(title, [*checks, *_description(item)])


def _description(item: TypedObject) -> Iterator[Finding]:
    """Yield the rules of a policy in words, or else when the object was created."""
    if item.kind in POLICY_KINDS:
        policy = decode_policy(item.kind, item.raw)
        for text in (describe_subject(policy), *summarize_rules(policy)):
            yield Finding(Severity.OK, "object.rule", text)
    else:
        yield Finding(Severity.OK, "object.created", tr("Created"), item.metadata.creation_timestamp)


def with_view(
    model: Model, item: TypedObject, result: ReportResult | ReachResult
) -> ObjectReport | ServiceReport:
    """Return a result with the view of its object. It does not pass if a field differs from what was read."""
    view = read_view(model, item)
    differing = [
        Finding(Severity.WARNING, DIFFERING_FIELD, setting.sentence, cause=setting.owner)
        for setting in view.settings
        if setting.effect is FieldEffect.DIFFERS
    ]
    if differing and result.ok is not False:
        result = replace(result, ok=False, findings=[*differing, *result.findings])
        if isinstance(result, ReportResult):
            result = replace(result, title=differing[0].title, worst=Severity.WARNING)
    report = ObjectReport if isinstance(result, ReportResult) else ServiceReport
    return report(**asdict(result), view=view)
