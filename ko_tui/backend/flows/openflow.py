"""The OpenFlow of a node, its tables named by logical stages.

Table numbers move between OVN releases. The cookies tell: each is the beginning of a Logical_Flow's UUID
(ovn-architecture(7)). The stages found so give the release, and the release gives the purpose of the other tables.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import is_large
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.flows.logical import DatapathInfo, datapaths, flow_rows
from ko_tui.backend.source import Cancel, ContainerNotFoundError
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.openflow_release import release_of_stages
from ko_tui.ovn.explain.openflow_tables import openflow_table
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_dump
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.clock import now

DUMP_SECONDS = 120
MAX_AGE = 120.0  # seconds for which southbound rows are used again
"""Up to so many logical flows all are read; beyond that a few of each table, and others when they are looked at."""
SAMPLE = 4  # flows of a table
COLUMNS = ("_uuid", "external_ids", "match", "table_id")
# Southbound table -> the columns that name a row of it to a person.
NAMED_BY: dict[str, tuple[str, ...]] = {
    "Port_Binding": ("logical_port",),
    "Multicast_Group": ("name", "datapath"),
    "MAC_Binding": ("logical_port", "ip", "mac"),
    "FDB": ("mac", "dp_key", "port_key"),
    "Load_Balancer": ("name",),
    "Chassis": ("hostname",),
}


class NodeFlows(Struct, frozen=True):
    """A dump of a node's flows, and the names of what is in it.

    ``taken_at`` is by ``clock.now``. ``stages``: table -> the logical stages of its flows, or its purpose.
    ``by_cookie``: cookie -> (stage, match) of the logical flow; of all flows in the cluster when ``complete``.
    ``datapaths``: ``metadata`` of a flow -> switch or router. ``ports``: (``metadata``, ``reg14`` or ``reg15``) ->
    logical port. ``version`` is None for a release whose tables are unknown. ``unnamed`` says why
    all these are empty: a node's flows can be read without the databases.
    """

    flows: tuple[OpenFlow, ...]
    taken_at: float
    stages: dict[int, str] = field(default_factory=dict)
    by_cookie: dict[str, tuple[str, str]] = field(default_factory=dict)
    complete: bool = True
    version: OvnVersion | None = DEFAULT
    datapaths: dict[int, str] = field(default_factory=dict)
    ports: dict[tuple[int, int], str] = field(default_factory=dict)
    command: str = ""
    unnamed: str = ""


def dump_flows(cluster: Cluster, node: str, *, named: bool = True, cancel: Cancel | None = None) -> NodeFlows:
    """Return the flows of br-int, with ``named`` its tables by their logical stages.

    Raises ClusterError kinds.
    """
    argv = ("ovs-ofctl", "--timeout=60", "--no-names", "dump-flows", "br-int")
    try:
        run = require_success(cluster.run(cluster.ovs(node), argv, timeout=DUMP_SECONDS, cancel=cancel))
    except ContainerNotFoundError:  # its pod was replaced since the pods were listed
        run = require_success(
            cluster.run(cluster.ovs(node, max_age=0.0), argv, timeout=DUMP_SECONDS, cancel=cancel)
        )
    flows = tuple(parse_dump(run.stdout))
    taken_at = now()
    unnamed = NodeFlows(flows, taken_at, command=run.kubectl())
    if not named:
        return unnamed
    try:
        rows, complete = _logical_flows(cluster, flows)
        switches_and_routers = datapaths(cluster).value
        ports = port_names(cluster, switches_and_routers) if complete else {}
    except KoError as error:
        if cancel is not None and cancel.cancelled:
            raise
        return replace(unnamed, unnamed=error.what)
    by_cookie = _by_cookie(rows)
    version = release_of_stages(
        ((flow.table or 0, by_cookie[flow.cookie][0]) for flow in flows if flow.cookie in by_cookie),
        infer_version((_stage(row), int(row["table_id"])) for row in rows) or DEFAULT,
    )
    return replace(
        unnamed,
        stages=table_stages(flows, by_cookie, version),
        by_cookie=by_cookie,
        complete=complete,
        version=version,
        datapaths={d.tunnel_key: f"{d.kind} {d.name}" for d in switches_and_routers},
        ports=ports,
    )


def logical_flow(cluster: Cluster, cookie: str) -> tuple[str, str] | None:
    """Return stage and match of the logical flow behind a cookie; None when the flow is ovn-controller's own."""
    ask = lambda: flows_by_cookie(cluster, [cookie])  # noqa: E731
    return cluster.cache.get(("cookie", cookie), ask, max_age=600.0).value.get(cookie)


