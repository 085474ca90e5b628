"""Part of the explanation of flows."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.objects import (
    POLICY_KINDS,
    _by_ids,
    acl_name_object,
    address_set_object,
    load_balancer_object,
    port_group_object,
    port_object,
)
from ko_tui.ovn.explain.priorities import ACL_OFFSET
from ko_tui.ovn.ovsdb.rows import Row, many

HINT_TABLES: Sequence[str] = read_data("purposes")["hints"]


class NbRow(NamedTuple):
    """A row of the northbound database, with its columns as :mod:`ko_tui.ovn.ovsdb` has them."""

    table: str
    columns: Row

    @property
    def uuid(self) -> str:
        return str(self.columns["_uuid"])

    def text(self, column: str) -> str:
        """Return a column as text; empty when it is absent or an empty set."""
        value = self.columns.get(column)
        return "" if value in ((), None) else str(value)

    def mapping(self, column: str) -> Mapping[str, str]:
        """Return a map column; empty when it is absent."""
        return self.columns.get(column) or {}

    def references(self, column: str) -> Sequence[str]:
        """Return the UUIDs in a reference column, one or many."""
        return [str(uuid) for uuid in many(self.columns.get(column)) if uuid]


def find_owner(hint: str, rows: NbRows, match: str = "", priority: int | None = None) -> ObjectRef | None:
    """Return the NB row behind a stage hint (or a whole or short UUID), its Kubernetes object as ``owner``.

    When rows of several tables begin with the hint, the first table of ``HINT_TABLES`` wins. When none does, it may be
    old: Kube-OVN writes a policy's ACLs again when its pods change, and ovn-northd keeps the flow. The ACL is then
    found by the flow's ``match`` and ``priority``.
    """
    prefix = hint.strip().lower().removeprefix("0x")
    if not prefix or any(character not in "0123456789abcdef-" for character in prefix):
        return None
    for table in HINT_TABLES:
        for row in rows.by_prefix(table, prefix):
            return describe_row(row, rows)
    same = rows.by_text("ACL", "priority", str(priority - ACL_OFFSET)) if priority is not None else ()
    alike = [row for row in same if row.text("match") in match]
    return describe_row(max(alike, key=lambda row: len(row.text("match"))), rows) if alike else None


def describe_row(row: NbRow, rows: NbRows) -> ObjectRef:
    """Return a northbound row as a reference, with the object that Kube-OVN made it from as its owner."""
    reference = ObjectRef(row.table, row.text("name"), uuid=row.uuid)
    ids = row.mapping("external_ids")
    match row.table:
        case "ACL":
            reference.detail = (
                f"{row.text('direction')} {row.text('priority')} {row.text('action')}: {row.text('match')}"
            )
            reference.owner = _acl_owner(row, ids, rows)
        case "Load_Balancer":
            reference.detail = row.text("protocol")
            reference.owner = load_balancer_object(reference.name)
        case "NAT":
            reference.name = reference.name or row.text("external_ip")
            reference.detail = f"{row.text('type')} {row.text('external_ip')} <-> {row.text('logical_ip')}"
            reference.owner = _router_of(row, "nat", rows)
            if port := row.text("logical_port"):
                reference.owner = port_object(port) or reference.owner
        case "Logical_Router_Policy":
            reference.name = row.text("priority")
            hops = ", ".join(row.references("nexthops")) or row.text("nexthop")
            reference.detail = f"{row.text('match')} -> {row.text('action')} {hops}".rstrip()
            reference.owner = _by_ids(ids, "subnet", "node", "vpc") or _router_of(row, "policies", rows)
        case "Logical_Router_Static_Route":
            reference.name = row.text("ip_prefix")
            reference.detail = f"{row.text('ip_prefix')} via {row.text('nexthop')}"
            reference.owner = _router_of(row, "static_routes", rows)
        case "Logical_Switch_Port":
            reference.owner = _by_ids(ids, "pod") or port_object(reference.name)
        case "Logical_Switch":
            reference.owner = ObjectRef("Subnet", reference.name)
        case "Logical_Router":
            reference.owner = ObjectRef("Vpc", reference.name)
        case "Logical_Router_Port":
            reference.owner = _router_of(row, "ports", rows)
        case "Port_Group":
            reference.owner = port_group_object(reference.name, ids)
        case "Address_Set":
            named = {
                key: value.removesuffix("/ingress").removesuffix("/egress") for key, value in ids.items()
            }
            reference.owner = _by_ids(named, *POLICY_KINDS, "sg") or address_set_object(reference.name)
        case "DHCP_Options":
            reference.name = row.text("cidr")
            reference.owner = _by_ids(ids, "subnet", "node", "vpc", "ls")
        case "QoS":
            reference.name = row.text("priority")
            reference.detail = row.text("match")
            for switch in rows.referring("Logical_Switch", "qos_rules", row.uuid):
                reference.owner = ObjectRef("Subnet", switch.text("name"))
    return reference


def _acl_owner(row: NbRow, ids: Mapping[str, str], rows: NbRows) -> ObjectRef | None:
    groups = list(rows.referring("Port_Group", "acls", row.uuid))
    if not groups and (parent := ids.get("parent")):
        groups = list(rows.by_text("Port_Group", "name", parent))
    for group in groups:
        owner = port_group_object(group.text("name"), group.mapping("external_ids"))
        if owner is not None:
            return owner
    for switch in rows.referring("Logical_Switch", "acls", row.uuid):
        return ObjectRef("Subnet", switch.text("name"))
    return acl_name_object(row.text("name")) or _by_ids(ids, "subnet")


def _router_of(row: NbRow, column: str, rows: NbRows) -> ObjectRef | None:
    for router in rows.referring("Logical_Router", column, row.uuid):
        return ObjectRef("Vpc", router.text("name"))
    return None


HINT_LENGTH = 8  # hexadecimal digits of a stage-hint


class NbRows:
    """Northbound rows by UUID, text and reference. ``fetch`` returns the rows of a table; it is called once a table.

    Lookups use an index: a large cluster has many rows.
    """

    def __init__(self, fetch: Callable[[str], Iterable[Row]]) -> None:
        self._fetch = fetch
        self._tables: dict[str, list[NbRow]] = {}
        self._indexes: dict[tuple[str, str], dict[str, list[NbRow]]] = {}

    def by_prefix(self, table: str, prefix: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose UUID begins with ``prefix``."""
        near = self._index(table, "_uuid", lambda row: (row.uuid[:HINT_LENGTH],))
        if len(prefix) < HINT_LENGTH:
            return [row for row in self._rows(table) if row.uuid.startswith(prefix)]
        return [row for row in near.get(prefix[:HINT_LENGTH], ()) if row.uuid.startswith(prefix)]

    def by_text(self, table: str, column: str, text: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose ``column`` is ``text``."""
        return self._index(table, column, lambda row: (row.text(column),)).get(text, [])

    def referring(self, table: str, column: str, uuid: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose reference ``column`` holds ``uuid``."""
        return self._index(table, f">{column}", lambda row: row.references(column)).get(uuid, [])

    def _rows(self, table: str) -> list[NbRow]:
        if table not in self._tables:
            self._tables[table] = [NbRow(table, row) for row in self._fetch(table)]
        return self._tables[table]

    def _index(self, table: str, kind: str, keys: Callable[[NbRow], Iterable[str]]) -> dict[str, list[NbRow]]:
        index = self._indexes.get((table, kind))
        if index is None:
            index = defaultdict(list)
            for row in self._rows(table):
                for key in keys(row):
                    index[key].append(row)
            index = self._indexes[table, kind] = dict(index)
        return index
