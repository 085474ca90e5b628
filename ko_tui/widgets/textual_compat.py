"""Every private name of Textual that ko-tui uses. Check this module first when Textual is upgraded.

These tests in ``tests/integration`` show why each part exists:

- ``release_removed_widgets``: test_traces_that_were_left_do_not_pile_up_in_memory
- ``SequenceParser``: test_random_bytes
- ``ignore_missing_widgets``: test_only_a_closed_screen_may_lack_its_widgets
- ``set_timer``: test_the_first_load_starts_although_its_timer_is_overdue
- ``is_exiting``: test_keys_that_wait_when_the_app_exits_are_dropped
- ``_shutdown``, ``_handle_exception``: test_a_key_that_is_handled_after_the_screens_have_closed_is_dropped
- ``_get_terminal_size``: test_a_resized_terminal_gets_every_cell_again
- ``_run_input_thread``: test_a_defect_of_the_reader_is_told_in_a_line
- ``_sigcont_application``: test_sigcont_alone_does_not_set_up_the_terminal_again
- ``driver``: test_what_another_program_has_written_is_redrawn
- ``_build_driver``: test_a_terminating_signal_restores_the_terminal
- ``set_mouse_support``: test_mouse_reports_are_turned_off_and_on
- ``panic``, ``crash``: test_a_defect_is_told_in_a_line_and_its_details_go_to_a_file
- ``set_initial_theme``, ``_post_register``: test_style_sheets_are_read_once
- ``_reset_focus``: test_the_tables_keep_the_focus_if_esc_follows_enter_at_once
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from textual._styles_cache import StylesCache
from textual._xterm_parser import XTermParser
from textual.app import App, ScreenStackError
from textual.css.query import NoMatches
from textual.dom import NoScreen
from textual.driver import Driver
from textual.drivers.linux_driver import LinuxDriver
from textual.events import Key
from textual.message import Message
from textual.screen import Screen
from textual.timer import Timer, TimerCallback
from textual.widget import MountError, Widget
from textual.worker import WorkerFailed

MISSING_WIDGET_ERRORS = (NoMatches, NoScreen, ScreenStackError, MountError)
"""What Textual raises when a screen is used while it has no widgets."""


@contextmanager
def ignore_missing_widgets(screen: Screen[Any]) -> Iterator[None]:
    """Ignore missing widgets while the screen closes or the app exits."""
    try:
        yield
    except MISSING_WIDGET_ERRORS:
        if not (screen._pruning or screen._closing or not screen.is_attached or screen.app._exit):
            raise


def release_removed_widgets() -> None:
    """Clear Textual's colour cache, whose keys keep up to 1,024 removed widgets and their rendered lines alive."""
    StylesCache.get_inner_outer.cache_clear()


def is_exiting(app: App[Any]) -> bool:
    return app._exit


class SequenceParser(XTermParser):
    """Textual's tables of terminal sequences, without its reader."""

    def keys(self, sequence: str) -> list[Key]:
        """Return the keys of one sequence or character."""
        return list(self._sequence_to_key_events(sequence))


class CompatDriver(LinuxDriver):
    """Textual's Linux driver with fixes for suspension and for errors of the input thread."""

    def screen_changed(self) -> None:
        """Handle that the terminal was taken over or resized, so that its content is unknown."""

    def _get_terminal_size(self) -> tuple[int, int]:
        self.screen_changed()
        return super()._get_terminal_size()

    def _run_input_thread(self) -> None:
        try:
            self.run_input_thread()
        except Exception as error:  # A defect: end the app and report it.
            self._loop.call_soon_threadsafe(self._app._handle_exception, error)

    def _sigcont_application(self, *_: object) -> None:
        """Take the terminal again after ``fg``. After a mere SIGSTOP, the app still has it."""
        if self._must_signal_resume:
            self.resume_application_mode()


class CompatApp(App[int], inherit_bindings=False):
    """An app with access to its driver, and without Textual's crash report."""

    @property
    def driver(self) -> Driver | None:
        """The terminal driver; None before the app runs."""
        return self._driver

    @property
    def crash(self) -> Exception | None:
        """The unhandled exception that ended the app, if any."""
        return self._exception

    def before_terminal_setup(self) -> None:
        """Prepare for the driver to change the modes of a real terminal. Not called in headless mode."""

    def _build_driver(self, headless: bool, *args: Any, **kwargs: Any) -> Driver:
        if not headless:
            self.before_terminal_setup()
        return super()._build_driver(headless, *args, **kwargs)

    def set_initial_theme(self, name: str) -> None:
        """Set the theme of the first paint without its watchers, which would compute every style three times."""
        self.set_reactive(App.theme, name)
        dark = self.current_theme.dark
        classes = {f"-theme-{name}": True, "-dark-mode": dark, "-light-mode": not dark}
        self.update_classes(classes, update=False)
        self._refresh_truecolor_filter(self.ansi_theme)
        self.stylesheet.set_variables(self.get_css_variables())

    def set_mouse_support(self, enabled: bool) -> None:
        """Turn the terminal's mouse reporting on or off."""
        if self._driver is None:
            return
        self._driver._mouse = True  # a driver that started without the mouse ignores both calls otherwise
        method = "_enable_mouse_support" if enabled else "_disable_mouse_support"
        getattr(self._driver, method, lambda: None)()  # the headless driver has neither

    async def _shutdown(self) -> None:
        self._exit = True  # Textual sets this only in exit(), and keeps its timers running otherwise
        await super()._shutdown()

    def _handle_exception(self, error: Exception) -> None:
        """End the app with an error, unless it only comes from a handler that found its screen closed at exit."""
        cause = error.error if isinstance(error, WorkerFailed) else error
        if not (self._exit and isinstance(cause, MISSING_WIDGET_ERRORS)):
            super()._handle_exception(error)

    def panic(self, *renderables: Any) -> None:
        """Exit after an unhandled exception, and leave it in :attr:`crash`.

        Textual's own report prints the values of all variables, including tokens.
        """
        self._close_messages_no_wait()

    _fatal_error = panic


class CompatScreen(Screen[Any]):
    """A screen that is styled only once when it opens, and tolerates missing widgets while it closes."""

    def set_timer(
        self,
        delay: float,
        callback: TimerCallback | None = None,
        *,
        name: str | None = None,
        pause: bool = False,
    ) -> Timer:
        """Call back once. Textual would drop the call if the process stalls for ``delay`` as the timer starts."""
        timer = super().set_timer(delay, callback, name=name, pause=True)
        timer._skip = False
        if not pause:
            timer.resume()
        return timer

    def _post_register(self, app: App[Any]) -> None:
        super()._post_register(app)
        # A new screen is styled as it is mounted. Without these two lines Textual parses every style sheet again
        # for it, and styles it once more when it receives its size.
        self._css_update_count = app._css_update_count
        self._classes |= self._get_breakpoint_classes(app.size.width, self.HORIZONTAL_BREAKPOINTS or [])

    def _reset_focus(self, widget: Widget, avoiding: list[Widget] | None = None) -> None:
        # Textual blurs a hidden widget only after a layout. By then, the next key may have shown and focused it.
        if avoiding or widget not in self.focus_chain:
            super()._reset_focus(widget, avoiding)

    async def _dispatch_message(self, message: Message) -> None:
        with ignore_missing_widgets(self):
            await super()._dispatch_message(message)

    async def _invoke_and_clear_callbacks(self) -> None:
        with ignore_missing_widgets(self):
            await super()._invoke_and_clear_callbacks()
