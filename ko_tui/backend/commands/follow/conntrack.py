"""Read a node's connection tracking: the endpoints of open connections, and full tables."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.kernel import Kernel
from ko_tui.backend.commands.follow.model import cause
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.trace.model import TracePlan, TraceResult
from ko_tui.errors import KoError
from ko_tui.ovn.output.conntrack import parse_connections
from ko_tui.ovn.packet import with_port
from ko_tui.util.regex import regex

_ZONE = regex(r"(?m)^(\S+) (\d+)$")
_ZONE_LIMIT = regex(r"(?m)^zone=(\d+),limit=(\d+),count=(\d+)")


def tracked_endpoints(cluster: Cluster, plan: TracePlan) -> dict[int, str]:
    """Return client port -> endpoint, for the source's open connections through a load balancer.

    They may lead to other endpoints than OVN would choose for a new connection. The sender itself is left out.
    """
    packet = plan.packet
    if not plan.source.lsp or plan.destination.kind not in ("service", "address"):
        return {}
    try:
        node = Kernel.of_node(cluster, plan.source.node)
    except KoError:  # the node is then reported as not watched
        return {}
    zone = _zones_by_port(cluster, node).get(plan.source.lsp)
    if zone is None:
        return {}
    output = node.read(cluster, "ovs-appctl", "--timeout=5", "dpctl/dump-conntrack", f"zone={zone}")
    service = (packet.protocol, packet.ip_dst, packet.dst_port)
    endpoints = {}
    for connection in parse_connections(output or ""):
        request = connection.original
        reply = connection.reply
        is_to_service = (connection.protocol, request.destination, request.destination_port) == service
        if is_to_service and reply.source not in (packet.ip_src, packet.ip_dst):
            endpoints[request.source_port or 0] = with_port(reply.source, reply.source_port or 0)
    return endpoints


def check_conntrack_table(cluster: Cluster, node: str) -> Finding | None:
    """Return a finding if the conntrack table of a node's kernel is full."""
    kernel = Kernel.of_node(cluster, node)
    values = [kernel.sysctl(cluster, f"net.netfilter.nf_conntrack_{name}") for name in ("count", "max")]
    used, limit = (int(value) if value and value.isdecimal() else 0 for value in values)
    return cause("conntrack_full", node=node, used=used, limit=limit) if 0 < limit <= used else None


def check_conntrack_zones(cluster: Cluster, node: str, result: TraceResult) -> Finding | None:
    """Return a finding if a conntrack zone that a traced packet may use is at its limit (ovs-dpctl(8))."""
    kernel = Kernel.of_node(cluster, node)
    limits = kernel.read(cluster, "ovs-appctl", "--timeout=5", "dpctl/ct-get-limits")
    for zone, limit, used in _ZONE_LIMIT.findall(limits or ""):
        if not 0 < int(limit) <= int(used):
            continue
        port = next(
            (port for port, number in _zones_by_port(cluster, kernel).items() if number == zone), zone
        )
        if not _is_port_of_other_pod(cluster, port, result):
            return cause("zone_full", node=node, port=port, used=used, limit=limit)
    return None


def _is_port_of_other_pod(cluster: Cluster, port: str, result: TraceResult) -> bool:
    is_on_path = port in (result.plan.source.lsp, *result.explained.trace.outputs)
    return not is_on_path and any(endpoint.lsp == port for endpoint in cluster.inventory().endpoints)


def _zones_by_port(cluster: Cluster, node: Kernel) -> dict[str, str]:
    output = node.read(cluster, "ovn-appctl", "--timeout=5", "-t", "ovn-controller", "ct-zone-list")
    return dict(_ZONE.findall(output or ""))
