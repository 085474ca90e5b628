"""The ways in which the rows of a policy can be wrong, and the connections that they affect."""

from collections.abc import Iterable
from typing import Any, ClassVar, NamedTuple, Self

from ko_tui.backend.access.objects import HasMetadata
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import AclPassage, PacketPath
from ko_tui.backend.model.row_subjects import row_subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.network.difference import Difference, last_change
from ko_tui.backend.network.policies.rows import ACL_ACTIONS, LOGGED_ACTIONS_ANNOTATION
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr

_RESET_GROUP = N_(
    "Reset the group's status and restart kube-ovn-controller, which then rewrites it "
    "({interrupts_controller}): kubectl patch security-groups {owner_name} --subresource=status "
    "--type=merge -p 'status: {{ingressLastSyncSuccess: false, egressLastSyncSuccess: false}}' && kubectl "
    "rollout restart -n {namespace} deployment kube-ovn-controller"
)


def _advice(kind: str, item: HasMetadata, namespace: str) -> str:
    """Return how to make the controller, which runs in ``namespace``, write the rows of an object again."""
    if not kind.endswith("NetworkPolicy"):
        text = _RESET_GROUP if kind == "SecurityGroup" else Difference.advice
        return tr(text, owner_name=item.name, namespace=namespace)
    if kind == "NetworkPolicy":
        return tr(
            "Change an annotation, so that kube-ovn-controller rewrites the policy: kubectl annotate -n "
            "{owner_namespace} networkpolicy {owner_name} --overwrite ovn.kubernetes.io/resync=$(date +%s)",
            owner_name=item.name,
            owner_namespace=item.namespace,
        )
    # A restart of v1.16.2 does not always restore these rows. It watches only this annotation, and skips unknown words.
    logged = item.annotations.get(LOGGED_ACTIONS_ANNOTATION, "").split(",")
    return tr(
        "Change this annotation, so that kube-ovn-controller rewrites the policy. Logging stays the same: kubectl "
        "annotate {kind} {owner_name} --overwrite ovn.kubernetes.io/log_acl_actions={actions}$(date +%s)",
        kind=kind.lower(),
        owner_name=item.name,
        actions="".join(f"{action}," for action in ACL_ACTIONS.values() if action in logged),
    )


def match_in(acl: str) -> str:
    """Return the match of an ACL that is written as ``ovn-nbctl acl-list`` does."""
    return acl.partition(" (")[2].rpartition(") ")[0]


class FilterScope(NamedTuple):
    """The connections that a difference can change: those in these ACL ``directions``.

    Without a ``peer``, they are those of its affected pods. With that address or CIDR, they are those between it and
    the pods ``members``; None stands for the pods of any security group. ``examples`` are addresses that
    a missing set should have.
    """

    directions: frozenset[str]
    peer: str = ""
    members: frozenset[str] | None = None
    examples: tuple[str, ...] = ()


class PolicyDifference(Difference, frozen=True, kw_only=True):
    """A difference in the port group, ACLs or address sets of an object. Its ``case`` is the kind of that object."""

    scope: FilterScope

    may_drop: ClassVar[bool] = True
    """Whether it can be why a connection is dropped."""
    may_pass: ClassVar[bool] = True
    on_connection: ClassVar[str] = N_("OVN is out of sync with {kind} {name}: {seen}.")
    advice = "{fix}"

    @classmethod
    def of(
        cls, model: Model, kind: str, item: HasMetadata, inputs: Iterable[HasMetadata] = (), **fields: Any
    ) -> Self:
        """Return a difference of an object. The controller also writes the row when one of the ``inputs`` changes."""
        return cls(
            subject=row_subject(kind, item.key),
            case=kind,
            changed_at=last_change(item, *inputs),
            fix=_advice(kind, item, model.namespace),
            **fields,
        )

    def affects(self, path: PacketPath) -> bool:
        return path.acls is not None and self.may_change(path.acls) and self._has_deciding_acl(path.acls)

    def may_change(self, passage: AclPassage) -> bool:
        """Return whether it can be why the ACLs of a NIC drop, or pass, a connection."""
        scope = self.scope
        nic = passage.nic
        if passage.direction not in scope.directions or not (
            self.may_drop if passage.is_dropped else self.may_pass
        ):
            return False
        if not scope.peer:
            return nic.pod_key in self.affected
        is_member = bool(nic.security_groups) if scope.members is None else nic.pod_key in scope.members
        return is_member and in_networks(passage.peer, scope.peer)

    def _has_deciding_acl(self, passage: AclPassage) -> bool:
        """Return whether it concerns an ACL that should have decided, or one that did."""
        if self.table == "Address_Set":
            return self.type == "missing" or any(
                f"${self.row}" in text for text in (*passage.expected, *passage.matches)
            )
        if self.table != "ACL" or not (self.expected or self.actual):
            return True
        match = match_in(self.actual)
        has_matched = any(match and match in text for text in passage.matches)
        return has_matched or self.expected in passage.expected or self.expected.endswith(" pass")

    def connection_finding(self) -> Finding:
        """Return the note for a connection that it affects."""
        return Finding.of(AffectedConnection(self))


