"""The commands of a screen as its help, and as rows of the command palette."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import zip_longest
from typing import Any, NamedTuple

from rich.cells import cell_len
from textual.app import SystemCommand
from textual.screen import Screen

from ko_tui.render.folding import FRAME, packed, wrapped
from ko_tui.render.lines import BLANK, Line, padded, sized_line
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.text import TextScreen
from ko_tui.screens.registry import commands_here
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import EVERYWHERE, Command
from ko_tui.widgets.line_view import MOVES

_OTHER_ROWS = 6  # of the terminal: the bars, and the border of the panel
_LABEL_WIDTH = 10
_COMMANDS = "why,whois,changes,drops,ns,svc,subnets,netpol,nb status,save,raw,shell,ctx"
_GENERAL = {  # by the id of a command
    "list.down": N_("down"),
    "list.up": N_("up"),
    "list.top": N_("first"),
    "list.bottom": N_("last"),
    "app.back": N_("back"),
    "app.refresh": N_("refresh"),
    "app.copy": N_("copy"),
    "app.quit": N_("quit"),
}


class HelpRow(NamedTuple):
    """Keys or a word after ``:``, and what they do: in a sentence, and ``brief``."""

    keys: str
    summary: str
    brief: str


class HelpScreen(TextScreen):
    """The keys, words and signs of another screen, and then those of all screens."""

    heading = N_("Keys")

    def __init__(self, subject: BaseScreen) -> None:
        super().__init__(subject.mode, N_("help"), lines=[])
        self.rows = list(_own_keys(subject))
        self.words = list(_own_words(subject))
        self._signs = [_pair(sign, tr(text)) for sign, text in subject.legend.items()]
        self._general = list(_general_keys(subject))

    def load(self, *, fresh: bool = False) -> None:
        self.update_title()

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("esc", tr("back")),)

    def on_resize(self) -> None:
        layouts = list(self._layouts(self.size.width - FRAME))
        fitting = (lines for lines in layouts if len(lines) <= self.size.height - _OTHER_ROWS)
        self.view.show_lines(next(fitting, min(layouts, key=len)))

    def _layouts(self, width: int) -> Iterator[list[Line]]:
        """Yield the help in ever fewer rows."""
        words = _section(tr("Words"), [_pair(word.keys, "") for word in self.words], width)
        rest = _section(tr("Signs"), self._signs, width) + _section(tr("Anywhere"), self._general, width)
        for count in (1, 2):
            yield [*_columns([*self.rows, *self.words], count, width), BLANK, *rest]
        brief = [row._replace(summary=row.brief) for row in self.rows]
        for rows, count in ((self.rows, 2), (brief, 2), (brief, 3)):
            yield [*_columns(rows, count, width), BLANK, *words, *rest]


def _pair(keys: str, text: str) -> Line:
    return [(keys, "accent"), (f" {text}".rstrip(), "")]


def _section(label: str, parts: Sequence[Line], width: int) -> list[Line]:
    rows = packed(parts, width - _LABEL_WIDTH)
    return [[(padded("" if index else label, _LABEL_WIDTH), "head"), *row] for index, row in enumerate(rows)]


def _columns(rows: Sequence[HelpRow], count: int, width: int) -> list[Line]:
    """Return rows in ``count`` columns, which are read downwards."""
    size = max(1, -(-len(rows) // count))
    columns = (_column(rows[start : start + size], width // count) for start in range(0, len(rows), size))
    return [
        [piece for cell in cells for piece in sized_line(cell, width // count)]
        for cells in zip_longest(*columns, fillvalue=BLANK)
    ]


def _column(rows: Sequence[HelpRow], width: int) -> list[Line]:
    indent = max(cell_len(row.keys) for row in rows) + 2
    return [
        [(padded("" if index else row.keys, indent), "accent"), (text, "")]
        for row in rows
        for index, text in enumerate(wrapped(row.summary, max(8, width - indent - 1)))
    ]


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


def _own_keys(screen: BaseScreen) -> Iterator[HelpRow]:
    """Yield the keys that the focused widget handles, and then the other keys of the screen."""
    rows: dict[str, HelpRow] = {}
    for _, command in commands_here(screen):
        if command.shortcut and command not in (*MOVES, *EVERYWHERE) and (keys := _keys(screen, command)):
            brief = tr(command.label).lstrip("/:") or tr(command.shortcut.meaning)
            rows.setdefault(keys[0], HelpRow(keys[0], tr(command.summary), brief[:1].upper() + brief[1:]))
    for keys_text, word in screen.hints():
        if {*rows, "esc", "y"}.isdisjoint(keys_text.split()):
            text = tr(word)[:1].upper() + tr(word)[1:]
            yield HelpRow(keys_text, text, text)
    yield from rows.values()


def _own_words(screen: BaseScreen) -> Iterator[HelpRow]:
    """Yield the commands of a screen that have no key. A dashboard has no prompt for them."""
    for _, command in commands_here(screen):
        is_offered = screen.check_action(command.does, ()) and not screen.ko.dashboard
        if command.colon and is_offered and not (command.shortcut or command in EVERYWHERE):
            yield HelpRow(f":{command.colon[0]}", tr(command.summary), "")


def _general_keys(screen: BaseScreen) -> Iterator[Line]:
    for _, command in commands_here(screen):
        if command.id in _GENERAL and (keys := _keys(screen, command)):
            yield _pair(keys[-1], tr(_GENERAL[command.id]))
    yield _pair("ctrl+p", tr("search all actions"))
    if not screen.ko.dashboard:
        yield from (_pair(f":{command}", "") for command in _COMMANDS.split(","))
