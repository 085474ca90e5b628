"""Find the values in northbound rows that ovn-northd cannot parse."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.finding import Finding
from ko_tui.backend.model.model import STRICT_AGE
from ko_tui.backend.source import NotInSnapshotError
from ko_tui.backend.status.faults import make_fault
from ko_tui.i18n import tr
from ko_tui.ovn.address_columns import ADDRESS_COLUMNS, AddressColumn
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.ovsdb.rows import Row


def invalid_row_faults(cluster: Cluster) -> Iterator[Finding]:
    """Yield a fault for each invalid value. Its ``cause`` is the row, with its owner. Raises KoError.

    Call it after the comparison with the objects, which updates the copy of the database.
    """
    try:
        database = cluster.database("nb", max_age=2 * STRICT_AGE)
    except NotInSnapshotError:
        return  # the comparison reports that
    rows = NbRows(lambda table: database.table(table).rows())
    for column in ADDRESS_COLUMNS:
        for row in _invalid_rows(cluster, column, database.table(column.table)):
            reference = describe_row(NbRow(column.table, row), rows)
            for value in dict.fromkeys(column.invalid_values(row)):
                yield _fault(reference, column, value)


def _invalid_rows(cluster: Cluster, column: AddressColumn, table: Table) -> list[Row]:
    """Return the rows with an invalid value. Only those are parsed that differ from the last valid table."""
    if column.name not in table.columns:
        return []
    valid = cluster.cache.peek(("valid rows", column))
    unchecked = table.without(valid.value) if valid else table
    uuids = [row["_uuid"] for row in unchecked.rows([column.name]) if list(column.invalid_values(row))]
    if not uuids:
        cluster.cache.put(("valid rows", column), table)
    return list(filter(None, map(table.get, uuids)))


def _fault(row: ObjectRef, column: AddressColumn, value: str) -> Finding:
    name = f"{row.kind} {row.name or row.uuid[:8]}"
    if row.owner is not None:
        name = tr("{row} of {kind} {name}", row=name, kind=row.owner.kind, name=row.owner.path)
    fault = make_fault(
        "row.invalid",
        name,
        f'{column.name}="{value}"',
        case=column.case,
        about=(row.owner or row).path,
        table=row.kind,
        uuid=row.uuid,
        column=column.name,
        value=value,
    )
    return replace(fault, cause=row)
