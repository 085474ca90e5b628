"""The keyboard: what a terminal sends, as keys, and each key to the screen that it was pressed for.

Textual's own reader ends at a byte that is not UTF-8 or at a number that is no character, and types the parts of a
sequence that it does not know as keys. Here each sequence is read as a whole (ECMA-48, section 5.4), or not at all.

Textual hands every key at once to what has the focus at that moment. Over a slow connection several arrive in one
piece, and a key may open a screen or move the focus: so each waits here until the one before it has had its effect.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import re
import select
import time
from codecs import getincrementaldecoder
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from typing import Any
from weakref import WeakKeyDictionary, ref

from textual._ansi_sequences import SYNC_END, SYNC_START
from textual._xterm_parser import XTermParser
from textual.app import App
from textual.constants import ESCAPE_DELAY
from textual.dom import DOMNode
from textual.drivers.linux_driver import LinuxDriver
from textual.events import AppBlur, AppFocus, Event, Key, Paste
from textual.keys import Keys
from textual.message import Message
from textual.messages import TerminalSupportsSynchronizedOutput
from textual.screen import Screen
from textual.widgets import Input

from ko_tui.terminal.shown_cells import ShownCells
from ko_tui.util.regex import regex

ESC = "\x1b"
PASTE = "\x1b[200~"
PASTE_END = "\x1b[201~"
REPORTS: dict[str, type[Message]] = {
    "\x1b[I": AppFocus,
    "\x1b[O": AppBlur,
    "\x1b[?2026;1$y": TerminalSupportsSynchronizedOutput,
    "\x1b[?2026;2$y": TerminalSupportsSynchronizedOutput,
}
TOKEN = regex(
    r"""[^\x1b]
    | \x1b (?: (?=\x1b)
        | \[M[^\x1b]{3}                         # the mouse of an old terminal
        | \[\[[A-E] | \[\d+\$                   # function keys of the Linux console and of rxvt
        | \[[0-?]*[ -/]*[@-~] | O[ -~]
        | []PX^_][^\x1b\a]*(?:\a|\x1b\\)        # the answer to a question, as a string
        | [^\x1b[O]                             # Alt and a key
    )""",
    re.DOTALL | re.VERBOSE,
)
BROKEN = regex(r"\x1b\[[0-?]+[ -/]*")  # a sequence whose end is missing
LONGEST = 64  # characters of a sequence that means something
REST_DELAY = 1.0  # seconds to wait for the rest of a sequence that has begun; longer than for a key after Esc
PLACE = regex(r"\x1b\[\d+;\d+H")  # begins a frame
UNSEEN = regex(r"\x1b\[[0-?]*[ -/]*[@-~]|[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
# Two characters that Textual's table makes another key of; Alt with tab and backspace stay what they are there.
READ_AGAIN = frozenset(ESC + second for second in "0123456789-=bf§")
WORDS = {"alt+b": "ctrl+left", "alt+f": "ctrl+right"}  # in a field, as readline has them


class Reader:
    """Turns text from a terminal into messages; a sequence may arrive in several pieces."""

    def __init__(self) -> None:
        self._parser = XTermParser()
        self._rest = ""  # what may go on
        self._searched = -1  # characters of the open paste that do not hold its end; -1: no paste

    def feed(self, text: str) -> Iterator[Message]:
        """Yield the messages that are complete with ``text``."""
        self._rest += text
        position = 0
        while position < len(self._rest):
            if self._searched >= 0:
                end = self._rest.find(PASTE_END, max(position, self._searched - len(PASTE_END)))
                if end < 0:
                    self._searched = len(self._rest) - position
                    break
                yield self._pasted(self._rest[position:end])
                position = end + len(PASTE_END)
            elif token := TOKEN.match(self._rest, position):
                position = token.end()
                if token[0] == PASTE:
                    self._searched = 0
                else:
                    yield from self._read(token[0])
            elif (broken := BROKEN.match(self._rest, position)) and broken.end() < len(self._rest):
                position = broken.end()
            elif self._rest[position + 1 :] in ("", "[", "O") or broken:
                break
            else:  # Esc, [ and a character that no sequence has
                yield from self._read(self._rest[position : position + 2])
                position += 2
        self._rest = self._rest[position:]

    def rest(self, quiet: float) -> Iterator[Message]:
        """Yield what the rest means when nothing has followed for ``quiet`` seconds.

        Esc is a key then, and it ends a paste whose end was lost.
        """
        if self._searched >= 0:
            if self._rest.endswith(ESC) and quiet >= ESCAPE_DELAY:
                pasted = self._rest
                self._rest = ""
                yield self._pasted(pasted)
        elif self._rest and quiet >= (ESCAPE_DELAY if len(self._rest) < 3 else REST_DELAY):
            rest = self._rest
            self._rest = ""
            if len(rest) < 3:
                yield from self._read(rest)

    def _pasted(self, text: str) -> Paste:
        self._searched = -1
        return Paste(UNSEEN.sub("", text))

    def _read(self, token: str) -> Iterator[Message]:
        if report := REPORTS.get(token):
            yield report()
        elif len(token) > LONGEST:
            return
        elif mouse := self._parser.parse_mouse_code(token):
            yield mouse
        else:
            if token == "\n":  # Enter, typed before the terminal was ours (termios(3), ICRNL)
                token = "\r"
            keys = [] if token in READ_AGAIN else self._keys(token)
            if keys or token[0] != ESC:
                yield from keys
            elif len(token) < 4:  # Esc and keys that were typed at once
                for key in self._keys(token[1]):
                    yield Key(f"alt+{key.key}", key.character)
                for character in token[2:]:
                    yield from self._keys(character)

    def _keys(self, sequence: str) -> list[Key]:
        """Return the keys of a sequence or character; none when it names no character that exists."""
        try:
            keys = [*self._parser._sequence_to_key_events(sequence)]
            for key in keys:
                f"{key.key}{key.character}".encode()
        except (ValueError, OverflowError):
            return []
        return [key for key in keys if key.key != Keys.Ignore]


class KeyboardDriver(LinuxDriver):
    """Textual's driver with the reader above. Of a frame it sends the cells that differ from those before."""

    _opening = ""  # begins an update of the terminal that has no content yet

    def __init__(self, *options: Any, **more: Any) -> None:
        super().__init__(*options, **more)
        self.shown = ShownCells()

    def _get_terminal_size(self) -> tuple[int, int]:
        """Return columns and lines. Textual asks when it takes the terminal and when its size has changed."""
        self.shown.forget()
        return super()._get_terminal_size()

    def write(self, data: str) -> None:
        """Write a frame, or a sequence that sets a mode of the terminal."""
        if data == SYNC_START:
            self._opening = data
        elif data == SYNC_END and self._opening:
            self._opening = ""
        elif data := self.shown.changes(data) if PLACE.match(data) else data:
            super().write(self._opening + data)
            self._opening = ""

    def run_input_thread(self) -> None:
        """Read the terminal until the program ends or the terminal has gone."""
        reader = Reader()
        fed = 0.0
        decoder = getincrementaldecoder("utf-8")("ignore")
        while not self.exit_event.is_set():
            ready = select.select([self.fileno], [], [], ESCAPE_DELAY)[0]
            now = time.monotonic()
            if ready:
                try:
                    data = os.read(self.fileno, 1 << 12)
                except OSError:
                    return
                if not data:  # ctrl+d before the terminal was ours; or it has gone, which others notice
                    time.sleep(ESCAPE_DELAY)
                fed = now
                messages = reader.feed(decoder.decode(data))
            else:
                messages = reader.rest(now - fed)
            for message in messages:
                message.time = now  # that of all keys that arrived in one piece
                self.process_message(message)

    def _run_input_thread(self) -> None:
        try:
            self.run_input_thread()
        except Exception as error:  # a defect: the program ends and tells it
            self._loop.call_soon_threadsafe(self._app._handle_exception, error)

    def _sigcont_application(self, *_: object) -> None:
        """Take the terminal again after ``fg``. Where only the process was stopped, it still has it."""
        if self._must_signal_resume:
            self.resume_application_mode()

    def _query_in_band_window_resize(self) -> None:
        """Ask no terminal to report its size in its input: the signal is enough."""


AT_ONCE = "ctrl+c"  # stops what runs, whatever else is waiting
LOOK = 0.1  # seconds between looks at whether a widget that a key waits for has gone


class KeyOrder:
    """Passes on keys and pastes one at a time; ``give`` is Textual's own handler, ``reaction`` as in Timing."""

    def __init__(self, app: App[int], give: Callable[[Event], Awaitable[None]], reaction: float) -> None:
        self._app = app
        self._reaction = reaction
        self._give = give
        self._waiting: deque[Key | Paste] = deque()
        self._work: asyncio.Task[None] | None = None
        # What leads to another screen or to rows -> when the last key for that was typed, and keys that do not wait.
        self._holds: WeakKeyDictionary[object, tuple[float, frozenset[str]]] = WeakKeyDictionary()
        self._changed = asyncio.Event()  # a hold has ended, or keys have been dropped
        self._screen: Callable[[], Screen[Any] | None] = lambda: None  # that took the last key

    @property
    def busy(self) -> bool:
        """Return whether a key waits or is being obeyed."""
        return self._work is not None

    async def take(self, event: Key | Paste) -> None:
        """Pass on a key from the terminal after those before it."""
        if isinstance(event, Key) and event.key in (AT_ONCE, "escape") and self._gives_up(event):
            self._waiting.clear()
            self._changed.set()
        if isinstance(event, Key) and event.key == AT_ONCE:
            await self._give(event)
            return
        self._waiting.append(event)
        if self._work is None:
            self._work = asyncio.create_task(self._pass_on())

    def hold(self, reason: object, free: frozenset[str] = frozenset(), *, later: float = 0.0) -> None:
        """Keep keys for what ``reason`` leads to, until :meth:`release`.

        These are the keys that were typed before now, or too soon to be an answer to what is shown, and those of the
        next ``later`` seconds. Where there are ``free`` ones, these do not wait, nor does what is typed into a field.
        """
        self._holds[reason] = time.monotonic() + self._reaction + later, free

    def release(self, reason: object) -> None:
        """End a hold; one that has ended already is no error."""
        self._holds.pop(reason, None)
        self._changed.set()

    async def holding(self, way: Awaitable[object]) -> None:
        """Await ``way``, which leads to another screen, and keep all keys for that."""
        self.hold(way, later=math.inf)
        try:
            await way
        finally:
            self.release(way)

    def _held(self, event: Key | Paste) -> bool:
        key = event.key if isinstance(event, Key) else ""
        typing = isinstance(self._app.focused, Input)
        return any(
            event.time <= last and not (free and (typing or key in free))
            for last, free in self._holds.values()
        )

    def _gives_up(self, event: Key) -> bool:
        """Return whether a key answers to what is shown, while others wait for what was to come."""
        late = all(event.time > last for last, _ in self._holds.values())
        return late and bool(self._waiting) and self._held(self._waiting[0])

    async def _pass_on(self) -> None:
        try:
            while self._waiting and not self._app._exit:
                await self._ready()
                if self._waiting:
                    event, *more = meant(self._waiting.popleft(), self._app.screen)
                    self._waiting.extendleft(more)
                    await self._obeyed(event)
        finally:
            self._work = None

    async def _ready(self) -> None:
        """Wait until nothing leads to another screen, and the one that is open has its widgets and its focus."""
        while self._waiting and not self._app._exit:
            self._changed.clear()
            stack = self._app._screen_stacks.get(self._app._current_mode)
            if self._held(self._waiting[0]):
                await self._changed.wait()
            elif not stack:  # between two modes
                await asyncio.sleep(0)
            elif stack[-1] is not self._screen():
                self._screen = ref(stack[-1])
                await self._reached(stack[-1], stack[-1].call_after_refresh)
            else:
                return

    async def _obeyed(self, event: Event) -> None:
        """Hand out a key, and follow it and the messages that it causes from the widget up to the app."""

        async def give(done: Callable[[], None]) -> None:
            try:
                await self._give(event)
            finally:
                done()

        way = [*(self._app.focused or self._app.screen).ancestors_with_self]
        # In its own loop, as every key.
        await self._reached(self._app, lambda done: self._app.call_later(give, done))
        # Once for the key itself, which is obeyed at the app; once for what the widget then sends its screen.
        for pump in (*way, *way):
            await self._reached(pump, pump.call_later)

    async def _reached(self, pump: DOMNode, call: Callable[[Callable[[], None]], bool]) -> None:
        """Wait until ``pump`` has made a ``call`` behind its other messages; not if it is closed before."""
        done = asyncio.Event()
        if not call(done.set):
            return
        while not (done.is_set() or pump._closing or self._app._exit):
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(done.wait(), LOOK)
            if pump is self._screen() and pump is not self._app.screen:  # it is refreshed when it comes back
                return


def meant(event: Key | Paste, screen: Screen[object]) -> list[Key | Paste]:
    """Return the keys that were pressed when the terminal sent ``event``: Esc and a key at once look like Alt."""
    if not isinstance(event, Key) or not event.key.startswith("alt+") or event.key in screen.active_bindings:
        return [event]
    if event.key in WORDS and isinstance(screen.focused, Input):
        keys = [Key(WORDS[event.key], None)]
    else:
        keys = [Key("escape", ESC), Key(event.key.removeprefix("alt+"), event.character)]
    for key in keys:
        key.time = event.time
        key.set_sender(screen.app)
    return [*keys]
