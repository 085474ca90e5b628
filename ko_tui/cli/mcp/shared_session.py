"""The session that all calls of one MCP server share."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session, read_only_view
from ko_tui.backend.access.source import Cancel

GRACE_SECONDS = 5.0  # for a cancelled query to end, before connections to a silent API server are closed


class SharedSession:
    """Opens a live cluster once, without write access. Thread-safe.

    Calls share the watched objects and the copies of the databases. Everything else is read again for each call, since
    the caller may have changed the cluster in between.
    """

    def __init__(self, options: SessionOptions) -> None:
        self.options = replace(options, mode="read-only") if options.mode == "allow-write" else options
        self._lock = threading.Lock()
        self._session: Cluster | None = None

    @contextmanager
    def for_call(self, cancel: Cancel) -> Iterator[Cluster]:
        """Yield the cluster for one call. Raises UsageError if it cannot be opened; the next call retries."""
        if self.options.snapshot or self.options.demo:  # the file may have been replaced
            with closing(open_session(self.options)) as saved:
                yield saved
            return
        session = self._open()
        session.forget()
        session.source.forget()
        watchdog = threading.Timer(GRACE_SECONDS, self._close_if_silent, (session,))
        watchdog.daemon = True
        cancel.on_cancel(watchdog.start)
        try:
            yield read_only_view(session)
        finally:
            watchdog.cancel()

    def close(self) -> None:
        """Close the session. A later call opens another one."""
        with self._lock:
            session = self._session
            self._session = None
        if session is not None:
            session.close()

    def _open(self) -> Cluster:
        with self._lock:
            if self._session is None:
                self._session = open_session(self.options)
                self._session.source.keep_current()
            return self._session

    def _close_if_silent(self, session: Cluster) -> None:
        """End the requests of a cancelled query that do not take its ``cancel``."""
        if session is self._session and session.source.silent_for:
            self.close()
