"""Find the policies and Services that Kube-OVN writes again after a pod, namespace or Service has changed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import service_endpoint
from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PODS, NotFoundError
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import known_objects
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.network_policies import FIRST_RELEASE_WITHOUT_CLUSTER_IPS
from ko_tui.backend.network.policies.peers import Pods
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.ovn.row_names import POLICY_ID_KEYS


class ObjectVersions(NamedTuple):
    """An object before and after a change; None where it does not exist."""

    kind: str
    old: KubeObject | None
    new: KubeObject | None


def dependent_objects(
    cluster: Cluster, changes: Sequence[ObjectVersions], release: tuple[int, int], findings: list[Finding]
) -> Iterator[ObjectManifest]:
    """Yield the objects that select other pods after the changes. A failure to list them goes to ``findings``."""
    direct = [change for change in changes if change.kind in ("Pod", "Namespace")]
    behind_services = (
        [*_pods_of_services(cluster, changes)] if release < FIRST_RELEASE_WITHOUT_CLUSTER_IPS else []
    )
    flags = controller_flags(cluster)
    for kind in POLICY_ID_KEYS:
        is_enabled, relevant = (
            (flags.enable_np, direct + behind_services)
            if kind == "NetworkPolicy"
            else (flags.enable_anp, direct)
        )
        if relevant and is_enabled is not False:
            policies = (policy.raw for policy in known_objects(cluster, KINDS[kind], findings))
            yield from (
                _unchanged(kind, item) for item in policies if _is_affected(cluster, kind, item, relevant)
            )
    pods = [change for change in changes if change.kind == "Pod"]
    if pods and flags.enable_lb is not False:
        for service in known_objects(cluster, Service, findings):
            selection = Pods({"matchLabels": dict(service.selector)}, service.namespace)
            if service.selector and service_endpoint(service.raw).ips and _differs(cluster, selection, pods):
                yield _unchanged("Service", service.raw)


def _unchanged(kind: str, item: KubeObject) -> ObjectManifest:
    return replace(ObjectManifest.of(kind, item), old=item)


def _pods_of_services(cluster: Cluster, changes: Sequence[ObjectVersions]) -> Iterator[ObjectVersions]:
    """Yield the pods of each created or deleted Service, as if they were new."""
    for kind, old, new in changes:
        service = old or new
        if kind == "Service" and service is not None and None in (old, new):
            selector = Service(service).selector
            for pod in cluster.source.list(PODS, namespace=service.namespace).items:
                if selector.items() <= pod.labels.items():
                    yield ObjectVersions("Pod", None, pod)


def _is_affected(cluster: Cluster, kind: str, item: KubeObject, changes: Sequence[ObjectVersions]) -> bool:
    try:
        policy = decode_policy(kind, item)
    except UnreadError:  # its writer reports that
        return True
    selections = (policy.subject, *policy.pod_peers)
    return any(_differs(cluster, pods, changes) for pods in selections if isinstance(pods, Pods))


def _differs(cluster: Cluster, pods: Pods, changes: Sequence[ObjectVersions]) -> bool:
    return any(
        _selects(cluster, pods, kind, old) != _selects(cluster, pods, kind, new) for kind, old, new in changes
    )


def _selects(cluster: Cluster, pods: Pods, kind: str, item: KubeObject | None) -> bool:
    """Return whether a Pod is selected, or a Namespace is selected by its labels."""
    if item is None:
        return False
    if kind == "Namespace":
        return not isinstance(pods.namespaces, str) and selector_matches(pods.namespaces, item.labels)
    try:
        return pods.selects(item, partial(namespace_labels, cluster))
    except NotFoundError:  # the deletion of the namespace is a change of its own
        return False
