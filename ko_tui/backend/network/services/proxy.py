"""Services that OVN does not translate: for nodes as clients, with ``--enable-lb=false``, and NodePorts before 1.17.2.

Cilium translates a cluster IP at the sender's socket or interface, so OVN only sees a packet to the endpoint.
kube-proxy translates it on the node that OVN hands the packet to. Kube-OVN masquerades such packets with that node's
address on the join subnet (kube-ovn 1.16, pkg/daemon/gateway_linux.go).
"""

from collections.abc import Hashable
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, format_port, logical_port, service_endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.pods import SERVICE_PROXIES
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import DAEMONSETS, SERVICES, NotFoundError, NotInSnapshotError
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.names.lookup import find_endpoint, known_port, node_with_address, service_ports
from ko_tui.backend.model.shared_facts import object_fact
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import ReadyEndpoint, published_backends, ready_endpoints
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import Packet, host_of, with_port

_NODE_PORTS = range(30000, 32768)  # the default; a live trace finds others in the rules of the node


class ServiceProxy(StrEnum):
    """What handles Services. OTHER has no DaemonSet, like the kube-proxy in k3s, and is taken to work as that does."""

    CILIUM = "cilium"
    KUBE_PROXY = "kube-proxy"
    OTHER = "other"
    DNS = "dns"  # of a headless Service: the client picks one of the addresses of its name


class ProxiedService(Struct, frozen=True):
    """A connection of a ``client`` to a Service. It goes to the endpoint ``chosen``, which is "" if there is none."""

    proxy: ServiceProxy
    client: Endpoint
    service: Endpoint
    endpoints: tuple[ReadyEndpoint, ...]
    chosen: str = ""
    node: str = ""  # whose NodePort the client connects to

    @property
    def addresses(self) -> list[str]:
        """``ADDRESS:PORT`` of each endpoint."""
        return [endpoint.address for endpoint in self.endpoints]

    @property
    def is_chosen_by_client(self) -> bool:
        """Whether the client's socket already has the address of the endpoint."""
        return self.proxy in (ServiceProxy.CILIUM, ServiceProxy.DNS)

    def is_translated_by(self, sender: Endpoint) -> bool:
        """Return whether the packets of a sender have the endpoint's address when they enter OVN."""
        return self.is_chosen_by_client or (sender.kind == "node" and self.node in ("", sender.name))


def service_proxy(cluster: Cluster) -> ServiceProxy | None:
    """Return what handles Services in place of OVN; None if OVN does, or if the controller's flags are unknown."""
    return installed_proxy(cluster) if controller_flags(cluster).enable_lb is False else None


@object_fact
def installed_proxy(cluster: Cluster) -> ServiceProxy:
    """Return the proxy that has a DaemonSet. Cilium comes first, since it gets the packets before kube-proxy does.

    Raises ClusterError.
    """
    try:
        apps = {
            item.labels["k8s-app"] for item in cluster.all_objects(DAEMONSETS, label_selector=SERVICE_PROXIES)
        }
    except NotInSnapshotError as error:  # only OVN's answer is given then
        note_missed(error)
        return ServiceProxy.OTHER
    return next((proxy for proxy in ServiceProxy if proxy in apps), ServiceProxy.OTHER)


def proxied_service(
    cluster: Cluster, client: Endpoint, service: Endpoint, packet: Packet
) -> ProxiedService | None:
    """Return the endpoints that a proxy sends a packet to; None if none handles the packet. Raises ClusterError."""
    if client.kind in ("attachment", "address") or "rpl" in "".join(packet.ct):
        return None
    number = packet.dst_port
    node = _addressed_node(cluster, service, packet)
    if node:
        service, number = service_at_node_port(cluster, packet.protocol, number) or (service, number)
    if service.kind != "service":
        return None
    wanted = (packet.protocol, number)
    port = next((port for port in service_ports(service) if (port.protocol, port.number) == wanted), None)
    if port is None:
        return None
    proxy = installed_proxy(cluster) if client.kind == "node" or node else service_proxy(cluster)
    if proxy is None:
        return None
    endpoints = ready_endpoints(cluster, service, port.name, packet.family)
    if not node and _is_node_local(cluster, service):
        endpoints = [endpoint for endpoint in endpoints if endpoint.node == client.node]
    return ProxiedService(
        proxy,
        client,
        service,
        tuple(endpoints),
        endpoints[0].address if endpoints else "",
        node.name if node else "",
    )


def balanced_node_port(
    cluster: Cluster, client: Endpoint, destination: Endpoint, packet: Packet
) -> Endpoint | None:
    """Return the Service whose NodePort OVN translates for a client, with that address and port as its own.

    Returns None for any other packet. Raises ClusterError.
    """
    if (
        client.kind == "node"
        or "rpl" in "".join(packet.ct)
        or not _addressed_node(cluster, destination, packet)
    ):
        return None
    service, number = service_at_node_port(cluster, packet.protocol, packet.dst_port) or (None, 0)
    if service is None or not read_or(False, _is_balanced_for, cluster, client, packet):
        return None
    ports = (
        format_port(packet.dst_port, port.protocol.upper(), port.name)
        for port in service_ports(service)
        if (port.protocol, port.number) == (packet.protocol, number)
    )
    return replace(service, ips=(packet.ip_dst,), ports=tuple(ports))


