"""When the screens do things. Time is a parameter of the app, so that no result has to depend on a real clock."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import NamedTuple


def start_thread(work: Callable[[], None], name: str) -> None:
    """Run ``work`` in a daemon thread, so that a cluster that does not respond cannot keep the program from ending."""
    threading.Thread(target=work, name=name, daemon=True).start()


class Timing(NamedTuple):
    """Delays in seconds, and how background work is started."""

    first_paint: float = 0.15
    """From mounting a screen to its first query, which imports the backend."""

    reaction: float = 0.25
    """That a person needs to react to what appears: until then a key is meant for what was expected."""

    connections_delay: float = 2.0
    """From the other states of Pods to the tracing of connections, which keeps a processor busy."""

    start_task: Callable[[Callable[[], None], str], None] = start_thread
    """Starts a query, given its function and a name."""
