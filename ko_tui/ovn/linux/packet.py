"""A packet inside a Linux network stack."""

from collections.abc import Iterable
from typing import Literal, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, ECHO_TYPES, with_port

_PROTOCOLS = {"icmp": 1, "tcp": 6, "udp": 17, "ipv6-icmp": 58, "sctp": 132}
_EPHEMERAL_PORTS = range(32768, 61000)


class Symbol(NamedTuple):
    """A value that tools print by its name or by its number."""

    name: str
    number: int


class OwnerId(NamedTuple):
    """The ``candidates`` for the user or group of a socket. None stands for any ID but the ``excluded`` ones."""

    candidates: frozenset[int | None] = frozenset({None})
    excluded: frozenset[int | None] = frozenset()

    def is_in(self, text: str) -> bool | None:
        """Return whether it is in ``ID[-ID]``; None if that is unknown."""
        first, _, last = text.partition("-")
        low = int(first)
        high = int(last or first)
        unnamed = False if low == high and low in self.excluded else None
        results = {unnamed if number is None else low <= number <= high for number in self.candidates}
        return results.pop() if len(results) == 1 else None


class SocketOwner(NamedTuple):
    """The user and the group of a socket. By default, both are unknown."""

    user: OwnerId = OwnerId()
    group: OwnerId = OwnerId()


class Marks(NamedTuple):
    """Marks that a packet may have. ``doubt`` is the text of the rule that they depend on."""

    mark: int = 0
    ct_mark: int = 0
    route_mark: int = 0
    doubt: str = ""

    @property
    def of_connection(self) -> Marks:
        """The marks with which the next packet of the connection starts."""
        return self._replace(mark=0, route_mark=0)


class KernelPacket(Struct, frozen=True):
    """The first request of a connection, or its reply, with what routes and rules match on.

    ``port`` is that of the destination. ``interface`` is the outgoing one, and "" before routing. ``asked`` is the
    original destination if DNAT has changed it. ``state`` is that of conntrack, as iptables names it.
    """

    source: str
    destination: str
    protocol: str
    port: int
    interface: str = ""
    asked: str = ""
    mark: int = 0
    source_port: int = 0
    in_interface: str = ""
    state: str = "NEW"
    is_reply: bool = False
    phase: Literal["nd", "open", "ack"] = "open"  # in the order of a connection
    is_raw: bool = False  # conntrack has not seen it yet
    has_snat: bool = False
    ct_mark: int = 0
    route_mark: int = 0  # with which the packet of a socket was last routed
    other_marks: tuple[Marks, ...] = ()
    owner: SocketOwner = SocketOwner()
    asked_port: int = 0  # the port of ``asked``

    @property
    def family(self) -> int:
        return 6 if ":" in self.destination else 4

    @property
    def origin(self) -> str:
        """The source as ``ADDRESS[:PORT]``."""
        return with_port(self.source, self.source_port or None)

    @property
    def target(self) -> str:
        """The destination as ``ADDRESS[:PORT]``."""
        return with_port(self.destination, self.port or None)

    @property
    def ip_protocol(self) -> Symbol:
        name = "ipv6-icmp" if (self.protocol, self.family) == ("icmp", 6) else self.protocol
        return Symbol(name, _PROTOCOLS[name])

    @property
    def icmp_type(self) -> Symbol:
        if self.phase == "nd":
            return Symbol("nd-neighbor-advert", 136) if self.is_reply else Symbol("nd-neighbor-solicit", 135)
        return Symbol(
            "echo-reply" if self.is_reply else "echo-request", ECHO_TYPES[self.family][self.is_reply]
        )

    @property
    def tcp_flags(self) -> set[str]:
        if self.phase == "ack":
            return {"ACK"}
        return {"SYN", "ACK"} if self.is_reply else {"SYN"}

    @property
    def is_tracked(self) -> bool:
        """Whether rules can read its entry of conntrack."""
        return not self.is_raw and self.state in ("NEW", "ESTABLISHED")

    @property
    def states(self) -> set[str]:
        """The values of ``--ctstate`` that it matches."""
        if not self.is_tracked:
            return {"UNTRACKED" if self.state == "UNTRACKED" else "INVALID"}
        return {self.state, *(name for name, has in (("DNAT", self.asked), ("SNAT", self.has_snat)) if has)}

    @property
    def original_destination(self) -> str:
        return self.asked or (self.source if self.is_reply else self.destination)

    @property
    def original_port(self) -> int:
        return self.asked_port or (self.source_port if self.is_reply else self.port)

    @property
    def original_source(self) -> str:
        """The address of the client; "" after SNAT, since the packet does not keep it."""
        if self.has_snat:
            return ""
        return self.destination if self.is_reply else self.source

    @property
    def original_source_port(self) -> int:
        """The port of the client; 0 after SNAT."""
        if self.has_snat:
            return 0
        return self.port if self.is_reply else self.source_port

    @property
    def marks(self) -> list[Marks]:
        """Its own marks, and then those that it may have instead."""
        return [Marks(self.mark, self.ct_mark, self.route_mark), *self.other_marks]

    def with_marks(self, marks: Iterable[Marks]) -> KernelPacket:
        """Return the packet with other :attr:`marks`."""
        own, *others = list(marks) or [Marks()]
        differing = tuple(other for other in others if other[:3] != own[:3])
        return replace(
            self, mark=own.mark, ct_mark=own.ct_mark, route_mark=own.route_mark, other_marks=differing
        )

    def variants(self) -> list[tuple[KernelPacket, str]]:
        """Return the packet with each of its possible marks, and the rule that these depend on."""
        return [(self.with_marks([marks]), marks.doubt) for marks in self.marks]

    def headers(self) -> KernelPacket:
        """Return the packet as it is sent, without the metadata of a kernel."""
        return KernelPacket(
            self.source,
            self.destination,
            self.protocol,
            self.port,
            source_port=self.source_port,
            is_reply=self.is_reply,
        )

    def reply(self) -> KernelPacket:
        """Return the headers of the reply."""
        return KernelPacket(
            self.destination,
            self.source,
            self.protocol,
            self.source_port,
            source_port=self.port,
            is_reply=True,
        )


def in_range(port: int, ranges: str) -> bool | None:
    """Return whether a port is in a list such as ``80,6000:6100`` or ``80-90``.

    Returns None for the port of a client if that depends on which one the kernel picks, unless nearly all agree.
    """
    bounds = (part.replace("-", ":").split(":") for part in ranges.split(","))
    spans = [range(int(ends[0]), int(ends[-1]) + 1) for ends in bounds]
    if port == DEFAULT_SOURCE_PORT:
        usual = _EPHEMERAL_PORTS
        covered = sum(len(range(max(span.start, usual.start), min(span.stop, usual.stop))) for span in spans)
        if 0.05 < covered / len(usual) < 0.95:
            return None
    return any(port in span for span in spans)


def has_protocol(packet: KernelPacket, text: str) -> bool:
    """Return whether a packet has the IP protocol with a name or a number."""
    return text.replace("icmpv6", "ipv6-icmp") in ("all", *map(str, packet.ip_protocol))


def split_mark(text: str) -> tuple[int, int]:
    """Return the value and the mask of ``VALUE[/MASK]``."""
    value, _, mask = text.partition("/")
    return int(value, 0), int(mask or "0xffffffff", 0)


def has_mark(mark: int, text: str) -> bool:
    """Return whether a mark matches ``VALUE[/MASK]``."""
    value, mask = split_mark(text)
    return mark & mask == value
