"""Compare two states of the network: which connections are lost, gained or rerouted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import islice, product
from typing import TYPE_CHECKING, Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.access.progress import step
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.reach.network_state import CONNECTED, LOST, Change, NetworkState, Outcomes
from ko_tui.backend.paths.reach.port_ranges import PortRange, merge_ranges, split_ports
from ko_tui.backend.paths.reach.reachability import reach_from
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.addresses import ANY_NETWORK, EXAMPLE_ADDRESS
from ko_tui.ovn.packet import IP_PROTOCOLS
from ko_tui.texts.i18n import N_
from ko_tui.util.bit_masks import masks_by_key, merge_masks, overlay, set_bits
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.paths.reach.difference import Differences

_COMPARED_PORT = regex(r"(?<![\w.:/\[])\d{1,5}(?![\w.:\]])")
_MAX_DISPUTED = 1000  # pairs that are listed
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

    ``findings`` lists what could not be read.
    ``selected`` describes which pods the changed objects select, and ``refused`` why
    some objects would not take effect. ``disputed`` names pairs for which the witness of :func:`compare` disagrees.
    """

    not_in_json = ("endpoints", "disputed")
    also_in_json = ("changes",)

    effects: Sequence[Effect] = ()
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
        endpoint for endpoint in endpoints if has_own_port(endpoint) and endpoint.ips and endpoint.mac
    )


def compare(
    before: NetworkState,
    after: NetworkState,
    endpoints: Sequence[Endpoint],
    witness: NetworkState | None = None,
) -> NetworkComparison:
    """Compare the connections from ``endpoints`` to each other and to Services, and to and from the outside.

    What the difference can affect is also compared between ``before`` and ``witness``, which should be the same
    network. Raises RequestCancelledError and TooManyRulesError.
    """
    from ko_tui.backend.paths.reach.difference import Difference  # loads the engine

    roster = Roster(endpoints)
    services = list(_services(before, after))
    found = []
    disputed: list[tuple[Endpoint, Sequence[Change]]] = []
    with step(N_("evaluating the flows")):
        for family in (4, 6):
            if roster.with_family[family] or any(nic.ip(family) for nic in after.changed_nics.values()):
                difference = Difference(before, roster, services, family)
                found.append(difference.to(after))
                disputed += difference.to(witness).changes if witness else ()
    effects = _effects([change for each in found for change in each.changes], roster, [*endpoints, *services])
    effects += _inbound_effects(found, roster)
    effects += _effects_from_outside(before, after, _external_addresses(before, after, effects))
    pairs = list(dict.fromkeys(islice(_pairs(disputed, roster), _MAX_DISPUTED)))
    doubts = {doubt.key: doubt for each in reversed(found) for doubt in each.doubts}
    return NetworkComparison(
        effects, tuple(endpoints), findings=[*after.findings, *doubts.values()], disputed=pairs
    )


def _inbound_effects(found: Iterable[Differences], roster: Roster) -> Iterator[Effect]:
    for client, receivers, lost, gained in (inbound for each in found for inbound in each.inbound):
        for ports, outcomes in ((lost, Outcomes(CONNECTED, "")), (gained, Outcomes("", CONNECTED))):
            if ports:
                yield Effect((client,), tuple(roster.members(receivers)), merge_ranges(ports), *outcomes)


def _external_addresses(before: NetworkState, after: NetworkState, effects: Iterable[Effect]) -> list[str]:
    """Return the addresses of the NAT rules that have changed, or whose pods have."""
    changed_receivers = {ip for effect in effects for endpoint in effect.destinations for ip in endpoint.ips}
    addresses = {rule.external for rule in before.translations ^ after.translations}
    return sorted(
        addresses | {rule.external for rule in after.translations if rule.internal in changed_receivers}
    )


def _pairs(changed: Iterable[tuple[Endpoint, Sequence[Change]]], roster: Roster) -> Iterator[tuple[str, str]]:
    for destination, changes in changed:
        for sources in {change.sources & ~roster.bit(destination) for change in changes}:
            yield from ((source.display_key, destination.display_key) for source in roster.members(sources))


_PortChange = tuple[PortRange, Outcomes]
_Changes = tuple[tuple[Outcomes, tuple[PortRange, ...]], ...]
"""All that changes between two endpoints: the ports with each pair of outcomes."""


