"""Check objects and all that they depend on, for ``why`` and ``trace``."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from itertools import chain

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.dependencies import SHARED_COMPONENTS, dependencies
from ko_tui.backend.model.finding import Finding, Severity, causes_first
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import COMPONENT, Cost, ObjectKey, Problem
from ko_tui.backend.model.subjects import subjects_of
from ko_tui.backend.model.unread import UnreadError


class RelatedProblems(Struct, frozen=True):
    """The ``problems`` of some objects and of their dependencies. Each cause precedes its effects."""

    problems: Sequence[Problem]
    result: CheckResult
    own_errors: Sequence[UnreadError]  # of the checks of the objects themselves

    @property
    def roots(self) -> list[Problem]:
        """The problems that follow from no other."""
        return [problem for problem in self.problems if problem not in self.result.causes]


def first_findings(model: Model, roots: Iterable[Problem]) -> list[Finding]:
    """Return the findings of some first causes, the most serious first. Their advice has the cluster's options."""
    add_flags = model.cluster.options.add_cluster_flags_to_advice
    findings = causes_first(cluster_findings(roots, {}, model.namespace))
    return [replace(finding, next_step=add_flags(finding.next_step)) for finding in findings]


def related_problems(
    model: Model, keys: Collection[ObjectKey], cost: Cost, *, own: Collection[ObjectKey] = ()
) -> RelatedProblems:
    """Check some objects and their dependencies, within a cost. Raises only when cancelled.

    ``own`` are those of the objects that the user asks about. They get all their checks, whatever these cost, and
    their notes count too. The objects that may have caused a problem are checked as well.
    """
    needed = dependencies(model, keys)

    def check(further: Iterable[ObjectKey] = ()) -> CheckResult:
        subjects = chain(
            subjects_of(model, [*needed, (COMPONENT, CENTRAL)], cost),
            subjects_of(model, further, Cost.PATH),
            subjects_of(model, own, Cost.WHOLE_KIND),
        )
        return check_subjects(model, subjects)

    result = check()
    problems = [
        problem for problem in (*result.problems, *result.expected) if _concerns(model, problem, needed, own)
    ]
    further = {key for problem in problems for key in dependencies(model, problem.objects(model))}
    if further := further.difference(needed):
        result = check(sorted(further))
    faults = {
        each for each in result.problems if each.severity is not Severity.INFO or each.subject.object in own
    }
    kept = (problem for problem in problems if problem in faults or result.causes.get(problem) in faults)
    ordered = (each for problem in kept for each in (result.causes.get(problem, problem), problem))
    errors = {
        subject: errors for subject, errors in result.unread.items() if not subject or subject.object in keys
    }
    return RelatedProblems(list(dict.fromkeys(ordered)), result, CheckResult(unread=errors).errors)


def _concerns(
    model: Model, problem: Problem, needed: Collection[ObjectKey], own: Collection[ObjectKey]
) -> bool:
    """Return whether a problem is one of the ``needed`` objects, or is on a node or in a Subnet among the ``own``.

    Of the control plane, only a critical problem counts.
    """
    objects = set(problem.objects(model))
    named = ("Node", problem.facts().get("node")), ("Subnet", problem.facts().get("subnet"))
    if any(key in named for key in own) and problem.severity is not Severity.INFO:
        return True
    if not objects.isdisjoint(own) or (
        problem.severity is Severity.CRITICAL and objects.intersection(SHARED_COMPONENTS)
    ):
        return True
    nodes = [name for kind, name in needed if kind == "Node"]
    return not objects.isdisjoint(needed) and problem.concerns(nodes)
