"""When a screen may refresh by itself.

An idle screen makes at most 60 execs a minute; ``status/schedule.py`` has the rates of those that check the nodes.
Screens whose every refresh costs an exec or a request make at most 12, with ``ContentScreen.idle_interval``.
"""

from ko_tui.util.clock import now
lazy from ko_tui.screens.frame.content import ContentScreen
lazy from ko_tui.screens.frame.worker import WorkerScreen

IDLE_AFTER_SECONDS = 30.0  # without a key


def busy_seconds(screen: WorkerScreen) -> float:
    """Return for how long refreshes pause because the API server or a database is overloaded."""
    return screen.session.paused_for if screen.session is not None else 0.0


def seconds_until_due(screen: ContentScreen, loaded_at: float) -> float:
    """Return how much longer an automatic refresh must wait, if the last one began at ``loaded_at``."""
    is_idle = now() - screen.ko.last_key_at >= IDLE_AFTER_SECONDS
    interval = max(
        screen.idle_interval() if is_idle else 0.0, 0.0 if is_shown(screen) else screen.hidden_interval()
    )
    return max(busy_seconds(screen), loaded_at + interval - now())


def is_shown(screen: WorkerScreen) -> bool:
    """Return whether a screen's content is in sight. Textual's ``is_current`` also holds below an opaque screen."""
    if not screen.is_current:
        return False
    top = screen.app.screen
    return top is screen or top.is_modal
