"""The list of ``ko-tui config --keys``."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.query import Frontend
from ko_tui.i18n import tr
from ko_tui.screens.registry import every_command
from ko_tui.widgets.keymap import keymap_problems, textual_keymap


def list_keys(configured: Mapping[str, str], frontend: Frontend) -> str:
    """Return a line for each command of the screens, with its id and its key. Mistakes in ``[keys]`` are notes."""
    for problem in keymap_problems(configured, every_command()):
        frontend.note(problem)
    keymap = textual_keymap(configured)
    return "".join(
        f"{command.id:<26} {keymap.get(command.id, command.key):<22} {tr(view)}: {tr(command.summary)}\n"
        for view, command in every_command()
    )
