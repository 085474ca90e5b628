"""The points on a packet's path, the packets that were seen there, and the findings about lost packets."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Literal

from msgspec import Struct, field
from msgspec.structs import asdict, replace

from ko_tui.backend.commands.follow.faults import FailedRead, LossCause
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.finding import Detail, Finding, unread
from ko_tui.backend.model.packets.decode import DecodedPacket, IcmpHeader, PacketId
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.errors import KoError
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import PORT_PROTOCOLS, Packet, split_port

PLACEHOLDER_MAC = "0a:00:00:00:00:01"  # the destination MAC of a trace when the real one cannot be found
MIN_MTU = 576  # bytes that every network carries (RFC 791)
ENOUGH = 30  # packets that are needed to name a cause
ENOUGH_PER_ENDPOINT = 10  # of these, the packets to one endpoint of a Service

PacketSizes = Mapping[PacketId, int]
"""Packets by their ID, each with the size of its IP packet in bytes."""


class CapturePoint(Struct, frozen=True):
    """A point on the path where packets are counted.

    It is the interface of a pod, the interface of a node's kernel (ovn0), one end of a tunnel, or the physical network
    ("outside"). Where the gateway pod of a VPC is the exit, ``name`` is that pod and ``netns`` its network namespace.

    "tunnel" is the encapsulated packet at a node's NIC. The kernel datapath also has a "tunnel_device", such as
    genev_sys_6081, between Open vSwitch and the node's IP stack.
    """

    kind: Literal["pod", "tunnel_device", "tunnel", "node", "outside"]
    node: str
    name: str
    interface: str = ""  # "" stands for any interface that is not a port of br-int
    netns: str = ""
    is_entry: bool = False  # of a tunnel: requests enter the node here, and replies leave it

    @property
    def is_of_tunnel(self) -> bool:
        return self.kind in ("tunnel", "tunnel_device")

    @property
    def owner(self) -> str:
        """The pod or node whose kernel receives the packets here."""
        return self.node if self.kind == "node" else self.name


class ObservedPacket(Struct, frozen=True):
    """A packet that was seen at an interface of a node."""

    node: str
    interface: str
    tunnel_to: str  # the node at the far end of its tunnel; "" outside of a tunnel
    source: str
    target: str
    ports: tuple[int, int]  # source and destination; 0 for a protocol without ports
    size: int  # bytes of the IP packet
    id: PacketId
    reported_at: float = 0.0  # when ko-tui received it, in time.monotonic()
    time: float = 0.0  # when it passed, by the node's clock; 0 for a packet that a probe injected
    header_bytes: int = 0  # of a TCP packet
    tcp_flags: int = 0
    icmp: IcmpHeader | None = None
    enters_tunnel: bool = False  # it was seen at a tunnel device, leaving Open vSwitch
    is_late_repeat: bool = False  # it passed after the round, with the ID of an earlier packet

    @property
    def place(self) -> tuple[object, ...]:
        """Where it was seen, and in which direction. One transmission passes each place once."""
        return self.node, self.interface, self.tunnel_to, self.enters_tunnel, self.source, self.target

    @classmethod
    def from_decoded(
        cls,
        decoded: DecodedPacket,
        node: str,
        interface: str,
        *,
        reported_at: float,
        time: float = 0.0,
        tunnel_to: str = "",
    ) -> ObservedPacket:
        """Return a decoded packet as seen at an interface."""
        source, source_port = split_port(decoded.source)
        target, target_port = split_port(decoded.destination)
        return cls(
            node,
            interface,
            tunnel_to,
            source,
            target,
            ports=(int(source_port or 0), int(target_port or 0)),
            size=decoded.size,
            id=decoded.id,
            reported_at=reported_at,
            time=time,
            header_bytes=decoded.header_bytes,
            tcp_flags=decoded.tcp_flags,
            icmp=decoded.icmp,
        )


class PathCapture(Struct):
    """The packets of one connection at each point of its path. It is updated while the captures run.

    ``points`` starts as the first and last point that the trace predicts, and then holds every point where packets
    were seen, in order. ``requests`` and ``replies`` have one entry for each point.
    """

    result: Connection
    points: list[CapturePoint]
    endpoint: str = ""  # of a Service: the address and port that this path leads to
    is_stale_endpoint: bool = False  # only conntrack or session affinity still sends packets there
    endpoint_by_client_port: Mapping[int, str] = field(default_factory=dict)  # from conntrack

    requests: list[dict[PacketId, int]] = field(default_factory=list)
    replies: list[dict[PacketId, int]] = field(default_factory=list)
    header_bytes: dict[PacketId, int] = field(default_factory=dict)
    tunnel_targets: dict[tuple[str, PacketId], str] = field(
        default_factory=dict
    )  # (node, packet) -> next node
    # (node, whether they arrive) -> the devices that tunnel packets passed, the one with the IP address first
    nics: dict[tuple[str, bool], list[str]] = field(default_factory=dict)
    tunnel_devices: dict[str, str] = field(default_factory=dict)  # of each node with the kernel datapath
    nodes_with_foreign_frames: set[str] = field(default_factory=set)  # tunnel packets came for another MAC
    egress_sources: set[str] = field(
        default_factory=set
    )  # the source addresses of requests that left the cluster
    reply_interface: str = ""  # where replies from outside arrive on the node
    arp_node: str = ""  # the node that sent ARP requests for the next hop
    unknown_tunnel_sources: dict[str, str] = field(default_factory=dict)  # node -> address that no node has
    refused: bool = False  # a reply refused the connection
    past_syn: bool = False  # a request was seen that is not a TCP SYN
    hairpin_packets: int = 0  # requests for which the Service chose the sender itself
    other_endpoint_packets: int = 0  # requests to the other endpoints of the Service

    probe_packets: int = 0  # how many packets were injected
    seconds: float = 0.0  # for which packets were counted
    unwatched: Mapping[str, str] = field(default_factory=dict)  # node -> why it could not be watched
    capture_overflow: bool = False  # more packets passed than a capture may hold
    # Matched by an order that is unreliable: they were seen after the round, or a Service splits their series.
    ambiguous_ids: set[PacketId] = field(default_factory=set)
    is_full_speed: bool = False  # TCP sends as fast as it can, so some loss is normal

    loss: Finding | None = None  # where and why packets are lost; see Gap
    doubt: Finding | None = None  # why packets may be lost, although no count proves it
    unexpected_delivery: Finding | None = None  # why packets arrive that OVN should drop
    notes: list[str] = field(default_factory=list)
    unread: list[Finding] = field(default_factory=list)  # evidence that could not be read
    checked: dict[Hashable, CheckResult] = field(default_factory=dict)  # by their subjects

    @property
    def packet(self) -> Packet:
        """The packet that was traced."""
        return self.result.plan.packet

    @property
    def sent_request(self) -> KernelPacket:
        """A request in the kernel of its source."""
        packet = self.packet
        return KernelPacket(
            packet.ip_src, packet.ip_dst, str(packet.protocol), packet.dst_port, source_port=packet.src_port
        )

    @property
    def delivered_request(self) -> KernelPacket:
        """A request as it leaves OVN."""
        sent = self.sent_request
        traced = self.result.explained.last_packet
        address, port = split_port(self.endpoint)
        is_hairpin = sent.source in self.target_addresses()
        return replace(
            sent,
            source=sent.destination if is_hairpin else sent.source,
            destination=address or traced.get(f"ip{sent.family}.dst") or sent.destination,
            port=int(port or traced.get(f"{sent.protocol}.dst") or sent.port),
        )

    @property
    def has_failed_reads(self) -> bool:
        """Whether a read failed that could have shown a loss."""
        return any(type(finding.fault) is FailedRead for finding in self.unread)

    @property
    def watched(self) -> list[int]:
        """The indexes of the points on nodes that could be watched."""
        return [index for index, point in enumerate(self.points) if point.node not in self.unwatched]

    @property
    def sent(self) -> PacketSizes:
        """The requests at the first point that was watched."""
        return self.requests[self.watched[0]] if self.requests and self.watched else {}

    @property
    def server_replies(self) -> PacketSizes:
        """The replies at the last point that was watched.

        Replies from outside may enter the cluster by any node, so those that reach the client count too. Where nodes
        route them, those at any point do.
        """
        last = self.watched[-1]
        may_enter_elsewhere = self.points[last].kind == "outside" and not self.refused
        elsewhere = max(self.replies, key=len) if self.is_routed_by_node else self.replies[0]
        return self.replies[last] or (elsewhere if may_enter_elsewhere else {})

    @property
    def is_routed_by_node(self) -> bool:
        """Whether the requests leave OVN for the IP stack of a node."""
        return any(point.kind == "node" for point in self.points[1:])

    @property
    def line(self) -> str:
        """The connection as the user would type it."""
        return self.result.plan.request.line().replace(f" {PLACEHOLDER_MAC}", "")

    @property
    def only_repeats_syn(self) -> bool:
        """Whether a TCP client only retransmits its SYN, whatever replies it gets."""
        retransmits = len({sequence for _, sequence in self.sent}) < len(self.sent)
        return retransmits and not (
            self.past_syn or self.probe_packets or self.refused or self.capture_overflow
        )

    @property
    def is_load_balanced(self) -> bool:
        """Whether a load balancer chooses an endpoint for each TCP, UDP or SCTP connection."""
        return len(self.target_addresses()) > 1 and self.packet.protocol in PORT_PROTOCOLS

    def interface_at(self, point: CapturePoint) -> str:
        """Return the interface of a point; for a tunnel of the kernel datapath, the NIC that its packets passed."""
        if point.kind != "tunnel":
            return point.interface
        nics = self.nics.get((point.node, point.is_entry)) or self.nics.get((point.node, not point.is_entry))
        return nics[0] if nics else ""

    def source_addresses(self) -> set[str]:
        """Return the source addresses that a request has along its path."""
        return {self.packet.ip_src, *self._values_of(f"ip{self.packet.family}.src")} - {""}

    def target_addresses(self) -> set[str]:
        """Return the destination addresses that a request has along its path."""
        if self.endpoint:  # the trace may lead to another endpoint
            return {self.packet.ip_dst, split_port(self.endpoint)[0]}
        return {self.packet.ip_dst, *self._values_of(f"ip{self.packet.family}.dst")} - {""}

    def server_ports(self) -> set[int]:
        """Return the destination ports that a request has along its path."""
        ports = [*self._values_of(f"{self.packet.protocol}.dst"), split_port(self.endpoint)[1]]
        return {self.packet.dst_port, *(int(port) for port in ports if port.isdecimal())}

    @contextmanager
    def recording_unread(self, name: str, node: str = "") -> Iterator[None]:
        """Catch a KoError in the block, and record in ``unread`` that the evidence ``name`` is missing.

        Nothing is recorded for a ``node`` that is already reported as not watched.
        """
        try:
            yield
        except KoError as error:
            finding = unread(name, error.what, about=node)
            if node not in self.unwatched and finding not in self.unread:
                self.unread.append(finding)

    def _values_of(self, packet_field: str) -> list[str]:
        return [stage.packet.get(packet_field, "") for stage in self.result.explained.stages]


class Span(Struct, frozen=True):
    """The part of a path between two neighbouring points, in the direction of the requests or of the replies."""

    path: PathCapture
    start_index: int
    end: CapturePoint
    is_reply: bool
    missing: PacketSizes
    arrived_sizes: Sequence[int]  # bytes of each packet that passed

    @property
    def start(self) -> CapturePoint:
        return self.path.points[self.start_index]

    @property
    def is_arriving(self) -> bool:
        """Whether the packets were last seen as they came out of a tunnel."""
        if not self.start.is_of_tunnel:
            return False
        return self.start.is_entry != self.is_reply

    @property
    def packet(self) -> KernelPacket:
        """The headers of the packets, before any NAT."""
        request = self.path.sent_request
        return request.reply() if self.is_reply else request

    @property
    def loses_only_large_packets(self) -> bool:
        """Whether some packets pass, and every missing one is larger than all of those."""
        return bool(self.arrived_sizes) and min(self.missing.values()) > max(self.arrived_sizes)


class Gap(Detail, frozen=True):
    """Packets that one point saw and the next one did not. Each loss has this detail.

    The default is a source that sends no packets at all.
    """

    point: int = 0  # the index of the last point that saw them
    direction: Literal["request", "reply", "no_reply"] = "request"  # "no_reply": replies were never sent
    lost: int = 0
    total: int = 0

    @classmethod
    def of(cls, loss: Finding) -> Gap:
        """Return the gap of a finding that :meth:`caused_by` returned."""
        return loss.detail(cls) or cls()

    def caused_by(self, cause: Finding) -> Finding:
        """Return a loss: the finding ``cause``, with this gap."""
        return replace(cause.having(self), severity=Severity.CRITICAL)

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return facts | {"gap": asdict(self)}

    @property
    def after_point(self) -> int:
        """The index of the point after which the packets are missing, in the direction of the requests."""
        return self.point - 1 if self.direction == "reply" else self.point


class LastSeen(Detail, frozen=True):
    """The last ``point`` that saw the packets of a loss, and the ``place`` of the loss in words."""

    place: str
    point: CapturePoint

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        last_seen = {"kind": self.point.kind, "node": self.point.node, "name": self.point.name}
        return {"place": self.place, **facts, "last_seen": last_seen}


def cause(key: str, /, **facts: object) -> Finding:
    """Return the finding whose texts are ``key`` in texts/follow.toml. ``facts`` fill them."""
    return Finding.of(LossCause(key, facts))


def doubt(key: str, /, **facts: object) -> Finding:
    """Return the finding ``follow.KEY`` for packets that may be lost; see ``PathCapture.doubt``."""
    return replace(cause(key, **facts), severity=Severity.UNKNOWN)
