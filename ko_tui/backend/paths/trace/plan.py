"""Resolve a request to the packet to trace, with a reason for the value of each field."""

import ipaddress
from collections.abc import Callable, Iterable, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import ENDED_PHASES, Endpoint, format_port
from ko_tui.backend.access.cluster.opening import FOR_PATHS, start_opening
from ko_tui.backend.access.replicas.followers import find_reader
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.checks import prefetch, with_dependencies
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.facts.services import not_an_endpoint
from ko_tui.backend.model.facts.static_routes import unused_routes
from ko_tui.backend.model.names.lookup import (
    NotResolvedError,
    NotTraceableError,
    find_destination,
    find_endpoint,
    find_source,
    pods_of,
    service_ports,
)
from ko_tui.backend.network.policies.expected_acls import PortFilter
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import NoEndpoints, backend_nodes, published_backends
from ko_tui.backend.network.services.proxy import (
    ProxiedService,
    balanced_node_port,
    chosen_receiver,
    headless_service,
    proxied_service,
)
from ko_tui.backend.paths.diagnosis.places import endpoints_decide
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS
from ko_tui.backend.paths.trace.default_port import with_default_port
from ko_tui.backend.paths.trace.localnet_sender import localnet_sender, with_next_hop
from ko_tui.backend.paths.trace.model import FieldReason, InvalidAddressError, TracePlan
from ko_tui.backend.paths.trace.name_errors import reporting_both_names
from ko_tui.backend.paths.trace.next_hop import ChosenMac, NoDestinationMacError, choose_mac
from ko_tui.backend.paths.trace.request import TraceRequest, check_request
from ko_tui.backend.paths.trace.sender_port import no_common_family
from ko_tui.backend.paths.trace.targets import with_named_target
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import in_networks, is_plain_address
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import (
    DEFAULT_SOURCE_PORT,
    ECHO_TYPES,
    IP_PROTOCOLS,
    MAC,
    PORT_PROTOCOLS,
    Packet,
    Protocol,
    host_of,
    is_address,
    link_local,
    split_port,
    with_port,
)
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.paths.trace.entrance import find_entrance

NEW_CONNECTION = ("new",) * 4  # every pass through conntrack finds a new connection, as kubectl ko assumes
UNKNOWN_MAC = "00:00:00:00:00:00"  # for a receiver whose MAC address cannot be found
_FAMILY_OF_PROTOCOL = {Protocol.ARP_REQUEST: 4, Protocol.ARP_REPLY: 4, Protocol.ND_NS: 6}
_DHCP_CLIENT_PORT = {67: 68, 547: 546}  # by the server's UDP port (RFC 2131 4.1, RFC 8415 7.2)
_ALL_DHCP_SERVERS = {67: "255.255.255.255", 547: "ff02::1:2"}


def prepare_trace(cluster: Cluster, request: TraceRequest, cancel: Cancel | None = None) -> TracePlan:
    """Return :func:`make_plan`, and begin to read what its trace needs: the databases and the nodes."""
    start_opening(cluster, FOR_PATHS, cancel)
    request = check_request(with_named_target(cluster, request))
    if cluster.live:
        cluster.pool.submit(find_reader, cluster, "sb")
        cluster.pool.submit(unused_routes, cluster)
    source, destination = _find_endpoints(cluster, request)
    prefetch_path(cluster, source, destination, enters_pods=False)  # the plan decides what to read in them
    return plan_between(cluster, request, source, destination)


def make_plan(cluster: Cluster, request: TraceRequest) -> TracePlan:
    """Return the plan for a request. Raises UsageError and kinds of ClusterError."""
    request = check_request(with_named_target(cluster, request))
    return plan_between(cluster, request, *_find_endpoints(cluster, request))


@background_work()
def preview_plan(cluster: Cluster, request: TraceRequest) -> TracePlan:
    """Return :func:`make_plan`, but raise ProbeNotAllowedError where that would send an ARP request."""
    return make_plan(cluster, request)


