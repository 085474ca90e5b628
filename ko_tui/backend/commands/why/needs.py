"""Choose the connections that a running pod needs: to its gateways, to DNS and out of the cluster."""

from collections.abc import Iterator, Sequence
from ipaddress import ip_address
from typing import Literal, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port, has_port
from ko_tui.backend.access.cluster.pods import PINGER
from ko_tui.backend.access.kinds.attachments import parse_attachments
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, NETWORK_ANNOTATIONS, Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.workloads import DaemonSet
from ko_tui.backend.commands.status.connections import TargetCheck
from ko_tui.backend.commands.status.tracing import MAX_SERVERS, dns_servers
from ko_tui.backend.commands.trace.resolver import name_servers
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.model.vms.guest import read_guest
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.backend.paths.trace.next_hop import gateway_in_use
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.targets import PUBLIC_ADDRESSES, cluster_dns
from ko_tui.ovn.addresses import is_plain_address, split_addresses
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.texts.i18n import N_

Purpose = Literal["gateway", "dns", "outside"]
_ROUTES = ".kubernetes.io/routes"
_EXTERNAL_FLAG = "--external-address="


class ResolverUnread(TextOnly, frozen=True):
    key = "pod.resolver"
    severity = Severity.UNKNOWN
    title = N_("Its name server is not known")
    advice = N_("Read it in the pod: kubectl exec -n {namespace} {name} -- cat /etc/resolv.conf")
    namespace: str
    name: str
    evidence: str


class NeededConnection(NamedTuple):
    """A ``request`` from a ``nic``. It ``is_physical`` if the gateway of that NIC is on a physical network.

    A name server ``is_assumed`` if the resolv.conf of the pod is not known.
    """

    purpose: Purpose
    nic: Endpoint
    request: TraceRequest
    is_physical: bool
    may_probe: bool = True
    is_assumed: bool = False


class PodNeeds:
    """The connections of a ``pod`` and its attached NICs. ``endpoints`` has all Services."""

    def __init__(self, cluster: Cluster, pod: Endpoint, endpoints: Sequence[Endpoint]) -> None:
        self._cluster = cluster
        self._pod = pod
        self._endpoints = endpoints
        self._uses_dns = pod.kind != "attachment" or pod.has_default_route

    def gateways(self) -> Iterator[NeededConnection]:
        """Yield a ping for each address of each NIC."""
        for nic in (self._pod, *self._pod.attached):
            for address in (
                gateway_in_use(self._cluster, nic, each) for each in split_addresses(nic.gateway)
            ):
                if _can_send(nic, address) and self._guest_can_send(nic, address, needs_route=False):
                    yield self._connection("gateway", nic, address, Protocol.ICMP)

    def dns(self, traced: TargetCheck, *, for_probe: bool) -> Iterator[NeededConnection]:
        """Yield a query to each name server that is known and reached through OVN.

        Of a Service with many endpoints, only one is followed.
        """
        if not self._uses_dns:
            return
        given = read_or(None, given_name_servers, current_model(self._cluster), self._pod)
        is_assumed = given is None or not (given or is_address(self._pod.resolver))
        for server in self._name_servers(given or [self._pod.resolver], traced):
            nic = self._pod.nic_to(server.ips)
            if not (has_own_port(nic) and any(map(_is_remote, server.ips))):
                continue
            query = self._connection("dns", nic, server.key, Protocol.UDP, 53)
            family = ip_address(server.ips[0]).version if given and self._is_dual_stack(server) else 0
            servers = dns_servers(self._cluster, server, nic)
            backend = servers[0] if len(servers) > MAX_SERVERS and not for_probe else ""
            yield query._replace(
                request=replace(query.request, backend=backend, family=family), is_assumed=is_assumed
            )

    def unread_resolver(self) -> Iterator[Finding]:
        """Yield why the name servers of a pod in a live cluster are not known."""
        pod = self._pod
        if not (self._uses_dns and self._cluster.live and has_own_port(pod)):
            return
        try:
            given_name_servers(current_model(self._cluster), pod)
        except UnreadError as error:
            yield Finding.of(ResolverUnread(pod.namespace, pod.name, error.reason))

    def ways_out(self, *, for_probe: bool) -> Iterator[NeededConnection]:
        """Yield a connection for each IP family. A probe pings only what the cluster's own pinger does."""
        pinged = read_or((), _pinged_addresses, self._cluster) if for_probe else ()
        nic = self._pod.nic_to(())
        if nic.kind == "attachment" and not nic.has_default_route:
            return
        if nic.kind == "pod" and _leaves_by_other_network(current_model(self._cluster), nic):
            return
        for public in PUBLIC_ADDRESSES:
            if not (_can_send(nic, public) and self._guest_can_send(nic, public, needs_route=True)):
                continue
            if own := [address for address in pinged if (":" in address) == (":" in public)]:
                yield self._connection("outside", nic, own[0], Protocol.ICMP)
            else:
                yield self._connection("outside", nic, public, Protocol.TCP, 443)._replace(may_probe=False)

    def _is_dual_stack(self, server: Endpoint) -> bool:
        return any(end.key == server.key and len(end.ips) > 1 for end in self._endpoints)

    def _guest_can_send(self, nic: Endpoint, address: str, *, needs_route: bool) -> bool:
        guest = read_or(None, read_guest, current_model(self._cluster), nic) if ":" in address else None
        own = guest.nic_on(nic.lsp) if guest else None
        return not (own and own.lacks_ipv6(needs_route=needs_route))

    def _name_servers(self, addresses: Sequence[str], traced: TargetCheck) -> Iterator[Endpoint]:
        pod = self._pod
        services = [end for end in self._endpoints if end.kind == "service"]
        for address in addresses:
            if is_address(address):
                owners = (replace(end, ips=(address,)) for end in services if address in end.ips)
                yield next(owners, Endpoint("address", address, ips=(address,)))
            elif address == CLUSTER_DNS:
                yield from filter(None, [cluster_dns(services)])
            elif summary := traced.results.get(pod.key):  # an older snapshot lacks the dnsPolicy
                yield from (end for end in services if end.key == summary.request.destination)

    def _connection(
        self, purpose: Purpose, nic: Endpoint, destination: str, protocol: Protocol, port: int = 0
    ) -> NeededConnection:
        subnet = read_or(None, current_model(self._cluster).object, Subnet, nic.switch)
        is_physical = bool(subnet.spec.vlan and not subnet.spec.logical_gateway if subnet else nic.vlan)
        request = TraceRequest(nic.key, destination, protocol, port, engine="local")
        return NeededConnection(purpose, nic, request, is_physical, may_probe=not nic.vm)


