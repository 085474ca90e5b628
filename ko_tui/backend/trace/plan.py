"""Resolve a request to a packet and the commands that trace it, with a reason for each choice."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.cluster.lookup import (
    NotTraceable,
    find_destination,
    find_endpoint,
    find_source,
    list_or_empty,
    pods_of,
    service_ports,
)
from ko_tui.backend.cluster.node_state import prefetch_node_state, unresponsive_controllers
from ko_tui.backend.cluster.pods import node_is_ready
from ko_tui.backend.cluster.port_bindings import PortBindings, port_bindings
from ko_tui.backend.cluster.services import backend_nodes
from ko_tui.backend.diagnosis.facts import NoFacts
from ko_tui.backend.diagnosis.nat_gateway import find_dnat_object, read_nat_rules
from ko_tui.backend.diagnosis.rules import endpoints_decide
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ENDPOINT_SLICES, NODES, PODS, SERVICES, kube_ovn
from ko_tui.backend.trace.model import FieldReason, TracePlan
from ko_tui.backend.trace.next_hop import ChosenMac, NoDestinationMac, choose_mac
from ko_tui.backend.trace.request import TraceRequest, check_request
from ko_tui.catalog import text_for
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.output.nat_rules import NatPacket, translating_rule
from ko_tui.ovn.output.trace_model import Trace, Verdict
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import (
    DEFAULT_SOURCE_PORT,
    IP_PROTOCOLS,
    PORT_PROTOCOLS,
    Packet,
    Protocol,
    is_address,
    link_local,
    split_port,
    with_port,
)

NEW_CONNECTION = ("new",) * 4  # every pass through conntrack finds a new connection, as kubectl-ko assumes
UNKNOWN_MAC = "00:00:00:00:00:00"  # the MAC address of a receiver that cannot be found
_CLIENT_OF = {67: 68, 547: 546}  # the DHCP server's UDP port -> the client's
_ALL_SERVERS = {"255.255.255.255": 67, "ff02::1:2": 547}


def dhcp_client(
    request: TraceRequest, source: Endpoint, destination: Endpoint
) -> tuple[int, str | None] | None:
    """Return the source port and address of a request to a DHCP server (RFC 2131 4.1, RFC 8415 7.2).

    The address is None for the sender's own. Returns None for every other packet.
    """
    if request.protocol is not Protocol.UDP or request.dst_port not in _CLIENT_OF:
        return None
    port = _CLIENT_OF[request.dst_port]
    if not any(_ALL_SERVERS.get(ip) == request.dst_port for ip in destination.ips):
        return port, None  # a renewal, to the server that gave the address
    if request.dst_port == 67:
        return port, "0.0.0.0"
    mac = int((request.src_mac or source.mac).replace(":", ""), 16)
    return port, str(ipaddress.IPv6Address(link_local(mac)))


def make_plan(cluster: Cluster, request: TraceRequest) -> TracePlan:
    """Return the plan for a request. Raises UsageError and ClusterError kinds; both ends are looked up in parallel."""
    request = check_request(request)
    if cluster.live:
        cluster.pool.submit(port_bindings, cluster)  # finds the leader too, while both ends are looked up
    destination = cluster.pool.submit(find_destination, cluster, request.destination, request.namespace)
    source = find_source(cluster, request.source, request.namespace)
    if cluster.read_ahead:  # a trace follows
        cluster.pool.submit(prefetch_nodes, cluster, source, destination.result())
    return plan_between(cluster, request, source, destination.result())


def prefetch_nodes(cluster: Cluster, source: Endpoint, destination: Endpoint) -> None:
    """Ask the nodes of both ends at once, and those of all endpoints of a Service where these will be traced."""
    nodes = {source.node, destination.node} - {""}
    for node in nodes:
        cluster.pool.submit(unresponsive_controllers, cluster, (node,))
    if (ahead := cluster.read_ahead) and destination.kind == "service":
        cluster.pool.submit(lambda: ahead.result() and pods_of(cluster, destination.namespace))  # to simulate
        nodes |= backend_nodes(cluster, destination)
    prefetch_node_state(cluster, nodes)


def plan_between(
    cluster: Cluster, request: TraceRequest, source: Endpoint, destination: Endpoint
) -> TracePlan:
    """Return the plan for a checked request between known endpoints. Raises as ``make_plan`` does."""
    if not destination.ips:
        why = destination.traceable or tr("It has no address.")
        raise NotTraceable(
            tr("{key}: {why}", key=destination.key, why=why), tr("Choose a destination that has an address.")
        )
    if request.any_protocol and destination.kind == "service":  # it does not reply to ping
        first = next((port.protocol for port in service_ports(destination)), request.protocol)
        request = replace(request, protocol=first, any_protocol=False)
    if is_address(request.destination) and destination.vpc not in ("", source.vpc):
        # Another VPC may use the same addresses.
        destination = find_endpoint(cluster, request.destination, "")
    return _Planner(cluster, request, source.nic_to(destination.ips), destination).plan()


class _Planner:
    """Chooses the fields of a packet between known endpoints, and notes the reason for each."""

    def __init__(
        self, cluster: Cluster, request: TraceRequest, source: Endpoint, destination: Endpoint
    ) -> None:
        self.cluster = cluster
        self.request = request
        self.source = source
        self.destination = destination
        self.reasons: list[FieldReason] = []
        self.warnings: list[str] = []

    def because(self, field: str, value: object, why: str, /, **values: object) -> None:
        """Note why a field has its value."""
        self.reasons.append(FieldReason(field, str(value), text_for(why, **values)))

    def warn(self, key: str, **values: object) -> None:
        self.warnings.append(text_for(key, **values))

    def plan(self) -> TracePlan:
        if self.source.kind == "address":
            self._enter()
        request = self.request
        source = self.source
        destination = self.destination
        client_port, client_ip = dhcp_client(request, source, destination) or (0, None)
        src_ip, dst_ip = self._addresses(self._family(), client_ip)
        if client_port and not request.src_port:
            self.because(N_("src port"), client_port, "tracing.dhcp_client_sends_from")
        port = self._destination_port()
        unknown: NoDestinationMac | None = None
        try:
            chosen = choose_mac(self.cluster, request, source, destination, dst_ip)
        except NoDestinationMac as error:
            unknown = error
            chosen = ChosenMac(UNKNOWN_MAC, error.what)
        self.reasons.append(FieldReason(N_("dst MAC"), chosen.mac, chosen.why))
        self.reasons.insert(0, FieldReason(N_("inport"), source.lsp, _about_port(source, request)))
        if request.src_mac and request.src_mac != source.mac:
            self.warn("note.source_mac", mac=request.src_mac, end=source.key, own=source.mac)
        backend = self._backend(dst_ip, port) if request.backend and self._is_balanced(port) else ""
        if request.backend and not backend and destination.kind != "service":
            self.warn("note.backend_unused", end=destination.key)
        has_port = request.protocol in PORT_PROTOCOLS
        # Of an echo reply (RFC 792, RFC 4443).
        replies = request.protocol is Protocol.ICMP and "rpl" in "".join(request.ct[:1])
        packet = Packet(
            inport=source.lsp,
            datapath=source.switch,
            eth_src=request.src_mac or source.mac,
            eth_dst=chosen.mac,
            protocol=request.protocol,
            ip_src=src_ip,
            ip_dst=dst_ip,
            src_port=(request.src_port or client_port or DEFAULT_SOURCE_PORT) if has_port else 0,
            dst_port=port,
            ttl=request.ttl,
            tcp_flags=request.tcp_flags,
            icmp_type=(129 if ":" in dst_ip else 0) if replies else None,
            ct=request.ct or NEW_CONNECTION,
        )
        if not request.ct and request.protocol in IP_PROTOCOLS:
            self.because(N_("conntrack"), "new", "tracing.first_packet_of_connection")
        plan = TracePlan(
            request=request,
            packet=packet,
            source=source,
            destination=destination,
            reasons=tuple(self.reasons),
            warnings=tuple(self.warnings),
            commands=chosen.commands,
            lb_dst=backend,
        )
        if unknown is not None and not _endpoints_decide(self.cluster, plan):
            raise unknown
        return plan

    def _enter(self) -> None:
        """Begin where packets from an address outside enter OVN."""
        request = self.request
        entrance = _Outside(self.cluster, request, self.source, self.destination).entrance()
        self.source = entrance.source
        self.destination = find_endpoint(self.cluster, entrance.address, request.namespace)
        taken = request.backend in (entrance.address, f"{entrance.address}:{entrance.port}")
        self.request = replace(
            request,
            dst_mac=request.dst_mac or entrance.mac,
            dst_port=entrance.port or request.dst_port,
            backend="" if taken else request.backend,
        )
        self.reasons.append(FieldReason(N_("way in"), self.source.lsp, entrance.why))

    def _family(self) -> int:
        request = self.request
        source = self.source
        destination = self.destination
        if request.protocol in (Protocol.ARP_REQUEST, Protocol.ARP_REPLY):
            return 4
        if request.protocol is Protocol.ND_NS:
            return 6
        if request.family or destination.kind == "address":
            return request.family or ipaddress.ip_address(destination.ips[0]).version
        both = [family for family in (4, 6) if source.ip(family) and destination.ip(family)]
        if not both:
            raise UsageError(
                tr(
                    "The sender has no address of the IP family of {key} ({ips}).",
                    key=destination.key,
                    ips=", ".join(destination.ips) or tr("no address"),
                ),
                tr("Choose endpoints of one family."),
            )
        if len(both) == 2:
            self.because(N_("IP family"), "IPv4", "tracing.both_ipv4_and_ipv6")
        return both[0]

    def _addresses(self, family: int, unconfigured: str | None) -> tuple[str, str]:
        """Return source and destination; ``unconfigured`` is the source of a DHCP client without an address."""
        request = self.request
        source = self.source
        destination = self.destination
        src_ip = request.src_ip or unconfigured or source.ip(family)
        dst_ip = destination.ip(family)
        if source.kind == "node" and not request.src_ip and request.protocol is Protocol.ARP_REQUEST:
            # A node asks with its address in the join subnet.
            src_ip = next((ip for ip in source.ips if in_networks(ip, source.cidr)), src_ip)
        for name, endpoint, ip in (("source", source, src_ip), ("destination", destination, dst_ip)):
            if not ip:
                raise UsageError(
                    tr("The {name} has no IPv{family} address.", name=name, family=family),
                    tr("{key} has: {ips}.", key=endpoint.key, ips=", ".join(endpoint.ips) or tr("none")),
                )
        try:
            version = ipaddress.ip_address(src_ip).version
        except ValueError:
            raise UsageError(
                tr("The source address {src_ip!r} is not an IP address.", src_ip=src_ip)
            ) from None
        if version != family:
            what = tr("The source address {src_ip} is not IPv{family}.")
            raise UsageError(what, src_ip=src_ip, family=family)
        if request.src_ip and src_ip not in (*source.ips, unconfigured):
            own = text_for("join.list").join(source.ips)
            key = "note.forwarded" if source.kind == "node" else "note.source_ip"
            self.warn(key, ip=src_ip, end=source.key, own=own)
        if request.src_ip:
            self.because(N_("src IP"), src_ip, "tracing.set_by_request")
        elif unconfigured:
            self.because(N_("src IP"), src_ip, "tracing.dhcp_discover_sent_from")
        else:
            self.because(N_("src IP"), src_ip, "tracing.address_of", key=source.key)
        self.because(N_("dst IP"), dst_ip, "tracing.address_of", key=destination.key)
        return src_ip, dst_ip

    def _is_balanced(self, number: int) -> bool:
        """Return whether a load balancer may take the packet: a Service's own port, or an address of unknown owner."""
        protocol = self.request.protocol
        end = self.destination
        served = any((port.number, port.protocol) == (number, protocol) for port in service_ports(end))
        return protocol in PORT_PROTOCOLS and (end.kind == "address" or (end.kind == "service" and served))

    def _backend(self, address: str, port: int) -> str:
        """Return the requested endpoint, a pod or an address, with its port, which ovn-trace would leave as it is."""
        host, given = split_port(self.request.backend)
        if not is_address(host):
            namespace = self.destination.namespace or self.request.namespace
            host = find_endpoint(self.cluster, host, namespace).ip(6 if ":" in address else 4)
        balancers = self.cluster.rows("sb", "Load_Balancer", ("protocol", "vips")).value if not given else ()
        for row in balancers:
            if next(iter(many(row["protocol"])), "tcp") == self.request.protocol:
                endpoints = str(row["vips"].get(with_port(address, port), "")).split(",")
                if known := next((one for one in endpoints if split_port(one)[0] == host), ""):
                    return known
        return with_port(host, given)

    def _destination_port(self) -> int:
        request = self.request
        key = self.destination.key
        listed = ", ".join(self.destination.ports)
        if request.protocol not in PORT_PROTOCOLS:
            return 0
        if request.dst_port:
            if self.destination.kind == "service" and not self._is_balanced(request.dst_port):
                why = "tracing.not_serve"
                listed = listed or tr("no ports")
                self.because(N_("dst port"), request.dst_port, why, key=key, ports=listed)
            return request.dst_port
        name = request.port_name
        for port in service_ports(self.destination):
            if name and port.name == name:
                self.because(N_("dst port"), port.number, "tracing.names", key=key, port_name=name)
                return port.number
            if not name and port.protocol is request.protocol:
                why = "tracing.no_port_named_serves"
                self.because(N_("dst port"), port.number, why, key=key)
                return port.number
        raise UsageError(
            tr("{key} has no port named {port_name!r}.") if name else tr("{key} serves no {protocol} port."),
            tr("Its ports: {ports}."),
            key=key,
            port_name=name,
            protocol=request.protocol,
            ports=listed or tr("none"),
        )


