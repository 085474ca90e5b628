"""Which connections a change breaks and which it makes possible: two states of the network, compared."""

from __future__ import annotations

import ipaddress
import math
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import pairwise
from types import MappingProxyType
from typing import Any, Literal, NamedTuple, NoReturn

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Answers, Connection
from ko_tui.backend.cluster.endpoints import Endpoint, Inventory, by_address, networks, within
from ko_tui.backend.cluster.policies import KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.reach.reachability import judge
from ko_tui.backend.source import Listing, NotFound, NotInSnapshot, Resource, Source, SourceInfo
from ko_tui.backend.trace.local import use_simulator
from ko_tui.backend.trace.lookup import listed
from ko_tui.backend.trace.next_hop import choose_mac
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.what_if.changed_flows import (
    Affected,
    Distinctions,
    bits_of,
    changed_prefixes,
    changes_between,
    touched_pairs,
)
from ko_tui.backend.what_if.networks import GATEWAY_RULES
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, PORT_PROTOCOLS, TCP_SYN, Packet, Protocol, split_port
from ko_tui.ovn.simulate import Options, Simulation, Simulator
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.equivalence import Likeness
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.packet_state import Tracker, laid_out
from ko_tui.util.regex import regex

LAST_PORT = 65535
OnProgress = Callable[[int, int], None]  # pairs compared, of how many
PROTOCOLS = (Protocol.TCP, Protocol.UDP, Protocol.ICMP)
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
Address = ipaddress.IPv4Address | ipaddress.IPv6Address
WORLD = ("0.0.0.0/0", "::/0")
SERVICE_BITS = 12  # the prefix length of the largest network that Kubernetes gives to Services
START = {
    4: ipaddress.ip_address("198.51.100.1"),
    6: ipaddress.ip_address("2001:db8::1"),
}  # RFC 5737, RFC 3849
PAIRS = tuple((family, protocol) for protocol in PROTOCOLS for family in (4, 6))


class Ports(Struct, frozen=True, order=True):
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
    traffic: tuple[Ports, ...]
    before: str
    after: str

    @property
    def kind(self) -> Literal["lost", "gained", "moved"]:
        """Return whether the connections are lost, gained, or take another way; of a Service also where some are."""
        fails = [not text or LOST in text for text in (self.before, self.after)]
        if all((self.before, self.after)) and fails[0] is fails[1]:
            return "moved"
        return "lost" if not self.after or (self.before and fails[1]) else "gained"


class Comparison(Struct):
    """The effects of a change. ``compared`` is how many connections were simulated, ``flows`` how many flows differ."""

    effects: list[Effect] = field(default_factory=list)
    compared: int = 0
    flows: int = 0
    ends: tuple[Endpoint, ...] = ()
    notes: list[str] = field(default_factory=list)
    selected: Sequence[str] = ()  # whom the changed objects select, and why some have no effect
    refused: Sequence[str] = ()  # why other objects of the file would not take effect


