"""Every screen by its name, imported when it is opened; all commands together, for palette, help and command line."""

from __future__ import annotations

import importlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from rich.cells import cell_len
from textual.app import SystemCommand
from textual.dom import DOMNode
from textual.screen import Screen

from ko_tui.i18n import N_, tr
from ko_tui.render.lines import FRAME, Line, plain
from ko_tui.widgets.commands import BY_MODE, EVERYWHERE, Command

HELP_WIDTH = 124  # at most, so that the eye finds the id of a line
_MODES: dict[str, tuple[str, str]] = {
    "status": ("ko_tui.screens.status.dashboard", "StatusScreen"),
    "pods": ("ko_tui.screens.inventory.pods", "PodsScreen"),
    "trace": ("ko_tui.screens.trace.builder", "BuilderScreen"),
    "pipeline": ("ko_tui.screens.flows.datapaths", "PipelineScreen"),
    "reach": ("ko_tui.screens.reach.grid", "GridScreen"),
    "map": ("ko_tui.screens.inventory.network_map", "MapScreen"),
    "what-if": ("ko_tui.screens.what_if", "WhatIfScreen"),
    "changes": ("ko_tui.screens.history.changes", "ChangesScreen"),
    "drops": ("ko_tui.screens.drops.counters", "DropsScreen"),
    "openflow": ("ko_tui.screens.flows.openflow", "OpenFlowScreen"),
    "console": ("ko_tui.screens.console.screen", "ConsoleScreen"),
    "capture": ("ko_tui.screens.capture", "CaptureScreen"),
    "operations": ("ko_tui.screens.operations.screen", "OperationsScreen"),
    "netpol": ("ko_tui.screens.inventory.policies", "PoliciesScreen"),
    "sg": ("ko_tui.screens.inventory.policies", "GroupsScreen"),
}
_INNER: dict[str, tuple[str, str]] = {
    "trace result": ("ko_tui.screens.trace.result", "TraceScreen"),
    "history": ("ko_tui.screens.history.changes", "HistoryScreen"),
    "status tables": ("ko_tui.screens.status.tables", "StatusTablesScreen"),
    "pod groups": ("ko_tui.screens.inventory.pod_groups", "PodGroupsScreen"),
    "reached": ("ko_tui.screens.reach.sources", "ReachScreen"),
    "network tests": ("ko_tui.screens.reach.sources", "NetworkTestsScreen"),
    "flows": ("ko_tui.screens.flows.logical", "FlowsScreen"),
    "node flows": ("ko_tui.screens.flows.openflow", "NodeFlowsScreen"),
    "datapath": ("ko_tui.screens.trace.datapath", "DatapathScreen"),
    "packets": ("ko_tui.screens.drops.counters", "PacketsScreen"),
    "text": ("ko_tui.screens.text", "TextScreen"),
    "follow": ("ko_tui.screens.text", "FollowScreen"),
    N_("why not"): ("ko_tui.screens.text", "WhyNotScreen"),
    "explanation": ("ko_tui.screens.text", "ExplanationScreen"),
    "commands": ("ko_tui.screens.text", "CommandsScreen"),
    "logs": ("ko_tui.screens.text", "NodeLogsScreen"),
}


def _load(name: str) -> Callable[..., Screen[Any]]:
    module, screen = _MODES.get(name) or _INNER[name]
    found: Callable[..., Screen[Any]] = getattr(importlib.import_module(module), screen)
    return found


def make_screen(name: str, *arguments: object, **options: object) -> Screen[Any]:
    """Return a new screen of this name. Screens that open each other both ways do it here, not by import."""
    return _load(name)(*arguments, **options)


MODES: dict[str, Callable[[], Screen[Any]]] = {name: partial(make_screen, name) for name in _MODES}


def commands_of(node: object) -> tuple[Command, ...]:
    """Return the commands that a widget or screen, or the class of one, declares itself."""
    declared: tuple[Command, ...] = getattr(node, "commands", ())
    return declared


