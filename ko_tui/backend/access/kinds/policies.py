"""The kinds of policies."""

from ko_tui.backend.access.kinds.base import Part, ReferenceField, TypedObject
from ko_tui.backend.access.source import NETWORK_POLICIES, SECURITY_GROUPS, Resource
from ko_tui.texts.i18n import N_, tr


def _cluster_policy(version: str, plural: str) -> Resource:
    return Resource("policy.networking.k8s.io", version, plural, namespaced=False)


class NetworkPolicy(TypedObject, frozen=True):
    resource = NETWORK_POLICIES


class ClusterPolicy(TypedObject, frozen=True):
    """A policy for the whole cluster."""


class ClusterNetworkPolicy(ClusterPolicy, frozen=True):
    resource = _cluster_policy("v1alpha2", "clusternetworkpolicies")


class AdminNetworkPolicy(ClusterPolicy, frozen=True):
    resource = _cluster_policy("v1alpha1", "adminnetworkpolicies")


class BaselineAdminNetworkPolicy(ClusterPolicy, frozen=True):
    resource = _cluster_policy("v1alpha1", "baselineadminnetworkpolicies")


class SecurityGroupStatus(Part, frozen=True):
    ingress_last_sync_success: bool = True
    egress_last_sync_success: bool = True


class SecurityGroup(TypedObject, frozen=True):
    resource = SECURITY_GROUPS
    unready_effect = N_("Its pods still use older rules.")
    references = (
        ReferenceField(
            "ingressRules.remoteSecurityGroup", "SecurityGroup", when=("remoteType", "securityGroup")
        ),
        ReferenceField(
            "egressRules.remoteSecurityGroup", "SecurityGroup", when=("remoteType", "securityGroup")
        ),
    )

    status: SecurityGroupStatus = SecurityGroupStatus()

    @property
    def unsynced_directions(self) -> list[str]:
        """The directions whose rules the controller has failed to write."""
        synced = {
            "ingress": self.status.ingress_last_sync_success,
            "egress": self.status.egress_last_sync_success,
        }
        return [direction for direction, is_synced in synced.items() if not is_synced]

    @property
    def is_ready(self) -> bool:
        return not self.unsynced_directions

    @property
    def unready_reason(self) -> str:
        return tr("not applied: {rules}", rules=", ".join(self.unsynced_directions))
