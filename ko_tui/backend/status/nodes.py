"""Read the state of the nodes: their Kubernetes conditions, their chassis rows, and ovn-controller."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import OvsNotReadyError
from ko_tui.backend.cluster.row_query import RowQuery
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.source import NODES, Cancel, NotInSnapshotError, advice_for_inconclusive
from ko_tui.backend.status.database_updates import CURRENT_AGE
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import ChassisHealth, Health
from ko_tui.backend.status.schedule import THIS_STATUS, NodeChoice
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.daemon_errors import silence_kind, why_silent
from ko_tui.ovn.ovsdb.rows import Row, many

TIMEOUT = 8.0  # seconds for one command
NODE_MAX_AGE = 60.0  # seconds for which the interfaces and logs of a node are cached

_COLUMNS = {  # of the southbound database
    "Chassis": ("name", "hostname", "encaps", "other_config", "transport_zones"),
    "Encap": ("_uuid", "ip", "type"),
    "Chassis_Private": ("name", "nb_cfg", "nb_cfg_timestamp"),
    "SB_Global": ("nb_cfg",),
}
_Tables = Mapping[str, Sequence[Row]]


def list_nodes(cluster: Cluster) -> list[Node]:
    """Return the Kubernetes nodes."""
    return [Node(item) for item in cluster.objects(NODES)]


def chassis_tables(cluster: Cluster) -> _Tables:
    """Return the rows of Chassis, Encap, Chassis_Private and SB_Global, by table."""
    queries = [RowQuery("sb", table, columns) for table, columns in _COLUMNS.items()]
    return {
        table: rows.value
        for table, rows in zip(_COLUMNS, cluster.select(queries, max_age=CURRENT_AGE), strict=True)
    }


def chassis_by_host(rows: Sequence[Row]) -> dict[str, Row]:
    """Return the Chassis rows of this cluster by host name, with and without its domain."""
    by_full_name = {str(row["hostname"]): row for row in rows if not _is_remote(row)}
    return {host.partition(".")[0]: row for host, row in by_full_name.items()} | by_full_name


def _is_remote(chassis: Row) -> bool:
    """Return whether a chassis belongs to another cluster (OVN interconnection)."""
    return (chassis["other_config"] or {}).get("is-remote") == "true"


def read_chassis(
    cluster: Cluster, nodes: Collection[str], choice: NodeChoice, cancel: Cancel | None = None
) -> list[ChassisHealth]:
    """Return the state of ``nodes``, or of every node. Those of ``choice`` have that of their daemons too."""
    names = list(nodes) or [node.name for node in list_nodes(cluster)]
    now = cluster_now(cluster)  # the rows are read first, and the nodes can take minutes
    tables = cluster.pool.submit(chassis_tables, cluster)

    def query(node: str) -> ChassisHealth:
        fetch = partial(_query_node, cluster, node)
        return cluster.cache.get(("daemons", node), fetch, max_age=choice.max_age(node, THIS_STATUS)).value

    states = {
        node: with_error(ChassisHealth(node, True), outcome) if isinstance(outcome, KoError) else outcome
        for node, outcome in map_parallel(choice.nodes, query, cancel=cancel)
    }
    return _with_rows([states.get(name, ChassisHealth(name, True)) for name in names], tables.result(), now)


def with_error(chassis: ChassisHealth, error: KoError) -> ChassisHealth:
    """Return the state of a node with the error that a command there ended in."""
    failure = "no_pod" if isinstance(error, OvsNotReadyError) else chassis.failure
    if isinstance(error, NotInSnapshotError):
        failure = "not_saved"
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
    """Add the nodes that are not ready, are under pressure, report no network, or have no port in the join subnet."""
    for node in list_nodes(cluster):
        if not node.ovn_annotation("port_name"):
            health.faults.append(make_fault("node.no_port", node.name, node=node.name))
        for condition in node.conditions:
            if condition.type.endswith("Pressure") and condition.is_true:
                health.node_pressure.setdefault(condition.type, []).append(node.name)
            elif condition.type == "NetworkUnavailable" and condition.is_true:
                seen = ": ".join(filter(None, (condition.reason, condition.message)))
                health.faults.append(make_fault("node.network", node.name, seen, node=node.name))
            elif condition.type == "Ready" and not condition.is_true:
                health.not_ready[node.name] = (condition.message or condition.reason).rstrip(".")


def stray_chassis(cluster: Cluster) -> Iterator[Finding]:
    """Yield a fault for each host name of a chassis that matches no Kubernetes node, or occurs more than once."""
    nodes = {node.name for node in list_nodes(cluster)}
    hosts = Counter(str(row["hostname"]) for row in chassis_tables(cluster)["Chassis"] if not _is_remote(row))
    for host, count in hosts.items():
        if count > 1:
            yield make_fault("chassis.stray", host, tr("{count} times", count=count), about="")
        elif nodes.isdisjoint((host, host.partition(".")[0])):
            yield make_fault("chassis.stray", host, about="")
