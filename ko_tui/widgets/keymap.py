"""Check and convert the keys that the configuration file assigns."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Iterator, Mapping

from textual.keys import KEY_TO_UNICODE_NAME, REPLACED_KEYS, Keys

from ko_tui.i18n import N_, tr
from ko_tui.util.suggestions import did_you_mean, most_similar
from ko_tui.widgets.commands import Command
from ko_tui.widgets.textual_compat import key_name

RESERVED_KEYS = {
    "ctrl+a": N_("screen and readline"),
    "ctrl+b": "tmux",
    "ctrl+s": N_("the terminal's flow control"),
    "ctrl+q": N_("the terminal's flow control"),
    "ctrl+c": N_("stopping the running task"),
}
_ANY_SCREEN = "everywhere"
_ANY_LIST = "lists"
_NAMED = {key.value for key in Keys} | set(KEY_TO_UNICODE_NAME) | set(REPLACED_KEYS)
Placed = tuple[str, Command]  # a place and a command of it


def textual_keymap(keys: Mapping[str, str]) -> dict[str, str]:
    """Return the keymap with Textual's names of keys: ``?`` is question_mark."""
    return {name: ",".join(split_keys(text)) for name, text in keys.items()}


def split_keys(text: str) -> list[str]:
    """Return the keys of a comma-separated list."""
    return [key_name(key) if len(key) == 1 else key for key in map(str.strip, text.split(",")) if key]


def keymap_problems(keys: Mapping[str, str], commands: Iterable[Placed]) -> list[str]:
    """Return a sentence for each mistake in a keymap: unknown commands, invalid or reserved keys, and conflicts."""
    placed = list(commands)
    ids = {command.id for _, command in placed}
    problems: list[str] = []
    for name, text in keys.items():
        if name not in ids:
            hint = did_you_mean(most_similar(name, ids)) or tr("See ko-tui config --keys.")
            problems.append(tr("Unknown command in [keys]: {name!r}. {hint}", name=name, hint=hint))
        problems += filter(None, (_key_problem(name, key) for key in split_keys(text)))
    moved = {name: split_keys(text) for name, text in keys.items() if name in ids}
    return [*problems, *dict.fromkeys(_clashes(moved, placed))]


def _key_problem(name: str, key: str) -> str:
    if not _is_key(key):
        return tr("Unknown key for {name} in [keys]: {key!r}.", name=name, key=key)
    if key in RESERVED_KEYS:
        return tr(
            "The key {key} for {name} is reserved for {use}.", key=key, name=name, use=tr(RESERVED_KEYS[key])
        )
    return ""


def _is_key(key: str) -> bool:
    base = key.rpartition("+")[2] or "+"
    if len(base) == 1 or base in _NAMED or (base[0] == "f" and base[1:].isdecimal()):
        return True
    try:
        return bool(unicodedata.lookup(base.replace("_", " ").upper()))
    except KeyError:
        return False


def _clashes(moved: Mapping[str, list[str]], placed: list[Placed]) -> Iterator[str]:
    for place, command in placed:
        for key in moved.get(command.id, ()):
            for other_place, other in placed:
                meet = place == other_place or {_ANY_SCREEN, _ANY_LIST} & {place, other_place}
                if meet and other.id != command.id and key in moved.get(other.id, split_keys(other.key)):
                    yield _describe_clash(key, command, place, other, other_place, both=other.id in moved)


def _describe_clash(
    key: str, command: Command, place: str, other: Command, other_place: str, *, both: bool
) -> str:
    """Describe that ``command`` was given a key of ``other``. With ``both``, the keymap gave it to both."""
    if (place == _ANY_LIST) != (other_place == _ANY_LIST):
        winner, loser = (command, other) if place == _ANY_LIST else (other, command)
        return tr(
            "In lists, the key {key} runs {winner} instead of {loser}.",
            key=key,
            winner=winner.id,
            loser=loser.id,
        )
    if both:
        first, second = sorted((command.id, other.id))
        return tr(
            "The key {key} is assigned to {first} and {second}. Only one works.",
            key=key,
            first=first,
            second=second,
        )
    return tr(
        "The key {key} now runs {winner} instead of {loser}. See [keys] in the configuration file.",
        key=key,
        winner=command.id,
        loser=other.id,
    )
