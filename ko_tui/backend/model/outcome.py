"""The five outcomes of a connection, which all commands share."""

from __future__ import annotations

from enum import StrEnum

from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr

LOST_REPLY = "reply_lost"  # the key for a packet that arrives, but whose reply does not
_FILTERING_KINDS = frozenset({"NetworkPolicy", "SecurityGroup", "Subnet", *CLUSTER_POLICY_KINDS})


class Outcome(StrEnum):
    """What happens to a connection: to its request and its reply. The values appear in JSON."""

    DELIVERED = "delivered"  # tried, or read to its end
    ALLOWED = "allowed"  # by OVN alone, or up to the edge of the cluster or a VM's guest
    BLOCKED = "blocked"  # by a policy, on purpose
    FAILS = "fails"  # always, or for some connections
    NOT_CHECKED = "not_checked"  # a part inside the cluster was refused, not understood or left out

    @classmethod
    def of(cls, works: bool | None, *, is_end_to_end: bool = False, is_by_policy: bool = False) -> Outcome:
        """Return the outcome of a connection that works, does not, or may."""
        if works is None:
            return cls.NOT_CHECKED
        if works:
            return cls.DELIVERED if is_end_to_end else cls.ALLOWED
        return cls.BLOCKED if is_by_policy else cls.FAILS

    @property
    def label(self) -> str:
        """Its translated name."""
        return tr(_LABELS[self])

    def headline(self, detail: str) -> str:
        """Return its name, followed by a sentence."""
        return tr("{name}: {text}", name=self.label, text=detail)


_LABELS = {
    Outcome.DELIVERED: N_("Delivered"),
    Outcome.ALLOWED: N_("Allowed"),
    Outcome.BLOCKED: N_("Blocked"),
    Outcome.FAILS: N_("Fails"),
    Outcome.NOT_CHECKED: N_("Not checked"),
}


def is_blocked_by_policy(reason: str, cause: ObjectRef | None) -> bool:
    """Return whether a loss with the key ``reason`` is by a rule in the spec of an object, and not by a manual row."""
    kind = cause.kind if cause else ""
    if reason in ("acl", "reject", "nic_sends", LOST_REPLY):
        return kind in _FILTERING_KINDS
    return (reason, kind) == ("policy", "Vpc")
