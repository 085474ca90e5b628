"""Commands that work the same on every screen and affect the whole app: theme, context."""

from functools import partial

from ko_tui.config import THEME_ALIASES
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.menus import Menus
from ko_tui.screens.frame.navigator import Navigator
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.texts.i18n import abbreviate, tr
from ko_tui.util.suggestions import correction
from ko_tui.widgets.menu import Action, Menu
lazy from ko_tui.screens.frame.prompt.completion_names import read_names

MAX_NAMED = 5  # contexts in an error


class AppCommands:
    """Runs those commands for the screen on which they are given."""

    def __init__(self, screen: ContentScreen, navigator: Navigator, menus: Menus) -> None:
        self._screen = screen
        self._navigator = navigator
        self._menus = menus
        self._notices = screen.notices

    def action_command_line(self) -> None:
        open_command_prompt(self._screen)

    def action_pick_namespace(self) -> None:
        open_command_prompt(self._screen, "ns ")

    def take_pick_namespace(self, namespace: str) -> None:
        """Show a namespace in Pods; with ``all``, every namespace."""
        self._navigator.begin_visit("pods", f"-n {namespace}")

    def action_pick_theme(self) -> None:
        names = sorted(self._screen.app.available_themes, key=lambda name: (not name.startswith("ko-"), name))
        actions = [Action(name, partial(self.take_pick_theme, name)) for name in names]
        self._menus.open(lambda: Menu(tr("Choose a theme"), actions, is_list=True))

    def take_pick_theme(self, name: str) -> None:
        if name and self._screen.ko.choose_theme(name):
            self._notices.show(tr("Theme: {theme}.", theme=THEME_ALIASES.get(name, name)), "good")
        else:
            hint = correction(
                name, ["ansi", *self._screen.app.available_themes], tr("Type :theme to choose one.")
            )
            self._notices.warn(tr("Unknown theme: {theme}. {hint}", theme=name, hint=hint))

    def action_toggle_mouse(self) -> None:
        if self._screen.ko.toggle_mouse():
            self._notices.show(tr("Mouse support on."), "good")
        else:
            self._notices.show(tr("Mouse support off: select text with the terminal."), "good")

    def action_pick_context(self) -> None:
        if self._screen.ko.reopen is None:
            self._notices.warn(tr("Usage: :ctx NAME"))
        else:
            open_command_prompt(self._screen, "ctx ")

    def take_pick_context(self, name: str) -> None:
        """Open another cluster. The name is checked before the current session is closed."""
        ko = self._screen.ko
        if not name or ko.reopen is None:
            self.action_pick_context()
            return
        self._screen.run_task(
            "contexts",
            partial(read_names, "context"),
            partial(self._change_context, name),
            on_error=lambda _error: ko.change_context(name),  # opening it reports the unreadable kubeconfig
        )

    def _change_context(self, name: str, contexts: list[str]) -> None:
        self._screen.ko.completion_names["context"] = contexts
        if name in contexts:
            self._screen.ko.change_context(name)
        else:
            hint = correction(name, contexts, tr("Contexts: {names}", names=abbreviate(contexts, MAX_NAMED)))
            self._notices.warn(tr("Unknown context: {context}. {hint}", context=name, hint=hint))
