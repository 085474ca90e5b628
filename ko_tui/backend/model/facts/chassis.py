"""What the southbound database records about nodes: names, tunnels and settings (ovn-sb(5), Chassis and Encap).

All functions raise ClusterError if the database cannot be read.
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from operator import is_

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.ovn.ovsdb.rows import Row, many

MAX_AGE = 120.0  # seconds
_QUERIES = (
    RowQuery("sb", "Chassis", ("_uuid", "name", "hostname", "encaps", "other_config", "transport_zones")),
    RowQuery("sb", "Encap", ("_uuid", "ip", "type")),
    RowQuery("sb", "Chassis_Private", ("name", "nb_cfg", "nb_cfg_timestamp")),
    RowQuery("sb", "SB_Global", ("nb_cfg",)),
)


class Chassis(Struct, frozen=True, kw_only=True):
    """A node as its ovn-controller has registered it."""

    uuid: str
    name: str
    hostname: str
    addresses: tuple[str, ...]  # of its tunnels
    tunnel_types: frozenset[str]
    zones: frozenset[str]
    bridges: Mapping[str, str] | None  # by physical network; None if it reports no mappings
    in_userspace: bool  # ovs-vswitchd forwards its packets (DPDK), and not the kernel
    is_remote: bool  # it belongs to another cluster (OVN interconnection)
    lag: int | None  # configurations (nb_cfg) that it is behind

    @property
    def node_names(self) -> tuple[str, str]:
        """The names that its node can have: the host name with and without its domain."""
        return self.hostname, self.hostname.partition(".")[0]

    def shares_zone(self, zones: frozenset[str]) -> bool:
        """Return whether it has one of some transport zones, or both have none (ovn-controller(8))."""
        return self.zones == zones or not self.zones.isdisjoint(zones)


class ChassisTable(Struct, frozen=True, dict=True):
    """All chassis. The first one applied the newest configuration at ``applied_at`` (Unix time; 0 if unknown)."""

    rows: Sequence[Chassis]
    applied_at: float

    @cached_property
    def local(self) -> Sequence[Chassis]:
        """Those of this cluster."""
        return [chassis for chassis in self.rows if not chassis.is_remote]

    @cached_property
    def by_node(self) -> Mapping[str, Chassis]:
        """Those of this cluster, by each of their ``node_names``."""
        by_short_name = {chassis.node_names[1]: chassis for chassis in self.local}
        return by_short_name | {chassis.hostname: chassis for chassis in self.local}

    @cached_property
    def by_hostname(self) -> Mapping[str, Chassis]:
        """:attr:`by_node`, and those of other clusters."""
        return {**{chassis.hostname: chassis for chassis in self.rows}, **self.by_node}

    @cached_property
    def hostnames(self) -> Mapping[str, str]:
        """By the UUID of the chassis."""
        return {chassis.uuid: chassis.hostname for chassis in self.rows}

    def peers_of(self, own: Chassis) -> list[Chassis]:
        """Return those that a chassis needs a tunnel to."""
        others = (other for other in self.local if other is not own and self.by_node[other.hostname] is other)
        return [other for other in others if other.shares_zone(own.zones)]


def read_chassis(cluster: Cluster, max_age: float = MAX_AGE) -> ChassisTable:
    """Return all chassis. It is the same object until their rows are read again."""

    def fetch() -> tuple[Sequence[list[Row]], ChassisTable]:
        tables = [rows.value for rows in cluster.select(_QUERIES, max_age=max_age)]
        earlier = cluster.cache.peek((ChassisTable, max_age))
        if earlier is not None and all(map(is_, tables, earlier.value[0], strict=False)):
            return tables, earlier.value[1]
        return tables, _chassis_table(*tables)

    return cluster.cache.get((ChassisTable, max_age), fetch, max_age=THIS_QUESTION).value[1]


def _chassis_table(
    chassis: list[Row], encaps: list[Row], private: list[Row], settings: list[Row]
) -> ChassisTable:
    newest = next((int(row["nb_cfg"] or 0) for row in settings), 0)
    lags = {row["name"]: max(0, newest - int(row["nb_cfg"] or 0)) for row in private}
    applied_ms = min(
        (int(row["nb_cfg_timestamp"] or 0) for row in private if row["nb_cfg"] == newest), default=0
    )
    by_uuid = {row["_uuid"]: row for row in encaps}
    return ChassisTable([_chassis(row, by_uuid, lags.get(row["name"])) for row in chassis], applied_ms / 1000)


def _chassis(row: Row, all_encaps: Mapping[str, Row], lag: int | None) -> Chassis:
    encaps = [all_encaps[uuid] for uuid in many(row["encaps"]) if uuid in all_encaps]
    settings = row["other_config"] or {}
    mappings = settings.get("ovn-bridge-mappings")
    pairs = (mapping.partition(":") for mapping in str(mappings).split(","))
    return Chassis(
        uuid=row["_uuid"],
        name=str(row["name"]),
        hostname=str(row["hostname"]),
        addresses=tuple(dict.fromkeys(str(encap["ip"]) for encap in encaps)),
        tunnel_types=frozenset(str(encap["type"]) for encap in encaps),
        zones=frozenset(map(str, many(row["transport_zones"]))),
        bridges=None if mappings is None else {network: bridge for network, _, bridge in pairs},
        in_userspace=settings.get("datapath-type") == "netdev",
        is_remote=settings.get("is-remote") == "true",
        lag=lag,
    )


def node_names(cluster: Cluster) -> Mapping[str, str]:
    """Return the name of each node by the UUID of its Chassis row."""
    return read_chassis(cluster).hostnames


def node_of_tunnel(cluster: Cluster, address: str) -> str:
    """Return the node that has a tunnel address, or ""."""
    return next(
        (chassis.hostname for chassis in read_chassis(cluster).rows if address in chassis.addresses), ""
    )


def tunnel_addresses(cluster: Cluster, node: str) -> Sequence[str]:
    """Return the tunnel addresses of a node."""
    chassis = read_chassis(cluster).by_hostname.get(node)
    return chassis.addresses if chassis else ()


def tunnel_address(cluster: Cluster, node: str) -> str:
    """Return the first tunnel address of a node, or ""."""
    return next(iter(tunnel_addresses(cluster, node)), "")


def tunnel_types(cluster: Cluster, node: str) -> frozenset[str]:
    """Return the types of a node's tunnels, such as geneve."""
    chassis = read_chassis(cluster).by_hostname.get(node)
    return chassis.tunnel_types if chassis else frozenset()