def senders(ends: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    """Return the endpoints that have a port and addresses of their own."""
    return tuple(
        end for end in ends if end.lsp and end.ips and end.mac and not (end.traceable or end.host_network)
    )


def compare(
    before: NetworkState,
    after: NetworkState,
    ends: Sequence[Endpoint],
    on_progress: OnProgress = lambda _done, _all: None,
) -> Comparison:
    """Compare all connections between ``ends`` that the difference of the two states can affect.

    Endpoints that the flows of both states treat alike are simulated once.
    """
    databases = [state.simulator.southbound.database for state in (before, after)]
    changes = changes_between(*databases)
    result = Comparison(flows=len(changes.flows), ends=tuple(ends))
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
    affected = Affected([before.simulator.southbound, after.simulator.southbound], kinds)
    own = {end.lsp: 1 << number for number, kind in enumerate(kinds) for end in kind if end.lsp}
    balanced = sum(1 << number for number, kind in enumerate(kinds) if kind[0].kind == "service")
    touched = touched_pairs(changes, affected, PAIRS, own, balanced)
    distinctions = Distinctions(databases, affected, PROTOCOLS)
    tables: dict[tuple[str, str], set[int]] = {}
    for flow in changes.flows:
        tables.setdefault((flow.datapath, flow.pipeline), set()).add(flow.table)
    count = sum(bits.bit_count() for rows in touched.values() for bits in rows.values())
    found: dict[tuple[int, int, str, str], list[Ports]] = {}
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
                    service = Service(family, protocol, ports.low)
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


def _from_outside(states: Sequence[NetworkState], address: str, edges: Distinctions) -> list[Effect]:
    """Return what changes for a client outside at an external address of a router."""
    family = 6 if ":" in address else 4
    found = dict[tuple[str, ...], list[Ports]]()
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


def _translations(cluster: Connection, northbound: Database) -> Iterator[tuple[str, str, str, str]]:
    """Yield what routers and NAT gateways translate: external and internal address, router, and ports if any."""
    vpcs = {one.name: str(one.spec.get("vpc")) for one in listed(cluster, KINDS["VpcNatGateway"])}
    for rule in (one for kind in GATEWAY_RULES if vpcs for one in listed(cluster, KINDS[kind])):
        if rule.status.get("ready") and (vpc := vpcs.get(rule.status.get("natGwDp", ""))):
            inside = rule.values("internalIp internalCIDR")
            ports = rule.values("protocol externalPort internalPort")
            yield str(rule.status.get("v4ip")), "".join(inside[:1]), vpc, " ".join(ports)
    for router in northbound.table("Logical_Router").rows():
        for row in filter(None, map(northbound.table("NAT").get, many(router["nat"]))):
            yield row["external_ip"], row["logical_ip"], router["name"], ""
        for row in filter(None, map(northbound.table("Load_Balancer").get, many(router["load_balancer"]))):
            for vip, behind in row["vips"].items():
                outer, inner = (split_port(text.split(",")[0])[0] for text in (vip, behind))
                yield outer, inner, router["name"], f"{vip} {behind}"


def _outside(prefixes: Iterable[str], ends: Sequence[Endpoint]) -> Iterator[Endpoint]:
    """Yield an address outside of all subnets for each prefix, and one for the rest of the world.

    An address stands for what no longer prefix contains. The network of Services is not outside.
    """
    inside = {network for end in ends for network in networks(end.cidr)}
    served = [ipaddress.ip_address(ip) for end in ends if end.kind == "service" for ip in end.ips]
    wanted = {ipaddress.ip_network(text, strict=False) for text in (*prefixes, *WORLD)}
    for prefix in sorted(wanted - inside, key=str):
        if prefix.prefixlen >= SERVICE_BITS and any(address in prefix for address in served):
            continue
        longer = {other for other in wanted if other != prefix and _contains(prefix, other)}
        if address := _free_address(prefix, inside | longer):
            yield Endpoint("address", str(prefix), ips=(str(address),))


def _free_address(prefix: Network, taken: Iterable[Network]) -> Address | None:
    """Return an address of ``prefix`` that is in none of the others; None when they fill it."""
    address: Address = (
        START[prefix.version] if START[prefix.version] in prefix else prefix[min(1, prefix.num_addresses - 1)]
    )
    others = list(taken)
    while address in prefix:
        holder = next((other for other in others if address in other), None)
        if holder is None:
            return address
        address = holder[-1] + 1
    return None


def _contains(prefix: Network, other: Network) -> bool:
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
    distinctions: Distinctions,
    source: int,
    destination: int,
    receiver: Endpoint,
) -> Iterator[Ports]:
    """Yield ranges of ports within which no flow treats a connection otherwise; of a Service its own ports."""
    if receiver.kind == "service":
        served = (text.split(" ")[0].split("/") for text in receiver.ports)
        for port in (int(number) for number, name in served if name == protocol.upper()):
            yield Ports(family, protocol, port, port)
        return
    if protocol not in PORT_PROTOCOLS:
        yield _whole(family, protocol)
        return
    edges = distinctions.edges(protocol, source, destination) | {1, LAST_PORT + 1}
    for low, end in pairwise(sorted(edge for edge in edges if 1 <= edge <= LAST_PORT + 1)):
        yield Ports(family, protocol, low, end - 1)


