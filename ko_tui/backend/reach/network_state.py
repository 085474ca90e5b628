"""One state of the network."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import Any, NamedTuple

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.inventory import Inventory
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.lookup import list_or_empty
from ko_tui.backend.trace.next_hop import choose_mac
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.simulator_cache import use_simulator
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, TCP_SYN, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.equivalence import Likeness
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.options import Options
from ko_tui.ovn.simulate.packet_state import Tracker, laid_out
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.util.regex import regex

GATEWAY_RULES = ("IptablesFIPRule", "IptablesSnatRule", "IptablesDnatRule")


TCP_SYN_ACK = 18
_OUTPUT = regex(r'/\* output to "(.*)", type "(.*)" \*/')
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_NEXT_HOP = regex(r"\b(?:xx)?reg0 = ([0-9a-fA-F.:]+);")
_RESOLVES = regex(r"\b(?:arp|nd_ns) \{")
CONNECTED = "connected"
LOST = "✖"  # behind an endpoint of a Service that does not respond, where others do
Tables = Mapping[tuple[str, str], Collection[int]]  # (datapath, pipeline) -> tables


class Traffic(NamedTuple):
    """What a connection is for: ``port`` is 0 for ICMP."""

    family: int
    protocol: Protocol
    port: int = 0


class ConnectionOutcome(NamedTuple):
    """What becomes of a connection, "" for none; the tables visited; whether it leaves by a NIC or NAT gateway."""

    text: str
    steps: Sequence[Step] = ()
    physical: bool = False


class NetworkState:
    """Tells for both databases of one state whether a connection works. The flows of ``base`` are not read again."""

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
        if not any(kind.plural in ("pods", "services") for kind, _ in changed):
            self.cluster.cache.get("inventory", lambda: inventory)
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

    def outcome(self, source: Endpoint, destination: Endpoint, service: Traffic) -> ConnectionOutcome:
        """Return what becomes of a connection.

        To a pod, VM or node CONNECTED; to a Service the endpoints that it is balanced to, with LOST behind some that do
        not respond; to an address outside the next hop by which it leaves; "" when there is none.
        """
        request = self._send(source, destination, service, None)
        if request is None:
            return ConnectionOutcome("")
        steps = request.steps
        if destination.kind == "service":
            backends = _BACKENDS.findall(_actions(request))
            return (
                self._balanced(source, destination, service, sorted(backends[-1].split(",")))
                if backends
                else ConnectionOutcome("", steps)
            )
        outputs = _outputs(request) - {source.lsp}  # what returns is the reply of a router
        if destination.kind == "address":
            hops = _NEXT_HOP.findall(_actions(request))
            way = hops[-1] if hops else ", ".join(sorted(outputs))
            physical = any(port.startswith(("localnet.", "vpc-nat-gw-")) for port in outputs)
            if not physical and _RESOLVES.search(_actions(request)):
                return ConnectionOutcome("", steps)  # no port has the next hop
            own = self.external(source, service.family) if physical else ""
            return ConnectionOutcome(
                (f"{way} (SNAT {own})" if own else way) if outputs else "", steps, physical
            )
        return self._answered(source, destination, service, request)

    def external(self, end: Endpoint, family: int) -> str:
        """Return the address that its router gives an endpoint on a physical network, "" for none."""
        rules = (r for r in self.translations if r[2:] == (end.vpc, "") and in_networks(end.ip(family), r[1]))
        return max(rules, key=lambda rule: parse_networks(rule[1])[0].prefixlen, default=("",))[0]

    def _answered(
        self, source: Endpoint, destination: Endpoint, service: Traffic, request: Simulation
    ) -> ConnectionOutcome:
        """Return whether a packet arrives, and its reply."""
        if destination.lsp not in _outputs(request):
            return ConnectionOutcome("", request.steps)
        reply = self._send(destination, source, service, request.tracker)
        if reply is None:
            return ConnectionOutcome("")
        return ConnectionOutcome(
            CONNECTED if source.lsp in _outputs(reply) else "", [*request.steps, *reply.steps]
        )

    def _balanced(
        self, source: Endpoint, destination: Endpoint, service: Traffic, backends: Sequence[str]
    ) -> ConnectionOutcome:
        """Return which endpoints of a Service respond. Of those that the flows treat alike, one is tried for all."""
        responds: dict[Hashable, bool] = {}
        texts = list[str]()
        steps = list[Step]()
        for backend in backends:
            host, port = split_port(backend)
            end = next(iter(self._owners.get(host, ())), Endpoint("address", host))
            kind = end.key if end.lsp == source.lsp else (self.kind(end), port)
            if kind not in responds:
                tried = ConnectionOutcome("")
                if request := self._send(source, destination, service, None, backend):
                    tried = ConnectionOutcome(" ".join(_outputs(request)), request.steps)
                    if end.lsp and end.lsp != source.lsp:
                        tried = self._answered(source, end, service._replace(port=int(port)), request)
                responds[kind] = bool(tried.text)
                steps += tried.steps
            texts.append(backend if responds[kind] else f"{backend} {LOST}")
        return ConnectionOutcome(", ".join(texts) if any(responds.values()) else "", steps)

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
        service: Traffic,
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


def _translations(cluster: Cluster, northbound: Database) -> Iterator[tuple[str, str, str, str]]:
    """Yield what routers and NAT gateways translate: external and internal address, router, and ports if any."""
    vpcs = {one.name: str(one.spec.get("vpc")) for one in list_or_empty(cluster, KINDS["VpcNatGateway"])}
    for rule in (one for kind in GATEWAY_RULES if vpcs for one in list_or_empty(cluster, KINDS[kind])):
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
