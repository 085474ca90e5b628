"""Find the policies and Services that Kube-OVN writes again after a pod, namespace or Service has changed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import service_endpoint
from ko_tui.backend.cluster.label_selectors import selector_matches
from ko_tui.backend.cluster.listing import list_objects
from ko_tui.backend.cluster.policies import namespace_labels
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.services import Service
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NotFoundError
from ko_tui.backend.writers.manifests import ObjectManifest
from ko_tui.backend.writers.northbound import DIRECTIONS
from ko_tui.backend.writers.policies.admin_policies import selectors_of
from ko_tui.backend.writers.policies.network_policies import FIRST_RELEASE_WITHOUT_CLUSTER_IPS
from ko_tui.backend.writers.policies.workloads import Workloads
from ko_tui.ovn.row_names import POLICY_ID_KEYS

_Selector = Mapping[str, Any] | None


class ObjectVersions(NamedTuple):
    """An object before and after a change; None where it does not exist."""

    kind: str
    old: KubeObject | None
    new: KubeObject | None


class _Selection(NamedTuple):
    """The subject or a peer of a policy. Without ``namespaces``, it selects in the policy's own ``namespace``."""

    pods: _Selector
    namespaces: _Selector
    namespace: str = ""

    def has(self, cluster: Cluster, kind: str, item: KubeObject | None) -> bool:
        """Return whether it selects a Pod, or selects a Namespace by its labels."""
        if item is None:
            return False
        if kind == "Namespace":
            return self.namespaces is not None and selector_matches(self.namespaces, item.labels)
        if not selector_matches(self.pods or {}, item.labels):
            return False
        if self.namespaces is None:
            return item.namespace == self.namespace
        try:
            return selector_matches(self.namespaces, namespace_labels(cluster, item.namespace))
        except NotFoundError:  # the deletion of the namespace is a change of its own
            return False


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
            policies = list_objects(cluster, kind, findings) or ()
            yield from (_unchanged(kind, item) for item in policies if _is_affected(cluster, item, relevant))
    pods = [change for change in changes if change.kind == "Pod"]
    if pods and flags.enable_lb is not False:
        for item in list_objects(cluster, "Service", findings) or ():
            selection = _Selection({"matchLabels": Service(item).selector}, None, item.namespace)
            if Service(item).selector and service_endpoint(item).ips and _differs(cluster, selection, pods):
                yield _unchanged("Service", item)


def _unchanged(kind: str, item: KubeObject) -> ObjectManifest:
    return replace(ObjectManifest.of(kind, item), old=item)


def _pods_of_services(cluster: Cluster, changes: Sequence[ObjectVersions]) -> Iterator[ObjectVersions]:
    """Yield the pods of each created or deleted Service, as if they were new."""
    for kind, old, new in changes:
        service = old or new
        if kind == "Service" and service is not None and None in (old, new):
            pods = Workloads.of(cluster).select(
                {"matchLabels": Service(service).selector}, None, service.namespace
            )
            yield from (ObjectVersions("Pod", None, pod.raw) for pod in pods)


def _is_affected(cluster: Cluster, policy: KubeObject, changes: Sequence[ObjectVersions]) -> bool:
    return any(_differs(cluster, selection, changes) for selection in _selections(policy))


def _differs(cluster: Cluster, selection: _Selection, changes: Sequence[ObjectVersions]) -> bool:
    return any(
        selection.has(cluster, kind, old) != selection.has(cluster, kind, new) for kind, old, new in changes
    )


def _selections(policy: KubeObject) -> Iterator[_Selection]:
    spec = policy.spec
    peers = [
        peer
        for direction in DIRECTIONS
        for rule in spec.get(direction.name) or ()
        for peer in rule.get(direction.peers_key) or ()
    ]
    if policy.namespace:
        for peer in (spec, *peers):
            if not peer.get("ipBlock"):
                yield _Selection(peer.get("podSelector"), peer.get("namespaceSelector"), policy.namespace)
    else:
        for peer in (spec.get("subject") or {}, *peers):
            if peer.keys() & {"namespaces", "pods"}:
                yield _Selection(*selectors_of(peer))
