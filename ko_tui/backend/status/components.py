"""Read the workloads of Kube-OVN, and the lease of kube-ovn-controller."""

from __future__ import annotations

import math
import time
from typing import NamedTuple

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import seconds_since
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.object_cache import whole_object
from ko_tui.backend.cluster.pods import CENTRAL, CONTROLLER, OVS_LABELS, node_ips, why_not_running
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.registry import WORKLOAD_KINDS
from ko_tui.backend.kinds.workloads import Lease
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.rollout import rollout_of
from ko_tui.backend.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    LEASES,
    PODS,
    STATEFULSETS,
    Cancel,
    NotFoundError,
    Resource,
)
from ko_tui.backend.status.model import ComponentHealth, LeaseHealth
from ko_tui.i18n import tr

SUSPECT_AGE = 30.0  # seconds; an older lease may still be renewed, by a pod whose clock is behind
RENEWAL_SECONDS = 10.0  # a running controller renews its lease within this time
POLL_SECONDS = 0.5


class _Workload(NamedTuple):
    resource: Resource
    name: str
    app: str  # the label of its pods
    is_required: bool = False


_SPEAKER = "kube-ovn-speaker"
_KINDS = {kind.resource: name for name, kind in WORKLOAD_KINDS.items()}
_WORKLOADS = (
    _Workload(DEPLOYMENTS, "ovn-central", CENTRAL, is_required=True),
    _Workload(DEPLOYMENTS, "kube-ovn-controller", "kube-ovn-controller", is_required=True),
    _Workload(DEPLOYMENTS, "kube-ovn-monitor", "kube-ovn-monitor"),
    _Workload(DAEMONSETS, "ovs-ovn", "ovs", is_required=True),
    _Workload(DAEMONSETS, "ovs-ovn-dpdk", "ovs-dpdk"),
    _Workload(DAEMONSETS, "kube-ovn-cni", "kube-ovn-cni", is_required=True),
    _Workload(DAEMONSETS, "kube-ovn-pinger", "kube-ovn-pinger"),
    _Workload(DAEMONSETS, _SPEAKER, _SPEAKER),
)
COMPONENT_NAMES = tuple(workload.name for workload in _WORKLOADS)
COMPONENT_WORKLOADS = {
    workload.name: f"{'deploy' if workload.resource == DEPLOYMENTS else 'ds'}/{workload.name}"
    for workload in _WORKLOADS
}
"""The workload of each component, as kubectl takes it."""


def read_components(cluster: Cluster) -> list[ComponentHealth]:
    """Return the workloads of Kube-OVN in a fixed order, without optional ones that do not exist. Raises KoError."""
    components: dict[_Workload, ComponentHealth | None] = {}
    for workload, outcome in map_parallel(_WORKLOADS, lambda workload: _read_component(cluster, workload)):
        if isinstance(outcome, ComponentHealth):
            components[workload] = outcome
        elif not isinstance(outcome, NotFoundError):
            raise outcome
    ordered = list(filter(None, map(components.get, _WORKLOADS)))
    # If none of them exists, Kube-OVN is in another namespace.
    return ordered if any(component.kind for component in ordered) else []


def _read_component(cluster: Cluster, workload: _Workload) -> ComponentHealth:
    """Raises NotFoundError if the workload is optional, or if its pods belong to a workload with another name."""
    try:
        resource, item = _get_workload(cluster, workload)
    except NotFoundError:
        labels = OVS_LABELS if workload.app == "ovs" else (workload.app,)
        if not workload.is_required or cluster.app_pods(*labels):
            raise
        return ComponentHealth(workload.name, kind="", wanted=1, available=0, updated=0, restarts=0)
    rollout = rollout_of(item, resource)
    pods = component_pods(cluster, workload.name)
    return ComponentHealth(
        workload.name,
        kind=_KINDS[resource],
        wanted=rollout.desired,
        available=rollout.available,
        updated=rollout.updated,
        restarts=sum(pod.restarts for pod in pods),
        images=tuple(sorted({image for pod in pods for image in pod.images})),
        down=_first_down(pods),
        node_ips=tuple(node_ips(item)) if workload.name == CENTRAL else (),
    )


def component_pods(cluster: Cluster, name: str) -> list[Pod]:
    """Return the pods of a component. Raises KoError."""
    app = next(workload.app for workload in _WORKLOADS if workload.name == name)
    pods = cluster.app_pods(app, max_age=2.0)
    if not pods and name == _SPEAKER:  # the chart kube-ovn-v2 gives it no label "app"
        selector = f"app.kubernetes.io/name={name}"
        pods = cluster.source.list(PODS, namespace=cluster.namespace, label_selector=selector).items
    return list(map(Pod, pods))


def _get_workload(cluster: Cluster, workload: _Workload) -> tuple[Resource, KubeObject]:
    """Return the kind and the object of a workload. ovn-central can be a StatefulSet. Raises NotFoundError."""
    namespace = cluster.namespace_of(workload.name)
    try:
        return workload.resource, cluster.source.get(workload.resource, namespace, workload.name)
    except NotFoundError:
        if workload.name != CENTRAL:
            raise
    return STATEFULSETS, cluster.source.get(STATEFULSETS, namespace, workload.name)


def _first_down(pods: list[Pod]) -> tuple[str, str] | None:
    for pod in pods:
        if why := why_not_running(pod.raw):
            return pod.name, tr("{why}, on {node}", why=why, node=pod.node)
    return None


def read_leases(cluster: Cluster, cancel: Cancel | None = None) -> list[LeaseHealth]:
    """Return the lease of kube-ovn-controller, if it has one. An old lease takes up to RENEWAL_SECONDS to check."""
    try:
        spec = Lease(cluster.source.get(LEASES, cluster.namespace, CONTROLLER)).spec
    except NotFoundError:
        return []
    holder = spec.holder_identity
    duration = spec.lease_duration_seconds or 15
    renew_time = spec.renew_time
    if not renew_time:
        return [LeaseHealth(CONTROLLER, holder, None, duration)]
    age = seconds_since(cluster, renew_time)
    if cluster.live and age > SUSPECT_AGE and _wait_for_renewal(cluster, renew_time, cancel or Cancel()):
        return [LeaseHealth(CONTROLLER, holder, 0.0, duration, behind=age)]
    return [LeaseHealth(CONTROLLER, holder, age, duration)]


def _wait_for_renewal(cluster: Cluster, renew_time: str, cancel: Cancel) -> bool:
    """Return whether the lease changes within RENEWAL_SECONDS after ``renew_time`` was first seen."""
    first_seen = cluster.cache.get(("lease", CONTROLLER, renew_time), time.monotonic, max_age=math.inf).value
    while time.monotonic() - first_seen < RENEWAL_SECONDS and not cancel.wait(POLL_SECONDS):
        lease = Lease(whole_object(cluster.source, LEASES, cluster.namespace, CONTROLLER))
        if lease.spec.renew_time != renew_time:
            return True
    return False
