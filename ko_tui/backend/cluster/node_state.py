"""What nodes tell of themselves that decides about packets: daemons that do not run, tunnel addresses, routes,
interfaces that are down.

Only live clusters are asked, each node once in a while. Facts: ovs-vswitchd(8), ovn-controller(8), Interface in
ovs-vswitchd.conf.db(5).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from ipaddress import ip_address, ip_network

from ko_tui.backend.cluster.chassis import in_userspace, tunnel_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.packet_findings import packet_finding
from ko_tui.backend.cluster.routes import route_to
from ko_tui.backend.finding import Finding
from ko_tui.errors import KoError
from ko_tui.ovn.output.daemon_errors import NOT_RUNNING, why_silent
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.ovsdb.rows import parse_table
from ko_tui.util.regex import regex

DAEMON_SECONDS = 2  # for an answer of a daemon
RUN_SECONDS = 5.0  # for the exec itself
_APPCTL = ("-T", str(DAEMON_SECONDS), "-t")
_PATIENT = ("ovs-appctl", "-T", "4", "-t", "ovs-vswitchd", "version")  # it may be busy
# Of an internal interface that was moved into a pod, Open vSwitch does not know the state.
_DOWN = (
    "ovs-vsctl", f"--timeout={DAEMON_SECONDS}", "--format=json", "--columns=name,external_ids",
    "find", "Interface", "link_state=down", "type!=internal",
)  # fmt: skip
# Of a datapath in userspace: before Open vSwitch 3.3, and since (lib/dpif-netdev.c).
MAX_RECIRCULATIONS = (6, 8)
_ROUTE = regex(r"^\w+: (\S+) dev (\S+)(.*)$", re.MULTILINE)


def unresponsive_controllers(cluster: Cluster, nodes: Iterable[str]) -> list[str]:
    """Return the nodes whose ovn-controller does not respond or is not connected, so that their flows may be old."""
    asked = ("ovn-appctl", *_APPCTL, "ovn-controller", "connection-status")
    named = dict.fromkeys(filter(None, nodes))
    said = {node: _ask(cluster, node, *asked) for node in named if cluster.live}
    return [node for node, (state, silent) in said.items() if silent or state.strip() == "not connected"]


def prefetch_node_state(cluster: Cluster, nodes: Iterable[str]) -> None:
    """Ask the Open vSwitch of all these nodes at once, so that no trace has to wait for one."""
    if cluster.live:
        asked = set(nodes)
        down = cluster.pool.map(partial(interfaces_down, cluster), asked)
        list(cluster.pool.map(partial(_ask_switch, cluster), asked))
        list(down)


def vswitchd_problem(cluster: Cluster, node: str) -> str:
    """Return why the ovs-vswitchd of a node does not respond, "" when it does."""
    return _ask_switch(cluster, node)[1]


def node_fault(cluster: Cluster, node: str, *, by_tunnel: bool = True) -> Finding | None:
    """Return why a node does not forward packets, or not ``by_tunnel``; None when it does, or when that is unknown.

    Without ovs-vswitchd the kernel goes on with the connections that it knows.
    """
    routes, silent = _ask_switch(cluster, node)
    with suppress(KoError):
        if silent.startswith(NOT_RUNNING) and in_userspace(cluster, node):
            return packet_finding("no_switch", Verdict.DROPPED, node=node)
        if silent.startswith(NOT_RUNNING):
            return packet_finding("no_new_connections", Verdict.UNKNOWN, node=node)
        if silent and in_userspace(cluster, node) and _ask(cluster, node, *_PATIENT)[1]:
            return packet_finding("silent_switch", Verdict.UNKNOWN, node=node)
        local = (route for route in _ROUTE.findall(routes) if route[2].endswith("local"))
        own = {prefix.partition("/")[0]: device for prefix, device, _ in local}
        ends = tunnel_addresses(cluster, node) if own and by_tunnel else []
        if ends and misplaced_tunnel_addresses(ends, own) == ends:
            facts = {"node": node, "address": ", ".join(ends)}
            return packet_finding("tunnel_address", Verdict.DROPPED, **facts)
    return None


def lacks_ovn0(cluster: Cluster, node: str) -> bool:
    """Return whether a node has no address on ovn0, its interface to the pods; False where that is unknown."""
    routes = _ROUTE.findall(_ask_switch(cluster, node)[0])  # a local one outlives the link
    return bool(routes) and not any(dev == "ovn0" and not rest.endswith("local") for _, dev, rest in routes)


def misplaced_tunnel_addresses(ends: Iterable[str], own: Mapping[str, str], device: str = "") -> list[str]:
    """Return the tunnel addresses of a node that are none of its ``own``, which are address -> device.

    Those of ovn0 lead into OVN. Where ``device`` is known to carry the tunnels, only its addresses are right.
    """
    devices = {device} & set(own.values()) or set(own.values()) - {"ovn0"}
    return [end for end in ends if own.get(end) not in devices]


def interfaces_down(cluster: Cluster, node: str) -> Mapping[str, str]:
    """Return the interfaces of a node that are down, each with its logical port; "" for a NIC."""
    rows = parse_table(_ask(cluster, node, *_DOWN)[0]) if node else []
    return {str(row["name"]): str((row["external_ids"] or {}).get("iface-id", "")) for row in rows}


def allowed_recirculations(cluster: Cluster, node: str) -> int | None:
    """Return how often the userspace datapath of a node recirculates a packet; None when its version is unknown."""
    said = _ask(cluster, node, "ovs-appctl", *_APPCTL, "ovs-vswitchd", "version")[0] if cluster.live else ""
    version = re.search(r"\(Open vSwitch\) (\d+)\.(\d+)", said)
    return MAX_RECIRCULATIONS[(int(version[1]), int(version[2])) >= (3, 3)] if version else None


def uplinks_down(cluster: Cluster, node: str, bridge: str) -> str:
    """Return the NICs of a node's bridge when all are down; "" when one works, or when that is unknown."""
    down = [name for name, port in interfaces_down(cluster, node).items() if not port]
    listed = (
        _ask(cluster, node, "ovs-vsctl", f"--timeout={DAEMON_SECONDS}", "list-ifaces", bridge)
        if down
        else [""]
    )
    nics = [name for name in listed[0].split() if not name.startswith("patch-")]
    return ", ".join(nics) if set(nics) <= set(down) else ""


