"""Find Services whose load balancers in OVN have stale endpoints, or none."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lookup import service_ports
from ko_tui.backend.cluster.port_bindings import PortBindings, port_bindings
from ko_tui.backend.cluster.question import fresh_facts, question
from ko_tui.backend.cluster.services import current_endpoints, host_of, lacks_ready_endpoint, stale_endpoints
from ko_tui.backend.finding import Finding
from ko_tui.backend.source import ENDPOINT_SLICES, SERVICES, Cancel
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.ports import ROWS_MAX_AGE, SETTLE_SECONDS
from ko_tui.backend.views import Service
from ko_tui.ovn.ovsdb.rows import Row

FAULTS_KEY = "stale services"  # in the cache
EMPTY_SERVICE = "service.empty"
"""The key for a Service without endpoints in both Kubernetes and OVN. That is normal if it is scaled to zero."""
_MAX_SINGLE_LISTS = 5  # for more Services, all EndpointSlices are listed at once


def service_faults(cluster: Cluster, cancel: Cancel | None = None) -> list[Finding]:
    """Return a fault for each Service with stale endpoints or none.

    If Kubernetes and OVN disagree on a live cluster, both are read again after SETTLE_SECONDS.
    """

    def read() -> list[Finding]:
        faults = _compare(cluster, port_bindings(cluster, max_age=ROWS_MAX_AGE), ROWS_MAX_AGE)
        agree = all(fault.key == EMPTY_SERVICE for fault in faults)
        if agree or not cluster.live or (cancel or Cancel()).wait(SETTLE_SECONDS):
            return faults
        with fresh_facts(), question():
            return _compare(cluster, port_bindings(cluster, max_age=SETTLE_SECONDS), 0.0)

    return cluster.cache.get(FAULTS_KEY, read, max_age=ROWS_MAX_AGE / 2).value


def _compare(cluster: Cluster, bindings: PortBindings, max_age: float) -> list[Finding]:
    """Compare the load balancers with the Services. These are listed only if a load balancer is suspect."""
    load_balancers = cluster.rows("nb", "Load_Balancer", ("name", "vips"), max_age=max_age).value
    suspects = _suspect_backends(load_balancers, bindings)
    services = map(Service, cluster.source.list(SERVICES).items if suspects else ())
    faults = [fault for service in services for fault in _check_service(cluster, service, suspects)]
    return [*faults, *_removed_services(cluster, load_balancers)]


def _removed_services(cluster: Cluster, load_balancers: Iterable[Row]) -> Iterator[Finding]:
    """Yield the Services that kube-ovn-controller took out of the load balancers, since they have no ready endpoint.

    A live cluster is not asked for its Services: they are checked only once the inventory has been read.
    """
    balanced = {host_of(str(vip)) for row in load_balancers for vip in row["vips"] or {}}
    if not balanced or (cluster.live and cluster.cache.peek("inventory") is None):
        return
    inventory = cached.value if (cached := cluster.cache.peek("inventory")) else cluster.inventory()
    services = (end for end in inventory.endpoints if end.kind == "service" and end.ips and end.ports)
    removed = [service for service in services if balanced.isdisjoint(service.ips)]
    if len(removed) > _MAX_SINGLE_LISTS:
        cluster.objects(ENDPOINT_SLICES)  # the question then takes those of each Service from this list
    for service in removed:
        if all(lacks_ready_endpoint(cluster, service, port.name) for port in service_ports(service)):
            yield make_fault(EMPTY_SERVICE, f"{service.namespace}/{service.name}", ", ".join(service.ips))


def _suspect_backends(load_balancers: Iterable[Row], bindings: PortBindings) -> dict[str, list[str]]:
    """Return the backends of each Service address that are in a subnet but on no port; "" for a VIP without any."""
    addresses = {address for port in bindings.ports.values() for address in port.addresses}
    subnets = ",".join(address for address in addresses if "/" in address)  # from the ports of routers

    def is_suspect(backend: str) -> bool:
        return not backend or (host_of(backend) not in addresses and in_networks(host_of(backend), subnets))

    suspects: dict[str, list[str]] = {}
    for load_balancer in load_balancers:
        for vip, backends in (load_balancer["vips"] or {}).items():
            for backend in filter(is_suspect, str(backends).split(",")):
                suspects.setdefault(host_of(str(vip)), []).append(backend)
    return suspects


def _check_service(
    cluster: Cluster, service: Service, suspects: Mapping[str, Sequence[str]]
) -> Iterator[Finding]:
    addresses_by_key: dict[str, set[str]] = {}
    for cluster_ip in service.cluster_ips:
        backends = suspects.get(cluster_ip, ())
        for backend in stale_endpoints(cluster, service.namespace, service.name, filter(None, backends)):
            addresses_by_key.setdefault("service.stale_endpoints", set()).add(host_of(backend))
        if "" in backends:
            has_endpoints = current_endpoints(cluster, service.namespace, service.name)
            key = "service.no_endpoints" if has_endpoints else EMPTY_SERVICE
            addresses_by_key.setdefault(key, set()).add(cluster_ip)
    for key, addresses in addresses_by_key.items():
        yield make_fault(key, service.key, ", ".join(sorted(addresses)))
