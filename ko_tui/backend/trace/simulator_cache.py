"""The simulator of a cluster. Its copy of the southbound database is fetched once, and then kept current."""

from __future__ import annotations

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.leader import role_command
from ko_tui.backend.cluster.packet_findings import warning_note
from ko_tui.backend.cluster.southbound import fetch_from_leader, fetch_southbound
from ko_tui.backend.finding import Finding
from ko_tui.backend.source import Cancel
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.cluster_status import parse_status
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import TRACED_TABLES

FOLLOW_START_SECONDS = 20.0
MAX_AGE = 300.0  # seconds for which the copy of a live cluster is used; a trace has a note with its age
SIMULATOR_LOCK = threading.Lock()  # a simulator runs one trace at a time
_KEY = "simulator"


class _Copy(Struct, frozen=True):
    """A simulator and its database.

    ``position`` is where the southbound log stood before the fetch. ``doubt`` is why the copy may be out of date.
    """

    simulator: Simulator
    database: Database
    position: str = ""
    doubt: str = ""


def load_simulator(
    cluster: Cluster, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Cached[Simulator]:
    """Return the simulator of a cluster, with the age of its copy. Raises ClusterError.

    A connection that stays open follows the database, and applies its changes to the copy. Otherwise a copy older
    than ``max_age`` seconds is fetched again, unless the database's log shows no write since.
    """
    if not cluster.live:
        max_age = math.inf
    elif is_followed(cluster):
        max_age = 0.0
    copy = cluster.cache.get(_KEY, lambda: _current_copy(cluster, cancel), max_age=max_age)
    return Cached(copy.value.simulator, copy.taken_at)


def _current_copy(cluster: Cluster, cancel: Cancel | None) -> _Copy:
    cached = cluster.cache.peek(_KEY)
    if cached is not None:
        return _with_changes(cluster, cached.value) or _fetch(cluster, cached.value, cancel)
    if cluster.read_ahead and (database := cluster.read_ahead.result()):
        return _Copy(Simulator(database), database)
    return _fetch(cluster, None, cancel)


def _fetch(cluster: Cluster, previous: _Copy | None, cancel: Cancel | None) -> _Copy:
    if not cluster.live:
        database = fetch_southbound(cluster, cancel=cancel)
        return _Copy(Simulator(database), database)
    position = log_position(cluster)
    if previous is not None and position and previous.position == position:
        return previous
    _start_following(cluster)
    database, doubt = fetch_from_leader(cluster, cancel=cancel)
    return _Copy(Simulator(database), database, "" if doubt else position, doubt)


def use_simulator(cluster: Cluster, simulator: Simulator, database: Database) -> None:
    """Trace with this simulator and its database from now on."""
    cluster.cache.get(_KEY, lambda: _Copy(simulator, database))


def southbound_is_cached(cluster: Cluster) -> bool:
    """Return whether a copy of the southbound database is here, so that a simulation does not load the cluster."""
    cached = cluster.cache.peek(_KEY)
    if cached is None and cluster.read_ahead:
        return cluster.read_ahead.result() is not None
    return not cluster.live or (cached is not None and (is_followed(cluster) or cached.age < MAX_AGE))


def has_current_simulator(cluster: Cluster) -> bool:
    """Return whether a simulator is loaded, and its copy is neither old nor in doubt."""
    cached = cluster.cache.peek(_KEY)
    return cached is not None and not cached.value.doubt and southbound_is_cached(cluster)


@contextmanager
def lock_simulator(
    cluster: Cluster, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Iterator[Simulator]:
    """Give one thread the cluster's simulator. Other threads wait for it."""
    simulator = load_simulator(cluster, cancel=cancel, max_age=max_age).value
    with SIMULATOR_LOCK:
        yield simulator


def is_followed(cluster: Cluster) -> bool:
    """Return whether the copy is kept current by the changes that the cluster sends."""
    return cluster.southbound_follower is not None and cluster.southbound_follower.follows


def copy_notes(cluster: Cluster) -> list[Finding]:
    """Return notes on the copy of a live cluster: its age, and why it may be out of date."""
    cached = cluster.cache.peek(_KEY)
    if cached is None or not cluster.live:
        return []
    if is_followed(cluster):
        text = tr("Traced by ko-tui on a live copy of the SB database.")
    else:
        text = tr("Traced by ko-tui on a copy of the SB database from {age:.0f} s ago.", age=cached.age)
    notes = [warning_note("southbound_copy", text)]
    if cached.value.doubt:
        notes.append(warning_note("uncertain_leader", cached.value.doubt))
    return notes


def _start_following(cluster: Cluster) -> None:
    """Follow the southbound database, if the connection stays open and its mode allows that."""
    if not cluster.options.is_long_lived or cluster.options.mode == "strict":
        return
    from ko_tui.backend.cluster.southbound_monitor import (
        SouthboundMonitor,  # a single command does not need it
    )

    if cluster.southbound_follower is not None:
        cluster.southbound_follower.stop()
    follower = SouthboundMonitor(cluster)
    cluster.southbound_follower = follower if follower.start(FOLLOW_START_SECONDS) else None


def _with_changes(cluster: Cluster, copy: _Copy) -> _Copy | None:
    """Return the copy with all changes since it was made; None if some may be missing."""
    follower = cluster.southbound_follower
    changes = follower.take() if follower is not None and not copy.doubt else None
    if changes is None:
        return None
    if not changes:
        return copy
    database = copy.database.changed(changes)
    rows = [(table, uuid) for table, uuid, _ in changes if table in TRACED_TABLES]
    with SIMULATOR_LOCK:  # the old simulator cannot be used after this
        return _Copy(copy.simulator.updated(database, rows), database)


def log_position(cluster: Cluster) -> str:
    """Return the end of the southbound Raft log (ovsdb-server(1), ``cluster/status``); "" if it is not known.

    Read it before a fetch, so that a write during the fetch counts as newer. A standalone database has no such log.
    """
    try:
        leader = cluster.leader("sb")
        status = parse_status(cluster.run(leader.pod, role_command("sb"), timeout=8).stdout)
    except KoError:
        return ""  # the caller then fetches the database
    if not leader.certain or not status.is_leader or not status.cluster_id or not status.log_next:
        return ""
    return f"{status.cluster_id} {status.log_next} {status.not_committed}"
