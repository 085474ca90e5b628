"""Add the state of a Deployment, StatefulSet or DaemonSet to the result for one of its pods."""

from msgspec.structs import replace

from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.facts.rollout_state import rollout_of
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Cost
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.dependency_checks import first_findings, related_problems
from ko_tui.backend.network.objects.subject import kubectl_command
from ko_tui.texts.i18n import join, tr

WORKLOAD_PODS = "workload.pods"


def workload_findings(model: Model, item: Workload) -> list[Finding]:
    """Return the problems of a workload, or else how many of its pods are available."""
    key = item.kind, item.key
    related = related_problems(model, [key], Cost.EXTRA_READS, own=[key])
    rollout = rollout_of(item.raw, item.resource)
    facts = {"kind": item.kind, "name": item.key, "available": rollout.available, "wanted": rollout.desired}
    title = tr("{kind} {name} has {available} of {wanted} pods available", **facts)
    finding = untyped_finding(
        Severity.OK if rollout.desired else Severity.INFO, WORKLOAD_PODS, title, facts=facts
    )
    if rollout.available < rollout.desired:
        advice = tr("Its events may show more: {command}", command=kubectl_command("describe", *key))
        finding = replace(finding, severity=Severity.WARNING, next_step=advice)
    own = (problem for problem in related.problems if key in problem.objects(model))
    return first_findings(model, own) or [finding]


def with_workload(model: Model, item: Workload, result: ReportResult) -> ReportResult:
    """Return the result for a pod with the state of its workload. A fault of the pod stays first."""
    stated = {check.key for check in result.checks}
    findings = [finding for finding in workload_findings(model, item) if finding.key not in stated]
    if result.ok is False:
        findings = [finding for finding in findings if finding.severity is not Severity.OK]
    both = report_result(Report(result.title, [*result.checks, *findings]))
    title = result.title
    if findings and result.ok is not False and both.ok is False:
        title = findings[0].title
    elif findings and result.ok is not False:
        title = join(" ", (tr("{text}.", text=findings[0].title), title))
    if both.ok is False:
        result = replace(result, ok=False, worst=min(result.worst, both.worst, key=RANK.__getitem__))
    added = (finding for finding in findings if finding.severity is not Severity.OK)
    return replace(result, title=title, checks=both.checks, findings=[*result.findings, *added])
