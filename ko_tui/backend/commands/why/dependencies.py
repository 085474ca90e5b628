"""Join the problems of what a pod or Service depends on with its own findings."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.pod_states.steps import ComponentDown
from ko_tui.backend.commands.why.connection_faults import losses_in
from ko_tui.backend.model.dependencies import created_by
from ko_tui.backend.model.finding import CausedBy, Finding, is_consequence
from ko_tui.backend.model.findings import add_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Cost, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.dependency_checks import RelatedProblems, first_findings, related_problems
from ko_tui.backend.network.messages.errors import ObjectError
from ko_tui.backend.network.objects.subject import needs_network
from ko_tui.texts.i18n import tr

_FOR_SETUP = ~(Capability.RUNNING | Capability.READY)  # all but the pod itself


class Additions(NamedTuple):
    """Findings to add: ``causes`` that affect an object, its ``own`` problems, and ``others`` of its dependencies."""

    causes: list[Finding]
    own: list[Finding]
    others: list[Finding]


def additions(
    model: Model,
    item: TypedObject,
    related: RelatedProblems,
    stated: Sequence[Finding],
    ok: bool | None = None,
) -> Additions:
    """Return the first causes among the ``related`` problems that no ``stated`` finding has.

    If a running pod has lost a connection, only the cause of that precedes it. Failed reads are added if the
    answer is ``ok`` so far; otherwise its own steps have the error.
    """
    roots = _unstated_roots(related, stated)
    own = [problem for problem in related.problems if (item.kind, item.key) in problem.objects(model)]
    behind = [*map(related.result.causes.get, own), *_causes_of(related, stated)]
    causes = [root for root in roots if _affects(root, item, behind)]
    own += causes
    lost = [finding for finding in stated if finding.severity is Severity.CRITICAL][:1]
    if lost and isinstance(item, Pod) and item.ip:
        causes = [root for root in causes if root in _causes_of(related, lost)]
    findings = first_findings(model, (root for root in roots if root in own and root not in causes))
    for error in related.own_errors:
        if ok and error.is_error:
            add_unread(findings, error)
    others = (root for root in roots if root not in own)
    return Additions(first_findings(model, causes), findings, first_findings(model, others))


def _unstated_roots(related: RelatedProblems, stated: Sequence[Finding]) -> list[Problem]:
    """Return the first causes, except those that are stated as another check has seen them."""
    shown = _stated_problems(related, stated)
    components = {each.fault.name for each in stated if isinstance(each.fault, ComponentDown)}
    return [
        root
        for root in related.roots
        if root not in shown and root.name not in components
        if not any(root.owner == problem.owner and root.explains(problem) for problem in shown)
    ]


def _stated_problems(related: RelatedProblems, stated: Sequence[Finding]) -> list[Problem]:
    categories = [each.fault.category for each in stated] + [each.loss.category for each in losses_in(stated)]
    return [problem for problem in related.problems if problem.category in categories]


def _causes_of(related: RelatedProblems, stated: Sequence[Finding]) -> list[Problem | None]:
    return list(map(related.result.causes.get, _stated_problems(related, stated)))


def _affects(root: Problem, item: TypedObject, known_causes: Iterable[Problem | None]) -> bool:
    """Return whether a problem affects an object: it causes a known problem, or stops what the object needs.

    Every object needs its physical network, and a pod needs its node. A pod that waits for its network needs all
    components.
    """
    needed = Capability.UPLINK
    if isinstance(item, Pod):
        needed |= _FOR_SETUP if needs_network(item) and not item.ip else Capability.NODE
    return root.severity is not Severity.INFO and (root in known_causes or bool(root.stops & needed))


def vpc_warnings(model: Model, item: TypedObject, related: RelatedProblems) -> list[Problem]:
    """Return the warnings about an object's Vpc that cause no other problem. They concern certain destinations."""
    causes = set(related.result.causes.values())
    return [
        root
        for root in related.roots
        if root.severity is Severity.WARNING and root.subject.object[0] == "Vpc" and root not in causes
        if (item.kind, item.key) not in root.objects(model)
    ]


def own_first(
    model: Model, item: TypedObject, related: RelatedProblems, checks: Sequence[Finding]
) -> list[Finding]:
    """Return the checks of an object with the problems of its dependencies last, unless they have an effect there."""
    others = {(other.fault.category, other.object) for other in additions(model, item, related, ()).others}
    others -= {(root.category, root.about) for check in checks if (root := check.detail(CausedBy))}
    return sorted(checks, key=lambda check: (check.fault.category, check.object) in others)


def problems_of_object(model: Model, item: TypedObject, *others: ObjectKey) -> RelatedProblems:
    """Return the problems that ``status`` finds in an object, what it creates or depends on, and ``others``."""
    own = [(each.kind, each.key) for each in (item, *created_by(model, item))]
    return related_problems(model, [*own, *others], Cost.EXTRA_READS, own=own)


def as_own_error(item: TypedObject, check: Finding) -> Finding:
    """Return an error that repeats in a log as a fault of its object, without the advice that leads here."""
    error = check.fault
    if not isinstance(error, ObjectError) or (error.kind, error.path) != (item.kind, item.key):
        return check
    advice = "" if is_consequence(check) else tr("Correct what the error names. It is retried automatically.")
    return replace(check, severity=Severity.WARNING, next_step=advice)
