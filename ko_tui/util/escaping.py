"""Text from a cluster, safe for a terminal: control characters are shown, not obeyed."""

from __future__ import annotations

import time
import unicodedata
from typing import TypeVar

from ko_tui.i18n import english

T = TypeVar("T")
_KEEP = "\n\t"


def visible(text: str) -> str:
    """Control, bidirectional-override and unassigned characters become ``\\x1b``-like escapes."""
    if text.isascii() and text.isprintable():
        return text
    return "".join(_shown(c) for c in text)


def one_line(text: str) -> str:
    """The same on one line: line ends and tabs are shown as escapes too."""
    if text.isprintable():
        return text
    return visible(text).replace("\n", "\\n").replace("\t", "\\t")


def utc_time(seconds: float) -> str:
    """Return a time.time() as JSON has it here: ``2026-12-22T02:53:52Z``."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def check_nesting_depth(value: T) -> T:
    """Return what was read from a file. Raises RecursionError where it is nested deeper than 100."""
    level: list[object] = [value]
    for _ in range(100):
        level = [
            part
            for each in level
            if isinstance(each, dict | list)
            for part in (each.values() if isinstance(each, dict) else each)
        ]
        if not level:
            return value
    raise RecursionError


def json_text(value: object, *, indent: int | None = None) -> str:
    """Return ``value`` as JSON. Non-ASCII letters stay; characters that a terminal obeys are escaped, as U+009B."""
    import json

    text = json.dumps(_in_english(value), ensure_ascii=False, indent=indent)
    if text.isprintable():
        return text
    return "".join(c if c == "\n" or c.isprintable() else json.dumps(c)[1:-1] for c in text)


def _in_english(value: object) -> object:
    """Return a value of JSON with each phrase in English."""
    if isinstance(value, str):
        return english(value)
    if isinstance(value, dict):
        return {_in_english(key): _in_english(item) for key, item in value.items()}
    return [_in_english(item) for item in value] if isinstance(value, list | tuple) else value


def _shown(character: str) -> str:
    if character in _KEEP or character.isprintable():
        return character
    if unicodedata.category(character) == "Zs":
        return character
    code = ord(character)
    return f"\\x{code:02x}" if code < 256 else f"\\u{code:04x}"
