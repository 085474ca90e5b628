"""The state of a node that decides about packets: its daemons, tunnel addresses, routes and interfaces.

Results are cached for MAX_AGE. If a command cannot run on a node, its result is unknown or empty, and
:func:`node_error` has the reason. The same goes, without an error, for a node that a ``NodeLimit`` leaves out.
Sources: ovs-vswitchd(8), ovn-controller(8), ovs-vswitchd.conf.db(5).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache, partial
from ipaddress import ip_network
from typing import NamedTuple

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.chassis import in_userspace, tunnel_addresses, tunnel_addresses_by_node
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.node_limit import may_query
from ko_tui.backend.cluster.packet_findings import packet_finding
from ko_tui.backend.cluster.rejected_flows import rejected_flow
from ko_tui.backend.cluster.routes import route_to
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.switch_ports import switch_ports
from ko_tui.backend.cluster.tunnel_devices import (
    TUNNEL_DEVICE,
    BrokenDevice,
    check_tunnel_device,
    peers_without_route,
    read_links,
)
from ko_tui.backend.finding import Finding
from ko_tui.backend.source import NotInSnapshotError
from ko_tui.errors import ClusterError, KoError
from ko_tui.ovn.addresses import parse_address
from ko_tui.ovn.output.daemon_errors import silence_kind, why_silent
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.ovn.verdict import Verdict
from ko_tui.util.regex import regex

MAX_AGE = 10.0  # seconds
DAEMON_SECONDS = 2  # for the response of a daemon
RUN_SECONDS = 5.0  # for the whole exec
# The limits of the userspace datapath before Open vSwitch 3.3, and since then (lib/dpif-netdev.c).
MAX_RECIRCULATIONS = (6, 8)

_VSCTL = ("ovs-vsctl", f"--timeout={DAEMON_SECONDS}")
_VSWITCHD = ("ovs-appctl", "-T", str(DAEMON_SECONDS), "-t", "ovs-vswitchd")
_CONNECTION_STATUS = ("ovn-appctl", "-T", str(DAEMON_SECONDS), "-t", "ovn-controller", "connection-status")
_SHOW_ROUTES = (*_VSWITCHD, "ovs/route/show")
_PING_BUSY_VSWITCHD = ("ovs-appctl", "-T", "4", "-t", "ovs-vswitchd", "version")
_COLUMNS = "--columns=name,type,ofport,link_state,external_ids"
# Without the tunnels, whose number grows with the cluster.
_FIND_INTERFACES = (*_VSCTL, "--format=json", _COLUMNS, "find", "Interface", "type!=geneve", "type!=vxlan")
_IS_DOWN = ("link_state=down", "type!=internal")
# Older snapshots have only this.
_FIND_DOWN = (*_VSCTL, "--format=json", "--columns=name,external_ids", "find", "Interface", *_IS_DOWN)
_ROUTE = regex(r"^\w+: (\S+) dev (\S+)(.*)$", re.MULTILINE)


class NodeToolOutput(NamedTuple):
    """What a tool printed on a node. ``error`` is set if the tool could not be run at all."""

    stdout: str = ""
    daemon_problem: str = ""  # why the tool's daemon did not respond
    daemon_is_stopped: bool = False
    error: KoError | None = None
    run: CommandRun | None = None  # if it succeeded


class TunnelState(NamedTuple):
    """What is wrong with the tunnels of a node: its ``device``, or the routes to the ``unrouted`` nodes."""

    device: BrokenDevice | None = None
    unrouted: frozenset[str] = frozenset()
    error: KoError | None = None


class _Interfaces(NamedTuple):
    down: Mapping[str, str]
    attached: Mapping[str, str]


class _Route(NamedTuple):
    prefix: str
    device: str
    is_local: bool  # the prefix is an address of the node


def prefetch_node_state(cluster: Cluster, nodes: Iterable[str]) -> None:
    """Read the state of Open vSwitch on these nodes in parallel, so that no trace has to wait for it."""
    if cluster.live:
        _run_tools(cluster, nodes, _FIND_INTERFACES, _SHOW_ROUTES)


def node_error(cluster: Cluster, node: str) -> KoError | None:
    """Return why commands cannot run on a node of a live cluster, or None."""
    return _show_routes(cluster, node).error


def checked_senders(cluster: Cluster, queried: Iterable[str], receivers: Iterable[str]) -> frozenset[str]:
    """Return the ``queried`` nodes whose state could be read; none unless all ``receivers`` are among them."""
    checked = frozenset(node for node in queried if not cluster.live or _was_read(cluster, node))
    return checked if checked.issuperset(filter(None, receivers)) else frozenset()


def _was_read(cluster: Cluster, node: str) -> bool:
    return not node_error(cluster, node) and attached_ports(cluster, node) is not None


def unresponsive_controllers(cluster: Cluster, nodes: Iterable[str]) -> list[str]:
    """Return the nodes whose ovn-controller does not respond or is not connected, so that their flows may be stale."""
    if not cluster.live:
        return []
    nodes = list(filter(None, nodes))
    _run_tools(cluster, nodes, _CONNECTION_STATUS)
    outputs = {node: _run_tool(cluster, node, *_CONNECTION_STATUS) for node in nodes}
    return [
        node
        for node, output in outputs.items()
        if output.daemon_problem or output.stdout.strip() == "not connected"
    ]


def vswitchd_problem(cluster: Cluster, node: str) -> str:
    """Return why the ovs-vswitchd of a node does not respond, or ""."""
    return _show_routes(cluster, node).daemon_problem


def node_fault(cluster: Cluster, node: str, *, by_tunnel: bool = True) -> Finding | None:
    """Return why a node forwards no packets, none ``by_tunnel``, or not by its flows; None if no reason is found.

    Raises ClusterError if the southbound database cannot be read.
    """
    if vswitchd_problem(cluster, node):
        return _vswitchd_fault(cluster, node)
    devices = {
        route.prefix.partition("/")[0]: route.device for route in _routes(cluster, node) if route.is_local
    }
    addresses = tunnel_addresses(cluster, node) if devices and by_tunnel else []
    if addresses and misplaced_tunnel_addresses(addresses, devices) == addresses:
        return packet_finding("tunnel_address", Verdict.DROPPED, node=node, address=", ".join(addresses))
    if node and may_query(node) and (flow := rejected_flow(cluster, node)):
        return packet_finding(
            "flows_rejected", Verdict.UNKNOWN, node=node, own=flow.own, central=flow.central
        )
    return None


def _vswitchd_fault(cluster: Cluster, node: str) -> Finding | None:
    """Return the effect of an ovs-vswitchd that does not respond. The kernel keeps forwarding known connections."""
    is_userspace = in_userspace(cluster, node)
    if _show_routes(cluster, node).daemon_is_stopped:
        if is_userspace:
            return packet_finding("no_switch", Verdict.DROPPED, node=node)
        return packet_finding("no_new_connections", Verdict.UNKNOWN, node=node)
    if is_userspace and _run_tool(cluster, node, *_PING_BUSY_VSWITCHD).daemon_problem:
        return packet_finding("silent_switch", Verdict.UNKNOWN, node=node)
    return None


def tunnel_state(cluster: Cluster, node: str) -> TunnelState:
    """Return the state of the tunnels of a node with the kernel datapath; no faults for any other node.

    Raises ClusterError if the southbound database cannot be read.
    """
    if not node or not may_query(node):
        return TunnelState()

    def fetch() -> TunnelState:
        routes = _routes(cluster, node)
        if (cluster.live and not routes) or in_userspace(cluster, node):
            return TunnelState()
        addresses = tunnel_addresses_by_node(cluster)
        # A device has a link-local route only while it is up. Without IPv6 it never has one.
        is_up = any(TUNNEL_DEVICE.match(route.device) for route in routes)
        try:
            if not is_up and (device := check_tunnel_device(cluster, node, read_links(cluster, node))):
                return TunnelState(device)
            return TunnelState(unrouted=frozenset(peers_without_route(cluster, node, addresses)))
        except KoError as error:
            return TunnelState(error=error if cluster.live else None)

    return cluster.cache.get(("tunnel state", node), fetch, max_age=MAX_AGE).value


def misplaced_tunnel_addresses(
    addresses: Iterable[str], devices: Mapping[str, str], device: str = ""
) -> list[str]:
    """Return those tunnel addresses of a node that are not on a suitable device.

    ``devices`` has the device of each address of the node. Only ``device`` is suitable if it exists, and otherwise any
    but ovn0, which leads into OVN.
    """
    suitable = {device} if device in devices.values() else set(devices.values()) - {"ovn0"}
    return [address for address in addresses if devices.get(address) not in suitable]


def lacks_ovn0(cluster: Cluster, node: str) -> bool:
    """Return whether a node has no route through ovn0, its interface to the pods; False if that is unknown."""
    routes = _routes(cluster, node)
    # A local route remains when the link is down.
    return bool(routes) and not any(route.device == "ovn0" and not route.is_local for route in routes)


def device_to(cluster: Cluster, node: str, address: str) -> str | None:
    """Return the device through which a node sends to an address; "" without a route, None if its routes are unknown.

    Open vSwitch 3.5 omits routes whose source address is on another device, so the kernel confirms any result but
    ovn0. Raises ClusterError if that fails.
    """
    routes = _routes(cluster, node)
    target = parse_address(address)
    if not routes or target is None:
        return None
    matching = [
        (network.prefixlen, route.device)
        for route in routes
        if target in (network := ip_network(route.prefix))
    ]
    if matching and max(matching)[1] == "ovn0":
        return "ovn0"
    fetch = partial(route_to, cluster, cluster.ovs(node), address)
    return cluster.cache.get(("route", node, address), fetch, max_age=MAX_AGE).value.interface


def interfaces_down(cluster: Cluster, node: str) -> Mapping[str, str]:
    """Return the logical port of each interface of a node that is down; "" for a NIC."""
    if not node or not may_query(node):
        return {}
    output = _run_tool(cluster, node, *_FIND_INTERFACES)
    if isinstance(output.error, NotInSnapshotError):
        return _ports_by_name(parse_table(_run_tool(cluster, node, *_FIND_DOWN).stdout))
    return _parse_interfaces(output.stdout).down


def attached_ports(cluster: Cluster, node: str, *, max_age: float = MAX_AGE) -> Mapping[str, str] | None:
    """Return the logical ports that have a device on a node, each with its pod's netns; None if that is unknown."""
    table = _run_tool(cluster, node, *_FIND_INTERFACES, max_age=max_age).stdout
    return _parse_interfaces(table).attached if table else None


