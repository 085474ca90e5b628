"""The endpoints of a Service, as its EndpointSlices list them.

Source: the Kubernetes documentation, "EndpointSlices", and kube-controller-manager 1.34.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service, ServicePort
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.network.policies.workloads import ovn_nics
from ko_tui.backend.network.services.backends import Backend, backends_in
from ko_tui.backend.network.writers.reconciliation import Reconciliation


def target_port(pod: Pod, port: ServicePort) -> int:
    """Return the port of a pod for a port of a Service; 0 if the pod has none with that name and protocol."""
    if isinstance(port.target_port, int):
        return port.target_port or port.port
    candidates = (own for container in (*pod.containers, *pod.sidecars) for own in container.ports)
    return next(
        (own.port for own in candidates if (own.name, own.protocol) == (port.target_port, port.protocol)), 0
    )


def listed_backends(work: Reconciliation, service: Service, slices: Sequence[KubeObject]) -> list[Backend]:
    """Return the backends in the EndpointSlices of a Service, which is all that the controller reads."""
    backends = list(backends_in(slices))
    if not (backends and service.selector and work.flags.non_primary_cni_mode):
        return backends
    pods = (
        pod
        for pod in work.model.objects(Pod, service.namespace)
        if service.selector.items() <= pod.labels.items()
    )
    attached = {pod.ip: nics[0].ips[0] for pod in pods if not pod.has_ended and (nics := ovn_nics(pod))}
    return [replace(backend, address=attached.get(backend.address, backend.address)) for backend in backends]