def _effects(
    changed: Sequence[tuple[Endpoint, Sequence[Change]]], roster: Roster, inside: Sequence[Endpoint]
) -> list[Effect]:
    """Return the effects, in which destinations are together if the same changes for the same sources."""
    outside = sorted((end for end, _ in changed if end.kind == "address"), key=lambda end: end.name)
    order = {endpoint: position for position, endpoint in enumerate((*inside, *outside))}
    ends = list(dict.fromkeys((*roster.senders, *order)))
    numbers = {endpoint: number for number, endpoint in enumerate(ends)}
    destinations_of = merge_masks(
        (change, 1 << numbers[end]) for end, changes in changed for change in changes
    )
    merged = merge_masks(
        ((_others(sources, destinations), changes), destinations)
        for destinations, common in overlay((mask, change) for change, mask in destinations_of.items())
        for changes, sources in _sources_by_changes(common).items()
    )
    members = cache(
        lambda mask: tuple(sorted((ends[number] for number in set_bits(mask)), key=order.__getitem__))
    )
    effects = [
        Effect(members(sources), members(destinations), ranges, *outcomes)
        for sources, destinations, changes in _by_families(merged, ends)
        for outcomes, ranges in changes
    ]
    return sorted(effects, key=lambda effect: (order[effect.sources[0]], order[effect.destinations[0]]))


def _others(ends: int, peers: int) -> int:
    """Return some endpoints without their only peer, which is not paired with itself."""
    return ends & ~peers if peers.bit_count() == 1 else ends


def _by_families(
    merged: Mapping[tuple[int, _Changes], int], ends: Sequence[Endpoint]
) -> Iterator[tuple[int, int, _Changes]]:
    """Divide pairs so that all members of a side have the same IP families."""
    stacks = masks_by_key((bool(end.ip(4)), bool(end.ip(6))) for end in ends).values()
    for ((senders, changes), receivers), source_stack, destination_stack in product(
        merged.items(), stacks, stacks
    ):
        sources = _others(senders & source_stack, receivers & destination_stack)
        destinations = _others(receivers & destination_stack, sources)
        if sources and destinations:
            yield sources, destinations, changes


def _sources_by_changes(changes: Iterable[Change]) -> dict[_Changes, int]:
    """Return the sources that have the same changes, from the sources of each change."""
    parts = overlay((sources, (ports, outcomes)) for sources, ports, outcomes in changes)
    return merge_masks((_by_outcomes(port_changes), sources) for sources, port_changes in parts)


def _by_outcomes(port_changes: Iterable[_PortChange]) -> _Changes:
    traffic: dict[Outcomes, list[PortRange]] = {}
    for ports, outcomes in sorted(port_changes):
        traffic.setdefault(outcomes, []).append(ports)
    return tuple((outcomes, merge_ranges(ranges)) for outcomes, ranges in traffic.items())


def _effects_from_outside(
    before: NetworkState, after: NetworkState, addresses: Sequence[str]
) -> Iterator[Effect]:
    """Yield the effects on a client outside that connects to external addresses of routers."""
    boundaries = _port_boundaries(before, after) if addresses else set()
    for address in addresses:
        family = 6 if ":" in address else 4
        client = Endpoint("address", ANY_NETWORK[family], ips=(EXAMPLE_ADDRESS[family],))
        changed = []
        for protocol in IP_PROTOCOLS:
            for ports in split_ports(family, protocol, boundaries):
                request = TraceRequest(client.ips[0], address, protocol, dst_port=ports.low)
                outcomes = Outcomes(_trace(before, request, client), _trace(after, request, client))
                if outcomes.before != outcomes.after:
                    changed.append((ports, outcomes))
        destination = Endpoint("address", address, ips=(address,))
        yield from (
            Effect((client,), (destination,), ranges, *outcomes) for outcomes, ranges in _by_outcomes(changed)
        )


def _port_boundaries(before: NetworkState, after: NetworkState) -> set[int]:
    """Return the ports at which a rule can treat a packet differently. Those of NAT gateways are in no flow."""
    texts = {rule.ports.replace(":", " ") for rule in before.translations | after.translations}
    for state, table in product((before, after), ("ACL", "Logical_Router_Policy")):
        texts.update(row["match"] for row in state.cluster.database("nb").table(table).rows(("match",)))
    return {
        int(port) + offset for text in texts for port in _COMPARED_PORT.findall(text) for offset in (0, 1)
    }


def _trace(state: NetworkState, request: TraceRequest, client: Endpoint) -> str:
    reach, _ = reach_from(state.cluster, request, client)
    return CONNECTED if reach.reached else ""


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
