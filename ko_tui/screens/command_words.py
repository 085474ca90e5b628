"""The words behind a ``:`` command: the options of ``ko-tui NAME`` that its screen honours, and the rest."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.trace.request import SETTINGS
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.packet import is_address
from ko_tui.util.regex import regex


class ScreenOption(NamedTuple):
    """An option by its names, the usual one first. Without ``choices`` it takes any value, if it takes one."""

    names: tuple[str, ...]
    takes_value: bool = True
    choices: tuple[str, ...] = ()


def _flags(*names: str) -> list[ScreenOption]:
    return [ScreenOption((name,), takes_value=False) for name in names]


def _values(*names: str) -> list[ScreenOption]:
    return [ScreenOption((name,)) for name in names]


_NAMESPACE = ScreenOption(("-n", "--namespace"))
OPTIONS: Mapping[str, Sequence[ScreenOption]] = {
    "status": _flags("--watch"),
    "pods": [
        _NAMESPACE,
        *_values("-l", "-k"),
        ScreenOption(("--by",), choices=("pod", "workload", "namespace")),
        *_flags("--problems"),
    ],
    "trace": [
        _NAMESPACE,
        *_values(*(f"--{setting.option}" for setting in SETTINGS if setting.name != "backend")),
        ScreenOption(("--backend", "--lb-dst")),
        ScreenOption(("-v", "--verbose"), takes_value=False),
    ],
    "reach": [
        _NAMESPACE,
        *_values("--from", "--to"),
        ScreenOption(("--by",), choices=("namespace", "subnet", "node", "pod")),
        *_flags("--all"),
    ],
    "changes": [_NAMESPACE, *_values("--since"), *_flags("--all", "--effects")],
    "drops": _flags("--all"),
    "what-if": [_NAMESPACE, *_flags("--delete", "--all")],
    "capture": [
        ScreenOption(("-c", "--count")),
        ScreenOption(("-w", "--write")),
        *_values("--seconds", "--also"),
    ],
}
"""By mode. A screen that is not listed has none."""
NBCTL = ("nbctl", "ovn-nbctl")
# What does the same on the screen, for an option that is refused.
_INSTEAD: Mapping[str, str] = {
    "--at": tr("Run :at TIME first."),
    "--context": tr("Run :ctx NAME first."),
    "--once": tr("Press U in Drops to pause."),
    "--packets": tr("Press m in Drops."),
    "--why-not": tr("Press w on the result."),
    "--reply": tr("Press b on the result."),
    "--compare": tr("Press = on the result."),
    "--raw": tr("Press R on the result."),
    "--csv": tr("Press s to save the view."),
    "--html": tr("Press s to save the view."),
    "--help": tr("Press ? for help."),
}
_DATE_AND_TIME = r"\d{4}-\d\d-\d\d \d\d?:\d\d\S*"  # one word, also without quotes
_WORD = regex(rf"""{_DATE_AND_TIME}|(?:'[^']*'|"[^"]*"|\S)+""")
_OPTION = regex(r"--?[A-Za-z][\w-]*(?:=.*)?")


class GivenWords(NamedTuple):
    """``options``: the values of each that was given, by its usual name. ``rest``: the other words, as typed."""

    options: Mapping[str, Sequence[str]]
    rest: str = ""

    def value(self, name: str) -> str:
        """Return the last value of an option; "" if it was not given."""
        return self.options.get(name, [""])[-1]

    def __str__(self) -> str:
        given = (
            f"{name} {shlex.quote(value)}" if value else name
            for name, values in self.options.items()
            for value in values
        )
        return " ".join([*given, self.rest]).strip()


NO_WORDS = GivenWords({})


def read_words(mode: str, text: str, name: str = "") -> GivenWords:
    """Return the options and the rest of what follows the command ``name`` of a mode.

    ``--``, a word that begins with a slash, and a command of ovn-nbctl end the options. Raises UsageError that names
    an option which the screen does not honour.
    """
    options: dict[str, list[str]] = {}
    rest: list[str] = []
    words = iter(_WORD.findall(text))
    for word in words:
        if word == "--":
            rest += words
        elif _ends_options(mode, word):
            rest += [word, *words]
        elif _OPTION.fullmatch(word):
            option = _find_option(mode, word.partition("=")[0], name or mode)
            options.setdefault(option.names[0], []).append(_read_value(option, word, words))
        else:
            rest.append(word)
    typed = text.strip() if len(rest) == len(_WORD.findall(text)) else " ".join(rest)
    return GivenWords(options, typed if mode == "what-if" else _unquoted(typed))


def _ends_options(mode: str, word: str) -> bool:
    """Return whether a word begins a filter; in what-if, where a path begins with a slash, a command of ovn-nbctl."""
    return word in NBCTL if mode == "what-if" else word.startswith("/")


def _find_option(mode: str, given: str, command: str) -> ScreenOption:
    honoured = OPTIONS.get(mode, ())
    for option in honoured:
        if given in option.names:
            return option
    advice = tr("It takes no options on the screen.")
    if honoured:
        advice = tr("Options: {names}", names=" ".join(option.names[0] for option in honoured))
    raise UsageError(
        tr(":{command} does not take {option}.", command=command, option=given),
        _INSTEAD.get(given, advice),
    )


def _read_value(option: ScreenOption, word: str, following: Iterator[str]) -> str:
    """Return the value of an option, from its own word or the next; "" for a flag. Raises UsageError."""
    name, sign, value = word.partition("=")
    if not option.takes_value:
        if sign:
            raise UsageError(tr("{option} takes no value.", option=name))
        return ""
    value = value if sign else next(following, "")
    if not value or _OPTION.fullmatch(value):
        raise UsageError(tr("{option} needs a value.", option=name))
    value = _unquoted(value)
    if option.choices and value not in option.choices:
        raise UsageError(
            tr("Unknown value of {option}: {value}.", option=name, value=value),
            tr("Values: {names}", names=", ".join(option.choices)),
        )
    return value


def _unquoted(text: str) -> str:
    """Return a text without the quotes around all of it. Backslashes stay: it may be a regular expression."""
    is_quoted = len(text) > 1 and text[0] in "'\"" and text.find(text[0], 1) == len(text) - 1
    return text[1:-1] if is_quoted else text


def split_words(text: str) -> list[str]:
    """Return the words of a line; quotes keep spaces within one."""
    return [_unquoted(word) for word in _WORD.findall(text)]


def option_names(mode: str, begun: str) -> list[str]:
    """Return the options of a mode that complete a word; none unless it begins with a dash."""
    names = (name for option in OPTIONS.get(mode, ()) for name in option.names)
    return [name for name in names if begun.startswith("-") and name.startswith(begun)]


def trace_line(words: GivenWords) -> str:
    """Return the options of ``ko-tui trace`` as the line of a packet: ``--ttl 1`` is ``ttl=1``."""
    packet = words.rest.split()
    if namespace := words.value("-n"):
        packet = [word for word in packet if word not in ("->", "to", "→")]
        packet[:2] = (_qualified(end, namespace) for end in packet[:2])
    for name, values in words.options.items():
        if name.startswith("--"):
            value = ";".join(values) if name == "--ct" else values[-1]
            packet.append(f"{name.removeprefix('--')}={shlex.quote(value)}")
    return " ".join(packet)


def _qualified(end: str, namespace: str) -> str:
    """Return a pod or Service with its namespace; any other end of a trace as it is."""
    kind, _, name = end.rpartition("/")
    if kind not in ("", "pod", "svc", "service") or is_address(end) or is_address(end.rpartition(":")[0]):
        return end
    return f"{kind}/{namespace}/{name}".removeprefix("/")
