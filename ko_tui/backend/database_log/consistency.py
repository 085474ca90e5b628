"""Check that a history ends in the actual database, by comparing the UUIDs of a few tables."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.ovn.ovsdb.history import History

COMPARED_TABLES: Mapping[DatabaseName, tuple[str, ...]] = {
    "nb": ("Logical_Switch", "Logical_Switch_Port", "ACL"),
    "sb": ("Datapath_Binding", "Port_Binding"),
}
MAX_ROWS = 5_000
"""A table with more rows is not compared, since listing it would keep the leader busy."""


def differing_rows(cluster: Cluster, database: DatabaseName, history: History) -> set[str]:
    """Return the UUIDs that exist only at the end of a history, or only in the database. Raises KoError."""
    return {uuid for logged, actual in _uuids(cluster, database, history) for uuid in logged ^ actual}


def is_far_from_saved(cluster: Cluster, database: DatabaseName, history: History) -> bool:
    """Return whether most rows of a saved database differ from the end of its history. Raises KoError.

    A few may differ, since a snapshot does not read both at the same moment.
    """
    tables = list(_uuids(cluster, database, history))
    differing = sum(len(logged ^ actual) for logged, actual in tables)
    common = sum(len(logged & actual) for logged, actual in tables)
    return differing > common


def _uuids(cluster: Cluster, database: DatabaseName, history: History) -> Iterator[tuple[set[str], set[str]]]:
    """Yield, for each compared table, its UUIDs at the end of the history and those in the database."""
    tables = COMPARED_TABLES[database]
    end = history.begin.after((transaction.data for transaction in history.transactions), only=tables)
    for table in tables:
        if len(end.table(table)) <= MAX_ROWS:
            rows = cluster.rows(database, table, ("_uuid",), max_age=0.0).value
            yield set(end.table(table)), {row["_uuid"] for row in rows}
