"""Check objects and all that they depend on, for ``why`` and ``trace``."""

from collections.abc import Collection, Iterable, Sequence
from itertools import chain

from msgspec import Struct

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.model.checks import CheckResult, check_subjects, prefetch, with_dependencies
from ko_tui.backend.model.dependencies import SHARED_COMPONENTS, dependencies
from ko_tui.backend.model.finding import Finding, causes_first
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import COMPONENT, Cost, LogProblem, ObjectKey, Problem, Subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.subjects import subjects_of
from ko_tui.backend.model.unread import UnreadError


class RelatedProblems(Struct, frozen=True):
    """The problems of some objects and of their dependencies. Each cause precedes its effects."""

    problems: Sequence[Problem]
    result: CheckResult
    # The failed reads for the objects themselves, not for their dependencies.
    own_errors: Sequence[UnreadError]

    @property
    def roots(self) -> list[Problem]:
        """The problems that follow from no other."""
        return [problem for problem in self.problems if problem not in self.result.causes]


def first_findings(model: Model, roots: Iterable[Problem]) -> list[Finding]:
    """Return the findings of some first causes, the most serious first."""
    return causes_first(cluster_findings(roots, {}, model.namespace))


def related_problems(
    model: Model, keys: Collection[ObjectKey], cost: Cost, *, own: Collection[ObjectKey] = ()
) -> RelatedProblems:
    """Return the problems of some objects and of their dependencies. Raises only when cancelled.

    ``cost`` limits their checks. ``own`` are the objects that the user asks about: they get every check, and their
    notes are kept. If a problem also names other objects, those are checked too, since they may be its cause.
    """
    needed = dependencies(model, keys)

    def check(further: Iterable[ObjectKey] = ()) -> CheckResult:
        return check_subjects(model, _subjects(model, needed, cost, own, further))

    result = check()
    problems = [
        problem for problem in (*result.problems, *result.expected) if _concerns(model, problem, needed, own)
    ]
    further = {key for problem in problems for key in dependencies(model, problem.objects(model))}
    if further := further.difference(needed):
        result = check(sorted(further))
    faults = {
        each
        for each in result.problems
        if each.severity is not Severity.INFO
        or each.subject.object in own
        or (isinstance(each, LogProblem) and not set(own).isdisjoint(each.objects(model)))
    }
    kept = (problem for problem in problems if problem in faults or result.causes.get(problem) in faults)
    ordered = (each for problem in kept for each in (result.causes.get(problem, problem), problem))
    errors = {
        subject: each for subject, each in result.unread.items() if not subject or subject.object in keys
    }
    return RelatedProblems(list(dict.fromkeys(ordered)), result, CheckResult(unread=errors).errors)


def read_related(
    model: Model, keys: Collection[ObjectKey], cost: Cost, *, own: Collection[ObjectKey] = ()
) -> None:
    """Read the facts for :func:`related_problems` without checking them. Raises KoError."""
    prefetch(model, with_dependencies(model, _subjects(model, dependencies(model, keys), cost, own)))


def _subjects(
    model: Model,
    needed: Sequence[ObjectKey],
    cost: Cost,
    own: Collection[ObjectKey],
    further: Iterable[ObjectKey] = (),
) -> Iterable[Subject]:
    return chain(
        subjects_of(model, [*needed, (COMPONENT, CENTRAL)], cost),
        subjects_of(model, further, Cost.PATH),
        subjects_of(model, own, Cost.WHOLE_KIND),
    )


def _concerns(
    model: Model, problem: Problem, needed: Collection[ObjectKey], own: Collection[ObjectKey]
) -> bool:
    """Return whether a problem belongs in the answer.

    It does if a ``needed`` object has it, if it is on a node or in a Subnet that the user asks about (``own``), or
    if it is a critical problem of the control plane.
    """
    objects = set(problem.objects(model))
    named = ("Node", problem.node), ("Subnet", problem.subnet)
    if any(name and (kind, name) in own for kind, name in named) and problem.severity is not Severity.INFO:
        return True
    if not objects.isdisjoint(own) or (
        problem.severity is Severity.CRITICAL and objects.intersection(SHARED_COMPONENTS)
    ):
        return True
    nodes = [name for kind, name in needed if kind == "Node"]
    return not objects.isdisjoint(needed) and problem.concerns(nodes)
