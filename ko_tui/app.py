"""The Textual app: settings, theme, modes, and the session with the cluster."""

import argparse
import asyncio
import gc
import os
import signal
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from operator import call
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any, ClassVar

from textual.actions import ActionParseResult
from textual.binding import Binding
from textual.dom import DOMNode
from textual.events import Event, Key, Paste
from textual.screen import Screen
from textual.scrollbar import ScrollBar
from textual.theme import Theme

from ko_tui.config import THEME_ALIASES, Settings, Warn, load, resolve_theme
from ko_tui.errors import ConflictingOptionsError, KoError, UsageError
from ko_tui.render.glyphs import use_glyphs
from ko_tui.screens.frame.app.login import run_suspended
from ko_tui.screens.frame.app.session_holder import SessionHolder
from ko_tui.screens.frame.app.setting_problems import setting_problems
from ko_tui.screens.frame.app.shutdown import ShutdownWatcher
from ko_tui.screens.frame.app.stray_keys import handle_stray_key
from ko_tui.screens.frame.app.themes import THEMES, theme_variables
from ko_tui.screens.frame.app.timing import Timing
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.dialogs import Choice
from ko_tui.screens.registry import MODES
from ko_tui.terminal import clipboard
from ko_tui.terminal.driver import KeyboardDriver
from ko_tui.terminal.key_order import KeyOrder
from ko_tui.texts.i18n import pick_language, set_cluster_flags, set_command_style, set_language, tr
from ko_tui.util.clock import now
from ko_tui.util.files import has_journal, home_path
from ko_tui.util.login import LoginTerminal, may_have_plugin, using_terminal
from ko_tui.widgets.input_history import InputHistory
from ko_tui.widgets.keymap import ShortcutKeys, textual_keymap
from ko_tui.widgets.scroll_bar import ThinBar
from ko_tui.widgets.textual_compat import MISSING_WIDGET_ERRORS, CompatApp, ignore_missing_widgets
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.snapshot.database_files import find_saved
lazy from ko_tui.screens.frame.app.leftovers import notify_of_leftovers
lazy from ko_tui.screens.frame.app.session_opener import open_app_session
lazy from ko_tui.screens.frame.prompt.advice import screen_advice

# Animations cost frames, which are slow over SSH.
os.environ.setdefault("TEXTUAL_ANIMATIONS", "none")
os.environ.setdefault("TEXTUAL_SMOOTH_SCROLL", "0")
ScrollBar.renderer = ThinBar

MAX_SETTING_WARNINGS = 5


