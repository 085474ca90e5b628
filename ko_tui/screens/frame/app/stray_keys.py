"""Keys that no widget or binding handled."""

from textual.events import Key

from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.screens.registry import commands_here
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import SCREEN_MODES
from ko_tui.widgets.keymap import split_keys
from ko_tui.widgets.prompt import PromptLine

_WITH_MODIFIER = regex(r"(?:ctrl|alt)\+[a-z]")
_HABITS = {  # keys of other programs, which terminals reserve for flow control
    "ctrl+s": N_("ctrl+s has no effect. Type :save to save this view."),
    "ctrl+q": N_("ctrl+q has no effect. Type :q to quit."),
}


def handle_stray_key(screen: WorkerScreen, event: Key) -> bool:
    """Pass a key to the open prompt, which a click has taken the focus from. Return whether the prompt used it.

    If the prompt is closed, show why the key has no effect.
    """
    prompt = screen.query_one_optional(PromptLine)
    if prompt is None:  # the screen is not composed yet
        return False
    if not prompt.sign:
        if reason := _why_no_effect(screen, event):
            screen.notices.explain_key(reason)
        return False
    if event.key == "escape":
        prompt.close(submitted=False)
        return True
    if event.is_printable and event.character:
        prompt.insert(event.character)
        screen.set_focus(prompt.field)
        return True
    return False


def _why_no_effect(screen: WorkerScreen, event: Key) -> str:
    """Return why a character, or a letter with ctrl or alt, has no effect; "" for other keys and for commands."""
    character = event.character if event.is_printable else ""
    key = event.key if _WITH_MODIFIER.fullmatch(event.key) else character
    if not key or key.isspace() or event.key in screen.active_bindings:
        return ""
    if key in _HABITS and not screen.ko.dashboard:
        return tr(_HABITS[key])
    shortcuts = (command.shortcut for _, command in commands_here(screen) if command.shortcut)
    if screen.ko.dashboard and any(event.key in split_keys(shortcut.keys) for shortcut in shortcuts):
        return tr("{key} is turned off on the dashboard. Start ko-tui without --dashboard.", key=key)
    if key.isdecimal():
        return tr(
            "No tab {key}. The tabs are 1 to {last}.",
            key=key,
            last=max(screen_mode.key for screen_mode in SCREEN_MODES),
        )
    return tr("{key} has no effect here. Press ? for all actions.", key=key)
