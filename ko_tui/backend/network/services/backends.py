"""Read the backends in EndpointSlices, and decide which of them get new connections.

Sources: the Kubernetes API reference (EndpointSlice), kube-proxy 1.28, and kube-ovn pkg/controller/endpoint_slice.go.
"""

from collections.abc import Iterable, Iterator, Mapping

from msgspec import Struct, ValidationError

from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import convert_without_nulls

SERVICE_NAME_LABEL = "kubernetes.io/service-name"
# When a pod or the Service last changed in a way that changed a slice (Kubernetes API reference); optional.
TRIGGERED_AT = "endpoints.kubernetes.io/last-change-trigger-time"


class _Conditions(Struct, frozen=True):
    ready: bool | None = None
    serving: bool | None = None
    terminating: bool | None = None


class _Target(Struct, frozen=True):
    kind: str = "Pod"
    namespace: str = ""
    name: str = ""


class _Entry(Struct, frozen=True, rename="camel"):
    addresses: tuple[str, ...] = ()
    conditions: _Conditions = _Conditions()
    target_ref: _Target = _Target()
    node_name: str = ""


class _Port(Struct, frozen=True):
    name: str = ""
    port: int = 0


class _Slice(Struct, frozen=True):
    endpoints: tuple[_Entry, ...] = ()
    ports: tuple[_Port, ...] = ()


class Backend(Struct, frozen=True):
    """An address in an EndpointSlice. ``ports`` has its port numbers by the names of the Service's ports.

    ``pod`` is ``namespace/name``; it and ``node`` are "" if there is none.
    """

    address: str
    ports: Mapping[str, int]
    pod: str
    node: str
    conditions: _Conditions
    is_first_address: bool  # of its entry; kube-proxy ignores the others, kube-ovn-controller uses all

    @property
    def ready(self) -> bool:
        """Whether it gets new connections, from OVN as from kube-proxy. An unknown state counts as ready."""
        return self.conditions.ready is not False

    @property
    def is_proxy_fallback(self) -> bool:
        """Whether kube-proxy uses it if no backend is ready: it still serves while it terminates."""
        return bool(self.conditions.serving)

    @property
    def is_terminating(self) -> bool:
        return bool(self.conditions.terminating)

    @property
    def pod_name(self) -> str:
        return self.pod.rpartition("/")[2]


def slices_of(slices: Iterable[KubeObject], service: str) -> list[KubeObject]:
    """Return those EndpointSlices of a namespace that belong to the Service with a name."""
    return [item for item in slices if item.labels.get(SERVICE_NAME_LABEL) == service]


def backends_in(slices: Iterable[KubeObject]) -> Iterator[Backend]:
    """Yield the backends in EndpointSlices, in their order. Raises UnreadError if a slice does not decode."""
    for item in slices:
        content = _decode(item)
        ports = {port.name: port.port for port in reversed(content.ports)}
        for entry in content.endpoints:
            target = entry.target_ref
            is_pod = target.kind == "Pod" and target.name
            pod = f"{target.namespace or item.namespace}/{target.name}" if is_pod else ""
            for index, address in enumerate(map(canonical_text, filter(None, entry.addresses))):
                yield Backend(address, ports, pod, entry.node_name, entry.conditions, index == 0)


def _decode(item: KubeObject) -> _Slice:
    try:
        return convert_without_nulls({"endpoints": item.endpoints or (), "ports": item.ports or ()}, _Slice)
    except ValidationError as error:
        reason = tr("EndpointSlice {name} cannot be decoded: {reason}.", name=item.key, reason=str(error))
        raise UnreadError(reason, is_error=True) from None


def proxy_backends(backends: Iterable[Backend], port_name: str, family: int) -> list[Backend]:
    """Return the backends that kube-proxy uses for a port of a Service. ``family`` is 4, 6, or 0 for both."""
    usable = [
        backend
        for backend in backends
        if backend.is_first_address and backend.ports.get(port_name) and _has_family(backend.address, family)
    ]
    ready = [backend for backend in usable if backend.ready]
    return ready or [backend for backend in usable if backend.is_proxy_fallback]


def _has_family(address: str, family: int) -> bool:
    return is_address(address) and family in (0, 6 if ":" in address else 4)
