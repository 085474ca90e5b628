"""The program on the screen: configuration, theme, the modes and one session with the cluster."""

from __future__ import annotations

import argparse
import asyncio
import gc
import os
import select
import signal
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Any, ClassVar

from textual.actions import ActionParseResult
from textual.app import App
from textual.await_complete import AwaitComplete
from textual.binding import Binding
from textual.color import Color
from textual.command import CommandList, CommandPalette, Provider
from textual.dom import DOMNode
from textual.driver import Driver
from textual.events import Event, Key, Mount, Paste
from textual.screen import Screen
from textual.scrollbar import ScrollBar
from textual.theme import Theme

from ko_tui.config import ANSI, Settings, load, resolve_theme
from ko_tui.i18n import N_, pick_language, set_language, tr
from ko_tui.render.lines import use_glyphs
from ko_tui.screens.registry import MODES, every_command, palette_rows
from ko_tui.screens.timing import Timing
from ko_tui.screens.worker import NO_WIDGET, SessionHolder, widgets_may_be_gone
from ko_tui.terminal.driver import KeyboardDriver, KeyOrder
from ko_tui.util.data_files import load_toml
from ko_tui.widgets.input_history import History
from ko_tui.widgets.scroll_bar import ThinBar

if TYPE_CHECKING:
    from ko_tui.backend.session import Session

# Read by Textual when it is imported: nothing moves, and frames are few.
os.environ.setdefault("TEXTUAL_ANIMATIONS", "none")
os.environ.setdefault("TEXTUAL_SMOOTH_SCROLL", "0")
ScrollBar.renderer = ThinBar


MOST_TROUBLES = 5


class Palette(CommandPalette):
    """Textual's palette of commands, which closes once: two quick keys would close the screen behind it too."""

    def dismiss(self, result: Any = None) -> AwaitComplete:
        return super().dismiss(result) if self.is_active else AwaitComplete()

    def run_worker(self, *work: Any, **options: Any) -> Any:
        """Run a search for commands. One that finds the palette closed fails, and must not end the program."""
        return super().run_worker(*work, **{**options, "exit_on_error": False})

    def _on_mount(self, event: Mount) -> None:
        """Leave the screen behind unknown when another mode came in front meanwhile: Textual looks for it there."""
        if self not in self.app.screen_stack:
            event.prevent_default()

    def on_screen_resume(self) -> None:
        if self._calling_screen is None:
            self.dismiss()

    def _action_command_list(self, action: str) -> None:
        """Obey a key of the list. Textual cannot move by a page before the list is drawn."""
        if not action.startswith("page") or self.query_one(CommandList).scrollable_content_region:
            super()._action_command_list(action)


def object_search() -> type[Provider]:
    """Return what finds objects for the palette; imported when that opens for the first time."""
    from ko_tui.screens.inventory.palette_search import ObjectSearch

    return ObjectSearch


