"""The app's session with the cluster, and the background tasks that use it."""

import threading
import time
from collections.abc import Callable

from ko_tui.screens.frame.tasks import BackgroundTask, cancel_in_background
lazy from ko_tui.backend.access.cluster.connection import Cluster

STOP_SECONDS = 4.0  # for running tasks to clean up in the cluster


class SessionHolder:
    """Opens the session in the first thread that needs it; other threads wait for that one.

    ``confirm_large_log`` gets the size in bytes and the pod of a large database log, and returns whether to read it.
    """

    def __init__(
        self, open_session: Callable[[], Cluster], confirm_large_log: Callable[[int, str], bool]
    ) -> None:
        self._open_session = open_session
        self._confirm_large_log = confirm_large_log
        self._lock = threading.Lock()
        self.opened: Cluster | None = None
        self.open_failed = False
        self.running: set[BackgroundTask] = set()

    def session(self) -> Cluster:
        """Return the session. Raises KoError if it cannot be opened; the next call retries."""
        with self._lock:
            if self.opened is None:
                try:
                    self.opened = self._open_session()
                    self.opened.confirm_large_read = self._confirm_large_log
                except BaseException:
                    self.open_failed = True
                    raise
                self.open_failed = False
            return self.opened

    def stop_tasks(self, seconds: float = STOP_SECONDS) -> bool:
        """Cancel all tasks, so that they clean up in the cluster. Return whether all ended within ``seconds``."""
        tasks = list(self.running)
        for task in tasks:
            cancel_in_background(task.cancel)
        deadline = time.monotonic() + seconds
        return all(task.done.wait(max(0.0, deadline - time.monotonic())) for task in tasks)

    def close(self) -> None:
        """Close the session."""
        session = self.opened
        self.opened = None
        if session is not None:
            session.close()
