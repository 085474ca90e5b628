"""Loading the content of a screen: at first, on request, and at intervals."""

from collections.abc import Callable
from functools import partial
from typing import Any

from textual.timer import Timer

from ko_tui.errors import KoError
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.error_banner import ErrorBanner
from ko_tui.screens.frame.pacing import is_shown, seconds_until_due
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now
from ko_tui.util.login import retry_login
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import ApiUnavailableError, Cancel, UnauthorizedError, check_server


class Loader:
    """Runs a screen's ``fetch`` in a thread, and repeats that while the screen is in front and not paused."""

    def __init__(self, screen: ContentScreen, error_banner: ErrorBanner) -> None:
        self._screen = screen
        self._error_banner = error_banner
        self.paused = False
        self._fetched_at = 0.0  # when the last fetch began
        self._timer: Timer | None = None

    def start(self) -> None:
        """Schedule the first load. It follows the first paint, because it imports the backend."""
        self._screen.set_timer(self._screen.ko.timing.first_paint, self._load_first)

    def _load_first(self) -> None:
        if not self._screen.taken_at:  # a command may have loaded it already
            self._screen.load()
        self._screen.load_started = True
        self._screen.release_keys()

    def fetch(self, *, fresh: bool) -> None:
        """Start the screen's ``fetch``, unless it is running. An automatic refresh has no label."""
        screen = self._screen
        if not screen.topic or (screen.topic in screen.tasks and not fresh):
            return
        self._fetched_at = now()
        screen.run_task(
            screen.topic,
            partial(self._fetch_in_thread, fresh=fresh),
            self._fetched,
            label=screen.activity if fresh or not screen.taken_at else "",
            on_error=self._failed,
            on_progress=screen.show_progress,
            waits_longer=screen.waits_longer,
        )

    def _fetch_in_thread(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Any:
        with session.requiring_login():
            if isinstance(error := self._error_banner.error, ApiUnavailableError | UnauthorizedError):
                check_server(session.source, now())
                self._screen.call_later(self._error_banner.disprove, error)
            return self._screen.fetch(session, cancel, fresh=fresh)

    def _fetched(self, result: Any) -> None:
        self._screen.show_result(result)
        self._schedule(self._screen.refresh_interval(), self.refresh)

    def _failed(self, error: KoError) -> None:
        self._error_banner.show(error)
        self._schedule(self._screen.refresh_interval(), self.refresh)

    def _schedule(self, seconds: float, callback: Callable[[], None]) -> None:
        """Replace the timer; with 0 seconds, only stop it."""
        if self._timer is not None:
            self._timer.stop()
        if seconds:
            self._timer = self._screen.set_timer(seconds, callback)

    def resume(self) -> None:
        """Refresh a screen that returns to the front, if it refreshes automatically."""
        if self._timer is not None:
            self.refresh()

    def refresh(self) -> None:
        """Load again, unless the screen is paused, or rests behind another one."""
        screen = self._screen
        if self.paused or not (is_shown(screen) or screen.hidden_interval()):
            return
        if seconds := seconds_until_due(screen, self._fetched_at):
            # A key may end the wait, so check again after the usual interval.
            self._schedule(min(seconds, screen.refresh_interval()), self.refresh)
        else:
            screen.load()

    def action_refresh(self) -> None:
        retry_login()
        if self._screen.session is not None:
            self._screen.session.refresh()
            self._screen.session.runner.responsiveness.end_pause()
            self._screen.session.source.forget()
        self._screen.load(fresh=True)

    def action_pause(self) -> None:
        if self._screen.session is not None and not self._screen.session.live:
            self._screen.notices.explain_key(tr("Pause needs a live cluster: a snapshot does not change."))
            return
        self.paused = not self.paused
        self._screen.update_title()
        self.refresh()
