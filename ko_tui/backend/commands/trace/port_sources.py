"""Traces that start at a logical port: ``lsp/NAME`` and ``lrp/NAME``. The plan handles a localnet port."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.query import Frontend, check_combinations
from ko_tui.backend.commands.trace.options import TraceOptions
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.names.logical_ports import find_port, port_owner
from ko_tui.backend.paths.trace.request import TraceRequest, connection_words, port_required
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import in_family
from ko_tui.ovn.packet import PORT_PROTOCOLS, Packet, is_address
from ko_tui.texts.i18n import tr

_SOURCE_PORT = 49152


def from_port[Q: TraceOptions](query: Q, cluster: Cluster, frontend: Frontend) -> Q:
    """Return a query from the pod or node that has its source port. For any other port, it has a microflow."""
    request = query.request(cluster.default_namespace)
    port = find_port(cluster, request.source)
    if port is None or port.is_localnet:
        return query
    if owner := port_owner(cluster, port):
        words, settings = connection_words(query.words)
        return replace(query, words=(owner.key, *words[1:], *settings))
    packet = _packet(port.binding, request)
    offline = replace(query, words=(), microflow=packet.microflow(), ct=request.ct, backend=request.backend)
    check_combinations(offline)
    frontend.note(tr("No pod or node has this port, so only the logical flows are traced."))
    if port.binding.is_router_port and not request.src_ip:
        frontend.note(tr("The source is the router's own address. To trace a client, add src-ip=IP."))
    return offline


def _packet(port: PortBinding, request: TraceRequest) -> Packet:
    """Return the packet that enters a port. That of a router is addressed to it."""
    if not is_address(request.destination):
        raise UsageError(tr("A trace from this port needs an address as its destination."))
    if request.protocol in PORT_PROTOCOLS and not request.dst_port:
        raise port_required(request.protocol)
    own = in_family(
        [address.partition("/")[0] for address in port.addresses], 6 if ":" in request.destination else 4
    )
    fields = {
        "src-ip": request.src_ip or next(iter(own), ""),
        "src-mac": request.src_mac or port.mac,
        "dst-mac": request.dst_mac or (port.mac if port.is_router_port else ""),
    }
    if missing := [name for name, value in fields.items() if not value]:
        raise UsageError(tr("A trace from this port needs {name}=VALUE.", name=missing[0]))
    has_ports = request.protocol in PORT_PROTOCOLS
    return Packet(
        port.name,
        "",
        fields["src-mac"],
        fields["dst-mac"],
        request.protocol,
        fields["src-ip"],
        request.destination,
        src_port=request.src_port or (_SOURCE_PORT if has_ports else 0),
        dst_port=request.dst_port,
        ttl=request.ttl,
        tcp_flags=request.tcp_flags,
    )
