"""Where a packet from outside of the cluster enters OVN: from a physical network, a gateway pod or a node."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import (
    Endpoint,
    nics_of_pod,
    node_endpoint,
    pod_endpoints,
    service_endpoint,
)
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.kinds.nat_gateways import IptablesEIP
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import RouterLBRule, Service, ServicePort
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    NODES,
    PODS,
    SERVICES,
    ForbiddenError,
    NotFoundError,
    NotInSnapshotError,
)
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.names.lookup import NotTraceableError, owner_of_address
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.gateways.pods import (
    find_dnat_object,
    missing_address,
    read_nat_rules,
    running_gateway_pods,
)
from ko_tui.backend.network.services.backends import Backend, backends_in, proxy_backends
from ko_tui.backend.network.services.endpoints import service_slices
from ko_tui.backend.network.services.load_balancer_pods import is_served_by_pod, load_balancer_pod
from ko_tui.backend.paths.diagnosis.gateway_rules import (
    LacksEip,
    missing_rule_advice,
    unattached_network,
)
from ko_tui.backend.paths.trace.load_balancer_pod import translated_target
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.sender_port import (
    LostAtGatewayError,
    NoLocalEndpointError,
    UnknownProxyModeError,
    no_common_family,
)
from ko_tui.ovn.addresses import in_family, in_networks, split_list
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.linux.netfilter import translating_rule
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.ovsdb.rows import Row, many, referenced_rows
from ko_tui.ovn.packet import PORT_PROTOCOLS, split_port, with_port
from ko_tui.texts.i18n import plural, tr
lazy from ko_tui.backend.model.facts.stack import Stack

CLIENT_MAC = "0a:00:00:00:00:01"  # for a sender on a physical network, which OVN has no port for


class Entrance(Struct, frozen=True):
    """How packets enter: from ``source``, which has the logical port, to ``address`` and ``port``.

    ``mac`` is the destination MAC address, or "" to find it as for any sender. ``why`` is a sentence.
    """

    source: Endpoint
    address: str
    why: str
    mac: str = ""
    port: int = 0
    dialled: str = ""  # ADDRESS:PORT before a node, a NAT gateway or an lb-svc pod translates it
    is_cluster_ip: bool = False  # of ``address``
    gateway_addresses: tuple[tuple[str, str], ...] = ()  # each port of its NAT gateway, with the EIP


def find_entrance(
    cluster: Cluster, request: TraceRequest, client: Endpoint, destination: Endpoint
) -> Entrance:
    """Return where packets from a client outside enter on their way to a destination. Raises NotTraceable."""
    return _EntranceSearch(cluster, request, client, destination).find()


class _EntranceSearch:
    def __init__(
        self, cluster: Cluster, request: TraceRequest, client: Endpoint, destination: Endpoint
    ) -> None:
        self.cluster = cluster
        self.request = request
        self.client = client
        self.destination = destination
        self.family = 6 if ":" in client.ips[0] else 4
        self.targets = set(in_family(destination.ips, self.family))
        self.bindings = port_bindings(cluster)
        self.forbidden: ForbiddenError | None = None  # why the addresses of NAT gateways are not known
        self.cut_off: NotTraceableError | None = None  # for a router with a NAT rule, but no external port

    def find(self) -> Entrance:
        entrances = chain(self._by_underlay(), self._by_routers(), self._by_nat_gateways(), self._by_nodes())
        entrance = next(entrances, None)
        if entrance is None:
            raise self.cut_off or self.forbidden or self._no_entrance()
        return entrance

    def _no_entrance(self) -> NotTraceableError:
        port = self.request.dst_port
        if not self.targets and self.destination.kind == "address":
            return NotTraceableError(
                tr("One address is IPv4, and the other IPv6."), tr("Use two of the same family.")
            )
        if not self.targets:
            return no_common_family(self.destination)
        nodes = map(node_endpoint, self.cluster.objects(NODES))
        if port and any(self.targets.intersection(node.ips) for node in nodes):
            protocol = self.request.protocol.upper()
            return NotTraceableError(
                tr(
                    "No Service has NodePort {port} for {protocol} with a ready IPv{family} endpoint.",
                    family=self.family,
                    port=port,
                    protocol=protocol,
                ),
                tr(
                    "A port of the node itself is reached without OVN. To list the NodePorts: kubectl get services -A"
                ),
            )
        is_rule = self.destination.kind == "service" and self.destination.name.startswith(
            RouterLBRule.service_prefix
        )
        if is_rule:
            address = min(self.targets)
            return NotTraceableError(
                tr("No router with an external port has a load balancer for {address}.", address=address),
                tr(
                    "Check its endpoints: {command}. If it has some, see ko-tui status.",
                    command=own_command("why", address),
                ),
            )
        return self._needs_route() or NotTraceableError(
            tr(
                "No underlay port, router, running NAT gateway or Service with ready endpoints accepts this "
                "connection from outside to {destination}.",
                destination=self._title(),
            ),
            tr(
                "Use an EIP with a NAT rule, or a port of a LoadBalancer or NodePort Service. "
                "To see the destination: {command}",
                command=own_command("whois", self.destination.key),
            ),
        )

    def _title(self) -> str:
        """Return the destination, with the EIP that has its address."""
        model = current_model(self.cluster)
        eips = (*read_or((), model.objects, OvnEip), *read_or((), model.objects, IptablesEIP))
        owners = (f" ({eip.kind} {eip.name})" for eip in eips if self.targets.intersection(eip.addresses))
        return self.destination.key + next(owners, "")

    def _no_external_port(self, router: str) -> NotTraceableError:
        return NotTraceableError(
            tr(
                "Router {router} has a NAT rule for {destination}, but no port to an external network.",
                router=router,
                destination=self._title(),
            ),
            tr("Find the cause: {command}", command=own_command("why", f"vpc/{router}")),
        )

    def _needs_route(self) -> NotTraceableError | None:
        """Return the error for a pod of the default VPC. Nodes forward its packets if a router sends them there."""
        address = min(self.targets)
        pod = self.destination if self.destination.lsp else owner_of_address(self.cluster, address, "")
        if pod is None or pod.kind == "node" or pod.vpc != controller_flags(self.cluster).cluster_router:
            return None
        request = replace(
            self.request, source=f"node/{pod.node}", destination=address, src_ip=self.client.ips[0]
        )
        return NotTraceableError(
            tr(
                "{key} has no external address. It is reached only if the physical network routes {network} to a "
                "node, which was not checked.",
                key=pod.key,
                network=next(iter(in_family(split_list(pod.cidr), self.family)), address),
            ),
            tr(
                "Use an EIP, a LoadBalancer or a NodePort. If that route exists, trace from the node: {command}",
                command=own_command("trace", request.line()),
            ),
        )

    def _client_at(self, localnet: str) -> Endpoint:
        return replace(self.client, lsp=localnet, mac=CLIENT_MAC)

    def _by_underlay(self) -> Iterator[Entrance]:
        """Yield the entrances to ports of underlay subnets."""
        for port in self.bindings.ports.values():
            localnet = self.bindings.localnet_of(port.name)
            if not localnet or not port.mac or port.peer:
                continue
            for address in self.targets.intersection(port.addresses):
                why = tr("{port} is on the physical network.", port=port.name)
                yield Entrance(self._client_at(localnet), address, why, port.mac)

    def _by_routers(self) -> Iterator[Entrance]:
        """Yield the entrances to addresses that a router with an external port translates or load-balances."""
        nat_rules = self._rows("NAT", "type", "external_ip", "logical_ip", "external_mac")
        router_ports = self._rows("Logical_Router_Port", "name", "mac")
        for router in self._rows("Logical_Router", "name", "ports", "nat", "load_balancer").values():
            ports = referenced_rows(router_ports, router["ports"])
            external = [port for port in ports if self.bindings.localnet_of(str(port["name"]))]
            translated = self._translated(router, referenced_rows(nat_rules, router["nat"]))
            if not external:
                if any(translated):
                    self.cut_off = self._no_external_port(router["name"])
                continue
            for address, why, mac in chain(translated, self._balanced(router)):
                port = self._port_for(address, external)
                client = self._client_at(self.bindings.localnet_of(str(port["name"])))
                yield Entrance(client, address, why, mac or str(port["mac"]))

    def _port_for(self, address: str, ports: Sequence[Row]) -> Row:
        """Return the router port whose network has an address; the first one for an address that is routed there."""
        for port in ports:
            if in_networks(address, ",".join(self.bindings.ports[port["name"]].addresses)):
                return port
        return ports[0]

    def _translated(self, router: Row, nat_rules: Sequence[Row]) -> Iterator[tuple[str, str, str]]:
        """Yield the external address of each matching NAT rule, with a reason and the rule's MAC address or ""."""
        for rule in nat_rules:
            external = str(rule["external_ip"])
            internal = str(rule["logical_ip"])
            is_floating_ip = rule["type"] == "dnat_and_snat" and internal in self.targets
            if external not in self.targets and not is_floating_ip:
                continue
            values = {"router": router["name"], "external": external, "address": internal}
            if rule["type"] == "snat":
                why = tr("{external} is an address of router {router}: SNAT for {address}.", **values)
            else:
                why = tr("Router {router} translates {external} to {address}.", **values)
            yield external, why, next(map(str, many(rule["external_mac"])), "")

    def _balanced(self, router: Row) -> Iterator[tuple[str, str, str]]:
        """Yield the matching addresses of a router's load balancers, in the form of :meth:`_translated`."""
        if not many(router["load_balancer"]):
            return
        balancers = referenced_rows(self._rows("Load_Balancer", "vips"), router["load_balancer"])
        served = {split_port(vip)[0] for balancer in balancers for vip in balancer["vips"] or {}}
        for address in self.targets & served:
            why = tr(
                "Router {router} has a load balancer for {address}.", router=router["name"], address=address
            )
            yield address, why, ""

    def _rows(self, table: str, *columns: str) -> Mapping[str, Row]:
        """Return the rows of a northbound table by their UUIDs."""
        return {str(row["_uuid"]): row for row in self.cluster.rows("nb", table, ("_uuid", *columns)).value}

    def _by_nat_gateways(self) -> Iterator[Entrance]:
        """Yield the entrances through the NAT gateway of a VPC, by the rules in its pod."""
        for eip in map(IptablesEIP, self._iptables_eips()):
            if (ipv6 := eip.spec.v6_ip) in self.targets:
                raise NotTraceableError(
                    tr(
                        "{address} is the IPv6 address of IptablesEIP {name}, and a VpcNatGateway translates "
                        "IPv4 only.",
                        address=ipv6,
                        name=eip.name,
                    ),
                    tr("Use an IPv4 address."),
                )
            address = eip.status.ip or eip.spec.v4_ip
            if address not in self.targets:
                continue
            if pods := running_gateway_pods(current_model(self.cluster), eip.spec.gateway):
                yield self._through_gateway(pods[0], address)

    def _iptables_eips(self) -> Sequence[KubeObject]:
        try:
            return self.cluster.source.list(IptablesEIP.resource).items
        except ForbiddenError as error:
            self.forbidden = error  # a node may still be the entrance
        except NotInSnapshotError as error:
            note_missed(error)
        except NotFoundError:
            pass  # the cluster has no such kind
        return ()

    def _through_gateway(self, pod: KubeObject, address: str) -> Entrance:
        request = self.request
        flow = KernelPacket(self.client.ips[0], address, str(request.protocol), request.dst_port)
        rule = translating_rule(read_nat_rules(self.cluster, pod), "PREROUTING", flow)
        values = {"gateway": pod.key, "address": address}
        if loss := unattached_network(current_model(self.cluster), pod, address):
            raise (LostAtGatewayError if loss.verdict is Effect.STOPS else NotTraceableError)(
                loss.title, loss.next_step
            )
        if missing_address(self.cluster, pod, address):
            raise LostAtGatewayError(
                tr(
                    "NAT gateway {gateway} lacks the address {address}, so no packet for it arrives.",
                    **values,
                ),
                tr(LacksEip.advice, gateway=pod.key),
            )
        if rule is None:
            raise LostAtGatewayError(
                tr("NAT gateway {gateway} has no DNAT rule for {address} and this port.", **values),
                missing_rule_advice(find_dnat_object(self.cluster, flow)),
            )
        requested = (backend for backend in rule.to if request.backend in (backend, split_port(backend)[0]))
        internal, port = split_port(next(requested, rule.to[0]))
        why = plural(
            len(rule.to),
            "NAT gateway {gateway} translates {address} to {backends}.",
            "NAT gateway {gateway} translates {address} to one of {count} backends: {backends}.",
            gateway=pod.key,
            address=address,
            backends=", ".join(rule.to),
        )
        return Entrance(
            replace(pod_endpoints(pod)[0].nic_to([internal]), ips=self.client.ips),
            internal,
            why,
            port=int(port or 0),
            dialled=flow.target,
            gateway_addresses=tuple((nic.lsp, address) for nic in pod_endpoints(pod)),
        )

    def _by_nodes(self) -> Iterator[Entrance]:
        """Yield the entrances by which kube-proxy forwards packets for a NodePort or an external address."""
        source = self.cluster.source
        nodes = {node.name: node_endpoint(node) for node in source.list(NODES).items if Node(node).is_ready}
        nodes = {name: node for name, node in nodes.items() if node.ip(self.family)}
        if not nodes:
            return
        addressed = [name for name, node in nodes.items() if self.targets.intersection(node.ips)]
        for service in map(Service, source.list(SERVICES).items):
            for port in service.ports:
                yield from self._by_service_port(service, port, nodes, addressed)
        for name in addressed:
            yield from self._by_host_port(nodes[name])

    def _by_service_port(
        self, service: Service, port: ServicePort, nodes: Mapping[str, Endpoint], addressed: Sequence[str]
    ) -> Iterator[Entrance]:
        """Yield the entrances to a port of a Service. ``addressed`` are the nodes with the destination address."""
        if self.request.protocol in PORT_PROTOCOLS and port.protocol.lower() != self.request.protocol:
            return
        if addressed and port.node_port and port.node_port == self.request.dst_port:
            yield from self._through_node(service, port, nodes, addressed[0])
        elif self._is_requested(service, port):
            if address := self._address_in_pod(service):
                yield self._through_pod(service, port, address)
            else:
                yield from self._through_node(service, port, nodes, "")

    def _address_in_pod(self, service: Service) -> str:
        """Return the requested address of a Service if it belongs in an lb-svc pod; otherwise ""."""
        if not is_served_by_pod(current_model(self.cluster), service):
            return ""
        addresses = in_family(service.load_balancer_ips, self.family)
        return next((ip for ip in addresses if ip in self.targets or self.destination.kind == "service"), "")

    def _through_pod(self, service: Service, port: ServicePort, address: str) -> Entrance:
        pod = load_balancer_pod(self.cluster, service)
        if pod is None or not pod.is_running:
            raise NotTraceableError(
                tr(
                    "Service {service} has no running lb-svc pod for {address}.",
                    service=service.key,
                    address=address,
                ),
                tr("kube-ovn-controller sets up this pod. Check its log for the Service."),
            )
        nic = nics_of_pod(pod)[0]
        flow = KernelPacket(self.client.ips[0], address, port.protocol.lower(), port.port)
        target = translated_target(current_model(self.cluster), nic, flow)
        why = tr(
            "lb-svc pod {pod} translates {address} to {target}.",
            pod=pod.key,
            address=flow.target,
            target=target,
        )
        internal, number = split_port(target)
        return Entrance(
            nic, internal, why, port=int(number or port.port), dialled=flow.target, is_cluster_ip=True
        )

    def _is_requested(self, service: Service, port: ServicePort) -> bool:
        """Return whether the request is for an exposed port of a Service: by its external address, or by its name."""
        number = self.request.dst_port
        external = in_family(service_endpoint(service.raw).outside, self.family)
        if self.targets.intersection(external) and number == port.port:
            return True
        is_named = self.destination.key == f"svc/{service.key}" and number in (0, port.port)
        return is_named and bool(port.node_port or external)

    def _through_node(
        self, service: Service, port: ServicePort, nodes: Mapping[str, Endpoint], entry_node: str
    ) -> Iterator[Entrance]:
        """Yield an entrance for each ready endpoint of a port, the requested one first. ``entry_node`` may be ""."""
        endpoints = proxy_backends(
            backends_in(service_slices(self.cluster, service.namespace, service.name)), port.name, self.family
        )
        node = nodes[entry_node or next(iter(nodes))]
        if service.external_traffic_policy == "Local" and endpoints and all(end.node for end in endpoints):
            if not self._ipvs_uses_other_nodes(entry_node, port, endpoints):
                node = _node_with_local_endpoint(service, endpoints, nodes, entry_node)
                endpoints = [endpoint for endpoint in endpoints if endpoint.node == node.name]
            node = replace(node, ips=self.client.ips)  # kube-proxy keeps the client's address
        else:
            node = replace(node, ips=(node.subnet_ip(self.family),))
        why = tr(
            "kube-proxy on {node} sends it to an endpoint of Service {service}.",
            node=node.name,
            service=service.key,
        )
        requested = split_port(self.request.backend)[0]
        for endpoint in sorted(endpoints, key=lambda endpoint: endpoint.address != requested):
            yield Entrance(
                node,
                endpoint.address,
                why,
                port=endpoint.ports[port.name],
                dialled=self._dialled(service, port, nodes[node.name].ip(self.family)),
            )

    def _ipvs_uses_other_nodes(self, node: str, port: ServicePort, endpoints: Sequence[Backend]) -> bool:
        """Return whether a node without an endpoint still forwards a NodePort, as kube-proxy's IPVS mode does."""
        if not node or any(endpoint.node == node for endpoint in endpoints):
            return False
        stack = Stack(current_model(self.cluster), node, "", self.family)
        try:
            servers = stack.virtual_servers()
        except UnreadError as error:
            raise _unknown_proxy_mode(node, error) from None
        return any(servers.get((port.protocol.lower(), with_port(ip, port.node_port))) for ip in self.targets)

    def _dialled(self, service: Service, port: ServicePort, node_address: str) -> str:
        if self.destination.kind != "service":
            return with_port(
                next(ip for ip in self.destination.ips if ip in self.targets), self.request.dst_port
            )
        external = in_family(service_endpoint(service.raw).outside, self.family)
        return (
            with_port(node_address, port.node_port) if port.node_port else with_port(external[0], port.port)
        )

    def _by_host_port(self, node: Endpoint) -> Iterator[Entrance]:
        """Yield the entrances by which the CNI plugin portmap forwards a hostPort. It keeps the client's address."""
        wanted = (self.request.dst_port, self.request.protocol.upper())
        dialled = with_port(next(ip for ip in node.ips if ip in self.targets), self.request.dst_port)
        for pod in map(Pod, self.cluster.objects(PODS, field_selector=f"spec.nodeName={node.name}")):
            address = nics_of_pod(pod)[0].ip(self.family)
            if pod.host_network or not (pod.is_running and address):
                continue
            for port in pod.ports:
                if (port.host_port, port.protocol) == wanted:
                    why = tr("It is a hostPort of {pod}.", pod=pod.key)
                    yield Entrance(
                        replace(node, ips=self.client.ips), address, why, port=port.port, dialled=dialled
                    )


