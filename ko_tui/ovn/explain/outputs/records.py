"""Explain database records, as the commands ``list`` and ``find`` print them.

Sources: ovn-nb(5), ovn-sb(5) and ovs-vswitchd.conf.db(5).
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.explain.flow_records import parse_records
from ko_tui.ovn.explain.outputs import routers, switches
from ko_tui.ovn.explain.outputs.load_balancers import explain_load_balancers
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.texts.i18n import tr

_Record = Mapping[str, str]
_BOUND_PORT_TYPES = ("", "chassisredirect", "l3gateway")  # ports of other types are never bound to a chassis


class _ListedTable(NamedTuple):
    """A table that has a list command. Its records are converted to the lines of that list."""

    kind: str
    columns: set[str]  # no other table has all of these
    to_lines: Callable[[_Record], str]
    explain: Callable[[ToolOutput], ExplainedState | None]


def explain_records(output: ToolOutput) -> ExplainedState | None:
    """Explain records like the list of their table if it has one, else by their columns. Return None for none."""
    records = [
        {column: _cell_text(column, cell) for column, cell in record.items()}
        for record in parse_records(output.text)
    ]
    if not records:
        return None
    for table in _LISTED_TABLES:
        if all(record.keys() >= table.columns for record in records):
            return _explain_as_list(table, records)
    problems = [problem for record in records for problem in _problems(record)]
    return ExplainedState(tr("Records: {count}.", count=len(records)), problems, list(map(_row, records)))


def _cell_text(column: str, cell: str) -> str:
    """Return a cell without the brackets of a set or map and without quotes. A match is kept as it is."""
    return cell if column == "match" else " ".join(re.sub(r'^[\[{]|[\]}]$|"', "", cell).split())


def _row(record: _Record) -> str:
    return ", ".join(f"{column} {cell}" for column, cell in record.items() if cell and column != "_uuid")


def _problems(record: _Record) -> Iterator[str]:
    yield from _session_problems(record)
    if record.get("logical_port") and record.get("type") in _BOUND_PORT_TYPES and record.get("chassis") == "":
        yield tr("Port {logical_port} is not bound to any node.", logical_port=record["logical_port"])
    if name := record.get("name"):
        if record.get("type") == "" and record.get("up") == "false":
            yield tr("Port {name} is not up: no node has its interface ready.", name=name)
        if record.get("enabled") == "false":
            yield tr("{name} is disabled.", name=name)
        if record.get("error"):
            yield tr("Interface {name} failed: {error}", name=name, error=record["error"])


def _session_problems(record: _Record) -> Iterator[str]:
    """Yield what is wrong with a record of ``BFD`` or ``Service_Monitor``."""
    status = record.get("status")
    if record.get("dst_ip") and status == "admin_down":
        yield tr("The BFD session to {dst_ip} is not used: no route refers to it.", dst_ip=record["dst_ip"])
    if record.get("dst_ip") and status in ("down", "init"):
        yield tr(
            "The BFD session to {dst_ip} is down: routes through it are not used.", dst_ip=record["dst_ip"]
        )
    if record.get("ip") and record.get("port") and status in ("offline", "error"):
        yield tr(
            "Endpoint {ip} port {port} gets no traffic: it fails the health check, or has not passed it yet.",
            ip=record["ip"],
            port=record["port"],
        )


def _explain_as_list(table: _ListedTable, records: list[dict[str, str]]) -> ExplainedState | None:
    # --columns may have left out any column: it counts as empty.
    text = "\n".join(table.to_lines(defaultdict(str, record)) for record in records)
    explained = table.explain(ToolOutput(re.sub(" +", " ", text)))
    return replace(explained, kind=table.kind) if explained is not None else None


def _load_balancer_lines(record: _Record) -> str:
    balancer = f"{record['_uuid']} {record['name']} {record['protocol'] or 'tcp'}"
    vips = re.findall(r"(\S+)=(\S*?)(?:, (?=\S+=)|$)", record["vips"])
    return "\n".join(f"{balancer} {vip} {backends}" for vip, backends in vips)


def _route_lines(record: _Record) -> str:
    route = [record["ip_prefix"], record["nexthop"], record["policy"] or "dst-ip", record["output_port"]]
    if "ic-learned-route" in record["external_ids"]:
        route.append("(learned)")
    if record["bfd"]:
        route.append("bfd")
    return f"Route Table {record['route_table'] or '<main>'}:\n{' '.join(route)}"


def _policy_line(record: _Record) -> str:
    return "{priority} {match} {action} {nexthops} {nexthop}".format_map(record)


def _nat_line(record: _Record) -> str:
    return "{type} {external_ip} {external_port_range} {logical_ip}".format_map(record)


def _qos_line(record: _Record) -> str:
    return "{direction} {priority} ({match}) {action} ".format_map(record) + record["bandwidth"].replace(
        ",", ""
    )


def _acl_line(record: _Record) -> str:
    after_lb = "[after-lb]" if "apply-after-lb=true" in record["options"] else ""
    return (
        "{direction} {priority} ({match}) {action} ".format_map(record)
        + f"{after_lb} [tier {record['tier']}]"
    )


# The first that fits decides: a QoS record has all the columns that are listed for an ACL.
_LISTED_TABLES = (
    _ListedTable("load_balancers", {"vips"}, _load_balancer_lines, explain_load_balancers),
    _ListedTable("routes", {"ip_prefix", "nexthop"}, _route_lines, routers.explain_static_routes),
    _ListedTable(
        "policies", {"nexthops", "priority", "match", "action"}, _policy_line, routers.explain_policies
    ),
    _ListedTable("nat", {"logical_ip", "external_ip", "type"}, _nat_line, routers.explain_nat),
    _ListedTable("qos", {"bandwidth", "direction", "priority", "match"}, _qos_line, switches.explain_qos),
    _ListedTable("acls", {"direction", "priority", "match", "action"}, _acl_line, switches.explain_acls),
)
