"""Check and convert the keys that the configuration file assigns."""

import unicodedata
from collections.abc import Iterator, Mapping

from textual.binding import Binding
from textual.keys import KEY_TO_UNICODE_NAME, REPLACED_KEYS, Keys, format_key

from ko_tui.texts.i18n import N_, tr
from ko_tui.util.suggestions import did_you_mean, most_similar
from ko_tui.widgets.shortcuts import Shortcut

RESERVED_KEYS = {
    "ctrl+a": N_("screen and readline"),
    "ctrl+b": "tmux",
    "ctrl+s": N_("the terminal's flow control"),
    "ctrl+q": N_("the terminal's flow control"),
    "ctrl+c": N_("stopping the running task"),
}
_NAMED = {key.value for key in Keys} | set(KEY_TO_UNICODE_NAME) | set(REPLACED_KEYS)


def textual_keymap(keys: Mapping[str, str]) -> dict[str, str]:
    """Return the keymap with Textual's names of keys: ``?`` is question_mark."""
    return {name: ",".join(split_keys(text)) for name, text in keys.items()}


def split_keys(text: str) -> list[str]:
    """Return the keys of a comma-separated list."""
    return [
        binding.key for binding in Binding.make_bindings((key, "") for key in text.split(",") if key.strip())
    ]


def key_text(key: str) -> str:
    """Return a key as it is shown: ``?`` for question_mark."""
    modifiers, plus, name = key.rpartition("+")
    return f"{modifiers}{plus}{format_key(name)}".replace("⏎", "enter")


class ShortcutKeys:
    """The keys of the shortcuts, with those that are ``configured`` by their ids in place of the defaults."""

    def __init__(self, configured: Mapping[str, str]) -> None:
        self.keys = {each: split_keys(configured.get(each.id, each.keys)) or [""] for each in Shortcut}
        self._shortcuts = {key: shortcut for shortcut, keys in self.keys.items() for key in keys}
        self.first = {shortcut.id: key_text(keys[0]) for shortcut, keys in self.keys.items()}

    def shortcut(self, key: str) -> Shortcut | None:
        """Return the shortcut that has a key, by Textual's name of it."""
        return self._shortcuts.get(key)

    def shown(self, shortcut: Shortcut) -> str:
        """Return the first key of a shortcut."""
        return self.first[shortcut.id]

    def all_shown(self, shortcut: Shortcut) -> str:
        """Return the first key of a shortcut, and its others that are one character."""
        others = (text for text in map(key_text, self.keys[shortcut][1:]) if len(text) == 1)
        return " ".join([self.shown(shortcut), *others])


def keymap_problems(keys: Mapping[str, str]) -> list[str]:
    """Return a sentence for each mistake in a keymap: unknown names, invalid or reserved keys, and conflicts."""
    ids = {shortcut.id for shortcut in Shortcut}
    problems: list[str] = []
    for name, text in keys.items():
        if name not in ids:
            hint = did_you_mean(most_similar(name.rpartition(".")[2], ids)) or tr("See ko-tui config --keys.")
            problems.append(tr("Unknown command in [keys]: {name!r}. {hint}", name=name, hint=hint))
        problems += filter(None, (_key_problem(name, key) for key in split_keys(text)))
    return [*problems, *_conflicts(keys)]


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


def _conflicts(keys: Mapping[str, str]) -> Iterator[str]:
    owners: dict[str, str] = {}
    for shortcut in Shortcut:
        for key in split_keys(keys.get(shortcut.id, shortcut.keys)):
            owner = owners.setdefault(key, shortcut.id)
            if owner != shortcut.id:
                yield tr(
                    "The key {key} is assigned to {first} and {second}. Only one works.",
                    key=key,
                    first=owner,
                    second=shortcut.id,
                )