class AffectedConnection(Fault, frozen=True):
    """A connection meets a ``difference``, whose key it has."""

    traits = Trait.SKIPS_POLICY
    difference: PolicyDifference

    @property
    def key(self) -> str:
        return self.difference.key  # type: ignore[for-output]

    @property
    def title(self) -> str:
        difference = self.difference
        return tr(
            difference.on_connection, kind=difference.case, name=difference.label, seen=difference.describe()
        )

    @property
    def advice(self) -> str:
        return self.difference.fix

    @property
    def owner(self) -> ObjectRef:
        return self.difference.owner

    def facts(self) -> dict[str, object]:
        return {"skips_policy": True, "table": self.difference.table}


class NotInForce(PolicyDifference, frozen=True):
    key = "drift.policy_not_in_force"
    severity = Severity.CRITICAL
    title = N_("{kind} {name} is not in effect for {pods}")
    many = N_("{count} objects of kind {kind} are not in effect for {pods}")
    impact = N_("Connections that it should block can pass.")
    impact_of_many = N_("Connections that they should block can pass.")
    on_connection = N_("{kind} {name} is not in effect: {seen}.")


class TooOpen(PolicyDifference, frozen=True):
    key = "drift.policy_too_open"
    severity = Severity.CRITICAL
    title = N_("{kind} {name} is too permissive for {pods}")
    many = N_("{count} objects of kind {kind} are too permissive for {pods}")
    impact = N_("Connections that it should block can pass.")
    impact_of_many = N_("Connections that they should block can pass.")
    may_drop = False


class TooClosed(PolicyDifference, frozen=True):
    key = "drift.policy_too_closed"
    severity = Severity.CRITICAL
    title = N_("{kind} {name} is too strict for {pods}")
    many = N_("{count} objects of kind {kind} are too strict for {pods}")
    impact = N_("Connections that it should allow can be blocked.")
    impact_of_many = N_("Connections that they should allow can be blocked.")
    may_pass = False


class AlteredRules(PolicyDifference, frozen=True):
    key = "drift.policy_altered"
    severity = Severity.CRITICAL
    title = N_("{kind} {name} has different rules in OVN for {pods}")
    many = N_("{count} objects of kind {kind} have different rules in OVN for {pods}")
    impact = N_("Connections can be allowed or blocked contrary to its rules.")
    impact_of_many = N_("Connections can be allowed or blocked contrary to their rules.")


class StaleMember(PolicyDifference, frozen=True):
    key = "drift.policy_stale_member"
    severity = Severity.CRITICAL
    title = N_("{kind} {name} applies to {pods} that it does not select")
    many = N_("{count} objects of kind {kind} apply to {pods} that they do not select")
    impact = N_("Its rules block or allow connections that they should not apply to.")
    impact_of_many = N_("Their rules block or allow connections that they should not apply to.")


class NoBasicAcl(PolicyDifference, frozen=True):
    key = "drift.policy_incomplete"
    title = N_("{kind} {name} lacks an ACL for basic traffic of {pods}")
    many = N_("{count} objects of kind {kind} lack an ACL for basic traffic of {pods}")
    impact = N_("DHCP, neighbour discovery, VRRP or packets to the gateway can be blocked.")
    may_drop = False
    may_pass = False


class StaleAddress(PolicyDifference, frozen=True):
    key = "drift.policy_stale_address"
    severity = Severity.INFO
    title = N_("{kind} {name} has a peer address that no pod has")
    many = N_("{count} objects of kind {kind} have a peer address that no pod has")
    impact = N_("The rule will apply to the next pod that gets this address.")


class DenyAllMember(PolicyDifference, frozen=True):
    key = "drift.deny_all_member"
    severity = Severity.CRITICAL
    title = N_("Pod {name} has no security group, but OVN treats it as a member of one")
    many = N_("{count} pods have no security group, but OVN treats them as members of one")
    impact = N_("All its connections are blocked.")
    impact_of_many = N_("All their connections are blocked.")


class UnusedSubnetAcls(PolicyDifference, frozen=True):
    key = "drift.subnet_acls_unused"
    severity = Severity.INFO
    title = N_("The ACLs of Subnet {name} in OVN differ from its spec")
    many = N_("The ACLs of {count} subnets in OVN differ from their spec")
    impact = N_("It has no pods yet. New pods would get the wrong rules.")
    impact_of_many = N_("They have no pods yet. New pods would get the wrong rules.")


class NodeAcls(PolicyDifference, frozen=True):
    key = "drift.node_acls"
    title = N_("Node {name} lacks an ACL that lets it reach its pods")
    many = N_("{count} nodes lack an ACL that lets them reach their pods")
    impact = N_(
        "NetworkPolicies also block traffic between pods and their own node, so the kubelet's probes can fail."
    )
    delay = 90.0  # the controller writes them once a minute
