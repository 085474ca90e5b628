"""Notice that a Service was pointed at a port on which its pods may not listen. OVN delivers to any port."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.ovn.packet import host_of, split_port


def target_ports(result: Connection | None) -> set[int]:
    """Return the ports of the endpoints that a trace is balanced to; none if it is not balanced."""
    ports = (split_port(endpoint)[1] for endpoint in (result.leg.service_endpoints if result else ()))
    return {int(port) for port in ports if port}


def container_ports(cluster: Cluster, result: Connection | None) -> set[int]:
    """Return the ports that one pod behind a trace's Service declares now; none if no pod can be read."""
    addresses = set(map(host_of, result.leg.service_endpoints if result else ()))
    pods = (end for end in cluster.inventory().endpoints if end.kind in ("pod", "vm") and end.lsp)
    pod = next((pod for pod in pods if addresses.intersection(pod.ips)), None)
    item = read_or(None, cluster.source.get, PODS, pod.namespace, pod.name) if pod else None
    return {port.port for port in Pod(item).ports} if item else set()
