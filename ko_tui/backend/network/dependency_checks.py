"""Check objects and all that they depend on, for ``why`` and ``trace``. This registers the checks that it needs."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import nics_of_pod
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.dependencies import SHARED_COMPONENTS, dependencies, object_of
from ko_tui.backend.model.finding import Finding, Severity, causes_first
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem, Subject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.references import Referrer
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services import health_check_sources, health_checks
from ko_tui.backend.network.subnets import counters

__all__ = [
    "RelatedProblems",
    "counters",
    "first_findings",
    "health_check_sources",
    "health_checks",
    "related_problems",
]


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
    model: Model, keys: Collection[ObjectKey], own: Sequence[Subject] = (), *, is_thorough: bool = True
) -> RelatedProblems:
    """Check objects, some further subjects of their ``own``, and their dependencies. Raises only when cancelled.

    Unless it ``is_thorough``, this reads no logs, no northbound rows and nothing of the control plane. The objects
    that may have caused a problem are checked as well.
    """
    needed = dependencies(model, keys)
    subjects = [*own, *_subjects(model, needed)]
    if is_thorough:
        from ko_tui.backend.network.costly_subjects import costly_subjects, wider_subjects  # loads all checks

        subjects += costly_subjects(model, keys, needed)
        subjects += wider_subjects(model, keys, needed) if own else ()
    result = check_subjects(model, subjects)
    problems = [
        problem for problem in (*result.problems, *result.expected) if _concerns(model, problem, needed, own)
    ]
    further = {key for problem in problems for key in dependencies(model, problem.objects(model))}
    if further := further.difference(needed):
        result = check_subjects(model, [*subjects, *_subjects(model, sorted(further))])
    faults = {each for each in result.problems if each.severity is not Severity.INFO or each.subject in own}
    kept = (problem for problem in problems if problem in faults or result.causes.get(problem) in faults)
    ordered = (each for problem in kept for each in (result.causes.get(problem, problem), problem))
    unread = {
        subject: errors for subject, errors in result.unread.items() if subject and subject.object in keys
    }
    return RelatedProblems(
        list(dict.fromkeys(ordered)), result, CheckResult(unread=dict(unread.items())).errors
    )


def _concerns(model: Model, problem: Problem, needed: Collection[ObjectKey], own: Sequence[Subject]) -> bool:
    """Return whether a problem is one of the needed objects, or is on the node or in the Subnet that is asked about.

    Of the control plane, only a critical one counts.
    """
    objects = set(problem.objects(model))
    named = ("Node", problem.facts().get("node")), ("Subnet", problem.facts().get("subnet"))
    if any(subject.object in named for subject in own) and problem.severity is not Severity.INFO:
        return True
    if problem.subject in own or (
        problem.severity is Severity.CRITICAL and objects.intersection(SHARED_COMPONENTS)
    ):
        return True
    nodes = [name for kind, name in needed if kind == "Node"]
    return not objects.isdisjoint(needed) and problem.concerns(nodes)


def _subjects(model: Model, keys: Collection[ObjectKey]) -> Iterator[Subject]:
    """Yield the subjects of objects whose checks read little more than a trace does anyway."""
    for item in filter(None, (object_of(model, key) for key in keys)):
        yield from (kind.of(item) for kind in (ObjectStatus, ObjectSubject, SubnetGateway, Referrer))
        if isinstance(item, Pod):
            yield from map(Nic.of, filter(needs_port, nics_of_pod(item)))
        elif isinstance(item, Node):
            yield NodeSubject.named(item.name)
