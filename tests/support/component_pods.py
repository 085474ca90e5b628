"""Build pods of Kube-OVN's components."""

from typing import Any

from ko_tui.backend.access.objects import KubeObject, Metadata


def pod(name: str, app: str, namespace: str = "kube-system", **spec: Any) -> KubeObject:
    labels = {"app": app} | (
        {"ovn-sb-leader": "true", "ovn-nb-leader": "true"} if app == "ovn-central" else {}
    )
    metadata = Metadata(name=name, namespace=namespace, labels=labels, annotations={"a": "10.1.0.10"})
    containers = [{"name": app, "env": [{"name": "PASSWORD", "value": "hunter2"}]}]
    return KubeObject(
        metadata,
        spec={"nodeName": "node-acme", "containers": containers, **spec},
        status={"phase": "Running"},
    )
