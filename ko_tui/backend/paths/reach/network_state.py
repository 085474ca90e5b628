"""One state of the network: the current one, an earlier one, or the one after a change."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from types import MappingProxyType
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address, pod_endpoints
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.access.kinds.registry import GATEWAY_NAT_KINDS
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.access.source import NETWORK_POLICIES, PODS
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import inventory_findings, known_objects
from ko_tui.backend.paths.reach.affected_pairs import NEXT_HOP_ACTION
from ko_tui.backend.paths.reach.block_traffic import ECHO_TYPES
from ko_tui.backend.paths.reach.classes import port_addresses
from ko_tui.backend.paths.reach.pair_blocks import names_sets
from ko_tui.backend.paths.trace.next_hop import choose_mac
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.return_path import TCP_SYN_ACK
from ko_tui.backend.paths.trace.simulator_cache import use_simulator
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import merge_lists, parse_address, parse_networks
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, TCP_SYN, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses, FlowRow
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.output_tree import layout
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.util.regex import regex

CONNECTED = "connected"
LOST = "✖"

_NEIGHBOUR_TABLES: Sequence[tuple[DatabaseName, str]] = (
    ("sb", "Port_Binding"),
    ("sb", "MAC_Binding"),
    ("nb", "Logical_Switch_Port"),
)
"""The tables from which a sender gets the MAC address of its next hop."""
_OUTPUT = regex(r'/\* output to "(.*)", type "(.*)" \*/')
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_RESIDENT_PORT = regex(r'is_chassis_resident\("([^"]+)"')
_NEIGHBOR_REQUEST = regex(r"\b(?:arp|nd_ns) \{")


class Traffic(NamedTuple):
    """The IP family, protocol and destination port of a connection. ``port`` is 0 for ICMP."""

    family: int
    protocol: Protocol
    port: int = 0


class ConnectionOutcome(NamedTuple):
    """What happens to a connection. ``text`` is never translated, and is "" if the connection fails. Otherwise it is:

    - for a pod, VM or node: CONNECTED;
    - for a Service: its backends, with LOST after those that do not respond;
    - for an address outside: the next hop, followed by ``(SNAT ADDRESS)`` if the source is translated.

    ``steps`` are the tables that its packets pass; None if they go to the backends of a Service.
    ``physical`` is whether it leaves through a NIC or NAT gateway.
    """

    text: str
    steps: Sequence[Step] | None = ()
    physical: bool = False


AlikeBackends = Callable[[Endpoint, Sequence[Step], Sequence[Endpoint]], Iterable[Endpoint]]
"""Gets a backend, the steps of a connection to it, and other backends. Returns those that take the same steps."""


def _no_alike_backends(_: Endpoint, __: Sequence[Step], ___: Sequence[Endpoint]) -> Iterable[Endpoint]:
    return ()


class NatTranslation(NamedTuple):
    """A NAT rule of a router or NAT gateway. ``ports`` is "" if it applies to all ports."""

    external: str
    internal: str
    router: str
    ports: str


class NetworkState:
    """Simulates connections in a northbound (``nb``) and a southbound (``sb``) database.

    ``changed`` are the Kubernetes objects that differ from those of ``cluster``. Flows that the state ``base`` also has
    are not analysed again. ``findings`` lists what could not be read. Close the state after use.
    """

    def __init__(
        self,
        cluster: Cluster,
        inventory: Inventory,
        databases: Mapping[str, Database],
        changed: ChangedObjects = MappingProxyType({}),
        base: NetworkState | None = None,
    ) -> None:
        source: Any = CopiedSource(cluster.source, databases, changed)
        self.cluster = Cluster(source, cluster.options)
        if not any(resource.plural in ("pods", "services") for resource, _ in changed):
            self.cluster.cache.get("inventory", lambda: inventory)
        self.findings = inventory_findings(inventory)
        self.translations = {
            *_gateway_translations(self.cluster, self.findings),
            *_router_translations(databases["nb"]),
        }
        self.simulator = Simulator(databases["sb"])
        use_simulator(self.cluster, self.simulator, databases["sb"])
        self._base = base
        self._has_neighbours_of_base = (
            base is not None
            and all(resource == NETWORK_POLICIES for resource, _ in changed)
            and all(
                databases[name].table(table) is base.cluster.database(name).table(table)
                for name, table in _NEIGHBOUR_TABLES
            )
        )
        self._macs: dict[Hashable, str] = {}
        self.changed_nics = _changed_nics(changed)
        self._owners = by_address([*self.changed_nics.values(), *inventory.endpoints])
        self._endpoints = inventory.endpoints

    def close(self) -> None:
        """Stop the threads of this state."""
        self.cluster.close()

    def equivalence_class(self, endpoint: Endpoint) -> Hashable:
        """Return a value that is equal for endpoints that only the flows with groups and sets distinguish."""
        number = self._class_numbers.get(endpoint.lsp)
        families = tuple(":" in ip for ip in endpoint.ips)
        if number is None or endpoint.key in self.changed_nics:
            return endpoint.key
        location = (endpoint.kind, endpoint.vpc, endpoint.switch, endpoint.gateway, endpoint.cidr)
        snat = (self.snat_address(endpoint, 4), self.snat_address(endpoint, 6))
        return number, families, location, snat, self._base and self._base._class_numbers.get(endpoint.lsp)

    @cached_property
    def _class_numbers(self) -> dict[str, int]:
        """The number of each port's class. With a base, only the flows that differ from it count."""
        index = self.simulator.index
        tables = [index.rows]
        if self._base is not None:
            base_rows = self._base.simulator.index.rows
            tables = [index.rows.without(base_rows), base_rows.without(index.rows)]
        resident: set[str] = set()

        def flows() -> Iterator[tuple[str, FlowRow]]:
            for uuid, row in (flow for table in tables for flow in table.structs(FlowRow)):
                if "is_chassis_resident" in row.match:
                    resident.update(_RESIDENT_PORT.findall(row.match))
                if not names_sets(row.match):
                    yield uuid, row

        ports = port_addresses(self._endpoints)
        classes = EquivalenceClasses(index, ports, flows())
        nodes = set(map(index.southbound.chassis_of, resident))
        numbers: dict[Hashable, int] = {}
        signatures = ((port, classes.signature(port, nodes)) for port in ports)
        return {port: numbers.setdefault(key, len(numbers)) for port, key in signatures if key is not None}

    def snat_address(self, endpoint: Endpoint, family: int) -> str:
        """Return the source address that an endpoint's packets have on a physical network; "" without SNAT."""
        rules = self._snat_rules.get((endpoint.vpc, family))
        if not rules or (address := parse_address(endpoint.ip(family))) is None:
            return ""
        matching = (rules[mask].get(int(address) & mask) for mask in sorted(rules, reverse=True))
        return next(filter(None, matching), "")

    @cached_property
    def _snat_rules(self) -> dict[tuple[str, int], dict[int, dict[int, str]]]:
        """The external addresses by router and IP family, then by the mask and address of the internal network."""
        rules: dict[tuple[str, int], dict[int, dict[int, str]]] = {}
        for rule in sorted(rule for rule in self.translations if not rule.ports):
            for network in parse_networks(rule.internal):
                by_mask = rules.setdefault((rule.router, network.version), {})
                by_mask.setdefault(int(network.netmask), {})[int(network.network_address)] = rule.external
        return rules

    def outcome(
        self,
        source: Endpoint,
        destination: Endpoint,
        traffic: Traffic,
        alike: AlikeBackends = _no_alike_backends,
    ) -> ConnectionOutcome:
        """Simulate a connection. A pod that was replaced takes part with its new addresses."""
        source = self.changed_nics.get(source.key, source)
        destination = self.changed_nics.get(destination.key, destination)
        request = self._send(source, destination, traffic)
        if request is None:
            return ConnectionOutcome("")
        if destination.kind == "service":
            return self._service_outcome(source, destination, traffic, request, alike)
        if destination.kind == "address":
            return self._outside_outcome(source, traffic.family, request)
        return self._round_trip(source, destination, traffic, request)

    def _outside_outcome(self, source: Endpoint, family: int, request: Simulation) -> ConnectionOutcome:
        outputs = _outputs(request) - {source.lsp}  # a packet that returns is a router's reply
        actions = _actions(request)
        physical = any(port.startswith(("localnet.", "vpc-nat-gw-")) for port in outputs)
        has_unknown_next_hop = not physical and _NEIGHBOR_REQUEST.search(actions)
        if has_unknown_next_hop or not outputs:
            return ConnectionOutcome("", request.steps)
        hops = NEXT_HOP_ACTION.findall(actions)
        text = hops[-1] if hops else ", ".join(sorted(outputs))
        if physical and (address := self.snat_address(source, family)):
            text = f"{text} (SNAT {address})"
        return ConnectionOutcome(text, request.steps, physical)

    def _round_trip(
        self, source: Endpoint, destination: Endpoint, traffic: Traffic, request: Simulation
    ) -> ConnectionOutcome:
        """Return CONNECTED if the request arrives, and so does its reply."""
        if destination.lsp not in _outputs(request):
            return ConnectionOutcome("", request.steps)
        reply = self._send(destination, source, traffic, reply_to=request)
        if reply is None:
            return ConnectionOutcome("")
        return ConnectionOutcome(
            CONNECTED if source.lsp in _outputs(reply) else "", [*request.steps, *reply.steps]
        )

    def _service_outcome(
        self, source: Endpoint, service: Endpoint, traffic: Traffic, request: Simulation, alike: AlikeBackends
    ) -> ConnectionOutcome:
        """Return which backends of a Service respond."""
        backend_lists = _BACKENDS.findall(_actions(request))
        backends = backend_lists[-1].split(",") if backend_lists else []
        requests = dict.fromkeys(
            backends[:1] if len(backend_lists) == 1 else (), request
        )  # it took the first one
        responds: dict[str, bool] = {}
        for pending in self._comparable_backends(backends, traffic.family):
            while pending:
                backend = next(iter(pending))
                pod = pending.pop(backend)
                sent = requests.get(backend) or self._send(source, service, traffic, backend=backend)
                outcome = self._backend_outcome(source, traffic, backend, pod, sent)
                ports = {other.lsp for other in alike(pod, outcome.steps or (), list(pending.values()))}
                for same in [backend, *(name for name, other in pending.items() if other.lsp in ports)]:
                    responds[same] = bool(outcome.text)
                    pending.pop(same, None)
        texts = (backend if responds[backend] else f"{backend} {LOST}" for backend in sorted(backends))
        return ConnectionOutcome(
            ", ".join(texts) if any(responds.values()) else "", None if backends else request.steps
        )

    def _comparable_backends(self, backends: Iterable[str], family: int) -> Iterable[dict[str, Endpoint]]:
        """Return the backends with their pods, together if they have the same port and their pods' first addresses."""
        groups: dict[object, dict[str, Endpoint]] = {}
        for backend in backends:
            host, port = split_port(backend)
            pod = next(iter(self._owners.get(host, ())), Endpoint("address", host))
            groups.setdefault(port if pod.ip(family) == host else backend, {})[backend] = pod
        return groups.values()

    def _backend_outcome(
        self, source: Endpoint, traffic: Traffic, backend: str, pod: Endpoint, request: Simulation | None
    ) -> ConnectionOutcome:
        if request is None:
            return ConnectionOutcome("")
        if not pod.lsp or pod.lsp == source.lsp:  # outside OVN, or a hairpin: no reply can be simulated
            return ConnectionOutcome(" ".join(_outputs(request)), request.steps)
        return self._round_trip(source, pod, traffic._replace(port=int(split_port(backend)[1])), request)

    def _send(
        self,
        sender: Endpoint,
        receiver: Endpoint,
        traffic: Traffic,
        *,
        reply_to: Simulation | None = None,
        backend: str = "",
    ) -> Simulation | None:
        """Simulate the first packet of a connection, or the reply to one. Return None if it cannot be sent."""
        mac = self._destination_mac(sender, receiver, traffic.family)
        inport = self.simulator.southbound.ports.get(sender.lsp)
        if not mac or not sender.ip(traffic.family) or not receiver.ip(traffic.family) or inport is None:
            return None
        packet = _packet(sender, receiver, mac, traffic, is_reply=reply_to is not None)
        options = SimulationOptions(
            lb_dst=backend, tracker=Tracker() if reply_to is None else reply_to.tracker
        )
        return self.simulator.send(inport.datapath, state_of(packet) | {"inport": inport.tunnel_key}, options)

    def _destination_mac(self, sender: Endpoint, receiver: Endpoint, family: int) -> str:
        """Return the MAC address that the sender puts on the packet; "" if it cannot resolve one."""
        if self._base is not None and self._has_neighbours_of_base:
            return self._base._destination_mac(sender, receiver, family)
        key = (sender.switch, receiver.key, family)
        if key not in self._macs:
            request = TraceRequest(sender.key, receiver.key, family=family)
            try:
                self._macs[key] = choose_mac(self.cluster, request, sender, receiver, receiver.ip(family)).mac
            except (KoError, ValueError):
                self._macs[key] = ""
        return self._macs[key]