class KoTuiApp(CompatApp, inherit_bindings=False):
    """The state that all screens share. The commands are on the screens.

    ``open_session`` is called in a thread, after the first paint. ``reopen`` returns such a function for another
    kubeconfig context; without it ``:ctx`` is not available.
    """

    TITLE = "ko-tui"
    CSS_PATH = Path(__file__).with_name("styles.tcss")
    MODES: ClassVar[dict[str, str | Callable[[], Screen[Any]]]] = {**MODES}
    ENABLE_COMMAND_PALETTE = False
    BINDINGS = [Binding("ctrl+c", "screen.stop", "Stop the running task", show=False, priority=True)]
    status_mark = ""  # the number of problems, for the tab of Status
    skips_form = False  # the navigator only passes through the trace form, so that it need not be built
    start_command = ""  # a line to run first, as if typed after :

    def __init__(
        self,
        open_session: Callable[[], Cluster],
        *,
        settings: Settings | None = None,
        dashboard: bool = False,
        reopen: Callable[[str], Callable[[], Cluster]] | None = None,
        timing: Timing | None = None,
    ) -> None:
        self.settings = settings or Settings()
        self.ignored_settings: Sequence[str] = ()  # a sentence for each
        self.timing = timing or Timing()
        set_language(pick_language(self.settings.lang, "", {}))
        self.dashboard = dashboard
        type(self).DEFAULT_MODE = (
            "status" if dashboard else self.settings.start
        )  # Textual reads it from the class
        # Textual chooses its filter for NO_COLOR here, before the theme is set.
        super().__init__(KeyboardDriver, ansi_color=True if os.environ.get("NO_COLOR") else None)
        self.last_key_at = now()  # screens refresh less often while no key is pressed
        self.key_order = KeyOrder(self, self._deliver_key, self.timing.reaction)
        self.keys = ShortcutKeys(self.settings.keys)
        self.session_holder = SessionHolder(open_session, self._confirm_large_log)
        self.reopen = reopen
        self.completion_names: dict[str, list[str]] = {}  # by kind, such as endpoint, node or datapath
        self.requested_names: set[str] = set()  # the kinds that are loaded or being loaded
        self.demo_step = 0  # the number of the last hint of its guide
        self.shows_syntax = False  # Flows lists the text of each flow, and not its meaning
        self.command_history = InputHistory("commands", most=self.settings.history_lines)
        self.trace_history = InputHistory("traces", most=self.settings.history_lines)
        self.save_folder = home_path()  # where the last file was saved
        self.animation_level = "none"
        self.glyphs = use_glyphs(self.settings.glyphs)
        for theme in THEMES:
            self.register_theme(theme)
        self._theme_history = InputHistory("theme", most=1)
        if (name := self._initial_theme()) in self.available_themes:
            self.set_initial_theme(name)

    def _initial_theme(self) -> str:
        """Return the theme that was chosen last, unless the configured theme has changed since."""
        last = self._theme_history.entries()[-1:]
        if last and last[0].get("instead_of") == self.settings.theme:
            return resolve_theme(last[0]["line"])
        return resolve_theme(self.settings.theme)

    def _remember_theme(self, theme: Theme) -> None:
        self._theme_history.add(theme.name, instead_of=self.settings.theme)

    def choose_theme(self, name: str) -> bool:
        """Set a theme, and return whether it exists."""
        name = resolve_theme(name) if name in ("ansi", "auto") else THEME_ALIASES.get(name, name)
        if name not in self.available_themes:
            return False
        self.theme = name
        return True

    def get_css_variables(self) -> dict[str, str]:
        return theme_variables(super().get_css_variables(), self.theme, self.console.color_system)

    def before_terminal_setup(self) -> None:
        """Handle signals from here on, so that the terminal is always restored."""
        ShutdownWatcher(self, lambda seconds: self.session_holder.stop_tasks(seconds)).start()
        self.app_resume_signal.subscribe(self, lambda _: self.action_redraw())

    def _screen_advice(self, text: str) -> str:
        session = self.session_holder.opened
        return screen_advice(text, session.pinned_options if session else None)

    def _add_cluster_flags(self, text: str) -> str:
        session = self.session_holder.opened
        return session.pinned_options.add_cluster_flags(text) if session else text

    def on_mount(self) -> None:
        set_cluster_flags(self._add_cluster_flags)
        set_command_style(None if self.dashboard else self._screen_advice)  # a dashboard has no prompt
        self.theme_changed_signal.subscribe(self, self._remember_theme)
        if self.settings.keys:
            self.set_keymap(textual_keymap(self.settings.keys))
            self.call_after_refresh(self.screen.bindings_updated_signal.publish, self.screen)
        self.call_after_refresh(self._check_settings)

    def _check_settings(self) -> None:
        """Warn of settings that are ignored. ``ko-tui config`` prints all of them."""
        for problem in [*self.ignored_settings, *setting_problems(self.settings)][:MAX_SETTING_WARNINGS]:
            self.notify(tr(problem), severity="warning", markup=False, timeout=15)

    def on_ready(self) -> None:
        """Start what had to wait for the first paint."""
        if not gc.isenabled():
            gc.freeze()  # the modules that are loaded by now are never garbage
            gc.set_threshold(5000)  # fewer full collections: each blocks keys for 50 ms per 1,000 pods
            gc.enable()
        if has_journal():
            notify_of_leftovers(self)
        if self.start_command and isinstance(self.screen, BaseScreen):
            self.screen.run_line(self.start_command)

    async def on_unmount(self) -> None:
        set_cluster_flags(None)
        set_command_style(None)
        if self.session_holder.running:
            await asyncio.to_thread(self.session_holder.stop_tasks)
        self.session_holder.close()

    def _confirm_large_log(self, size: int, pod: str) -> bool:
        """Open a dialog, and return whether a log of ``size`` bytes may be read. Blocks the calling thread."""
        replies: SimpleQueue[bool | None] = SimpleQueue()
        question = tr("The log on {pod} is {size:.0f} MB. Read it?", pod=pod, size=size / 1e6)
        hint = tr("Enter: read. Esc: cancel.")
        self.call_later(lambda: self.push_screen(Choice(question, hint), replies.put))
        while self.is_running:
            with suppress(Empty):
                return bool(replies.get(timeout=0.2))
        return False

    def copy(self, text: str) -> str:
        """Copy a text through the terminal and to a file. Return the message for the user."""
        sequence, message = clipboard.copy(text, self.settings.clipboard)
        if sequence and self.driver is not None:
            self.driver.write(sequence)
        return message

    def toggle_mouse(self) -> bool:
        """Turn mouse support on or off, and return whether it is on."""
        self.settings.mouse = not self.settings.mouse
        self.set_mouse_support(self.settings.mouse)
        return self.settings.mouse

    def action_redraw(self) -> None:
        """Send every cell again, because another program may have written to the terminal."""
        if isinstance(self.driver, KeyboardDriver):
            self.driver.shown.forget()
        self.screen.refresh()

    def change_context(self, name: str) -> None:
        """Close the session, and open the cluster of another kubeconfig context."""
        if self.reopen is None:
            return
        self.session_holder.close()
        self.session_holder = SessionHolder(self.reopen(name), self._confirm_large_log)
        self._reset()

    def _reset(self) -> None:
        """Drop everything that was read from the previous session."""
        self.completion_names.clear()
        self.requested_names.clear()
        self.status_mark = ""
        self.run_worker(self.key_order.holding(self._recreate_screens()), exit_on_error=False)

    async def _recreate_screens(self) -> None:
        current = self.current_mode
        others = [name for name in MODES if name != current]
        for name in (*others, current):
            if name == current:  # the active mode cannot be removed
                await self.switch_mode(others[0])
            await self.remove_mode(name)
            self.add_mode(name, MODES[name])
        await self.switch_mode(current)

    async def on_event(self, event: Event) -> None:
        if isinstance(event, (Key, Paste)) and not event.is_forwarded:
            self.last_key_at = now()
            await self.key_order.take(event)
        else:
            await super().on_event(event)

    async def _deliver_key(self, event: Key | Paste) -> None:
        screen = self.screen
        if isinstance(screen, BaseScreen) and screen.is_mounted:
            with ignore_missing_widgets(screen):
                if await screen.menus.take(event):
                    return
        await super().on_event(event)

    def on_key(self, event: Key) -> None:
        """Handle a key that no widget used."""
        screen = self.screen
        with ignore_missing_widgets(screen):
            if isinstance(screen, BaseScreen) and handle_stray_key(screen, event):
                event.stop()
                event.prevent_default()

    async def run_action(
        self,
        action: str | ActionParseResult,
        default_namespace: DOMNode | None = None,
        namespaces: Mapping[str, DOMNode] | None = None,
    ) -> bool:
        """Run an action once its screen is mounted. It is dropped if the screen is closing."""
        try:
            screen = (default_namespace or self).screen
            if not screen.is_mounted:
                retry = partial(self.run_action, action, default_namespace, namespaces)
                # The screen handles messages only once it is mounted. The action must run in the app's own loop.
                return screen.call_later(self.call_later, retry)
        except MISSING_WIDGET_ERRORS:
            return False
        with ignore_missing_widgets(screen):
            return await super().run_action(action, default_namespace, namespaces)
        return True