def _find_endpoints(cluster: Cluster, request: TraceRequest) -> tuple[Endpoint, Endpoint]:
    if cluster.live:
        cluster.pool.submit(port_bindings, cluster)  # also finds the leader
        cluster.pool.submit(controller_flags, cluster)
    destination = cluster.pool.submit(find_destination, cluster, request.destination, request.namespace)
    with reporting_both_names(cluster, request):
        source = localnet_sender(cluster, request) or find_source(cluster, request.source, request.namespace)
        return source, destination.result()


def prefetch_path(
    cluster: Cluster, source: Endpoint, destination: Endpoint, *, enters_pods: bool = True
) -> None:
    """Begin to read the nodes and policies of both endpoints; for a Service, also its endpoints and their pods."""
    if not cluster.live:
        return
    model = current_model(cluster)
    nics = map(Nic.of, filter(needs_port, (source, destination)))
    subjects = [each for each in with_dependencies(model, nics) if enters_pods or not isinstance(each, Nic)]
    cluster.pool.submit(prefetch, model, subjects)
    for end, peer in ((source, destination), (destination, source)):
        if end.lsp and end.kind in WORKLOAD_KINDS:
            cluster.pool.submit(_read_policies, cluster, end, peer)
    if destination.kind == "service":
        cluster.pool.submit(backend_nodes, cluster, destination)
        cluster.pool.submit(pods_of, cluster, destination.namespace)


def _read_policies(cluster: Cluster, end: Endpoint, peer: Endpoint) -> None:
    """Read the policies of one end and, if it has any, the labels by which they select the peer's namespace."""
    if PortFilter(cluster, end).objects and peer.namespace:
        namespace_labels(cluster, peer.namespace)


def plan_between(
    cluster: Cluster, request: TraceRequest, source: Endpoint, destination: Endpoint
) -> TracePlan:
    """Return the plan for a checked request between known endpoints. Raises as :func:`make_plan` does."""
    headless = destination if destination.kind == "service" and not destination.ips else None
    if headless and source.kind != "address":
        destination = _as_published(cluster, headless)
    if not destination.ips:
        why = (not headless and destination.why_untraceable) or tr("It has no address.")
        raise NotTraceableError(
            tr("{key}: {why}", key=destination.key, why=why), tr("Choose a destination that has an address.")
        )
    complete = with_default_port(request, destination)
    port_reason = _port_reason(request, destination)
    if is_address(request.destination) and destination.vpc not in ("", source.vpc):
        destination = find_endpoint(
            cluster, request.destination, ""
        )  # another VPC may use the same addresses
    return _Planner(cluster, complete, source.nic_to(destination.ips), destination, port_reason).plan(
        headless
    )


def _as_published(cluster: Cluster, service: Endpoint) -> Endpoint:
    """Return a headless Service with the addresses and ports of its endpoints. Raises NotResolvedError."""
    if not (backends := published_backends(cluster, service)):
        raise NotResolvedError(
            tr(
                "{key} is headless and has no ready endpoints, so its name does not resolve.", key=service.key
            ),
            tr(NoEndpoints.advice, name=service.title),
            exit_code=1,
        )
    ports = (
        format_port(backends[0].ports.get(port.name) or port.number, port.protocol.upper(), port.name)
        for port in service_ports(service)
    )
    return replace(service, ips=tuple(backend.address for backend in backends), ports=tuple(ports))


def _may_share_address(source: Endpoint, destination: Endpoint) -> bool:
    """Return whether the address of a pod may mean another host to a source: it is in another VPC, or has ended."""
    if destination.kind not in WORKLOAD_KINDS or destination.host_network:
        return False
    return destination.vpc not in ("", source.vpc) or destination.phase in ENDED_PHASES


def _port_reason(request: TraceRequest, destination: Endpoint) -> str:
    """Return where the number of the destination port comes from; "" if the request has it."""
    if request.dst_port:
        return ""
    if request.port_name:
        return tr("The port named {port_name}.", port_name=request.port_name)
    return tr("No port specified: using the first port of {key}.", key=destination.key)


