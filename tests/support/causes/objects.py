"""Short ways to write the objects of the breaks and of the pods without a network."""

from typing import Any

Object = dict[str, Any]
_VERSIONS = {
    "Pod": "v1",
    "Namespace": "v1",
    "Service": "v1",
    "StatefulSet": "apps/v1",
    "NetworkPolicy": "networking.k8s.io/v1",
    "AdminNetworkPolicy": "policy.networking.k8s.io/v1alpha1",
    "BaselineAdminNetworkPolicy": "policy.networking.k8s.io/v1alpha1",
    "ClusterNetworkPolicy": "policy.networking.k8s.io/v1alpha2",
    "NetworkAttachmentDefinition": "k8s.cni.cncf.io/v1",
}


def manifest(kind: str, path: str, annotations: Object | None = None, /, **spec: Any) -> Object:
    """Return an object. ``path`` is ``NAMESPACE/NAME`` or ``NAME``."""
    namespace, _, name = path.rpartition("/")
    metadata = {"name": name, "annotations": annotations or {}} | (
        {"namespace": namespace} if namespace else {}
    )
    return {
        "apiVersion": _VERSIONS.get(kind, "kubeovn.io/v1"),
        "kind": kind,
        "metadata": metadata,
        "spec": spec,
    }


def labels(**values: str) -> Object:
    """Return a selector."""
    return {"matchLabels": values}
