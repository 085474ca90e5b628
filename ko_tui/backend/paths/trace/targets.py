"""The destinations that every pod has: its gateway, DNS, the API server and the outside."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, service_endpoint
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, GUEST_DNS
from ko_tui.backend.access.kinds.services import RULE_PREFIXES
from ko_tui.backend.access.source import SERVICES, UnknownNameError
from ko_tui.backend.model.names.lookup import find_destination, find_source, first_port, named_sender
from ko_tui.backend.model.names.syntax import namespace_of
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.texts.i18n import tr

DNS_SERVICE = "svc/kube-system/kube-dns"
API_SERVICE = "svc/default/kubernetes"
PUBLIC_ADDRESSES = ("1.1.1.1", "2606:4700:4700::1111")  # only traced; the defaults of Kube-OVN's pinger
API_NAMES = ("api", "apiserver", "api-server", "api server")


def usual_targets(source: Endpoint, services: Sequence[Endpoint]) -> Iterator[tuple[str, TraceRequest]]:
    """Yield the requests of a source to ``gateway``, ``dns``, ``api`` and ``outside``, each with that name."""
    if source.first_gateway:
        yield "gateway", TraceRequest(source.key, source.first_gateway)
    if not (source.is_primary or source.has_default_route):
        return
    if server := _name_server(source.resolver, services):
        yield "dns", TraceRequest(source.key, server, Protocol.UDP, 53)
    api = next((service for service in services if service.key == API_SERVICE), None)
    if api and (port := first_port(api, {})):
        yield "api", TraceRequest(source.key, api.key, *port)
    yield "outside", TraceRequest(source.key, PUBLIC_ADDRESSES[0 if source.ip(4) else 1], Protocol.TCP, 443)


def cluster_dns(endpoints: Iterable[Endpoint]) -> Endpoint | None:
    """Return the Service of the cluster's DNS."""
    services = (
        endpoint
        for endpoint in endpoints
        if endpoint.kind == "service"
        and endpoint.ips
        and any(port.startswith("53/UDP") for port in endpoint.ports)
        and not endpoint.name.startswith(RULE_PREFIXES)
    )
    return min(
        services,
        key=lambda service: (service.name != "kube-dns", service.namespace != "kube-system"),
        default=None,
    )


def _name_server(resolver: str, services: Iterable[Endpoint]) -> str:
    """Return the address or the key of the Service for the ``resolver`` of an endpoint; "" if it is not known."""
    if is_address(resolver):
        return resolver
    service = cluster_dns(services) if resolver in ("", CLUSTER_DNS) else None
    return service.key if service else ""


def with_named_target(cluster: Cluster, request: TraceRequest) -> TraceRequest:
    """Return a request with the Service or address in place of a target's name, unless an object has that name."""
    name = request.destination.lower()
    if name not in ("dns", "gateway", *API_NAMES):
        return request
    with suppress(UnknownNameError):
        find_destination(cluster, request.destination, request.namespace)
        return request
    with suppress(UnknownNameError):  # in the namespace of the sender
        own = find_destination(
            cluster, request.destination, namespace_of(request.source) or request.namespace
        )
        return replace(request, destination=own.key)
    if name in API_NAMES:
        return replace(request, destination=API_SERVICE)
    source = (
        None if request.source == EVERY_SOURCE else find_source(cluster, request.source, request.namespace)
    )
    if name == "dns" and source and source.resolver == GUEST_DNS:
        raise UsageError(
            tr("The DNS server of the guest is not known."),
            tr("Find the reason: ko-tui why {key}", key=source.key),
        )
    if name == "dns":
        resolver = named_sender(cluster, source, request.source, request.namespace).resolver if source else ""
        services = map(service_endpoint, read_or((), cluster.objects, SERVICES))
        return _to_dns(request, _name_server(resolver, services) or DNS_SERVICE)
    if source is None or not source.first_gateway:
        raise UsageError(tr("Each subnet has its own gateway."), tr("Specify the address of the gateway."))
    gateway = source.gateway.split(",")[-1] if request.family == 6 else source.first_gateway
    return replace(request, destination=gateway)


def _to_dns(request: TraceRequest, server: str) -> TraceRequest:
    if request.any_protocol and not (request.dst_port or request.port_name):
        request = replace(request, protocol=Protocol.UDP, dst_port=53, any_protocol=False)
    return replace(request, destination=server)
