"""Choose the protocol and the port that a request leaves open. All commands and screens share these defaults."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.names.lookup import AllowedPorts, known_ports, service_ports
from ko_tui.backend.paths.trace.request import TraceRequest, port_required, usual_protocol
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import PORT_PROTOCOLS, Protocol
from ko_tui.texts.i18n import tr

NAMED_PORTS = {  # mostly IANA's names
    "ssh": 22,
    "domain": 53,
    "dns": 53,
    "http": 80,
    "kerberos": 88,
    "ntp": 123,
    "https": 443,
    "mysql": 3306,
    "postgresql": 5432,
    "redis": 6379,
    "kube-apiserver": 6443,
    "http-alt": 8080,
    "kubelet": 10250,
}


def with_default_port(request: TraceRequest, destination: Endpoint) -> TraceRequest:
    """Return a request with the number of its named port, or else of the first port of its Service.

    Without a protocol and a port it stays a ping, except to a Service, which does not reply to ping.
    Raises UsageError if there is no such port.
    """
    is_for_service = request.any_protocol and destination.kind == "service" and destination.ports
    if request.dst_port or not (request.protocol in PORT_PROTOCOLS or is_for_service):
        return request
    if request.port_name:
        protocol, number = _named_port(request.port_name, destination)
    else:
        protocol, number = _first_port(request, destination)
    protocol = protocol if request.any_protocol else request.protocol
    return replace(request, protocol=protocol, dst_port=number, port_name="", any_protocol=False)


def shown_transport(
    destination: Endpoint, allowed: AllowedPorts, protocol: str, port: str
) -> tuple[str, str]:
    """Return the texts of a form's protocol and port, with a known port of the destination for an empty one.

    Without any port, that is a ping.
    """
    if not port:
        ports = sorted(known_ports(destination, allowed), key=lambda known: known[0] != protocol.lower())
        usual, number = ports[0] if ports else (Protocol.ICMP, 0)
        return protocol or str(usual), str(number or "")
    number = int(port) if port.isdecimal() and len(port) < 6 else NAMED_PORTS.get(port.lower(), 0)
    served = (each.protocol for each in service_ports(destination) if port in (each.name, str(each.number)))
    return protocol or str(next(served, usual_protocol(number))), port


def _named_port(name: str, destination: Endpoint) -> tuple[Protocol, int]:
    for port in service_ports(destination):
        if port.name == name:
            return port.protocol, port.number
    if destination.kind != "service" and (number := NAMED_PORTS.get(name.lower())):
        return usual_protocol(number), number
    problem = tr("{key} has no port named {port_name!r}.", key=destination.key, port_name=name)
    advice = (
        _its_ports(destination) if destination.ports else tr("Type a number, or a name such as http or dns.")
    )
    raise UsageError(problem, advice)


def _first_port(request: TraceRequest, destination: Endpoint) -> tuple[Protocol, int]:
    if destination.kind != "service":
        raise port_required(request.protocol)
    for port in service_ports(destination):
        if request.any_protocol or port.protocol is request.protocol:
            return port.protocol, port.number
    problem = tr("{key} serves no {protocol} port.", key=destination.key, protocol=request.protocol)
    raise UsageError(problem, _its_ports(destination))


def _its_ports(destination: Endpoint) -> str:
    return tr("Its ports: {ports}.", ports=", ".join(destination.ports) or tr("none"))
