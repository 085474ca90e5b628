"""What the southbound database records about nodes: names, tunnels and settings (ovn-sb(5), Chassis and Encap).

All functions raise ClusterError if the database cannot be read.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from operator import is_
from typing import TypeVar, cast

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.ovn.ovsdb.rows import Row

T = TypeVar("T")

MAX_AGE = 120.0  # seconds


def node_names(cluster: Cluster) -> Mapping[str, str]:
    """Return the name of each node by the UUID of its Chassis row."""
    return _index(cluster, _names_by_uuid, _chassis_rows(cluster))


def lagging_nodes(cluster: Cluster) -> set[str]:
    """Return the nodes that have not applied a configuration (nb_cfg) that another node has."""
    rows = cluster.rows("sb", "Chassis_Private", ("name", "nb_cfg")).value
    newest = max((row["nb_cfg"] for row in rows), default=0)
    behind = {row["name"] for row in rows if row["nb_cfg"] < newest}
    return (
        {str(row["hostname"]) for row in _chassis_rows(cluster) if row["name"] in behind} if behind else set()
    )


def node_of_tunnel(cluster: Cluster, address: str) -> str:
    """Return the node that has a tunnel address, or ""."""
    return next((node for node, ips in tunnel_addresses_by_node(cluster).items() if address in ips), "")


def tunnel_addresses(cluster: Cluster, node: str) -> list[str]:
    """Return the tunnel addresses of a node."""
    return [str(encap["ip"]) for encap in _encaps(cluster, "ip").get(node, ())]


def tunnel_addresses_by_node(cluster: Cluster) -> dict[str, list[str]]:
    """Return the tunnel addresses of all nodes."""
    return {node: [str(encap["ip"]) for encap in encaps] for node, encaps in _encaps(cluster, "ip").items()}


def tunnel_address(cluster: Cluster, node: str) -> str:
    """Return the first tunnel address of a node, or ""."""
    return next(iter(tunnel_addresses(cluster, node)), "")


def tunnel_types(cluster: Cluster, node: str) -> set[str]:
    """Return the types of a node's tunnels, such as geneve."""
    return {str(encap["type"]) for encap in _encaps(cluster, "type").get(node, ())}


def bridge_mappings(cluster: Cluster, node: str) -> dict[str, str] | None:
    """Return the bridge of each physical network of a node (ovn-controller(8)); None if the node reports none."""
    mappings = _settings(cluster, node).get("ovn-bridge-mappings")
    if mappings is None:
        return None
    pairs = (mapping.partition(":") for mapping in str(mappings).split(","))
    return {network: bridge for network, _, bridge in pairs}


def in_userspace(cluster: Cluster, node: str) -> bool:
    """Return whether ovs-vswitchd forwards a node's packets (DPDK) instead of the kernel."""
    return _settings(cluster, node).get("datapath-type") == "netdev"


def _settings(cluster: Cluster, node: str) -> Mapping[str, object]:
    """Return the settings that a node's ovn-controller reports."""
    return _index(cluster, _settings_by_node, _chassis_rows(cluster)).get(node, {})


def _chassis_rows(cluster: Cluster) -> list[Row]:
    return cluster.rows("sb", "Chassis", ("_uuid", "name", "hostname", "other_config"), max_age=MAX_AGE).value


def _encaps(cluster: Cluster, column: str) -> Mapping[str, list[Row]]:
    """Return the Encap rows of each node, with one of their columns."""
    encaps = cluster.rows("sb", "Encap", (column, "chassis_name"), max_age=MAX_AGE).value
    return _index(cluster, _encaps_by_node, _chassis_rows(cluster), encaps, variant=column)


def _index(cluster: Cluster, build: Callable[..., T], *tables: list[Row], variant: str = "") -> T:
    """Return ``build(*tables)``, cached until the rows are read again. Every trace looks up several nodes."""
    if cached := cluster.cache.peek((build, variant)):
        known_tables, known_index = cached.value
        if all(map(is_, tables, known_tables)):
            return cast(T, known_index)
    index = build(*tables)
    cluster.cache.put((build, variant), (tables, index))
    return index


def _names_by_uuid(chassis: list[Row]) -> dict[str, str]:
    return {str(row["_uuid"]): str(row["hostname"]) for row in chassis}


def _settings_by_node(chassis: list[Row]) -> dict[str, Mapping[str, object]]:
    """Return the settings of the first chassis of each node."""
    return {row["hostname"]: row["other_config"] or {} for row in reversed(chassis)}


def _encaps_by_node(chassis: list[Row], encaps: list[Row]) -> dict[str, list[Row]]:
    nodes = {str(row["name"]): str(row["hostname"]) for row in chassis}
    by_node: dict[str, list[Row]] = {}
    for encap in encaps:
        if (name := str(encap["chassis_name"])) in nodes:
            by_node.setdefault(nodes[name], []).append(encap)
    return by_node
