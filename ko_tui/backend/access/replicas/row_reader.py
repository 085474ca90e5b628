"""Read rows of OVN tables: from the copy of their database if it is here, else by one query to a follower."""

from collections.abc import Sequence
from functools import partial
from typing import Protocol
from weakref import WeakKeyDictionary

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.replicas.cluster_access import ClusterAccess
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.followers import find_reader, run_on_follower
from ko_tui.backend.access.replicas.leader import LEADER_AGE
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.access.replicas.replicator import Replicator
from ko_tui.backend.access.replicas.row_query import (
    TOOL_SECONDS,
    RowQuery,
    parse_results,
    query_argv,
    query_error,
)
from ko_tui.backend.access.replicas.write_watch import WriteWatch
from ko_tui.backend.access.source import ExecInterruptedError, ForbiddenError
from ko_tui.errors import UsageError
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.util.sharing import interned

LARGE_TABLES = frozenset({"Logical_Flow", "Logical_Switch_Port", "Port_Binding"})
"""The tables with a row or more for each pod."""
_answers = WeakKeyDictionary[Table, dict[RowQuery, list[Row]]]()  # a changed table is a new object


class RowSource(ClusterAccess, Protocol):
    """The part of a Cluster that has the copies of its databases."""

    replicators: dict[str, Replicator]
    writes: dict[str, WriteWatch]

    @property
    def has_saved_databases(self) -> bool: ...

    def has_database(self, name: DatabaseName) -> bool: ...

    def replica(self, name: DatabaseName, *, max_age: float = ...) -> Cached[Replica]: ...


def select(cluster: RowSource, queries: Sequence[RowQuery], max_age: float) -> list[Cached[list[Row]]]:
    """Return the rows of each query. Those that are not cached take one exec for each database."""
    answers: dict[RowQuery, Cached[list[Row]]] = {}
    for name in dict.fromkeys(query.database for query in queries):
        batch = tuple(dict.fromkeys(query for query in queries if query.database == name))
        read = _prefer_copy if is_local(cluster, batch, max_age) else _read_server
        answers |= read(cluster, batch, max_age)
    return [answers[query] for query in queries]


def is_local(cluster: RowSource, queries: Sequence[RowQuery], max_age: float) -> bool:
    """Return whether the copy of their database answers queries at less cost than a server."""
    name = queries[0].database
    replicator = cluster.replicators[name]
    if cluster.has_saved_databases or replicator.is_expected:
        return True
    large = LARGE_TABLES & {query.table for query in queries if not query.where and not query.record}
    if "Logical_Flow" in large or (large and _spares_server(cluster, name)):
        return True
    if replicator.replica is None:
        return False
    if replicator.replica.file is None and cluster.cache.recent(("replica", name), max_age) is None:
        return False  # an update would be a download
    return not (max_age and cluster.replica(name, max_age=max_age).value.delay)


def _spares_server(cluster: RowSource, name: DatabaseName) -> bool:
    """Return whether a large table is better read from a file: it is here, or only the leader could serve it."""
    if cluster.options.mode == STRICT:
        return False
    return cluster.has_database(name) or find_reader(cluster, name) == cluster.leader(name).pod


def _prefer_copy(
    cluster: RowSource, queries: Sequence[RowQuery], max_age: float
) -> dict[RowQuery, Cached[list[Row]]]:
    """Read the copy; if its download is cut off, a server. That would print all logical flows just as slowly."""
    try:
        return _read_copy(cluster, queries, max_age)
    except ExecInterruptedError:
        if any(query.table == "Logical_Flow" for query in queries):
            raise
        return _read_server(cluster, queries, max_age)


def _read_copy(
    cluster: RowSource, queries: Sequence[RowQuery], max_age: float
) -> dict[RowQuery, Cached[list[Row]]]:
    replica = cluster.replica(queries[0].database, max_age=max_age)
    database = replica.value.database
    answers = {}
    for query in queries:
        known = _answers.setdefault(database.table(query.table), {})
        if query not in known:
            try:
                rows = database.find(query.table, query.columns, query.where, query.record)
            except UsageError as error:
                if cluster.has_saved_databases:
                    raise
                raise query_error(query, error.what) from None
            if query.table != "Logical_Flow":
                rows = [interned(canonical_row(query.table, row)) for row in rows]
            known[query] = rows
        answers[query] = Cached(known[query], replica.taken_at - replica.value.delay)
    return answers


def _read_server(
    cluster: RowSource, queries: Sequence[RowQuery], max_age: float
) -> dict[RowQuery, Cached[list[Row]]]:
    writes = cluster.writes[queries[0].database]
    answers = {
        query: cached
        for query in queries
        if (cached := cluster.cache.recent(query, max_age) or writes.unchanged(cluster, query, max_age))
    }
    missing = tuple(query for query in queries if query not in answers)
    if not missing:
        return answers
    try:
        fetch = partial(writes.fetch, missing, partial(_query, cluster, missing, max_age))
        fetched = cluster.cache.get(missing, fetch, max_age=max_age)
    except ForbiddenError:  # the admission policy of an older ko-tui allows the copy, but no query
        return _read_copy(cluster, queries, max_age)
    return answers | {
        query: Cached(rows, fetched.taken_at) for query, rows in zip(missing, fetched.value, strict=True)
    }


def _query(cluster: RowSource, queries: Sequence[RowQuery], max_age: float) -> list[list[Row]]:
    """Run queries on a server, and cache the rows of each. With ``max_age`` 0, they show every earlier write."""
    argv = query_argv(queries)
    leader_age = LEADER_AGE if max_age else 0.0
    run = run_on_follower(cluster, queries[0].database, argv, max_age=leader_age, timeout=TOOL_SECONDS + 5)
    results = parse_results(queries, require_success(run).stdout)
    for query, rows in zip(queries, results, strict=True):
        cluster.cache.put(query, rows, max_age=max_age)
    return results
