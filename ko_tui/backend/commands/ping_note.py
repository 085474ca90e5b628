"""The note on what is traced if no port was given."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.names.lookup import allowed_ports, first_port, service_ports
from ko_tui.backend.paths.trace.default_port import with_default_port
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.texts.i18n import tr


def note_ping(cluster: Cluster, request: TraceRequest, destination: Endpoint, frontend: Frontend) -> None:
    """Show the note if the request names no protocol, with the first port that the destination serves."""
    if not request.any_protocol or request.port_name or destination.kind == "service":
        return
    served = first_port(destination, {})
    if not served and destination.lsp:
        served = first_port(destination, allowed_ports(cluster))
    port = " ".join(map(str, served or ("tcp", 80)))
    frontend.note(tr("no port given: this is a ping. To test a port, add it: {port}", port=port))


def note_first_port(request: TraceRequest, destination: Endpoint, frontend: Frontend) -> None:
    """Show which port is traced if the request names none of the several that a Service has."""
    is_open = (
        destination.kind == "service" and request.any_protocol and not (request.dst_port or request.port_name)
    )
    if is_open and len(service_ports(destination)) > 1:
        chosen = with_default_port(request, destination)
        port = f"{chosen.protocol} {chosen.dst_port}"
        ports = ", ".join(f"{each.protocol} {each.number}" for each in service_ports(destination))
        frontend.note(tr("no port given: this is {port}. The Service has {ports}.", port=port, ports=ports))
