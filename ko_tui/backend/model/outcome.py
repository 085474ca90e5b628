"""The five outcomes of a connection, which all commands share."""

from enum import StrEnum
from functools import cached_property

from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS
from ko_tui.backend.model.fault import Fault
from ko_tui.ovn.object_ref import ManualRule, ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import tr

_FILTERING_KINDS = frozenset({"NetworkPolicy", "SecurityGroup", "Subnet", *CLUSTER_POLICY_KINDS})


class Outcome(StrEnum):
    """What happens to a connection: to its request and its reply. The worst is first. The values appear in JSON."""

    FAILS = "fails"  # always, or for some connections
    BLOCKED = "blocked"  # by a policy, on purpose
    NOT_CHECKED = "not_checked"  # a part inside the cluster was refused, not understood or left out
    ALLOWED = "allowed"  # by all that was read; no real connection was seen
    DELIVERED = "delivered"  # a probe, or a recent connection of the application

    @classmethod
    def of(cls, works: bool | None, *, is_end_to_end: bool = False, is_by_policy: bool = False) -> Outcome:
        """Return the outcome of a connection that works, does not, or may."""
        if works is None:
            return cls.NOT_CHECKED
        if works:
            return cls.DELIVERED if is_end_to_end else cls.ALLOWED
        return cls.BLOCKED if is_by_policy else cls.FAILS

    @cached_property
    def rank(self) -> int:
        """A sort key that puts the worst first."""
        return list(Outcome).index(self)

    @cached_property
    def works(self) -> bool | None:
        """Yes, no, or None if that is unknown. These are the exit statuses 0, 1 and 3."""
        match self:
            case Outcome.ALLOWED | Outcome.DELIVERED:
                return True
            case Outcome.FAILS | Outcome.BLOCKED:
                return False
            case Outcome.NOT_CHECKED:
                return None

    @property
    def label(self) -> str:
        """Its translated name."""
        match self:
            case Outcome.FAILS:
                return tr("Fails")
            case Outcome.BLOCKED:
                return tr("Blocked")
            case Outcome.NOT_CHECKED:
                return tr("Not checked")
            case Outcome.ALLOWED:
                return tr("Allowed")
            case Outcome.DELIVERED:
                return tr("Delivered")

    def headline(self, detail: str) -> str:
        """Return its name, followed by a sentence."""
        return tr("{name}: {text}", name=self.label, text=detail)


def is_blocked_by_policy(reason: Reason, cause: ObjectRef | None) -> bool:
    """Return whether a drop is by a rule in the spec of an object, and not by a manual row."""
    kind = cause.kind if cause else ""
    if reason in (Reason.ACL, Reason.REJECT):
        return kind in _FILTERING_KINDS
    return (reason, kind) == (Reason.POLICY, "Vpc")


def is_rule_of_policy(row: ObjectRef) -> bool:
    """Return whether the packets that a northbound row drops count as blocked."""
    reason = Reason.ACL if row.kind == "ACL" else Reason.POLICY
    return not isinstance(row, ManualRule) and is_blocked_by_policy(reason, row.owner)


class WithOutcome(Fault, frozen=True):
    """A check or a step whose row has the sign of an outcome."""

    @property
    def outcome(self) -> Outcome | None:
        raise NotImplementedError
