"""The delays of the screens. They are a parameter of the app, so that tests do not depend on a real clock."""

import threading
from collections.abc import Callable
from typing import NamedTuple


def start_thread(work: Callable[[], None], name: str) -> None:
    """Run ``work`` in a daemon thread, so that an unresponsive cluster cannot keep the app from exiting."""
    threading.Thread(target=work, name=name, daemon=True).start()


class Timing(NamedTuple):
    """Delays in seconds, and how background tasks are started."""

    first_paint: float = 0.05
    """From mounting a screen to its first load, which imports the backend."""

    reaction: float = 0.25
    """Human reaction time. A key pressed sooner after a change was meant for the expected screen."""

    connections_delay: float = 0.02
    """From the other results of Status or Pods to tracing connections, which would delay their painting."""

    progress_delay: float = 1.0
    """From the start of a task until it shows its progress, and Esc stops it."""

    status_refresh: float = 10.0
    """Between two readings of Status while it is in use."""

    counts_refresh: float = 5.0
    """Between two readings of the packets of logical flows while their screen is in use."""

    start_task: Callable[[Callable[[], None], str], None] = start_thread
    """Starts a task, given its function and a thread name."""