class _Planner:
    """Chooses the fields of a packet between known endpoints, and records the reason for each."""

    def __init__(
        self,
        cluster: Cluster,
        request: TraceRequest,
        source: Endpoint,
        destination: Endpoint,
        port_reason: str,
    ) -> None:
        self.cluster = cluster
        self.request = request
        self.source = source
        self.destination = destination
        self.port_reason = port_reason
        self.reasons: list[FieldReason] = []
        self.warnings: list[str] = []
        self.proxied: ProxiedService | None = None
        self.asked = request
        self.outside = source if source.kind == "address" else None
        self.dialled = ""
        self.gateway_addresses: tuple[tuple[str, str], ...] = ()
        self.receiver = destination.key if _may_share_address(source, destination) else ""

    def plan(self, headless: Endpoint | None) -> TracePlan:
        if self.source.kind == "address" and self.source.lsp:
            self.request = with_next_hop(self.cluster, self.request, self.source, self.destination)
        elif self.source.kind == "address":
            self._enter_from_outside()
        _require_valid(self.source.key, self.source.ips, is_plain_address)
        _require_valid(self.destination.key, self.destination.ips, is_plain_address)
        _require_valid(self.source.key, [self.request.src_mac or self.source.mac], _is_full_mac)
        packet = self._packet_without_next_hop()
        self.dialled = self.dialled or with_port(packet.ip_dst, packet.dst_port or None)
        packet = self._through_proxy(packet, headless)
        try:
            next_hop = choose_mac(self.cluster, self.request, self.source, self.destination, packet.ip_dst)
        except NoDestinationMacError as error:
            plan = self._finish(packet, ChosenMac(UNKNOWN_MAC, error.what))
            no_flows = ExplainedTrace(Trace(""), Verdict.UNKNOWN, "")
            if endpoints_decide(plan.traced(no_flows)):
                return plan  # their verdict is more useful than the error
            raise
        _require_valid(tr("the next hop"), [next_hop.mac], _is_full_mac)
        return self._finish(packet, next_hop)

    def _because(self, field: str, value: object, why: str) -> None:
        self.reasons.append(FieldReason(field, str(value), why))

    def _enter_from_outside(self) -> None:
        """Begin where packets from an address outside of the cluster enter OVN."""
        request = self.request
        entrance = find_entrance(self.cluster, request, self.source, self.destination)
        self.source = entrance.source
        self.dialled = entrance.dialled
        self.gateway_addresses = entrance.gateway_addresses
        if not self._is_wrong_service_port(entrance.address):  # otherwise the rules for Services decide
            find = find_destination if entrance.is_cluster_ip else find_endpoint
            self.destination = find(self.cluster, entrance.address, request.namespace)
        is_translated = request.backend in (entrance.address, f"{entrance.address}:{entrance.port}")
        self.request = replace(
            request,
            dst_mac=request.dst_mac or entrance.mac,
            dst_port=entrance.port or request.dst_port,
            backend="" if is_translated else request.backend,
        )
        self._because(N_("way in"), self.source.lsp, entrance.why)

    def _is_wrong_service_port(self, address: str) -> bool:
        """Return whether a packet is for a port that neither the Service nor another rule on its address has."""
        service = self.destination
        port = self.request.dst_port
        if service.kind != "service" or address not in service.ips or self._may_be_balanced(port):
            return False
        return not any(_backends(self.cluster, self.request.protocol, with_port(address, port)))

    def _packet_without_next_hop(self) -> Packet:
        request = self.request
        source = self.source
        family = self._family()
        src_ip = self._source_address(family)
        dst_ip = self._destination_address(family)
        self._because(N_("dst IP"), dst_ip, tr("The address of {key}.", key=self.destination.key))
        is_echo_reply = request.protocol is Protocol.ICMP and "rpl" in "".join(request.ct[:1])
        return Packet(
            inport=source.lsp,
            datapath=source.switch,
            eth_src=request.src_mac or source.mac,
            eth_dst=UNKNOWN_MAC,
            protocol=request.protocol,
            ip_src=src_ip,
            ip_dst=dst_ip,
            src_port=self._source_port(),
            dst_port=self._destination_port(),
            ttl=request.ttl,
            tcp_flags=request.tcp_flags,
            icmp_type=ECHO_TYPES[family][1] if is_echo_reply else None,
            ct=request.ct or NEW_CONNECTION,
        )

    def _finish(self, packet: Packet, next_hop: ChosenMac) -> TracePlan:
        request = self.request
        source = self.source
        self._because(N_("dst MAC"), next_hop.mac, next_hop.why)
        if not request.ct and request.protocol in IP_PROTOCOLS:
            self._because(N_("conntrack"), "new", tr("The first packet of a connection is traced."))
        if request.src_mac not in ("", source.mac):
            self.warnings.append(
                tr(
                    "The source MAC {mac} is not that of {end} ({own}).",
                    mac=request.src_mac,
                    end=source.key,
                    own=source.mac,
                )
            )
        backend = self._backend(packet)
        return TracePlan(
            request=self.asked,
            sender=self.outside,
            dialled=self.dialled,
            gateway_addresses=self.gateway_addresses,
            receiver=self.receiver,
            packet=replace(packet, eth_dst=next_hop.mac),
            source=source,
            destination=self.destination,
            reasons=(FieldReason(N_("inport"), source.lsp, _describe_inport(source, request)), *self.reasons),
            warnings=tuple(self.warnings),
            commands=next_hop.commands,
            lb_dst=backend,
            proxied=self.proxied,
        )

    def _family(self) -> int:
        destination = self.destination
        if family := _FAMILY_OF_PROTOCOL.get(self.request.protocol, self.request.family):
            return family
        if destination.kind == "address" and (self.request.src_ip or self._dhcp_discovery_address()):
            return ipaddress.ip_address(destination.ips[0]).version
        shared = [family for family in (4, 6) if self.source.ip(family) and destination.ip(family)]
        if not shared:
            raise no_common_family(destination)
        if len(shared) == 2:
            self._because(N_("IP family"), "IPv4", tr("Both have IPv4 and IPv6; IPv4 is the default."))
            if self.request.hostname:
                self.warnings.append(
                    tr("This is IPv4. A client may prefer the IPv6 address of the name: add family=6.")
                )
        return shared[0]

    def _destination_address(self, family: int) -> str:
        """Return the address that the request names, or else the first. A node has two of each family."""
        named = self.request.destination
        if named in self.destination.ips and ipaddress.ip_address(named).version == family:
            return named
        return _require_address("destination", self.destination, self.destination.ip(family), family)

    def _source_address(self, family: int) -> str:
        source = self.source
        dhcp_address = self._dhcp_discovery_address()
        if address := self.request.src_ip:
            why = tr("Set by the request.")
        elif address := dhcp_address:
            why = tr("DHCP discover is sent from 0.0.0.0.")
        else:
            address = _require_address("source", source, self._own_address(family), family)
            why = tr("The address of {key}.", key=source.key)
        _check_family(address, family)
        if address not in (*source.ips, dhcp_address):
            self.warnings.append(_foreign_address_warning(source, address))
        self._because(N_("src IP"), address, why)
        return address

    def _own_address(self, family: int) -> str:
        source = self.source
        if source.kind != "node":
            return source.ip(family)
        # A node sends ARP requests, and packets to the join subnet, from its address in that subnet.
        target = self.destination.ip(family)
        is_on_link = target not in source.ips and in_networks(target, source.cidr)
        if not (is_on_link or self.request.protocol is Protocol.ARP_REQUEST):
            return source.ip(family)
        return source.subnet_ip(family)

    def _dhcp_discovery_address(self) -> str:
        """Return the source address of a DHCP request to all servers; "" for other packets, such as a renewal."""
        request = self.request
        if (
            request.protocol is not Protocol.UDP
            or _ALL_DHCP_SERVERS.get(request.dst_port) not in self.destination.ips
        ):
            return ""
        if request.dst_port == 67:
            return "0.0.0.0"
        mac = int((request.src_mac or self.source.mac).replace(":", ""), 16)
        return str(ipaddress.IPv6Address(link_local(mac)))

    def _source_port(self) -> int:
        request = self.request
        if request.protocol not in PORT_PROTOCOLS:
            return 0
        if request.src_port:
            return request.src_port
        if request.protocol is Protocol.UDP and (port := _DHCP_CLIENT_PORT.get(request.dst_port)):
            self._because(N_("src port"), port, tr("The source port of DHCP clients."))
            return port
        return DEFAULT_SOURCE_PORT

    def _destination_port(self) -> int:
        request = self.request
        destination = self.destination
        if request.protocol not in PORT_PROTOCOLS:
            return 0
        if self.port_reason:
            self._because(N_("dst port"), request.dst_port, self.port_reason)
        elif destination.kind == "service" and not self._may_be_balanced(request.dst_port):
            ports = ", ".join(destination.ports) or tr("no ports")
            why = tr("{key} does not serve it: {ports}.", key=destination.key, ports=ports)
            self._because(N_("dst port"), request.dst_port, why)
        return request.dst_port

    def _may_be_balanced(self, number: int) -> bool:
        """Return whether a load balancer may take the packet: it is for a Service's port, or for a bare address."""
        protocol = self.request.protocol
        destination = self.destination
        if destination.kind == "service":
            return any(
                (port.number, port.protocol) == (number, protocol) for port in service_ports(destination)
            )
        return destination.kind == "address" and protocol in PORT_PROTOCOLS

    def _through_proxy(self, packet: Packet, headless: Endpoint | None) -> Packet:
        """Return the packet as it enters OVN. A proxy at its sender has then replaced the address of a Service."""
        if service := balanced_node_port(self.cluster, self.source, self.destination, packet):
            self.destination = service
            self._because(N_("dst port"), packet.dst_port, tr("The NodePort of {key}.", key=service.key))
            return packet
        proxied = (
            headless_service(self.cluster, self.source, headless, packet)
            if headless
            else proxied_service(self.cluster, self.source, self.destination, packet)
        )
        if proxied is not None and proxied.endpoints and self.request.backend:
            proxied = replace(proxied, chosen=self._requested_among(proxied.addresses, packet.family))
        self.proxied = proxied
        if proxied is None or not proxied.chosen or not proxied.is_translated_by(self.source):
            return packet
        self.destination = chosen_receiver(self.cluster, proxied)
        host, port = split_port(proxied.chosen)
        self.reasons = [reason for reason in self.reasons if reason.field not in ("dst IP", "dst port")]
        why = (
            tr("An endpoint of the headless Service {key}.", key=headless.key)
            if headless
            else tr("An endpoint of {key}, which is translated outside OVN.", key=proxied.service.key)
        )
        self._because(N_("dst IP"), host, why)
        if port:
            self._because(N_("dst port"), port, why)
        if self.source.kind == "node" and not proxied.is_chosen_by_client and not self.request.src_ip:
            self.reasons = [reason for reason in self.reasons if reason.field != "src IP"]
            packet = replace(packet, ip_src=self.source.subnet_ip(packet.family))
            self._because(N_("src IP"), packet.ip_src, tr("The node masquerades connections to Services."))
        return replace(packet, ip_dst=host, dst_port=int(port or 0))

    def _requested_among(self, endpoints: Sequence[str], family: int) -> str:
        """Return the requested one of a Service's endpoints. Raises UsageError."""
        host, port = self._requested_endpoint(family)
        for endpoint in endpoints:
            if host_of(endpoint) == host and port in ("", split_port(endpoint)[1]):
                return endpoint
        raise not_an_endpoint(self.request.backend, self.destination, endpoints)

    def _requested_endpoint(self, family: int) -> tuple[str, str]:
        """Return the address of the requested endpoint, and its port or ""."""
        host, port = split_port(self.request.backend)
        if not is_address(host):
            namespace = self.destination.namespace or self.request.namespace
            host = find_endpoint(self.cluster, host, namespace).ip(family)
        return host, port

    def _backend(self, packet: Packet) -> str:
        """Return the requested endpoint of a Service as ``ADDRESS[:PORT]``; "" if there is none or it has no effect."""
        request = self.request
        destination = self.destination
        if not request.backend or self.proxied:
            return ""
        if not self._may_be_balanced(packet.dst_port):
            if destination.kind != "service":
                self.warnings.append(
                    tr("{end} is not a Service: the given endpoint has no effect.", end=destination.key)
                )
            return ""
        host, port = self._requested_endpoint(packet.family)
        # Without a port, ovn-trace would keep that of the Service.
        return with_port(host, port) if port else _balanced_backend(self.cluster, packet, host)