def commands_here(screen: Screen[Any]) -> list[tuple[DOMNode, Command]]:
    """Return every command that can be given now, once, with the widget or screen that it belongs to."""
    found: dict[str, tuple[DOMNode, Command]] = {}
    for node in (screen.focused or screen).ancestors_with_self:
        for command in commands_of(node):
            found.setdefault(command.id, (node, command))
    for command in EVERYWHERE:
        found.setdefault(command.id, (screen, command))
    return list(found.values())


def keys_of(screen: Screen[Any]) -> dict[str, list[str]]:
    """Return the keys of each command as they are now, by its id."""
    keys: dict[str, list[str]] = {}
    for active in screen.active_bindings.values():
        keys.setdefault(active.binding.id or "", []).append(screen.app.get_key_display(active.binding))
    return keys


def every_command() -> Iterator[tuple[str, Command]]:
    """Yield all commands with their screen, for the list of key ids."""
    from ko_tui.widgets.line_table import SORTING
    from ko_tui.widgets.line_view import MOVES
    from ko_tui.widgets.step_list import StepList

    yield from (("everywhere", command) for command in EVERYWHERE)
    yield from (("lists", command) for command in (*MOVES, *SORTING))
    sideways: tuple[Command, ...] = importlib.import_module("ko_tui.widgets.cell_grid").SIDEWAYS
    yield from (("grid", command) for command in sideways)
    stepping: tuple[Command, ...] = importlib.import_module("ko_tui.widgets.rail_view").STEPPING
    yield from (("trace result", command) for command in stepping)
    yield from (("datapath", command) for command in StepList.commands if command not in MOVES)
    for name in (*_MODES, *_INNER):
        screen = _load(name)
        if "commands" in vars(screen):  # not those of the class that it extends
            yield from ((name, command) for command in commands_of(screen))


def palette_rows(screen: Screen[Any]) -> Iterator[SystemCommand]:
    """Yield the rows of the palette: what a command does, and its key as it is now."""
    keys = keys_of(screen)
    for node, command in commands_here(screen):
        if command.id.startswith("list."):
            continue
        ways = [*keys.get(command.id, [])[-1:], *(f":{name}" for name in command.colon[:1])]
        title = tr(command.summary)

        async def act(node: DOMNode = node, command: Command = command) -> None:
            await screen.app.run_action(command.does, default_namespace=node)

        yield SystemCommand(title, "  ".join(ways), act)


def help_lines(screen: Screen[Any], mode: str) -> list[Line]:
    """Return every command that can be given on ``screen`` now, with its key as it is now."""
    place = BY_MODE.get(mode)
    lines: list[Line] = []
    if place is not None:
        lines += [[(tr("{name}: {text}", name=tr(place.title), text=tr(place.summary)), "head")], [("", "")]]
    width = min(screen.size.width, HELP_WIDTH) - FRAME
    keys = keys_of(screen)
    groups = dict[str, list[Command]]()
    for _, command in commands_here(screen):
        group = {"list": "Lists", "table": "Lists", "app": N_("All views"), "go": "Views"}.get(
            command.id.partition(".")[0], N_("This view")
        )
        groups.setdefault(group, []).append(command)
    for group in (tr("This view"), tr("Lists"), tr("All views"), tr("Views")):
        if group in groups:
            lines.append([(tr(group), "head")])
            lines += [_row(command, keys.get(command.id, []), width) for command in groups[group]]
            lines.append([("", "")])
    about = (
        N_("Keys can be changed by the id on the right, under [keys] in the configuration file"),
        N_("(ko-tui config --path prints where it is)."),
    )
    lines += [[(tr(words), "dim")] for words in about]
    return lines


def _row(command: Command, keys: list[str], width: int) -> Line:
    """Return keys, summary and ``:`` name of a command, and its id at the right of ``width`` cells."""
    colon = f":{command.colon[0]} {command.usage}".rstrip() if command.colon else ""
    summary = tr(command.summary)
    line: Line = [
        (f"  {' '.join(dict.fromkeys(keys)):<14} ", "accent"),
        (f"{summary}  ", ""),
        (f"{colon}  " if colon else "", "name"),
    ]
    return [*line, (command.id.rjust(width - cell_len(plain(line))), "dim")]
