"""The endpoints of a Service, as its EndpointSlices list them.

Source: the Kubernetes documentation, "EndpointSlices", and kube-controller-manager 1.34.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.listing import list_objects
from ko_tui.backend.cluster.services import SERVICE_NAME_LABEL
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.services import Service, ServicePort
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.writers.reconciliation import Reconciliation
from ko_tui.backend.writers.topology_rows import family_of

MANAGED_BY_LABEL = "endpointslice.kubernetes.io/managed-by"
MIRRORING_MANAGER = "endpointslicemirroring-controller.k8s.io"
_KUBERNETES_MANAGERS = ("endpointslice-controller.k8s.io", MIRRORING_MANAGER)


class Backend(NamedTuple):
    """An address in an EndpointSlice. ``ports`` has its port numbers by the names of the Service's ports.

    ``pod`` has the address, and ``nic`` is its interface in OVN. Both can be None.
    """

    address: str
    ready: bool
    ports: Mapping[str, int]
    pod: Pod | None
    nic: Endpoint | None


def service_backends(work: Reconciliation, service: Service) -> list[Backend]:
    """Return the backends of a Service: the pods of its selector, and the addresses of slices that others manage."""
    pods = work.pods(service.namespace)
    slices = [
        item
        for item in list_objects(work.cluster, "EndpointSlice", work.findings, namespace=service.namespace)
        or ()
        if item.labels.get(SERVICE_NAME_LABEL) == service.name
    ]
    if not service.selector:
        return [backend for item in slices for backend in _slice_backends(item, pods)]
    # A slice without a manager and with pods as its targets is a record of the selector's own pods.
    foreign = [item for item in slices if _is_foreign(item)]
    selected = [pod for pod in pods if service.selector.items() <= pod.labels.items() and not pod.has_ended]
    return [
        *(backend for pod in selected for backend in _pod_backends(work, service, pod)),
        *(backend for item in foreign for backend in _slice_backends(item, pods)),
    ]


def _is_foreign(item: KubeObject) -> bool:
    if manager := item.labels.get(MANAGED_BY_LABEL):
        return manager not in _KUBERNETES_MANAGERS
    return not any(endpoint.get("targetRef") for endpoint in item.endpoints or ())


def _pod_backends(work: Reconciliation, service: Service, pod: Pod) -> Iterator[Backend]:
    """Yield a pod's own addresses, which for a host-network pod are those of its node. Other NICs do not count."""
    ready = pod.is_ready or bool(service.spec.publish_not_ready_addresses)
    ports = {port.name: number for port in service.ports if (number := _target_port(pod, port))}
    families = service.spec.ip_families or list(map(family_of, service.cluster_ips))
    nics = _nics(pod)
    for address in pod.ips or filter(None, [pod.ip]):
        if family_of(address) not in families:
            continue
        if work.flags.non_primary_cni_mode and address == pod.ip and nics:
            yield Backend(nics[0].ips[0], ready, ports, pod, nics[0])
        else:
            yield Backend(address, ready, ports, pod, next((nic for nic in nics if address in nic.ips), None))


def _target_port(pod: Pod, port: ServicePort) -> int:
    """Return the port of a pod for a port of a Service; 0 if the pod has none with that name and protocol."""
    if isinstance(port.target_port, int):
        return port.target_port or port.port
    candidates = (own for container in (*pod.containers, *pod.sidecars) for own in container.ports)
    return next(
        (own.port for own in candidates if (own.name, own.protocol) == (port.target_port, port.protocol)), 0
    )


def listed_backends(work: Reconciliation, service: Service, slices: Sequence[KubeObject]) -> list[Backend]:
    """Return the backends in the EndpointSlices of a Service, which is all that the controller reads."""
    backends = [backend for item in slices for backend in _slice_backends(item, ())]
    if not (backends and service.selector and work.flags.non_primary_cni_mode):
        return backends
    pods = (pod for pod in work.pods(service.namespace) if service.selector.items() <= pod.labels.items())
    attached = {pod.ip: nics[0].ips[0] for pod in pods if not pod.has_ended and (nics := _nics(pod))}
    return [backend._replace(address=attached.get(backend.address, backend.address)) for backend in backends]


def _slice_backends(item: KubeObject, pods: Sequence[Pod]) -> Iterator[Backend]:
    ports = {port.get("name") or "": port.get("port") or 0 for port in reversed(item.ports or ())}
    for endpoint in item.endpoints or ():
        ready = (endpoint.get("conditions") or {}).get("ready") is not False
        for address in endpoint.get("addresses") or ():
            yield static_backend(address, ports, pods, ready=ready)


def static_backend(
    address: str, ports: Mapping[str, int], pods: Sequence[Pod], *, ready: bool = True
) -> Backend:
    """Return the backend for an address that was listed by hand."""
    for pod in pods:
        if address in str(pod.annotations):  # cheaper than reading its NICs
            for nic in _nics(pod):
                if address in nic.ips:
                    return Backend(address, ready, ports, pod, nic)
    return Backend(address, ready, ports, None, None)


def _nics(pod: Pod) -> list[Endpoint]:
    return [nic for nic in pod_endpoints(pod.raw) if nic.lsp and nic.ips and not nic.host_network]