def _changed_nics(changed: ChangedObjects) -> dict[str, Endpoint]:
    pods = (item for (resource, _), item in changed.items() if resource == PODS and item is not None)
    return {nic.key: nic for pod in pods for nic in pod_endpoints(pod)}


def _packet(sender: Endpoint, receiver: Endpoint, mac: str, traffic: Traffic, *, is_reply: bool) -> Packet:
    return Packet(
        inport=sender.lsp,
        datapath=sender.switch,
        eth_src=sender.mac,
        eth_dst=mac,
        protocol=traffic.protocol,
        ip_src=sender.ip(traffic.family),
        ip_dst=receiver.ip(traffic.family),
        src_port=traffic.port if is_reply else DEFAULT_SOURCE_PORT,
        dst_port=DEFAULT_SOURCE_PORT if is_reply else traffic.port,
        tcp_flags=TCP_SYN_ACK if is_reply else TCP_SYN,
        icmp_type=ECHO_TYPES[traffic.family][1] if is_reply else None,
    )


def _outputs(simulation: Simulation) -> set[str]:
    """Return the ports through which a packet leaves, except the patch ports between switches and routers."""
    outputs = (_OUTPUT.fullmatch(node) for _, node in layout(simulation.root) if isinstance(node, str))
    return {output[1] for output in outputs if output is not None and output[2] != "patch"}


