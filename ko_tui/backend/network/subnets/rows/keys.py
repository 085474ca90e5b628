"""Identify the rows of switches and routers without their UUIDs, and read the values that decide about traffic."""

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.network.ports.pod_rows import SWITCH_OF_PORT
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.subnet_options import DHCP
from ko_tui.backend.network.writers.topology_rows import (
    POLICY,
    ROUTE,
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    SWITCH_PORT,
)
from ko_tui.ovn.addresses import canonical_networks, canonical_text
from ko_tui.ovn.ovsdb.rows import Row, many

NAT = "NAT"
ADDRESS_SET = "Address_Set"
PORT_GROUP = "Port_Group"
ROUTER_COLUMNS = {ROUTER_PORT: "ports", POLICY: "policies", ROUTE: "static_routes", NAT: "nat"}
"""The tables whose rows belong to a router, each with the router's column."""


class NetworkRowKey(NamedTuple):
    """A row of ``table``. ``parent`` is the name of its router, or of the switch of a port; otherwise ""."""

    table: str
    name: str
    parent: str = ""


def _route_name(row: Row) -> str:
    policy = ["src-ip"] if row["policy"] == "src-ip" else []
    table = [f"route_table={table}"] if (table := row.get("route_table")) else []
    return " ".join([row["ip_prefix"], *policy, *table])


def _nat_name(row: Row) -> str:
    """Return the type, and the address by which the controller finds a rule."""
    return f"{row['type']} {row['logical_ip' if row['type'] == 'snat' else 'external_ip']}"


def _dhcp_name(row: Row) -> str:
    """Return the switch and IP family, or the port for options that only one port has."""
    ids = row["external_ids"]
    return f"{ids.get('port') or ids.get('ls', '')} {ids.get('protocol', '')}"


_NAMES: Mapping[str, Callable[[Row], str]] = {
    POLICY: lambda row: f"{row['priority']} {row['match']}",
    ROUTE: _route_name,
    NAT: _nat_name,
    DHCP: _dhcp_name,
}

_COLUMNS = {
    SWITCH: "",
    ROUTER: "enabled",
    SWITCH_PORT: "type enabled addresses tag options:router-port options:network_name options:virtual-ip",
    ROUTER_PORT: "enabled networks mac peer options:route_table ipv6_ra_configs",
    POLICY: "action nexthops",
    ROUTE: "nexthop output_port",
    NAT: "external_ip logical_ip",
    DHCP: "cidr options",
    BALANCER: "protocol",
    ADDRESS_SET: "addresses",
}
_WITHOUT_HOST_BITS = (ROUTE, NAT, DHCP, ADDRESS_SET)  # OVN ignores them in these tables' networks
COMPARED_TABLES = tuple(_COLUMNS)
_DEFAULTS = {"enabled": "true", "protocol": "tcp"}  # what an empty column means


def row_name(table: str, row: Row) -> str:
    """Return the name of a row; for one without a name, the values that set it apart from its siblings."""
    return canonical_networks(_NAMES[table](row)) if table in _NAMES else str(row["name"])


def compared_values(table: str, row: Row) -> dict[str, str]:
    """Return the values that are compared, as texts, by ``COLUMN`` or ``COLUMN:KEY``."""
    values: dict[str, str] = {}
    for name in _COLUMNS[table].split():
        column, _, key = name.partition(":")
        value = row[column].get(key) if key else row.get(column)
        if isinstance(value, dict):
            values.update((f"{column}:{key}", text) for key, text in value.items())
        else:
            canonical = canonical_networks if table in _WITHOUT_HOST_BITS else canonical_text
            values[name] = _text(value, canonical) or _DEFAULTS.get(column, "")
    return values


def _text(value: object, canonical: Callable[[str], str]) -> str:
    if isinstance(value, tuple):
        return ",".join(sorted(map(canonical, value)))
    if isinstance(value, bool):
        return str(value).lower()
    return "" if value is None else canonical(str(value))


def _by_name(table: str, *columns: str) -> Index[str]:
    return Index(table, lambda row: ((row_name(table, row), row["_uuid"]),), columns)


def _router_children(router: Row) -> Iterator[tuple[str, str]]:
    return ((uuid, router["name"]) for column in ROUTER_COLUMNS.values() for uuid in router[column])


_UNNAMED = {
    POLICY: _by_name(POLICY, "priority", "match"),
    ROUTE: _by_name(ROUTE),
    NAT: _by_name(NAT, "type", "logical_ip", "external_ip"),
    DHCP: _by_name(DHCP, "external_ids"),
}
_ROUTERS: Index[str] = Index(ROUTER, _router_children, ("name", *ROUTER_COLUMNS.values()))


def router_of(model: Model, uuid: str) -> str:
    """Return the name of the router that has a port, policy, route or NAT rule; "" if there is none."""
    return next(iter(model.lookup(_ROUTERS, uuid)), "")


def find_rows(model: Model, key: NetworkRowKey) -> list[Row]:
    """Return the rows of the database that have a key."""
    index = _UNNAMED.get(key.table)
    uuids = list(model.lookup(index, key.name)) if index else [model.uuid_of(key.table, key.name)]
    if key.table == SWITCH_PORT:
        uuids = [uuid for uuid in uuids if key.parent in model.lookup(SWITCH_OF_PORT, uuid)]
    elif key.parent:
        uuids = [uuid for uuid in uuids if key.parent in model.lookup(_ROUTERS, uuid)]
    columns = {BALANCER: ("protocol",), ROUTER: ("enabled",), SWITCH: ("name",)}.get(key.table, ())
    return [row for uuid in uuids if (row := model.row(key.table, uuid, columns))]


def _balancer_references(row: Row) -> Iterator[tuple[str, str]]:
    return ((uuid, row["name"]) for column in _BALANCER_COLUMNS for uuid in many(row.get(column)))


_BALANCER_COLUMNS = ("load_balancer", "load_balancer_group")
_BALANCER_SWITCHES = Index(SWITCH, _balancer_references, ("name", *_BALANCER_COLUMNS))
_BALANCER_GROUPS: Index[str] = Index(
    "Load_Balancer_Group",
    lambda row: ((uuid, row["_uuid"]) for uuid in row["load_balancer"]),
    ("load_balancer",),
)


def switches_with(model: Model, balancer: str) -> set[str]:
    """Return the names of the switches that have the load balancer with a UUID, also through a group."""
    uuids = (balancer, *model.lookup(_BALANCER_GROUPS, balancer))
    return {name for uuid in uuids for name in model.lookup(_BALANCER_SWITCHES, uuid)}


def attached_balancers(model: Model, table: str, name: str) -> set[str]:
    """Return the UUIDs of the load balancers of a switch or router, including those of its groups."""
    row = model.named(table, name, _BALANCER_COLUMNS) or {}
    groups = (model.row("Load_Balancer_Group", uuid) for uuid in many(row.get("load_balancer_group")))
    return {uuid for holder in (row, *groups) if holder for uuid in many(holder["load_balancer"])}


def pods_in(model: Model, table: str, name: str) -> list[str]:
    """Return the keys of the pods whose ports are in a switch or port group."""
    row = model.named(table, name, ("ports",))
    ports = (model.row(SWITCH_PORT, uuid, ("external_ids",)) for uuid in (row["ports"] if row else ()))
    return [pod for port in ports if port and (pod := port["external_ids"].get("pod"))]
