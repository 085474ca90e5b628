"""What the questions about all ports share: sets of connections in terms of endpoints, ports, CIDRs and traces."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import IPv4Network, IPv6Network

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled, step
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.paths.reach.cluster_sets import connection_sets
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, MAX_PORT, Protocol
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.endings import Ending, Fate
from ko_tui.ovn.sets.evaluation import Evaluation, Extent
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.stacks import PROTOCOLS
from ko_tui.texts.i18n import N_
from ko_tui.util.bit_masks import set_bits

CLIENT_PORTS = (1024, MAX_PORT)
EPHEMERAL_PORTS = (32768, 60999)  # the default of net.ipv4.ip_local_port_range


class AllPorts:
    """The connections of one IP family. Use it within ``space.bounded()``. Raises KoError.

    ``valid`` connections have real ports and addresses; ``usual`` ones also have the source port of a client.
    ``portless`` and ``unbound`` are masks of senders.
    """

    def __init__(self, cluster: Cluster, roster: Roster, family: int) -> None:
        self.cluster = cluster
        self.roster = roster
        self.family = family
        self.sets = sets = connection_sets(cluster, roster, family)
        self.space = space = sets.space
        southbound = sets.network.southbound
        senders = list(roster.members(roster.with_family[family]))
        self.portless = roster.mask(each for each in senders if each.lsp not in southbound.ports)
        self.unbound = roster.mask(each for each in senders if not southbound.chassis_of(each.lsp))
        with space.bounded():
            self.any_port = space.union(map(sets.on, PROTOCOLS))
            self.valid = sets.valid & self.any_port & space.between(Variable.SOURCE_PORT, 1, MAX_PORT)
            self.usual = self.valid & space.between(Variable.SOURCE_PORT, *CLIENT_PORTS)

    def evaluate(self, connections: PacketSet, extent: Extent = Extent.REPLIES) -> Evaluation:
        with step(N_("evaluating the flows")):
            return self.sets.evaluate(connections, extent)

    def sent_by(self, mask: int) -> PacketSet:
        return self.sets.from_senders(set_bits(mask))

    def addressed_to(self, endpoints: Iterable[Endpoint]) -> PacketSet:
        listed = set(self.sets.hosts.destinations)
        return self.sets.to(*(address for each in endpoints for address in each.ips if address in listed))

    def reaching(self, mask: int, connections: PacketSet, extent: Extent = Extent.REPLIES) -> PacketSet:
        """Return the connections whose request arrives at one of some senders."""
        return self.sets.reaching((each.lsp for each in self.roster.members(mask)), connections, extent)

    def senders(self, connections: PacketSet) -> int:
        """Return the mask of the senders that have one of some connections."""
        return self.space.mask(self.space.project(connections, Variable.SENDER)) & self.roster.all

    def addresses(self, connections: PacketSet) -> list[str]:
        """Return the destinations of some connections, without those outside."""
        ranges = self.space.ranges(connections, Variable.DESTINATION)
        return [
            address for each in ranges for address in self.sets.hosts.destinations[each.start : each.stop]
        ]

    def routed_to(self, receivers: int) -> PacketSet:
        """Return the connections that a node or a physical network may deliver to some senders after they leave OVN."""
        roster = self.roster
        physical = self.addressed_to(
            each for each in roster.members(receivers) if each.vlan or each.kind == "node"
        )
        return physical | self.space.union(
            (self.sent_by(vpc) & self.addressed_to(roster.members(vpc & receivers)))
            for vpc in self.vpcs
            if vpc & receivers
        )

    @property
    def vpcs(self) -> Iterable[int]:
        """The mask of each VPC. An address has one owner in each."""
        return self.roster.groups(_vpc).values()

    def unenforced(self, mask: int, direction: str) -> int:
        """Return the senders with a NetworkPolicy for ``ingress`` or ``egress`` that is not in OVN."""
        members = self.roster.members(mask)
        return self.roster.mask(
            each for each in members if getattr(unchecked_policies(self.cluster, each), direction)
        )

    def leaving(self, evaluation: Evaluation, *, is_reply: bool = False) -> PacketSet:
        """Return the connections whose request or reply goes to a next hop outside OVN, resolved or not."""

        def leaves(ending: Ending) -> bool:
            may_resolve = self.sets.network.is_on_physical_network(ending.port)
            return ending.is_reply == is_reply and (ending.fate is Fate.FORWARDED or may_resolve)

        return evaluation.endings.where(leaves).packets

    def by_ports(
        self, connections: PacketSet, peer: Variable
    ) -> Iterator[tuple[tuple[PortRange, ...], PacketSet]]:
        """Yield each combination of ports with the values of ``peer`` that have exactly these."""
        space = self.space
        rest = space.project(connections, peer, Variable.PROTOCOL, Variable.PORT)
        while rest:
            check_cancelled()
            ports = space.given(rest, {peer: space.member(rest, {})[peer]})
            peers = ~space.project(rest ^ ports, peer)
            yield port_ranges(self.sets, ports), peers
            rest -= peers

    def networks(self, addresses: PacketSet, others: PacketSet) -> list[str]:
        """Return few CIDRs that contain some addresses outside, and none of the ``others``."""
        space = self.space
        width = space.widths[Variable.OUTSIDE]
        network = IPv4Network if self.family == 4 else IPv6Network
        if not addresses:
            return []
        low, high = (space.member(addresses, {Variable.OUTSIDE: near})[Variable.OUTSIDE] for near in (0, -1))
        free = (low ^ high).bit_length()
        if not others & space.equal(Variable.OUTSIDE, low, -1 << free):
            return [str(network((low, width - free), strict=False))]
        upper = space.equal(Variable.OUTSIDE, -1, 1 << free - 1)
        return [*self.networks(addresses - upper, others), *self.networks(addresses & upper, others)]

    def example(self, connections: PacketSet, extent: Extent = Extent.REPLIES) -> Connection | None:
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
        return self.sets.example(connections, extent=extent)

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


def each_family(cluster: Cluster, roster: Roster, mask: int, only: int = 0) -> Sequence[AllPorts]:
    """Return the connections of each IP family that some senders have, or of ``only`` one."""
    families = (family for family in (4, 6) if only in (0, family) and mask & roster.with_family[family])
    return [AllPorts(cluster, roster, family) for family in families]


def undecided(evaluation: Evaluation) -> PacketSet:
    """Return the connections about which the flows allow no claim."""
    return evaluation.with_fate(Fate.UNKNOWN) | evaluation.contested


def port_ranges(sets: ConnectionSets, connections: PacketSet, family: int = 0) -> tuple[PortRange, ...]:
    """Return the destination ports that occur in a set, as ranges of a ``family``."""
    ranges = []
    for protocol in PROTOCOLS:
        for ports in sets.space.ranges(connections & sets.on(protocol), Variable.PORT):
            ends = () if protocol is Protocol.ICMP else (ports[0], ports[-1])
            ranges.append(PortRange(family, protocol, *ends))
    return tuple(dict.fromkeys(ranges))


def _vpc(endpoint: Endpoint) -> str:
    return endpoint.vpc
