"""Follow the changes to a live southbound database, so that a local simulator stays current."""

from __future__ import annotations

import threading
import time

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA
from ko_tui.backend.cluster.long_running import long_command, run_long
from ko_tui.backend.cluster.southbound import SOCKETS
from ko_tui.backend.source import Cancel
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.monitor import Change, MonitorDecoder

MONITOR = (
    "ovsdb-client",
    "-f",
    "json",
    "-vjsonrpc:console:dbg",
    "monitor",
    SOCKETS["sb"],
    SCHEMA["sb"],
    "ALL",
    "!initial",
)
FOLLOW_SECONDS = 4 * 3600
IDLE_SECONDS = 900.0  # the monitor stops after this long without a trace
MAX_PENDING = 300_000  # changes; beyond this, fetching the whole database is cheaper
_REQUEST = b'method="monitor"'
_REPLY = b"received reply"


class SouthboundMonitor:
    """Collects the changes to a cluster's southbound database since :meth:`start`. Thread-safe."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._cancel = Cancel()
        self._lines = MonitorDecoder()
        self._lock = threading.Lock()
        self._pending: list[Change] = []
        self._last_taken = time.monotonic()
        self._log = b""
        self._ready = threading.Event()  # also set when the monitor has ended
        self._ended = False
        self._thread: threading.Thread | None = None
        self.error: KoError | None = None

    @property
    def follows(self) -> bool:
        """Whether every change since the start has arrived or will arrive."""
        return self._ready.is_set() and not self._ended

    def start(self, seconds: float) -> bool:
        """Start the monitor. Return False if the server does not accept it within ``seconds``."""
        self._thread = threading.Thread(target=self._run, name="ko-southbound", daemon=True)
        self._thread.start()
        if not self._ready.wait(seconds):
            self.stop()
        return self.follows

    def stop(self, wait: float = 0.0) -> None:
        """End the command in the pod, and wait up to ``wait`` seconds until that is done."""
        self._ended = True
        self._ready.set()
        self._cancel.cancel()
        if wait and self._thread is not None:
            self._thread.join(wait)

    def take(self) -> list[Change] | None:
        """Return the changes since the last call, in order; None if some may be missing."""
        with self._lock:
            changes = self._pending
            self._pending = []
            self._last_taken = time.monotonic()
            return changes if self.follows else None

    def _run(self) -> None:
        try:
            run_long(
                self._cluster,
                self._cluster.leader("sb").pod,
                long_command(MONITOR, FOLLOW_SECONDS),
                cancel=self._cancel,
                on_stdout=self._receive,
                on_stderr=self._read_log,
            )
        except KoError as error:
            self.error = error
        finally:
            self._ended = True
            self._ready.set()

    def _receive(self, chunk: bytes) -> None:
        changes = self._lines.feed(chunk)
        with self._lock:
            self._pending += changes
            is_idle = time.monotonic() - self._last_taken > IDLE_SECONDS
            if is_idle or len(self._pending) > MAX_PENDING:
                self._pending = []
                self.stop()

    def _read_log(self, chunk: bytes) -> None:
        """Search the client's debug log for the reply to its monitor request. No change is missed after that."""
        if self._ready.is_set():
            return
        self._log += chunk
        request = self._log.find(_REQUEST)
        if request >= 0 and self._log.find(_REPLY, request) >= 0:
            self._log = b""
            self._ready.set()
