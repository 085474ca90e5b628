"""Find Services that had ready endpoints within the last hour, and have none now.

One that never had any, or is scaled to zero, is a matter of its application: see services.py.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from math import inf

import msgspec

from ko_tui.backend.cluster.clock import STARTUP_SECONDS, cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import SMALL_MB
from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.database_log.files import LargeLog, NoHistory
from ko_tui.backend.database_log.log import read_database_log
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.services import Service
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.network.difference import last_change
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL, TRIGGERED_AT, backends_in
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ENDPOINT_SLICES, PODS, SERVICES, Cancel, NotInSnapshotError
from ko_tui.backend.status.faults import affected_objects, make_fault
from ko_tui.backend.status.model import Health
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.history import History

LOST_ENDPOINTS = "service.lost_endpoints"
RECENT_SECONDS = 3600.0  # after this, a Service that stays unready is a matter of its application
HISTORY_AGE = 300.0  # seconds for which an open screen keeps the former backends
_FIRST_STATUS_SECONDS = 2.0  # the kubelet sets a pod's start time and its first Ready condition together
_OWN_PREFIXES = ("ovn-", "kube-ovn-")  # their components have findings of their own

_FormerBackends = Mapping[str, Mapping[str, float]]
"""By the address of a Service and that of a backend: the last time at which the northbound log names them."""


def add_lost_endpoints(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add a fault for each Service that has lost its endpoints. Raises ClusterError."""
    with suppress(NotInSnapshotError):
        troubled = _troubled_pods(health)
        for service, slices in _unready_services(cluster, cancel):
            if names := _listed_pods(slices):
                fault = _unready_fault(cluster, service, slices, names, troubled)
            else:
                fault = _selector_fault(cluster, service, slices)
            if fault is not None:
                health.faults.append(fault)


def _troubled_pods(health: Health) -> set[str]:
    """Return the names in the faults and differences, and the pods that wait for an address."""
    faults = (fault for fault in health.faults if fault.severity in (Severity.CRITICAL, Severity.WARNING))
    affected = (difference.affected for difference in health.differences if difference.is_fault)
    subjects = {
        problem.subject.name for problem in health.checked.problems if problem.severity is not Severity.INFO
    }
    return {pod.pod for pod in health.plane.waiting}.union(
        subjects, *map(affected_objects, faults), *affected
    )


def _unready_services(cluster: Cluster, cancel: Cancel | None) -> list[tuple[Service, Sequence[KubeObject]]]:
    """Return the Services without a ready endpoint, each with its slices."""
    slices: dict[str, list[KubeObject]] = {}
    for item in cluster.objects(ENDPOINT_SLICES, cancel=cancel):
        name = item.labels.get(SERVICE_NAME_LABEL, "")
        if item.namespace != cluster.namespace or not name.startswith(_OWN_PREFIXES):
            slices.setdefault(f"{item.namespace}/{name}", []).append(item)
    unready = {
        key: items
        for key, items in slices.items()
        if not any(backend.ready for backend in backends_in(items))
    }
    services = cluster.objects(SERVICES, cancel=cancel) if unready else ()
    return [(Service(item), unready[item.key]) for item in services if item.key in unready]


def _listed_pods(slices: Sequence[KubeObject]) -> list[str]:
    """Return the names of the pods in the slices that are not being deleted."""
    return sorted(
        {backend.pod_name for backend in backends_in(slices) if backend.pod and not backend.is_terminating}
    )


def _unready_fault(
    cluster: Cluster,
    service: Service,
    slices: Sequence[KubeObject],
    names: Sequence[str],
    troubled: Collection[str],
) -> Finding | None:
    """Return the fault of a Service whose pods have been unready for a minute, if it worked or the network failed."""
    pods = [pod for pod in _pods_beside(cluster, service) if pod.name in names]
    changes = [*(item.annotations.get(TRIGGERED_AT, "") for item in slices), *map(_unready_since, pods)]
    age = cluster_now(cluster) - max(map(_unix_time, changes))
    if not STARTUP_SECONDS < age < RECENT_SECONDS:
        return None
    if not (any(pod.key in troubled or _was_ready(pod) for pod in pods) or _backends_of(cluster, service)):
        return None
    seen = tr("not ready: {seen}", seen=join_first(names, ", "))
    return make_fault(LOST_ENDPOINTS, service.key, seen, namespace=service.namespace, pod=names[0])


