"""Count the round trips to the API server that ko-tui makes one after the other, whatever the load of the machine.

Each request really runs, and its response is then held until a simulated clock reaches its time. The clock advances
only when no other thread can run. The costs were checked with a proxy that delays packets.
"""

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from ko_tui.backend.access.cluster.options import SessionTiming
from ko_tui.backend.access.source import Source

CONNECT = 2  # TCP and TLS 1.3; one more where the server rejects the first key share (RFC 8446, 4.1.4)
REQUEST = 1  # also for an exec, whose output follows the response to its upgrade
_QUIET_CHECKS = 3
_CHECK_SECONDS = 0.003
PATIENT = SessionTiming(head_start=600.0, opening=600.0, probe=600.0, slow=600.0)
"""For a test that counts commands. By default, a session queries other servers too when a response is late."""


class DelayedSource:
    """A source whose responses wait for :meth:`run`. ``calls`` has the start, method and arguments of each request."""

    def __init__(self, source: Source, *, only_execs: bool = False) -> None:
        """With ``only_execs``, each exec takes one round, and other requests take none."""
        self._only_execs = only_execs
        self.round_trips = 0
        self.calls: list[tuple[int, str, tuple[Any, ...], dict[str, Any]]] = []
        self._source = source
        self._lock = threading.Lock()
        self._running = 0
        self._idle_connections = 0
        self._held: list[tuple[int, bool, threading.Event]] = []

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._source, name)
        if name not in ("get", "list", "exec", "logs") or (name == "logs" and not self._only_execs):
            return attribute
        return lambda *arguments, **options: self._call(name, arguments, options)

    def run[T](self, work: Callable[[], T]) -> T:
        """Return the result of work that uses this source. ``round_trips`` is then its longest chain."""
        with ThreadPoolExecutor(1) as pool, ExitStack() as cleanup:
            cleanup.callback(self._release_all)  # also after a timeout, or the pool would never end
            future = pool.submit(work)
            quiet = 0
            while not wait([future], _CHECK_SECONDS).done:
                quiet = quiet + 1 if not self._running and _others_sleep() else 0
                if quiet >= _QUIET_CHECKS:
                    self._advance()
                    quiet = 0
        return future.result()

    def _release_all(self) -> None:
        with self._lock:
            self._running = -(1 << 30)  # later responses are not held
            for *_, release in self._held:
                release.set()

    def timeline(self) -> str:
        """Return a line for each request, with the round trips before it."""
        return "\n".join(
            f"{start} {method} {str(arguments[-1])[:120]}" for start, method, arguments, _ in self.calls
        )

    def _call(self, method: str, arguments: tuple[Any, ...], options: dict[str, Any]) -> Any:
        is_pooled = method != "exec"  # an exec takes an idle connection too, but does not return it
        release = threading.Event()
        with self._lock:
            self.calls.append((self.round_trips, method, arguments, options))
            is_reused = self._idle_connections > 0
            self._idle_connections -= is_reused
            cost = REQUEST + (0 if is_reused else CONNECT)
            self._held.append(
                (self.round_trips + (not is_pooled if self._only_execs else cost), is_pooled, release)
            )
            self._running += 1
        try:
            return getattr(self._source, method)(*arguments, **options)
        finally:
            with self._lock:
                self._running -= 1
                is_held = self._running >= 0
            if is_held:
                release.wait()

    def _advance(self) -> None:
        """Set the clock to the earliest responses, and release them."""
        with self._lock:
            self.round_trips = min((due for due, *_ in self._held), default=self.round_trips)
            for response in [response for response in self._held if response[0] == self.round_trips]:
                self._held.remove(response)
                self._idle_connections += response[1]
                response[2].set()


def _others_sleep() -> bool:
    """Return whether every other thread of this process waits for an event (proc_pid_stat(5))."""
    own = str(threading.get_native_id())
    try:
        stats = [
            (task / "stat").read_text() for task in Path("/proc/self/task").iterdir() if task.name != own
        ]
    except OSError:  # a thread has just ended
        return False
    return all(stat.rpartition(") ")[2].startswith("S") for stat in stats)
