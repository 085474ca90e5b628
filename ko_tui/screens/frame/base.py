"""The base class of every full screen: its frame, its parts, and the events that it passes to them."""

from collections.abc import Iterable, Mapping, Sequence
from inspect import iscoroutine
from typing import Any, ClassVar, Self

from textual import events, on
from textual.app import ComposeResult
from textual.reactive import Reactive
from textual.widget import Widget

from ko_tui.errors import KoError
from ko_tui.render.glyphs import glyphs
from ko_tui.screens.frame.app_commands import AppCommands
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.error_banner import ErrorBanner
from ko_tui.screens.frame.exporter import Exporter
from ko_tui.screens.frame.inspector import Inspector
from ko_tui.screens.frame.list_search import FILTER_SIGN, ListSearch
from ko_tui.screens.frame.loader import Loader
from ko_tui.screens.frame.menus import Menus
from ko_tui.screens.frame.navigator import Navigator
from ko_tui.screens.frame.prompt.command_prompt import COMMAND_SIGN, parse_command
from ko_tui.screens.frame.title_line import TitleLine
from ko_tui.screens.registry import commands_here, commands_of
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now
from ko_tui.widgets.bars import Banner, CrumbBar, KeyBar, ModeBar
from ko_tui.widgets.commands import EVERYWHERE, Command, bindings
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.menu import MenuView
from ko_tui.widgets.panel import Group
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane
from ko_tui.widgets.textual_compat import release_removed_widgets
lazy from ko_tui.screens.frame.prompt.command_line import run_typed

# These keys work without content, so they do not wait for the first load.
FREE_KEYS = frozenset("1234q") | {"colon", "slash", "question_mark", "escape", "ctrl+p"}
# A dashboard may hang on a wall, where anyone can press keys.
DISABLED_ON_DASHBOARD = frozenset(
    {"go", "command_line", "save", "record", "copy", "explain", "pick_namespace", "pick_context"}
)


