"""The simulator of a cluster: its southbound contents are fetched once and kept current."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.leader import role_command
from ko_tui.backend.cluster.southbound import fetch_from_leader, fetch_southbound
from ko_tui.backend.cluster.southbound_monitor import SouthboundMonitor
from ko_tui.backend.source import Cancel
from ko_tui.errors import KoError
from ko_tui.ovn.output.cluster_status import parse_status
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import READ

FOLLOW_START_SECONDS = 20.0


MAX_AGE = 300.0
"""Seconds for which a live cluster's southbound contents are used; the result says how old they are."""


_KEY = "simulator"


_lock = threading.Lock()  # a simulator makes one trace at a time


class _Loaded(Struct, frozen=True):
    """A simulator and its contents.

    ``position`` is where the southbound log stood before they were fetched, ``doubt`` why they may be out of date.
    """

    simulator: Simulator
    database: Database
    position: str = ""
    doubt: str = ""


def load_simulator(
    cluster: Cluster, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Cached[Simulator]:
    """Return the simulator of a cluster, with the age of its contents.

    A connection that stays follows the database: changes are applied to what was fetched once. Otherwise contents
    older than ``max_age`` seconds are fetched again, unless the database's log shows that nothing was written since.
    """

    def load() -> _Loaded:
        cached = cluster.cache.peek(_KEY)
        loaded: _Loaded | None = cached.value if cached is not None else None
        if loaded is not None and (updated := _updated(cluster, loaded)) is not None:
            return updated
        ahead = cluster.read_ahead.result() if cluster.read_ahead and loaded is None else None
        if ahead or not cluster.live:
            database = ahead or fetch_southbound(cluster, cancel=cancel)
            return _Loaded(Simulator(database), database)
        position = log_position(cluster)
        if loaded is not None and position and loaded.position == position:
            return loaded
        _follow(cluster)
        database, doubt = fetch_from_leader(cluster, cancel=cancel)
        return _Loaded(Simulator(database), database, "" if doubt else position, doubt)

    age = float("inf") if not cluster.live else 0.0 if is_followed(cluster) else max_age
    loaded = cluster.cache.get(_KEY, load, max_age=age)
    return Cached(loaded.value.simulator, loaded.taken_at)


def use_simulator(cluster: Cluster, ready: Simulator, database: Database) -> None:
    """Trace on these contents from now on."""
    cluster.cache.get(_KEY, lambda: _Loaded(ready, database))


def southbound_is_cached(cluster: Cluster) -> bool:
    """Return whether the southbound contents are here already, so that a trace costs the cluster nothing."""
    cached = cluster.cache.peek(_KEY)
    if cached is None and cluster.read_ahead:
        return cluster.read_ahead.result() is not None
    return not cluster.live or (cached is not None and (is_followed(cluster) or cached.age < MAX_AGE))


@contextmanager
def lock_simulator(
    cluster: Cluster, *, cancel: Cancel | None = None, max_age: float = MAX_AGE
) -> Iterator[Simulator]:
    """Lend the cluster's simulator to one thread; others wait for it."""
    ready = load_simulator(cluster, cancel=cancel, max_age=max_age)
    with _lock:
        yield ready.value


def is_followed(cluster: Cluster) -> bool:
    """Return whether the simulator's contents are kept current by what the cluster sends."""
    return cluster.southbound_follower is not None and cluster.southbound_follower.follows


def _follow(cluster: Cluster) -> None:
    """Begin to follow the southbound database, if this connection may and stays open."""
    if not cluster.options.stays or cluster.options.mode == "strict":
        return
    if cluster.southbound_follower is not None:
        cluster.southbound_follower.stop()
    follower = SouthboundMonitor(cluster)
    cluster.southbound_follower = follower if follower.start(FOLLOW_START_SECONDS) else None


def _updated(cluster: Cluster, loaded: _Loaded) -> _Loaded | None:
    """Return the contents with all changes since; None when some may be missing."""
    follower = cluster.southbound_follower
    changes = follower.take() if follower is not None and not loaded.doubt else None
    if changes is None:
        return None
    if not changes:
        return loaded
    database = loaded.database.changed(changes)
    rows = [(table, uuid) for table, uuid, _ in changes if table in READ]
    with _lock:  # the old simulator cannot be used after this
        return _Loaded(loaded.simulator.updated(database, rows), database)


def log_position(cluster: Cluster) -> str:
    """Return how far the southbound Raft log goes (ovsdb-server(1), ``cluster/status``); "" when unknown.

    It is read before contents are fetched, so that what is written meanwhile counts as newer. A standalone database
    has no such log.
    """
    try:
        leader = cluster.leader("sb")
        status = parse_status(cluster.run(leader.pod, role_command("sb"), timeout=8).stdout)
    except KoError:
        return ""
    if not leader.certain or not status.is_leader or not status.cluster_id or not status.log_next:
        return ""
    return f"{status.cluster_id} {status.log_next} {status.not_committed}"
