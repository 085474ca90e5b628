"""Find the northbound row behind a logical flow, and the Kubernetes object behind that row."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.objects import (
    POLICY_KINDS,
    acl_name_object,
    address_set_object,
    external_id_object,
    load_balancer_object,
    port_group_object,
    port_object,
)
from ko_tui.ovn.explain.priorities import ACL_OFFSET
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.row_names import POLICY_ID_KEYS, may_have_prefix, port_group_of

HINT_LENGTH = 8
"""The hexadecimal digits of a flow's ``stage-hint``, which is the start of the UUID of its northbound row."""
HINT_TABLES: Sequence[str] = read_data("purposes")["hints"]
"""The tables whose rows a ``stage-hint`` can name, in the order in which they are searched."""


class NbRow(NamedTuple):
    """A row of the northbound database, with its columns as :mod:`ko_tui.ovn.ovsdb` reads them."""

    table: str
    columns: Row

    @property
    def uuid(self) -> str:
        return str(self.columns["_uuid"])

    def text(self, column: str) -> str:
        """Return a column as text; "" if it is absent or an empty set."""
        value = self.columns.get(column)
        return "" if value in ((), None) else str(value)

    def mapping(self, column: str) -> Mapping[str, str]:
        """Return a map column; empty if it is absent."""
        return self.columns.get(column) or {}

    def references(self, column: str) -> Sequence[str]:
        """Return the UUIDs or other values of a set column."""
        return [str(uuid) for uuid in many(self.columns.get(column)) if uuid]


