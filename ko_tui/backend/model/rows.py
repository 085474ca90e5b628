"""Rows of OVN from small queries, for code that needs no copy of a database. All functions raise UnreadError."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.model.facts import fact
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.ports import ROWS_MAX_AGE
from ko_tui.ovn.ovsdb.rows import Row, many


@fact("OVN_Northbound")
def northbound_rows(model: Model, table: str, *columns: str) -> Sequence[Row]:
    """Return columns of a northbound table."""
    return model.cluster.rows("nb", table, columns, max_age=model.max_age(ROWS_MAX_AGE)).value


@fact("Address_Set")
def address_set(model: Model, name: str) -> Sequence[str] | None:
    """Return the addresses of a southbound address set; None if it does not exist."""
    rows = model.cluster.rows("sb", "Address_Set", ("addresses",), where=(f'name="{name}"',)).value
    return many(rows[0]["addresses"]) if rows else None
