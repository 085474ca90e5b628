"""Connections between the hosts of a cluster, and what becomes of them in a southbound database.

Hosts and Services come from the Kubernetes objects, never from OVN. A probe is a request and its reply, traced by the
simulator with connection tracking. A host accepts only packets for its own MAC and IP address. Nothing here uses the
comparison or a diagnosis.
"""

import ipaddress
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NODES, PODS, SERVICES
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.simulate.conntrack import Tracker, connection_key
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.options import ASSUMED_MAC, SimulationOptions
from ko_tui.ovn.simulate.packet_state import State, apply_late_source
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from tests.support.drift.cluster import INTERNET, OUTSIDE

_ALLOCATED = ".kubernetes.io/allocated"
_PORTS = (("tcp", 80), ("tcp", 5432), ("udp", 53))
_BROADCAST = "ff:ff:ff:ff:ff:ff"
_DHCP = {4: ("0.0.0.0", "255.255.255.255", 68, 67), 6: ("fe80::1", "ff02::1:2", 546, 547)}


class Host(NamedTuple):
    """One address of a pod, a node or the external gateway. ``name`` is that of its object."""

    kind: str
    name: str
    port: str
    mac: str
    address: str
    network: str
    gateway: str

    @property
    def family(self) -> int:
        return 6 if ":" in self.address else 4


class Probe(NamedTuple):
    source: Host
    address: str
    protocol: str  # tcp, udp or dhcp
    port: int

    def __str__(self) -> str:
        return f"{self.source.name} {self.address} {self.protocol} {self.port}"


@dataclass
class Outcome:
    """``replies`` has a text for each server that gets the request and whose reply arrives."""

    replies: set[str] = field(default_factory=set)
    steps: list[Step] = field(default_factory=list)


def read_hosts(cluster: Cluster) -> list[Host]:
    """Return the addresses of all pods and nodes, and of the external gateway."""
    hosts = [Host("", "outside", "localnet.external", ASSUMED_MAC, OUTSIDE, f"{OUTSIDE}/24", OUTSIDE)]
    for node in cluster.source.list(NODES).items:
        hosts += _hosts_of(node, "Node", f"node-{node.name}")
    for pod in cluster.source.list(PODS).items:
        hosts += _hosts_of(pod, "Pod", f"{pod.name}.{pod.namespace}")
    return hosts


def _hosts_of(item: KubeObject, kind: str, port: str) -> Iterator[Host]:
    notes = item.metadata.annotations
    for provider in (key.removesuffix(_ALLOCATED) for key in notes if key.endswith(_ALLOCATED)):
        mac, *lists = (
            notes[f"{provider}.kubernetes.io/{key}"]
            for key in ("mac_address", "ip_address", "cidr", "gateway")
        )
        for values in zip(*(text.split(",") for text in lists), strict=True):
            yield Host(kind, item.key, port if provider == "ovn" else f"{port}.{provider}", mac, *values)


def candidates(cluster: Cluster, hosts: Sequence[Host]) -> Iterator[Probe]:
    """Yield the connections from each host to the others, to Services, to external addresses and for DHCP."""
    targets = [(address, "tcp", 80) for address in (INTERNET, "2001:db8::7")]
    targets += [(host.address, *port) for host in hosts for port in _PORTS]
    for service in cluster.source.list(SERVICES).items:
        rule_address = service.metadata.annotations.get("ovn.kubernetes.io/switch_lb_vip")
        for address in {rule_address, *service.spec.get("clusterIPs", ())} - {None, "None"}:
            targets += [(address, port["protocol"].lower(), port["port"]) for port in service.spec["ports"]]
    for eip in cluster.source.list(OvnEip.resource).items:
        targets += [(eip.status["v4Ip"], "tcp", port) for port in (80, 8080)]
    for host in hosts:
        yield Probe(host, _DHCP[host.family][1], "dhcp", 0)
        for address, protocol, port in targets:
            if address != host.address and (":" in address) == (host.family == 6):
                yield Probe(host, address, protocol, port)


def covering(outcomes: Iterable[tuple[Probe, Outcome]]) -> dict[Probe, Outcome]:
    """Return probes that together hit each flow, and each flow with a set from each source and to each destination."""
    seen: set[Hashable] = set()
    chosen = {}
    for probe, outcome in outcomes:
        works = bool(outcome.replies)
        features: set[Hashable] = {(probe.source, works), (probe.address, probe.port, works)}
        for step in outcome.steps:
            if step.flow is not None:
                hit = (step.datapath.name, step.flow.uuid, works)
                features.add(hit)
                if "$" in step.flow.match or "@" in step.flow.match:
                    features |= {(hit, probe.source, probe.port), (hit, probe.address, probe.port)}
        if not features <= seen:
            seen |= features
            chosen[probe] = outcome
    return chosen


