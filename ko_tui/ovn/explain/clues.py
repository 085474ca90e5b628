"""Look up what a text shows in ``data/clues.toml``: the cause of an error, its topic, or a fact of one line."""

import re
from collections.abc import Sequence
from functools import cache
from itertools import groupby
from typing import NamedTuple

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.output.log_prefixes import split_prefix
from ko_tui.texts.catalog import text_for
from ko_tui.util.regex import regex

MAX_LINES = 500  # of one output that are looked up
MAX_LENGTH = 300  # characters of a line that are searched
MAX_HISTORY = 6
_HISTORY = ("allocated", "released")  # facts whose order matters
# Facts with the earlier ones that they make obsolete.
_REPLACES = {
    "leader": ("standby",),
    "standby": ("leader",),
    "started": ("standby", "waits_for_caches"),
    "handled": ("standby", "waits_for_caches"),
    "connected": ("waits_for_central",),
    "gateway_ready": ("cni_started",),
    "address_not_kept": ("address_kept",),
}


class Clue(NamedTuple):
    """The meaning of a line. ``table`` and ``key`` name its entry."""

    table: str
    key: str
    text: str


def system_cause(error: str) -> str:
    """Return the meaning of the low-level error within a text; "" if it has none."""
    clue = _find("causes", error, re.IGNORECASE)
    return clue.text if clue else ""


def error_type(error: str) -> str:
    """Return what the wording of an error shows about its cause; "" if nothing. The innermost part decides."""
    parts = reversed(error[-MAX_LENGTH:].split(": "))
    return next((clue.text for part in parts if (clue := _find("wordings", part, re.IGNORECASE))), "")


def topic_of(module: str, text: str) -> str:
    """Return what a message is about and where to look next; "" if unknown."""
    clue = (
        _find("topics", module, re.IGNORECASE)
        or _find("topics", text[:MAX_LENGTH], re.IGNORECASE)
        or _find("origins", module)
    )
    return clue.text if clue else ""


def line_clue(line: str) -> Clue | None:
    """Return the problem or fact that a line shows by itself, or None."""
    line = line.strip(" `")[:MAX_LENGTH]
    return _find("problems", line) or _find("facts", split_prefix(line).text)


def text_clues(text: str) -> list[Clue]:
    """Return the clues of the last lines of a text."""
    return list(filter(None, map(line_clue, text.splitlines()[-MAX_LINES:])))


def sentences(clues: Sequence[Clue], table: str) -> list[str]:
    """Return the last text of each current entry of ``problems`` or ``facts``, then the last address changes."""
    clues = [clue for clue in clues if clue.table == table]
    latest: dict[str, str] = {}
    for clue in clues:
        for obsolete in (clue.key, *_REPLACES.get(clue.key, ())):
            latest.pop(obsolete, None)
        if clue.key not in _HISTORY:
            latest[clue.key] = clue.text
    history = [text for text, _ in groupby(clue.text for clue in clues if clue.key in _HISTORY)]
    return [*latest.values(), *history[-MAX_HISTORY:]]


def _find(table: str, text: str, flags: int = 0) -> Clue | None:
    for key, pattern in _patterns(table, flags).items():
        if match := pattern.search(text):
            return Clue(table, key, text_for(f"clues.{table}.{key}", **match.groupdict()))
    return None


@cache
def _patterns(table: str, flags: int) -> dict[str, re.Pattern[str]]:
    return {key: regex(pattern, flags) for key, pattern in read_data("clues")[table].items()}
