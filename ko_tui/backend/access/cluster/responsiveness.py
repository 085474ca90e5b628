"""Which daemons have failed to respond to a session's reads, and whether ovn-central is slow.

A screen keeps the results of members and nodes for minutes. Any later read that fails is evidence against them.
"""

import threading
from collections.abc import Sequence
from math import inf
from typing import Literal, NamedTuple

from ko_tui.backend.access.source import (
    ContainerNotFoundError,
    ExecTimeoutError,
    PodRef,
    PodUnreachableError,
    ProxyRefusalError,
)
from ko_tui.errors import KoError
from ko_tui.ovn.output.daemon_errors import silence_kind
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

Daemon = Literal["nb", "sb", "northd", "node"]

PAUSE_FACTOR = 6  # times the duration of a slow read
MAX_PAUSE_SECONDS = 60.0
STUCK_SECONDS = 5.0  # the time limit of most reads; a stuck server with a full queue refuses them at once
KEPT_SECONDS = 1800.0

_TARGETS: dict[Daemon, str] = {
    "nb": r"ovnnb_db\.(ctl|sock)",
    "sb": r"ovnsb_db\.(ctl|sock)",
    "northd": r"-t ovn-northd\b",
    "node": r"-t (ovn-controller|ovs-vswitchd)\b|^ovs-vsctl |^ovs-ofctl .*\bbr-int\b",
}
_TARGET = regex("|".join(f"(?P<{daemon}>{pattern})" for daemon, pattern in _TARGETS.items()))


class FailedRead(NamedTuple):
    """A daemon in a pod that did not respond."""

    pod: PodRef
    daemon: Daemon


class Responsiveness:
    """Observes the commands of a session. Times are those of ``clock.now``. Thread-safe."""

    def __init__(self) -> None:
        self.slow_seconds = inf  # from which a read from a database server is slow
        self._failed_at: dict[FailedRead, float] = {}
        self._paused_until = 0.0
        self._lock = threading.Lock()

    def observe(self, pod: PodRef, argv: Sequence[str], ending: str | KoError, seconds: float) -> None:
        """Record a command that has taken ``seconds``. ``ending`` is its error, or its stderr if it has failed."""
        has_failed = _is_unresponsive(ending)
        if isinstance(ending, str) and silence_kind("", ending) == "stuck":
            seconds = max(seconds, STUCK_SECONDS)
        if not (has_failed or seconds >= self.slow_seconds) or not (daemon := _daemon_of(argv)):
            return
        if has_failed:
            with self._lock:
                recent = {read: at for read, at in self._failed_at.items() if at > now() - KEPT_SECONDS}
                self._failed_at = recent | {FailedRead(pod, daemon): now()}
        if seconds >= self.slow_seconds and daemon in ("nb", "sb"):
            pause = min(MAX_PAUSE_SECONDS, PAUSE_FACTOR * seconds)
            self._paused_until = max(self._paused_until, now() + pause)

    def end_pause(self) -> None:
        """End the pause, as a refresh by the user does. If its reads are still slow, they start another."""
        self._paused_until = 0.0

    def failed_since(self, time: float) -> list[FailedRead]:
        """Return the daemons that have failed to respond at or after a time."""
        return [read for read, at in self._failed_at.items() if at >= time]

    @property
    def paused_for(self) -> float:
        """Seconds for which automatic refreshes should pause, because a database server was slow."""
        return max(0.0, self._paused_until - now())


def _is_unresponsive(ending: str | KoError) -> bool:
    if isinstance(ending, str):
        return bool(silence_kind("", ending))
    is_lost = isinstance(ending, ExecTimeoutError | ContainerNotFoundError | PodUnreachableError)
    return is_lost and not isinstance(ending, ProxyRefusalError)


def _daemon_of(argv: Sequence[str]) -> Daemon | None:
    target = _TARGET.search(" ".join(argv))
    return next((daemon for daemon in _TARGETS if target and target[daemon]), None)
