"""Cancelling network requests from another thread: one :class:`Abort` per call under way.

An abort knows the caller's :class:`Cancel` and the transport's own end (``close``). Whoever owns the socket
stays its only user; the abort only shuts the raw socket down and makes :attr:`Abort.wake` readable.
"""

from __future__ import annotations

import socket
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import ClassVar

from ko_tui.backend.source import Cancel
from ko_tui.i18n import tr


class Abort:
    """Ends one call from another thread. Use it as a context manager, which closes the wake pipe."""

    others: ClassVar[Cancel | None] = None
    """Ends the calls that have no Cancel of their own; set by the command line."""

    def __init__(self, cancel: Cancel | None = None, live: weakref.WeakSet[Abort] | None = None) -> None:
        self._lock = threading.Lock()
        self._event = threading.Event()
        self._socket: socket.socket | None = None
        self._closed = False
        self.wake, self._waker = socket.socketpair()
        self.wake.setblocking(False)
        self._waker.setblocking(False)
        self._live = live
        if live is not None:
            live.add(self)
        if (cancel := cancel or Abort.others) is not None:
            # Weak, since a Cancel may serve many calls and must not keep each of them.
            me = weakref.ref(self)

            def trigger() -> None:
                if (abort := me()) is not None:
                    abort.trigger()

            cancel.on_cancel(trigger)

    def trigger(self) -> None:
        """End the call: wakes every wait and shuts the attached socket down. Safe from any thread."""
        with self._lock:
            self._event.set()
            if self._closed:
                return
            with suppress(OSError):
                self._waker.send(b"x")
            if self._socket is not None:
                shut_down(self._socket)

    @property
    def triggered(self) -> bool:
        return self._event.is_set()

    def wait(self, seconds: float) -> bool:
        """Wait at most ``seconds``; return True when the call is to end."""
        return self._event.wait(seconds)

    def attach(self, sock: socket.socket | None) -> None:
        """Set the socket that a trigger shuts down; shut it down at once when already triggered."""
        with self._lock:
            self._socket = sock
            if sock is not None and self._event.is_set():
                shut_down(sock)

    def close(self) -> None:
        with self._lock:
            self._closed = True
            self._socket = None
            self.wake.close()
            self._waker.close()
        if self._live is not None:
            self._live.discard(self)

    def __enter__(self) -> Abort:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def shut_down(sock: socket.socket) -> None:
    """Shut the raw socket down. Not ``SSLSocket.shutdown``: that takes the TLS state from its owner's hands."""
    with suppress(OSError):
        socket.socket.shutdown(sock, socket.SHUT_RDWR)


class Gate:
    """At most ``total`` calls at once, and ``per_key`` for one key.

    Both counts are taken together under one lock, so no caller holds one while it waits for the other.
    """

    def __init__(self, total: int, per_key: int) -> None:
        self._total = total
        self._per_key = per_key
        self._running: dict[str, int] = {}
        self._changed = threading.Condition()

    def enter(self, key: str, abort: Abort) -> bool:
        """Wait for a place; return False when the call was aborted first."""
        with self._changed:
            while not abort.triggered:
                if self._running.get(key, 0) < self._per_key and sum(self._running.values()) < self._total:
                    self._running[key] = self._running.get(key, 0) + 1
                    return True
                # An abort does not notify this condition: a short wait bounds its delay.
                self._changed.wait(0.1)
        return False

    def leave(self, key: str) -> None:
        with self._changed:
            left = self._running[key] - 1
            if left:
                self._running[key] = left
            else:
                del self._running[key]
            self._changed.notify_all()

    @contextmanager
    def use(self, key: str, abort: Abort) -> Iterator[bool]:
        """``with gate.use(key, abort) as entered``: False when the call was aborted first."""
        entered = self.enter(key, abort)
        try:
            yield entered
        finally:
            if entered:
                self.leave(key)


class Silence:
    """Measures how long a server has sent nothing while requests wait. Safe for several threads.

    A server that responds to other requests meanwhile, or sends a long response in pieces, is slow and not silent.
    """

    told: ClassVar[Callable[[str], None] | None] = None
    """Called with a message, once per server; set by the command line. Screens read :attr:`seconds`."""
    TOLD_S = 8.0

    def __init__(self, server: str) -> None:
        self._server = server
        self._lock = threading.Lock()
        self._waiting = 0
        self._since = 0.0  # when the first waiting request began, or the last data arrived
        self._closed = threading.Event()
        self._watcher: threading.Thread | None = None

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Mark a request as under way, until the end of its response."""
        with self._lock:
            if not self._waiting:
                self._since = time.monotonic()
            self._waiting += 1
            if Silence.told is not None and self._watcher is None:
                self._watcher = threading.Thread(target=self._watch, name="ko-silence", daemon=True)
                self._watcher.start()
        try:
            yield
        finally:
            with self._lock:
                self._waiting -= 1

    def heard(self) -> None:
        """Record that data arrived from the server."""
        self._since = time.monotonic()

    def close(self) -> None:
        self._closed.set()

    @property
    def seconds(self) -> float:
        """How long nothing has arrived while a request waits; 0 when none does."""
        return time.monotonic() - self._since if self._waiting else 0.0

    def _watch(self) -> None:
        while not self._closed.wait(0.2):
            if self.seconds >= self.TOLD_S and Silence.told is not None:
                Silence.told(
                    tr(
                        "{server} has not answered for {seconds:.0f} s. Still waiting; Ctrl-C stops.",
                        server=self._server,
                        seconds=self.TOLD_S,
                    )
                )
                return