def _unknown_proxy_mode(node: str, error: UnreadError) -> UnknownProxyModeError:
    return UnknownProxyModeError(
        tr(
            "{node} has no endpoint of this Service, and externalTrafficPolicy is Local. It drops the packet "
            "unless kube-proxy uses IPVS, which was not read. {why}",
            node=node,
            why=error.what,
        ),
        tr("Send it to a node with an endpoint, or set externalTrafficPolicy to Cluster."),
    )


def _node_with_local_endpoint(
    service: Service, endpoints: Sequence[Backend], nodes: Mapping[str, Endpoint], entry_node: str
) -> Endpoint:
    """Return the node where packets enter with externalTrafficPolicy Local. Raises NotTraceable if it has no pod."""
    with_endpoint = list(dict.fromkeys(endpoint.node for endpoint in endpoints if endpoint.node in nodes))
    name = entry_node or next(iter(with_endpoint or nodes))
    if name not in with_endpoint:
        raise NoLocalEndpointError(
            tr(
                "{node} has no endpoint of Service {service}, and its externalTrafficPolicy is Local.",
                node=name,
                service=service.key,
            ),
            tr(
                "Send it to a node with an endpoint ({nodes}), or set externalTrafficPolicy to Cluster.",
                nodes=", ".join(with_endpoint) or "-",
            ),
        )
    return nodes[name]
