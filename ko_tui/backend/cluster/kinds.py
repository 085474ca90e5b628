"""The kinds of Kubernetes objects that can be behind a row of OVN."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINT_SLICES,
    KUBE_OVN_KINDS,
    NAMESPACES,
    NET_ATTACH_DEFS,
    NETWORK_POLICIES,
    NODES,
    PODS,
    SERVICES,
    STATEFULSETS,
    VMIS,
    NotFoundError,
    Resource,
)
from ko_tui.ovn.object_ref import ObjectRef


def _policy_resource(version: str, plural: str) -> Resource:
    return Resource("policy.networking.k8s.io", version, plural, namespaced=False)


CLUSTER_POLICY_KINDS: tuple[tuple[str, Resource], ...] = (
    ("ClusterNetworkPolicy", _policy_resource("v1alpha2", "clusternetworkpolicies")),
    ("AdminNetworkPolicy", _policy_resource("v1alpha1", "adminnetworkpolicies")),
    ("BaselineAdminNetworkPolicy", _policy_resource("v1alpha1", "baselineadminnetworkpolicies")),
)
"""Cluster-wide policies in order of precedence. NetworkPolicies rank before the last one."""
WORKLOAD_KINDS = {"Deployment": DEPLOYMENTS, "StatefulSet": STATEFULSETS, "DaemonSet": DAEMONSETS}
KINDS: dict[str, Resource] = {
    "Pod": PODS,
    "Node": NODES,
    "Service": SERVICES,
    "NetworkPolicy": NETWORK_POLICIES,
    "VirtualMachine": VMIS,
    **KUBE_OVN_KINDS,
    **dict(CLUSTER_POLICY_KINDS),
    "Namespace": NAMESPACES,
    "EndpointSlice": ENDPOINT_SLICES,
    "NetworkAttachmentDefinition": NET_ATTACH_DEFS,
    **WORKLOAD_KINDS,
}
CUSTOM_GROUPS = ("kubeovn.io", "policy.networking.k8s.io")
"""The API groups whose fields are defined by CRDs, and differ between releases."""
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
PORT_SETTINGS = ("/security_groups", "/port_security", "/port_vips")
"""The suffixes of the annotations that can be changed while a pod runs."""


def list_optional(cluster: Cluster, resource: Resource, namespace: str | None) -> Sequence[KubeObject]:
    """Return the objects of a kind; none if the cluster does not have that kind. Raises ClusterError."""
    try:
        return cluster.source.list(resource, namespace=namespace).items
    except NotFoundError:
        return ()


def kubernetes_owner(reference: ObjectRef) -> ObjectRef | None:
    """Return the last Kubernetes object in a chain of owners, or None."""
    last = None
    owner: ObjectRef | None = reference
    while owner is not None:
        if owner.kind in KINDS and owner.name:
            last = owner
        owner = owner.owner
    return last
