"""Find the Service behind the address in a load balancer's flow."""

from collections.abc import Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import service_endpoint
from ko_tui.backend.access.source import SERVICES
from ko_tui.ovn.object_ref import ObjectRef


def services_by_address(cluster: Cluster) -> Mapping[str, ObjectRef]:
    """Return the Services by each of their addresses, cached for a minute. Raises ClusterError."""

    def read() -> dict[str, ObjectRef]:
        return {
            address: ObjectRef("Service", service.name, namespace=service.namespace)
            for service in map(service_endpoint, cluster.source.list(SERVICES).items)
            for address in (*service.ips, *service.outside)
        }

    return cluster.cache.get("services by address", read, max_age=60).value