class KoTuiApp(App[int], inherit_bindings=False):
    """The app: what all screens share. Commands are on the screens."""

    TITLE = "ko-tui"
    CSS_PATH = Path(__file__).with_name("styles.tcss")
    MODES: ClassVar[dict[str, str | Callable[[], Screen[Any]]]] = {**MODES}
    COMMANDS = App.COMMANDS | {object_search}
    start_at = ""  # the earlier time that is shown first
    COMMAND_PALETTE_BINDING = "ctrl+p"
    BINDINGS = [Binding("ctrl+c", "screen.stop", "Stop what is running", show=False, priority=True)]

    def __init__(
        self,
        open_session: Callable[[], Session],
        *,
        settings: Settings | None = None,
        dashboard: bool = False,
        reopen: Callable[[str], Callable[[], Session]] | None = None,
        timing: Timing | None = None,
    ) -> None:
        self.settings = settings or Settings()
        self.timing = timing or Timing()
        set_language(pick_language(self.settings.lang, "", {}))
        self.dashboard = dashboard
        # Textual takes the first mode from the class.
        type(self).DEFAULT_MODE = "status" if dashboard else self.settings.start
        # Said before the theme is chosen: Textual decides here what it takes colours away with.
        super().__init__(KeyboardDriver, ansi_color=True if os.environ.get("NO_COLOR") else None)
        self.key_order = KeyOrder(self, super().on_event, self.timing.reaction)
        self.session_holder = SessionHolder(open_session, self._agree)
        self.reopen = reopen
        self.completion_names: dict[str, list[str]] = {}  # names for completion: endpoint, node, datapath
        self.requested_names: set[str] = set()  # those that are known or on their way
        self.guided_to = ""  # the destination after which the demo's guide told the next step
        self.command_history = History("commands", most=self.settings.history_lines)
        self.trace_history = History("traces", most=self.settings.history_lines)
        self.save_folder = Path.home()  # then where something was saved last
        self.animation_level = "none"
        self.glyphs = use_glyphs(self.settings.glyphs)
        for theme in THEMES:
            self.register_theme(theme)
        self._chosen_theme = History("theme", most=1)
        wanted = self.settings.theme
        last = self._chosen_theme.entries()[-1:]
        if last and last[0].get("instead_of") == wanted:  # else the configuration has named another since
            wanted = last[0]["line"]
        self._start_with_theme(resolve_theme(wanted))

    def get_css_variables(self) -> dict[str, str]:
        variables = super().get_css_variables()
        variables.setdefault("ko-code", variables.get("foreground", "ansi_default"))
        variables.setdefault("ko-bar", variables.get("panel", "ansi_default"))
        variables["text-muted"] = muted(variables)
        variables.setdefault("ko-border", variables["text-muted"])
        variables.setdefault("ko-change", variables["secondary"])
        if self.theme == ANSI:  # its blue is hardly seen on black
            variables["primary"] = "ansi_bright_blue"
            variables["accent"] = "ansi_magenta"  # its own is green, which means good news here
        elif self.console.color_system == "256" and not self.theme.startswith("ansi"):
            # These colours have only navy for a dark grey with some blue in it.
            variables |= {name: Color.parse(variables[name]).monochrome.hex for name in ("panel", "ko-bar")}
        return variables

    def _build_driver(self, headless: bool, *options: Any, **more: Any) -> Driver:
        """Handle signals from here on: what the driver does to the terminal next must be undone."""
        if not headless:
            watch(self)
        return super()._build_driver(headless, *options, **more)

    def on_mount(self) -> None:
        self.theme_changed_signal.subscribe(self, self._keep_theme)
        if self.settings.keys:
            from ko_tui.widgets.commands import textual_keymap

            self.set_keymap(textual_keymap(self.settings.keys))
            self.set_timer(1.0, self._tell_key_troubles)
            self.call_after_refresh(self.screen.bindings_updated_signal.publish, self.screen)

    def _keep_theme(self, theme: Theme) -> None:
        self._chosen_theme.add(theme.name, instead_of=self.settings.theme)

    def _start_with_theme(self, name: str) -> None:
        """Set the theme of the first paint without its watchers, which would compute every style three times."""
        if name not in self.available_themes:
            return
        self.set_reactive(App.theme, name)
        dark = self.current_theme.dark
        classes = {f"-theme-{name}": True, "-dark-mode": dark, "-light-mode": not dark}
        self.update_classes(classes, update=False)
        self._refresh_truecolor_filter(self.ansi_theme)
        self.stylesheet.set_variables(self.get_css_variables())

    def on_ready(self) -> None:
        """Exclude what was loaded for the first paint from garbage collection, and show notices."""
        if not gc.isenabled():
            gc.freeze()
            gc.enable()
        from ko_tui.screens.demo_guide import tell

        tell(self)
        if self.start_at:
            self.screen.take_at(self.start_at)  # type: ignore[attr-defined]

    def _agree(self, size: int, pod: str) -> bool:
        """Return whether a large log may be read, once that is answered; called in a thread."""
        from ko_tui.screens.dialogs import Choice

        answers: SimpleQueue[bool | None] = SimpleQueue()
        text = tr("The log on {pod} has {size:.0f} MB. Read it?", pod=pod, size=size / 1e6)
        self.call_later(lambda: self.push_screen(Choice(text, N_("Enter: read. Esc: cancel.")), answers.put))
        while self.is_running:
            with suppress(Empty):
                return bool(answers.get(timeout=0.2))
        return False

    def choose_theme(self, name: str) -> bool:
        """Set a theme; return False when there is none of that name."""
        name = resolve_theme(name) if name in ("ansi", "auto") else name
        if name not in self.available_themes:
            return False
        self.theme = name
        return True

    def copy(self, text: str) -> str:
        """Copy a text through the terminal and to a file; return what was done, in words."""
        from ko_tui.terminal.clipboard import copy

        sequence, words = copy(text, self.settings.clipboard)
        if sequence and self._driver is not None:
            self._driver.write(sequence)
        return words

    def toggle_mouse(self) -> bool:
        """Give the mouse to the terminal, or take it back; return whether ko-tui has it now."""
        self.settings.mouse = not self.settings.mouse
        if self._driver is not None:
            self._driver._mouse = True  # else one that began with --no-mouse would not take it
            name = "_enable_mouse_support" if self.settings.mouse else "_disable_mouse_support"
            getattr(self._driver, name, lambda: None)()
        return self.settings.mouse

    def action_redraw(self) -> None:
        """Send every cell again: another program may have written to the terminal."""
        if isinstance(self._driver, KeyboardDriver):
            self._driver.shown.forget()
        _repaint(self)

    def change_context(self, name: str) -> None:
        """Open another cluster."""
        if self.reopen is None:
            return
        self.session_holder.close()
        self.session_holder = SessionHolder(self.reopen(name), self._agree)
        self._begin_anew()

    def change_time(self, earlier: Session | None) -> None:
        """Show the cluster as it was, in a session on that state; None: as it is now."""
        self.session_holder.turn_to(earlier)
        self._begin_anew()

    def _begin_anew(self) -> None:
        """Recreate all screens."""
        self.completion_names.clear()
        self.requested_names.clear()
        self.run_worker(self.key_order.holding(self._new_screens()), exit_on_error=False)

    async def _new_screens(self) -> None:
        here = self.current_mode
        other = next(name for name in MODES if name != here)
        for name in (*(n for n in MODES if n != here), here):
            if name == here:  # the mode that is open cannot be taken away
                await self.switch_mode(other)
            await self.remove_mode(name)
            self.add_mode(name, MODES[name])
        await self.switch_mode(here)

    def _tell_key_troubles(self) -> None:
        """Warn of wrong ``[keys]``, after the first paint: this imports every screen."""
        from ko_tui.widgets.commands import keymap_problems

        for words in keymap_problems(self.settings.keys, every_command())[:MOST_TROUBLES]:
            self.notify(tr(words), severity="warning", markup=False, timeout=15)

    async def on_event(self, event: Event) -> None:
        if isinstance(event, (Key, Paste)) and not event.is_forwarded:
            await self.key_order.take(event)
        else:
            await super().on_event(event)

    def on_key(self, event: Key) -> None:
        """Hand keys that no widget took to the screen, in the order in which they were pressed."""
        stray = getattr(self.screen, "stray_key", None)
        with widgets_may_be_gone(self.screen):
            if stray is not None and stray(event):
                event.stop()
                event.prevent_default()

    async def run_action(
        self,
        action: str | ActionParseResult,
        default_namespace: DOMNode | None = None,
        namespaces: Mapping[str, DOMNode] | None = None,
    ) -> bool:
        """Run an action once its screen has its widgets. While the screen closes they may be gone: it is dropped."""
        try:
            screen = (default_namespace or self).screen
            if not screen.is_mounted:
                again = partial(self.run_action, action, default_namespace, namespaces)
                # The screen reads its messages when all is mounted; the action itself belongs to the app's own loop.
                return screen.call_later(self.call_later, again)
        except NO_WIDGET:
            return False
        with widgets_may_be_gone(screen):
            return await super().run_action(action, default_namespace, namespaces)
        return True

    def get_system_commands(self, screen: Screen[Any]) -> Any:
        """Yield every command of this screen, for the palette."""
        return palette_rows(screen)

    def action_command_palette(self) -> None:
        """Open Textual's palette, translated."""
        if not isinstance(self.screen, Palette):
            self.push_screen(Palette(placeholder=tr("Search for commands, objects and addresses…")))

    def panic(self, *renderables: Any) -> None:
        """End the program after an unexpected error; :func:`run` raises it again.

        Textual would print it with the values of all variables, tokens included.
        """
        if self.is_headless:
            super().panic(*renderables)
        else:
            self._close_messages_no_wait()

    def _fatal_error(self) -> None:
        if self.is_headless:
            super()._fatal_error()
        else:
            self.panic()

    async def on_unmount(self) -> None:
        if self.session_holder.running:
            await asyncio.to_thread(end_questions, self.session_holder)
        self.session_holder.close()