def device_to(cluster: Cluster, node: str, address: str) -> str | None:
    """Return the device by which a node sends to an address, "" without a route; None when its routes are unknown.

    Open vSwitch 3.5 does not list routes whose source address is that of another device: the kernel confirms the rest.
    """
    routes = _ROUTE.findall(_ask_switch(cluster, node)[0])
    target = ip_address(address)
    fitting = [
        (net.prefixlen, device) for prefix, device, _ in routes if target in (net := ip_network(prefix))
    ]
    if not routes or (device := max(fitting, default=(0, ""))[1]) == "ovn0":
        return device if routes else None
    with suppress(KoError):
        ask = partial(route_to, cluster, cluster.ovs(node), address)
        return cluster.cache.get(("route", node, address), ask, max_age=10.0).value.interface
    return None


def _ask_switch(cluster: Cluster, node: str) -> tuple[str, str]:
    """Return the node's routes as its ovs-vswitchd has them, and why it does not respond."""
    asked = ("ovs-appctl", *_APPCTL, "ovs-vswitchd", "ovs/route/show")
    return _ask(cluster, node, *asked) if cluster.live and node else ("", "")


def _ask(cluster: Cluster, node: str, *argv: str) -> tuple[str, str]:
    """Return what a tool prints on a node, and why its daemon does not respond; "" for both when it cannot run."""

    def ask() -> tuple[str, str]:
        with suppress(KoError):
            run = cluster.run(cluster.ovs(node), argv, timeout=RUN_SECONDS)
            return ("", why_silent(run.stdout, run.stderr)) if run.exit_code else (run.stdout, "")
        return "", ""

    return cluster.cache.get((argv, node), ask, max_age=10.0).value
