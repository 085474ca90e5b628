"""The places that a packet passes, the packets seen there, and where some are lost."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

from msgspec import Struct, field, to_builtins

from ko_tui.backend.capture.decode import DecodedPacket
from ko_tui.backend.trace.model import TraceResult
from ko_tui.catalog import text_for
from ko_tui.i18n import encode_phrase
from ko_tui.ovn.packet import split_port

PlaceKind = Literal["pod", "tunnel", "node", "outside"]
PacketId = tuple[int, int]  # what is the same in a packet wherever it passes
Cause = tuple[str, str]  # why packets are lost, and what to do
ANY_MAC = "0a:00:00:00:00:01"  # stands for a destination MAC address that cannot be found


class CapturePoint(Struct, frozen=True):
    """A place on the way: the interface of a pod or of the node's kernel, a tunnel's end, or the physical network.

    Where the gateway pod of a VPC sends packets out, ``name`` is that pod and ``netns`` its network.
    """

    kind: PlaceKind
    node: str
    name: str
    interface: str = ""  # "": any that is no port of br-int
    netns: str = ""

    @property
    def owner(self) -> str:
        """Return the pod or node whose kernel gets the packets there."""
        return self.node if self.kind == "node" else self.name


class ObservedPacket(Struct, frozen=True):
    """A packet seen at an interface of a node. ``size``: of its IP packet in bytes.

    ``tunnel``: the node to which a tunnel takes it there, "" outside of one. ``at``: when it was reported, in
    time.monotonic(); ``time``: when it passed, by the clock of the node, 0 of a probe's own packets.
    """

    node: str
    interface: str
    tunnel: str
    source: str
    target: str
    ports: tuple[int, int]
    size: int
    mark: PacketId
    info: str
    at: float
    time: float = 0.0
    headers: int = 0  # of a TCP packet: the bytes of ``size`` that are no data


def sighting(
    node: str, interface: str, decoded: DecodedPacket, at: float, time: float = 0.0, tunnel: str = ""
) -> ObservedPacket:
    (source, sport), (target, dport) = map(split_port, (decoded.source, decoded.destination))
    ports = int(sport or 0), int(dport or 0)
    return ObservedPacket(
        node, interface, tunnel, source, target, ports, decoded.size, decoded.mark,
        decoded.info, at, time, decoded.headers,
    )  # fmt: skip


def cause(key: str, /, **facts: object) -> Cause:
    """Return why packets are lost and what to do: the texts ``follow.KEY.why`` and ``follow.KEY.next``."""
    return text_for(f"follow.{key}.why", **facts), text_for(f"follow.{key}.next", **facts)


class Loss(Struct, frozen=True):
    """Packets that one place saw and the next did not. ``at``: the index of the last place that saw them.

    ``answer``: on the way back. ``lost`` of ``count`` packets are missing. ``why`` and ``next_step`` are sentences.
    """

    at: int
    answer: bool
    lost: int
    count: int
    why: str
    next_step: str
    sent: bool = True  # False: they are answers that never came

    @property
    def behind(self) -> int:
        """Return the index of the place behind which they are missing, in the order of the requests."""
        return self.at - 1 if self.answer and self.sent else self.at


class PathCapture(Struct):
    """What became of the packets. ``requests`` and ``answers``: for each place, mark -> size of the packet in bytes.

    ``places``: first those where packets should start and arrive, then all where they were seen, in order.
    ``endpoint``: the one of a Service that this is about. ``probed``: packets that were sent for it.
    ``refusal``: the words of an answer that refuses the connection. ``failed``: node -> why it could not be watched.
    """

    result: TraceResult
    places: list[CapturePoint]
    endpoint: str = ""
    kept: bool = False  # only conntrack or session affinity still takes packets to this endpoint
    receivers: Mapping[int, str] = field(default_factory=dict)  # client port -> endpoint of a Service
    requests: list[dict[PacketId, int]] = field(default_factory=list)
    answers: list[dict[PacketId, int]] = field(default_factory=list)
    headers: dict[PacketId, int] = field(
        default_factory=dict
    )  # TCP packet -> bytes of its IP and TCP headers
    # Node, packet -> where its tunnel takes it.
    sent_to: dict[tuple[str, PacketId], str] = field(default_factory=dict)
    others: int = 0  # packets to other endpoints of the Service
    probed: int = 0
    seconds: float = 0.0
    outside: set[str] = field(default_factory=set)  # source addresses with which requests left the cluster
    entry: str = ""  # the interface by which replies from outside arrive at the node
    asking: str = ""  # the node where requests for the MAC address of the next hop leave
    # Node -> the source of tunnel packets that it gets, where no node has that tunnel address.
    strangers: dict[str, str] = field(default_factory=dict)
    refusal: str = ""
    acknowledged: bool = False  # more was seen than the first packets of TCP connections
    fast: bool = False  # a TCP connection sends at full speed: it loses some packets, and has replies
    itself: int = 0  # packets to a Service for which the sender's own endpoint was chosen
    loss: Loss | None = None
    differs: Cause | None = None  # why packets arrive that OVN should drop
    notes: list[str] = field(default_factory=list)
    failed: Mapping[str, str] = field(default_factory=dict)
    crowded: bool = False  # more packets passed than the captures may hold

    @property
    def watched(self) -> list[int]:
        """Return the indices of the places on nodes that could be watched."""
        return [index for index, place in enumerate(self.places) if place.node not in self.failed]

    @property
    def sent(self) -> Mapping[PacketId, int]:
        """Return the requests at the first place that was watched."""
        return self.requests[self.watched[0]] if self.requests and self.watched else {}

    @property
    def line(self) -> str:
        """Return the request as a person types it."""
        return self.result.plan.request.line().replace(f" {ANY_MAC}", "")

    @property
    def is_stuck(self) -> bool:
        """Return whether a TCP client only repeats its first packets, whatever replies it gets."""
        repeated = len({sequence for _, sequence in self.sent}) < len(self.sent)
        return repeated and not (self.acknowledged or self.probed or self.refusal or self.crowded)

    def to_json(self) -> dict[str, Any]:
        loss = self.loss
        seen = self.watched if self.requests else []
        return {
            "packet": self.line,
            "seconds": round(self.seconds, 1),
            "probed": self.probed,
            "places": [
                {
                    "kind": place.kind,
                    "node": place.node,
                    "name": place.name or None,
                    "interface": place.interface or None,
                    "requests": len(self.requests[index]) if index in seen else None,
                    "answers": len(self.answers[index]) if index in seen else None,
                }
                for index, place in enumerate(self.places)
            ],
            "loss": to_builtins(loss, enc_hook=encode_phrase) if loss else None,
            "refused": bool(self.refusal),
            "differs": self.differs,
            "notes": list(self.notes),
            "not_watched": dict(self.failed),
        }
