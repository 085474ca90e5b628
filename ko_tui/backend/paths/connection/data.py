"""A connection as plain data: for each endpoint, the hops of the request and of the reply."""

from collections.abc import Sequence
from functools import cached_property
from typing import Unpack

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.recorded import PointCounts, RecordedPackets
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.hops import Hop, HopTexts, NextStep, last_described, obstacle, with_texts
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.simulate.flow_index import Step


class ServiceEndpoint(Struct, frozen=True):
    """An endpoint that a load balancer can pick."""

    address: str  # with its port
    pod: str = ""  # namespace/name, if known


class Attempt(Struct, frozen=True):
    """``count`` real connections from the source's network namespace, of which some have ``succeeded``.

    ``error`` is the name of the first errno. ``limits`` are sentences on what the attempt does not prove.
    """

    count: int = 0
    succeeded: int = 0
    milliseconds: float | None = None  # of the fastest
    error: str = ""
    limits: Sequence[str] = ()


class Path(Struct, frozen=True, dict=True):
    """The way to one endpoint and back. ``reply`` is empty if it was not traced.

    ``legs`` are the parts of the request in OVN whose stages are shown. They begin at the hop with the index ``entry``.
    """

    legs: tuple[Leg, ...]
    request: tuple[Hop, ...]
    reply: tuple[Hop, ...] = ()
    entry: int = 0
    reply_leg: Leg | None = None
    endpoint: ServiceEndpoint | None = None  # if the Service has several
    brief: str | None = None  # why it fails, in words that other endpoints can share
    next_steps: tuple[NextStep, ...] | None = (
        None  # for a path that passes, in place of those of its last hop
    )
    skips_ovn: bool = False  # the request ends in a kernel, or takes another network
    simulations: tuple[Sequence[Step], ...] = ()  # the tables that its packets visit, also those of ARP

    @classmethod
    def of(cls, leg: Leg) -> Path:
        """Return the path that consists of one leg."""
        return cls((leg,), leg.hops, simulations=leg.steps)

    @property
    def hops(self) -> tuple[Hop, ...]:
        return self.request + self.reply

    @property
    def all_legs(self) -> list[Leg]:
        """The legs of the request, and that of the reply if it was kept."""
        return list(filter(None, (*self.legs, self.reply_leg)))

    @cached_property
    def end(self) -> Hop:
        """The hop that stops the request or the reply, or may; else the one that states where the request goes."""
        return obstacle(self.hops) or last_described(self.request)

    @property
    def ends_in_reply(self) -> bool:
        return any(hop is self.end for hop in self.reply)

    @property
    def is_read(self) -> bool:
        """Whether it was followed to the server's socket, and back to that of the client."""
        sockets = {hop.basis for hop in self.hops if hop.part is Part.SOCKET}
        return sockets == {Basis.READ} and any(hop.part is Part.SOCKET and hop.passes for hop in self.reply)

    @property
    def has_untested_wire(self) -> bool:
        """Whether it passes the network between two nodes, and no recent ping has."""
        return any(hop.part is Part.WIRE and hop.basis is Basis.ASSUMED for hop in self.hops)

    @property
    def is_whole(self) -> bool:
        """Whether it passes, and no part of it is only assumed."""
        is_assumed = self.has_untested_wire or any(hop.unsaved for hop in self.hops)
        return self.end.passes and self.is_read and not is_assumed

    @property
    def responds(self) -> bool | None:
        """Whether the endpoint responds; None if that is unknown, as for one outside of the cluster."""
        if self.end.passes and (self.is_read or self.end.effect is not Effect.LEAVES):
            return True
        return False if self.end.is_loss else None

    def followed_by(self, *hops: Hop) -> Path:
        """Return the path with further hops of the request."""
        return replace(self, request=self.request + hops)

    def explaining_end(self, **texts: Unpack[HopTexts]) -> Path:
        """Return the path with other texts for its :attr:`end`."""
        request, reply = (with_texts(hops, self.end, **texts) for hops in (self.request, self.reply))
        return replace(self, request=request, reply=reply)

    def followed_by_openflow(self, doubt: Finding) -> Path:
        """Return a path that a logical table loses with a hop for the nodes, whose OpenFlow does not confirm that."""
        if not (self.end.is_loss and self.end.part is Part.TABLE):
            return self
        hop = replace(self.end, part=Part.OPENFLOW, place="", basis=Basis.ASSUMED, doubt=doubt, stage=None)
        return replace(self, reply=(*self.reply, hop)) if self.ends_in_reply else self.followed_by(hop)


class ConnectionData(Struct, frozen=True, dict=True):
    """All that is known about a connection. The outcome and all texts follow from its hops."""

    paths: tuple[Path, ...]
    shown: int = 0  # the index of the path whose stages are explained
    is_pinned: bool = False  # the user has chosen that path
    shared: tuple[Hop, ...] = ()  # what all paths depend on, such as the DNS lookup
    traffic: Hop | None = None  # what the application's own connections show
    attempts: tuple[Hop, ...] = ()  # what probes and captures show
    notes: tuple[Finding, ...] = ()
    settings: tuple[Finding, ...] = ()  # behind the steps of the shown request
    offers_probe: bool = False
    datapath: DatapathTrace | None = None  # the shown request in the OpenFlow of the nodes
    attempt: Attempt | None = None
    counts: Sequence[PointCounts] = ()  # of real packets, in the order of the request
    packets: RecordedPackets = RecordedPackets()  # for a snapshot
    recorded_at: str = ""  # if it is replayed from a snapshot

    @property
    def path(self) -> Path:
        """The path that is shown."""
        return self.paths[self.shown]

    @property
    def is_whole(self) -> bool:
        """Whether each path passes, and was read from socket to socket without an assumption."""
        shared = (hop for hop in self.shared if not hop.unsaved)  # those are checks beside the path
        is_assumed = any(hop.basis is Basis.ASSUMED or not hop.passes for hop in shared)
        return not is_assumed and all(path.is_whole for path in self.paths)

    @property
    def observed(self) -> tuple[Hop, ...]:
        """The hops of real packets."""
        return (self.traffic, *self.attempts) if self.traffic else self.attempts

    @property
    def leg(self) -> Leg:
        """The first leg that is shown."""
        return self.path.legs[0]

    @property
    def plan(self) -> TracePlan:
        return self.leg.plan

    @property
    def endpoints(self) -> dict[str, Path]:
        """The paths by the ``ADDRESS:PORT`` of their endpoints; none unless there are several."""
        return {path.endpoint.address: path for path in self.paths if path.endpoint}
