"""Turn the input from a terminal into keys and other messages.

Textual's own reader stops at a byte that is not UTF-8 or at an invalid code point, and types the parts of an unknown
sequence as keys. This one reads each sequence as a whole (ECMA-48, section 5.4), or not at all.
"""

import re
from collections.abc import Iterator

from textual.constants import ESCAPE_DELAY
from textual.events import AppBlur, AppFocus, Key, Paste
from textual.keys import Keys
from textual.message import Message
from textual.messages import TerminalSupportsSynchronizedOutput

from ko_tui.util.regex import regex
from ko_tui.widgets.textual_compat import SequenceParser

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
        | []PX^_][^\x1b\a]*(?:\a|\x1b\\)        # a reply of the terminal, as a control string
        | [^\x1b[O]                             # Alt and a key
    )""",
    re.DOTALL | re.VERBOSE,
)
UNFINISHED = regex(r"\x1b\[[0-?]+[ -/]*")  # a sequence whose end is missing
MAX_SEQUENCE_LENGTH = 64  # No longer sequence has a meaning.
REST_DELAY = 1.0  # seconds to wait for the rest of a sequence that has begun; longer than for a key after Esc
CONTROL_CODES = regex(r"\x1b\[[0-?]*[ -/]*[@-~]|[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
# Sequences that mean Alt and a key, and that Textual's table maps to another key.
ALT_KEYS = frozenset(ESC + second for second in "0123456789-=bf§")


class KeyReader:
    """Turns text from a terminal into messages; a sequence may arrive in several pieces."""

    def __init__(self) -> None:
        self._parser = SequenceParser()
        self._rest = ""  # input that may be the start of a sequence
        self._searched = -1  # how much of an open paste was searched for its end; -1 without a paste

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
            elif (broken := UNFINISHED.match(self._rest, position)) and broken.end() < len(self._rest):
                position = broken.end()
            elif self._rest[position + 1 :] in ("", "[", "O") or broken:
                break
            else:  # Esc, [ and a character that is not part of any sequence
                yield from self._read(self._rest[position : position + 2])
                position += 2
        self._rest = self._rest[position:]

    def rest(self, quiet: float) -> Iterator[Message]:
        """Yield the messages of the incomplete input, after ``quiet`` seconds without more.

        A lone Esc is then a key. It also ends a paste whose end was lost.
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
        return Paste(CONTROL_CODES.sub("", text))

    def _read(self, token: str) -> Iterator[Message]:
        """Yield the messages of one character or sequence."""
        if report := REPORTS.get(token):
            yield report()
        elif len(token) > MAX_SEQUENCE_LENGTH:
            return
        elif mouse := self._parser.parse_mouse_code(token):
            yield mouse
        else:
            # Enter arrives as a line feed if it was typed before the start (ICRNL in termios(3)).
            yield from self._read_keys("\r" if token == "\n" else token)

    def _read_keys(self, token: str) -> Iterator[Key]:
        keys = [] if token in ALT_KEYS else self._keys(token)
        if keys or token[0] != ESC:
            yield from keys
        elif len(token) < 4:  # Esc, directly followed by other keys
            for key in self._keys(token[1]):
                yield Key(f"alt+{key.key}", key.character)
            for character in token[2:]:
                yield from self._keys(character)

    def _keys(self, sequence: str) -> list[Key]:
        """Return the keys of a sequence or character; none if it names an invalid code point."""
        try:
            keys = self._parser.keys(sequence)
            for key in keys:
                f"{key.key}{key.character}".encode()  # fails for a surrogate
        except ValueError, OverflowError:
            return []
        return [key for key in keys if key.key != Keys.Ignore]
