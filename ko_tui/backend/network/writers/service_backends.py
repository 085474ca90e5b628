"""The endpoints of a Service, as its EndpointSlices list them.

Source: the Kubernetes documentation, "EndpointSlices", and kube-controller-manager 1.34.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import EndpointSlice, Service, ServicePort
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.findings import known_objects
from ko_tui.backend.network.policies.workloads import ovn_nics
from ko_tui.backend.network.services.backends import backends_in, slices_of
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.topology_rows import family_of

MANAGED_BY_LABEL = "endpointslice.kubernetes.io/managed-by"
MIRRORING_MANAGER = "endpointslicemirroring-controller.k8s.io"
_KUBERNETES_MANAGERS = ("endpointslice-controller.k8s.io", MIRRORING_MANAGER)


class BalancerTarget(NamedTuple):
    """A listed or predicted backend. ``ports`` has its port numbers by the names of the Service's ports.

    ``pod`` has the address, and ``nic`` is its interface in OVN. Both can be None.
    """

    address: str
    ready: bool
    ports: Mapping[str, int]
    pod: Pod | None
    nic: Endpoint | None


def service_backends(work: Reconciliation, service: Service) -> list[BalancerTarget]:
    """Return the backends of a Service: the pods of its selector, and the addresses of slices that others manage."""
    pods = work.pods(service.namespace)
    items = known_objects(work.cluster, EndpointSlice, work.findings, service.namespace)
    slices = slices_of((item.raw for item in items), service.name)
    if not service.selector:
        return _slice_backends(slices, pods)
    # A slice without a manager and with pods as its targets is a record of the selector's own pods.
    foreign = [item for item in slices if _is_foreign(item)]
    selected = [pod for pod in pods if service.selector.items() <= pod.labels.items() and not pod.has_ended]
    return [
        *(backend for pod in selected for backend in _pod_backends(work, service, pod)),
        *_slice_backends(foreign, pods),
    ]


def _is_foreign(item: KubeObject) -> bool:
    if manager := item.labels.get(MANAGED_BY_LABEL):
        return manager not in _KUBERNETES_MANAGERS
    return not any(backend.pod for backend in backends_in([item]))


def _pod_backends(work: Reconciliation, service: Service, pod: Pod) -> Iterator[BalancerTarget]:
    """Yield a pod's own addresses, which for a host-network pod are those of its node. Other NICs do not count."""
    ready = pod.is_ready or bool(service.spec.publish_not_ready_addresses)
    ports = {port.name: number for port in service.ports if (number := target_port(pod, port))}
    families = service.spec.ip_families or list(map(family_of, service.cluster_ips))
    nics = ovn_nics(pod)
    for address in pod.ips or filter(None, [pod.ip]):
        if family_of(address) not in families:
            continue
        if work.flags.non_primary_cni_mode and address == pod.ip and nics:
            yield BalancerTarget(nics[0].ips[0], ready, ports, pod, nics[0])
        else:
            yield BalancerTarget(
                address, ready, ports, pod, next((nic for nic in nics if address in nic.ips), None)
            )


def target_port(pod: Pod, port: ServicePort) -> int:
    """Return the port of a pod for a port of a Service; 0 if the pod has none with that name and protocol."""
    if isinstance(port.target_port, int):
        return port.target_port or port.port
    candidates = (own for container in (*pod.containers, *pod.sidecars) for own in container.ports)
    return next(
        (own.port for own in candidates if (own.name, own.protocol) == (port.target_port, port.protocol)), 0
    )


def listed_backends(
    work: Reconciliation, service: Service, slices: Sequence[KubeObject]
) -> list[BalancerTarget]:
    """Return the backends in the EndpointSlices of a Service, which is all that the controller reads."""
    backends = _slice_backends(slices, ())
    if not (backends and service.selector and work.flags.non_primary_cni_mode):
        return backends
    pods = (pod for pod in work.pods(service.namespace) if service.selector.items() <= pod.labels.items())
    attached = {pod.ip: nics[0].ips[0] for pod in pods if not pod.has_ended and (nics := ovn_nics(pod))}
    return [backend._replace(address=attached.get(backend.address, backend.address)) for backend in backends]


def _slice_backends(slices: Sequence[KubeObject], pods: Sequence[Pod]) -> list[BalancerTarget]:
    return [
        static_backend(backend.address, backend.ports, pods, ready=backend.ready)
        for backend in backends_in(slices)
    ]


def static_backend(
    address: str, ports: Mapping[str, int], pods: Sequence[Pod], *, ready: bool = True
) -> BalancerTarget:
    """Return the backend for an address that was listed by hand."""
    for pod in pods:
        if address in str(pod.annotations):  # cheaper than reading its NICs
            for nic in ovn_nics(pod):
                if address in nic.ips:
                    return BalancerTarget(address, ready, ports, pod, nic)
    return BalancerTarget(address, ready, ports, None, None)
