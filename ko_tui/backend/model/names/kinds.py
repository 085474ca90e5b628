"""The kinds of Kubernetes objects that can be behind a row of OVN."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import (
    NotFoundError,
)
from ko_tui.ovn.object_ref import ObjectRef

CUSTOM_GROUPS = ("kubeovn.io", "policy.networking.k8s.io")
"""The API groups whose fields are defined by CRDs, and differ between releases."""
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


def list_optional[ObjectT: TypedObject](
    cluster: Cluster, kind: type[ObjectT], namespace: str | None = None
) -> list[ObjectT]:
    """Return the objects of a kind; none if the cluster does not have that kind. Raises ClusterError."""
    try:
        return [kind(item) for item in cluster.source.list(kind.resource, namespace=namespace).items]
    except NotFoundError:
        return []


# Kube-OVN marks the default drop of all security groups with this name. No object has it.
_DENY_ALL = ("SecurityGroup", "kubeovn_deny_all")


def kubernetes_owner(reference: ObjectRef) -> ObjectRef | None:
    """Return the last Kubernetes object in a chain of owners, or None."""
    last = None
    owner: ObjectRef | None = reference
    while owner is not None:
        if owner.kind in KINDS and owner.name and (owner.kind, owner.name) != _DENY_ALL:
            last = owner
        owner = owner.owner
    return last