class Network:
    """The hosts, attached to the flows of one southbound database."""

    def __init__(self, southbound: Database, hosts: Sequence[Host]) -> None:
        self.simulator = Simulator(southbound)
        self._ports = self.simulator.southbound.ports
        self._hosts = {(host.port, host.family): host for host in hosts}
        self._real_macs = {host.address: host.mac for host in hosts}
        self._tags: dict[str, object] = {}
        self._arp: dict[tuple[str, str], str] = {}
        bindings = {row["logical_port"]: row for row in southbound.table("Port_Binding").rows()}
        for name, row in bindings.items():
            self._tags[name] = row["tag"]
            peer = bindings.get(row["options"].get("peer"), row) if row["mac"] == ("router",) else row
            for entry in (*many(peer["mac"]), *many(peer["nat_addresses"])):
                mac, *addresses = entry.split()
                self._arp |= {(row["datapath"], text.partition("/")[0]): mac for text in addresses}

    def outcome(self, probe: Probe) -> Outcome:
        """Trace a connection, once for each backend of a load balancer."""
        outcome = Outcome()
        if probe.protocol == "dhcp":
            self._ask_for_address(probe.source, outcome)
            return outcome
        pick, count = 0, 1
        while pick < count:
            count = self._connect(probe, pick, outcome)
            pick += 1
        return outcome

    def _ask_for_address(self, host: Host, outcome: Outcome) -> None:
        source, address, *ports = _DHCP[host.family]
        fields = _fields(source, address, "udp", *ports)
        self._send(host.port, host.mac, _BROADCAST, fields, Tracker(), outcome)
        actions = (step.flow.actions_text for step in outcome.steps if step.flow)
        outcome.replies |= {text for text in actions if "put_dhcp" in text}

    def _connect(self, probe: Probe, pick: int, outcome: Outcome) -> int:
        """Trace a request and its reply. Return the number of paths that the request can take."""
        client = probe.source
        fields = _fields(client.address, probe.address, probe.protocol, 40000, probe.port, flags=2)
        hop = self._next_hop(client, probe.address)
        request = self._send(client.port, client.mac, hop, fields, Tracker(), outcome, pick)
        if request is None:
            return 0
        for port, packet in self._arrivals(request):
            key = connection_key(packet)
            source, address = (_address(number, client.family) for number in (key.source, key.destination))
            fields = _fields(address, source, probe.protocol, key.destination_port, key.source_port, flags=18)
            server = self._hosts.get((port, client.family))
            macs = (_mac(packet["eth.dst"]), _mac(packet["eth.src"]))
            if server and server.kind:
                macs = (server.mac, self._next_hop(server, source))
            reply = self._send(port, *macs, fields, request.tracker, outcome)
            if reply and any(_is_reply(probe, *arrival) for arrival in self._arrivals(reply)):
                outcome.replies.add(f"{port} {self._tags[port]} {source} {address} {key.destination_port}")
        return max(request.alternatives, default=1)

    def _next_hop(self, host: Host, address: str) -> str:
        """Return the MAC address that a host learns for its next hop: from OVN, or else from that host."""
        is_near = ipaddress.ip_address(address) in ipaddress.ip_network(host.network, strict=False)
        hop = address if is_near else host.gateway
        if not host.kind:
            return self._ask_arp(host, hop)
        port = self._ports.get(host.port)
        return self._arp.get((port.datapath.uuid if port else "", hop)) or self._real_macs.get(
            hop, ASSUMED_MAC
        )

    def _ask_arp(self, host: Host, address: str) -> str:
        """Return the MAC address in the reply to an ARP request. Only flows have those of NAT rules."""
        fields = f"arp.op == 1 && arp.sha == {host.mac} && arp.spa == {host.address} && arp.tpa == {address}"
        outcome = Outcome()
        self._send(host.port, host.mac, _BROADCAST, fields, Tracker(), outcome)
        senders = (step.state["eth.src"] for step in outcome.steps if step.datapath.kind == "router")
        return next((mac for mac in map(_mac, senders) if mac != host.mac), ASSUMED_MAC)

    def _send(
        self,
        port: str,
        mac: str,
        hop: str,
        fields: str,
        tracker: Tracker | None,
        outcome: Outcome,
        pick: int = 0,
    ) -> Simulation | None:
        if port not in self._ports:
            return None
        options = SimulationOptions(tracker=tracker, picks=(pick,) * 8, next_hop_replies=True)
        microflow = f'inport == "{port}" && eth.src == {mac} && eth.dst == {hop} && {fields}'
        simulation = self.simulator.run(None, microflow, options)
        assert not simulation.failed, simulation.message
        outcome.steps += simulation.steps
        return simulation

    def _arrivals(self, simulation: Simulation) -> Iterator[tuple[str, State]]:
        """Yield the packets that a host or the physical network accepts, with their ports."""
        for step in simulation.steps:
            port = step.datapath.ports.get(step.state["outport"] & 0xFFFF)
            if step.pipeline == "egress" and step.flow and step.flow.actions_text == "output;" and port:
                packet = dict(step.state)
                apply_late_source(packet)
                is_external = port.type == "localnet" and _mac(packet["eth.dst"]) == ASSUMED_MAC
                if is_external or (port.chassis and self._accepts(port.name, packet)):
                    yield port.name, packet

    def _accepts(self, port: str, packet: State) -> bool:
        family = 4 if packet["eth.type"] == 0x800 else 6
        host = self._hosts.get((port, family))
        if host is None or host.mac != _mac(packet["eth.dst"]):
            return False
        return host.kind == "Node" or host.address == _address(connection_key(packet).destination, family)


def _is_reply(probe: Probe, port: str, packet: State) -> bool:
    key = connection_key(packet)
    sender = (_address(key.source, probe.source.family), key.source_port)
    return port == probe.source.port and sender == (probe.address, probe.port) and not packet["tcp_flags"] & 4


def _fields(source: str, address: str, protocol: str, source_port: int, port: int, flags: int = 0) -> str:
    ip = "ip6" if ":" in address else "ip4"
    fields = (
        f"ip.ttl == 64 && {ip}.src == {source} && {ip}.dst == {address} && {protocol}.src == {source_port}"
    )
    return f"{fields} && {protocol}.dst == {port}" + (
        f" && tcp.flags == {flags}" if protocol == "tcp" else ""
    )


def _address(number: int, family: int) -> str:
    return str(ipaddress.IPv6Address(number) if family == 6 else ipaddress.IPv4Address(number & 0xFFFFFFFF))


def _mac(number: int) -> str:
    return number.to_bytes(6).hex(":")
