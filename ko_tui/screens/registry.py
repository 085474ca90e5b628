"""Every screen by name, imported when it is first opened, and the commands that screens declare."""

from collections.abc import Callable, Iterator
from functools import partial
from pkgutil import resolve_name
from typing import Any

from textual.dom import DOMNode
from textual.screen import Screen

from ko_tui.widgets.commands import EVERYWHERE, Command
from ko_tui.widgets.line_table import SORTING
from ko_tui.widgets.line_view import MOVES

# The values are "module:Class", below ko_tui.screens.
_MODE_SCREENS = {
    "status": "status.screen:StatusScreen",
    "pods": "pods.screen:PodsScreen",
    "trace": "trace.builder:BuilderScreen",
    "flows": "flows.datapaths:PipelineScreen",
    "changes": "status.changes:ChangesScreen",
    "drops": "status.drops:DropsScreen",
    "openflow": "flows.datapaths:OpenFlowScreen",
    "console": "console.screen:ConsoleScreen",
    "tcpdump": "tcpdump.screen:TcpdumpScreen",
    "netpol": "pods.policies:PoliciesScreen",
    "sg": "pods.policies:GroupsScreen",
}
_SCREENS = _MODE_SCREENS | {
    "trace result": "trace.result:TraceScreen",
    "logical flows": "flows.logical:FlowsScreen",
    "node flows": "flows.openflow:NodeFlowsScreen",
    "register map": "flows.register_map:RegisterMapScreen",
    "network": "status.network:NetworkScreen",
    "text": "frame.text:TextScreen",
    "object": "frame.object_screen:ObjectScreen",
    "output": "frame.output:OutputScreen",
    "fork": "trace.fork:ForkScreen",
    "explanation": "flows.explanation:ExplanationScreen",
    "commands": "frame.text:CommandsScreen",
    "logs": "frame.node_logs:NodeLogsScreen",
}


def make_screen(name: str, *args: object, **kwargs: object) -> Screen[Any]:
    """Return a new screen by its name. Use this where an import would be circular, or would delay the first paint."""
    screen: Screen[Any] = _screen_class(name)(*args, **kwargs)
    return screen


MODES: dict[str, Callable[[], Screen[Any]]] = {name: partial(make_screen, name) for name in _MODE_SCREENS}


def commands_of(node: object) -> tuple[Command, ...]:
    """Return the commands that a widget or screen declares. ``node`` may also be its class."""
    commands: tuple[Command, ...] = getattr(node, "commands", ())
    return commands


def commands_here(screen: Screen[Any]) -> list[tuple[DOMNode, Command]]:
    """Return each command that is available now, with the widget or screen that runs it."""
    by_id: dict[str, tuple[DOMNode, Command]] = {}
    for node in (screen.focused or screen).ancestors_with_self:
        for command in commands_of(node):
            by_id.setdefault(command.id, (node, command))
    for command in EVERYWHERE:
        by_id.setdefault(command.id, (screen, command))
    return list(by_id.values())


def every_command() -> Iterator[tuple[str, Command]]:
    """Yield every command with the name of the screen where it works. This imports all screens."""
    groups = [
        ("everywhere", EVERYWHERE),
        ("lists", (*MOVES, *SORTING)),
    ]
    # ``vars`` leaves out inherited commands.
    groups += [(name, vars(_screen_class(name)).get("commands", ())) for name in _SCREENS]
    for name, commands in groups:
        for command in commands:
            yield name, command


def _screen_class(name: str) -> Any:
    return resolve_name(f"ko_tui.screens.{_SCREENS[name]}")
