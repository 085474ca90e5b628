"""Find the Services without a ready endpoint. That is a fault if they had one within the last hour."""

from collections.abc import Iterator, Mapping, Sequence
from math import inf

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import pod_endpoints, service_endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import EndpointSlice, Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.database_log.files import LargeLog, NoHistory
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, cluster_now, unix_time
from ko_tui.backend.model.facts.pod_events import needs_address
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.shared_facts import history_fact
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.difference import last_change
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.backend.network.ports.subject import needs_port
from ko_tui.backend.network.services.backends import TRIGGERED_AT, backends_in, slices_of
from ko_tui.backend.network.services.endpoints import NoEndpoints, port_problem
from ko_tui.ovn.ovsdb.history import History
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import N_

RECENT_SECONDS = 3600.0  # after this, a Service that stays unready is a matter of its application
_FIRST_STATUS_SECONDS = 2.0  # the kubelet sets a pod's start time and its first Ready condition together
_OWN_PREFIXES = ("ovn-", "kube-ovn-")  # their components have findings of their own

_FormerBackends = Mapping[str, Mapping[str, float]]
"""By the address of a Service and that of a backend: the last time at which the northbound log names them."""


class LostEndpoints(Problem, frozen=True):
    key = "service.lost_endpoints"
    requires = NoEndpoints.requires
    title = NoEndpoints.title
    many = NoEndpoints.many
    brief = N_("no ready endpoints")
    evidence = N_("not ready: {seen}")
    impact = N_("Connections to it fail.")
    advice = NoEndpoints.advice

    seen: str


class SelectorChanged(LostEndpoints, frozen=True):
    evidence = N_("its selector no longer matches {seen}")


@ObjectInCluster.check_kinds(Service)
def check_endpoints(model: Model, subject: ObjectSubject, service: Service) -> Iterator[Problem]:
    """Check that each port of a Service with EndpointSlices has a ready endpoint in one of them."""
    if service.namespace == model.namespace and service.name.startswith(_OWN_PREFIXES):
        return
    slices = _slices(model, service)
    backends = list(backends_in(slices))
    if not slices or any(backend.ready for backend in backends):
        yield from filter(None, (port_problem(subject, service, port, backends) for port in service.ports))
    elif loss := _loss(model, subject):
        yield loss
    elif service_endpoint(service.raw).ips:
        yield NoEndpoints(subject)


def _slices(model: Model, service: Service) -> list[KubeObject]:
    return slices_of((item.raw for item in model.objects(EndpointSlice, service.namespace)), service.name)


@fact("Pod")  # since the result changes with time
def _loss(model: Model, subject: ObjectSubject) -> Problem | None:
    service = model.object(Service, subject.name)
    slices = _slices(model, service) if service else []
    if service is None or not slices:
        return None
    if names := _listed_pods(slices):
        return (
            LostEndpoints(subject, join_first(names, ", ")) if _have_failed(model, service, slices) else None
        )
    names = _deselected_pods(model, service, slices)
    return SelectorChanged(subject, join_first(names, ", ")) if names else None


def _listed_pods(slices: Sequence[KubeObject]) -> list[str]:
    """Return the names of the pods in the slices that are not being deleted."""
    return sorted(
        {backend.pod_name for backend in backends_in(slices) if backend.pod and not backend.is_terminating}
    )


def _have_failed(model: Model, service: Service, slices: Sequence[KubeObject]) -> bool:
    """Return whether the pods have been unready for a minute, and either worked before or have no network."""
    pods = [pod for name in _listed_pods(slices) if (pod := model.object(Pod, f"{service.namespace}/{name}"))]
    changes = [*(item.annotations.get(TRIGGERED_AT, "") for item in slices), *map(_unready_since, pods)]
    age = cluster_now(model.cluster) - max(map(unix_time, changes))
    if not STARTUP_SECONDS < age < RECENT_SECONDS:
        return False
    if any(_was_ready(pod) or _lacks_network(model, pod) for pod in pods):
        return True
    return bool(_backends_of(model.cluster, service))


def _lacks_network(model: Model, pod: Pod) -> bool:
    ports = [binding(model, nic.lsp) for nic in pod_endpoints(pod.raw) if needs_port(nic)]
    return needs_address(pod) or not all(port and port.bound for port in ports)


def _deselected_pods(model: Model, service: Service, slices: Sequence[KubeObject]) -> list[str]:
    """Return the former backends of a Service that still run, but no longer match its selector."""
    cluster = model.cluster
    changed_at = max(unix_time(last_change(item)) for item in slices)  # a snapshot lacks the times of edits
    if not service.selector or (cluster.live and cluster_now(cluster) - changed_at > RECENT_SECONDS):
        return []
    backends = _backends_of(cluster, service)
    return sorted(
        pod.name
        for pod in (model.objects(Pod, service.namespace) if backends else ())
        if _was_backend(pod, backends) and not service.selector.items() <= pod.labels.items()
    )


def _unready_since(pod: Pod) -> str:
    ready = pod.condition("Ready")
    return ready.since if ready and not pod.is_ready else ""


def _was_ready(pod: Pod) -> bool:
    started_at = unix_time(pod.status.start_time)
    return -inf < started_at < unix_time(_unready_since(pod)) - _FIRST_STATUS_SECONDS


def _was_backend(pod: Pod, backends: Mapping[str, float]) -> bool:
    """Return whether a pod runs, and already existed when its address was that of a backend."""
    created_at = unix_time(pod.metadata.creation_timestamp)
    return (
        pod.is_ready and not pod.host_network and any(created_at < backends.get(ip, -inf) for ip in pod.ips)
    )


def _backends_of(cluster: Cluster, service: Service) -> dict[str, float]:
    """Return the backends that a Service had in OVN within the last hour; none if the log cannot be read."""
    if not service.cluster_ips or (cluster.live and cluster.options.mode == STRICT):
        return {}
    former = _read_backends(cluster)
    return {ip: time for address in service.cluster_ips for ip, time in former.get(address, {}).items()}


@history_fact
def _read_backends(cluster: Cluster) -> _FormerBackends:
    former: dict[str, dict[str, float]] = {}
    try:
        history = read_database_log(cluster, "nb", limit=SMALL_MB).history
        for time, vips in _written_vips(history.after(cluster_now(cluster) - RECENT_SECONDS)):
            for vip, backends in vips.items():
                addresses = map(host_of, filter(None, backends.split(",")))
                former.setdefault(host_of(vip), {}).update(dict.fromkeys(addresses, time))
    except (LargeLog, NoHistory) as error:
        if not cluster.live:
            note_missed(UnreadError.of(NotInSnapshotError(error.what), N_("former endpoints of Services")))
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
