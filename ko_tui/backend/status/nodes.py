"""Read the state of the nodes: their Kubernetes conditions, their chassis rows, and ovn-controller."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import OvsNotReadyError
from ko_tui.backend.finding import Finding
from ko_tui.backend.source import NODES, Cancel, advice_for_inconclusive
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import ChassisHealth, Health
from ko_tui.backend.views import Node
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.daemon_errors import silence_kind, why_silent
from ko_tui.ovn.ovsdb.rows import Row, many

TIMEOUT = 8.0  # seconds for one command
MAX_NODES = 200  # with more nodes, only their rows in the databases are read
NODE_MAX_AGE = 60.0  # seconds for which the interfaces and logs of a node are cached

_COLUMNS = {  # of the southbound database
    "Chassis": ("name", "hostname", "encaps", "other_config", "transport_zones"),
    "Encap": ("_uuid", "ip", "type"),
    "Chassis_Private": ("name", "nb_cfg", "nb_cfg_timestamp"),
    "SB_Global": ("nb_cfg",),
}
_Tables = Mapping[str, Sequence[Row]]


def list_nodes(cluster: Cluster) -> list[Node]:
    """Return the Kubernetes nodes. All parts of one status share a single request."""
    items = cluster.cache.get("nodes", lambda: cluster.source.list(NODES).items, max_age=2.0).value
    return [Node(item) for item in items]


def chassis_table(cluster: Cluster, table: str) -> list[Row]:
    """Return the rows of Chassis, Encap, Chassis_Private or SB_Global."""
    return cluster.rows("sb", table, _COLUMNS[table], max_age=3.0).value


def chassis_by_host(rows: Sequence[Row]) -> dict[str, Row]:
    """Return the Chassis rows of this cluster by host name, with and without its domain."""
    by_full_name = {str(row["hostname"]): row for row in rows if not _is_remote(row)}
    return {host.partition(".")[0]: row for host, row in by_full_name.items()} | by_full_name


def _is_remote(chassis: Row) -> bool:
    """Return whether a chassis belongs to another cluster (OVN interconnection)."""
    return (chassis["other_config"] or {}).get("is-remote") == "true"


def read_chassis(
    cluster: Cluster, nodes: Collection[str] = (), *, deep: bool, cancel: Cancel | None = None
) -> list[ChassisHealth]:
    """Return the state of ``nodes``, or of every node. ``deep`` also queries ovn-controller and ovs-vswitchd."""
    names = list(nodes) or [node.name for node in list_nodes(cluster)]
    queried = names if deep and (nodes or len(names) <= MAX_NODES) else []
    tables, states = _read_tables_and_nodes(cluster, queried, cancel)
    if len(tables) < len(_COLUMNS):
        return []  # cancelled
    return _with_rows(
        [states.get(name, ChassisHealth(name, True)) for name in names], tables, cluster_now(cluster)
    )


def _read_tables_and_nodes(
    cluster: Cluster, nodes: Sequence[str], cancel: Cancel | None
) -> tuple[_Tables, dict[str, ChassisHealth]]:
    """Return the rows by table and the states by node. Both are read at once, which matters on a slow cluster."""

    def read(target: tuple[str, str]) -> list[Row] | ChassisHealth:
        kind, name = target
        return chassis_table(cluster, name) if kind == "table" else _query_node(cluster, name)

    targets = [("table", table) for table in _COLUMNS] + [("node", node) for node in nodes]
    tables: dict[str, list[Row]] = {}
    states: dict[str, ChassisHealth] = {}
    for (kind, name), outcome in map_parallel(targets, read, cancel=cancel):
        if isinstance(outcome, list):
            tables[name] = outcome
        elif isinstance(outcome, ChassisHealth):
            states[name] = outcome
        elif kind == "table":
            raise outcome
        else:
            states[name] = with_error(ChassisHealth(name, True), outcome)
    return tables, states


def with_error(chassis: ChassisHealth, error: KoError) -> ChassisHealth:
    """Return the state of a node with the error that a command there ended in."""
    failure = "no_pod" if isinstance(error, OvsNotReadyError) else chassis.failure
    return replace(chassis, problem=error.what, unreached=advice_for_inconclusive(error), failure=failure)


def _query_node(cluster: Cluster, node: str) -> ChassisHealth:
    """Return the connection status of ovn-controller, and the number of flows in br-int."""
    ovs = cluster.ovs(node)
    status = cluster.run(
        ovs, ("ovn-appctl", "-T", "5", "-t", "ovn-controller", "connection-status"), timeout=TIMEOUT
    )
    aggregate = cluster.run(ovs, ("ovs-ofctl", "--timeout=5", "dump-aggregate", "br-int"), timeout=TIMEOUT)
    state = ChassisHealth(node, True, controller=status.stdout.strip(), pod=ovs.name)
    if status.exit_code != 0:
        why = why_silent(status.stdout, status.stderr)
        state = replace(state, controller=why, failure=silence_kind(status.stdout, status.stderr))
    if flows := re.search(r"flow_count=(\d+)", aggregate.stdout):
        return replace(state, flows=int(flows[1]))
    problem = tr("ovs-vswitchd: {problem}", problem=why_silent(aggregate.stdout, aggregate.stderr))
    return replace(state, problem=problem)


def _with_rows(states: Sequence[ChassisHealth], tables: _Tables, now: float) -> list[ChassisHealth]:
    """Return the states with the tunnel address and the nb_cfg lag of each node."""
    by_host = chassis_by_host(tables["Chassis"])
    tunnel_ips = {str(row["_uuid"]): str(row["ip"]) for row in tables["Encap"]}
    lags = _lags(tables)
    age = _newest_config_age(tables, now)
    complete = []
    for state in states:
        row = by_host.get(state.node)
        if row is None:
            complete.append(replace(state, registered=False))
            continue
        lag = lags.get(str(row["name"]))
        tunnel_ip = next((tunnel_ips.get(str(uuid), "") for uuid in many(row["encaps"])), "")
        complete.append(replace(state, tunnel_ip=tunnel_ip, lag=lag, stuck=age if lag else 0.0))
    return complete


def _newest_config(tables: _Tables) -> int | None:
    return next((int(row["nb_cfg"] or 0) for row in tables["SB_Global"]), None)


def _lags(tables: _Tables) -> dict[str, int]:
    """Return by how many configurations each chassis is behind, by its name."""
    newest = _newest_config(tables)
    if newest is None:
        return {}
    return {str(row["name"]): max(0, newest - int(row["nb_cfg"] or 0)) for row in tables["Chassis_Private"]}


def _newest_config_age(tables: _Tables, now: float) -> float:
    """Return the seconds since the first node applied the newest configuration; 0 if that is unknown."""
    newest = _newest_config(tables)
    current = (row for row in tables["Chassis_Private"] if row["nb_cfg"] == newest)
    first_ms = min((int(row["nb_cfg_timestamp"] or 0) for row in current), default=0)
    return max(0.0, now - first_ms / 1000) if first_ms else 0.0


def add_node_conditions(cluster: Cluster, health: Health) -> None:
    """Add the nodes that are not ready, are under disk, memory or PID pressure, or have no port in the join subnet."""
    for node in list_nodes(cluster):
        if not node.ovn_annotation("port_name"):
            health.faults.append(make_fault("node.no_port", node.name, node=node.name))
        for condition in node.conditions:
            if condition.type.endswith("Pressure") and condition.is_true:
                health.node_pressure.setdefault(condition.type, []).append(node.name)
            elif condition.type == "Ready" and not condition.is_true:
                health.not_ready[node.name] = (condition.message or condition.reason).rstrip(".")


def stray_chassis(cluster: Cluster) -> Iterator[Finding]:
    """Yield a fault for each host name of a chassis that matches no Kubernetes node, or occurs more than once."""
    nodes = {node.name for node in list_nodes(cluster)}
    hosts = Counter(str(row["hostname"]) for row in chassis_table(cluster, "Chassis") if not _is_remote(row))
    for host, count in hosts.items():
        if count > 1:
            yield make_fault("chassis.stray", host, tr("{count} times", count=count), about="")
        elif nodes.isdisjoint((host, host.partition(".")[0])):
            yield make_fault("chassis.stray", host, about="")
