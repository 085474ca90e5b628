"""Compare two states of the network: which connections are lost, gained or rerouted."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Literal, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import service_ports
from ko_tui.backend.finding import Finding
from ko_tui.backend.reach.changed_flows import FlowChanges, changes_between
from ko_tui.backend.reach.endpoint_masks import AffectedPairs, EndpointMasks, set_bits
from ko_tui.backend.reach.network_state import CONNECTED, LOST, NetworkState, Traffic
from ko_tui.backend.reach.outside_addresses import outside_client, outside_destinations
from ko_tui.backend.reach.port_partition import (
    COMPARED_PROTOCOLS,
    PortPartition,
    PortRange,
    merge_ranges,
    split_ports,
)
from ko_tui.backend.reach.reachability import OnProgress, ignore_progress, reach_from
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.ovn.packet import Protocol

OnOutcome = Callable[[Endpoint, Endpoint, Traffic, str], None]


class Effect(Struct, frozen=True):
    """A change of the ``traffic`` from each of the ``sources`` to each of the ``destinations``.

    ``before`` and ``after`` are the texts of a ConnectionOutcome.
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
    def loses_snat(self) -> bool:
        """Whether the packets take the same next hop as before, but are no longer translated."""
        return self.before.startswith(f"{self.after} (SNAT")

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
    some objects would not take effect.
    """

    not_in_json = ("compared", "flows", "endpoints")
    also_in_json = ("changes",)

    effects: Sequence[Effect] = ()
    compared: int = 0
    flows: int = 0
    endpoints: tuple[Endpoint, ...] = ()
    notes: Sequence[str] = ()
    selected: Sequence[str] = ()
    refused: Sequence[str] = ()
    findings: Sequence[Finding] = ()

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
    on_progress: OnProgress = ignore_progress,
    on_outcome: OnOutcome | None = None,
) -> NetworkComparison:
    """Compare the connections from ``endpoints`` to each other, to Services and to the outside.

    Only pairs that the difference between the states can affect are simulated, and only one pair for all that the
    flows treat alike. ``on_progress`` gets the number of compared pairs and their total. ``on_outcome`` gets each
    simulated connection with its outcome in the state ``before``.
    """
    changes = changes_between(before.simulator.southbound.database, after.simulator.southbound.database)
    nat_addresses = {rule.external for rule in before.translations ^ after.translations}
    comparison = NetworkComparison(
        effects=[], flows=len(changes.flows), endpoints=tuple(endpoints), findings=after.findings
    )
    if not changes and not nat_addresses:
        return comparison
    comparer = _Comparer(before, after, endpoints, changes, nat_addresses)
    comparer.on_outcome = on_outcome
    effects = comparer.effects_from_inside(on_progress)
    changed_receivers = {ip for effect in effects for endpoint in effect.destinations for ip in endpoint.ips}
    forwarded = {rule.external for rule in after.translations if rule.internal in changed_receivers}
    for address in sorted(nat_addresses | forwarded):
        effects += comparer.effects_from_outside(address)
    return replace(comparison, effects=effects, compared=comparer.simulated)


class _Outcomes(NamedTuple):
    before: str
    after: str


class _GroupPair(NamedTuple):
    """The numbers of a source group and a destination group, and the IP family of their connections."""

    source: int
    destination: int
    family: int


class _Comparer:
    """Simulates connections in two states. ``nat_addresses`` are the external addresses whose NAT rules differ."""

    def __init__(
        self,
        before: NetworkState,
        after: NetworkState,
        endpoints: Sequence[Endpoint],
        changes: FlowChanges,
        nat_addresses: set[str],
    ) -> None:
        self.simulated = 0
        self.on_outcome: OnOutcome | None = None
        self._before = before
        self._after = after
        retranslated = _ports_with_new_snat(before, after, endpoints) if nat_addresses else frozenset()
        if not changes:  # only the rules of a NAT gateway differ
            changes = replace(changes, ports=retranslated)
        inside = [*endpoints, *_services(before, after)]
        outside = outside_destinations(changes.destination_prefixes() - nat_addresses, inside)
        self._groups = _equivalent_groups(before, after, [*inside, *outside], retranslated)
        masks = EndpointMasks(before.simulator.southbound, after.simulator.southbound, self._groups)
        self._affected = AffectedPairs(changes, masks)
        self._partition = PortPartition(
            before.simulator.southbound.database, after.simulator.southbound.database, masks
        )
        self._only_flows = changes.only_flows and not nat_addresses
        self._changed_tables: dict[tuple[str, str], set[int]] = {}
        for flow in changes.flows:
            self._changed_tables.setdefault((flow.datapath, flow.pipeline), set()).add(flow.table)
        self._for_any_protocol: dict[_GroupPair, _Outcomes] = {}

    def effects_from_inside(self, on_progress: OnProgress) -> list[Effect]:
        """Return the effects on connections that start in the cluster."""
        traffic: dict[tuple[int, int, _Outcomes], list[PortRange]] = {}
        for pair, protocol in self._affected_pairs(on_progress):
            for ports, outcomes in self._compare_pair(pair, protocol):
                traffic.setdefault((pair.source, pair.destination, outcomes), []).append(ports)
        return [
            Effect(
                tuple(self._groups[source]), tuple(self._groups[destination]), merge_ranges(ranges), *outcomes
            )
            for (source, destination, outcomes), ranges in traffic.items()
            if outcomes.before != outcomes.after
        ]

    def _affected_pairs(self, on_progress: OnProgress) -> Iterator[tuple[_GroupPair, Protocol]]:
        affected = {
            (family, protocol): self._affected.destinations_by_source(family, protocol)
            for protocol in COMPARED_PROTOCOLS
            for family in (4, 6)
        }
        total = sum(mask.bit_count() for by_source in affected.values() for mask in by_source.values())
        done = 0
        for (family, protocol), by_source in affected.items():
            for source, destinations in by_source.items():
                for destination in set_bits(destinations):
                    done += 1
                    on_progress(done, total)
                    yield _GroupPair(source, destination, family), protocol

    def _compare_pair(self, pair: _GroupPair, protocol: Protocol) -> list[tuple[PortRange, _Outcomes]]:
        """Return the outcomes between two groups for each range of ports."""
        # The first and the last member, so that a group is also compared with itself.
        source = self._groups[pair.source][0]
        destination = self._groups[pair.destination][-1]
        if not _can_simulate(source, destination, pair.family):
            return []
        if pair in self._for_any_protocol:
            return [(ports, self._for_any_protocol[pair]) for ports in split_ports(pair.family, protocol)]
        if destination.kind == "service":
            served = _served_ports(destination, pair.family, protocol)
            return [(ports, self._simulate(source, destination, ports)) for ports in served]
        ranges = self._partition.ranges(pair.family, protocol, pair.source, pair.destination)
        outcomes = [self._simulate(source, destination, ports) for ports in ranges]
        if len(ranges) == 1 and not self._partition.depends_on_protocol(
            pair.family, pair.source, pair.destination
        ):
            self._for_any_protocol[pair] = outcomes[0]
        return list(zip(ranges, outcomes, strict=True))

    def _simulate(self, source: Endpoint, destination: Endpoint, ports: PortRange) -> _Outcomes:
        self.simulated += 1
        traffic = Traffic(ports.family, ports.protocol, ports.low)
        old = self._before.outcome(source, destination, traffic)
        if self.on_outcome is not None:
            self.on_outcome(source, destination, traffic, old.text)
        if (
            self._only_flows
            and old.steps
            and self._before.matches_same_flows(self._after, old.steps, self._changed_tables)
        ):
            return _Outcomes(old.text, old.text)
        return _Outcomes(old.text, self._after.outcome(source, destination, traffic).text)

    def effects_from_outside(self, address: str) -> list[Effect]:
        """Return the effects on a client outside that connects to an external address of a router."""
        family = 6 if ":" in address else 4
        client = outside_client(family)
        nat_boundaries = self._nat_port_boundaries()
        traffic: dict[_Outcomes, list[PortRange]] = {}
        for protocol in COMPARED_PROTOCOLS:
            for ports in self._partition.finest_ranges(family, protocol, nat_boundaries):
                request = TraceRequest(client.ips[0], address, protocol, dst_port=ports.low)
                outcomes = _Outcomes(
                    _trace(self._before, request, client), _trace(self._after, request, client)
                )
                traffic.setdefault(outcomes, []).append(ports)
        destination = Endpoint("address", address, ips=(address,))
        return [
            Effect((client,), (destination,), merge_ranges(ranges), *outcomes)
            for outcomes, ranges in traffic.items()
            if outcomes.before != outcomes.after
        ]

    def _nat_port_boundaries(self) -> set[int]:
        """Return the boundaries around the ports that NAT gateways translate. No flow has these ports."""
        rules = self._before.translations | self._after.translations
        ports = {int(word) for rule in rules for word in rule.ports.split() if word.isdecimal()}
        return ports | {port + 1 for port in ports}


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


def _served_ports(service: Endpoint, family: int, protocol: Protocol) -> list[PortRange]:
    numbers = [port.number for port in service_ports(service) if port.protocol is protocol]
    return [PortRange(family, protocol, number, number) for number in numbers]


def _equivalent_groups(
    before: NetworkState, after: NetworkState, endpoints: Sequence[Endpoint], retranslated: frozenset[str]
) -> list[list[Endpoint]]:
    """Group the endpoints that both states treat alike. The ports in ``retranslated`` get another SNAT address."""
    groups: dict[Hashable, list[Endpoint]] = {}
    for endpoint in endpoints:
        if not endpoint.lsp:
            groups[endpoint.key, endpoint.ips] = [endpoint]
            continue
        classes = (before.equivalence_class(endpoint), after.equivalence_class(endpoint))
        families = tuple(":" in ip for ip in endpoint.ips)
        location = (endpoint.kind, endpoint.vpc, endpoint.switch, endpoint.gateway)
        snat = None
        if endpoint.lsp in retranslated:
            snat = (before.snat_address(endpoint, 4), after.snat_address(endpoint, 4))
        groups.setdefault((classes, families, location, snat), []).append(endpoint)
    return list(groups.values())


def _can_simulate(source: Endpoint, destination: Endpoint, family: int) -> bool:
    if not source.lsp or source is destination:
        return False
    if source.kind == "node" and not destination.lsp:
        return False  # OVN does not see what a node sends to a Service or to the outside
    return bool(source.ip(family) and destination.ip(family))
