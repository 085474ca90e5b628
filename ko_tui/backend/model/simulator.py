"""The simulator of a cluster. Its copy of the southbound database is fetched once, and then kept current."""

import math
import threading
from collections.abc import Iterator
from contextlib import suppress

from msgspec import Struct

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import TRACED_TABLES

MAX_AGE = 300.0  # seconds for which the copy of a live cluster is used; a trace has a note with its age
TRACE_AGE = 1.0  # seconds: a trace shows a change that was made just before it
SIMULATOR_LOCK = threading.Lock()  # a simulator runs one trace at a time
_KEY = "simulator"


class _Copy(Struct, frozen=True):
    """A simulator and its database. ``delay`` is that of the database's Replica."""

    simulator: Simulator
    database: Database
    delay: float = 0.0


def load_simulator(
    cluster: Cluster, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Cached[Simulator]:
    """Return the simulator of a cluster, with the age of its copy. Raises ClusterError."""
    if not cluster.live:
        max_age = math.inf
    elif _is_cheap_to_update(cluster):
        max_age = min(max_age, ROWS_AGE)
    copy = cluster.cache.get(_KEY, lambda: _current_copy(cluster, cancel, max_age), max_age=max_age)
    return Cached(copy.value.simulator, copy.taken_at - copy.value.delay)


def load_for_trace(cluster: Cluster, cancel: Cancel | None) -> None:
    """Load the changes up to the start of the question. Raises ClusterError."""
    load_simulator(cluster, cancel=cancel, max_age=TRACE_AGE)


def reload_simulator(cluster: Cluster, cancel: Cancel | None) -> None:
    """Load all changes, also those since the start of the question. Raises ClusterError."""
    load_simulator(cluster, cancel=cancel, max_age=0.0)


def update_simulator(cluster: Cluster, cancel: Cancel | None) -> KoError | None:
    """Load the simulator for a trace, or bring it up to date. Return why that failed; a question tries only once."""

    def update() -> KoError | None:
        try:
            load_for_trace(cluster, cancel)
        except ExecCancelledError, RequestCancelledError:
            raise
        except KoError as error:
            return error.detached()
        return None

    return cluster.cache.get("simulator error", update, max_age=TRACE_AGE).value


def update_bindings(cluster: Cluster) -> None:
    """Bring the logical ports up to date for a trace, whose diagnosis reports a failure."""
    with suppress(KoError):
        port_bindings(cluster, max_age=TRACE_AGE)


def update_southbound(cluster: Cluster, cancel: Cancel | None) -> None:
    """Bring the southbound copy up to date for a trace. Raises ClusterError."""
    cluster.database("sb", cancel=cancel, max_age=TRACE_AGE)


def reload_southbound(cluster: Cluster) -> None:
    """Load all changes into the southbound copy, however recently it was read. Raises ClusterError."""
    cluster.database("sb", max_age=0.0)


def simulator_age(cluster: Cluster) -> float | None:
    """Return the seconds since the simulator was updated; None if none is loaded."""
    cached = cluster.cache.peek(_KEY)
    return cached.age if cached else None


def _current_copy(cluster: Cluster, cancel: Cancel | None, max_age: float) -> _Copy:
    cached = cluster.cache.peek(_KEY)
    replica = cluster.replica(
        "sb", cancel=cancel, max_age=min(max_age, ROWS_AGE) if cached is None else 0.0
    ).value
    database = replica.database
    if cached is None or cached.value.database.schema != database.schema:
        return _Copy(Simulator(database), database, replica.delay)
    simulator = cached.value.simulator
    if rows := list(_changed_rows(cached.value.database, database)):
        with SIMULATOR_LOCK:  # the old simulator gives up its loaded tables
            simulator = simulator.updated(database, rows)
    return _Copy(simulator, database, replica.delay)


def _changed_rows(old: Database, new: Database) -> Iterator[tuple[str, str]]:
    for name, table in new.tables.items():
        before = old.table(name)
        if name in TRACED_TABLES and table is not before:
            yield from ((name, uuid) for uuid in {*before.without(table), *table.without(before)})


def southbound_is_cached(cluster: Cluster) -> bool:
    """Return whether a copy of the southbound database is here, so that a simulation does not load the cluster."""
    cached = cluster.cache.peek(_KEY)
    return not cluster.live or (cached is not None and (is_followed(cluster) or cached.age < MAX_AGE))


def has_current_simulator(cluster: Cluster) -> bool:
    """Return whether a simulator is loaded, and its copy is neither old nor in doubt."""
    cached = cluster.cache.peek(_KEY)
    return (
        cached is not None
        and not cached.value.delay
        and southbound_is_cached(cluster)
        and not doubts(cluster)
    )


def is_followed(cluster: Cluster) -> bool:
    """Return whether the copy is kept current by what is appended to its file."""
    return cluster.options.is_long_lived and _is_cheap_to_update(cluster)


def _is_cheap_to_update(cluster: Cluster) -> bool:
    replica = cluster.replicators["sb"].replica
    return replica is not None and replica.file is not None
