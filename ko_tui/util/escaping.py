"""Make text from a cluster safe for a terminal, by escaping its control characters."""

import json
import time
import unicodedata
from collections.abc import Iterable

from ko_tui.texts.i18n import english

MAX_DEPTH = 100
_KEEP = "\n\t"


def visible(text: str) -> str:
    """Return text with control, bidirectional-override and unassigned characters as escapes such as ``\\x1b``."""
    if text.isascii() and text.isprintable():
        return text
    return "".join(_escape(c) for c in text)


def one_line(text: str) -> str:
    """Return text as :func:`visible` does, with line ends and tabs escaped too."""
    if text.isprintable():
        return text
    return visible(text).replace("\n", "\\n").replace("\t", "\\t")


def utc_time(seconds: float) -> str:
    """Return a ``time.time()`` value in RFC 3339 form: ``2026-12-22T02:53:52Z``."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def check_nesting_depth[T](value: T) -> T:
    """Return a parsed value unchanged. Raises RecursionError if it is nested deeper than MAX_DEPTH."""
    level: list[object] = [value]
    for _ in range(MAX_DEPTH):
        level = [child for parent in level for child in _children(parent)]
        if not level:
            return value
    raise RecursionError


def _children(value: object) -> Iterable[object]:
    if isinstance(value, dict):
        return value.values()
    return value if isinstance(value, list) else ()


def json_text(value: object, *, indent: int | None = None) -> str:
    """Return ``value`` as JSON. Non-ASCII letters stay; control characters, such as U+009B, are escaped."""
    text = json.dumps(_in_english(value), ensure_ascii=False, indent=indent)
    if text.isprintable():
        return text
    return "".join(c if c == "\n" or c.isprintable() else json.dumps(c)[1:-1] for c in text)


def _in_english(value: object) -> object:
    """Return a JSON value with each phrase in English."""
    if isinstance(value, str):
        return english(value)
    if isinstance(value, dict):
        return {_in_english(key): _in_english(item) for key, item in value.items()}
    return [_in_english(item) for item in value] if isinstance(value, list | tuple) else value


def _escape(character: str) -> str:
    if character in _KEEP or character.isprintable():
        return character
    if unicodedata.category(character) == "Zs":
        return character
    code = ord(character)
    return f"\\x{code:02x}" if code < 256 else f"\\u{code:04x}"
