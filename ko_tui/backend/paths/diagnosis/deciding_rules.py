"""The rules and routes that ``cause.py`` finds behind a lost packet."""

from collections.abc import Sequence

from msgspec.structs import asdict

from ko_tui.backend.model.finding import Detail
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.backend.paths.faults import Cause
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_


class Refused(Detail, frozen=True):
    """The packet that a router policy or an ACL refuses.

    ``direction`` is that of the rules, ``peer`` the other end of the connection, and ``target`` the packet's
    destination address at that point.
    """

    peer: Peer
    direction: str
    target: str

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return super().added_to(facts) | {"peer": asdict(self.peer)}


class SeveralPolicies(Detail, frozen=True):
    """These NetworkPolicies isolate the pod, and none allows the packet."""

    policies: Sequence[str]


class DecidingRule(Cause, frozen=True):
    """The title is "" if only the ``owner`` of the rule is known."""

    title: str
    owner: ObjectRef | None


class DecidingRoute(DecidingRule, frozen=True):
    """A route or policy route has chosen the next hop."""

    key = "route"


class DiscardRoute(DecidingRule, frozen=True):
    """A static route discards the packet."""

    key = "discard_route"


class RouteNotUsed(DecidingRule, frozen=True):
    """The router has a route for the packet, but does not use it."""

    key = "unused_route"


class RouterPolicy(DecidingRule, frozen=True):
    """A policy route drops the packet."""

    key = "router_policy"


class SecurityGroupRule(DecidingRule, frozen=True):
    """The security groups of a port refuse the packet."""

    key = "security_group"


class PrivateSubnet(DecidingRule, frozen=True):
    """A private subnet refuses the packet."""

    key = "private_subnet"


class NetworkPolicyRule(DecidingRule, frozen=True):
    """No rule of a NetworkPolicy allows the packet."""

    key = "network_policy"


class ClusterPolicyRule(DecidingRule, frozen=True):
    """A cluster-wide policy denies the packet."""

    key = "cluster_policy"


class SubnetAcl(DecidingRule, frozen=True):
    """An ACL of a subnet drops the packet."""

    key = "subnet_acl"


class OtherPlatformAcl(DecidingRule, frozen=True):
    """An ACL of another platform drops the packet."""

    key = "other_platform"


class DeletedPolicy(Cause, frozen=True):
    key = "deleted_policy"
    title = N_(
        "NetworkPolicy {name} no longer exists, but OVN still has its ACLs. Check the kube-ovn-controller log."
    )
    name: str


class RemovedAcl(Cause, frozen=True):
    key = "acl_removed"
    title = N_(
        "The northbound database no longer has this ACL: ovn-northd has not removed it from the flows. See ko-tui "
        "status."
    )
    owner: ObjectRef
