"""Join the problems of what a pod or Service depends on with its own findings."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Problem
from ko_tui.backend.network.dependency_checks import RelatedProblems, first_findings
from ko_tui.backend.network.objects.subject import needs_network
from ko_tui.texts.i18n import tr

_FOR_SETUP = ~(Capability.RUNNING | Capability.READY)  # all but the pod itself


class Additions(NamedTuple):
    """The first causes that the findings of an object lack. The ``others`` are not known to affect it."""

    causes: list[Finding]
    own: list[Finding]
    others: list[Finding]


def additions(
    model: Model, item: TypedObject, related: RelatedProblems, stated: Sequence[Finding]
) -> Additions:
    """Return the first causes among the ``related`` problems that no ``stated`` finding has."""
    known = {key for finding in stated for key in (finding.key, finding.facts.get("reason"))}
    components = {finding.facts["name"] for finding in stated if finding.key == "pod.component"}
    own = [problem for problem in related.problems if (item.kind, item.key) in problem.objects(model)]
    effects = (problem for problem in related.problems if problem in own or problem.key in known)
    causes = {related.result.causes.get(problem) for problem in effects}
    is_waiting = isinstance(item, Pod) and needs_network(item) and not item.ip
    required = _FOR_SETUP if is_waiting else Capability.UPLINK
    groups: tuple[list[Problem], ...] = [], [], []
    for root in related.roots:
        if root.key not in known and root.facts()["name"] not in components:
            is_cause = root in causes or root.stops & required
            groups[0 if is_cause else 1 if root in own else 2].append(root)
    return Additions(*(first_findings(model, group) for group in groups))


def with_additions(result: ReportResult, item: TypedObject, added: Additions) -> ReportResult:
    """Return a result that begins with the causes, and has the first of them in its title."""
    title = result.title
    if added.causes:
        title = tr("{name} is affected: {text}", name=item.key, text=added.causes[0].title)
    elif result.ok is not False:
        title = added.own[0].title
    report = Report(title, [*added.causes, *result.checks, *added.own])
    return replace(report_result(report), has_steps=True, source=result.source)
