"""The commands of a screen as its help, and as rows of the command palette."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace  # noqa: TID251  # Binding is a dataclass
from functools import partial
from typing import Any, NamedTuple

from rich.cells import cell_len
from rich.markup import escape
from textual.app import SystemCommand
from textual.binding import ActiveBinding, Binding
from textual.containers import ItemGrid
from textual.screen import Screen
from textual.widget import Widget
from textual.widgets import KeyPanel, Static

from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import padded
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.registry import commands_here
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import EVERYWHERE, Command
from ko_tui.widgets.content import content
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.side_pane import SidePane

_MARGINS = 16  # cells of the border, the scroll bar and the keys
_COMMANDS = ":why POD  :whois IP  :changes  :subnets  :vpcs  :svc  :netpol"


class HelpRow(NamedTuple):
    """Keys with their ``word`` in the footer, and what they do."""

    keys: str
    word: str = ""
    summary: str = ""


class HelpScreen(BaseScreen):
    """The keys and signs of another screen."""

    transient = True
    crumb = N_("help")

    def __init__(self, subject: BaseScreen) -> None:
        super().__init__()
        self.mode = subject.mode
        self._signs = [
            content([[(f"{sign} ", "accent"), (tr(text), "")]]) for sign, text in subject.legend.items()
        ]
        self.rows = list(_help_rows(subject))

    def body(self) -> Iterable[Widget]:
        with SidePane(id="keys", title=tr("Keys and commands")):
            yield KeyPanel()
        if self._signs:
            width = max(sign.cell_length for sign in self._signs) + 2
            yield Panel(
                ItemGrid(*map(Static, self._signs), min_column_width=width), title=tr("Signs"), id="legend"
            )

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The rows of the help, which KeyPanel reads from here. It leaves out system bindings."""
        bindings = {
            key: active._replace(binding=replace(active.binding, system=True))
            for key, active in super().active_bindings.items()
        }
        width = max(cell_len(row.word) for row in self.rows) + 2
        for number, row in enumerate(self.rows):
            name = f"row_{number}"
            summary = ("\n" + " " * width).join(
                wrapped(row.summary, max(20, self.app.size.width - _MARGINS - width))
            )
            text = f"[bold]{escape(padded(row.word, width))}[/]{escape(summary)}"
            binding = Binding(name, name, text, show=False, key_display=adapt_glyphs(row.keys) or " ")
            bindings[name] = ActiveBinding(self, binding, enabled=True)
        return bindings

    def focus_list(self) -> None:
        self.set_focus(self.pane)

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("j k", tr("scroll")), ("esc", tr("back")))


def palette_rows(screen: Screen[Any]) -> Iterator[SystemCommand]:
    """Yield a row of the palette for each command, with its current key. Cursor movements are left out."""
    for node, command in commands_here(screen):
        if command not in MOVES and screen.check_action(command.does.partition("(")[0], ()):
            names = [*_keys(screen, command)[:1], *(f":{name}" for name in command.colon[:1])]
            run = partial(screen.app.run_action, command.does, default_namespace=node)
            yield SystemCommand(tr(command.summary), "  ".join(names), run)


def _keys(screen: Screen[Any], command: Command) -> list[str]:
    """Return the keys that run a command now."""
    bindings = (active.binding for active in screen.active_bindings.values() if active.binding.id)
    return [screen.app.get_key_display(binding) for binding in bindings if binding.action == command.does]


def _help_rows(screen: BaseScreen) -> Iterator[HelpRow]:
    """Yield the keys of the footer, then the screen's other keys, and those of all views."""
    hints = screen.hints()
    words = {key: tr(word) for keys, word in hints for key in keys.split()}
    own: list[HelpRow] = []
    general: list[HelpRow] = []
    for _, command in commands_here(screen):
        if keys := _keys(screen, command):
            row = HelpRow(
                " ".join(key for key in keys if len(key) == 1) or keys[0],
                tr(command.label).lstrip("/:"),
                tr(command.summary),
            )
            if command not in (*MOVES, *EVERYWHERE):
                own.append(
                    row._replace(word=next((words.pop(key) for key in keys if key in words), row.word))
                )
            elif words.keys().isdisjoint(keys):
                general.append(row)
    yield from (HelpRow(keys, tr(word)) for keys, word in hints if words.keys() & keys.split())
    yield from sorted(own, key=lambda row: not row.word)
    yield HelpRow("")
    yield HelpRow("", tr("All views"), "" if screen.ko.dashboard else _COMMANDS)
    yield HelpRow("ctrl+p", summary=tr("Search all other actions, objects and OVN terms"))
    yield from general
