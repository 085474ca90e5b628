"""Join the problems of what a pod or Service depends on with its own findings."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.finding import Finding, Report, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Problem
from ko_tui.backend.network.dependency_checks import RelatedProblems, first_findings
from ko_tui.backend.network.objects.subject import needs_network
from ko_tui.backend.network.ports.row_differences import NoPort
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.texts.i18n import tr

_FOR_SETUP = ~(Capability.RUNNING | Capability.READY)  # all but the pod itself


class Additions(NamedTuple):
    """Findings to add: ``causes`` that affect an object, its ``own`` problems, and ``others`` of its dependencies."""

    causes: list[Finding]
    own: list[Finding]
    others: list[Finding]


def additions(
    model: Model, item: TypedObject, related: RelatedProblems, stated: Sequence[Finding]
) -> Additions:
    """Return the first causes among the ``related`` problems that no ``stated`` finding has."""
    known = _stated_keys(stated)
    components = {finding.facts["name"] for finding in stated if finding.key == "pod.component"}
    roots = [
        root for root in related.roots if root.key not in known and root.facts().get("name") not in components
    ]
    own = [problem for problem in related.problems if (item.kind, item.key) in problem.objects(model)]
    effects = [problem for problem in related.problems if problem in own or problem.key in known]
    causes = [root for root in roots if _affects(root, item, map(related.result.causes.get, effects))]
    return Additions(
        first_findings(model, causes),
        first_findings(model, (root for root in roots if root in own and root not in causes)),
        first_findings(model, (root for root in roots if root not in (*own, *causes))),
    )


def _stated_keys(stated: Sequence[Finding]) -> set[str | None]:
    keys = {key for finding in stated for key in (finding.key, finding.facts.get("reason"))}
    return keys | {NoPort.key} if Missing.key in keys else keys  # one fault, seen in both databases


def _affects(root: Problem, item: TypedObject, known_causes: Iterable[Problem | None]) -> bool:
    """Return whether a problem affects an object: it causes a known problem, or stops what the object needs.

    Every object needs its physical network, and a pod needs its node. A pod that waits for its network needs all
    components.
    """
    needed = Capability.UPLINK
    if isinstance(item, Pod):
        needed |= _FOR_SETUP if needs_network(item) and not item.ip else Capability.NODE
    return root.severity is not Severity.INFO and (root in known_causes or bool(root.stops & needed))


def with_additions(result: ReportResult, item: TypedObject, added: Additions) -> ReportResult:
    """Return a result that begins with the causes, and has the first of them in its title."""
    title = result.title
    if added.causes:
        title = tr("{name} is affected: {text}", name=item.key, text=added.causes[0].title)
    elif result.ok is not False and added.own[0].severity is not Severity.INFO:
        title = added.own[0].title
    report = Report(title, [*added.causes, *result.checks, *added.own])
    return replace(report_result(report), has_steps=True, source=result.source)
