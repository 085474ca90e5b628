"""Describe an object, and whether it is changing, being deleted, or lacks what it should have created."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.commands.ko.diagnose.checks import subnet_summary
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.fault import Fault, Passed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.links import is_missing
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import ObjectKey
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.objects.deletions import StuckDeletion, deletion_obstacle
from ko_tui.backend.network.objects.readiness import SEE_CONTROLLER_LOG
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.summary import describe_subject, summarize_rules
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.texts.i18n import N_, tr


class _OfObject(TextOnly, frozen=True):
    kind: str
    name: str


class JustChanged(_OfObject, frozen=True):
    key = "object.changing"
    severity = Severity.UNKNOWN
    title = N_("{kind} {name} has just changed")
    advice = N_("Check again in a few seconds.")


class BeingDeleted(_OfObject, frozen=True):
    key = StuckDeletion.key  # type: ignore[for-output]
    severity = Severity.UNKNOWN
    title = N_("{kind} {name} is being deleted")
    evidence: str


class NotCreated(_OfObject, frozen=True):
    key = "object.not_created"
    missing: ObjectKey
    advice: str

    @property
    def title(self) -> str:
        text = N_("{kind} {name} has no effect: its {target} {key} does not exist")
        return tr(text, kind=self.kind, name=self.name, target=self.missing[0], key=self.missing[1])


class PolicyRule(Passed, frozen=True):
    key = "object.rule"
    title = N_("Rule")
    evidence: str


class PolicySubject(PolicyRule, frozen=True):
    title = N_("Selects")


class Created(Passed, frozen=True):
    key = "object.created"
    title = N_("Created")
    evidence: str


def deletion(model: Model, item: TypedObject, checks: Sequence[Finding]) -> Iterator[Finding]:
    """Yield what an object waits for if it is being deleted, and that has not taken too long yet."""
    if item.is_terminating and not any(check.fault.is_like(StuckDeletion) for check in checks):
        yield Finding.of(BeingDeleted(item.kind, item.key, deletion_obstacle(model, item)[1]))


def not_created(model: Model, item: TypedObject) -> list[Finding]:
    """Return a finding for each object that the controller should have made of one. Raises UnreadError."""
    advice = tr(SEE_CONTROLLER_LOG, namespace=model.namespace, name=item.name)
    return [
        Finding.of(NotCreated(item.kind, item.key, (kind, key), advice))
        for kind, key in item.creates()
        if item.is_ready and is_established(model, item) and is_missing(model, kind, key)
    ]


def description(item: TypedObject) -> Iterator[Finding]:
    """Yield the addresses of a Subnet. Then yield the rules of a policy, or when any other object was created."""
    if isinstance(item, Subnet):
        yield subnet_summary(item)
    policy = decode_policy(item.kind, item.raw) if item.kind in POLICY_KINDS else None
    rows = (
        [PolicySubject(describe_subject(policy)), *map(PolicyRule, summarize_rules(policy))] if policy else []
    )
    stated: list[Fault] = [row for row in rows if row.evidence]
    yield from map(Finding.of, stated or [Created(item.metadata.creation_timestamp)])