def _selector_fault(cluster: Cluster, service: Service, slices: Sequence[KubeObject]) -> Finding | None:
    """Return the fault of a Service whose former backends still run, but no longer match its selector."""
    changed_at = max(_unix_time(last_change(item)) for item in slices)  # a snapshot lacks the times of edits
    if not service.selector or (cluster.live and cluster_now(cluster) - changed_at > RECENT_SECONDS):
        return None
    backends = _backends_of(cluster, service)
    names = sorted(
        pod.name
        for pod in (_pods_beside(cluster, service) if backends else ())
        if _was_backend(pod, backends) and not service.selector.items() <= pod.labels.items()
    )
    if not names:
        return None
    seen = tr("its selector no longer matches {pods}", pods=join_first(names, ", "))
    return make_fault(
        LOST_ENDPOINTS, service.key, seen, case="selector", namespace=service.namespace, service=service.name
    )


def _pods_beside(cluster: Cluster, service: Service) -> Iterator[Pod]:
    return map(Pod, cluster.source.list(PODS, namespace=service.namespace).items)


def _unready_since(pod: Pod) -> str:
    ready = pod.condition("Ready")
    return ready.since if ready and not pod.is_ready else ""


def _was_ready(pod: Pod) -> bool:
    started_at = _unix_time(pod.status.start_time)
    return -inf < started_at < _unix_time(_unready_since(pod)) - _FIRST_STATUS_SECONDS


def _was_backend(pod: Pod, backends: Mapping[str, float]) -> bool:
    """Return whether a pod runs, and already existed when its address was that of a backend."""
    created_at = _unix_time(pod.metadata.creation_timestamp)
    return (
        pod.is_ready and not pod.host_network and any(created_at < backends.get(ip, -inf) for ip in pod.ips)
    )


def _unix_time(timestamp: str) -> float:
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:  # none, or an annotation that is not a time
        return -inf


def _backends_of(cluster: Cluster, service: Service) -> dict[str, float]:
    """Return the backends that a Service had in OVN within the last hour; none if the log cannot be read."""
    if not service.cluster_ips or (cluster.live and cluster.options.mode == STRICT):
        return {}
    former = cluster.cache.get("former backends", partial(_read_backends, cluster), max_age=HISTORY_AGE).value
    return {ip: time for address in service.cluster_ips for ip, time in former.get(address, {}).items()}


def _read_backends(cluster: Cluster) -> _FormerBackends:
    former: dict[str, dict[str, float]] = {}
    with suppress(LargeLog, NoHistory):
        history = read_database_log(cluster, "nb", limit=SMALL_MB).history
        for time, vips in _written_vips(history.after(cluster_now(cluster) - RECENT_SECONDS)):
            for vip, backends in vips.items():
                addresses = map(host_of, filter(None, backends.split(",")))
                former.setdefault(host_of(vip), {}).update(dict.fromkeys(addresses, time))
    return former


def _written_vips(history: History) -> Iterator[tuple[float, Mapping[str, str]]]:
    """Yield the VIPs at the beginning of a history, and those that each transaction adds, changes or removes."""
    for row in history.begin.table("Load_Balancer").rows(("vips",)):
        yield history.since, row["vips"] or {}
    for transaction in history.transactions:
        if b'"vips"' in bytes(transaction.data):
            for _, _, change in transaction.rows(["Load_Balancer"]):
                _, pairs = (msgspec.json.decode(change) or {}).get("vips", ("map", ()))
                yield transaction.time, dict(pairs)
