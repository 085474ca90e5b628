"""Cancelling network requests from another thread: one :class:`Abort` per call under way.

An abort knows the caller's :class:`Cancel` and the transport's own end (``close``). Whoever owns the socket
stays its only user; the abort only shuts the raw socket down and makes :attr:`Abort.wake` readable.
"""

from __future__ import annotations

import socket
import threading
import weakref
from contextlib import suppress
from typing import ClassVar

from ko_tui.backend.source import Cancel


class Abort:
    """Ends one call from another thread. Use it as a context manager, which closes the wake pipe."""

    default_cancel: ClassVar[Cancel | None] = None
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
        if (cancel := cancel or Abort.default_cancel) is not None:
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
