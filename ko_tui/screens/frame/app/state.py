"""The part of the app that screens use. They cannot import the app, which imports them."""

from typing import Protocol
lazy from collections.abc import Callable
lazy from pathlib import Path

lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.config import Settings
lazy from ko_tui.screens.frame.app.session_holder import SessionHolder
lazy from ko_tui.screens.frame.app.timing import Timing
lazy from ko_tui.terminal.key_order import KeyOrder
lazy from ko_tui.widgets.input_history import InputHistory
lazy from ko_tui.widgets.keymap import ShortcutKeys


class AppState(Protocol):
    """State that all screens share. ``KoTuiApp`` implements and documents it."""

    settings: "Settings"
    timing: "Timing"
    dashboard: bool
    skips_form: bool
    session_holder: "SessionHolder"
    key_order: "KeyOrder"
    keys: "ShortcutKeys"
    last_key_at: float
    status_mark: str
    reopen: "Callable[[str], Callable[[], Cluster]] | None"
    completion_names: dict[str, list[str]]
    requested_names: set[str]
    command_history: "InputHistory"
    trace_history: "InputHistory"
    demo_step: int
    shows_syntax: bool
    save_folder: "Path"

    def choose_theme(self, name: str) -> bool: ...

    def change_context(self, name: str) -> None: ...

    def copy(self, text: str) -> str: ...

    def toggle_mouse(self) -> bool: ...