def pod_netns(cluster: Cluster, node: str, lsp: str) -> tuple[str, CommandRun]:
    """Return the network namespace behind a logical port, or "", and the command that shows it. Raises ClusterError.

    This takes no exec if the state of the node has been read.
    """
    run = _run_tool(cluster, node, *_FIND_INTERFACES).run
    if run is not None and (netns := _parse_interfaces(run.stdout).attached.get(lsp)):
        return netns, run
    listing = switch_ports(cluster, node)
    return next((port.netns for port in listing.ports if port.lsp == lsp), ""), listing.run


@lru_cache(maxsize=64)  # every trace needs those of its nodes
def _parse_interfaces(table: str) -> _Interfaces:
    rows = parse_table(table)
    # Open vSwitch cannot see the state of an internal interface that was moved into a pod.
    down = (row for row in rows if row["link_state"] == "down" and row["type"] != "internal")
    working = (row["external_ids"] or {} for row in rows if row["ofport"] != -1)
    attached = {ids["iface-id"]: ids.get("pod_netns", "") for ids in working if "iface-id" in ids}
    return _Interfaces(_ports_by_name(down), attached)


def _ports_by_name(interfaces: Iterable[Row]) -> dict[str, str]:
    return {str(row["name"]): str((row["external_ids"] or {}).get("iface-id", "")) for row in interfaces}


