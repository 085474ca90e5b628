"""The note that a ping is traced because no port was given."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.names.lookup import allowed_ports, first_port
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
