"""Compare two states of the network: which connections are lost, gained or rerouted."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import product
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import step
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.paths.reach.affected_pairs import AffectedPairs, PairSets
from ko_tui.backend.paths.reach.block_tracer import BlockTracer, Outcomes
from ko_tui.backend.paths.reach.changed_flows import FlowChanges, all_flows, changes_between
from ko_tui.backend.paths.reach.endpoint_sets import EndpointSets, overlay
from ko_tui.backend.paths.reach.network_state import CONNECTED, LOST, NetworkState
from ko_tui.backend.paths.reach.outside_addresses import outside_client, outside_destinations
from ko_tui.backend.paths.reach.pair_blocks import Connections, PairBlock
from ko_tui.backend.paths.reach.port_partition import (
    COMPARED_PROTOCOLS,
    PORT_FIELD,
    PortRange,
    boundaries_of,
    merge_ranges,
    split_ports,
)
from ko_tui.backend.paths.reach.reachability import reach_from
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.i18n import N_
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.simulate.port_masks import lowest_bit, mask_of

DNS_PORT = 53


class Effect(Struct, frozen=True):
    """A change of the ``traffic`` from each of the ``sources`` to each of the ``destinations``.

    An endpoint that is among both is not paired with itself. Two effects of a comparison have the same pairs or none
    in common. ``before`` and ``after`` are the texts of a ConnectionOutcome.
    """

    not_in_json = ("sources", "destinations")
    also_in_json = {"source_keys": "sources", "destination_keys": "destinations", "kind": "effect"}

    sources: tuple[Endpoint, ...]
    destinations: tuple[Endpoint, ...]
    traffic: tuple[PortRange, ...]
    before: str
    after: str

    @property
    def kind(self) -> Literal["lost", "gained", "moved"]:
        """Whether connections are lost, gained or rerouted. For a Service, one failing backend counts as lost."""
        if not self.after:
            return "lost"
        if not self.before:
            return "gained"
        if (LOST in self.before) == (LOST in self.after):
            return "moved"
        return "lost" if LOST in self.after else "gained"

    @property
    def pair_count(self) -> int:
        both = {*self.source_keys}.intersection(self.destination_keys)
        return len(self.sources) * len(self.destinations) - len(both)

    @property
    def loses_snat(self) -> bool:
        """Whether the packets take the same next hop as before, but are no longer translated."""
        return self.before.startswith(f"{self.after} (SNAT")

    @property
    def loses_dns(self) -> bool:
        """Whether the sources lose UDP port 53 of a Service."""
        return (
            self.kind == "lost"
            and any(destination.kind == "service" for destination in self.destinations)
            and any(ports.protocol == "udp" and ports.low <= DNS_PORT <= ports.high for ports in self.traffic)
        )

    @property
    def source_keys(self) -> list[str]:
        return [endpoint.key for endpoint in self.sources]

    @property
    def destination_keys(self) -> list[str]:
        return [endpoint.key for endpoint in self.destinations]


class NetworkComparison(Struct, frozen=True):
    """The effects of a change on the connections between ``endpoints``.

    ``compared`` is the number of simulated connections, and ``flows`` that of the flows that differ. ``findings``
    lists what could not be read. ``selected`` describes which pods the changed objects select, and ``refused`` why
    some objects would not take effect. ``disputed`` names pairs for which the witness of :func:`compare` disagrees.
    """

    not_in_json = ("compared", "flows", "endpoints", "disputed")
    also_in_json = ("changes",)

    effects: Sequence[Effect] = ()
    compared: int = 0
    flows: int = 0
    endpoints: tuple[Endpoint, ...] = ()
    notes: Sequence[str] = ()
    selected: Sequence[str] = ()
    refused: Sequence[str] = ()
    findings: Sequence[Finding] = ()
    disputed: Sequence[tuple[str, str]] = ()

    @property
    def changes(self) -> bool:
        """Whether any connection changes."""
        return bool(self.effects)


def comparable_endpoints(endpoints: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    """Return the endpoints that have their own logical port and addresses."""
    return tuple(
        endpoint
        for endpoint in endpoints
        if endpoint.lsp
        and endpoint.ips
        and endpoint.mac
        and not endpoint.why_untraceable
        and not endpoint.host_network
    )


def compare(
    before: NetworkState,
    after: NetworkState,
    endpoints: Sequence[Endpoint],
    witness: NetworkState | None = None,
) -> NetworkComparison:
    """Compare the connections from ``endpoints`` to each other, to Services and to the outside.

    Only connections that the difference between the states can affect are simulated, and only one for all that hit
    the same flows. Each simulation of ``before`` is repeated in the state ``witness``, which should be the same
    network. Raises RequestCancelledError.
    """
    changes = changes_between(before.simulator.southbound.database, after.simulator.southbound.database)
    nat_addresses = {rule.external for rule in before.translations ^ after.translations}
    comparison = NetworkComparison(
        effects=[], flows=len(changes.flows), endpoints=tuple(endpoints), findings=after.findings
    )
    if not changes and not nat_addresses:
        return comparison
    if nat_addresses:  # the rules of a NAT gateway have no flows
        changes = replace(
            changes, ports=changes.ports | _ports_with_new_snat(before, after, endpoints), only_flows=False
        )
    inside = [*endpoints, *_services(before, after)]
    sets = EndpointSets(
        [*inside, *outside_destinations(changes.destination_prefixes() - nat_addresses, inside)]
    )
    classes = _classes(before, after, sets.endpoints)
    tracer = BlockTracer(before, after, witness, changes, sets, classes)
    affected = list(_affected_connections(before, after, changes, sets, classes))
    effects = _effects(_changed_connections(tracer, affected, sets), sets)
    changed_receivers = {ip for effect in effects for endpoint in effect.destinations for ip in endpoint.ips}
    forwarded = {rule.external for rule in after.translations if rule.internal in changed_receivers}
    effects += _effects_from_outside(before, after, sorted(nat_addresses | forwarded))
    return replace(comparison, effects=effects, compared=tracer.simulated, disputed=list(tracer.disputed))


def _classes(before: NetworkState, after: NetworkState, endpoints: Sequence[Endpoint]) -> dict[int, int]:
    """Return, by the number of each endpoint with a port, the set of those that differ only in groups and sets."""
    members: dict[Hashable, list[int]] = {}
    for number, endpoint in enumerate(endpoints):
        if endpoint.lsp:
            key = (before.equivalence_class(endpoint), after.equivalence_class(endpoint))
            members.setdefault(key, []).append(number)
    return {number: mask for numbers in members.values() for mask in [mask_of(numbers)] for number in numbers}


def _affected_connections(
    before: NetworkState,
    after: NetworkState,
    changes: FlowChanges,
    sets: EndpointSets,
    classes: Mapping[int, int],
) -> Iterator[Connections]:
    """Yield the connections that the changes can affect, divided by the classes of their ends."""
    affected = AffectedPairs(changes, before.simulator.southbound, after.simulator.southbound, sets)
    for family in (4, 6):
        usable = sets.with_family(family)
        protocols: dict[PairSets, list[Protocol]] = {}
        for protocol in COMPARED_PROTOCOLS:
            for pairs in affected.disjoint(family, protocol):
                protocols.setdefault(pairs, []).append(protocol)
        for pairs in protocols:
            sources = list(_by_class(pairs.senders & usable, sets, classes))
            for destination, destinations in _by_class(pairs.receivers & usable, sets, classes):
                for traffic, (source, members) in product(
                    _traffic(destination, family, protocols[pairs]), sources
                ):
                    if _can_simulate(source, destination):
                        yield Connections(members, destinations, traffic)


def _by_class(members: int, sets: EndpointSets, classes: Mapping[int, int]) -> Iterator[tuple[Endpoint, int]]:
    """Yield the members of a set in each class, with the first of them."""
    while members:
        first = lowest_bit(members)
        alike = members & classes.get(first, 1 << first)
        members ^= alike
        yield sets.endpoints[first], sets.interned(alike)


def _traffic(
    destination: Endpoint, family: int, protocols: Sequence[Protocol]
) -> list[tuple[PortRange, ...]]:
    """Return the traffic of each block for a destination: all ports together, or each port of a Service."""
    if destination.kind != "service":
        return [tuple(ports for protocol in protocols for ports in split_ports(family, protocol))]
    served = {
        (port.protocol, port.number) for port in service_ports(destination) if port.protocol in protocols
    }
    return [(PortRange(family, protocol, number, number),) for protocol, number in sorted(served)]


def _can_simulate(source: Endpoint, destination: Endpoint) -> bool:
    # OVN does not see what a node sends to a Service or to the outside.
    return bool(source.lsp) and (source.kind != "node" or bool(destination.lsp))


def _changed_connections(
    tracer: BlockTracer, affected: Sequence[Connections], sets: EndpointSets
) -> Iterator[tuple[Connections, Outcomes]]:
    """Trace all of the ``affected`` connections, block by block. Yield those whose outcome changes."""
    with step(N_("{done:,} of {count:,} pairs compared"), sum(map(_pair_count, affected))) as progress:
        for whole in affected:
            pending = [whole]
            while pending:
                connections = pending.pop()
                if (block := PairBlock.of(connections, sets)) is not None:
                    outcomes = tracer.trace(block)
                    pending += block.cut_off
                    connections = block.connections
                    if outcomes.before != outcomes.after:
                        yield connections, outcomes
                progress.advance(_pair_count(connections) if _ends_with(connections, whole) else 0)


def _ends_with(part: Connections, whole: Connections) -> bool:
    """Return whether a part has the last port of the whole, with which its pairs count as compared."""
    last = part.traffic[-1]
    whole_last = whole.traffic[-1]
    return (last.protocol, last.high) == (whole_last.protocol, whole_last.high)


def _pair_count(connections: Connections) -> int:
    return connections.sources.bit_count() * connections.destinations.bit_count()


_PortChange = tuple[PortRange, Outcomes]
_Changes = tuple[tuple[Outcomes, tuple[PortRange, ...]], ...]
"""All that changes between two endpoints: the ports with each pair of outcomes."""


def _effects(changed: Iterable[tuple[Connections, Outcomes]], sets: EndpointSets) -> list[Effect]:
    """Return the effects, in which destinations are together if the same changes for the same sources."""
    labelled = (
        (destinations, (sources, (ports, outcomes)))
        for (sources, destinations, traffic), outcomes in changed
        for ports in traffic
    )
    merged: dict[tuple[int, _Changes], int] = {}
    for destinations, labels in overlay(labelled):
        for changes, sources in _sources_by_changes(labels).items():
            if destinations.bit_count() == 1:
                sources &= ~destinations
            merged[sources, changes] = merged.get((sources, changes), 0) | destinations
    members = cache(sets.members)
    divided = sorted(_by_families(merged, sets), key=lambda item: tuple(map(lowest_bit, item[0])))
    return [
        Effect(members(pairs.senders), members(pairs.receivers), ranges, *outcomes)
        for pairs, changes in divided
        for outcomes, ranges in changes
    ]


def _by_families(
    merged: Mapping[tuple[int, _Changes], int], sets: EndpointSets
) -> Iterator[tuple[PairSets, _Changes]]:
    """Divide pairs so that all members of a side have the same IP families."""
    ipv4, ipv6 = map(sets.with_family, (4, 6))
    stacks = (ipv4 & ipv6, ipv4 & ~ipv6, ipv6 & ~ipv4)
    for ((senders, changes), receivers), source_stack, destination_stack in product(
        merged.items(), stacks, stacks
    ):
        sources = senders & source_stack
        destinations = receivers & destination_stack
        if destinations.bit_count() == 1:
            sources &= ~destinations
        if sources.bit_count() == 1:
            destinations &= ~sources
        if sources and destinations:
            yield PairSets(sources, destinations), changes


def _sources_by_changes(labels: Iterable[tuple[int, _PortChange]]) -> dict[_Changes, int]:
    """Return the sources that have the same changes, from the sources of each change."""
    sources_of: dict[_PortChange, int] = {}
    for sources, change in labels:
        sources_of[change] = sources_of.get(change, 0) | sources
    alike: dict[_Changes, int] = {}
    for sources, port_changes in overlay((sources, change) for change, sources in sources_of.items()):
        changes = _by_outcomes(port_changes)
        alike[changes] = alike.get(changes, 0) | sources
    return alike


def _by_outcomes(port_changes: Iterable[_PortChange]) -> _Changes:
    traffic: dict[Outcomes, list[PortRange]] = {}
    for ports, outcomes in sorted(port_changes):
        traffic.setdefault(outcomes, []).append(ports)
    return tuple((outcomes, merge_ranges(ranges)) for outcomes, ranges in traffic.items())


def _effects_from_outside(
    before: NetworkState, after: NetworkState, addresses: Sequence[str]
) -> Iterator[Effect]:
    """Yield the effects on a client outside that connects to external addresses of routers."""
    boundaries = _port_boundaries(before, after) if addresses else {}
    for address in addresses:
        family = 6 if ":" in address else 4
        client = outside_client(family)
        changed = []
        for protocol in COMPARED_PROTOCOLS:
            for ports in split_ports(family, protocol, boundaries[protocol]):
                request = TraceRequest(client.ips[0], address, protocol, dst_port=ports.low)
                outcomes = Outcomes(_trace(before, request, client), _trace(after, request, client))
                if outcomes.before != outcomes.after:
                    changed.append((ports, outcomes))
        destination = Endpoint("address", address, ips=(address,))
        yield from (
            Effect((client,), (destination,), ranges, *outcomes) for outcomes, ranges in _by_outcomes(changed)
        )


def _port_boundaries(before: NetworkState, after: NetworkState) -> dict[Protocol, set[int]]:
    """Return the ports at which any flow, or any rule of a NAT gateway, can treat a packet differently."""
    rules = before.translations | after.translations
    translated = {int(word) for rule in rules for word in rule.ports.split() if word.isdecimal()}
    flows = all_flows(before.simulator.southbound.database, after.simulator.southbound.database)
    boundaries = {protocol: translated | {port + 1 for port in translated} for protocol in Protocol}
    for text in {row.match for row in flows if PORT_FIELD.search(row.match)}:
        if (match := parse_or_none(text)) is not None:
            for protocol, ports in boundaries_of(match).items():
                boundaries[protocol].update(ports)
    return boundaries


def _trace(state: NetworkState, request: TraceRequest, client: Endpoint) -> str:
    reach, _ = reach_from(state.cluster, request, client)
    return CONNECTED if reach.reached else ""


def _ports_with_new_snat(
    before: NetworkState, after: NetworkState, endpoints: Sequence[Endpoint]
) -> frozenset[str]:
    return frozenset(
        endpoint.lsp
        for endpoint in endpoints
        if before.snat_address(endpoint, 4) != after.snat_address(endpoint, 4)
    )


def _services(before: NetworkState, after: NetworkState) -> Iterator[Endpoint]:
    """Yield the Services that have an address, each with its ports of both states, and again for its new addresses."""
    old, new = (
        {
            endpoint.key: endpoint
            for endpoint in state.cluster.inventory().endpoints
            if endpoint.kind == "service"
        }
        for state in (before, after)
    )
    for key, service in (new | old).items():
        changed = new.get(key, service)
        ports = tuple(dict.fromkeys((*service.ports, *changed.ports)))
        added = tuple(ip for ip in changed.ips if ip not in service.ips)
        yield from (replace(service, ips=ips, ports=ports) for ips in (service.ips, added) if ips)
