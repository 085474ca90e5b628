"""The targets that the screens print, as destinations: DNS, the gateway and the API server."""

from __future__ import annotations

from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import GUEST_DNS
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.model.names.lookup import find_destination, find_source, named_sender
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.texts.i18n import tr

DNS_SERVICE = "svc/kube-system/kube-dns"
API_SERVICE = "svc/default/kubernetes"
_API_NAMES = ("api", "apiserver", "api-server", "api server")


def with_named_target(cluster: Cluster, request: TraceRequest) -> TraceRequest:
    """Return a request with the Service or address in place of a target's name, unless an object has that name."""
    name = request.destination.lower()
    if name not in ("dns", "gateway", *_API_NAMES):
        return request
    with suppress(UnknownNameError):
        find_destination(cluster, request.destination, request.namespace)
        return request
    if name in _API_NAMES:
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
        source = source and named_sender(cluster, source, request.source, request.namespace)
        return _to_dns(request, source.resolver if source and is_address(source.resolver) else DNS_SERVICE)
    if source is None or not source.gateway:
        raise UsageError(tr("Each subnet has its own gateway."), tr("Specify the address of the gateway."))
    gateways = source.gateway.split(",")
    return replace(request, destination=gateways[-1 if request.family == 6 else 0])


def _to_dns(request: TraceRequest, server: str) -> TraceRequest:
    if request.any_protocol and not (request.dst_port or request.port_name):
        request = replace(request, protocol=Protocol.UDP, dst_port=53, any_protocol=False)
    return replace(request, destination=server)
