"""Notice the writes to a database, so that an open screen need not poll one that is idle.

``tail -F`` follows the file of every member. Each transaction and each election appends to at least one of them. So
while all are silent, what was read from the database is still current.
"""

import threading
import time
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

from ko_tui.backend.access.cluster.background import background_work, is_background_work
from ko_tui.backend.access.cluster.cache import RENEWED_AGE, Cached
from ko_tui.backend.access.cluster.long_running import long_command, run_long
from ko_tui.backend.access.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.access.cluster.question import current_question
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.cluster_access import ClusterAccess
from ko_tui.backend.access.replicas.databases import DatabaseName, database_path
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.errors import KoError
from ko_tui.util.clock import now

WATCH_SECONDS = 1800
RESTART_SECONDS = 300.0  # between two starts
MAX_BYTES = 4 << 20  # a database that is written this much is polled anyway
CLOSE_SECONDS = 3.0
# A write updates a screen's copy at once, a few times in a row and then twice a minute.
EARLY_UPDATES = 8
EARLY_UPDATE_SECONDS = 30.0
_EARLY_AGE = 0.25


class _Streams:
    """One ``tail`` in each pod. When one ends, all do. ``received`` grows with each write."""

    def __init__(self, cluster: ClusterAccess, database: DatabaseName, pods: Sequence[PodRef]) -> None:
        self.cancel = Cancel()
        self.received = dict.fromkeys(pods, 0)
        self.threads = [
            threading.Thread(
                target=self._follow, args=(cluster, database, pod), name="ko-writes", daemon=True
            )
            for pod in pods
        ]
        for thread in self.threads:
            thread.start()

    @background_work()
    def _follow(self, cluster: ClusterAccess, database: DatabaseName, pod: PodRef) -> None:
        # The last byte shows that tail has started. Its stderr reports a compaction, after which it prints the file.
        command = long_command(("tail", "-c", "1", "-F", database_path(database)), WATCH_SECONDS)
        try:
            with suppress(KoError):  # the screen then polls
                run_long(
                    cluster,
                    pod,
                    command,
                    cancel=self.cancel,
                    on_stdout=partial(self._receive, pod),
                    on_stderr=lambda _: self.cancel.cancel(),
                )
        finally:
            self.cancel.cancel()

    def _receive(self, pod: PodRef, chunk: bytes) -> None:
        self.received[pod] += len(chunk)
        if self.received[pod] > MAX_BYTES:
            self.cancel.cancel()


class WriteWatch:
    """Keeps cached reads of one database valid for up to RENEWED_AGE seconds, until the next write. Thread-safe."""

    def __init__(self, database: DatabaseName) -> None:
        self._database: DatabaseName = database
        self._lock = threading.Lock()
        self._streams: _Streams | None = None
        self._started_at = -inf
        self._states: dict[Hashable, Hashable] = {}  # by cache key: the state in which its last fetch began
        self._unproven: set[Hashable] = set()  # the keys whose values may be stale without a write
        self._early_from = -inf  # a token bucket: the time from which early updates have accrued

    @property
    def state(self) -> Hashable:
        """A value that changes with each write; None unless every member is followed."""
        streams = self._streams
        if streams is None or streams.cancel.cancelled or not all(streams.received.values()):
            return None
        return self._started_at, sum(streams.received.values())

    def get[T](
        self, cluster: ClusterAccess, key: Hashable, fetch: Callable[[], T], max_age: float
    ) -> Cached[T]:
        """Return a value as ``TtlCache.get`` does, or an older one if nothing was written since."""
        unchanged: Cached[T] | None = self.unchanged(cluster, key, max_age)
        if unchanged is not None:
            return unchanged
        self._start(cluster)
        return cluster.cache.get(key, partial(self.fetch, [key], fetch), max_age=max_age)

    def unchanged(self, cluster: ClusterAccess, key: Hashable, max_age: float) -> Cached[Any] | None:
        """Return a cached value that is older than ``max_age``, but was read after the last write; else None."""
        state = self.state
        is_current = state is not None and self._states.get(key) == state and key not in self._unproven
        if not max_age or not is_current or cluster.cache.recent(key, max_age):
            return None
        cached = cluster.cache.recent(key, RENEWED_AGE)
        return None if cached is None else Cached(cached.value, now())

    def fetch[T](self, keys: Sequence[Hashable], fetch: Callable[[], T]) -> T:
        """Return the result of ``fetch``, and note that the values of these cache keys are current.

        That needs a status of the leader from after the last write, since it proves that a follower is current.
        """
        state = self.state
        result = fetch()
        leader = ("leader", self._database)
        is_proven = leader in keys or (self._states.get(leader) == state and leader not in self._unproven)
        if is_proven:
            self._unproven.difference_update(keys)
        else:
            self._unproven.update(keys)
        self._states.update(dict.fromkeys(keys, state))
        return result

    def shortened(self, cluster: ClusterAccess, key: Hashable, max_age: float) -> float:
        """Return a maximum age that makes a screen fetch a value now, if there was a write since the last fetch."""
        state = self.state
        asked = current_question()
        is_held = asked is not None and (cluster.cache, key) in asked.facts
        if state is None or self._states.get(key) in (None, state) or is_held or not is_background_work():
            return max_age
        accrued_from = max(self._early_from, now() - EARLY_UPDATES * EARLY_UPDATE_SECONDS)
        is_due = cluster.cache.recent(key, max_age) and not cluster.cache.recent(key, _EARLY_AGE)
        if not is_due or now() - accrued_from < EARLY_UPDATE_SECONDS:
            return max_age
        self._early_from = accrued_from + EARLY_UPDATE_SECONDS
        return _EARLY_AGE

    def keep_polling(self, key: Hashable) -> None:
        """Let a cached value expire as usual, because it can change without a write."""
        self._unproven.add(key)

    def stop(self) -> list[threading.Thread]:
        """End the commands in the pods for good, and return the threads that do so."""
        with self._lock:
            self._started_at = inf
        if self._streams is None:
            return []
        self._streams.cancel.cancel()
        return self._streams.threads

    def _start(self, cluster: ClusterAccess) -> None:
        """Follow the files, if a screen reads this database by itself."""
        if not (cluster.options.is_long_lived and is_background_work()) or cluster.options.mode == STRICT:
            return
        is_running = self._streams is not None and not self._streams.cancel.cancelled
        if is_running or now() < self._started_at + RESTART_SECONDS:
            return
        pods = [tool_container(pod) for pod in cluster.app_pods(CENTRAL) if Pod(pod).is_running]
        with self._lock:
            if pods and now() >= self._started_at + RESTART_SECONDS:
                self._streams = None
                self._started_at = now()
                self._streams = _Streams(cluster, self._database, pods)


def stop_watches(watches: Sequence[WriteWatch]) -> None:
    """End the commands of these watches, and wait a moment until they are gone."""
    deadline = time.monotonic() + CLOSE_SECONDS
    for thread in [thread for watch in watches for thread in watch.stop()]:
        thread.join(max(0.0, deadline - time.monotonic()))
