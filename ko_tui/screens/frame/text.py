"""Screens that show a fixed text, such as raw output or shell commands."""

from collections.abc import Iterable, Sequence
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.render.folding import FRAME
from ko_tui.render.highlight import colour_for
from ko_tui.render.lines import Line, text_lines
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Action, Menu, command_actions
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView
lazy from ko_tui.screens.frame.named_objects import open_line_menu

FIND = Command("text.filter", Shortcut.FILTER, N_("Find a text"), N_("/find"), action="filter")
MAX_FACT_CHARACTERS = 10_000
_HEADINGS = {"raw": N_("Raw output")}  # by crumb


class TextScreen(BaseScreen):
    """A text of any length: ``lines``, or else ``text`` in a language of ``render.highlight``."""

    transient = True
    heading = ""  # the title of the panel, if it is not the crumb
    commands: ClassVar[tuple[Command[Self], ...]] = (FIND,)

    def __init__(
        self,
        mode: str,
        title: str,
        text: str = "",
        language: str = "plain",
        *,
        lines: Sequence[Line] | None = None,
    ) -> None:
        super().__init__()
        self.mode = mode
        self.crumb = title
        self.text = text
        self.language = language
        self.lines = lines
        self.is_prose = bool(lines)

    def activate_line(self) -> None:
        open_line_menu(self, is_prose=self.is_prose)

    def row_menu(self) -> Menu | None:
        """Return the line with the commands of the screen. Enter adds the objects that the line names."""
        line = self.copy_text()
        actions = [
            *command_actions(*(command.id for command in self.commands)),
            Action(tr("Copy this line"), command="app.copy"),
            Action(tr("Save the whole text to a file"), command="app.save"),
        ]
        return Menu(
            tr("This line"), actions, lambda _: text_lines(line.strip()[:MAX_FACT_CHARACTERS]), (line,)
        )

    def body(self) -> Iterable[Widget]:
        view = TextView(id="text")
        if self.lines is not None:
            view.unfolded = self.lines
        else:
            view.texts = self.text.rstrip("\n").split("\n")
            if self.language != "plain":
                view.colour = colour_for(self.language)  # type: ignore[arg-type]
        yield ListPanel(view, title=self.heading or _HEADINGS.get(self.crumb, self.crumb))

    def hints(self) -> Sequence[tuple[str, str]]:
        """Add the keys for reading long lines, if any line is cut off."""
        return *super().hints(), *scroll_hints(self), ("esc", tr("back"))

    def load(self, *, fresh: bool = False) -> None:
        if self.topic:
            super().load(fresh=fresh)
        else:
            for view in self.query(TextView):  # none if the screen is not composed yet
                self.count_text = line_count_text(view.line_count())
        self.update_title()

    def action_refresh(self) -> None:
        if self.topic:
            self.loader.action_refresh()
        else:
            self.notices.explain_key(
                tr("This text does not change. Press Esc, then r to refresh its screen.")
            )


class CommandsScreen(TextScreen):
    """Shell commands, which are folded on the screen and copied whole."""

    heading = N_("Shell commands")

    def __init__(self, mode: str, commands: Sequence[str]) -> None:
        lines: list[Line] = [[(line, "dim" if line.startswith("#") else "")] for line in commands]
        super().__init__(mode, N_("commands"), lines=lines)
        self.is_prose = False
        self._command_count = len(commands)

    def load(self, *, fresh: bool = False) -> None:
        self.count_text = line_count_text(self._command_count)
        self.update_title()

    def hints(self) -> Sequence[tuple[str, str]]:
        return ("y", tr("copy the command")), *super().hints()


def scroll_hints(screen: BaseScreen) -> list[tuple[str, str]]:
    """Return the keys that scroll sideways, if a line of the screen's text is cut off."""
    is_cut = any(view.has_wider_line(screen.app.size.width - FRAME) for view in screen.query(TextView))
    return [("← →", tr("scroll"))] if is_cut else []


def line_count_text(count: int) -> str:
    """Return a text such as "12 lines"."""
    return plural(count, "{count:,} line", "{count:,} lines")
