"""Sets of connections on all ports, in terms of endpoints, ports and traces."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import cached_property

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import step
from ko_tui.backend.paths.reach.cluster_sets import connection_sets
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, MAX_PORT, Protocol
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.evaluation import Evaluation
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.stacks import PROTOCOLS
from ko_tui.texts.i18n import N_
from ko_tui.util.bit_masks import masks_by_key, set_bits


class AllPorts:
    """The connections of one IP family. Use it within ``space.bounded()``. Raises KoError.

    ``valid`` connections have real ports and addresses. ``unbound`` is the mask of the senders without a chassis.
    """

    def __init__(self, cluster: Cluster, roster: Roster, family: int) -> None:
        self.roster = roster
        self.family = family
        self.sets = sets = connection_sets(cluster, roster, family)
        self.space = space = sets.space
        southbound = sets.network.southbound
        senders = list(roster.members(roster.with_family[family]))
        self.unbound = roster.mask(each for each in senders if not southbound.chassis_of(each.lsp))
        with space.bounded():
            any_port = space.union(map(sets.on, PROTOCOLS))
            self.valid = sets.valid & any_port & space.between(Variable.SOURCE_PORT, 1, MAX_PORT)

    def evaluate(self, connections: PacketSet) -> Evaluation:
        with step(N_("evaluating the flows")):
            return self.sets.evaluate(connections)

    def sent_by(self, mask: int) -> PacketSet:
        return self.sets.from_senders(set_bits(mask))

    def addressed_to(self, endpoints: Iterable[Endpoint]) -> PacketSet:
        listed = set(self.sets.hosts.destinations)
        return self.sets.to(*(address for each in endpoints for address in each.ips if address in listed))

    def senders(self, connections: PacketSet) -> int:
        """Return the mask of the senders that have one of some connections."""
        return self.space.mask(self.space.project(connections, Variable.SENDER)) & self.roster.all

    def addresses(self, connections: PacketSet) -> list[str]:
        """Return the destinations of some connections, without those outside."""
        ranges = self.space.ranges(connections, Variable.DESTINATION)
        return [
            address for each in ranges for address in self.sets.hosts.destinations[each.start : each.stop]
        ]

    @cached_property
    def vpcs(self) -> Iterable[int]:
        """The mask of each VPC. An address has one owner in each."""
        return masks_by_key(sender.vpc for sender in self.roster.senders).values()

    def example(self, connections: PacketSet) -> Connection | None:
        """Return one connection of a set; if possible one between two running pods."""
        roster = self.roster
        plain = (
            roster.mask(each for each in roster.senders if each.kind == "pod" and not each.attached)
            & ~self.unbound
        )
        for preferred in (
            self.sets.from_inside,
            self.sent_by(plain),
            self.addressed_to(roster.members(plain)),
        ):
            connections = connections & preferred or connections
        return self.sets.example(connections)

    def request(self, connection: Connection) -> TraceRequest:
        """Return the request that traces a connection."""
        sender = self.sets.hosts.senders[connection.sender]
        has_ports = connection.protocol is not Protocol.ICMP
        hop = connection.values[Variable.NEXT_HOP]
        return TraceRequest(
            next(each.key for each in self.roster.senders if each.lsp == sender.port),
            connection.destination,
            connection.protocol,
            dst_port=connection.port if has_ports else 0,
            src_port=connection.source_port
            if has_ports and connection.source_port != DEFAULT_SOURCE_PORT
            else 0,
            backend=connection.backend,
            src_ip=connection.source if sender.is_outside else "",
            select_id=hop + 1 if hop else 0,
        )


def each_family(cluster: Cluster, roster: Roster) -> Sequence[AllPorts]:
    """Return the connections of each IP family that a sender has."""
    return [AllPorts(cluster, roster, family) for family in (4, 6) if roster.with_family[family]]


def undecided(evaluation: Evaluation) -> PacketSet:
    """Return the connections about which the flows allow no claim."""
    return evaluation.with_fate(Fate.UNKNOWN) | evaluation.contested


def port_ranges(sets: ConnectionSets, connections: PacketSet, family: int) -> tuple[PortRange, ...]:
    """Return the destination ports that occur in a set, as ranges of a ``family``."""
    ranges = []
    for protocol in PROTOCOLS:
        for ports in sets.space.ranges(connections & sets.on(protocol), Variable.PORT):
            ends = () if protocol is Protocol.ICMP else (ports[0], ports[-1])
            ranges.append(PortRange(family, protocol, *ends))
    return tuple(dict.fromkeys(ranges))
