"""Compare the northbound database with the rows that ovn-northd copies to the southbound one (ovn-sb(5)).

Logical flows are not compared. Southbound rows that ovn-northd adds by itself, such as the address sets of port groups
and the ports of type chassisredirect, are ignored.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.rows import compared_rows
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many

_QUERIES = (
    RowQuery("sb", "Datapath_Binding", ("external_ids",)),
    RowQuery("sb", "Port_Binding", ("logical_port", "type", "mac")),
    RowQuery("sb", "Port_Group", ("name", "ports")),
    RowQuery("sb", "Address_Set", ("name", "addresses")),
    RowQuery("sb", "Load_Balancer", ("name", "vips")),
)
_SWITCH_PORT = "Logical_Switch_Port"
_ALWAYS_FROM_NORTHBOUND = ("Logical_Switch", "Logical_Router", _SWITCH_PORT, "Port_Group")
_NORTHBOUND_TABLES = (*_ALWAYS_FROM_NORTHBOUND, "Logical_Router_Port", "Address_Set", "Load_Balancer")

SouthboundRows = Sequence[Sequence[Row]]
Contents = dict[tuple[str, str], set[str]]
"""The members of each row, by its northbound table and its name."""


class Mismatch(NamedTuple):
    """A row, or a ``member`` of it, that only one database has. If that is the southbound one, it ``is_stale``."""

    table: str
    name: str
    member: str
    is_stale: bool


def read_southbound(cluster: Cluster) -> SouthboundRows:
    """Return the southbound rows that are compared, with one query or from the copy. Raises ClusterError."""
    return compared_rows(current_model(cluster), _QUERIES)


def compared_tables(northbound: Database, southbound: SouthboundRows) -> list[object]:
    """Return all that :func:`mismatches` reads. Each stays the same object while it is cached and unchanged."""
    return [*map(northbound.table, _NORTHBOUND_TABLES), *southbound]


def _actual(southbound: SouthboundRows) -> Contents:
    datapaths, ports, groups, address_sets, balancers = southbound
    contents: Contents = {}
    for ids in (row["external_ids"] or {} for row in datapaths):
        contents["Logical_Router" if "logical-router" in ids else "Logical_Switch", ids.get("name", "")] = (
            set()
        )
    for port in ports:
        contents["" if port["type"] else _SWITCH_PORT, port["logical_port"]] = set(many(port["mac"]))
    for group in groups:  # there is one for each switch, named KEY_NAME
        _add(contents, "Port_Group", group["name"].partition("_")[2], many(group["ports"]))
    for address_set in address_sets:
        _add(contents, "Address_Set", address_set["name"], many(address_set["addresses"]))
    for balancer in balancers:
        _add(contents, "Load_Balancer", balancer["name"], _vips(balancer))
    return contents


def mismatches(northbound: Database, southbound: SouthboundRows) -> set[Mismatch]:
    """Return what ovn-northd has not translated, or not removed."""
    expected = _expected(northbound)
    actual = _actual(southbound)
    differing = {
        Mismatch(*key, "", is_stale=True)
        for key in actual.keys() - expected.keys()
        if key[0] in _ALWAYS_FROM_NORTHBOUND
    }
    for key, members in expected.items():
        differing.update(_compare_row(key, members, actual))
    return differing


def _compare_row(key: tuple[str, str], members: set[str] | None, southbound: Contents) -> Iterator[Mismatch]:
    actual = southbound.get(key)
    if members is None:
        if actual is None and ("", key[1]) not in southbound:
            yield Mismatch(*key, "", is_stale=False)
    elif actual is None:
        yield Mismatch(*key, "", is_stale=False)
    elif actual != members:
        yield from (Mismatch(*key, member, member in actual) for member in actual ^ members)


def _expected(northbound: Database) -> Mapping[tuple[str, str], set[str] | None]:
    """Return the rows that ovn-northd copies. None stands for a port whose addresses it does not copy as they are."""
    switches = list(northbound.table("Logical_Switch").rows(("name", "load_balancer")))
    ports = list(northbound.table(_SWITCH_PORT).rows(("name", "type", "addresses")))
    names = {port["_uuid"]: port["name"] for port in ports}
    contents: Contents = {("Logical_Switch", switch["name"]): set() for switch in switches}
    for group in northbound.table("Port_Group").rows(("name", "ports")):
        if members := [names[uuid] for uuid in group["ports"] if uuid in names]:
            _add(contents, "Port_Group", group["name"], members)
    for address_set in northbound.table("Address_Set").rows(("name", "addresses")):
        _add(contents, "Address_Set", address_set["name"], address_set["addresses"])
    used = {uuid for switch in switches for uuid in switch["load_balancer"]}
    for balancer in northbound.table("Load_Balancer").rows(("name", "vips")):
        if balancer["_uuid"] in used:
            _add(contents, "Load_Balancer", balancer["name"], _vips(canonical_row("Load_Balancer", balancer)))
    return {**contents, **dict(_routers(northbound)), **dict(_switch_ports(ports))}


def _routers(northbound: Database) -> Iterator[tuple[tuple[str, str], None]]:
    """Yield the routers and their ports. A disabled router has no southbound rows."""
    ports = {row["_uuid"]: row["name"] for row in northbound.table("Logical_Router_Port").rows(("name",))}
    for router in northbound.table("Logical_Router").rows(("name", "enabled", "ports")):
        if router["enabled"] is not False:
            yield ("Logical_Router", router["name"]), None
            yield from (
                (("Logical_Router_Port", ports[uuid]), None) for uuid in router["ports"] if uuid in ports
            )


def _switch_ports(ports: Sequence[Row]) -> Iterator[tuple[tuple[str, str], set[str] | None]]:
    for port in ports:
        is_copied = not port["type"] and not any("dynamic" in entry for entry in port["addresses"])
        yield (_SWITCH_PORT, port["name"]), set(port["addresses"]) if is_copied else None


def _vips(balancer: Row) -> list[str]:
    return [f"{vip}={backends}" for vip, backends in (balancer["vips"] or {}).items()]


def _add(contents: Contents, table: str, name: str, members: Iterable[str]) -> None:
    contents.setdefault((table, name), set()).update(members)