def flows_by_cookie(cluster: Cluster, cookies: Sequence[str]) -> dict[str, tuple[str, str]]:
    """Return cookie -> stage and match of the logical flow behind it; cookies without one are left out."""
    return _by_cookie(flow_rows(cluster, cookies, COLUMNS))


def southbound_rows(cluster: Cluster) -> dict[str, str]:
    """Return cookie -> the row behind it (``Port_Binding client.default``), for tables other than Logical_Flow."""
    names = {d.uuid: d.name for d in datapaths(cluster).value}
    return {
        str(row["_uuid"])[:8]: " ".join([table, *_naming_values(row, columns, names)])
        for table, columns in NAMED_BY.items()
        for row in cluster.rows("sb", table, ("_uuid", *columns), max_age=MAX_AGE).value
    }


def table_stages(
    flows: Sequence[OpenFlow], by_cookie: dict[str, tuple[str, str]], version: OvnVersion | None = DEFAULT
) -> dict[int, str]:
    """Return OpenFlow table -> stage. A switch's and a router's stage of the same number share a table."""
    stages: dict[int, set[str]] = {}
    for flow in flows:
        if flow.table is not None:
            of_table = stages.setdefault(flow.table, set())
            if flow.cookie in by_cookie:
                of_table.add(by_cookie[flow.cookie][0])
    return {
        table: " / ".join(sorted(names)) or openflow_table(table, version).key
        for table, names in sorted(stages.items())
    }


def sample_cookies(flows: Sequence[OpenFlow]) -> list[str]:
    """Return a few cookies of each table, without 0, the cookie of flows that ovn-controller makes by itself."""
    cookies: dict[int | None, dict[str, None]] = {}
    for flow in flows:
        of_table = cookies.setdefault(flow.table, {})
        if len(of_table) < SAMPLE and flow.cookie.strip("0"):
            of_table[flow.cookie] = None
    return list(dict.fromkeys(cookie for of_table in cookies.values() for cookie in of_table))


def _logical_flows(cluster: Cluster, flows: Sequence[OpenFlow]) -> tuple[list[Row], bool]:
    """Return rows of Logical_Flow, and whether they are all."""
    if not is_large(cluster):
        return cluster.rows("sb", "Logical_Flow", COLUMNS, max_age=MAX_AGE).value, True
    return flow_rows(cluster, sample_cookies(flows), COLUMNS), False


def port_names(cluster: Cluster, switches_and_routers: Sequence[DatapathInfo]) -> dict[tuple[int, int], str]:
    """Return (tunnel key of the datapath, of the port) -> logical port."""
    keys = {d.uuid: d.tunnel_key for d in switches_and_routers}
    columns = ("datapath", "tunnel_key", "logical_port")
    return {
        (keys[str(row["datapath"])], int(row["tunnel_key"])): str(row["logical_port"])
        for row in cluster.rows("sb", "Port_Binding", columns, max_age=MAX_AGE).value
        if str(row["datapath"]) in keys
    }


def _by_cookie(rows: Iterable[Row]) -> dict[str, tuple[str, str]]:
    return {str(row["_uuid"])[:8]: (_stage(row), str(row["match"])) for row in rows}


def _stage(row: Row) -> str:
    return str((row["external_ids"] or {}).get("stage-name", ""))


def _naming_values(row: Row, columns: Sequence[str], names: dict[str, str]) -> list[str]:
    values = []
    for column in columns:
        value = str(row.get(column) or "")
        if column == "datapath":
            value = tr("of {names}", names=names[value]) if value in names else ""
        elif column in ("dp_key", "port_key"):
            value = f"{column} {value}"
        values.append(value)
    return [value for value in values if value]
