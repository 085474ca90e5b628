"""Find the pods that Kubernetes deletes and creates when a Deployment, StatefulSet or DaemonSet changes.

Source: the Kubernetes documentation of these kinds. The result is the state after a complete rollout.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import zip_longest
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import WORKLOAD_KINDS
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NODES, PODS, NotFoundError
from ko_tui.backend.commands.what_if.new_pods import PodRequest
from ko_tui.backend.model.facts.daemon_placement import tolerates
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply

_Fields = Mapping[str, Any]


class PodChanges(NamedTuple):
    """The pods that are deleted, and then those that are created."""

    deleted: Sequence[KubeObject] = ()
    created: Sequence[PodRequest] = ()


def owner_of(pod: KubeObject) -> tuple[str, str]:
    """Return the kind and name of the workload that controls a pod; empty strings if it has none."""
    for owner in pod.metadata.owner_references:
        if owner.controller and owner.kind == "ReplicaSet" and "pod-template-hash" in pod.labels:
            return "Deployment", owner.name.rpartition("-")[0]
        if owner.controller:
            return owner.kind, owner.name
    return "", ""


def owned_pods(cluster: Cluster, workload: ObjectManifest) -> list[KubeObject]:
    """Return the pods of a workload that have not ended."""
    pods = cluster.source.list(PODS, namespace=workload.namespace).items
    return [pod for pod in pods if owner_of(pod) == (workload.kind, workload.name) and not Pod(pod).has_ended]


def rollout(cluster: Cluster, workload: ObjectManifest) -> PodChanges:
    """Return what a created or changed workload does to its pods. Raises UnsupportedChangeError."""
    pods = owned_pods(cluster, workload)
    keeps_pods = _has_same_template(workload) or _replaces_only_deleted_pods(workload)
    if workload.kind == "Deployment" and keeps_pods and 0 < _replicas(workload) < len(pods):
        raise cannot_apply(f"{workload.title}: spec.replicas")  # the ReplicaSet chooses by age and by chance
    places = _places(cluster, workload, pods)
    kept = [pod for pod in places.values() if pod and keeps_pods]
    created = [_request(workload, place, pod) for place, pod in places.items() if pod not in kept]
    return PodChanges([pod for pod in pods if pod not in kept], created)


def _places(
    cluster: Cluster, workload: ObjectManifest, pods: Sequence[KubeObject]
) -> Mapping[str, KubeObject | None]:
    """Return the name, or for a DaemonSet the node, of each wanted pod, with the pod that is there now."""
    if workload.kind == "DaemonSet":
        by_node = {Pod(pod).node: pod for pod in pods}
        return {node: by_node.get(node) for node in _daemon_nodes(cluster, workload)}
    numbers = range(_replicas(workload))
    if workload.kind == "Deployment":
        return dict(
            zip_longest((f"{workload.name}-new-{number}" for number in numbers), pods[: len(numbers)])
        )
    first = Workload(workload.as_object()).spec.ordinals.start
    by_name = {pod.name: pod for pod in pods}
    names = (f"{workload.name}-{first + number}" for number in numbers)
    return {name: by_name.get(name) for name in names}


def replacement(cluster: Cluster, pod: KubeObject) -> list[PodRequest]:
    """Return the pod that its workload creates when a pod is deleted, if any. Raises UnsupportedChangeError."""
    kind, name = owner_of(pod)
    if not kind or Pod(pod).has_ended:
        return []
    try:
        workload = ObjectManifest.of(
            kind, cluster.source.get(WORKLOAD_KINDS[kind].resource, pod.namespace, name)
        )
    except (KeyError, NotFoundError):
        raise cannot_apply(f"--delete Pod {pod.key} ({kind} {name})") from None
    return [_request(workload, Pod(pod).node if kind == "DaemonSet" else pod.name, pod)]


def _replicas(workload: ObjectManifest) -> int:
    replicas = workload.spec.get("replicas")
    return 1 if replicas is None else int(replicas)


def _request(workload: ObjectManifest, place: str, replaces: KubeObject | None) -> PodRequest:
    """Return a pod from the template. ``place`` is its node for a DaemonSet, and its name for any other kind."""
    template = workload.spec["template"]
    metadata = template.get("metadata") or {}
    spec = dict(template["spec"])
    labels = dict(metadata.get("labels") or {})
    name = place
    if workload.kind == "DaemonSet":
        spec["nodeName"] = place
        name = f"{workload.name}-new-{place}"
    elif workload.kind == "StatefulSet":
        labels["statefulset.kubernetes.io/pod-name"] = name
        labels["apps.kubernetes.io/pod-index"] = name.rpartition("-")[2]
    pod = ObjectManifest("Pod", name, workload.namespace, spec, metadata.get("annotations") or {}, labels)
    return PodRequest(pod, "" if workload.kind == "StatefulSet" else workload.name, replaces)


def _replaces_only_deleted_pods(workload: ObjectManifest) -> bool:
    """Return whether a new template leaves the running pods alone. Raises UnsupportedChangeError if only some."""
    strategy = workload.spec.get("updateStrategy") or {}
    if (strategy.get("rollingUpdate") or {}).get("partition"):
        raise cannot_apply(f"{workload.title}: spec.updateStrategy.rollingUpdate.partition")
    if workload.spec.get("paused"):
        raise cannot_apply(f"{workload.title}: spec.paused")
    return strategy.get("type") == "OnDelete"


def _has_same_template(workload: ObjectManifest) -> bool:
    """Return whether the template is the old one, apart from the defaults that the API server has added to that."""
    old = workload.old.spec.get("template") or {}
    new = workload.spec["template"]
    return _is_part_of(new, old) and _network_fields(new) == _network_fields(old)


def _network_fields(template: _Fields) -> list[object]:
    metadata = template.get("metadata") or {}
    pod = Pod(KubeObject(spec=template.get("spec") or {}))
    return [
        metadata.get("labels") or {},
        metadata.get("annotations") or {},
        pod.ports,
        pod.node,
        pod.host_network,
    ]


def _is_part_of(part: Any, whole: Any) -> bool:
    if isinstance(part, dict) and isinstance(whole, dict):
        return all(_is_part_of(value, whole.get(key)) for key, value in part.items())
    if isinstance(part, list) and isinstance(whole, list):
        return len(part) == len(whole) and all(map(_is_part_of, part, whole))
    return bool(part == whole or not (part or whole))


def _daemon_nodes(cluster: Cluster, workload: ObjectManifest) -> list[str]:
    """Return the nodes on which a DaemonSet runs. Raises UnsupportedChangeError if an affinity decides that."""
    spec = Workload(workload.as_object()).pod_spec
    if spec.affinity.node_affinity:
        raise cannot_apply(f"{workload.title}: spec.template.spec.affinity")
    return [
        node.name
        for node in cluster.source.list(NODES).items
        if spec.node_selector.items() <= node.labels.items()
        and spec.node_name in ("", node.name)
        and all(tolerates(spec.tolerations, taint) for taint in Node(node).spec.taints)
    ]
