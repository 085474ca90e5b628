"""Objects for the lab with the real controller."""

from tests.support.lab.api.store import Object, at
from tests.support.lab.kube_ovn.lab import ControllerLab

WEB_FROM_PAY = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {"name": "web-from-pay", "namespace": "shop"},
    "spec": {
        "podSelector": {"matchLabels": {"app": "web"}},
        "ingress": [{"from": [{"namespaceSelector": {"matchLabels": {"team": "pay"}}}]}],
    },
}


def new_pod(name: str, annotations: dict[str, str]) -> Object:
    metadata = {"name": name, "namespace": "default", "annotations": annotations}
    spec = {"containers": [{"name": "c", "image": "app:1"}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def address_of(lab: ControllerLab, pod: str) -> str:
    return at(lab.objects.get(f"Pod/{pod}"), "status.podIP")