@fact("resolv.conf")
def given_name_servers(model: Model, pod: Endpoint) -> Sequence[str]:
    """Return the name servers in the resolv.conf of a pod; none for most snapshots and guests. Raises UnreadError."""
    if pod.vm and pod.resolver != CLUSTER_DNS:  # otherwise KubeVirt passes on those of the launcher
        return ()
    is_readable = model.cluster.live or is_address(pod.resolver)
    return name_servers(model.cluster, pod) if is_readable else ()


def _leaves_by_other_network(model: Model, nic: Endpoint) -> bool:
    """Return whether a pod requests its default route on a NIC outside of OVN, as a gateway does."""
    pod = read_or(None, model.object, Pod, nic.pod_key)
    if pod is None:
        return False
    routes = (
        value
        for key, value in pod.annotations.items()
        if key.endswith(_ROUTES) and not has_port(key.removesuffix(_ROUTES))
    )
    return any('/0"' in value for value in routes) or bool(
        parse_attachments(pod, NETWORK_ANNOTATIONS[1], having="default-route")
    )


def _can_send(nic: Endpoint, address: str) -> bool:
    """Return whether a NIC sends its packets for an address into OVN."""
    return has_own_port(nic) and _is_remote(address) and bool(nic.ip(ip_address(address).version))


def _is_remote(address: str) -> bool:
    return is_plain_address(address) and not ip_address(address).is_loopback


def _pinged_addresses(cluster: Cluster) -> list[str]:
    """Return the external addresses that kube-ovn-pinger tests. Raises KoError."""
    pinger = DaemonSet(cluster.source.get(DaemonSet.resource, cluster.namespace, PINGER))
    flags = (flag for container in pinger.pod_spec.containers for flag in container.args or ())
    values = [flag.removeprefix(_EXTERNAL_FLAG) for flag in flags if flag.startswith(_EXTERNAL_FLAG)]
    return list(filter(is_plain_address, split_addresses(",".join(values))))
