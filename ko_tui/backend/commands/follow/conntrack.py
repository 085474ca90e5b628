"""Read a node's connection tracking: the endpoints of open connections, and full tables."""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.kernel_counters import read_now
from ko_tui.backend.commands.follow.model import cause
from ko_tui.backend.commands.follow.stacks import Stacks, switch_output
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.ovn.output.conntrack import parse_connections
from ko_tui.ovn.packet import with_port
from ko_tui.util.regex import regex

_ZONE = regex(r"(?m)^(\S+) (\d+)$")
_ZONE_LIMIT = regex(r"(?m)^zone=(\d+),limit=(\d+),count=(\d+)")
_NEARLY_FULL = 0.8
_MAX_READS = 5


class _Usage(NamedTuple):
    """The connections in a zone, or in the whole table. A limit of 0 means none."""

    used: int
    limit: int
    zone: str = ""


def tracked_endpoints(cluster: Cluster, plan: TracePlan) -> dict[int, str]:
    """Return client port -> endpoint, for the source's open connections through a load balancer.

    They may lead to other endpoints than OVN would choose for a new connection. The sender itself is left out.
    Raises ClusterError.
    """
    packet = plan.packet
    if not (plan.source.lsp and plan.source.node) or plan.destination.kind not in ("service", "address"):
        return {}
    node = plan.source.node
    zone = _zones_by_port(cluster, node).get(plan.source.lsp)
    if zone is None:
        return {}
    output = switch_output(cluster, node, "ovs-appctl", "--timeout=5", "dpctl/dump-conntrack", f"zone={zone}")
    service = (packet.protocol, packet.ip_dst, packet.dst_port)
    endpoints = {}
    for connection in parse_connections(output):
        request = connection.original
        reply = connection.reply
        is_to_service = (connection.protocol, request.destination, request.destination_port) == service
        if is_to_service and reply.source not in (packet.ip_src, packet.ip_dst):
            endpoints[request.source_port or 0] = with_port(reply.source, reply.source_port or 0)
    return endpoints


def check_conntrack_table(stacks: Stacks, node: str) -> Finding | None:
    """Return a finding if the conntrack table of a node's kernel is full."""

    def read() -> list[_Usage]:
        files = (f"/proc/sys/net/netfilter/nf_conntrack_{name}" for name in ("count", "max"))
        values = (read_now(stacks.of_node(node), "cat", file).strip() for file in files)
        used, limit = (int(value) if value.isdecimal() else 0 for value in values)
        return [_Usage(used, limit)]

    with stacks.reading(node):
        if full := next(_at_limit(read), None):
            return cause("conntrack_full", node=node, used=full.used, limit=full.limit)
    return None


def check_conntrack_zones(stacks: Stacks, node: str, result: Connection) -> Finding | None:
    """Return a finding if a conntrack zone that a traced packet may use is at its limit (ovs-dpctl(8))."""
    cluster = stacks.cluster

    def read() -> list[_Usage]:
        limits = switch_output(cluster, node, "ovs-appctl", "--timeout=5", "dpctl/ct-get-limits")
        return [_Usage(int(used), int(limit), zone) for zone, limit, used in _ZONE_LIMIT.findall(limits)]

    with stacks.reading(node):
        for used, limit, zone in _at_limit(read):
            port = next(
                (port for port, number in _zones_by_port(cluster, node).items() if number == zone), zone
            )
            if not _is_port_of_other_pod(cluster, port, result):
                return cause("zone_full", node=node, port=port, used=used, limit=limit)
    return None


def _at_limit(read: Callable[[], list[_Usage]]) -> Iterator[_Usage]:
    """Yield each full table or zone once. Read again while one is nearly full: an entry may just have expired."""
    full = set()
    for _ in range(_MAX_READS):
        suspects = [usage for usage in read() if 0 < usage.limit * _NEARLY_FULL <= usage.used]
        for usage in suspects:
            if usage.used >= usage.limit and usage.zone not in full:
                full.add(usage.zone)
                yield usage
        if all(usage.zone in full for usage in suspects):
            return


def _is_port_of_other_pod(cluster: Cluster, port: str, result: Connection) -> bool:
    is_on_path = port in (result.plan.source.lsp, *result.explained.trace.outputs)
    return not is_on_path and any(endpoint.lsp == port for endpoint in cluster.inventory().endpoints)


def _zones_by_port(cluster: Cluster, node: str) -> dict[str, str]:
    output = switch_output(cluster, node, "ovn-appctl", "--timeout=5", "-t", "ovn-controller", "ct-zone-list")
    return dict(_ZONE.findall(output))