def _balanced_backend(cluster: Cluster, packet: Packet, host: str) -> str:
    """Return ``host`` with the port that a load balancer sends the packet to; without a port if none has that host."""
    vip = with_port(packet.ip_dst, packet.dst_port)
    backends = _backends(cluster, packet.protocol, vip)
    return next((backend for backend in backends if host_of(backend) == host), with_port(host, ""))


def _backends(cluster: Cluster, protocol: Protocol, vip: str) -> Iterator[str]:
    for balancer in cluster.rows("sb", "Load_Balancer", ("protocol", "vips")).value:
        if next(iter(many(balancer["protocol"])), "tcp") == protocol:
            yield from filter(None, str(balancer["vips"].get(vip, "")).split(","))


def _is_full_mac(text: str) -> bool:
    """Return whether a MAC address has all its leading zeros, as OVN's match language requires."""
    return len(text) == len(UNKNOWN_MAC) and bool(MAC.fullmatch(text))


def _require_valid(owner: str, addresses: Iterable[str], is_valid: Callable[[str], bool]) -> None:
    for address in addresses:
        if not is_valid(address):
            raise InvalidAddressError(
                tr("The address {address!r} of {owner} is invalid.", address=address, owner=owner),
                tr("Check the Kube-OVN annotations and the logical ports of both ends."),
            )


