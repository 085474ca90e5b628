"""Cancel network requests from another thread. Each call in progress has one :class:`Abort`.

An abort is triggered by the caller's :class:`Cancel`, or by closing the client. It only shuts the raw socket down, so
the thread that owns the socket remains its only user.
"""

import socket
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress
from contextvars import copy_context
from typing import ClassVar

from ko_tui.backend.access.source import Cancel


class Abort:
    """Ends one call from another thread. Use it as a context manager, which detaches its socket."""

    default_cancel: ClassVar[Cancel | None] = None
    """Ends the calls that have no Cancel of their own. The command line sets it."""

    def __init__(self, cancel: Cancel | None = None) -> None:
        self._lock = threading.Lock()
        self._triggered: Future[None] = Future()
        self._socket: socket.socket | None = None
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
            if not self.triggered:
                self._triggered.set_result(None)
        self.disconnect()

    def disconnect(self) -> None:
        """Shut the attached socket down. The call may then use another."""
        with self._lock:
            if self._socket is not None:
                _shut_down(self._socket)

    @property
    def triggered(self) -> bool:
        return self._triggered.done()

    def wait(self, seconds: float) -> bool:
        """Wait at most ``seconds``. Return True if the call was aborted."""
        wait([self._triggered], seconds)
        return self.triggered

    def run(self, step: Callable[[], None], clean_up: Callable[[], None], seconds: float) -> None:
        """Wait for a step that cannot be interrupted, such as resolving a name.

        Raises ConnectionAbortedError if the call is aborted first, and TimeoutError after ``seconds``. ``clean_up`` is
        then called when the step has ended.
        """
        outcome: Future[None] = Future()

        def run_step() -> None:
            try:
                step()
                outcome.set_result(None)
            except Exception as error:
                outcome.set_exception(error)

        threading.Thread(target=copy_context().run, args=(run_step,), name="ko-connect", daemon=True).start()
        wait([outcome, self._triggered], seconds, FIRST_COMPLETED)
        if self.triggered or not outcome.done():
            outcome.add_done_callback(lambda _: clean_up())
            raise ConnectionAbortedError if self.triggered else TimeoutError("timed out")
        outcome.result()

    def attach(self, sock: socket.socket | None) -> None:
        """Set the socket that a trigger shuts down. Shut it down at once if the call was already aborted."""
        with self._lock:
            self._socket = sock
            if sock is not None and self.triggered:
                _shut_down(sock)

    def __enter__(self) -> Abort:
        return self

    def __exit__(self, *_: object) -> None:
        self.attach(None)


def _shut_down(sock: socket.socket) -> None:
    """Shut the raw socket down. ``SSLSocket.shutdown`` would discard TLS state that another thread is using."""
    with suppress(OSError):
        socket.socket.shutdown(sock, socket.SHUT_RDWR)
