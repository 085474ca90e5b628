"""Punctuation for the texts of explanations, in the current language."""

from collections.abc import Iterable, Sequence

from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

MAX_NAMED = 3
_FIELD_NAME = regex(r"[a-z]+(\d+\b|\d*\[|\.\w|_\w)")  # reg0, reg0[2], flags.loopback, ct_label


def join_list(items: Iterable[str]) -> str:
    """Return the items of a list, separated by commas. Chinese has a comma of its own for lists."""
    return text_for("join.list").join(items)


def in_parentheses(text: str | None) -> str:
    """Return ``" (text)"``, to be appended to another text; "" for an empty text."""
    return tr(" ({text})", text=text) if text else ""


def capitalize(text: str) -> str:
    """Return the text with a capital first letter, unless it starts with a name such as ``reg0[2]``."""
    if not text[:1].isascii() or _FIELD_NAME.match(text):
        return text
    return text[:1].upper() + text[1:]


def first_names(names: Sequence[str]) -> str:
    """Return the first MAX_NAMED names, with an ellipsis if there are more."""
    text = ", ".join(names[:MAX_NAMED])
    return f"{text} ..." if len(names) > MAX_NAMED else text
