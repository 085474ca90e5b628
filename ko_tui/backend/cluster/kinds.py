"""Kinds."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    KUBE_OVN_KINDS,
    NETWORK_POLICIES,
    NODES,
    PODS,
    SERVICES,
    VMIS,
    NotFoundError,
    Resource,
)
from ko_tui.ovn.explain.model import ObjectRef

_GROUP = "policy.networking.k8s.io"
# Cluster-wide policies, in the order in which they decide: two before NetworkPolicies, one after.
CLUSTER_POLICY_KINDS: tuple[tuple[str, Resource], ...] = tuple(
    (kind, Resource(_GROUP, version, plural, namespaced=False))
    for kind, version, plural in (
        ("ClusterNetworkPolicy", "v1alpha2", "clusternetworkpolicies"),
        ("AdminNetworkPolicy", "v1alpha1", "adminnetworkpolicies"),
        ("BaselineAdminNetworkPolicy", "v1alpha1", "baselineadminnetworkpolicies"),
    )
)


def list_optional(cluster: Cluster, resource: Resource, namespace: str | None) -> Sequence[KubeObject]:
    """Return all objects of a kind; none when this cluster does not have the kind."""
    try:
        return cluster.source.list(resource, namespace=namespace).items
    except NotFoundError:
        return ()


# -- Manifests of the objects that an explanation names --

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
PORT_SETTINGS = (
    "/security_groups",
    "/port_security",
    "/port_vips",
)  # annotations that may change while a pod runs
KINDS: dict[str, Resource] = {
    "Pod": PODS,
    "Node": NODES,
    "Service": SERVICES,
    "NetworkPolicy": NETWORK_POLICIES,
    "VirtualMachine": VMIS,
    **KUBE_OVN_KINDS,
    **dict(CLUSTER_POLICY_KINDS),
}


def kubernetes_owner(thing: ObjectRef) -> ObjectRef | None:
    """Return the last Kubernetes object in a chain of owners; None when there is none."""
    last = None
    owner: ObjectRef | None = thing
    while owner is not None:
        if owner.kind in KINDS and owner.name:
            last = owner
        owner = owner.owner
    return last
