"""Chassis."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.ovn.ovsdb.rows import Row


def node_of_tunnel(cluster: Cluster, address: str) -> str:
    """Return the node whose tunnels end at ``address``, by the southbound's Encap and Chassis; "" when unknown."""
    return next((node for ip, node in _tunnel_ends(cluster) if ip == address), "")


def tunnel_address(cluster: Cluster, node: str) -> str:
    """Return an address where the node's tunnels end; "" when unknown."""
    return next(iter(tunnel_addresses(cluster, node)), "")


def tunnel_types(cluster: Cluster, node: str) -> set[str]:
    """Return the types of a node's tunnels, such as geneve. Raises ClusterError kinds."""
    rows = cluster.rows("sb", "Encap", ("type", "chassis_name"), max_age=120.0).value
    names = {str(row["name"]) for row in _chassis(cluster) if row["hostname"] == node}
    return {str(row["type"]) for row in rows if str(row["chassis_name"]) in names}


def tunnel_addresses(cluster: Cluster, node: str) -> list[str]:
    """Return the addresses where the node's tunnels end. Raises ClusterError kinds."""
    return [ip for ip, name in _tunnel_ends(cluster) if name == node]


def node_names(cluster: Cluster) -> dict[str, str]:
    """Return UUID of a Chassis row -> name of the node. Raises ClusterError kinds."""
    return {str(row["_uuid"]): str(row["hostname"]) for row in _chassis(cluster)}


def bridge_mappings(cluster: Cluster, node: str) -> dict[str, str] | None:
    """Return the physical networks of a node, each with its bridge (ovn-controller(8), ovn-bridge-mappings).

    Returns None when that is unknown. Raises ClusterError kinds.
    """
    mappings = _settings(cluster, node).get("ovn-bridge-mappings")
    pairs = (one.partition(":") for one in str(mappings).split(","))
    return None if mappings is None else {network: bridge for network, _, bridge in pairs}


def in_userspace(cluster: Cluster, node: str) -> bool:
    """Return whether ovs-vswitchd forwards a node's packets (DPDK), not the kernel. Raises ClusterError kinds."""
    return _settings(cluster, node).get("datapath-type") == "netdev"


def _settings(cluster: Cluster, node: str) -> Mapping[str, object]:
    """Return what a node's ovn-controller reports of its settings (ovn-sb(5), Chassis)."""
    return next((row["other_config"] or {} for row in _chassis(cluster) if row["hostname"] == node), {})


def _chassis(cluster: Cluster) -> list[Row]:
    return cluster.rows("sb", "Chassis", ("_uuid", "name", "hostname", "other_config"), max_age=120.0).value


def _tunnel_ends(cluster: Cluster) -> list[tuple[str, str]]:
    """Return (address, node) of every tunnel end of the cluster."""
    encaps = cluster.rows("sb", "Encap", ("ip", "chassis_name"), max_age=120.0).value
    nodes = {str(row["name"]): str(row["hostname"]) for row in _chassis(cluster)}
    return [(str(row["ip"]), nodes[name]) for row in encaps if (name := str(row["chassis_name"])) in nodes]
