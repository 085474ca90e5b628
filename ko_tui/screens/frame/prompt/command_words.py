"""The words after a ``:`` command: the options of ``ko-tui NAME`` that its screen honours, and the rest."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.commands.query_fields import query_fields
from ko_tui.backend.model.names.syntax import KINDS_BY_ALIAS
from ko_tui.backend.paths.trace.request import SETTINGS
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import is_address
from ko_tui.queries import QUERIES
from ko_tui.query_loader import load_query
from ko_tui.util.regex import regex


class ScreenOption(NamedTuple):
    """An option by its names, the usual one first. Without ``choices`` it takes any value, if it takes one."""

    names: tuple[str, ...]
    takes_value: bool = True
    choices: tuple[str, ...] = ()


SCREEN_FLAGS: Mapping[str, Sequence[str]] = {
    "status": ["--watch"],
    "pods": ["-n", "-l", "-k", "--by", "--problems"],
    "trace": ["-n", "--backend", "--ct", "--select-id", "--engine", "-v"],
    "reach": ["-n", "--from", "--to", "--by", "--all", "--all-nodes"],
    "changes": ["-n", "--since", "--all", "--effects"],
    "drops": ["--all", "--watch"],
    "tcpdump": ["-c", "-w", "--seconds", "--also"],
}
"""The options that each mode honours. Their other names and their values come from the query of the mode."""
_NOT_FIELDS = {
    "-n": ScreenOption(("-n", "--namespace")),
    "-l": ScreenOption(("-l", "--selector")),
    "-k": ScreenOption(("-k",)),
}

SCREEN_EQUIVALENTS: Mapping[str, str] = {
    "--at": N_("Run :at TIME first."),
    "--context": N_("Run :ctx NAME first."),
    "--why-not": N_("Press w on the result."),
    "--reply": N_("Press b on the result."),
    "--compare": N_("Type :compare on the result."),
    "--raw": N_("Press R on the result."),
    "--csv": N_("Press s to save the view."),
    "--help": N_("Press ? for help."),
}
"""For an option that is refused, what does the same on the screen."""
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
        elif word.startswith("/"):
            rest += [word, *words]
        elif _OPTION.fullmatch(word):
            option = _find_option(mode, word.partition("=")[0], name or mode)
            options.setdefault(option.names[0], []).append(_read_value(option, word, words))
        else:
            rest.append(word)
    typed = text.strip() if len(rest) == len(_WORD.findall(text)) else " ".join(rest)
    return GivenWords(options, _unquoted(typed))


def screen_options(mode: str) -> list[ScreenOption]:
    """Return the options that a mode honours. This imports the query of the mode."""
    return [_NOT_FIELDS.get(flag) or _query_option(mode, flag) for flag in SCREEN_FLAGS.get(mode, ())]


def _query_option(mode: str, flag: str) -> ScreenOption:
    query_type = load_query(QUERIES[mode])
    field = next(field for field in query_fields(query_type) if flag in field.flags)
    names = (flag, *(name for name in field.flags if name != flag))
    return ScreenOption(names, field.value_type is not bool, field.choices)


def _find_option(mode: str, given: str, command: str) -> ScreenOption:
    honoured = screen_options(mode)
    for option in honoured:
        if given in option.names:
            return option
    advice = tr("It takes no options in the TUI.")
    if honoured:
        advice = tr("Options: {names}", names=" ".join(option.names[0] for option in honoured))
    if mode == "trace" and given in (f"--{setting.option}" for setting in SETTINGS):
        advice = tr("Write it as {name}=VALUE.", name=given.removeprefix("--"))
    if given in SCREEN_EQUIVALENTS:
        advice = tr(SCREEN_EQUIVALENTS[given])
    raise UsageError(
        tr(":{command} does not take {option}.", command=command, option=given),
        advice,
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


def split_filter(text: str) -> tuple[str, str]:
    """Split ``ARGUMENTS /FILTER`` at the first word that begins with a slash. ``ns/name`` is not split."""
    arguments, _, filter_text = f" {text}".partition(" /")  # the space lets the first word be the filter
    return arguments.strip(), filter_text


def option_names(mode: str, typed: str) -> list[str]:
    """Return the names of a mode's options that begin with a text."""
    return [name for option in screen_options(mode) for name in option.names if name.startswith(typed)]


def trace_line(words: GivenWords) -> str:
    """Return the options of ``ko-tui trace`` as the line of a packet: ``--ct new`` is ``ct=new``."""
    packet = words.rest.split()
    if namespace := words.value("-n"):
        packet = [word for word in packet if word not in ("->", "to", "→")]
        packet[:2] = (_qualified(endpoint, namespace) for endpoint in packet[:2])
    for name, values in words.options.items():
        if name.startswith("--"):
            value = ";".join(values) if name == "--ct" else values[-1]
            packet.append(f"{name.removeprefix('--')}={shlex.quote(value)}")
    return " ".join(packet)


def _qualified(endpoint: str, namespace: str) -> str:
    """Return a pod, workload or Service with its namespace, and any other endpoint as it is."""
    kind, _, name = endpoint.rpartition("/")
    has_address = is_address(endpoint) or is_address(endpoint.rpartition(":")[0])
    is_dns_name = not kind and "." in name.partition("@")[0]
    if has_address or is_dns_name or kind not in ("", *KINDS_BY_ALIAS):
        return endpoint
    return f"{kind}/{namespace}/{name}".removeprefix("/")
