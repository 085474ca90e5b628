"""Read the columns of any northbound row as facts, for the changes that no specific fact describes."""

from collections.abc import Container, Iterator

from msgspec import Struct

from ko_tui.ovn.explain.changes.row_facts import STATUS_COLUMNS, RowFact, column_facts
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.objects import balancer_owner
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database

_DESCRIBED = {  # each of their values has a specific fact, and there may be thousands
    ("Logical_Switch", "ports"),
    ("Port_Group", "ports"),
    ("Address_Set", "addresses"),
    ("Load_Balancer", "vips"),
}
_DERIVED = {("Load_Balancer", "ip_port_mappings")}  # kube-ovn-controller writes them for each endpoint
_REPLACED_TABLES = ("ACL", "Logical_Router_Policy", "Logical_Router_Static_Route", "NAT")
"""kube-ovn-controller changes their rows by deleting and inserting them."""
_NAMING_COLUMNS = {  # of the rows that have no name
    "ACL": ("direction", "priority"),
    "BFD": ("logical_port", "dst_ip"),
    "DHCP_Options": ("cidr",),
    "Load_Balancer_Health_Check": ("vip",),
    "Logical_Router_Policy": ("priority", "match"),
    "Logical_Router_Static_Route": ("ip_prefix",),
    "NAT": ("type", "logical_ip"),
    "QoS": ("direction", "priority"),
}


class DetailReader(Struct, frozen=True):
    """Reads the details of the rows that one transaction writes."""

    rows: NbRows
    schema: Database
    created_or_deleted: Container[str]  # their UUIDs; these rows stand for the references to them
    is_by_hand: bool

    def details(self, row: NbRow, other: NbRow | None) -> Iterator[RowFact]:
        """Yield the values of a row that its ``other`` version lacks."""
        if other is None and row.table not in _REPLACED_TABLES:
            return
        for column, value in row.columns.items():
            is_changed = other is None or other.columns.get(column) != value
            if is_changed and value not in ((), {}, None, "") and self._is_detail(row.table, column):
                yield from self._column_details(row, other, column)

    def moved_ports(self, row: NbRow, other: NbRow | None) -> Iterator[NbRow]:
        """Yield the ports that only this version of a switch has, although they were neither created nor deleted."""
        if row.table != "Logical_Switch" or other is None:
            return
        for uuid in sorted(set(row.references("ports")).difference(other.references("ports"))):
            if uuid not in self.created_or_deleted:
                yield from self.rows.by_prefix("Logical_Switch_Port", uuid)[:1]

    def moved_service(self, row: NbRow, other: NbRow | None) -> ObjectRef | None:
        """Return the Service whose own load balancers are all that differs between two versions of a switch."""
        if row.table != "Logical_Switch" or other is None:
            return None
        columns = {name for name, value in row.columns.items() if other.columns.get(name) != value}
        uuids = set(row.references("load_balancer")) ^ set(other.references("load_balancer"))
        balancers = (each for uuid in uuids for each in self.rows.by_prefix("Load_Balancer", uuid)[:1])
        first, *others = [balancer_owner(each.mapping("external_ids")) for each in balancers] or [None]
        return first if columns == {"load_balancer"} and all(each == first for each in others) else None

    def _is_detail(self, table: str, column: str) -> bool:
        if column in (*STATUS_COLUMNS, "_uuid") or (table, column) in _DESCRIBED:
            return False
        return self.is_by_hand or (table, column) not in _DERIVED

    def _column_details(self, row: NbRow, other: NbRow | None, column: str) -> list[RowFact]:
        about = f"{row.table} {_label(row)} {column}"
        column_type = self.schema.table(row.table).columns.get(column)
        if column_type is None or not column_type.ref_table:
            return column_facts(about, row.columns[column])
        uuids = set(row.references(column)).difference(other.references(column) if other else ())
        return [
            RowFact("reference", about, _label(target))
            for uuid in uuids
            if uuid not in self.created_or_deleted
            for target in self.rows.by_prefix(column_type.ref_table, uuid)[:1]
        ]


def _label(row: NbRow) -> str:
    """Return what to call a row within its table. A row that is written again keeps its label."""
    return " ".join(map(row.text, _NAMING_COLUMNS.get(row.table, ("name",))))