class BaseScreen(ContentScreen):
    """A full screen. A subclass implements :meth:`body` and the methods of ContentScreen that it needs.

    A command ``X`` in ``commands`` runs its function or ``action_X()``, or ``take_X(args)`` if it has arguments.
    """

    commands: ClassVar[tuple[Command[Self], ...]] = ()
    BINDINGS = bindings(EVERYWHERE)
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (110, "-wide")]
    focused: Reactive[Widget | None] = Reactive(None, repaint=False)

    def __init_subclass__(cls, **options: Any) -> None:
        if "commands" in vars(cls) and "BINDINGS" not in vars(cls):
            cls.BINDINGS = bindings(cls.commands)
        super().__init_subclass__(**options)

    def __init__(self) -> None:
        super().__init__()
        self.title_line = TitleLine(self)
        self.error_banner = ErrorBanner(self)
        self.loader = Loader(self, self.error_banner)
        self.navigator = Navigator(self)
        self.list_search = ListSearch(self)
        self.inspector = Inspector(self)
        self.menus = Menus(self)
        self.add_commands(self.loader, self.navigator, self.list_search, self.inspector, self.menus)
        self.add_commands(AppCommands(self, self.navigator, self.menus), Exporter(self))
        self._row_keys: object = None  # the hints and shortcuts of the row that the key bar is for

    def add_commands(self, *parts: object) -> None:
        """Adopt the ``action_*`` and ``take_*`` methods of ``parts``, except those that the screen has itself."""
        for part in parts:
            for name in vars(type(part)):
                if name.startswith(("action_", "take_")) and not hasattr(self, name):
                    setattr(self, name, getattr(part, name))

    def body(self) -> Iterable[Widget]:
        """Yield the widgets between the bars."""
        return ()

    def set_up(self) -> None:
        """Prepare the widgets once they are mounted. Override this instead of ``on_mount``."""

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return (key, effect) for the keys that the focused widget handles. They come first in the key bar."""
        if isinstance(self.focused, SidePane):
            return (("↑ ↓", tr("scroll")), ("tab", tr("back to the list")))
        return (("enter", tr("open")),)

    def labelled_shortcuts(self) -> list[tuple[Shortcut, str, str]]:
        """Return the shortcuts for the key bar, each with its key and its label: those of the row and of the screen."""
        of_row = self._shortcuts_of_row()
        self._row_keys = self.hints(), of_row
        labels = {shortcut: (self.ko.keys.keys[shortcut][0], shortcut.label) for shortcut in of_row}
        bound = {each.binding.id: each.binding for each in reversed(self.active_bindings.values())}
        for _, command in commands_here(self):
            shortcut = command.shortcut
            binding = bound.get(shortcut.id) if shortcut else None
            if shortcut and binding and (shortcut in labels or not command.of_row) and self.offers(command):
                labels[shortcut] = binding.key, binding.description
        return [
            (shortcut, *labels[shortcut]) for shortcut in Shortcut if shortcut.label and shortcut in labels
        ]

    def _shortcuts_of_row(self) -> set[Shortcut]:
        menu = self.row_card() if isinstance(self.focused, LineView) else None
        return {
            action.shortcut for action in self.menus.offered(menu.actions if menu else ()) if action.shortcut
        }

    def row_changed(self) -> None:
        """Bring the open menu and the key bar up to date with the selected row."""
        self.menus.update()
        if not self.typing_hints() and (self.hints(), self._shortcuts_of_row()) != self._row_keys:
            self.query_one(KeyBar).lay_out()

    def first_keys(self) -> Mapping[str, str]:
        """Return the first key of each shortcut, by its id."""
        return self.ko.keys.first

    def typing_hints(self) -> Sequence[tuple[str, str]]:
        """Return the keys that replace all others in the key bar while the prompt or a menu is open."""
        return self.prompt.hints() or self.menus.hints()

    def activate_line(self) -> None:
        """Handle Enter on the current line. A line that only contains others may go to those instead."""
        self.menus.open_row()

    def prompt_submitted(self, sign: str, text: str) -> None:
        """Handle the text of a prompt that the screen opened with its own ``sign``."""

    def load(self, *, fresh: bool = False) -> None:
        self.loader.fetch(fresh=fresh)

    def mark_loaded(self, count_text: str, taken_at: float | None = None) -> None:
        """Show the count and time (by default now) of a new result in the title, and clear the error."""
        self.count_text = count_text
        self.taken_at = now() if taken_at is None else taken_at
        self.error_banner.clear()
        self.update_title()

    def update_title(self) -> None:
        if self.is_attached and self.is_current and self.children:
            self.title_line.draw(paused=self.loader.paused)
            self.error_banner.draw()
            self.call_later(self.row_changed)  # after the result that has caused this
            for bar in self.query_children(ModeBar):
                bar.mark_status(self.ko.status_mark)

    def tasks_changed(self) -> None:
        self.release_keys()
        if self.is_attached:
            self.update_title()

    def filter_changed(self, text: str) -> None:
        self.list_search.apply(text)

    def run_line(self, line: str) -> None:
        """Run a line as if it was typed after ``:``."""
        # The first paint must not wait for the backend.
        typed = parse_command(self, line)
        if typed is None:
            return
        try:
            run_typed(self, typed)
        except KoError as error:
            self.notices.show_error(error)

    async def action_run_command(self, name: str) -> None:
        """Call the function of the command with this id."""
        for command in commands_of(self):
            if command.id == name and command.run and iscoroutine(result := command.run(self)):
                await result

    async def action_back(self) -> None:
        await self.navigator.back()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not (self.ko.dashboard and action in DISABLED_ON_DASHBOARD)

    def compose(self) -> ComposeResult:
        self.ko.key_order.hold(self, FREE_KEYS)
        if not self.ko.dashboard:
            yield ModeBar(self.mode)
        yield CrumbBar()
        yield Banner()
        with Group(id="body"):
            yield from self.body()
            yield self.menus.view
        prompt = PromptLine()
        yield prompt.candidates
        yield prompt
        yield KeyBar()

    def on_mount(self) -> None:
        self.set_class(glyphs().line == "-", "-ascii")
        self.title_line.start()
        self.screen_layout_refresh_signal.subscribe(self, self._redraw_dialog)
        if self.AUTO_FOCUS != "":
            self.focus_list()  # not after the first load: by then the user may be typing
        self.loader.start()
        self.set_up()

    def _redraw_dialog(self, _screen: object) -> None:
        """Redraw a dialog that opened before this screen was laid out, because this screen shows through it."""
        if self.is_attached and self.app.screen_stack and self.app.screen is not self:
            self.app.screen.refresh()

    def watch_focused(self, old: Widget | None, new: Widget | None) -> None:
        """Mark the containers of the focus with ``-focused``. For ``:focus-within``, Textual styles all in them."""
        entered = set(new.ancestors if new else ())
        for node in entered.symmetric_difference(old.ancestors if old else ()):
            node.set_class(node in entered, "-focused", update=False)
            # With ``animate``, a widget whose styles stay the same is not repainted.
            self.app.stylesheet.update_nodes([node, *node.query_children(".frame")], animate=True)

    @on(events.ScreenResume)
    def _keep_styles(self, event: events.ScreenResume) -> None:
        event.refresh_styles = False  # a change of the theme reaches hidden screens too

    def on_screen_resume(self) -> None:
        self.update_title()
        self.call_after_refresh(self.refresh_bindings)
        if self.typing:  # the prompt was opened below a dialog
            self.set_focus(self.prompt.field)
        else:
            self.deliver_held_results()
        self.loader.resume()

    def on_screen_suspend(self) -> None:
        self.ko.key_order.release(self)
        self.menus.close()
        for prompt in self.query(PromptLine):
            prompt.clear_feedback()
        for view in self.query(LineView):
            view.refresh()  # frees its rendered lines

    def on_unmount(self) -> None:
        self.ko.key_order.release(self)
        for topic in list(self.tasks):
            self.cancel_task(topic)
        release_removed_widgets()

    def on_paste(self, event: events.Paste) -> None:
        """Explain pasted text of several lines, even if it was pasted into a field."""
        if len(event.text.strip().splitlines()) > 1:
            event.stop()
            self.prompt.close(submitted=False)
            self.inspector.explain(event.text)

    def on_line_view_moved(self, event: LineView.Moved) -> None:
        event.stop()
        if event.view.has_focus:  # output that arrives in another view moves its cursor too
            self.prompt.clear_feedback(event.time)
        if event.view is self.list_view():
            self.show_details()
            self.row_changed()

    def on_line_view_chosen(self, event: LineView.Chosen) -> None:
        event.stop()
        if event.view is self.menus.view:
            self.app.call_later(self.menus.run_selected)
        else:
            self.activate_line()

    def on_line_view_menu_requested(self, event: LineView.MenuRequested) -> None:
        event.stop()
        self.menus.open_row()

    @on(events.MouseDown)
    def _close_menus(self, event: events.MouseDown) -> None:
        if not isinstance(event.widget, (MenuView, KeyBar)):
            self.menus.close()

    @on(events.Resize)
    def _fit_menu(self) -> None:
        self.call_after_refresh(self.menus.update)

    @on(PromptLine.Changed)
    def _filter_while_typing(self, event: PromptLine.Changed) -> None:
        event.stop()
        if event.sign == FILTER_SIGN:
            self.is_own_filter = True
            self.filter_changed(event.text)

    @on(PromptLine.Submitted)
    def _submit_prompt(self, event: PromptLine.Submitted) -> None:
        event.stop()
        self.focus_list()
        self.deliver_held_results()
        if event.sign == FILTER_SIGN:
            self.filter_changed(event.text)
        elif event.sign == COMMAND_SIGN:
            self.run_line(event.text)
        else:
            self.prompt_submitted(event.sign, event.text)

    @on(PromptLine.Closed)
    def _cancel_prompt(self, event: PromptLine.Closed) -> None:
        event.stop()
        if event.sign == FILTER_SIGN:
            self.filter_changed("")
        if not self.typing:  # it may have been opened again
            self.focus_list()
        self.deliver_held_results()
