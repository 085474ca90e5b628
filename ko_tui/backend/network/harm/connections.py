"""The first packet of a connection between two ends, and what it shows."""

from collections.abc import Iterable, Iterator
from itertools import filterfalse

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.addresses import in_family, packed
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, MAC, PORT_PROTOCOLS, Packet, Protocol, parse_tcp_flags
from ko_tui.texts.i18n import N_, tr

LOST = N_("{connection} is lost, although the objects allow it")
BLOCKED = N_("{connection} is blocked, although the policies allow it")
USUAL_PORT = 80
_SYN_ACK = parse_tcp_flags("syn,ack")

type PortNumber = tuple[Protocol, int]
"""A protocol and a destination port, which is 0 for a ping."""

USUAL_PORTS: tuple[PortNumber, ...] = ((Protocol.TCP, USUAL_PORT), (Protocol.UDP, 53), (Protocol.ICMP, 0))


class Connection(Struct, frozen=True):
    """A packet from the address ``source`` of a sender to the ``address`` of a receiver."""

    sender: Endpoint
    source: str
    receiver: Endpoint
    address: str
    protocol: Protocol = Protocol.TCP
    port: int = USUAL_PORT
    source_port: int = DEFAULT_SOURCE_PORT
    request: Connection | None = None  # if it is the reply to that

    @property
    def family(self) -> int:
        return 6 if ":" in self.address else 4

    @property
    def packet(self) -> Packet:
        """Its headers, for the evaluation of a match. The MAC addresses are unset."""
        require_addresses(ips=(self.source, self.address))
        unset = "00:00:00:00:00:00"
        ports = (self.source_port, self.port) if self.protocol in PORT_PROTOCOLS else (0, 0)
        packet = Packet(self.sender.lsp, "", unset, unset, self.protocol, self.source, self.address, *ports)
        return replace(packet, tcp_flags=_SYN_ACK) if self.request else packet

    @property
    def reversed(self) -> Connection:
        """The connection that its receiver opens to its sender."""
        return replace(
            self, sender=self.receiver, source=self.address, receiver=self.sender, address=self.source
        )

    @property
    def reply(self) -> Connection:
        """The first packet of its receiver, for TCP or UDP."""
        return replace(self.reversed, port=self.source_port, source_port=self.port, request=self)

    def describe(self) -> str:
        """Return it as the subject of a sentence: ``TCP 80 from default/client to prod/api``."""
        if self.request:
            return tr("The reply to {connection}", connection=self.request.describe())
        names = {"sender": self.sender.display_key, "receiver": self.receiver.display_key}
        if self.protocol is Protocol.ICMP:
            text = tr("A ping from {sender} to {receiver}", **names)
        else:
            service = f"{self.protocol.upper()} {self.port}"
            text = tr("{service} from {sender} to {receiver}", service=service, **names)
        is_implied = self.family == 4 or "address" in (self.sender.kind, self.receiver.kind)
        return text if is_implied else tr("{connection} over IPv6", connection=text)

    def shows(self, template: str, **values: object) -> str:
        """Return the sentence about the harm, from a template with {connection}."""
        return tr(template, connection=self.describe(), **values)


def require_addresses(ips: Iterable[str] = (), macs: Iterable[str] = ()) -> None:
    """Raise UnreadError if an annotation or a row has a text that no packet can carry."""
    for text in (*filterfalse(packed, ips), *filterfalse(MAC.fullmatch, macs)):
        raise UnreadError(tr("No packet can be tested with the address {text!r}.", text=text))


def address_end(address: str) -> Endpoint:
    """Return the end for an address that is neither a pod's nor a node's."""
    return Endpoint("address", address, ips=(address,))


def between(sender: Endpoint, receiver: Endpoint, port: PortNumber = USUAL_PORTS[0]) -> Iterator[Connection]:
    """Yield a connection for each IP family that two different ends share."""
    for family in (4, 6):
        source = sender.subnet_ip(family)
        address = receiver.subnet_ip(family)
        if source and address and source != address:
            yield Connection(sender, source, receiver, address, *port)


def to_each_address(sender: Endpoint, receiver: Endpoint, port: PortNumber) -> Iterator[Connection]:
    """Yield :func:`between` for each address of the receiver. A node has its InternalIP beside its join address."""
    for connection in between(sender, receiver, port):
        yield from (
            replace(connection, address=address) for address in in_family(receiver.ips, connection.family)
        )
