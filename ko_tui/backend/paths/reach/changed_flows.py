"""Find the logical flows and ports that differ between two southbound databases."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from msgspec import Struct

from ko_tui.ovn.language.match import Constant, comparisons
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.datapaths import datapath_groups
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.ovsdb.rows import value as typed
from ko_tui.ovn.simulate.equivalence import FlowRow
from ko_tui.util.regex import regex

_DATAPATH_PREFIX = regex(r"^\d+_(?=.)")
_SET_NAME = regex(r"[$@]([\w.]+)")
_LOCATION_COLUMNS = frozenset({"up", "chassis", "nb_cfg", "additional_chassis", "encap", "requested_chassis"})
"""The columns of Port_Binding that only record where a port is."""
_FORWARDING_TABLES = ("Static_MAC_Binding", "Load_Balancer", "Multicast_Group", "Datapath_Binding")
"""The tables that decide a packet's path, besides the flows and ports."""


class ChangedFlow(NamedTuple):
    """A flow that only one of two databases has.

    ``sees_service_address`` is true before load balancing, where a packet still has the address of a Service.
    """

    match: str
    datapath: str
    pipeline: str
    table: int
    sees_service_address: bool


class FlowChanges(Struct, frozen=True):
    """The flows that differ, and the names of the ports whose rows differ.

    With ``everywhere``, any packet can be affected. With ``only_flows``, a packet that matches none of the flows is
    not affected.
    """

    flows: frozenset[ChangedFlow]
    ports: frozenset[str]
    everywhere: bool
    only_flows: bool

    def __bool__(self) -> bool:
        return bool(self.flows or self.ports or self.everywhere)

    def destination_prefixes(self) -> set[str]:
        """Return the destination addresses and prefixes that the flows match, such as ``10.9.0.0/16``."""
        return {prefix for flow in self.flows for prefix in _destinations(flow.match)}


def changes_between(before: Database, after: Database) -> FlowChanges:
    """Compare two southbound databases."""
    removed = _subtract(before, after)
    added = _subtract(after, before)
    ports = _changed_rows(removed, added, "Port_Binding", _LOCATION_COLUMNS)
    tables = {table for table in _FORWARDING_TABLES if _changed_rows(removed, added, table)}
    return FlowChanges(
        flows=_changed_flows(before, after, removed, added),
        ports=frozenset(port["logical_port"] for port in ports),
        everywhere=any(port["type"] for port in ports) or "Static_MAC_Binding" in tables,
        only_flows=not ports and not tables,
    )


def all_flows(before: Database, after: Database) -> Iterator[FlowRow]:
    """Yield the flows that are in either database."""
    old = before.table("Logical_Flow")
    new = after.table("Logical_Flow")
    return (row for table in (old, new.without(old)) for _, row in table.structs(FlowRow))


def port_group_name(row_name: str) -> str:
    """Return the name that matches use for a southbound port group, whose own name starts with a datapath key."""
    return _DATAPATH_PREFIX.sub("", row_name)


def _subtract(database: Database, other: Database) -> Database:
    """Return the rows of a database that the other does not have."""
    tables = {
        name: table.without(other.table(name))
        for name, table in database.tables.items()
        if table is not other.table(name)
    }
    return Database(database.name, database.version, tables)


def _changed_flows(
    before: Database, after: Database, removed: Database, added: Database
) -> frozenset[ChangedFlow]:
    flows = _placed_flows(before, removed) ^ _placed_flows(after, added)
    if groups := {*removed.table("Logical_DP_Group")} & {*added.table("Logical_DP_Group")}:
        flows ^= _flows_of_groups(before, groups, removed) ^ _flows_of_groups(after, groups, added)
    if names := _changed_sets(removed, added):
        uses_set = partial(_uses_set, names | {f"{name}_ip{family}" for name in names for family in (4, 6)})
        flows |= _placed_flows(before, before, uses_set) | _placed_flows(after, after, uses_set)
    balancing_table = max(
        (row.table_id for row in all_flows(before, after) if "backends=" in row.actions), default=0
    )
    return frozenset(
        ChangedFlow(
            row.match,
            datapath,
            row.pipeline,
            row.table_id,
            sees_service_address=row.pipeline == "ingress" and row.table_id <= balancing_table,
        )
        for row, datapath in flows
    )


def _uses_set(names: set[str], _: str, row: FlowRow) -> bool:
    return ("$" in row.match or "@" in row.match) and not names.isdisjoint(_SET_NAME.findall(row.match))


def _flows_of_groups(database: Database, groups: set[str], changed: Database) -> set[tuple[FlowRow, str]]:
    """Return the placed flows of these datapath groups, except those whose own rows have ``changed``."""
    changed_rows = changed.table("Logical_Flow")

    def is_in_group(uuid: str, row: FlowRow) -> bool:
        return not groups.isdisjoint(many(typed(row.logical_dp_group))) and uuid not in changed_rows

    return _placed_flows(database, database, is_in_group)


def _placed_flows(
    database: Database, part: Database, is_wanted: Callable[[str, FlowRow], bool] = lambda *_: True
) -> set[tuple[FlowRow, str]]:
    """Return (flow, datapath UUID) for each flow in a part of a database, and for each of its datapaths."""
    groups = datapath_groups(database)
    flows = set()
    for uuid, row in part.table("Logical_Flow").structs(FlowRow):
        if is_wanted(uuid, row):
            flow = FlowRow(row.match, row.actions, row.pipeline, row.table_id, row.priority)
            for owner in (*many(typed(row.logical_datapath)), *many(typed(row.logical_dp_group))):
                flows |= {(flow, datapath) for datapath in groups.get(owner, (owner,))}
    return flows


def _changed_rows(
    before: Database, after: Database, table: str, ignored: frozenset[str] = frozenset()
) -> list[Row]:
    """Return the rows whose content is in only one of the databases. UUIDs and ``ignored`` columns do not count."""
    ignored |= {"_uuid"}

    def content(row: Row) -> str:
        return repr([(name, row[name]) for name in sorted(row.keys() - ignored)])

    old = {content(row): row for row in before.table(table).rows()}
    new = {content(row): row for row in after.table(table).rows()}
    rows = old | new
    return [rows[key] for key in old.keys() ^ new.keys()]


def _changed_sets(before: Database, after: Database) -> set[str]:
    """Return the address sets and port groups whose members differ, by the names that matches use."""
    names: set[str] = set()
    for table, column in (("Address_Set", "addresses"), ("Port_Group", "ports")):
        old = {(row["name"], frozenset(row[column])) for row in before.table(table).rows()}
        new = {(row["name"], frozenset(row[column])) for row in after.table(table).rows()}
        names |= {port_group_name(name) for name, _ in old ^ new}
    return names


def _destinations(match: str) -> Iterator[str]:
    expression = parse_or_none(match) if ".dst" in match else None
    if expression is None:
        return
    for term in comparisons(expression):
        if term.op == "==" and term.field.name in ("ip4.dst", "ip6.dst"):
            yield from (str(value) for value in term.values if isinstance(value, Constant))
