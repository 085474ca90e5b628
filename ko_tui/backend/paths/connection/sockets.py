"""Find the socket that gets a request."""

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.stack import IGNORE_PINGS
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import with_port
from ko_tui.texts.i18n import tr

MAX_NAMED = 5  # other ports


def accept(kernel: Kernel, packet: KernelPacket, destination: Endpoint) -> str:
    """Return what takes a request that was sent to ``destination``. Raises PathEnds and UnreadError."""
    if packet.protocol == "icmp":
        if kernel.stack.ignores_pings():
            raise faults.IgnoresPings(kernel.place, IGNORE_PINGS[packet.family]).end()
        return tr("replies to pings")
    if packet.protocol == "sctp":
        raise UnreadError(tr("SCTP sockets are not listed."))
    port = f"{packet.protocol.upper()} {packet.port}"
    device = _device_for_sockets(kernel, packet)
    listeners = kernel.stack.listeners()
    on_port = [
        socket for socket in listeners if (socket.protocol, socket.port) == (packet.protocol, packet.port)
    ]
    for socket in on_port:
        if socket.accepts(packet.destination, device):
            if socket.is_full:
                raise faults.FullBacklog(kernel.place, port).end()
            return tr("listens on {address}", address=with_port(socket.address, socket.port))
    if on_port:
        bound = ", ".join(
            dict.fromkeys(f"{socket.address}%{socket.device}".rstrip("%") for socket in on_port)
        )
        raise faults.OtherListener(kernel.place, port, bound, packet.destination).end()
    reachable = (socket for socket in listeners if socket.accepts(packet.destination, device))
    nearest = sorted(reachable, key=lambda socket: (abs(socket.port - packet.port), socket.protocol))
    others = list(dict.fromkeys(f"{socket.protocol.upper()} {socket.port}" for socket in nearest))
    named = ", ".join(others[:MAX_NAMED]) + (", …" if others[MAX_NAMED:] else "")
    fault = faults.WrongTargetPort if destination.kind == "service" and others else faults.NoListener
    raise fault(kernel.place, port, named or tr("none"), destination.namespace, destination.name).end()


def _device_for_sockets(kernel: Kernel, packet: KernelPacket) -> str:
    """Return the device that a socket can be bound to. For a host's own packet, it is the one with the address."""
    return kernel.stack.route(packet).device if packet.in_interface == "lo" else packet.in_interface