def _actions(simulation: Simulation) -> str:
    return " ".join(step.flow.actions_text for step in simulation.steps if step.flow is not None)


def _gateway_translations(cluster: Cluster, findings: list[Finding]) -> Iterator[NatTranslation]:
    gateways = known_objects(cluster, VpcNatGateway, findings)
    if not gateways:
        return
    vpcs = {gateway.name: gateway.spec.vpc for gateway in gateways}
    for kind in GATEWAY_NAT_KINDS.values():
        for rule in known_objects(cluster, kind, findings):
            vpc = vpcs.get(rule.status.gateway)
            if vpc and rule.status.ready:
                internal = next(iter(rule.inner_addresses), "")
                ports = " ".join(merge_lists(*rule.status.ports, *rule.spec.ports))
                yield NatTranslation(rule.status.v4_ip, internal, vpc, ports)


def _router_translations(northbound: Database) -> Iterator[NatTranslation]:
    for router in northbound.table("Logical_Router").rows():
        for rule in filter(None, map(northbound.table("NAT").get, many(router["nat"]))):
            yield NatTranslation(rule["external_ip"], rule["logical_ip"], router["name"], "")
        for balancer in filter(
            None, map(northbound.table("Load_Balancer").get, many(router["load_balancer"]))
        ):
            for vip, backends in balancer["vips"].items():
                first_backend = split_port(backends.split(",")[0])[0]
                yield NatTranslation(split_port(vip)[0], first_backend, router["name"], f"{vip} {backends}")
