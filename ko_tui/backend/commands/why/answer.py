"""Build the answer about a pod, a VM or another object from what each source has found.

A problem that is not known to affect the object is only "related", and does not change the exit status. Neither does a
field that has no effect or is unknown. A field that differs gives 1, and a failed read gives 3.
"""

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import asdict

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.report_result import ReportResult, checks_ok, findings_ok
from ko_tui.backend.commands.why.endpoints import ServiceEndpoints
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.network.object_view import ObjectView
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


def view_findings(view: ObjectView, stated: Sequence[Finding]) -> list[Finding]:
    """Return the fields that differ and then the failed reads, unless a ``stated`` finding is of that kind.

    The fields of another object count only between a pod and its owner or Subnet.
    """
    faults: list[Fault] = [
        DifferingField(each.sentence, each.owner)
        for each in view.settings
        if each.effect is FieldEffect.DIFFERS
        if each.owner == view.object or "Pod" in (view.object.kind, each.owner.kind)
    ]
    failed = [setting.field for setting in view.settings if setting.effect is FieldEffect.READ_FAILED]
    failed += (source.name for source in view.sources if source.has_failed)
    faults += [FailedRead(abbreviate(failed, MAX_LISTED))] if failed else []
    categories = {finding.fault.category for finding in stated}
    return [Finding.of(fault) for fault in faults if fault.category not in categories]


class Parts(Struct, frozen=True):
    """The ``steps`` of an object with their headline, and the rest if it could be read. See ``Additions``."""

    steps: Report
    item: TypedObject | None = None
    view: ObjectView | None = None
    causes: Sequence[Finding] = ()
    own: Sequence[Finding] = ()

    @property
    def report(self) -> Report:
        return Report(self.steps.title, [*self.causes, *self.steps.checks, *self.own])

    @property
    def of_view(self) -> list[Finding]:
        """They are not listed as checks, since the view shows the details."""
        return view_findings(self.view, self.report.findings) if self.view else []

    @property
    def view_decides(self) -> bool:
        return any(RANK[finding.severity] < RANK[self.report.worst] for finding in self.of_view)

    @property
    def ok(self) -> bool | None:
        return checks_ok([*self.report.checks, *self.of_view])


def build_answer(
    parts: Parts, *, source: str = "", workload: Sequence[Finding] = (), purpose: Finding | None = None
) -> ReportResult:
    """Return the result. Of the findings about a pod's ``workload``, only faults count.

    A ``purpose`` is for an object that passes, and has the titles of its endpoints.
    """
    report, view, of_view = parts.report, parts.view, parts.of_view
    stated = {check.fault.category for check in report.checks}
    workload = [each for each in workload if each.fault.category not in stated]
    of_workload = [each for each in workload if each.severity is not Severity.OK]
    checks = [*report.checks, *(of_workload if parts.ok is False else workload)]
    counted = [*report.checks, *of_view, *(each for each in workload if findings_ok([each]) is False)]
    if purpose:
        kept = (check for check in checks if check.evidence or not isinstance(check.fault, ServiceEndpoints))
        checks, counted = [purpose, *kept], [purpose, *counted]
    settings = view.settings if view and parts.ok and not isinstance(parts.item, Pod) else ()
    unproven = next((each for each in settings if each.effect is not FieldEffect.IN_EFFECT), None)
    is_unmet = view and unproven and unproven.is_unmet and unproven.owner == view.object
    worst = Report("", counted).worst
    findings = [*of_view, *report.findings] if parts.view_decides else [*report.findings, *of_view]
    result = ReportResult(
        _title(parts, workload, unproven.sentence if unproven and is_unmet else "") or checks[0].title,
        Severity.INFO if unproven and worst in PASSED else worst,
        report.summary,
        report.partial,
        checks,
        has_steps=True,
        source=source,
        ok=checks_ok(counted),
        findings=[*findings, *of_workload],
    )
    return ObjectReport(**asdict(result), view=view) if view else result


def _title(parts: Parts, workload: Sequence[Finding], unmet: str) -> str:
    """Return the first headline that applies. ``unmet`` is that of a field which has no effect."""
    item, title = parts.item, parts.steps.title
    has_failed = checks_ok(parts.steps.checks) is False
    if parts.view_decides:
        title = parts.of_view[0].title
        if isinstance(item, Pod) and not item.is_ready:
            title = join(" ", (tr("{pod} is not ready.", pod=item.key), title))
    elif unmet:
        title = unmet
    elif item and parts.causes:
        title = tr("{name} is affected: {text}", name=item.key, text=parts.causes[0].title)
    elif parts.own and parts.own[0].severity is not Severity.INFO and not has_failed:
        title = parts.own[0].title
    if not workload or parts.ok is False:  # a fault of the pod stays first
        return title
    if findings_ok(workload) is False:
        return workload[0].title
    return join(" ", (tr("{text}.", text=workload[0].title), title))
