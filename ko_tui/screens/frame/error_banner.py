"""The banner that shows why a screen could not load and when it retries, or else the caveats of its content."""

from textual.timer import Timer

from ko_tui.errors import KoError
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.widgets.bars import Banner
from ko_tui.widgets.line_view import LineView

RETRY_SECONDS = (5, 10, 20, 30)
SLOW_API_SECONDS = 3.5  # with the title's 5 s tick, a stalled API server is reported within 10 s


class ErrorBanner:
    """Keeps the last error of a screen's load, and loads again after a transient one. The old content stays."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen
        self.error: KoError | None = None
        self._details_shown = False  # in place of the content, so the banner needs only the title
        self._countdown: Timer | None = None
        self._seconds_left = 0
        self._disproved: KoError | None = None
        self._attempts = 0
        self._caller_retries = False

    @property
    def current(self) -> KoError | None:
        """The error, unless a later request has disproved it."""
        return None if self.error is self._disproved else self.error

    def show(self, error: KoError, *, retry_in: int = 0) -> None:
        """Show an error. ``retry_in`` is the number of seconds after which the caller retries by itself."""
        self.error = error
        self._disproved = None
        paragraphs = [error.what, error.next_step, tr("Press r to retry.")]
        self._details_shown = self._screen.show_load_error([tr(text) for text in paragraphs if text])
        self._stop_countdown()
        self._caller_retries = bool(retry_in)
        if retry_in or error.is_transient:
            self._seconds_left = retry_in or RETRY_SECONDS[min(self._attempts, len(RETRY_SECONDS) - 1)]
            self._attempts += 1
            self._countdown = self._screen.set_interval(1.0, self._count_down)
        self._screen.update_title()

    def disprove(self, error: KoError) -> None:
        """Hide an error because a request has succeeded. The content counts as old until it is loaded."""
        self._disproved = error
        if self._details_shown and self.current is None:
            self._screen.show_load_error(())
        self._screen.update_title()

    def clear(self) -> None:
        """Forget the error, and stop retrying."""
        self.error = None
        self._attempts = 0
        self._stop_countdown()
        for view in self._screen.query(LineView):
            if view.load_error:
                view.load_error = ""
                view.lines_changed()

    def draw(self) -> None:
        """Draw the error; without one, a warning while the API server is slow, or else the caveats."""
        line = self._error_line(self.current) if self.current else self._slow_api_line()
        self._screen.query_one(Banner).show_message(line or self._caveat_line())

    def _caveat_line(self) -> Line:
        return [(f" {glyphs().warn} {one_line(tr(text))}", "warn") for text in self._screen.caveats]

    def _error_line(self, error: KoError) -> Line:
        retry = ""
        if self._countdown is not None and self._seconds_left > 0:
            retry = "  " + tr("Retrying in {left} s (r: retry now).", left=self._seconds_left)
        elif self._countdown is not None:
            retry = "  " + tr("Retrying now.")
        details = "" if self._details_shown else f"  {tr(error.what)} {tr(error.next_step)}"
        return [(f" {glyphs().warn} ", "bad"), (tr(error.title), "bad"), (retry, "warn"), (details, "")]

    def _slow_api_line(self) -> Line:
        session = self._screen.session
        is_waiting = any(task.label for task in self._screen.tasks.values())
        seconds = session.source.silent_for if session is not None and is_waiting else 0.0
        if seconds < SLOW_API_SECONDS:
            return ()
        text = tr("The API server has not responded for {seconds:.0f} s; still waiting.", seconds=seconds)
        return [(f" {glyphs().warn} ", "warn"), (text, "warn")]

    def _count_down(self) -> None:
        self._seconds_left -= 1
        if self._seconds_left <= 0 and not self._caller_retries:
            self._stop_countdown()
            self._screen.load()
        self._screen.update_title()

    def _stop_countdown(self) -> None:
        if self._countdown is not None:
            self._countdown.stop()
            self._countdown = None
