"""Which connections a change breaks and which it makes possible: two states of the network, compared."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Any, Literal

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import parse_networks
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.reach.changed_flows import (
    EndpointMasks,
    PortPartition,
    bits_of,
    changed_prefixes,
    changes_between,
    touched_pairs,
)
from ko_tui.backend.reach.network_state import CONNECTED, LOST, NetworkState, Traffic
from ko_tui.backend.reach.reachability import judge
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.ovn.packet import PORT_PROTOCOLS, Protocol

LAST_PORT = 65535
OnProgress = Callable[[int, int], None]  # pairs compared, of how many
PROTOCOLS = (Protocol.TCP, Protocol.UDP, Protocol.ICMP)
_Network = ipaddress.IPv4Network | ipaddress.IPv6Network
_Address = ipaddress.IPv4Address | ipaddress.IPv6Address
WORLD = ("0.0.0.0/0", "::/0")
SERVICE_BITS = 12  # the prefix length of the largest network that Kubernetes gives to Services
START = {
    4: ipaddress.ip_address("198.51.100.1"),
    6: ipaddress.ip_address("2001:db8::1"),
}  # RFC 5737, RFC 3849
PAIRS = tuple((family, protocol) for protocol in PROTOCOLS for family in (4, 6))


class PortRange(Struct, frozen=True, order=True):
    """A range of ports, as ``tcp 80-90``; 0 to 0 for ICMP."""

    family: int
    protocol: Protocol
    low: int = 0
    high: int = 0


class Effect(Struct, frozen=True):
    """What changes between each of ``sources`` and each of ``destinations``.

    ``before`` and ``after`` are outcomes (see NetworkState.outcome): one is "" where a connection is lost or gained.
    """

    sources: tuple[Endpoint, ...]
    destinations: tuple[Endpoint, ...]
    traffic: tuple[PortRange, ...]
    before: str
    after: str

    @property
    def kind(self) -> Literal["lost", "gained", "moved"]:
        """Return whether the connections are lost, gained, or take another way; of a Service also where some are."""
        fails = [not text or LOST in text for text in (self.before, self.after)]
        if all((self.before, self.after)) and fails[0] is fails[1]:
            return "moved"
        return "lost" if not self.after or (self.before and fails[1]) else "gained"


class NetworkComparison(Struct):
    """The effects of a change. ``compared`` is how many connections were simulated, ``flows`` how many flows differ."""

    effects: list[Effect] = field(default_factory=list)
    compared: int = 0
    flows: int = 0
    ends: tuple[Endpoint, ...] = ()
    notes: list[str] = field(default_factory=list)
    selected: Sequence[str] = ()  # whom the changed objects select, and why some have no effect
    refused: Sequence[str] = ()  # why other objects of the file would not take effect


def comparable_endpoints(ends: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    """Return the endpoints that have a port and addresses of their own."""
    return tuple(
        end for end in ends if end.lsp and end.ips and end.mac and not (end.traceable or end.host_network)
    )


def compare(
    before: NetworkState,
    after: NetworkState,
    ends: Sequence[Endpoint],
    on_progress: OnProgress = lambda _done, _all: None,
) -> NetworkComparison:
    """Compare all connections between ``ends`` that the difference of the two states can affect.

    Endpoints that the flows of both states treat alike are simulated once.
    """
    databases = [state.simulator.southbound.database for state in (before, after)]
    changes = changes_between(*databases)
    result = NetworkComparison(flows=len(changes.flows), ends=tuple(ends))
    translated = {address for address, *_ in before.translations ^ after.translations}
    if not changes and not translated:
        return result
    moved = {end.lsp for end in ends if translated and before.external(end, 4) != after.external(end, 4)}
    changes = changes or replace(changes, ports=frozenset(moved))  # only the rules of a NAT gateway differ
    old, new = ({e.key: e for e in state.cluster.inventory().endpoints} for state in (before, after))
    served = (e for e in old.values() if e.kind == "service" and e.ips)
    services = [replace(e, ports=tuple(dict.fromkeys((*e.ports, *new.get(e.key, e).ports)))) for e in served]
    everybody = [*ends, *services, *_outside(changed_prefixes(changes) - translated, [*ends, *services])]
    kinds = _kinds(before, after, everybody, moved)
    affected = EndpointMasks([before.simulator.southbound, after.simulator.southbound], kinds)
    own = {end.lsp: 1 << number for number, kind in enumerate(kinds) for end in kind if end.lsp}
    balanced = sum(1 << number for number, kind in enumerate(kinds) if kind[0].kind == "service")
    touched = touched_pairs(changes, affected, PAIRS, own, balanced)
    distinctions = PortPartition(databases, affected, PROTOCOLS)
    tables: dict[tuple[str, str], set[int]] = {}
    for flow in changes.flows:
        tables.setdefault((flow.datapath, flow.pipeline), set()).add(flow.table)
    count = sum(bits.bit_count() for rows in touched.values() for bits in rows.values())
    found: dict[tuple[int, int, str, str], list[PortRange]] = {}
    alike: dict[tuple[int, int, int], tuple[str, str]] = {}  # outcomes of all protocols
    done = 0
    only_flows = changes.only_flows and not translated
    for (family, protocol), rows in touched.items():
        for source, bits in rows.items():
            for destination in bits_of(bits):
                done += 1
                on_progress(done, count)
                pair = _two(kinds[source], kinds[destination], family)
                if pair is None:
                    continue
                place = (source, destination, family)
                if place in alike:
                    found.setdefault((source, destination, *alike[place]), []).append(
                        _whole(family, protocol)
                    )
                    continue
                ranges = list(_ranges(family, protocol, distinctions, source, destination, pair[1]))
                for ports in ranges:
                    service = Traffic(family, protocol, ports.low)
                    result.compared += 1
                    was = before.outcome(*pair, service)
                    same = only_flows and was.steps and before.treats_alike(after, was.steps, tables)
                    outcomes = was.text, was.text if same else after.outcome(*pair, service).text
                    found.setdefault((source, destination, *outcomes), []).append(ports)
                if (
                    pair[1].kind != "service"
                    and len(ranges) == 1
                    and not distinctions.by_protocol(family, source, destination)
                ):
                    alike[place] = outcomes
    result.effects = [
        Effect(tuple(kinds[one]), tuple(kinds[other]), _joined(traffic), first, second)
        for (one, other, first, second), traffic in found.items()
        if first != second
    ]
    changed = {ip for effect in result.effects for end in effect.destinations for ip in end.ips}
    for address in sorted(translated | {rule[0] for rule in after.translations if rule[1] in changed}):
        result.effects += _from_outside((before, after), address, distinctions)
    return result


def _from_outside(states: Sequence[NetworkState], address: str, edges: PortPartition) -> list[Effect]:
    """Return what changes for a client outside at an external address of a router."""
    family = 6 if ":" in address else 4
    found = dict[tuple[str, ...], list[PortRange]]()
    words = (word for state in states for rule in state.translations for word in rule[3].split())
    edges.outside = {int(word) + more for word in words if word.isdecimal() for more in (0, 1)}
    client = Endpoint("address", WORLD[family == 6], ips=(str(START[family]),))
    target = Endpoint("address", address, ips=(address,))
    for ports in (
        each for protocol in PROTOCOLS for each in _ranges(family, protocol, edges, -1, -1, target)
    ):
        request = TraceRequest(client.ips[0], address, ports.protocol, dst_port=ports.low)
        outcomes = (CONNECTED if judge(state.cluster, request, client)[0].reached else "" for state in states)
        found.setdefault(tuple(outcomes), []).append(ports)
    return [Effect((client,), (target,), _joined(found[two]), *two) for two in found if two[0] != two[1]]


def _outside(prefixes: Iterable[str], ends: Sequence[Endpoint]) -> Iterator[Endpoint]:
    """Yield an address outside of all subnets for each prefix, and one for the rest of the world.

    An address stands for what no longer prefix contains. The network of Services is not outside.
    """
    inside = {network for end in ends for network in parse_networks(end.cidr)}
    served = [ipaddress.ip_address(ip) for end in ends if end.kind == "service" for ip in end.ips]
    wanted = {ipaddress.ip_network(text, strict=False) for text in (*prefixes, *WORLD)}
    for prefix in sorted(wanted - inside, key=str):
        if prefix.prefixlen >= SERVICE_BITS and any(address in prefix for address in served):
            continue
        longer = {other for other in wanted if other != prefix and _contains(prefix, other)}
        if address := _free_address(prefix, inside | longer):
            yield Endpoint("address", str(prefix), ips=(str(address),))


def _free_address(prefix: _Network, taken: Iterable[_Network]) -> _Address | None:
    """Return an address of ``prefix`` that is in none of the others; None when they fill it."""
    address: _Address = (
        START[prefix.version] if START[prefix.version] in prefix else prefix[min(1, prefix.num_addresses - 1)]
    )
    others = list(taken)
    while address in prefix:
        holder = next((other for other in others if address in other), None)
        if holder is None:
            return address
        address = holder[-1] + 1
    return None


def _contains(prefix: _Network, other: _Network) -> bool:
    return other.version == prefix.version and other.subnet_of(prefix)  # type: ignore[arg-type]


def _kinds(
    before: NetworkState, after: NetworkState, ends: Sequence[Endpoint], moved: set[str]
) -> list[list[Endpoint]]:
    """Return the endpoints in groups that both states treat alike. The ports of ``moved`` get another SNAT address."""
    groups: dict[Hashable, list[Endpoint]] = {}
    for end in ends:
        if not end.lsp:
            groups[end.key] = [end]
            continue
        place = (end.kind, end.vpc, end.switch, end.gateway, tuple(":" in ip for ip in end.ips))
        nat = end.lsp in moved and (before.external(end, 4), after.external(end, 4))
        groups.setdefault((before.kind(end), after.kind(end), place, nat), []).append(end)
    return list(groups.values())


def _two(
    sources: Sequence[Endpoint], destinations: Sequence[Endpoint], family: int
) -> tuple[Endpoint, Endpoint] | None:
    """Return one endpoint of each group, not the same; None when there are no two, or one has no such address."""
    source = sources[0]
    destination = destinations[-1]
    if not source.lsp or source is destination or not source.ip(family) or not destination.ip(family):
        return None
    if source.kind == "node" and not destination.lsp:
        return None  # OVN does not see what nodes send to Services and to the outside
    return source, destination


def _ranges(
    family: int,
    protocol: Protocol,
    distinctions: PortPartition,
    source: int,
    destination: int,
    receiver: Endpoint,
) -> Iterator[PortRange]:
    """Yield ranges of ports within which no flow treats a connection otherwise; of a Service its own ports."""
    if receiver.kind == "service":
        served = (text.split(" ")[0].split("/") for text in receiver.ports)
        for port in (int(number) for number, name in served if name == protocol.upper()):
            yield PortRange(family, protocol, port, port)
        return
    if protocol not in PORT_PROTOCOLS:
        yield _whole(family, protocol)
        return
    edges = distinctions.edges(protocol, source, destination) | {1, LAST_PORT + 1}
    for low, end in pairwise(sorted(edge for edge in edges if 1 <= edge <= LAST_PORT + 1)):
        yield PortRange(family, protocol, low, end - 1)


def _whole(family: int, protocol: Protocol) -> PortRange:
    """Return all ports of a protocol."""
    return PortRange(family, protocol, *((1, LAST_PORT) if protocol in PORT_PROTOCOLS else ()))


def _joined(ranges: Sequence[PortRange]) -> tuple[PortRange, ...]:
    """Join ranges that follow each other."""
    joined: list[PortRange] = []
    for each in sorted(ranges):
        last = joined[-1] if joined else None
        same = last is not None and (last.family, last.protocol) == (each.family, each.protocol)
        if last is not None and same and last.high + 1 == each.low:
            joined[-1] = PortRange(each.family, each.protocol, last.low, each.high)
        else:
            joined.append(each)
    return tuple(joined)


def comparison_json(result: NetworkComparison) -> dict[str, Any]:
    """Return the effects as JSON: each is about all pairs of its sources and destinations."""

    def ports(ranges: Sequence[PortRange]) -> list[dict[str, object]]:
        return [
            {"family": r.family, "protocol": str(r.protocol), "from": r.low, "to": r.high} for r in ranges
        ]

    return {
        "changes": bool(result.effects),
        "refused": list(result.refused),
        "notes": result.notes,
        "selected": list(result.selected),
        "effects": [
            {
                "sources": [end.key for end in effect.sources],
                "destinations": [end.key for end in effect.destinations],
                "effect": effect.kind,
                "traffic": ports(effect.traffic),
                "before": effect.before,
                "after": effect.after,
            }
            for effect in result.effects
        ],
    }
