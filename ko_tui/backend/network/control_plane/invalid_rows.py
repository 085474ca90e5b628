"""Find the values in northbound rows that ovn-northd cannot parse."""

from collections.abc import Hashable, Sequence
from typing import Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.findings import summarize
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Layer, Problem
from ko_tui.backend.model.rows import whole_northbound
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.ovn.address_columns import ADDRESS_COLUMNS, AddressColumn
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import N_, tr

# What ovn-northd does, and the valid form, by the case of the column.
_TEXTS = {
    "policy_hop": (
        N_(
            "ovn-northd ignores this next hop. Without a valid one, or in OVN 23.03, it ignores the whole policy."
        ),
        N_("Use one IP address for each next hop, without a prefix length."),
    ),
    "route_hop": (N_("ovn-northd ignores the route."), N_("Use one IP address, without a prefix length.")),
    "route_prefix": (N_("ovn-northd ignores the route."), N_("Use one IP address or CIDR.")),
    "nat_external": (
        N_("ovn-northd ignores the NAT rule, or writes invalid flows for it."),
        N_("Use one IP address, without a prefix length."),
    ),
    "nat_logical": (N_("ovn-northd ignores the NAT rule."), N_("Use one IP address or CIDR.")),
    "port_network": (
        N_("ovn-northd ignores this network, and uses the port's other networks."),
        N_("Use one IP address with a prefix length for each network."),
    ),
    "port_mac": (N_("ovn-northd ignores the port."), N_("Use one MAC address.")),
    "port_address": (
        N_("ovn-northd ignores the entry from its first invalid part on."),
        N_("Use a MAC address and then IP addresses, separated by spaces."),
    ),
    "vip": (
        N_("ovn-northd ignores the VIP with all its backends."),
        N_("Use IP:PORT for the VIP and for each backend."),
    ),
}


class InvalidAddress(Problem, frozen=True):
    key = "row.invalid"
    layer = Layer.SIDE_EFFECTS
    title = N_("{name} has an invalid address")
    many = N_("{count} addresses in {table} are invalid")
    evidence = "{seen}"
    impact = "{impact}"
    advice = N_("{form} See the row: ko-tui nbctl list {table} {uuid}")
    row: ObjectRef
    column: str
    value: str
    case: str

    def __hash__(self) -> int:
        return hash((self.row.uuid, self.column, self.value))

    @property
    def owner(self) -> ObjectRef:
        return self.row

    @property
    def about(self) -> str:
        return (self.row.owner or self.row).path

    @property
    def group(self) -> Hashable:
        return type(self), self.case

    @property
    def label(self) -> str:
        name = f"{self.row.kind} {self.row.name or self.row.uuid[:8]}"
        owner = self.row.owner
        return tr("{row} of {kind} {name}", row=name, kind=owner.kind, name=owner.path) if owner else name

    def facts(self) -> dict[str, object]:
        impact, form = map(tr, _TEXTS[self.case])
        return super().facts() | {
            "name": self.label,
            "table": self.row.kind,
            "uuid": self.row.uuid,
            "impact": impact,
            "form": form,
        }

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {
            "seen": summarize([(other.label, f'{other.column}="{other.value}"') for other in group]),
            "count": len(group),
        }


@NorthboundRows.check
@fact(N_("northbound rows"))
def check_row_addresses(model: Model, subject: NorthboundRows) -> Sequence[InvalidAddress]:
    """Check that ovn-northd can parse each address."""
    cluster = model.cluster
    try:
        database = whole_northbound(cluster)
    except NotInSnapshotError as error:
        note_missed(error)
        return []  # the comparison reports that
    rows = NbRows(lambda table: database.table(table).rows())
    problems = []
    for column in ADDRESS_COLUMNS:
        for row in _invalid_rows(cluster, column, database.table(column.table)):
            reference = describe_row(NbRow(column.table, row), rows)
            for value in dict.fromkeys(column.invalid_values(row)):
                problems.append(InvalidAddress(subject, reference, column.name, value, column.case))
    return sorted(problems, key=lambda problem: problem.label)


class _ValidTables(dict[AddressColumn, Table]):
    """The last table in which all values of a column were valid."""


def _invalid_rows(cluster: Cluster, column: AddressColumn, table: Table) -> list[Row]:
    """Return the rows with an invalid value. Only those are parsed that differ from the last valid table."""
    if column.name not in table.columns:
        return []
    valid = session_state(cluster, _ValidTables)
    unchecked = table.without(valid[column]) if column in valid else table
    uuids = [row["_uuid"] for row in unchecked.rows([column.name]) if list(column.invalid_values(row))]
    if not uuids:
        valid[column] = table
    return list(filter(None, map(table.get, uuids)))
