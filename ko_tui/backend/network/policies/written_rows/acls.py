"""Compare the ACLs of a port group or switch with those that its owner needs, by all that decides about a packet."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ko_tui.backend.model.model import Model
from ko_tui.backend.network.policies.acls import DROPS, FIRST_TIERED_RELEASE, AclSpec
from ko_tui.backend.network.policies.written_rows.differences import (
    AlteredRules,
    FilterScope,
    NoBasicAcl,
    NotInForce,
    PolicyDifference,
    TooClosed,
    TooOpen,
)
from ko_tui.ovn.addresses import canonical_networks
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr

_MAX_ALTERED_COLUMNS = 1


class AclRule(NamedTuple):
    """The columns of an ACL that decide about a packet. ``after_lb`` has an effect only in ``from-lport``."""

    direction: str
    priority: int
    match: str
    action: str
    tier: int
    after_lb: bool

    @classmethod
    def of_spec(cls, acl: AclSpec, *, has_tiers: bool = True) -> AclRule:
        after_lb = acl.after_lb and acl.direction == "from-lport"
        return cls(acl.direction, acl.priority, acl.match, acl.action, acl.tier if has_tiers else 0, after_lb)

    @classmethod
    def of_row(cls, acl: Row) -> AclRule:
        after_lb = acl["direction"] == "from-lport" and acl.get("options", {}).get("apply-after-lb") == "true"
        return cls(
            acl["direction"], acl["priority"], acl["match"], acl["action"], acl.get("tier", 0), after_lb
        )

    @property
    def canonical(self) -> AclRule:
        """The rule with its addresses in the notation in which they are compared."""
        return self._replace(match=canonical_networks(self.match))

    @property
    def drops(self) -> bool:
        return self.action in DROPS

    def __str__(self) -> str:
        """Return it as ``ovn-nbctl acl-list`` does."""
        return f"{self.direction} {self.priority} ({self.match}) {self.action}"


class AclChange(NamedTuple):
    """An ACL that is missing, is not needed, or was altered. ``uuid`` is that of ``actual``."""

    expected: AclRule | None
    actual: AclRule | None = None
    uuid: str = ""
    is_basic: bool = False

    @property
    def problem(self) -> type[PolicyDifference]:
        """What it does to traffic."""
        expected = self.expected
        actual = self.actual
        if actual and actual.drops and not (expected and expected.drops):
            return TooClosed
        if expected is None:
            return AlteredRules if actual and actual.action == "pass" else TooOpen
        if expected.drops:
            return AlteredRules if actual and actual.drops else NotInForce
        if actual is not None or expected.action == "pass":
            return AlteredRules
        return NoBasicAcl if self.is_basic else TooClosed

    def fields(self) -> dict[str, Any]:
        """Return the fields of its difference."""
        how = "different" if self.expected else "stale"
        return {
            "type": how if self.actual else "missing",
            "scope": FilterScope(frozenset(acl.direction for acl in (self.expected, self.actual) if acl)),
            "table": "ACL",
            "uuid": self.uuid,
            "expected": str(self.expected or ""),
            "actual": str(self.actual or ""),
            "seen": self.describe(),
        }

    def describe(self) -> str:
        """Return what differs, as a phrase."""
        if self.actual is None:
            return tr("ACL {acl} is missing", acl=str(self.expected))
        if self.expected is None:
            return tr("ACL {acl} matches none of its rules", acl=str(self.actual))
        column = _other_columns(self.expected, self.actual)[0]
        return tr(
            "ACL {uuid} has {column} {actual}, expected {expected}",
            uuid=self.uuid[:8],
            column=column.replace("after_lb", "apply-after-lb"),
            actual=_shown(getattr(self.actual, column)),
            expected=_shown(getattr(self.expected, column)),
        )


def acl_rows(model: Model, parent: Row | None) -> list[Row]:
    """Return the ACLs of a port group or switch."""
    return [acl for uuid in (parent["acls"] if parent else ()) if (acl := model.row("ACL", uuid))]


def is_by_hand(acl: Row) -> bool:
    """Return whether Kube-OVN did not write an ACL. It names the port group or switch in each of its own."""
    return "parent" not in acl["external_ids"]


def acl_changes(
    model: Model, rows: Sequence[Row], needed: Iterable[AclSpec], permitted: Iterable[AclSpec] = ()
) -> list[AclChange]:
    """Return how the rows differ from the ``needed`` ACLs. ``permitted`` ones may exist, as may those made by hand."""
    has_tiers = model.release >= FIRST_TIERED_RELEASE and all("tier" in row for row in rows)
    actual = {AclRule.of_row(row): row for row in rows}
    expected = {AclRule.of_spec(acl, has_tiers=has_tiers): acl for acl in needed}
    if actual.keys() == expected.keys():
        return []
    present = {rule.canonical for rule in actual}
    known = {rule.canonical for rule in expected}
    known.update(AclRule.of_spec(acl, has_tiers=has_tiers).canonical for acl in permitted)
    others = {
        rule: row["_uuid"]
        for rule, row in actual.items()
        if rule.canonical not in known and not is_by_hand(row)
    }
    changes = []
    for rule, acl in expected.items():
        if rule.canonical not in present:
            altered = next(_similar(rule, others), None)
            changes.append(AclChange(rule, altered, others.pop(altered) if altered else "", acl.is_basic))
    return [*changes, *(AclChange(None, rule, uuid) for rule, uuid in others.items())]


def _similar(rule: AclRule, others: Collection[AclRule]) -> Iterator[AclRule]:
    """Yield the ACLs that differ in one column, first those with the same match."""
    for other in sorted(others, key=lambda other: other.match != rule.match):
        if len(_other_columns(rule, other)) <= _MAX_ALTERED_COLUMNS:
            yield other


def _other_columns(first: AclRule, second: AclRule) -> list[str]:
    columns = [
        name
        for name, left, right in zip(first._fields, first.canonical, second.canonical, strict=True)
        if left != right
    ]
    return [name for name in columns if name != "after_lb" or "direction" not in columns]


def _shown(value: object) -> str:
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return f"({text})" if " " in text else text
