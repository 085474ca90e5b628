"""Read the OpenFlow of a node, and name its tables by their logical stages.

Table numbers differ between OVN releases, but each cookie is the start of a Logical_Flow's UUID (ovn-architecture(7)).
The stages of those rows identify the release, and the release gives the purpose of the other tables.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import Cancel, ContainerNotFoundError
from ko_tui.backend.model.flows.logical import DatapathInfo, cookie_of, datapaths, flow_rows, stage_name
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.openflow.release import release_of_stages
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_dump
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.clock import now

# Earlier versions of OpenFlow do not show the selection method.
DUMP_GROUPS = ("ovs-ofctl", "-O", "OpenFlow15", "dump-groups", "br-int")
DUMP_FLOWS = ("ovs-ofctl", "--timeout=60", "--no-names", "dump-flows", "br-int")
DUMP_SECONDS = 120
_MAX_AGE = 120.0  # seconds for which southbound rows are cached
_FLOW_COLUMNS = ("_uuid", "external_ids", "match", "table_id")
# The other southbound tables that flows are made from, each with the columns that describe a row.
_DESCRIBING_COLUMNS = {
    "Port_Binding": ("logical_port",),
    "Multicast_Group": ("name", "datapath"),
    "MAC_Binding": ("logical_port", "ip", "mac"),
    "FDB": ("mac", "dp_key", "port_key"),
    "Load_Balancer": ("name",),
    "Chassis": ("hostname",),
}


class NodeFlows(Struct, frozen=True):
    """The flows of a node's br-int, and the names of what they refer to."""

    flows: tuple[OpenFlow, ...]
    taken_at: float  # by clock.now()
    by_cookie: dict[str, tuple[str, str]] = field(
        default_factory=dict
    )  # the stage and match of each logical flow
    version: OvnVersion | None = DEFAULT  # None for a release whose tables are not known
    datapaths: dict[int, str] = field(default_factory=dict)  # metadata -> switch or router
    ports: dict[tuple[int, int], str] = field(
        default_factory=dict
    )  # (metadata, reg14 or reg15) -> logical port
    command: str = ""
    unnamed: str = ""  # why the databases could not be read, so that all names are missing


def dump_flows(cluster: Cluster, node: str, *, named: bool = True, cancel: Cancel | None = None) -> NodeFlows:
    """Return the flows of a node; with ``named``, also the names from the southbound database. Raises ClusterError."""
    try:
        run = cluster.run(cluster.ovs(node), DUMP_FLOWS, timeout=DUMP_SECONDS, cancel=cancel)
    except ContainerNotFoundError:  # the pod was replaced after the pods were listed
        run = cluster.run(cluster.ovs(node, max_age=0.0), DUMP_FLOWS, timeout=DUMP_SECONDS, cancel=cancel)
    dump = NodeFlows(tuple(parse_dump(require_success(run).stdout)), now(), command=run.kubectl())
    if not named:
        return dump
    try:
        return _with_names(cluster, dump)
    except KoError as error:
        if cancel is not None and cancel.cancelled:
            raise
        return replace(dump, unnamed=error.what)


def flows_by_cookie(cluster: Cluster, cookies: Sequence[str]) -> dict[str, tuple[str, str]]:
    """Return the stage and match of the logical flow of each cookie that has one."""
    return _by_cookie(flow_rows(cluster, cookies, _FLOW_COLUMNS))


def southbound_rows(cluster: Cluster) -> dict[str, str]:
    """Return a description such as ``Port_Binding client.default`` by cookie, for tables other than Logical_Flow."""
    datapath_names = {datapath.uuid: datapath.name for datapath in datapaths(cluster).value}
    descriptions = {}
    for table, columns in _DESCRIBING_COLUMNS.items():
        for row in cluster.rows("sb", table, ("_uuid", *columns), max_age=_MAX_AGE).value:
            cells = (_describe_cell(column, str(row.get(column) or ""), datapath_names) for column in columns)
            descriptions[cookie_of(row)] = " ".join([table, *filter(None, cells)])
    return descriptions


def port_names(cluster: Cluster, all_datapaths: Sequence[DatapathInfo]) -> dict[tuple[int, int], str]:
    """Return the logical ports by the tunnel keys of their datapath and of themselves."""
    keys = {datapath.uuid: datapath.tunnel_key for datapath in all_datapaths}
    rows = cluster.rows(
        "sb", "Port_Binding", ("datapath", "tunnel_key", "logical_port"), max_age=_MAX_AGE
    ).value
    return {
        (keys[str(row["datapath"])], int(row["tunnel_key"])): str(row["logical_port"])
        for row in rows
        if str(row["datapath"]) in keys
    }


def _with_names(cluster: Cluster, dump: NodeFlows) -> NodeFlows:
    rows = flow_rows(cluster, list({flow.cookie for flow in dump.flows}), _FLOW_COLUMNS)
    all_datapaths = datapaths(cluster).value
    by_cookie = _by_cookie(rows)
    logical_version = infer_version((stage_name(row), int(row["table_id"])) for row in rows) or DEFAULT
    tables = ((flow.table or 0, by_cookie[flow.cookie][0]) for flow in dump.flows if flow.cookie in by_cookie)
    version = release_of_stages(tables, logical_version)
    return replace(
        dump,
        by_cookie=by_cookie,
        version=version,
        datapaths={datapath.tunnel_key: f"{datapath.kind} {datapath.name}" for datapath in all_datapaths},
        ports=port_names(cluster, all_datapaths),
    )


def _by_cookie(flows: Iterable[Row]) -> dict[str, tuple[str, str]]:
    return {cookie_of(flow): (stage_name(flow), str(flow["match"])) for flow in flows}


def _describe_cell(column: str, value: str, datapath_names: Mapping[str, str]) -> str:
    if column == "datapath":
        return tr("of {names}", names=datapath_names[value]) if value in datapath_names else ""
    return f"{column} {value}" if column in ("dp_key", "port_key") else value
