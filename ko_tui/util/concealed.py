"""Secrets on a command line. They are replaced before it is parsed, so no message, log or advice can repeat them."""

from collections.abc import Sequence
from typing import Self

from ko_tui.util.regex import regex

_SECRET_OPTION = regex(r"--[\w-]*(token|passw(?:or)?d|secret|key-data)")
_URL_OPTIONS = ("--server", "-s", "--proxy-url")
_USER_INFO = regex(r"^([\w+.-]+://)?.*@")


class Concealed(str):
    """A placeholder, such as ``TOKEN``. Only :func:`reveal` returns the value that it stands for."""

    __slots__ = ("value",)
    value: str

    def __new__(cls, placeholder: str, value: str = "") -> Self:
        concealed = super().__new__(cls, placeholder)
        concealed.value = value
        return concealed


def reveal(text: str) -> str:
    """Return the value of a placeholder, and any other text as it is."""
    return text.value if isinstance(text, Concealed) else text


def conceal(args: Sequence[str]) -> list[str]:
    """Return the words of a command line with a placeholder for each secret. Such an ``OPTION=VALUE`` is split."""
    words: list[str] = []
    for arg in args:
        option, _, value = arg.partition("=")
        if arg.startswith("-s") and "://" in option:
            option = "-s"
            value = arg[2:]
        if placeholder := _placeholder(words[-1] if words else "", arg):
            words.append(placeholder)
        elif placeholder := _placeholder(option, value):
            words += [option, placeholder]
        else:
            words.append(arg)
    return words


def _placeholder(option: str, value: str) -> Concealed | None:
    if value and (secret := _SECRET_OPTION.fullmatch(option)):
        return Concealed(secret[1].upper(), reveal(value))
    if option in _URL_OPTIONS and "@" in value:
        return Concealed(_USER_INFO.sub(r"\1USER:PASSWORD@", value), reveal(value))
    return None
