"""Recognise an address whose first digits were taken as the keys of tabs."""

from textual.app import App
from textual.events import Key, Paste

from ko_tui.widgets.shortcuts import Shortcut

MAX_PAUSE_SECONDS = 2.0  # between two keys of one address
_TAB_DIGITS = frozenset("1234")
_OTHER_CHARACTERS = frozenset("056789.")  # no screen has these keys


class AddressDigits:
    """Follows the keys. In the idle trace form, 1 to 4 go to their tabs at once.

    A dot or another digit after them shows that an address is being typed. That returns to the form with all of it.
    """

    def __init__(self, app: App[int]) -> None:
        self._app = app
        self._digits = ""
        self._time = 0.0

    def intended(self, event: Key | Paste) -> list[Key | Paste]:
        """Return the events to deliver for one from the terminal."""
        character = event.character if isinstance(event, Key) else None
        digits = self._digits if event.time - self._time < MAX_PAUSE_SECONDS else ""
        self._digits = ""
        self._time = event.time
        field = self._app.focused  # its class is not imported before the first paint
        is_in_form = self._app.current_mode == "trace" and getattr(field, "idle", False)
        if character in _TAB_DIGITS and (digits or is_in_form):
            self._digits = digits + character
        elif character in _OTHER_CHARACTERS and digits:
            back = Key(Shortcut.TAB_3.keys.rpartition(",")[2], None)
            back.set_sender(self._app)
            return [back, Paste(digits + character)]
        return [event]