def run(options: argparse.Namespace) -> int:
    """Run the app with the options of the command line, and return the exit status."""
    if options.command and options.dashboard:
        raise ConflictingOptionsError("--command", "--dashboard")
    if options.yes:  # the screens always ask
        raise UsageError(tr("--yes works only with a command."), tr("Omit {option}.", option="--yes"))
    # If a shell exports these, they hide the real size of the terminal and every change of it.
    for name in ("COLUMNS", "LINES"):
        os.environ.pop(name, None)
    ignored: list[str] = []
    settings = _load_settings(options, ignored.append)
    options.lang = settings.lang
    app = KoTuiApp(
        _log_in(options),
        settings=settings,
        dashboard=options.dashboard,
        reopen=lambda context: partial(_open_session, options, context),
    )
    app.ignored_settings = ignored
    app.start_command = options.command.removeprefix(":")
    terminal = LoginTerminal(partial(run_suspended, app), has_screen=True)
    with using_terminal(None if options.dashboard else terminal):
        status = app.run(mouse=settings.mouse) or 0
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # asyncio leaves a handler that prints a traceback
    if app.crash is not None:
        raise app.crash
    return status


def first_mode(start: str, files: Sequence[str]) -> str:
    """Return the mode to start in: ``start``, unless it needs pods and ``files`` have only databases.

    They open in Flows, but a northbound file alone opens in the console.
    """
    if not files or start not in ("pods", "status") or files[0].endswith(".kosnap"):
        return start
    try:
        found = find_saved([Path(file) for file in files])
    except KoError:  # the screen reports it
        return start
    if not isinstance(found, dict):
        return start
    return "flows" if "sb" in found else "console"


def _load_settings(options: argparse.Namespace, warn: Warn) -> Settings:
    """Return the settings of the configuration file, overridden by the command line."""
    settings = load(Path(options.config) if options.config else None, warn)
    settings.theme = options.theme or settings.theme
    configured_language = "" if settings.lang == "auto" else settings.lang
    settings.lang = pick_language(options.lang, configured_language, os.environ)
    settings.start = first_mode(settings.start, options.snapshot)
    return settings


def _log_in(options: argparse.Namespace) -> Callable[[], Cluster]:
    """Return the function that opens the session. A credential plugin runs now, in the shell. Raises LoginError."""
    if not (options.demo or options.snapshot) and may_have_plugin(options.kubeconfig):
        with suppress(UsageError), using_terminal(LoginTerminal(call)):  # the UI shows a UsageError
            session = _open_session(options)
            return lambda: session
    return partial(_open_session, options)


def _open_session(options: argparse.Namespace, context: str = "") -> Cluster:
    # The first paint must not wait for the backend.
    return open_app_session(options, context)
