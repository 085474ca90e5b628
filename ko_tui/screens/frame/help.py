"""The commands of a screen as a help text, and as rows of the command palette."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from rich.cells import cell_len
from textual.app import SystemCommand
from textual.screen import Screen
from textual.widgets import Input

from ko_tui.i18n import N_, tr
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import BLANK, Line, plain
from ko_tui.screens.registry import commands_here, keys_of
from ko_tui.widgets.commands import EVERYWHERE
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.shortcuts import Shortcut

_FRAME_ROWS = 6  # the bars of a screen, and the border of its panel
_KEY_WIDTH = 6
_COMMANDS = ":why POD  :whois IP  :reach POD  :map  :subnets  :svc  :netpol"
_FIELD_KEYS = (
    ("tab", N_("Next field or match")),
    ("right", N_("Next choice of a field")),
    ("enter", N_("Accept the selected match, or run")),
)
_GENERAL = (
    ((Shortcut.DOWN, Shortcut.UP), N_("Move")),
    ((Shortcut.TOP, Shortcut.BOTTOM), N_("First, last line")),
    ((Shortcut.NEXT_MATCH, Shortcut.PREVIOUS_MATCH), N_("Other matches")),
    *(
        ((shortcut,), shortcut.meaning)
        for shortcut in (
            Shortcut.OPEN,
            Shortcut.BACK,
            Shortcut.QUIT,
            Shortcut.REFRESH,
            Shortcut.COPY,
            Shortcut.SAVE,
            Shortcut.RAW,
            Shortcut.COMMAND,
        )
    ),
)


def palette_rows(screen: Screen[Any]) -> Iterator[SystemCommand]:
    """Yield a row of the palette for each command, with its current key. Cursor movements are left out."""
    keys = _shortest_keys(screen)
    for node, command in commands_here(screen):
        if command in MOVES:
            continue
        names = [f":{name}" for name in command.colon[:1]]
        if command.shortcut in keys:
            names.insert(0, keys[command.shortcut])
        run = partial(screen.app.run_action, command.does, default_namespace=node)
        yield SystemCommand(tr(command.summary), "  ".join(names), run)


def help_lines(screen: Screen[Any]) -> list[Line]:
    """Return one page with the current keys of a screen.

    Each key has the screen's own description if that fits, and otherwise its short meaning, in two columns.
    """
    keys = _shortest_keys(screen)
    summaries = {
        command.shortcut: command.summary
        for _, command in commands_here(screen)
        if command.shortcut in keys and command not in (*MOVES, *EVERYWHERE)
    }
    width = screen.size.width - FRAME
    general = _general_lines(keys, width)
    own = [_entry(keys[shortcut], summary) for shortcut, summary in summaries.items()]
    if isinstance(screen.focused, Input):
        own += [_entry(key, text) for key, text in _FIELD_KEYS]
    if len(own) + len(general) > screen.size.height - _FRAME_ROWS:
        own = _columns([_entry(keys[shortcut], shortcut.meaning) for shortcut in summaries], width)
    return [*own, *general]


def _shortest_keys(screen: Screen[Any]) -> dict[Shortcut, str]:
    """Return one key for each active shortcut: the last of the shortest, which is ``j`` rather than an arrow."""
    keys = keys_of(screen)
    return {
        shortcut: min(reversed(keys[shortcut.id]), key=len) for shortcut in Shortcut if shortcut.id in keys
    }


def _general_lines(keys: Mapping[Shortcut, str], width: int) -> list[Line]:
    entries = [
        _entry(" ".join(keys[shortcut] for shortcut in shortcuts), meaning)
        for shortcuts, meaning in _GENERAL
        if keys.keys() >= set(shortcuts)
    ]
    return [
        BLANK,
        [(tr("All views"), "head"), (f"  {_COMMANDS}", "accent")],
        *_columns(entries, width),
        _entry("ctrl+p", N_("Search all other actions, objects and OVN terms")),
    ]


def _entry(key: str, text: str) -> Line:
    return [(f"{key:>{_KEY_WIDTH}} ", "accent"), (tr(text), "")]


def _columns(entries: Sequence[Line], width: int) -> list[Line]:
    """Return the entries in as many columns as fit in ``width`` cells, to be read downwards."""
    column_width = max((cell_len(plain(entry)) for entry in entries), default=0) + 1
    row_count = math.ceil(len(entries) / max(width // column_width, 1))
    padded = [[*entry, (" " * (column_width - cell_len(plain(entry))), "")] for entry in entries]
    return [[piece for entry in padded[row::row_count] for piece in entry] for row in range(row_count)]
