"""The southbound database of a live cluster: its contents, and the changes to them, for traces that run here."""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from functools import partial
from typing import IO

from ko_tui.backend.cluster.connection import Connection, check
from ko_tui.backend.cluster.heavy_reads import is_heavy
from ko_tui.backend.cluster.long_running import long_command, run_long
from ko_tui.backend.cluster.pods import CENTRAL, SCHEMA, Leader, ref
from ko_tui.backend.cluster.pods import Database as Name
from ko_tui.backend.cluster.runner import TO_A_FILE, RunOptions
from ko_tui.backend.guard.check import STRICT
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database, loads
from ko_tui.ovn.ovsdb.rows import Change, UpdateLines

SOCKETS = {"nb": "unix:/var/run/ovn/ovnnb_db.sock", "sb": "unix:/var/run/ovn/ovnsb_db.sock"}
BACKUP_SECONDS = 180.0
MAX_BYTES = 2 << 30  # of a southbound database that is held in memory
LEADER_CHANGED = tr(
    "The lead of OVN_Southbound moved while it was read, so what was read may be out of date."
)
MONITOR = (
    "ovsdb-client", "-f", "json", "-vjsonrpc:console:dbg",
    "monitor", SOCKETS["sb"], SCHEMA["sb"], "ALL", "!initial",
)  # fmt: skip
FOLLOW_SECONDS = 4 * 3600
IDLE_SECONDS = 900.0  # without a trace for so long, following ends
MAX_PENDING = 300_000  # changes; beyond that, fetching the contents again is cheaper
_REQUEST = b'method="monitor"'
_REPLY = b"received reply"


def backup_argv(database: str) -> tuple[str, ...]:
    """Return the command that streams a database as a standalone file (ovsdb-client(1), backup)."""
    return ("ovsdb-client", "-t", "120", "backup", SOCKETS[database], SCHEMA[database])


def back_up(cluster: Connection, database: Name, target: IO[bytes], *, cancel: Cancel | None = None) -> None:
    """Write a database of a live cluster to a file, as a standalone one. Raises ClusterError kinds."""

    def take(part: bytes) -> None:
        target.write(part)

    def begin() -> None:
        target.seek(0)
        target.truncate()

    options = RunOptions(timeout=BACKUP_SECONDS, cancel=cancel, on_stdout=take, max_output=TO_A_FILE)
    check(cluster.run_on_leader(database, lambda _: backup_argv(database), begin=begin, **options)[0])


def fetch_southbound(cluster: Connection, *, cancel: Cancel | None = None) -> Database:
    """Return the contents of a cluster's southbound database, live or saved. Raises ClusterError kinds."""
    if not cluster.live:
        return cluster.saved_southbound()
    return fetch_from_leader(cluster, cancel=cancel)[0]


def fetch_from_leader(cluster: Connection, *, cancel: Cancel | None = None) -> tuple[Database, str]:
    """Return the contents, and why they may be out of date, "" when they are not.

    ovsdb-client reads a follower as readily as the leader, so the leader is checked afterwards.
    """
    received = bytearray()
    for _attempt in range(2):
        run, leader = cluster.run_on_leader(
            "sb",
            lambda _: backup_argv("sb"),
            timeout=BACKUP_SECONDS,
            cancel=cancel,
            on_stdout=received.extend,
            begin=received.clear,
            max_output=MAX_BYTES,
        )
        doubt = "" if leader.certain else leader.why
        if doubt or cluster.leads_still("sb", leader):
            break
        doubt = LEADER_CHANGED
        if is_heavy(run):  # it may have caused the election
            break
    check(run)
    return loads(bytes(received), tr("the southbound database")), doubt


AHEAD_MB = 20
AHEAD_SECONDS = 3.0


def read_ahead(cluster: Connection) -> Database | None:
    """Return the southbound contents for one command that reads many of them.

    None when they are larger than AHEAD_MB, take longer than AHEAD_SECONDS, or no pod is labelled as leader, and with
    ``--read-only-strict``. Whether that pod leads, ovn-trace and ovn-sbctl find out themselves.
    """
    if cluster.options.mode == STRICT:
        return None
    with suppress(KoError):
        for pod in cluster.app_pods(CENTRAL):
            if pod.labels.get("ovn-sb-leader") == "true":
                return _read_if_small(cluster, ref(pod))
    return None


def _read_if_small(cluster: Connection, pod: PodRef) -> Database | None:
    limit = AHEAD_MB << 20
    stat = cluster.run(pod, ("stat", "-c", "%s", "/etc/ovn/ovnsb_db.db"), timeout=AHEAD_SECONDS)
    size = check(stat).stdout.strip()
    if not size.isdecimal() or int(size) >= limit:
        return None
    received = bytearray()
    options = RunOptions(timeout=AHEAD_SECONDS, max_output=limit, on_stdout=received.extend)
    check(cluster.run(pod, backup_argv("sb"), **options))
    cluster.answers.get(("leader", "sb"), partial(Leader, pod, True, ""))
    return loads(bytes(received), tr("the southbound database"))


class Follower:
    """The changes to a cluster's southbound database since :meth:`start`. Safe for several threads."""

    def __init__(self, cluster: Connection) -> None:
        self._cluster = cluster
        self._cancel = Cancel()
        self._lines = UpdateLines()
        self._lock = threading.Lock()
        self._pending: list[Change] = []
        self._last_taken = time.monotonic()
        self._log = b""
        self._ready = threading.Event()  # also set when following has ended
        self._ended = False
        self._thread: threading.Thread | None = None
        self.error: KoError | None = None

    @property
    def follows(self) -> bool:
        """Whether every change since the start has arrived or will arrive."""
        return self._ready.is_set() and not self._ended

    def start(self, seconds: float) -> bool:
        """Begin to follow; return False when the server has not accepted that within ``seconds``."""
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
        """Return the changes since the last call, in their order; None when some may be missing."""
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

    def _receive(self, part: bytes) -> None:
        changes = self._lines.feed(part)
        with self._lock:
            self._pending += changes
            idle = time.monotonic() - self._last_taken > IDLE_SECONDS
            if idle or len(self._pending) > MAX_PENDING:
                self._pending = []
                self.stop()

    def _read_log(self, part: bytes) -> None:
        """Wait in the client's debug log for the reply to its monitor request: no change is missed after that."""
        if self._ready.is_set():
            return
        self._log += part
        request = self._log.find(_REQUEST)
        if request >= 0 and self._log.find(_REPLY, request) >= 0:
            self._log = b""
            self._ready.set()