class NbRows:
    """Northbound rows, indexed on first use. ``fetch`` returns the rows of a table, and is called once for each."""

    def __init__(self, fetch: Callable[[str], Iterable[Row]]) -> None:
        self._fetch = fetch
        self._tables: dict[str, list[NbRow]] = {}
        self._indexes: dict[tuple[str, str], dict[str, list[NbRow]]] = {}

    def by_prefix(self, table: str, prefix: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose UUID starts with ``prefix``."""
        if len(prefix) < HINT_LENGTH:
            candidates = self.of_table(table)
        else:
            by_hint = self._index(table, "_uuid", lambda row: [row.uuid[:HINT_LENGTH]])
            candidates = by_hint.get(prefix[:HINT_LENGTH], [])
        return [row for row in candidates if row.uuid.startswith(prefix)]

    def by_text(self, table: str, column: str, text: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose ``column`` is ``text``."""
        return self._index(table, column, lambda row: [row.text(column)]).get(text, [])

    def referring(self, table: str, column: str, uuid: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose reference ``column`` contains ``uuid``."""
        return self._index(table, f">{column}", lambda row: row.references(column)).get(uuid, [])

    def policy_of(self, kind: str, namespace: str, port_group: str) -> ObjectRef | None:
        """Return the existing policy of a kind with this port group. Without a cluster, it is None."""
        return None

    def of_table(self, table: str) -> list[NbRow]:
        """Return all rows of ``table``."""
        if table not in self._tables:
            self._tables[table] = [NbRow(table, row) for row in self._fetch(table)]
        return self._tables[table]

    def _index(self, table: str, name: str, keys: Callable[[NbRow], Iterable[str]]) -> dict[str, list[NbRow]]:
        if (table, name) not in self._indexes:
            index = defaultdict(list)
            for row in self.of_table(table):
                for key in keys(row):
                    index[key].append(row)
            self._indexes[table, name] = dict(index)
        return self._indexes[table, name]


def find_owner(hint: str, rows: NbRows, match: str = "", priority: int | None = None) -> ObjectRef | None:
    """Return the northbound row behind a stage hint or UUID, with its Kubernetes object as ``owner``; or None.

    A hint can be stale: Kube-OVN rewrites the ACLs of a policy when its pods change, and ovn-northd keeps the flow.
    The ACL is then found by the flow's ``match`` and ``priority``.
    """
    prefix = hint.strip().lower().removeprefix("0x")
    if not prefix or not set(prefix) <= set("0123456789abcdef-"):
        return None
    for table in HINT_TABLES:
        if candidates := rows.by_prefix(table, prefix):
            return describe_row(candidates[0], rows)
    acl = _acl_of_flow(match, priority, rows) if priority is not None else None
    return describe_row(acl, rows) if acl is not None else None


def _acl_of_flow(match: str, priority: int, rows: NbRows) -> NbRow | None:
    acls = [
        acl
        for acl in rows.by_text("ACL", "priority", str(priority - ACL_OFFSET))
        if acl.text("match") in match
    ]
    return max(acls, key=lambda acl: len(acl.text("match")), default=None)


def describe_row(row: NbRow, rows: NbRows) -> ObjectRef:
    """Return a reference to a northbound row. Its ``owner`` is the object that Kube-OVN made it from."""
    return ObjectRef(row.table, _name(row), uuid=row.uuid, detail=_detail(row), owner=_owner(row, rows))


def policy_next_hops(policy: NbRow) -> str:
    """Return the next hops of a ``Logical_Router_Policy``, separated by commas."""
    return ", ".join(policy.references("nexthops")) or policy.text("nexthop")


def _name(row: NbRow) -> str:
    match row.table:
        case "NAT":
            return row.text("name") or row.text("external_ip")
        case "Logical_Router_Policy" | "QoS":
            return row.text("priority")
        case "Logical_Router_Static_Route":
            return row.text("ip_prefix")
        case "DHCP_Options":
            return row.text("cidr")
    return row.text("name")


def _detail(row: NbRow) -> str:
    match row.table:
        case "ACL":
            return f"{row.text('direction')} {row.text('priority')} {row.text('action')}: {row.text('match')}"
        case "Load_Balancer":
            return row.text("protocol")
        case "NAT":
            return f"{row.text('type')} {row.text('external_ip')} <-> {row.text('logical_ip')}"
        case "Logical_Router_Policy":
            return f"{row.text('match')} -> {row.text('action')} {policy_next_hops(row)}".rstrip()
        case "Logical_Router_Static_Route":
            return f"{row.text('ip_prefix')} via {row.text('nexthop')}"
        case "QoS":
            return row.text("match")
    return ""


def _owner(row: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the object that a row names, else the Subnet or Vpc whose switch or router contains the row."""
    match row.table:
        case "ACL":
            return _acl_owner(row, rows)
        case "QoS":
            return _subnet_of(row, "qos_rules", rows)
        case "NAT":
            return port_object(row.text("logical_port")) or _vpc_of(row, "nat", rows)
        case "Logical_Router_Policy":
            return external_id_object(row.mapping("external_ids"), "subnet", "node", "vpc") or _vpc_of(
                row, "policies", rows
            )
        case "Logical_Router_Static_Route":
            return _vpc_of(row, "static_routes", rows)
        case "Logical_Router_Port":
            return _vpc_of(row, "ports", rows)
    return _named_owner(row, rows)


def _named_owner(row: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the object that the name or the external_ids of a row stand for."""
    name = row.text("name")
    external_ids = row.mapping("external_ids")
    match row.table:
        case "Logical_Switch":
            return ObjectRef("Subnet", name)
        case "Logical_Router":
            return ObjectRef("Vpc", name)
        case "Logical_Switch_Port":
            return external_id_object(external_ids, "pod") or port_object(name)
        case "Load_Balancer":
            return load_balancer_object(name)
        case "Port_Group":
            return _with_real_name(port_group_object(name, external_ids), rows)
        case "Address_Set":
            return _with_real_name(_address_set_owner(name, external_ids), rows)
        case "DHCP_Options":
            return external_id_object(external_ids, "subnet", "node", "vpc", "ls")
    return None


def _with_real_name(owner: ObjectRef | None, rows: NbRows) -> ObjectRef | None:
    """Return a policy with the name of its object, where the external IDs have it with a prefix or with dots.

    The candidates are the existing objects, then the names in ACLs. One fits if it gives the same port group.
    """
    if owner is None or owner.kind not in POLICY_ID_KEYS:
        return owner
    if not may_have_prefix(owner.name) and not (owner.kind == "ClusterNetworkPolicy" and "." in owner.name):
        return owner
    group = port_group_of(owner.kind, owner.namespace, owner.name)
    if existing := rows.policy_of(owner.kind, owner.namespace, group):
        return existing
    for acl in (acl for row in rows.by_text("Port_Group", "name", group) for acl in _acls_of(row, rows)):
        name = [*acl.text("name").split("/"), ""][1]  # NAMESPACE/NAME, or cnp/NAME/...
        if port_group_of(owner.kind, owner.namespace, name) == group:
            return ObjectRef(owner.kind, name, namespace=owner.namespace)
    return owner


def _acls_of(port_group: NbRow, rows: NbRows) -> list[NbRow]:
    return [acl for uuid in port_group.references("acls") for acl in rows.by_prefix("ACL", uuid)]


def _address_set_owner(name: str, external_ids: Mapping[str, str]) -> ObjectRef | None:
    paths = {
        key: value.removesuffix("/ingress").removesuffix("/egress") for key, value in external_ids.items()
    }
    return external_id_object(paths, *POLICY_KINDS, "sg") or address_set_object(name)


def _acl_owner(acl: NbRow, rows: NbRows) -> ObjectRef | None:
    external_ids = acl.mapping("external_ids")
    groups = rows.referring("Port_Group", "acls", acl.uuid)
    if not groups and (parent := external_ids.get("parent")):
        groups = rows.by_text("Port_Group", "name", parent)
    for group in groups:
        if owner := _named_owner(group, rows):
            return owner
    return (
        _subnet_of(acl, "acls", rows)
        or acl_name_object(acl.text("name"))
        or external_id_object(external_ids, "subnet")
    )


def _subnet_of(row: NbRow, column: str, rows: NbRows) -> ObjectRef | None:
    switches = rows.referring("Logical_Switch", column, row.uuid)
    return _named_owner(switches[0], rows) if switches else None


def _vpc_of(row: NbRow, column: str, rows: NbRows) -> ObjectRef | None:
    routers = rows.referring("Logical_Router", column, row.uuid)
    return _named_owner(routers[0], rows) if routers else None