def _endpoints_decide(cluster: Cluster, plan: TracePlan) -> bool:
    no_flows = ExplainedTrace(Trace(""), Verdict.UNKNOWN, "")
    return endpoints_decide(plan.traced(no_flows), NoFacts(cluster))


def _about_port(source: Endpoint, request: TraceRequest) -> str:
    if source.kind == "node" and not request.source.startswith("node//"):
        return tr(
            "{source} uses its node's network: the packet starts at node {name}.",
            source=request.source,
            name=source.name,
        )
    if source.kind == "vm":
        return tr("A KubeVirt VM: its port is named after the VM {vm}, not after the pod.", vm=source.vm)
    if source.kind == "attachment":
        return tr("The NIC of the network attachment {provider}.", provider=source.provider)
    return tr("The logical port of {key}.", key=source.key)


# -- The engine: ovn-trace in the pod that leads, or the simulator here --


# -- Where a packet from outside of the cluster enters OVN: through the physical network, a NAT gateway or a node --

STRANGER = "0a:00:00:00:00:01"  # the MAC address of a sender that OVN does not know


class Entrance(Struct, frozen=True):
    """``source`` with the port by which the packets enter, and ``address`` and ``port`` to which they go there.

    ``mac`` is "" where it is found as for any sender; ``why`` is a sentence.
    """

    source: Endpoint
    address: str
    why: str
    mac: str = ""
    port: int = 0


