"""The ``:`` prompt: opening it, and finding the command that a typed line names."""

from typing import NamedTuple

from textual.dom import DOMNode

from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.registry import commands_here
from ko_tui.widgets.commands import EVERYWHERE, Command, by_colon
lazy from ko_tui.screens.frame.prompt.completion import completer
lazy from ko_tui.screens.frame.prompt.words import split_command, without_secrets

COMMAND_SIGN = ":"


class TypedCommand(NamedTuple):
    """A line with its alias expanded. ``command`` is None if the screen has none of this name.

    ``node`` is the widget or screen that declares the command.
    """

    line: str
    before: list[str]  # the options before the name
    name: str
    args: str
    command: Command | None
    node: DOMNode


def open_command_prompt(screen: ContentScreen, text: str = "") -> None:
    """Open the prompt with ``text`` already typed."""
    history = screen.ko.command_history.lines()
    screen.prompt.open(COMMAND_SIGN, text, history=history, completer=completer(screen, screen.file_suffixes))


def parse_command(screen: ContentScreen, line: str) -> TypedCommand | None:
    """Return the command of a line, which may be pasted from a shell; None for an empty line."""
    line = without_secrets(line.strip())
    if not line:
        return None
    before, name, args = split_command(line)
    if alias := screen.ko.settings.aliases.get(name):
        more, name, args = split_command(f"{alias} {args}")
        before += more
    available = commands_here(screen)
    command = by_colon(name, [command for _, command in available]) or by_colon(name, EVERYWHERE)
    nodes = {declared.id: node for node, declared in available}
    node = nodes.get(command.id, screen) if command is not None else screen
    return TypedCommand(line, before, name, args, command, node)
