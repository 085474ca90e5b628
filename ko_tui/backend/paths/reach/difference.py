"""Find the connections whose outcome differs between two states, on all ports."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cache, partial
from ipaddress import IPv4Network, IPv6Network, ip_network
from itertools import chain, product
from typing import Literal, NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import counted
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.paths.reach.all_ports import port_ranges
from ko_tui.backend.paths.reach.difference_doubts import doubts_about
from ko_tui.backend.paths.reach.network_state import Change, NetworkState, Outcomes, Traffic
from ko_tui.backend.paths.reach.port_ranges import PortRange, split_ports
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.reach.state_sets import StateSets
from ko_tui.ovn.addresses import ANY_NETWORK, parse_networks
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, host_of
from ko_tui.ovn.sets.changes import changed_prefixes
from ko_tui.ovn.sets.evaluation import Extent
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.stacks import PROTOCOLS
from ko_tui.texts.i18n import N_
from ko_tui.util.bit_masks import merge_masks, set_bits

_SHORTEST_SERVICE_PREFIX = 12  # Kubernetes allows no larger network for Services
_CHOICES = (Variable.BACKEND, Variable.NEXT_HOP, Variable.LABEL)  # an outcome covers all their values
_TARGET = (Variable.DESTINATION, Variable.PROTOCOL, Variable.PORT)
_Values = Mapping[Variable, int]
Changes = Iterator[tuple[Endpoint, Sequence[Change]]]
"""What changes for each destination."""


class Inbound(NamedTuple):
    """The ports of some pods at which the requests of a ``client`` outside no longer arrive, or now do."""

    client: Endpoint
    receivers: int
    lost: tuple[PortRange, ...]
    gained: tuple[PortRange, ...]


class Differences(NamedTuple):
    """All that differs in one IP family."""

    changes: Sequence[tuple[Endpoint, Sequence[Change]]]
    inbound: Sequence[Inbound]
    doubts: Sequence[Finding]


class Difference:
    """Compares one state with others in one IP family: between a roster and the outside, itself and Services.

    The methods raise RequestCancelledError and TooManyRulesError.
    """

    def __init__(
        self, state: NetworkState, roster: Roster, services: Sequence[Endpoint], family: int
    ) -> None:
        self._roster = roster
        self._services = services
        self._family = family
        self._before = StateSets(state, roster, services, family, None)
        self._sets = self._before.sets
        self._space = self._sets.space
        self._gateway_addresses = {rule.external for rule in state.translations}
        with self._space.bounded():
            inside = self._sets.from_inside
            # A node sends only to ports through OVN.
            from_pods = inside - self._sets.from_senders(set_bits(roster.nodes))
            self._to_services = self._space.union(self._service_ports()) & from_pods
            to_senders = self._space.between(Variable.DESTINATION, 0, len(roster.senders) - 1)
            self._question = (to_senders & inside) | self._to_services | (self._sets.to_outside & from_pods)
            # These are evaluated separately: their source addresses would enlarge every other set.
            self._from_outside = self._to_pods_behind_nodes() - inside

    def _to_pods_behind_nodes(self) -> PacketSet:
        roster = self._roster
        vpcs = {node.vpc for node in roster.members(roster.nodes)}
        pods = roster.mask(sender for sender in roster.senders if sender.vpc in vpcs) & ~roster.nodes
        return self._space.among(Variable.DESTINATION, set_bits(pods))

    def _service_ports(self) -> Iterator[PacketSet]:
        for number, service in enumerate(self._services, len(self._roster.senders)):
            to_service = self._space.equal(Variable.DESTINATION, number)
            for port in service_ports(service):
                yield to_service & self._sets.on(port.protocol, port.number)

    def to(self, state: NetworkState) -> Differences:
        """Return what is different in a state. The next call compares only what this state can affect."""
        with self._space.bounded():
            self._sets.evaluate(self._question)
            self._sets.evaluate(self._to_services, Extent.HAIRPINS)
            self._sets.evaluate(self._from_outside, Extent.REQUESTS)
            after = StateSets(state, self._roster, self._services, self._family, self._before)
            unaffected = after.evaluation.covered
            affected = self._space.without(self._question - unaffected, *_CHOICES)
            suspects = self._suspects(after, affected)
            self._gateway_addresses |= {rule.external for rule in state.translations}
            changes = [*self._inside(after, suspects), *self._outside(after, suspects)]
            doubts = list(doubts_about(self._sets, after.sets, affected, suspects, Extent.REPLIES))
            external = self._for_clients_outside(after)
            self._question = affected if unaffected else suspects
            self._from_outside = self._space.none
            return Differences(changes, external.inbound, [*external.doubts, *doubts])

    def _for_clients_outside(self, after: StateSets) -> Differences:
        affected = self._from_outside - after.sets.evaluate(self._space.none, Extent.REQUESTS).covered
        old, new = (state.sets.accepted(affected, Extent.REQUESTS) for state in (self._before, after))
        doubts = doubts_about(self._sets, after.sets, affected, old ^ new, Extent.REQUESTS)
        return Differences((), list(self._inbound(after, old, new)), list(doubts))

    def _suspects(self, after: StateSets, affected: PacketSet) -> PacketSet:
        """Return the connections that end differently for some backend or next hop, or that may."""
        before = self._before
        differences = [
            before.passing(affected).relation ^ after.passing(affected).relation,
            self._hairpin_suspects(after),
            before.evaluation.backends.relation ^ after.evaluation.backends.relation,
            before.unknown | after.unknown,
        ]
        for address, senders in after.by_snat.items():  # the rules of a NAT gateway have no flows
            translated = self._sets.from_senders(set_bits(senders & ~before.by_snat.get(address, 0)))
            differences.append(translated & self._sets.to_outside)
        return self._question & self._space.union(
            self._space.without(each, *_CHOICES) for each in differences
        )

    def _hairpin_suspects(self, after: StateSets) -> PacketSet:
        """Return the hairpins that end differently, for the Services that have such a sender as a backend."""
        hairpins = self._to_services & self._question
        old, new = (state.passing(hairpins, Extent.HAIRPINS).relation for state in (self._before, after))
        senders = self._roster.members(self._space.mask(self._space.project(old ^ new, Variable.SENDER)))
        addresses = {sender.ip(self._family) for sender in senders}
        balanced = self._before.evaluation.backends.where(
            lambda pool: not addresses.isdisjoint(map(host_of, pool))
        )
        return (old ^ new) & balanced.packets

    def _inside(self, after: StateSets, suspects: PacketSet) -> Changes:
        """Compare one pod for all whose connections have the same endings."""
        space = self._space
        destinations = [*self._roster.senders, *self._services]
        numbers = space.mask(
            space.project(suspects - self._sets.to_outside, Variable.DESTINATION), Variable.DESTINATION
        )
        relations = [state.passing(suspects).relation for state in (self._before, after)]
        unknown = self._before.unknown | after.unknown
        known: dict[object, list[Change]] = {}
        for number in counted(list(set_bits(numbers)), N_("{done:,} of {count:,} destinations compared")):
            destination = destinations[number]
            values = {Variable.DESTINATION: number}
            is_unique = (
                not destination.lsp or after.shares_address(destination) or space.given(unknown, values)
            )
            key = number if is_unique else tuple(space.given(relation, values) for relation in relations)
            if key not in known:
                known[key] = list(self._changes(after, destination, values, suspects))
            yield destination, known[key]

    def _outside(self, after: StateSets, suspects: PacketSet) -> Changes:
        for destination, _ in self._prefixes(after, suspects & self._sets.to_outside, "dst"):
            to = self._sets.destination(destination.ips[0])
            yield destination, list(self._changes(after, destination, to, suspects))

    def _inbound(self, after: StateSets, old: PacketSet, new: PacketSet) -> Iterator[Inbound]:
        space = self._space
        suspects = (old ^ new) & space.equal(Variable.SOURCE_PORT, DEFAULT_SOURCE_PORT)
        ports = cache(partial(port_ranges, self._sets, family=self._family))
        for client, changed in self._prefixes(after, suspects, "src"):
            lost, gained = (space.project(changed & side, *_TARGET) for side in (old, new))
            numbers = chain.from_iterable(space.ranges(changed, Variable.DESTINATION))
            receivers = merge_masks(
                (
                    tuple(ports(space.given(side, {Variable.DESTINATION: n})) for side in (lost, gained)),
                    1 << n,
                )
                for n in numbers
            )
            yield from (Inbound(client, mask, *ranges) for ranges, mask in receivers.items())

    def _prefixes(
        self, after: StateSets, suspects: PacketSet, end: Literal["src", "dst"]
    ) -> Iterator[tuple[Endpoint, PacketSet]]:
        """Yield each prefix that the changed flows name, and "any", with the connections that are in no longer one."""
        if not suspects:
            return
        own = {*(sender.cidr for sender in self._roster.senders), *self._gateway_addresses}
        own.update(address for sender in self._roster.senders for address in sender.ips[1:])
        suspects -= self._sets.outside_in(network for text in own for network in parse_networks(text))
        named = changed_prefixes(self._sets.network, after.sets.network, end)
        named.add(ip_network(ANY_NETWORK[self._family]))
        for network in sorted(named, key=lambda network: (-network.prefixlen, str(network))):
            within = suspects & self._sets.outside_in([network]) & self._sets.valid
            suspects -= within
            example = self._sets.example(within, extent=Extent.REQUESTS if end == "src" else Extent.REPLIES)
            if example is not None and not self._has_services(network):
                address = example.source if end == "src" else example.destination
                yield Endpoint("address", str(network), ips=(address,)), within

    def _has_services(self, network: IPv4Network | IPv6Network) -> bool:
        addresses = (
            each[0] for service in self._services for each in parse_networks(service.ip(self._family))
        )
        return network.prefixlen >= _SHORTEST_SERVICE_PREFIX and any(
            address in network for address in addresses
        )

    def _changes(
        self, after: StateSets, destination: Endpoint, to: _Values, suspects: PacketSet
    ) -> Iterator[Change]:
        space = self._space
        for ports, values in self._port_ranges(after, to, suspects):
            if sources := space.mask(space.given(suspects, values)):
                traffic = Traffic(self._family, ports.protocol, ports.low)
                old, new = (
                    state.outcomes(destination, traffic, values, sources) for state in (self._before, after)
                )
                for (was, earlier), (now, later) in product(old.items(), new.items()):
                    if was != now and earlier & later:
                        yield Change(earlier & later, ports, Outcomes(was, now))

    def _port_ranges(
        self, after: StateSets, to: _Values, suspects: PacketSet
    ) -> Iterator[tuple[PortRange, _Values]]:
        """Yield the ranges of ports within which no ending differs, each with the variables of its first."""
        space = self._space
        sets = (suspects, *(state.evaluation.endings.relation for state in (self._before, after)))
        for protocol in PROTOCOLS:
            values = {
                **to,
                Variable.PROTOCOL: PROTOCOLS.index(protocol),
                Variable.SOURCE_PORT: DEFAULT_SOURCE_PORT,
            }
            edges = {edge for each in sets for edge in space.edges(space.given(each, values), Variable.PORT)}
            for ports in split_ports(self._family, protocol, edges):
                yield ports, {**values, Variable.PORT: ports.low}