def _require_address(role: str, endpoint: Endpoint, address: str, family: int) -> str:
    if not address:
        raise UsageError(
            tr("The {name} has no IPv{family} address.", name=role, family=family),
            tr("{key} has: {ips}.", key=endpoint.key, ips=", ".join(endpoint.ips) or tr("none")),
        )
    return address


def _check_family(src_ip: str, family: int) -> None:
    try:
        version = ipaddress.ip_address(src_ip).version
    except ValueError:
        raise UsageError(tr("The source address {src_ip!r} is not an IP address.", src_ip=src_ip)) from None
    if version != family:
        raise UsageError(tr("The source address {src_ip} is not IPv{family}.", src_ip=src_ip, family=family))


def _foreign_address_warning(source: Endpoint, address: str) -> str:
    if source.kind == "node":
        return tr(
            "{ip} is not an address of {end}: the node forwards this packet, from outside.",
            ip=address,
            end=source.display_key,
        )
    return tr(
        "The source address {ip} is not one of {end}'s own ({own}).",
        ip=address,
        end=source.key,
        own=text_for("join.list").join(source.ips),
    )


def _describe_inport(source: Endpoint, request: TraceRequest) -> str:
    if source.kind == "node" and request.source.rpartition("/")[2] != source.name:
        return tr(
            "{source} uses its node's network: the packet starts at node {name}.",
            source=request.source,
            name=source.name,
        )
    if source.kind == "vm" and source.lsp.startswith(f"{source.vm}."):
        return tr("A KubeVirt VM: its port is named after the VM {vm}, not after the pod.", vm=source.vm)
    if source.kind == "attachment":
        return tr("The NIC of the network attachment {provider}.", provider=source.provider)
    return tr("The logical port of {key}.", key=source.key)