def require_link_states(cluster: Cluster, node: str) -> None:
    """Raise why :func:`interfaces_down` could not read a live node that responds otherwise."""
    if not (cluster.live and node) or node_error(cluster, node) or vswitchd_problem(cluster, node):
        return
    output = _run_tool(cluster, node, *_FIND_INTERFACES)
    if output.error or output.daemon_problem:
        raise output.error or ClusterError(f"ovsdb-server: {output.daemon_problem}")


def uplinks_down(cluster: Cluster, node: str, bridge: str) -> str:
    """Return the NICs of a node's bridge if all of them are down; "" if one works, or if that is unknown."""
    down = {name for name, port in interfaces_down(cluster, node).items() if not port}
    if not down:
        return ""
    interfaces = _run_tool(cluster, node, *_VSCTL, "list-ifaces", bridge).stdout.split()
    nics = [name for name in interfaces if not name.startswith("patch-")]
    return ", ".join(nics) if down.issuperset(nics) else ""


def allowed_recirculations(cluster: Cluster, node: str) -> int | None:
    """Return how often the userspace datapath of a node recirculates a packet; None if its version is unknown."""
    output = _run_tool(cluster, node, *_VSWITCHD, "version").stdout if cluster.live else ""
    version = re.search(r"\(Open vSwitch\) (\d+)\.(\d+)", output)
    if version is None:
        return None
    old_limit, new_limit = MAX_RECIRCULATIONS
    return new_limit if (int(version[1]), int(version[2])) >= (3, 3) else old_limit


def _routes(cluster: Cluster, node: str) -> list[_Route]:
    """Return the routes that a node's ovs-vswitchd has copied from the kernel."""
    lines = _ROUTE.findall(_show_routes(cluster, node).stdout)
    return [_Route(prefix, device, rest.endswith("local")) for prefix, device, rest in lines]


def _show_routes(cluster: Cluster, node: str) -> NodeToolOutput:
    return _run_tool(cluster, node, *_SHOW_ROUTES) if cluster.live and node else NodeToolOutput()


def _run_tools(cluster: Cluster, nodes: Iterable[str], *commands: tuple[str, ...]) -> None:
    """Run commands on nodes in parallel, except those whose output is cached."""
    runs = [(argv, node) for node in set(nodes) if node and may_query(node) for argv in commands]
    missing = [run for run in runs if cluster.cache.recent(run, MAX_AGE) is None]
    for _ in map_parallel(missing, lambda run: _run_tool(cluster, run[1], *run[0])):
        pass


def _run_tool(cluster: Cluster, node: str, *argv: str, max_age: float = MAX_AGE) -> NodeToolOutput:
    """Run a tool on a node. Errors are cached too, so that an unreachable node delays only one trace."""
    if not may_query(node):
        return NodeToolOutput()

    def fetch() -> NodeToolOutput:
        try:
            run = cluster.run(cluster.ovs(node), argv, timeout=RUN_SECONDS)
        except KoError as error:
            return NodeToolOutput(error=error)
        if not run.exit_code:
            return NodeToolOutput(run.stdout, run=run)
        is_stopped = silence_kind(run.stdout, run.stderr) == "not_running"
        return NodeToolOutput(daemon_problem=why_silent(run.stdout, run.stderr), daemon_is_stopped=is_stopped)

    return cluster.cache.get((argv, node), fetch, max_age=max_age).value
