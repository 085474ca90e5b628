"""Check that a history ends in the saved database, by comparing the main columns of a few tables."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.ovn.ovsdb.history import History
from ko_tui.ovn.ovsdb.rows import Row, many

COMPARED_COLUMNS: Mapping[DatabaseName, Mapping[str, tuple[str, ...]]] = {
    "nb": {
        "Logical_Switch": ("acls", "load_balancer"),
        "Logical_Switch_Port": ("addresses", "port_security"),
        "ACL": ("priority", "match", "action"),
    },
    "sb": {"Datapath_Binding": ("tunnel_key",), "Port_Binding": ("mac", "chassis")},
}

_Contents = set[tuple[str, tuple[frozenset[str], ...]]]
"""The rows of a table, each as its UUID and the values of its compared columns."""


def differing_rows(cluster: Cluster, database: DatabaseName, history: History) -> set[str]:
    """Return the UUIDs of the rows that differ between the end of a history and the database. Raises KoError."""
    return {uuid for logged, actual in _tables(cluster, database, history) for uuid, _ in logged ^ actual}


def is_far_from_saved(cluster: Cluster, database: DatabaseName, history: History) -> bool:
    """Return whether most rows of a saved database differ from the end of its history. Raises KoError.

    A few may differ, since a snapshot does not read both at the same moment.
    """
    saved = cluster.database(database)
    count = sum(len(saved.table(table)) for table in COMPARED_COLUMNS[database])
    return 2 * len(differing_rows(cluster, database, history)) > count


def _tables(
    cluster: Cluster, database: DatabaseName, history: History
) -> Iterator[tuple[_Contents, _Contents]]:
    """Yield, for each compared table, the rows that the end of the history and the database store differently."""
    tables = COMPARED_COLUMNS[database]
    end = history.begin.after((transaction.data for transaction in history.transactions), only=tuple(tables))
    saved = cluster.database(database)
    for name, columns in tables.items():
        logged = end.table(name)
        actual = saved.table(name)
        yield (
            _contents(logged.without(actual).rows(columns), columns),
            _contents(actual.without(logged).rows(columns), columns),
        )


def _contents(rows: Iterable[Row], columns: Sequence[str]) -> _Contents:
    return {
        (str(row["_uuid"]), tuple(frozenset(map(str, many(row[column]))) for column in columns))
        for row in rows
    }
