"""One state of the network: the current one, an earlier one, or the one after a change."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import Any, NamedTuple

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.cluster.endpoints import Endpoint, by_address, pod_endpoints
from ko_tui.backend.cluster.inventory import Inventory
from ko_tui.backend.finding import Finding
from ko_tui.backend.reach.endpoint_masks import ICMPV6_ECHO_REPLY, NEXT_HOP_ACTION
from ko_tui.backend.reach.listing import list_objects
from ko_tui.backend.reach.reachability import port_addresses
from ko_tui.backend.source import PODS
from ko_tui.backend.trace.next_hop import choose_mac
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.simulator_cache import use_simulator
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, TCP_SYN, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.output_tree import layout
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.util.regex import regex

GATEWAY_NAT_KINDS = (
    "IptablesFIPRule",
    "IptablesSnatRule",
    "IptablesDnatRule",
)  # the rules of a VpcNatGateway
CONNECTED = "connected"
LOST = "✖"

_TCP_SYN_ACK = 18
_OUTPUT = regex(r'/\* output to "(.*)", type "(.*)" \*/')
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_NEIGHBOR_REQUEST = regex(r"\b(?:arp|nd_ns) \{")

ChangedTables = Mapping[tuple[str, str], Collection[int]]
"""The numbers of the tables with changed flows, by datapath UUID and pipeline."""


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

    ``steps`` are the tables that its packets pass. ``physical`` is whether it leaves through a NIC or NAT gateway.
    """

    text: str
    steps: Sequence[Step] = ()
    physical: bool = False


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
        self.findings: list[Finding] = []
        self.translations = {
            *_gateway_translations(self.cluster, self.findings),
            *_router_translations(databases["nb"]),
        }
        self.simulator = Simulator(databases["sb"])
        use_simulator(self.cluster, self.simulator, databases["sb"])
        self._base = base
        self._macs: dict[Hashable, str] = {}
        self.changed_nics = _changed_nics(changed)
        self._owners = by_address([*self.changed_nics.values(), *inventory.endpoints])
        index = self.simulator.index
        new_flows = index.rows.without(base.simulator.index.rows) if base else None
        self._classes = EquivalenceClasses(index, port_addresses(inventory.endpoints), new_flows)

    def close(self) -> None:
        """Stop the threads of this state."""
        self.cluster.close()

    def equivalence_class(self, endpoint: Endpoint) -> Hashable:
        """Return a value that is equal for endpoints that the flows treat alike."""
        signature = self._classes.signature(endpoint.lsp, strict=True)
        if signature is None:
            return endpoint.key
        return signature, self._base and self._base.equivalence_class(endpoint)

    def snat_address(self, endpoint: Endpoint, family: int) -> str:
        """Return the source address that an endpoint's packets have on a physical network; "" without SNAT."""
        rules = [
            rule
            for rule in self.translations
            if rule.router == endpoint.vpc
            and not rule.ports
            and in_networks(endpoint.ip(family), rule.internal)
        ]
        if not rules:
            return ""
        return max(rules, key=lambda rule: parse_networks(rule.internal)[0].prefixlen).external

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
        self, source: Endpoint, service: Endpoint, traffic: Traffic, request: Simulation
    ) -> ConnectionOutcome:
        """Return which backends of a Service respond. One is simulated for all that the flows treat alike."""
        backend_lists = _BACKENDS.findall(_actions(request))
        if not backend_lists:
            return ConnectionOutcome("", request.steps)
        outcomes: dict[Hashable, ConnectionOutcome] = {}
        texts = []
        for backend in sorted(backend_lists[-1].split(",")):
            host, port = split_port(backend)
            pod = next(iter(self._owners.get(host, ())), Endpoint("address", host))
            key = pod.key if pod.lsp == source.lsp else (self.equivalence_class(pod), port)
            if key not in outcomes:
                outcomes[key] = self._backend_outcome(source, service, traffic, backend, pod)
            texts.append(backend if outcomes[key].text else f"{backend} {LOST}")
        any_responds = any(outcome.text for outcome in outcomes.values())
        steps = [step for outcome in outcomes.values() for step in outcome.steps]
        return ConnectionOutcome(", ".join(texts) if any_responds else "", steps)

    def _backend_outcome(
        self, source: Endpoint, service: Endpoint, traffic: Traffic, backend: str, pod: Endpoint
    ) -> ConnectionOutcome:
        request = self._send(source, service, traffic, backend=backend)
        if request is None:
            return ConnectionOutcome("")
        if not pod.lsp or pod.lsp == source.lsp:  # outside OVN, or a hairpin: no reply can be simulated
            return ConnectionOutcome(" ".join(_outputs(request)), request.steps)
        return self._round_trip(source, pod, traffic._replace(port=int(split_port(backend)[1])), request)

    def matches_same_flows(self, other: NetworkState, steps: Sequence[Step], changed: ChangedTables) -> bool:
        """Return whether a packet with these steps matches the same flows in the other state.

        An empty table is not a step, so each step also covers the tables since the previous one.
        """
        last_tables: dict[tuple[str, str], int] = {}
        for step in steps:
            pipeline = (step.datapath.uuid, step.pipeline)
            previous = last_tables.get(pipeline, -1)
            if previous >= step.table:  # the packet has entered the pipeline again
                previous = -1
            last_tables[pipeline] = step.table
            for table in changed.get(pipeline, ()):
                if previous < table <= step.table and not self._matches_same_flow(other, step, table):
                    return False
        return True

    def _matches_same_flow(self, other: NetworkState, step: Step, table: int) -> bool:
        other_datapath = other.simulator.southbound.datapaths.get(step.datapath.uuid)
        if other_datapath is None:
            return False
        flow = self.simulator.index.stage(step.datapath, step.pipeline, table).lookup(step.state)
        other_flow = other.simulator.index.stage(other_datapath, step.pipeline, table).lookup(step.state)
        if flow is None or other_flow is None:
            return flow is other_flow
        return (flow.match, flow.actions_text) == (other_flow.match, other_flow.actions_text)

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
    echo_reply = 0 if traffic.family == 4 else ICMPV6_ECHO_REPLY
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
        tcp_flags=_TCP_SYN_ACK if is_reply else TCP_SYN,
        icmp_type=echo_reply if is_reply else None,
    )


def _outputs(simulation: Simulation) -> set[str]:
    """Return the ports through which a packet leaves, except the patch ports between switches and routers."""
    outputs = (_OUTPUT.fullmatch(node) for _, node in layout(simulation.root) if isinstance(node, str))
    return {output[1] for output in outputs if output is not None and output[2] != "patch"}


def _actions(simulation: Simulation) -> str:
    return " ".join(step.flow.actions_text for step in simulation.steps if step.flow is not None)


def _gateway_translations(cluster: Cluster, findings: list[Finding]) -> Iterator[NatTranslation]:
    gateways = list_objects(cluster, "VpcNatGateway", findings)
    if not gateways:
        return
    vpcs = {gateway.name: str(gateway.spec.get("vpc")) for gateway in gateways}
    for kind in GATEWAY_NAT_KINDS:
        for rule in list_objects(cluster, kind, findings) or ():
            vpc = vpcs.get(rule.status.get("natGwDp", ""))
            if vpc and rule.status.get("ready"):
                internal = next(iter(rule.values("internalIp internalCIDR")), "")
                ports = " ".join(rule.values("protocol externalPort internalPort"))
                yield NatTranslation(str(rule.status.get("v4ip")), internal, vpc, ports)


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