def _whole(family: int, protocol: Protocol) -> Ports:
    """Return all ports of a protocol."""
    return Ports(family, protocol, *((1, LAST_PORT) if protocol in PORT_PROTOCOLS else ()))


def _joined(ranges: Sequence[Ports]) -> tuple[Ports, ...]:
    """Join ranges that follow each other."""
    joined: list[Ports] = []
    for each in sorted(ranges):
        last = joined[-1] if joined else None
        same = last is not None and (last.family, last.protocol) == (each.family, each.protocol)
        if last is not None and same and last.high + 1 == each.low:
            joined[-1] = Ports(each.family, each.protocol, last.low, each.high)
        else:
            joined.append(each)
    return tuple(joined)


def comparison_json(result: Comparison) -> dict[str, Any]:
    """Return the effects as JSON: each is about all pairs of its sources and destinations."""

    def ports(ranges: Sequence[Ports]) -> list[dict[str, object]]:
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


# -- One state of the network: as it is, or as a change would leave it --


TCP_SYN_ACK = 18
_OUTPUT = regex(r'/\* output to "(.*)", type "(.*)" \*/')
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_NEXT_HOP = regex(r"\b(?:xx)?reg0 = ([0-9a-fA-F.:]+);")
_RESOLVES = regex(r"\b(?:arp|nd_ns) \{")
CONNECTED = "connected"
LOST = "✖"  # behind an endpoint of a Service that does not respond, where others do
Tables = Mapping[tuple[str, str], Collection[int]]  # (datapath, pipeline) -> tables
Changed = Mapping[tuple[Resource, str], KubeObject | None]
"""Kind and key -> the object as a change leaves it; None when it is deleted."""


class Service(NamedTuple):
    """What a connection is for: ``port`` is 0 for ICMP."""

    family: int
    protocol: Protocol
    port: int = 0


class Outcome(NamedTuple):
    """What becomes of a connection, "" for none; the tables visited; whether it leaves by a NIC or NAT gateway."""

    text: str
    steps: Sequence[Step] = ()
    physical: bool = False


class CopiedSource:
    """A cluster's Kubernetes objects, some of them ``changed``, with other OVN databases: like a saved cluster."""

    clock_ahead = 0.0
    silent_for = 0.0

    def __init__(
        self, objects: Source, databases: Mapping[str, Database], changed: Changed, taken_at: str = ""
    ) -> None:
        self._objects = objects
        self._databases = databases
        self._changed = changed
        self._lists = Answers()
        self._info = SourceInfo(
            "snapshot", objects.info.label, taken_at=taken_at, namespace=objects.info.namespace
        )

    def list(self, resource: Resource, **options: Any) -> Listing:
        """See Source.list."""
        ask = partial(self._objects.list, resource, **options)
        key = (resource, *options.items())
        found = ask() if options.get("on_page") else self._lists.get(key, ask, max_age=math.inf).value
        changed = {key: thing for (kind, key), thing in self._changed.items() if kind == resource}
        if any(options.values()):  # of a part of the objects, those that it has
            changed = {each.key: changed[each.key] for each in found.items if each.key in changed}
        items = ({each.key: each for each in found.items} | changed).values() if changed else found.items
        return replace(found, items=[thing for thing in items if thing is not None])

    @property
    def info(self) -> SourceInfo:
        return self._info

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """See Source.get."""
        key = f"{namespace}/{name}" if namespace else name
        found = self._changed.get((resource, key), missing := KubeObject())
        if found is None:
            raise NotFound(tr("The snapshot holds no {plural} {where}.", plural=resource.plural, where=key))
        return self._objects.get(resource, namespace, name) if found is missing else found

    def database(self, name: str) -> Database:
        """Return the northbound (``nb``) or southbound (``sb``) database."""
        return self._databases[name]

    def _not_here(self, *_: Any, **__: Any) -> NoReturn:
        if self._info.taken_at:
            raise NotInSnapshot(
                tr("Only OVN's databases are recorded for an earlier time."),
                tr("Type :at to return to now."),
                title=tr("Not recorded"),
            )
        raise NotInSnapshot(tr("A copy of the databases runs no commands."))

    exec = logs = watch = create = patch = delete = _not_here

    def close(self) -> None:
        """Do nothing: the objects belong to another session."""


