"""The list of ``ko-tui config --keys``."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.commands.query import Frontend
from ko_tui.texts.i18n import tr
from ko_tui.widgets.keymap import keymap_problems, textual_keymap
from ko_tui.widgets.shortcuts import Shortcut


def list_keys(configured: Mapping[str, str], frontend: Frontend) -> str:
    """Return a line for each shortcut, with its name and its keys. Mistakes in ``[keys]`` are notes."""
    for problem in keymap_problems(configured):
        frontend.note(problem)
    keymap = textual_keymap(configured)
    return "".join(
        f"{shortcut.id:<16} {keymap.get(shortcut.id, shortcut.keys):<22} {tr(shortcut.meaning)}\n"
        for shortcut in Shortcut
    )
