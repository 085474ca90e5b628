"""Read the lines of a log in their context: which errors are over, and which belong to one failure."""

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.logs.messages import MAX_READ, LogMessage, parse_line, seconds_of
from ko_tui.ovn.explain.logs.other_lines import looks_like_error
from ko_tui.util.regex import regex

CHAIN_SECONDS = 1  # within which the callers of a function log its error again
_ERROR_LEVEL = regex(r"^[EF]\d{4} |\|(?:ERR|EMER)\|")
_SCRIPT_ERROR = regex(r"^\S+: (?:line )?\d+: |^\[(?:ERROR|FATAL)\]|\bfailed!$|^RTNETLINK answers: ")
_CONNECTED = regex(r"(\S+): connected$")  # Open vSwitch, lib/reconnect.c
_CLIENT_PORTS = (":6641", ":6642")  # a client needs only one of the servers


class Entry(NamedTuple):
    """A line of a log. Without a time of its own, it has the ``seconds`` of the next line with one, or of the last."""

    line: str
    message: LogMessage | None
    seconds: int

    @property
    def key(self) -> str:
        return self.message.key if self.message else ""

    @property
    def text(self) -> str:
        """The line without its time and source."""
        return self.message.text if self.message else self.line

    @property
    def is_error(self) -> bool:
        if self.message is None:
            line = self.line[:MAX_READ]
            return looks_like_error(line) or _SCRIPT_ERROR.search(line) is not None
        if self.message.weight == "info":
            return False
        return self.message.weight == "bad" or _ERROR_LEVEL.search(self.line) is not None


def open_entries(lines: Sequence[str]) -> list[Entry]:
    """Return the entries of a log, without the errors from which the program has recovered."""
    messages = [parse_line(line, before) for before, line in zip(("", *lines), lines, strict=False)]
    seconds = next((seconds_of(each.last) for each in reversed(messages) if each and each.last), 0)
    recoveries = Recoveries()
    entries = []
    for line, message in zip(reversed(lines), reversed(messages), strict=True):
        if message and message.last:
            seconds = seconds_of(message.last)
        if not (message and recoveries.has_ended(message)):
            entries.append(Entry(line, message, seconds))
        recoveries.read(message.text if message else line)
    return entries[::-1]


def without_recovered(messages: Sequence[LogMessage]) -> list[LogMessage]:
    """Return the messages of one program, without the errors from which it has recovered."""
    recoveries = Recoveries()
    remaining = []
    for message in reversed(messages):
        if not recoveries.has_ended(message):
            remaining.append(message)
        recoveries.read(message.text)
    return remaining[::-1]


class Recoveries:
    """What works again, according to the lines of a log that were read so far, from its end."""

    def __init__(self) -> None:
        self._rules = read_data("startup")
        self._keys: set[str] = set()
        self._peers: set[str] = set()

    def read(self, text: str) -> None:
        if connected := _CONNECTED.match(text):
            self._peers.add(_service(connected[1]))
        for sign, keys in self._rules["recoveries"].items():
            if sign in text.lower():
                self._keys.update(keys)

    def has_ended(self, message: LogMessage) -> bool:
        if message.key in self._keys:
            return True
        if message.key not in self._rules["failures"]["connection"]:
            return False
        if peer := message.values.get("peer"):
            return _service(peer) in self._peers
        return any(not peer.startswith("unix:") for peer in self._peers)


def _service(peer: str) -> str:
    return next(filter(peer.endswith, _CLIENT_PORTS), peer)


def last_failure(entries: Sequence[Entry]) -> list[Entry]:
    """Return the last error, after those that directly precede it; none if there is no error."""
    chain: list[Entry] = []
    for entry in reversed(entries):
        if chain and not (entry.is_error and chain[0].seconds - entry.seconds <= CHAIN_SECONDS):
            break
        if entry.is_error:
            chain.append(entry)
    return chain[::-1]
