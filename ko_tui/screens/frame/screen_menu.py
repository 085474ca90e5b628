"""The menu of a whole screen: its signs, and every action that works there."""

from collections.abc import Iterator, Sequence
from functools import partial

from ko_tui.command_list import QUERIES
from ko_tui.render.folding import packed
from ko_tui.render.lines import Line, padded
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.prompt.advice import needs_shell
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.registry import commands_here
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import EVERYWHERE, SCREEN_MODES
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.menu import Action, Menu, command_actions
from ko_tui.widgets.shortcuts import Shortcut

_LABEL_CELLS = 7
_MOVES = {
    N_("down"): (Shortcut.DOWN,),
    N_("up"): (Shortcut.UP,),
    N_("first"): (Shortcut.TOP,),
    N_("last"): (Shortcut.BOTTOM,),
    N_("next, previous match"): (Shortcut.NEXT_MATCH, Shortcut.PREVIOUS_MATCH),
}
_LOOKUPS = (":whois", ":why")
_LAST = ("app.theme", "app.mouse", "app.redraw", "app.suspend", "app.quit")
_NOT_LISTED = ("app.help", "app.back")


def screen_menu(screen: ContentScreen) -> Menu:
    """Return the actions of the screen, of all screens, and of the selected row that have a key; then the commands."""
    row = screen.row_card()
    of_row = [action for action in (row.actions if row else ()) if action.command or action.shortcut]
    own = {action.command for action in of_row}
    of_row += [action for action in screen.general_actions() if action.command not in own]
    listed = {*_NOT_LISTED, *(action.command for action in of_row), *screen.useless_commands()}
    others = [
        command.id
        for _, command in commands_here(screen)
        if not (command.of_row or command in MOVES or command.id in listed)
    ]
    actions = [
        *of_row,
        *command_actions(*(name for name in others if name not in _LAST)),
        *_query_actions(screen),
        *command_actions(*(name for name in _LAST if name in others)),
    ]
    return Menu(tr("All actions"), actions, partial(_help_lines, screen), is_list=True)


def places_menu(screen: ContentScreen) -> Menu:
    """Return the four tabs, the commands that look up a name, and then the other screens and commands."""
    tabs = [f"go.{place.mode}" for place in SCREEN_MODES if place.key]
    others = [f"go.{place.mode}" for place in SCREEN_MODES if not place.key]
    queries = list(_query_actions(screen))
    lookups = [action for action in queries if action.key in _LOOKUPS]
    actions = [
        *command_actions(*tabs),
        *lookups,
        *command_actions("app.explain", *others),
        *(action for action in queries if action.key not in _LOOKUPS),
    ]
    return Menu(tr("Screens and commands"), actions, is_list=True)


def _query_actions(screen: ContentScreen) -> Iterator[Action]:
    """Yield an action for each command of the shell that has no screen. It puts the command on the prompt."""
    taken = {
        name
        for command in (*EVERYWHERE, *(each for _, each in commands_here(screen)))
        for name in command.colon
    }
    for name, entry in QUERIES.items():
        if entry.group and name not in taken and not needs_shell(name):
            summary = tr(entry.summary)
            prompt = partial(open_command_prompt, screen, f"{name} ")
            yield Action(summary[:1].upper() + summary[1:], prompt, key=f":{name}")


def _help_lines(screen: ContentScreen, width: int) -> list[Line]:
    signs = [_pair(sign, meaning) for sign, meaning in screen.legend.items()]
    shown = screen.ko.keys.all_shown
    moves = [_pair(f"[{' '.join(map(shown, shortcuts))}]", meaning) for meaning, shortcuts in _MOVES.items()]
    return [*_section(tr("Signs"), signs, width), *_section(tr("Move"), moves, width)]


def _pair(keys: str, meaning: str) -> Line:
    return [(keys, "accent"), (f" {tr(meaning)}", "")]


def _section(label: str, parts: Sequence[Line], width: int) -> list[Line]:
    rows = packed(parts, width - _LABEL_CELLS)
    return [[(padded("" if index else label, _LABEL_CELLS), "dim"), *row] for index, row in enumerate(rows)]
