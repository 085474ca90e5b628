"""Rows of OVN, mostly from small queries that need no copy of a database. The facts raise UnreadError."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.ports import ROWS_MAX_AGE
from ko_tui.backend.model.model import STRICT_AGE, Model
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many


@fact("OVN_Northbound")
def northbound_rows(model: Model, table: str, *columns: str) -> Sequence[Row]:
    """Return columns of a northbound table."""
    return read_rows(model, "nb", table, columns)


@fact("Address_Set")
def address_set(model: Model, name: str) -> Sequence[str] | None:
    """Return the addresses of a southbound address set; None if it does not exist."""
    rows = model.cluster.rows("sb", "Address_Set", ("addresses",), where=(f'name="{name}"',)).value
    return many(rows[0]["addresses"]) if rows else None


def read_rows(
    model: Model,
    database: DatabaseName,
    table: str,
    columns: Sequence[str] = (),
    *,
    where: Sequence[str] = (),
) -> Sequence[Row]:
    """Return the rows that a fact is made from. Raises ClusterError."""
    return model.cluster.rows(
        database, table, columns, where=where, max_age=model.max_age(ROWS_MAX_AGE)
    ).value


def compared_rows(model: Model, queries: Sequence[RowQuery]) -> list[list[Row]]:
    """Return rows that are as new as :func:`compared_northbound`. Raises ClusterError."""
    return [rows.value for rows in model.cluster.select(queries, max_age=model.max_age(ROWS_AGE))]


def compared_northbound(model: Model) -> Replica:
    """Return the northbound copy for a comparison with the southbound rows. Raises ClusterError."""
    return model.cluster.replica("nb", cancel=current_cancel(), max_age=model.max_age(ROWS_AGE)).value


def whole_northbound(cluster: Cluster) -> Database:
    """Return the northbound copy for a check that is not worth a download of its own. Raises ClusterError."""
    return cluster.database("nb", max_age=2 * STRICT_AGE if cluster.options.mode == STRICT else ROWS_AGE)
