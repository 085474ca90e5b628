"""Wait for a pod or a leader that is missing, as ``--discovery-timeout`` asks."""

from collections.abc import Callable
from contextlib import suppress

from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.util.clock import now, pause

POLL_SECONDS = 0.5


def discover[T](
    seconds: float, find: Callable[[float], T], max_age: float, is_ready: Callable[[T], bool] = lambda _: True
) -> T:
    """Return the first ready result of ``find`` within ``seconds``, and otherwise its last result or error.

    ``find`` gets the age that the list of pods may have: ``max_age`` at first, and then 0.
    """
    deadline = now() + seconds
    while now() < deadline:
        with suppress(ComponentNotFoundError):
            if is_ready(found := find(max_age)):
                return found
        max_age = 0.0
        check_cancelled()
        pause(POLL_SECONDS)
    return find(max_age)
