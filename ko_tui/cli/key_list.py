"""The list of ``ko-tui config --keys``."""

from collections.abc import Mapping

from ko_tui.texts.i18n import tr
from ko_tui.widgets.keymap import textual_keymap
from ko_tui.widgets.shortcuts import Shortcut


def list_keys(configured: Mapping[str, str]) -> str:
    """Return a line for each shortcut, with its name and its keys."""
    keymap = textual_keymap(configured)
    return "".join(
        f"{shortcut.id:<16} {keymap.get(shortcut.id, shortcut.keys):<22} {tr(shortcut.meaning)}\n"
        for shortcut in Shortcut
    )
