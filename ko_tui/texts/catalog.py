"""Texts whose key is data: stages, registers, fields and log messages.

``aborted = "..."`` in the table ``[causes]`` of ``texts/clues.toml`` has the key ``clues.causes.aborted``. The keys of
``texts/explain.toml`` have no prefix. In a translation, the key is the gettext context. All other texts are written
where they are used: see ``i18n.py``.
"""

from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any

from ko_tui.texts.i18n import Phrase, current_language, translate
from ko_tui.util.data_files import load_toml

DIRECTORY = Path(__file__).parent
_UNPREFIXED = "explain"


def text_for(key: str, row: object = None, /, **values: object) -> str:
    """Return the text for a key in the current language; the key itself if it has no text.

    Placeholders are filled from ``values``, and from the fields of the struct ``row``. If the text has the forms
    ``KEY.one``, ``KEY.many`` and perhaps ``KEY.none``, the value ``count`` selects one.
    """
    if not has_text(key):
        key = _plural_key(key, values.get("count"))
    template = _template(key)
    if template is None:
        return Phrase("{key}", {"key": key})
    fields = {name: getattr(row, name) for name in getattr(row, "__slots__", ())}
    return Phrase(template, fields | values, key)


def has_text(key: str) -> bool:
    """Return whether a key has a text."""
    return _template(key) is not None


def find_text(key: str) -> str | None:
    """Return the text for a key, or None if it has no text."""
    return text_for(key) if has_text(key) else None


def read_entry(file: str, name: str) -> Any:
    """Return a top-level text or table of a file in the current language, or None if the file lacks it."""
    entry = read_texts(file).get(name)
    key = f"{file}.{name}"
    if isinstance(entry, dict):
        return {part: translate(text, current_language(), f"{key}.{part}") for part, text in entry.items()}
    return entry and translate(entry, current_language(), key)


@cache
def read_texts(file: str) -> Mapping[str, Any]:
    """Return the English content of a file, such as ``clues`` or ``ovn/stages``."""
    return load_toml(DIRECTORY / f"{file}.toml")


@cache
def texts_by_key(file: str) -> Mapping[str, str]:
    """Return the English texts of a file by their full keys."""
    return dict(_flatten(read_texts(file), "" if file == _UNPREFIXED else f"{file}."))


def _plural_key(key: str, count: object) -> str:
    """Return the key of the form for ``count``; ``key`` if the text has no forms."""
    if count == 0 and has_text(f"{key}.none"):
        return f"{key}.none"
    form = f"{key}.one" if count == 1 else f"{key}.many"
    return form if has_text(form) else key


def _template(key: str) -> str | None:
    prefix = key.partition(".")[0]
    return texts_by_key(prefix if prefix in _prefixes() else _UNPREFIXED).get(key)


@cache
def _prefixes() -> frozenset[str]:
    return frozenset(path.stem for path in DIRECTORY.glob("*.toml"))


def _flatten(table: Mapping[str, Any], prefix: str) -> Iterator[tuple[str, str]]:
    for name, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}", value