def first_place(start: str, snapshot: str) -> str:
    """Return the first mode: ``start``, unless ``snapshot`` is a database file, which has no pods.

    A southbound file opens at its pipelines, a northbound one at its rows."""
    if not snapshot or start not in ("pods", "status"):
        return start
    try:
        with Path(snapshot).open("rb") as stream:
            head = stream.read(1 << 16)
    except OSError:
        return start
    if not head.startswith(b"OVSDB "):
        return start
    return "pipeline" if b"OVN_Southbound" in head else "console"


def run(options: argparse.Namespace) -> int:
    """Run the app as the command line asks; return the exit status."""
    # Where a shell has exported them the terminal's own size, and every change of it, would go unseen.
    for name in (N_("COLUMNS"), "LINES"):
        os.environ.pop(name, None)
    named = Path(options.config) if options.config else None
    settings = load(named)
    if options.theme:
        settings.theme = options.theme
    if settings.lang != "auto" and not options.lang:
        options.lang = settings.lang
    settings.lang = options.lang = pick_language(options.lang, "", os.environ)
    if options.no_mouse:
        settings.mouse = False
    settings.start = first_place(settings.start, options.snapshot)

    def opened(context: str = "") -> Session:
        # In a thread, after the first paint: this imports the cluster's side.
        from msgspec.structs import replace

        from ko_tui.backend.cluster.options import session_options
        from ko_tui.backend.session import in_context, open_session

        wanted = replace(session_options(options), stays=True)
        return open_session(in_context(wanted, context) if context else wanted)

    app = KoTuiApp(
        opened, settings=settings, dashboard=options.dashboard, reopen=lambda context: lambda: opened(context)
    )
    app.start_at = options.at
    status = app.run(mouse=settings.mouse) or 0
    # it ends already; asyncio leaves the handler that prints a traceback
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    if app._exception is not None:
        raise app._exception
    return status


