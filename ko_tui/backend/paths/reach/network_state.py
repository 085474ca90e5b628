"""One state of the network: the current one, an earlier one, or the one after a change."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping
from functools import cached_property
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address, pod_endpoints
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.access.kinds.registry import GATEWAY_NAT_KINDS
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.facts.services import split_backends
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import inventory_findings, known_objects
from ko_tui.backend.model.simulator import use_simulator
from ko_tui.backend.paths.connection.reply import TCP_SYN_ACK
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.trace.next_hop import choose_mac
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import merge_lists, parse_address, parse_networks
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, ECHO_TYPES, TCP_SYN, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.output_tree import layout
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.ovn.sets.connections import ConnectionSets

CONNECTED = "connected"
LOST = "✖"

_OUTPUT = regex(r'/\* output to "(.*)", type "(.*)" \*/')
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_NEXT_HOP = regex(r"\b(?:xx)?reg0 = ([0-9a-fA-F.:]+);")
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

    ``physical`` is whether it leaves through a NIC or NAT gateway.
    """

    text: str
    physical: bool = False


class Outcomes(NamedTuple):
    """The texts of a ConnectionOutcome in two states."""

    before: str
    after: str


class Change(NamedTuple):
    """The connections of a mask of sources to some ports, whose outcome differs between two states."""

    sources: int
    ports: PortRange
    outcomes: Outcomes


class NatTranslation(NamedTuple):
    """A NAT rule of a router or NAT gateway. ``ports`` is "" if it applies to all ports."""

    external: str
    internal: str
    router: str
    ports: str


class NetworkState:
    """Simulates connections in a northbound (``nb``) and a southbound (``sb``) database.

    ``changed`` are the Kubernetes objects that differ from those of ``cluster``.
    ``findings`` lists what could not be read. Close the state after use.
    """

    def __init__(
        self,
        cluster: Cluster,
        inventory: Inventory,
        databases: Mapping[str, Database],
        changed: ChangedObjects = MappingProxyType({}),
    ) -> None:
        source: Any = CopiedSource(cluster.source, databases, changed)
        self.cluster = Cluster(source, cluster.options)
        if not any(resource.plural in ("pods", "services") for resource, _ in changed):
            self.cluster.use_inventory(inventory)
        self.findings = inventory_findings(inventory)
        self.translations = {
            *_gateway_translations(self.cluster, self.findings),
            *_router_translations(databases["nb"]),
        }
        self.simulator = Simulator(databases["sb"])
        use_simulator(self.cluster, self.simulator, databases["sb"])
        self.connection_sets: dict[int, ConnectionSets] = {}  # by IP family, for further comparisons
        self._macs: dict[Hashable, str] = {}
        self.changed_nics = _changed_nics(changed)
        self._owners = by_address([*self.changed_nics.values(), *inventory.endpoints])

    def close(self) -> None:
        """Stop the threads of this state."""
        self.cluster.close()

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

    def outcome(self, source: Endpoint, destination: Endpoint, traffic: Traffic) -> ConnectionOutcome:
        """Simulate a connection. A pod that was replaced takes part with its new addresses."""
        source = self.changed_nics.get(source.key, source)
        destination = self.changed_nics.get(destination.key, destination)
        request = self._send(source, destination, traffic)
        if request is None:
            return ConnectionOutcome("")
        if destination.kind == "service":
            return self._service_outcome(source, destination, traffic, request)
        if destination.kind == "address":
            return self._outside_outcome(source, traffic.family, request)
        return ConnectionOutcome(CONNECTED if self._round_trip(source, destination, traffic, request) else "")

    def _outside_outcome(self, source: Endpoint, family: int, request: Simulation) -> ConnectionOutcome:
        outputs = _outputs(request) - {source.lsp}  # a packet that returns is a router's reply
        actions = _actions(request)
        physical = any(port.startswith(("localnet.", "vpc-nat-gw-")) for port in outputs)
        has_unknown_next_hop = not physical and _NEIGHBOR_REQUEST.search(actions)
        if has_unknown_next_hop or not outputs:
            return ConnectionOutcome("")
        hops = _NEXT_HOP.findall(actions)
        text = hops[-1] if hops else ", ".join(sorted(outputs))
        if physical and (address := self.snat_address(source, family)):
            text = f"{text} (SNAT {address})"
        return ConnectionOutcome(text, physical)

    def _round_trip(
        self, source: Endpoint, destination: Endpoint, traffic: Traffic, request: Simulation
    ) -> bool:
        """Return whether the request arrives, and so does its reply."""
        if destination.lsp not in _outputs(request):
            return False
        reply = self._send(destination, source, traffic, after=request, is_reply=True)
        return reply is not None and source.lsp in _outputs(reply)

    def _service_outcome(
        self, source: Endpoint, service: Endpoint, traffic: Traffic, request: Simulation
    ) -> ConnectionOutcome:
        backend_lists = _BACKENDS.findall(_actions(request))
        backends = split_backends(backend_lists[-1]) if backend_lists else []
        return ConnectionOutcome(
            backends_text(
                {backend: self._responds(source, service, traffic, backend) for backend in backends}
            )
        )

    def _responds(self, source: Endpoint, service: Endpoint, traffic: Traffic, backend: str) -> bool:
        request = self._send(source, service, traffic, backend=backend)
        if request is not None and traffic.protocol is not Protocol.UDP and _outputs(request):
            second = self._send(source, service, traffic, backend=backend, after=request)
            if second is None or _outputs(second) != _outputs(request):
                return False
        host, port = split_port(backend)
        pod = next(iter(self._owners.get(host, ())), source)
        if request is None or pod.lsp == source.lsp:  # outside OVN, or a hairpin: no reply can be simulated
            return request is not None and bool(_outputs(request))
        return self._round_trip(source, pod, traffic._replace(port=int(port)), request)

    def _send(
        self,
        sender: Endpoint,
        receiver: Endpoint,
        traffic: Traffic,
        *,
        after: Simulation | None = None,
        is_reply: bool = False,
        backend: str = "",
    ) -> Simulation | None:
        """Simulate the first packet of a connection, or one ``after`` it. Return None if it cannot be sent."""
        mac = self._destination_mac(sender, receiver, traffic.family)
        inport = self.simulator.southbound.ports.get(sender.lsp)
        if not mac or not sender.ip(traffic.family) or not receiver.ip(traffic.family) or inport is None:
            return None
        packet = _packet(sender, receiver, mac, traffic, is_reply=is_reply)
        options = SimulationOptions(lb_dst=backend, tracker=Tracker() if after is None else after.tracker)
        return self.simulator.send(inport.datapath, state_of(packet) | {"inport": inport.tunnel_key}, options)

    def _destination_mac(self, sender: Endpoint, receiver: Endpoint, family: int) -> str:
        """Return the MAC address that the sender puts on the packet; "" if it cannot resolve one."""
        key = (sender.switch, receiver.key, family)
        if key not in self._macs:
            request = TraceRequest(sender.key, receiver.key, family=family)
            try:
                self._macs[key] = choose_mac(self.cluster, request, sender, receiver, receiver.ip(family)).mac
            except (KoError, ValueError):
                self._macs[key] = ""
        return self._macs[key]


def backends_text(responds: Mapping[str, bool]) -> str:
    """Return the text of a ConnectionOutcome, from whether each backend of a Service responds."""
    texts = (backend if responds[backend] else f"{backend} {LOST}" for backend in sorted(responds))
    return ", ".join(texts) if any(responds.values()) else ""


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
