"""Prepare the nodes of a path for capturing: read their interfaces and their drop counters."""

import time
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.counters import read_drop_counters
from ko_tui.backend.commands.follow.evidence import LossEvidence, nodes_with
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import CapturePoint, PathCapture
from ko_tui.backend.commands.follow.points import nodes_to_watch
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.chassis import tunnel_types
from ko_tui.backend.model.facts.nodes import in_userspace
from ko_tui.backend.model.facts.routes import Link, parse_links
from ko_tui.backend.model.facts.switch_ports import switch_ports
from ko_tui.backend.model.facts.tunnel_devices import TUNNEL_DEVICES
from ko_tui.backend.network.nodes.daemons import SwitchSilent
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr

MAX_NODES = 30


class Tap(NamedTuple):
    """Where one tcpdump runs."""

    node: str
    netns: str = ""
    interface: str = "any"


class NodeInterfaces(Struct, frozen=True):
    """The network interfaces of a node."""

    links: Mapping[int, Link]  # by interface index
    points: dict[str, CapturePoint | None]  # by name; None for one that packets only pass between two points

    @property
    def tunnel_device(self) -> str:
        """The tunnel device that the node has or should have; "" with the userspace datapath."""
        return next((name for name, point in self.points.items() if point and point.is_of_tunnel), "")

    def mtu(self, interface: str) -> int:
        """Return the MTU of an interface; 0 if the node has none of that name."""
        return next((link.mtu for link in self.links.values() if link.name == interface), 0)


class WatchedNodes(Struct, frozen=True):
    """The nodes on which the packets of a connection are captured."""

    interfaces: Mapping[str, NodeInterfaces]
    taps: Sequence[Tap]
    unwatched: dict[str, str]  # node -> why it cannot be watched; captures that fail add to it
    without_vswitchd: Sequence[str]  # nodes whose ovs-vswitchd does not respond
    evidence: LossEvidence
    counters_read_at: float  # time.monotonic()


def prepare_nodes(
    cluster: Cluster, paths: Sequence[PathCapture], cancel: Cancel, others: Sequence[str] = ()
) -> WatchedNodes:
    """Read the nodes that the paths may pass, then ``others``, at most MAX_NODES in all.

    Raises ClusterError if none can be read.
    """
    nodes = nodes_to_watch(cluster, paths)
    unwatched = dict.fromkeys(nodes[MAX_NODES:], tr("at most {most} nodes are watched", most=MAX_NODES))
    nodes = list(dict.fromkeys([*nodes, *others]))[:MAX_NODES]
    without_vswitchd = nodes_with(cluster, SwitchSilent, nodes)
    points = {point for path in paths for point in path.points if point.node} | {
        CapturePoint("node", node, "") for node in nodes
    }

    responding = set(nodes).difference(without_vswitchd)
    switch_counters = cluster.pool.submit(read_drop_counters, cluster, only=responding, cancel=cancel)
    counters_read_at = time.monotonic()
    kernels = KernelDrops(cluster, paths[0].packet.family)
    kernels.growth.start(points)
    interfaces, errors = _read_all_interfaces(cluster, nodes, cancel)
    links = {(node, link.name): link for node in interfaces for link in interfaces[node].links.values()}
    evidence = LossEvidence(cluster, switch_counters.result(), kernels, cancel, links)

    taps = [Tap(node) for node in interfaces]
    for point in points:
        if point.netns and point.node in interfaces:  # inside a gateway pod
            interfaces[point.node].points[point.interface] = point
            taps.append(Tap(point.node, point.netns, point.interface))
    return WatchedNodes(interfaces, taps, unwatched | errors, without_vswitchd, evidence, counters_read_at)


def _read_all_interfaces(
    cluster: Cluster, nodes: Sequence[str], cancel: Cancel
) -> tuple[dict[str, NodeInterfaces], dict[str, str]]:
    """Return the interfaces of each node, and the error of each node that failed. Raises it if all failed."""
    interfaces = {}
    errors = {}
    for node, result in map_parallel(nodes, partial(_read_interfaces, cluster), cancel=cancel):
        if not isinstance(result, KoError):
            interfaces[node] = result
            continue
        errors[node] = result.what
        if len(errors) == len(nodes):
            raise result
    return interfaces, errors


def _read_interfaces(cluster: Cluster, node: str) -> NodeInterfaces:
    points = _bridge_points(cluster, node)
    links = parse_links(
        require_success(cluster.run(cluster.ovs(node), ("ip", "link", "show"), timeout=10)).stdout
    )
    points |= dict.fromkeys(link.name for link in links if link.name.startswith(("genev_sys", "vxlan_sys")))
    for name in _tunnel_devices(cluster, node, links):
        points[name] = CapturePoint("tunnel_device", node, name, name)
    return NodeInterfaces({link.number: link for link in links}, points)


def _tunnel_devices(cluster: Cluster, node: str, links: Sequence[Link]) -> list[str]:
    """Return the tunnel devices that a node has, or else those that it should have."""
    names = {link.name for link in links}
    if devices := [name for name in TUNNEL_DEVICES.values() if name in names]:
        return devices
    try:
        types = set() if in_userspace(current_model(cluster), node) else tunnel_types(cluster, node)
    except KoError as error:  # the packets can be counted without the southbound database
        note_missed(error)
        return []
    return [name for kind, name in TUNNEL_DEVICES.items() if kind in types]


def _bridge_points(cluster: Cluster, node: str) -> dict[str, CapturePoint | None]:
    """Return the point of each port of br-int; None for those without a logical port."""
    endpoints = {endpoint.lsp: endpoint for endpoint in cluster.inventory().endpoints if endpoint.lsp}
    points: dict[str, CapturePoint | None] = {}
    for port in switch_ports(cluster, node).ports:
        endpoint = endpoints.get(port.lsp)
        if not port.lsp:
            points[port.name] = None
        elif endpoint is not None and endpoint.kind == "node":
            points[port.name] = CapturePoint("node", node, port.name, port.name)
        else:
            points[port.name] = CapturePoint("pod", node, endpoint.key if endpoint else port.lsp, port.name)
    return points