class _Outside(Struct, frozen=True):
    """Looks for the way by which packets from an address outside enter on their way to a destination."""

    cluster: Cluster
    request: TraceRequest
    source: Endpoint
    destination: Endpoint

    def entrance(self) -> Entrance:
        """Return the first way. Raises NotTraceable when there is none."""
        wanted = {ip for ip in self.destination.ips if (":" in ip) == (":" in self.source.ips[0])}
        ports = port_bindings(self.cluster)
        port = self.request.dst_port
        key = self.destination.key
        ways = chain(
            self._by_physical_network(ports, wanted),
            self._by_router(ports, wanted),
            self._by_gateway_pod(wanted),
            self._by_node(wanted),
        )
        if (found := next(ways, None)) is not None:
            return found
        nodes = (node_endpoint(node) for node in self.cluster.source.list(NODES).items)
        if port and any(wanted & {*node.ips} for node in nodes):
            what = tr("No Service has NodePort {port} for {protocol} with a ready endpoint.")
            step = tr("List the ports: kubectl get services -A")
        elif self.destination.kind == "address":
            what = tr("{key} is not an external address of this cluster.")
            step = tr(
                "Name an EIP, the address of a LoadBalancer, a pod, or a Service as svc/NAMESPACE/NAME."
            )
        else:
            what = tr("{key} cannot be reached from outside: it has no external address.")
            step = tr("Give it an EIP, or a Service of type LoadBalancer or NodePort.")
        raise NotTraceable(what, step, key=key, port=port, protocol=str(self.request.protocol).upper())

    def _by_physical_network(self, ports: PortBindings, wanted: set[str]) -> Iterator[Entrance]:
        """Yield the ways to ports of underlay subnets."""
        for port in ports.ports.values():
            if (way_in := ports.localnet_of(port.name)) and port.mac and not port.peer:
                inside = replace(self.source, lsp=way_in, mac=STRANGER)
                for address in wanted & set(port.addresses):
                    why = tr("{port} is on the physical network.", port=port.name)
                    yield Entrance(inside, address, why, port.mac)

    def _by_router(self, ports: PortBindings, wanted: set[str]) -> Iterator[Entrance]:
        """Yield the ways to addresses that a router with an external port translates, or balances the load of."""
        nats = self._rows("NAT", "type", "external_ip", "logical_ip", "external_mac")
        router_ports = self._rows("Logical_Router_Port", "name", "mac")
        for router in self._rows("Logical_Router", "name", "ports", "nat", "load_balancer").values():
            gates = []  # the port to the physical network, and the router's MAC address there
            for row in (router_ports[key] for key in map(str, many(router["ports"])) if key in router_ports):
                if way_in := ports.localnet_of(str(row["name"])):
                    gates.append((replace(self.source, lsp=way_in, mac=STRANGER), str(row["mac"])))
            for row in (nats[key] for key in map(str, many(router["nat"])) if gates and key in nats):
                external = str(row["external_ip"])
                internal = str(row["logical_ip"])
                if external in wanted or (internal in wanted and row["type"] == "dnat_and_snat"):
                    mac = next(map(str, many(row["external_mac"])), "")
                    is_snat = row["type"] == "snat"
                    why = tr(
                        "{external} is an address of router {router}: SNAT for {address}."
                        if is_snat
                        else "Router {router} translates {external} to {address}."
                    )
                    why = tr(why, router=router["name"], external=external, address=internal)
                    yield from (Entrance(inside, external, why, mac or own_mac) for inside, own_mac in gates)
            keys = {*map(str, many(router["load_balancer"]))} if gates else set()
            balancers = self._rows("Load_Balancer", "vips") if keys else {}
            served = (vip for key in keys & balancers.keys() for vip in balancers[key]["vips"] or {})
            for address in wanted & {split_port(vip)[0] for vip in served}:
                why = tr(
                    "Router {router} has a load balancer for {address}.",
                    router=router["name"],
                    address=address,
                )
                yield from (Entrance(inside, address, why, mac) for inside, mac in gates)

    def _rows(self, table: str, *columns: str) -> Mapping[str, Row]:
        """Return the rows of a northbound table by their UUID."""
        return {str(row["_uuid"]): row for row in self.cluster.rows("nb", table, ("_uuid", *columns)).value}

    def _by_gateway_pod(self, wanted: set[str]) -> Iterator[Entrance]:
        """Yield the ways through the NAT gateway of a VPC, by the rules in its pod."""
        cluster = self.cluster
        request = self.request
        for eip in list_or_empty(cluster, kube_ovn("iptables-eips")):
            address = next(iter(eip.values("ip v4ip")), "")
            if (six := str(eip.spec.get("v6ip") or "")) and six in wanted:
                raise NotTraceable(
                    tr(
                        "{address} is the IPv6 address of IptablesEIP {name}, and a VpcNatGateway translates "
                        "IPv4 only.",
                        address=six,
                        name=eip.name,
                    ),
                    tr("Use an IPv4 address."),
                )
            of_gateway = f"ovn.kubernetes.io/vpc-nat-gw=true,app=vpc-nat-gw-{eip.spec.get('natGwDp') or ''}"
            pods = cluster.source.list(PODS, label_selector=of_gateway).items if address in wanted else ()
            for pod in pods[:1]:
                flow = NatPacket(self.source.ips[0], address, str(request.protocol), request.dst_port)
                rule = translating_rule(read_nat_rules(cluster, pod), "PREROUTING", flow)
                if rule is None:
                    step = tr("Add an IptablesFIPRule or IptablesDnatRule.")
                    if asking := find_dnat_object(cluster, flow):
                        step = tr(
                            "{kind} {name} covers it, but the gateway lacks its rule: recreate {name}.",
                            kind=asking[0],
                            name=asking[1],
                        )
                    raise NotTraceable(
                        tr("NAT gateway {gateway} has no DNAT rule for {address} and this port."),
                        step,
                        gateway=pod.key,
                        address=address,
                    )
                gateway = replace(next(iter(pod_endpoints(pod))), ips=self.source.ips)
                chosen = (to for to in rule.to if request.backend in (to, split_port(to)[0]))
                internal, port = split_port(next(chosen, rule.to[0]))
                why = tr(
                    "NAT gateway {gateway} translates {address} to {backends}."
                    if len(rule.to) == 1
                    else "NAT gateway {gateway} translates {address} to one of {count} backends: {backends}.",
                    gateway=pod.key,
                    address=address,
                    count=len(rule.to),
                    backends=", ".join(rule.to),
                )
                yield Entrance(gateway, internal, why, port=int(port or 0))

    def _by_node(self, wanted: set[str]) -> Iterator[Entrance]:
        """Yield the ways by which kube-proxy of a node sends on what comes to a NodePort or an external address."""
        source = self.cluster.source
        number = self.request.dst_port
        nodes = {node.name: node_endpoint(node) for node in source.list(NODES).items if node_is_ready(node)}
        for service in source.list(SERVICES).items if nodes else ():
            external = {*service_endpoint(service).outside}
            for port in service.spec.get("ports") or ():
                here = port.get("port")
                node_port = port.get("nodePort")
                named = self.destination.key == f"svc/{service.key}" and number in (0, here)
                balanced = bool(external & wanted) and here == number
                entered = [name for name in nodes if wanted & {*nodes[name].ips} and node_port == number]
                if balanced or entered or (named and (node_port or external)):
                    yield from self._through_node(service, str(port.get("name") or ""), nodes, entered)

    def _through_node(
        self, service: KubeObject, port: str, nodes: Mapping[str, Endpoint], entered: Sequence[str]
    ) -> Iterator[Entrance]:
        """Yield the ways to each ready endpoint of a Service's port, through the node where the packets arrive."""
        ready = list(_ready_endpoints(self.cluster, service, port))
        node = nodes[next(iter(entered or nodes))]
        if service.spec.get("externalTrafficPolicy") == "Local" and ready and all(name for *_, name in ready):
            with_endpoint = [name for *_, name in ready if name in nodes]
            if not entered and with_endpoint:
                node = nodes[with_endpoint[0]]
            ready = [one for one in ready if one[2] == node.name]
            if not ready:
                raise NotTraceable(
                    tr(
                        "{node} has no endpoint of Service {service}, and its externalTrafficPolicy is Local.",
                        node=node.name,
                        service=service.key,
                    ),
                    tr(
                        "Send it to a node with an endpoint ({nodes}), or set externalTrafficPolicy to Cluster.",
                        nodes=", ".join(dict.fromkeys(with_endpoint)) or "-",
                    ),
                )
            node = replace(node, ips=self.source.ips)  # the client's address is kept
        for address, target, _ in sorted(
            ready, key=lambda one: one[0] != split_port(self.request.backend)[0]
        ):
            yield Entrance(
                node,
                address,
                tr(
                    "kube-proxy on {node} sends it to an endpoint of Service {service}.",
                    node=node.name,
                    service=service.key,
                ),
                port=target,
            )


def _ready_endpoints(cluster: Cluster, service: KubeObject, port: str) -> Iterator[tuple[str, int, str]]:
    """Yield address, port and node of each ready endpoint of a Service's port."""
    of_service = f"kubernetes.io/service-name={service.name}"
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=service.namespace, label_selector=of_service)
    for item in slices.items:
        numbers = [one.get("port") for one in item.ports or () if str(one.get("name") or "") == port]
        for endpoint in (item.endpoints or ()) if numbers else ():
            if (endpoint.get("conditions") or {}).get("ready", True):
                yield str(endpoint["addresses"][0]), int(numbers[0] or 0), str(endpoint.get("nodeName") or "")
