"""Cancel network requests from another thread. Each call in progress has one :class:`Abort`.

An abort is triggered by the caller's :class:`Cancel`, or by closing the client. It only shuts the raw socket down and
makes :attr:`Abort.wake` readable, so the thread that owns the socket remains its only user.
"""

from __future__ import annotations

import socket
import threading
import weakref
from contextlib import suppress
from typing import ClassVar

from ko_tui.backend.access.source import Cancel


class Abort:
    """Ends one call from another thread. Use it as a context manager, which closes its sockets."""

    default_cancel: ClassVar[Cancel | None] = None
    """Ends the calls that have no Cancel of their own. The command line sets it."""

    def __init__(self, cancel: Cancel | None = None) -> None:
        self._lock = threading.Lock()
        self._event = threading.Event()
        self._socket: socket.socket | None = None
        self._closed = False
        self.wake, self._waker = socket.socketpair()
        self.wake.setblocking(False)
        self._waker.setblocking(False)
        if (cancel := cancel or Abort.default_cancel) is not None:
            self._trigger_on(cancel)

    def _trigger_on(self, cancel: Cancel) -> None:
        # A Cancel can serve many calls, and must not keep them alive.
        reference = weakref.ref(self)

        def trigger() -> None:
            if (abort := reference()) is not None:
                abort.trigger()

        cancel.on_cancel(trigger)

    def trigger(self) -> None:
        """End the call: wake every wait and shut the attached socket down. Safe to call from any thread."""
        with self._lock:
            self._event.set()
            if self._closed:
                return
            with suppress(OSError):
                self._waker.send(b"x")
            if self._socket is not None:
                _shut_down(self._socket)

    @property
    def triggered(self) -> bool:
        return self._event.is_set()

    def wait(self, seconds: float) -> bool:
        """Wait at most ``seconds``. Return True if the call was aborted."""
        return self._event.wait(seconds)

    def attach(self, sock: socket.socket | None) -> None:
        """Set the socket that a trigger shuts down. Shut it down at once if the call was already aborted."""
        with self._lock:
            self._socket = sock
            if sock is not None and self._event.is_set():
                _shut_down(sock)

    def close(self) -> None:
        with self._lock:
            self._closed = True
            self._socket = None
            self.wake.close()
            self._waker.close()

    def __enter__(self) -> Abort:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _shut_down(sock: socket.socket) -> None:
    """Shut the raw socket down. ``SSLSocket.shutdown`` would discard TLS state that another thread is using."""
    with suppress(OSError):
        socket.socket.shutdown(sock, socket.SHUT_RDWR)