def _is_balanced_for(cluster: Cluster, client: Endpoint, packet: Packet) -> bool:
    """Return whether the switch or the router of a client has a load balancer for a packet."""
    vip = with_port(packet.ip_dst, packet.dst_port)
    balancers = {
        row["_uuid"]
        for row in cluster.rows("nb", "Load_Balancer", ("_uuid", "protocol", "vips")).value
        if vip in row["vips"] and (row["protocol"] or "tcp") == packet.protocol
    }
    if not balancers:
        return False
    if balancers & _balancers_of(cluster, "Logical_Switch", client.switch):
        return True
    subnet = Subnet(cluster.source.get(Subnet.resource, "", client.switch))
    return subnet.is_routed and bool(balancers & _balancers_of(cluster, "Logical_Router", subnet.vpc))


def _balancers_of(cluster: Cluster, table: str, name: str) -> set[str]:
    rows = cluster.rows("nb", table, ("load_balancer",), where=(f'name="{name}"',)).value
    return {uuid for row in rows for uuid in many(row["load_balancer"])}


def headless_service(cluster: Cluster, client: Endpoint, service: Endpoint, packet: Packet) -> ProxiedService:
    """Return the endpoints that DNS gives a client, on the port of its packet to one of them. Raises ClusterError."""
    endpoints = tuple(
        ReadyEndpoint(with_port(backend.address, packet.dst_port or None), backend.pod, backend.node)
        for backend in published_backends(cluster, service)
        if (":" in backend.address) == (packet.family == 6)
    )
    return ProxiedService(
        ServiceProxy.DNS, client, service, endpoints, endpoints[0].address if endpoints else ""
    )


def _addressed_node(cluster: Cluster, destination: Endpoint, packet: Packet) -> Endpoint | None:
    """Return the node that a packet is for, if its port may be a NodePort."""
    if packet.dst_port in _NODE_PORTS and (
        destination.kind in ("node", "address") or destination.host_network
    ):
        return read_or(None, node_with_address, cluster, packet.ip_dst)
    return None


def service_at_node_port(cluster: Cluster, protocol: str, number: int) -> tuple[Endpoint, int] | None:
    """Return the Service with a NodePort, and its own port for it. Raises ClusterError."""
    for service in map(Service, cluster.objects(SERVICES)):
        for port in service.ports:
            if (port.protocol.lower(), port.node_port) == (protocol, number):
                return service_endpoint(service.raw), port.port
    return None


def proxy_class(cluster: Cluster, client: Endpoint, service: Endpoint) -> Hashable:
    """Return a value that is equal for clients whose connections a proxy treats alike. Raises ClusterError."""
    proxy = service_proxy(cluster) if service.kind == "service" else None
    if proxy is None and (service.kind != "service" or service.ips):
        return None
    if client.key in _endpoint_pods(cluster, service):
        return client.key
    return client.node if proxy is not ServiceProxy.CILIUM or _is_node_local(cluster, service) else None


@object_fact
def _endpoint_pods(cluster: Cluster, service: Endpoint) -> set[str]:
    names = (port.name for port in service_ports(service))
    return {endpoint.pod for name in names for endpoint in ready_endpoints(cluster, service, name)}


@object_fact
def endpoint_with_key(cluster: Cluster, key: str) -> Endpoint:
    """Return the pod or node with a key. Raises ClusterError."""
    return find_endpoint(cluster, key, "")


def chosen_receiver(cluster: Cluster, proxied: ProxiedService) -> Endpoint:
    """Return the pod behind the chosen endpoint; only its address if it has no port. Raises ClusterError."""
    host = host_of(proxied.chosen)
    address = Endpoint("address", host, ips=(host,))
    key = next(endpoint.pod for endpoint in proxied.endpoints if endpoint.address == proxied.chosen)
    if not key:
        return address
    namespace, _, name = key.partition("/")
    try:
        pod = known_port(cluster, logical_port(name, namespace, DEFAULT_PROVIDER))
        pod = pod or endpoint_with_key(cluster, key)
    except NotFoundError:
        return address
    return replace(pod, ips=(host,)) if pod.lsp and host in pod.ips else address


@object_fact
def _is_node_local(cluster: Cluster, service: Endpoint) -> bool:
    """Return whether a Service has ``internalTrafficPolicy: Local``."""
    spec = Service(cluster.source.get(SERVICES, service.namespace, service.name)).spec
    return spec.internal_traffic_policy == "Local"
