"""The sender of a trace that starts at ``localnet/SUBNET``: a host on the physical network."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.names.logical_ports import find_port, provider_interface
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr


def localnet_sender(cluster: Cluster, request: TraceRequest) -> Endpoint | None:
    """Return the sender behind the localnet port that a request names; None for any other source."""
    port = find_port(cluster, request.source)
    if port is None or not port.is_localnet:
        return None
    if not (request.src_ip and request.src_mac):
        raise UsageError(
            tr("A localnet port has no address."),
            tr("Add src-ip=IP and src-mac=MAC, or --source-ip and --source-mac."),
        )
    node = provider_interface(cluster, port)[0] if port.place else ""
    switch = port.binding.name.removeprefix("localnet.")
    subnet = read_or(None, cluster.source.get, Subnet.resource, "", switch)
    return Endpoint(
        "address",
        request.src_ip,
        ips=(request.src_ip,),
        mac=request.src_mac,
        lsp=port.binding.name,
        node=node,
        switch=switch,
        vpc=Subnet(subnet).vpc if subnet else "",
    )


def with_next_hop(
    cluster: Cluster, request: TraceRequest, sender: Endpoint, destination: Endpoint
) -> TraceRequest:
    """Return a request with its destination MAC address: of a port on the sender's switch, else of its router."""
    bindings = port_bindings(cluster)
    router = bindings.gateway(sender.lsp, "")
    is_neighbour = bindings.localnet_of(destination.lsp) == sender.lsp
    mac = request.dst_mac or (destination.mac if is_neighbour else router and router.mac)
    if not mac:
        raise UsageError(tr("A trace from this port needs {name}=VALUE.", name="dst-mac"))
    return replace(request, dst_mac=mac)