# -- How the program ends when nobody pressed q: a closed terminal, a lost SSH connection, a signal --


LOOK = 1.0  # seconds between looks at the terminal
PATIENCE = 4.0  # seconds for what runs in the cluster to end
ALONE = 120.0  # the same once the terminal is gone
GONE = select.POLLHUP | select.POLLERR | select.POLLNVAL


def watch(app: KoTuiApp) -> None:
    """End the program, and what it runs in the cluster, when the terminal is lost or a signal arrives."""
    loop = asyncio.get_running_loop()
    end = partial(app.call_later, app.exit)  # after the first paint: Textual fails when it ends before
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, end, 128 + number)
    app.app_resume_signal.subscribe(app, _repaint)
    terminal = select.poll()
    terminal.register(0, 0)

    def hung_up() -> None:
        """Restore the terminal if it is still there: the signal may have been sent by hand."""
        if _lost(terminal):
            _leave(app)
        else:
            end(128 + signal.SIGHUP)

    loop.add_signal_handler(signal.SIGHUP, hung_up)
    # Whoever holds the terminal may die without a word to us (make waits for its children): nobody sends SIGHUP then.
    app.set_interval(LOOK, lambda: _leave(app) if _lost(terminal) else None)


def _repaint(app: App[int]) -> None:
    """Repaint everything."""
    for screen in app.screen_stack:
        screen.refresh(layout=True)
        for widget in screen.walk_children():
            widget.refresh()


def _lost(terminal: select.poll) -> bool:
    return any(happened & GONE for _, happened in terminal.poll(0))


def _leave(app: KoTuiApp) -> None:
    """Exit without restoring the terminal: it is gone, and writing to it may block forever."""

    def work() -> None:
        end_questions(app.session_holder, ALONE)
        os._exit(128 + signal.SIGHUP)

    if all(thread.name != "ending" for thread in threading.enumerate()):  # it is called again and again
        threading.Thread(target=work, name="ending").start()


def end_questions(holder: SessionHolder, seconds: float = PATIENCE) -> bool:
    """Cancel all background tasks, so that nothing stays behind in the cluster.

    Returns whether all ended within ``seconds``.
    """
    asked = list(holder.running)
    for question in asked:
        if question.cancel is not None:
            threading.Thread(target=question.cancel.cancel, daemon=True).start()
    until = time.monotonic() + seconds
    return all(question.done.wait(max(0.0, until - time.monotonic())) for question in asked)


THEMES = [Theme(name, **each) for name, each in load_toml(Path(__file__).with_name("themes.toml")).items()]
MUTED = 0.62  # of the way from the background to the colour of text


def muted(variables: Mapping[str, str]) -> str:
    """Return the colour of secondary text, as ``#rrggbb``.

    Textual's own ("auto 60%") loses its transparency in lines and pieces of text, and then outshines the rest.
    """
    own = variables.get("text-muted", "")
    if not own.startswith("auto"):
        return own
    paper, ink = (Color.parse(variables[name]) for name in ("background", "foreground"))
    return own if paper.ansi is not None or ink.ansi is not None else paper.blend(ink, MUTED).hex
