"""Find the Services that have no endpoints."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lookup import service_ports
from ko_tui.backend.cluster.services import current_endpoints, host_of, lacks_ready_endpoint
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.services import Service
from ko_tui.backend.model.ports import ROWS_MAX_AGE
from ko_tui.backend.source import ENDPOINT_SLICES, SERVICES
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.ovn.ovsdb.rows import Row

FAULTS_KEY = "empty services"  # in the cache
EMPTY_SERVICE = "service.empty"
"""The key for a Service without endpoints in both Kubernetes and OVN. That is normal if it is scaled to zero."""
_MAX_SINGLE_LISTS = 5  # for more Services, all EndpointSlices are listed at once


def add_empty_services(cluster: Cluster, health: Health) -> None:
    """Add a fault for each Service without endpoints in both Kubernetes and OVN.

    The Services of a live cluster are not listed for this, so some are found only once the inventory has been read.
    """

    def read() -> tuple[list[Finding], bool]:
        balancers = cluster.rows("nb", "Load_Balancer", ("name", "vips"), max_age=ROWS_MAX_AGE).value
        is_listed = not cluster.live or cluster.cache.peek("inventory") is not None
        removed = _removed_services(cluster, balancers) if is_listed else ()
        return [*_without_backends(cluster, balancers), *removed], is_listed

    faults, health.services_listed = cluster.cache.get(FAULTS_KEY, read, max_age=ROWS_MAX_AGE / 2).value
    health.faults.extend(faults)


def _without_backends(cluster: Cluster, load_balancers: Iterable[Row]) -> Iterator[Finding]:
    """Yield the Services without endpoints that have a VIP without backends. They are listed only if there is one."""
    vips = (item for row in load_balancers for item in (row["vips"] or {}).items())
    empty = {host_of(str(vip)) for vip, backends in vips if not backends}
    for service in map(Service, cluster.source.list(SERVICES).items if empty else ()):
        addresses = sorted(empty.intersection(service.cluster_ips))
        if addresses and not current_endpoints(cluster, service.namespace, service.name):
            yield make_fault(EMPTY_SERVICE, service.key, ", ".join(addresses))


def _removed_services(cluster: Cluster, load_balancers: Iterable[Row]) -> Iterator[Finding]:
    """Yield the Services that kube-ovn-controller took out of the load balancers for lack of ready endpoints."""
    balanced = {host_of(str(vip)) for row in load_balancers for vip in row["vips"] or {}}
    if not balanced:
        return
    inventory = cached.value if (cached := cluster.cache.peek("inventory")) else cluster.inventory()
    services = (end for end in inventory.endpoints if end.kind == "service" and end.ips and end.ports)
    removed = [service for service in services if balanced.isdisjoint(service.ips)]
    if len(removed) > _MAX_SINGLE_LISTS:
        cluster.objects(ENDPOINT_SLICES)  # the question then takes those of each Service from this list
    for service in removed:
        if all(lacks_ready_endpoint(cluster, service, port.name) for port in service_ports(service)):
            yield make_fault(EMPTY_SERVICE, f"{service.namespace}/{service.name}", ", ".join(service.ips))
