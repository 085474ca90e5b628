"""The terminal driver: it reads input with KeyReader, and writes only the cells that have changed."""

import os
import select
import time
from codecs import getincrementaldecoder
from typing import Any

from textual.constants import ESCAPE_DELAY

from ko_tui.terminal.key_reader import KeyReader
from ko_tui.terminal.shown_cells import ShownCells
from ko_tui.util.regex import regex
from ko_tui.widgets.textual_compat import CompatDriver

FRAME_START = "\x1b[?2026h"  # of a synchronized update
FRAME_END = "\x1b[?2026l"
_CURSOR_POSITION = regex(r"\x1b\[\d+;\d+H")  # Every frame begins with one.


class KeyboardDriver(CompatDriver):
    """Textual's driver, with a more tolerant reader and less output."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self._is_synchronized = False  # between the start and the end of such an update
        super().__init__(*args, **kwargs)
        self.shown = ShownCells()

    def screen_changed(self) -> None:
        self.shown.forget()

    def write(self, data: str) -> None:
        """Write a frame, or a sequence that sets a mode of the terminal. An empty update is not sent."""
        if data in (FRAME_START, FRAME_END):
            self._is_synchronized = data == FRAME_START
        elif changes := self.shown.changes(data) if _CURSOR_POSITION.match(data) else data:
            super().write(FRAME_START + changes + FRAME_END if self._is_synchronized else changes)

    def run_input_thread(self) -> None:
        """Read the terminal until the app exits or the terminal is closed."""
        reader = KeyReader()
        last_input = 0.0
        decoder = getincrementaldecoder("utf-8")("ignore")
        while not self.exit_event.is_set():
            is_ready = select.select([self.fileno], [], [], ESCAPE_DELAY)[0]
            now = time.monotonic()
            if is_ready:
                try:
                    data = os.read(self.fileno, 4096)
                except OSError:
                    return
                if not data:  # Ctrl-D was typed before the start, or the terminal is closed: do not spin.
                    time.sleep(ESCAPE_DELAY)
                last_input = now
                messages = reader.feed(decoder.decode(data))
            else:
                messages = reader.rest(now - last_input)
            for message in messages:
                message.time = now  # Keys that arrive together have the same time.
                self.process_message(message)
