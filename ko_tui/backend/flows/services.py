"""Services."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import service_endpoint
from ko_tui.backend.source import SERVICES
from ko_tui.ovn.explain.model import ObjectRef


def services_by_address(cluster: Cluster) -> Mapping[str, ObjectRef]:
    """Return the Services by each of their addresses, at most a minute old. Raises ClusterError kinds."""

    def ask() -> dict[str, ObjectRef]:
        ends = [service_endpoint(service) for service in cluster.source.list(SERVICES).items]
        things = [(end, ObjectRef("Service", end.name, namespace=end.namespace)) for end in ends]
        return {address: thing for end, thing in things for address in (*end.ips, *end.outside)}

    return cluster.cache.get("services by address", ask, max_age=60).value
