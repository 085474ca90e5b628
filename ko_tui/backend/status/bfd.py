"""Find BFD sessions that are down or unused, and those that are only recorded as up.

findings/bfd-*.sh show the behaviour of OVN 23.03 and 26.09 that these checks rest on.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from ipaddress import ip_interface
from typing import NamedTuple

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.port_bindings import PortBinding, PortBindings, port_bindings
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.finding import Finding
from ko_tui.backend.model.nodes import TIMEOUT
from ko_tui.backend.model.ports import ROWS_MAX_AGE
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.nodes import NODE_MAX_AGE
from ko_tui.backend.status.schedule import NodeChoice
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks, parse_network
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.util.regex import regex

SILENT_SECONDS = 30  # at least; a working session detects a failure much sooner
_COLUMNS = ("_uuid", "logical_port", "dst_ip", "status", "min_rx", "detect_mult")
# The flow that hands the BFD packets for an address of a router port to ovn-controller.
_INCOMING_FLOW = regex(
    r"idle_age=(?P<idle>\d+),.*[ ,](?:nw|ipv6)_dst=(?P<address>[\da-f.:]+),\S* actions=controller\("
)


class _GatewaySession(NamedTuple):
    """A session that is up, with the addresses of its router port in the family of its next hop."""

    row: Row
    addresses: frozenset[str]


def bfd_faults(cluster: Cluster) -> Iterator[Finding]:
    """Yield a fault for each BFD session that is down, or that no route uses. The fact ``port`` is its router port."""
    for session in _sessions(cluster):
        hop = str(session["dst_ip"])
        port = str(session["logical_port"])
        if session["status"] == "admin_down":
            yield make_fault("bfd.unused", hop, port, about="", port=port)
        elif session["status"] == "down":
            source = _source_in_other_network(
                port_bindings(cluster, max_age=ROWS_MAX_AGE).ports.get(port), hop
            )
            case = "source" if source else ""
            yield make_fault("bfd.down", hop, port, case=case, about="", port=port, source=source)


def _sessions(cluster: Cluster) -> list[Row]:
    return cluster.rows("sb", "BFD", _COLUMNS, max_age=ROWS_MAX_AGE).value


def _networks(port: PortBinding, hop: str) -> list[str]:
    """Return the networks of a router port in the family of a next hop, in the order of the database."""
    return [
        network for network in port.addresses if (":" in network) == (":" in hop) and parse_network(network)
    ]


def _source_in_other_network(port: PortBinding | None, hop: str) -> str:
    """Return the port's first network, from which ovn-controller sends, if the next hop is in a later one."""
    networks = _networks(port, hop) if port else []
    try:
        containing = [network for network in networks if in_networks(hop, network)]
    except ValueError:  # the column takes any text
        return ""
    return networks[0] if containing and networks[0] not in containing else ""


def stale_sessions(cluster: Cluster, choice: NodeChoice, cancel: Cancel | None = None) -> Iterator[Finding]:
    """Yield a fault for each session that is up although its router port gets no BFD packet.

    Only the chosen nodes that run such a session are read. The counter is that of the port, so a dead next hop is not
    found while another one on the same port works.
    """
    sessions = _sessions_by_node(cluster, choice)

    def read(place: tuple[str, str]) -> list[Finding]:
        node, _ = place
        key = ("BFD", *place, tuple(str(session.row["_uuid"]) for session in sessions[place]))
        fetch = partial(_read_stale, cluster, *place, sessions[place])
        return cluster.cache.get(key, fetch, max_age=choice.max_age(node, NODE_MAX_AGE)).value

    for _, faults in map_parallel(sessions, read, cancel=cancel):
        # An older snapshot lacks the flows, and a node that does not respond has its own finding.
        if not isinstance(faults, KoError):
            yield from faults


def _sessions_by_node(cluster: Cluster, choice: NodeChoice) -> dict[tuple[str, str], list[_GatewaySession]]:
    """Return the sessions that are up, by their node and their protocol as OpenFlow names it."""
    sessions: dict[tuple[str, str], list[_GatewaySession]] = {}
    for row in _sessions(cluster):
        if row["status"] != "up":
            continue
        bindings = port_bindings(cluster, max_age=ROWS_MAX_AGE)
        port = bindings.ports.get(str(row["logical_port"]))
        node = node_names(cluster).get(_chassis_of(bindings, port), "") if port else ""
        if port and node in choice.nodes:
            hop = str(row["dst_ip"])
            addresses = frozenset(str(ip_interface(network).ip) for network in _networks(port, hop))
            protocol = "udp6" if ":" in hop else "udp"
            sessions.setdefault((node, protocol), []).append(_GatewaySession(row, addresses))
    return sessions


def _chassis_of(bindings: PortBindings, port: PortBinding) -> str:
    return bindings.ports.get(f"cr-{port.name}", port).chassis


def _read_stale(
    cluster: Cluster, node: str, protocol: str, sessions: Sequence[_GatewaySession]
) -> list[Finding]:
    argv = ("ovs-ofctl", "dump-flows", "br-int", f"{protocol},tp_dst=3784")
    flows = list(
        _INCOMING_FLOW.finditer(require_success(cluster.run(cluster.ovs(node), argv, timeout=TIMEOUT)).stdout)
    )
    faults = []
    for row, addresses in sessions:
        # An IPv6 next hop can also send to the link-local address.
        own = [flow for flow in flows if flow["address"] in addresses or flow["address"].startswith("fe80:")]
        idle = min((int(flow["idle"]) for flow in own), default=0)
        detection_seconds = int(row["min_rx"]) * int(row["detect_mult"]) / 1000
        if idle > max(SILENT_SECONDS, 2 * detection_seconds):
            port = str(row["logical_port"])
            seen = tr(
                "{port} on {node} has received no BFD packet for {seconds} s",
                port=port,
                node=node,
                seconds=idle,
            )
            hop = str(row["dst_ip"])
            faults.append(
                make_fault("bfd.stale", hop, seen, about="", port=port, node=node, row=str(row["_uuid"]))
            )
    return faults