class NetworkState:
    """Tells for both databases of one state whether a connection works. The flows of ``base`` are not read again."""

    def __init__(
        self,
        cluster: Connection,
        inventory: Inventory,
        databases: Mapping[str, Database],
        changed: Changed = MappingProxyType({}),
        base: NetworkState | None = None,
    ) -> None:
        source: Any = CopiedSource(cluster.source, databases, changed)
        self.cluster = Connection(source, cluster.options)
        if not any(kind.plural in ("pods", "services") for kind, _ in changed):
            self.cluster.answers.get("inventory", lambda: inventory)
        self.translations = set(_translations(self.cluster, databases["nb"]))
        self.simulator = Simulator(databases["sb"])
        use_simulator(self.cluster, self.simulator, databases["sb"])
        self._macs: dict[Hashable, str | None] = {}
        self._owners = by_address(inventory.endpoints)
        ports = {e.lsp: (*e.ips, e.mac) if e.mac else e.ips for e in inventory.endpoints if e.lsp}
        self._base = base
        index = self.simulator.index
        self._likeness = Likeness(
            index, ports, index.rows.without(base.simulator.index.rows) if base else None
        )

    def close(self) -> None:
        """End the threads of this state."""
        self.cluster.close()

    def kind(self, end: Endpoint) -> Hashable:
        """Return what endpoints have in common that the flows treat alike; their own key when none is like them."""
        common = self._likeness.signature(end.lsp, strict=True)
        return end.key if common is None else (common, self._base and self._base.kind(end))

    def outcome(self, source: Endpoint, destination: Endpoint, service: Service) -> Outcome:
        """Return what becomes of a connection.

        To a pod, VM or node CONNECTED; to a Service the endpoints that it is balanced to, with LOST behind some that do
        not respond; to an address outside the next hop by which it leaves; "" when there is none.
        """
        request = self._send(source, destination, service, None)
        if request is None:
            return Outcome("")
        steps = request.steps
        if destination.kind == "service":
            backends = _BACKENDS.findall(_actions(request))
            return (
                self._balanced(source, destination, service, sorted(backends[-1].split(",")))
                if backends
                else Outcome("", steps)
            )
        outputs = _outputs(request) - {source.lsp}  # what returns is the reply of a router
        if destination.kind == "address":
            hops = _NEXT_HOP.findall(_actions(request))
            way = hops[-1] if hops else ", ".join(sorted(outputs))
            physical = any(port.startswith(("localnet.", "vpc-nat-gw-")) for port in outputs)
            if not physical and _RESOLVES.search(_actions(request)):
                return Outcome("", steps)  # no port has the next hop
            own = self.external(source, service.family) if physical else ""
            return Outcome((f"{way} (SNAT {own})" if own else way) if outputs else "", steps, physical)
        return self._answered(source, destination, service, request)

    def external(self, end: Endpoint, family: int) -> str:
        """Return the address that its router gives an endpoint on a physical network, "" for none."""
        rules = (r for r in self.translations if r[2:] == (end.vpc, "") and within(end.ip(family), r[1]))
        return max(rules, key=lambda rule: networks(rule[1])[0].prefixlen, default=("",))[0]

    def _answered(
        self, source: Endpoint, destination: Endpoint, service: Service, request: Simulation
    ) -> Outcome:
        """Return whether a packet arrives, and its reply."""
        if destination.lsp not in _outputs(request):
            return Outcome("", request.steps)
        reply = self._send(destination, source, service, request.tracker)
        if reply is None:
            return Outcome("")
        return Outcome(CONNECTED if source.lsp in _outputs(reply) else "", [*request.steps, *reply.steps])

    def _balanced(
        self, source: Endpoint, destination: Endpoint, service: Service, backends: Sequence[str]
    ) -> Outcome:
        """Return which endpoints of a Service respond. Of those that the flows treat alike, one is tried for all."""
        responds: dict[Hashable, bool] = {}
        texts = list[str]()
        steps = list[Step]()
        for backend in backends:
            host, port = split_port(backend)
            end = next(iter(self._owners.get(host, ())), Endpoint("address", host))
            kind = end.key if end.lsp == source.lsp else (self.kind(end), port)
            if kind not in responds:
                tried = Outcome("")
                if request := self._send(source, destination, service, None, backend):
                    tried = Outcome(" ".join(_outputs(request)), request.steps)
                    if end.lsp and end.lsp != source.lsp:
                        tried = self._answered(source, end, service._replace(port=int(port)), request)
                responds[kind] = bool(tried.text)
                steps += tried.steps
            texts.append(backend if responds[kind] else f"{backend} {LOST}")
        return Outcome(", ".join(texts) if any(responds.values()) else "", steps)

    def treats_alike(self, other: NetworkState, steps: Sequence[Step], changed: Tables) -> bool:
        """Return whether both states have the same flow for a packet in all ``changed`` tables on its way here.

        Tables with nothing to do are no steps: the packet passed them as it came to the next one.
        """
        last: dict[tuple[str, str], int] = {}
        for step in steps:
            place = (step.datapath.uuid, step.pipeline)
            since = last.get(place, -1)
            last[place] = step.table
            for table in changed.get(place, ()):
                if (since if since < step.table else -1) < table <= step.table:
                    theirs = other.simulator.southbound.datapaths.get(step.datapath.uuid)
                    if theirs is None:
                        return False
                    one = self.simulator.index.stage(step.datapath, step.pipeline, table).lookup(step.state)
                    two = other.simulator.index.stage(theirs, step.pipeline, table).lookup(step.state)
                    if (one and (one.match, one.actions_text)) != (two and (two.match, two.actions_text)):
                        return False
        return True

    def _send(
        self,
        sender: Endpoint,
        receiver: Endpoint,
        service: Service,
        connections: Tracker | None,
        backend: str = "",
    ) -> Simulation | None:
        """Send the first packet of a connection, or with ``connections`` its reply; None when it cannot be sent."""
        family, protocol, port = service
        mac = self._next_mac(sender, receiver, family)
        inport = self.simulator.southbound.ports.get(sender.lsp)
        if not mac or not sender.ip(family) or not receiver.ip(family) or inport is None:
            return None
        ports = (DEFAULT_SOURCE_PORT, port)
        is_reply = connections is not None
        packet = Packet(
            inport=sender.lsp,
            datapath=sender.switch,
            eth_src=sender.mac,
            eth_dst=mac,
            protocol=protocol,
            ip_src=sender.ip(family),
            ip_dst=receiver.ip(family),
            src_port=ports[is_reply],
            dst_port=ports[not is_reply],
            tcp_flags=TCP_SYN_ACK if is_reply else TCP_SYN,
            icmp_type=(0 if family == 4 else 129) if is_reply else None,
        )
        state = state_of(packet) | {"inport": inport.tunnel_key}
        return self.simulator.send(
            inport.datapath, state, Options(lb_dst=backend, tracker=connections or Tracker())
        )

    def _next_mac(self, sender: Endpoint, receiver: Endpoint, family: int) -> str:
        """Return the MAC address that the sender puts on the packet; "" when it finds none."""
        key = (sender.switch, receiver.key, family)
        if key not in self._macs:
            request = TraceRequest(sender.key, receiver.key, family=family)
            try:
                mac = choose_mac(self.cluster, request, sender, receiver, receiver.ip(family)).mac
            except (KoError, ValueError):
                mac = ""
            self._macs[key] = mac
        return self._macs[key] or ""


def _outputs(sent: Simulation) -> set[str]:
    """Return the ports by which a packet leaves its switch, not those between switches and routers."""
    found = (_OUTPUT.fullmatch(node) for _, node in laid_out(sent.root) if isinstance(node, str))
    return {output[1] for output in found if output is not None and output[2] != "patch"}


def _actions(sent: Simulation) -> str:
    return " ".join(step.flow.actions_text for step in sent.steps if step.flow is not None)
