"""The simulator of a cluster. Its copy of the southbound database is fetched once, and then kept current."""

from __future__ import annotations

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import Struct

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packet_findings import info_note, warning_note
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import TRACED_TABLES

MAX_AGE = 300.0  # seconds for which the copy of a live cluster is used; a trace has a note with its age
TRACE_AGE = 1.0  # seconds: a trace shows a change that was made just before it
SIMULATOR_LOCK = threading.Lock()  # a simulator runs one trace at a time
COPY_NOTE = "southbound_copy"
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


def update_simulator(cluster: Cluster, cancel: Cancel | None) -> KoError | None:
    """Load the simulator for a trace, or bring it up to date. Return why that failed; a question tries only once."""

    def update() -> KoError | None:
        try:
            load_simulator(cluster, cancel=cancel, max_age=TRACE_AGE)
        except (ExecCancelledError, RequestCancelledError):
            raise
        except KoError as error:
            return error
        return None

    return cluster.cache.get("simulator error", update, max_age=TRACE_AGE).value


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


def use_simulator(cluster: Cluster, simulator: Simulator, database: Database) -> None:
    """Trace with this simulator and its database from now on."""
    cluster.cache.get(_KEY, lambda: _Copy(simulator, database))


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


@contextmanager
def lock_simulator(
    cluster: Cluster, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Iterator[Simulator]:
    """Give one thread the cluster's simulator. Other threads wait for it."""
    simulator = load_simulator(cluster, cancel=cancel, max_age=max_age).value
    with SIMULATOR_LOCK:
        yield simulator


def is_followed(cluster: Cluster) -> bool:
    """Return whether the copy is kept current by what is appended to its file."""
    return cluster.options.is_long_lived and _is_cheap_to_update(cluster)


def _is_cheap_to_update(cluster: Cluster) -> bool:
    replica = cluster.replicators["sb"].replica
    return replica is not None and replica.file is not None


def copy_notes(cluster: Cluster, why: str = "") -> list[Finding]:
    """Return notes on the copy of a live cluster, with its age.

    ``why`` is the reason why ovn-trace was not run, if ko-tui has decided that.
    """
    cached = cluster.cache.peek(_KEY)
    if cached is None or not cluster.live:
        return []
    if why:
        text = tr(
            "Traced by ko-tui on a copy of the SB database. {why} To run it: --engine ovn-trace", why=why
        )
        notes = [info_note(COPY_NOTE, text)]
    elif is_followed(cluster):
        notes = [warning_note(COPY_NOTE, tr("Traced by ko-tui on a live copy of the SB database."))]
    else:
        text = tr("Traced by ko-tui on a copy of the SB database from {age:.0f} s ago.", age=cached.age)
        notes = [warning_note(COPY_NOTE, text)]
    return notes
