"""Every text that a person reads, by its key, in each language.

The files are ``LANGUAGE/AREA.toml``: ``no_port = "Port {port} not found."`` in ``en/tracing.toml`` is the text
``tracing.no_port``. The explanations of OVN are in ``explain.toml``, under the whole key. The same files in another
language have the same keys and blanks; what they lack stays English, and tests/unit/test_translation.py names it.

Results carry a :class:`Phrase`: the key and its facts. :func:`tr` gives its words in the person's language when they
are shown; logs and JSON have the English ones. Labels and messages that are written where they are shown, in screens,
the command line and ``render``, are their own key: their translations are in ``LANGUAGE/interface``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache, lru_cache, partial
from pathlib import Path
from shlex import quote
from string import Formatter
from typing import Any, Literal, Self, get_args

from ko_tui.data_files import load_toml
from ko_tui.regex import regex

Language = Literal["en", "zh"]
LANGUAGES: tuple[Language, ...] = get_args(Language)
ENGLISH = "en"
WIDE = "：，。；（）？！"  # punctuation without a space beside it
_HERE = Path(__file__).parent
_EXPLANATIONS = "explain"
_LETTERS = regex(r"[A-Za-z]{2}")
_BLANK = regex(r"{[^{}]*}")
_SIGNS = ((" and ", " 和 "), ("; ", "；"), (": ", "："), (", ", "，"), (". ", "。"))
_language = ENGLISH


class Phrase(str):
    """A finished English text that keeps its key and its values.

    ``Phrase("No node {node}.", node="n1") == "No node n1."``: logs, JSON and comparisons use it as any string.
    :func:`tr` looks up ``key`` and fills in ``values``; it translates values that are phrases.
    Texts that stand in a command of the template are quoted for a shell; phrases are inserted as they are.
    """

    __slots__ = ("finish", "key", "template", "values")
    template: str
    key: str  # of the text; "" for one that is its own key
    values: dict[str, Any]
    finish: Callable[[str], str] | None  # changes the text in every language

    def __new__(cls, template: str, /, **values: object) -> Self:
        if isinstance(template, Phrase):
            return cls._made(template.template, template.key, template.values | values)
        return cls._made(template, "", values)

    @classmethod
    def of(cls, key: str, /, **values: object) -> Self:
        """Return the text that the files have by ``key``; of one with forms, the one for the value ``count``.

        Instead of the key a phrase may be given, which may still lack values.
        """
        if isinstance(key, Phrase):
            return cls(key, **values)
        template = template_of(ENGLISH, key)
        if template is None:
            count = values.get("count")
            form = "one" if count == 1 else "many"
            none = template_of(ENGLISH, f"{key}.none") if count == 0 else None
            key = f"{key}.{form}" if none is None else f"{key}.none"
            template = template_of(ENGLISH, key)
            assert template is not None, key
        return cls._made(template, key, values)

    @classmethod
    def _made(cls, template: str, key: str, values: dict[str, Any]) -> Self:
        phrase = super().__new__(cls, template.format(**for_shell(template, values)) if values else template)
        phrase.template, phrase.key, phrase.values, phrase.finish = template, key, values, None
        return phrase

    def filled_with(self, values: dict[str, Any]) -> Self:
        """Return the same text with other values."""
        return self._made(self.template, self.key, values)

    def finished(self, change: Callable[[str], str]) -> Phrase:
        """Return the phrase with ``change`` made to its text, in English and after translation."""
        phrase = super().__new__(Phrase, change(str(self)))
        phrase.template, phrase.key, phrase.values, phrase.finish = (
            self.template, self.key, self.values, change,
        )  # fmt: skip
        return phrase

    def __add__(self, other: str) -> Phrase:
        return join("", (self, other))

    def __radd__(self, other: str) -> Phrase:
        return join("", (other, self))

    def __reduce__(self) -> tuple[Any, ...]:
        return partial(Phrase._made, self.template, self.key, self.values), ()


def encode_phrase(value: object) -> str:
    """Return a phrase as a plain string, as ``enc_hook`` of msgspec, which does not take subclasses of str."""
    if isinstance(value, Phrase):
        return str(value)
    raise NotImplementedError(f"{type(value).__name__} cannot be encoded")


def plural(count: int, one: str, many: str, /, *, none: str = "", **values: object) -> Phrase:
    """Return the phrase for one thing, for several, or for ``none``; ``{count}`` is the number."""
    return Phrase(one if count == 1 else many if count or not none else none, count=count, **values)


def join(separator: str, parts: Iterable[str]) -> Phrase:
    """Join texts as ``separator.join(parts)`` does; each part keeps its own template."""
    values = {f"part{number}": part for number, part in enumerate(parts)}
    return Phrase(separator.join(f"{{{name}}}" for name in values), **values)


# -- In the person's language --


def pick_language(flag: str | None, config: str | None, environ: Mapping[str, str]) -> Language:
    """Return the language to use: the flag, else the configuration, else the locale, else English.

    A locale such as ``zh_CN.UTF-8`` counts by its first two letters; ``C`` and anything unknown is English.
    """
    candidates = [flag, config]
    candidates += [environ.get(name) for name in ("LC_ALL", "LC_MESSAGES", "LANG")]
    for text in candidates:
        if text:
            prefix = text.strip().lower()[:2]
            return next((language for language in LANGUAGES if language == prefix), "en")
    return "en"


def speak(language: str) -> None:
    """From now on :func:`tr` gives this language (``en``, ``zh``)."""
    global _language
    _language = language


def spoken() -> str:
    """The language that :func:`tr` gives."""
    return _language


def tr(text: str, /, **values: object) -> str:
    """Return ``text``, filled with ``values``, in the language of the interface; in English without a translation."""
    if _language == ENGLISH:
        return text.format(**values) if values else text
    return _translated(text if isinstance(text, Phrase) and not values else Phrase(text, **values), _language)


def say(key: str, row: object = None, /, **values: object) -> str:
    """Return the text ``key`` in the language of the interface, with its blanks filled in; the key if there is none.

    Values are inserted as they are, never interpreted. Blanks are filled from the fields of ``row`` too. Several
    values are listed with commas.
    """
    template = text_of(key)
    if template is None:
        return key
    listed = {name: getattr(row, name) for name in getattr(row, "__slots__", ())} | values
    for name, value in listed.items():
        if isinstance(value, (tuple, list)):
            listed[name] = ", ".join(map(str, value))
    return filled(template, listed) if listed else template


def text_of(key: str) -> str | None:
    """Return the text ``key`` with its blanks, in the language of the interface or else in English."""
    return template_of(_language, key) or template_of(ENGLISH, key)


def _translated(phrase: Phrase, language: str) -> str:
    known = template_of(language, phrase.key) if phrase.key else translation(phrase.template, language)
    words = known or phrase.template
    if phrase.values:
        values = {
            name: _translated(value, language) if isinstance(value, Phrase) else value
            for name, value in phrase.values.items()
        }
        words = filled(words, values)
    return phrase.finish(words) if phrase.finish else words


# -- The files --


def known(key: str) -> bool:
    """Whether there is a text ``key``."""
    return template_of(ENGLISH, key) is not None


@cache
def template_of(language: str, key: str) -> str | None:
    """Return the text ``key`` with its blanks, None where the language lacks it."""
    area = key.partition(".")[0]
    return texts_in(language, area if area in _areas() else _EXPLANATIONS).get(key)


@cache
def _areas() -> frozenset[str]:
    return frozenset(path.stem for path in _HERE.joinpath(ENGLISH).glob("*.toml"))


@cache
def texts_in(language: str, area: str) -> Mapping[str, str]:
    """Return the texts of a file by their whole keys; none when the language lacks the file."""
    return dict(_flat(read(language, area), "" if area == _EXPLANATIONS else f"{area}."))


def _flat(texts: Mapping[str, Any], before: str) -> Iterator[tuple[str, str]]:
    for key, text in texts.items():
        if isinstance(text, dict):
            yield from _flat(text, f"{before}{key}.")
        else:
            yield f"{before}{key}", text


@cache
def read(language: str, name: str) -> Mapping[str, Any]:
    """Return a file of a language as it is; empty when the language lacks it."""
    path = _HERE / language / f"{name}.toml"
    return load_toml(path) if path.is_file() else {}


@lru_cache(maxsize=4096)
def translation(template: str, language: str) -> str | None:
    """Return the translation of a text that is its own key, with the same blanks; None where a language has none."""
    words = template.strip()
    before, _, after = template.partition(words) if words else ("", "", "")
    own = _BLANK.sub("", words)
    known: str | None = read(language, "places").get(words)
    if known is None and _LETTERS.search(own.replace(" and ", "")):
        known = _interface(language).get(words)
    elif known is None and own != words:
        known = _punctuated(words)
    if known is None:
        return None
    return (
        ("" if before == " " and known[0] in WIDE else before)
        + known
        + ("" if after.isspace() and known[-1] in WIDE else after)
    )


def _punctuated(template: str) -> str:
    """A template without words of its own joins others: its punctuation becomes as wide as theirs."""
    for sign, wide in _SIGNS:
        template = template.replace(f"}}{sign}{{", f"}}{wide}{{")
    return f"{template[:-1]}。" if template.endswith("}.") else template


@cache
def _interface(language: str) -> Mapping[str, str]:
    """English to translation. The words of the first paint have a file of their own, and do not wait for the others."""
    texts: dict[str, str] = {}
    for path in sorted(_HERE.joinpath(language, "interface").glob("*.toml")):
        texts |= read(language, f"interface/{path.stem}")
    return texts


# -- Filling in the blanks: quoted where a shell gets them, and with the spaces that Chinese needs --


_COMMAND = regex(r"\b(?:kubectl|ko-tui|conntrack -D) (?:(?![.:;)] |[。：；，）]).)*+$")


@cache
def _in_commands(template: str) -> Mapping[str, bool]:
    """Return the names of the values that stand in a command, and whether between single quotes."""
    text, found = "", {}
    for literal, name, _, conversion in _parts(template):
        text += literal
        if name and not conversion and (command := _COMMAND.search(text)):
            found[name] = command[0].count("'") % 2 == 1
        text += "x"
    return found


def for_shell(template: str, values: Mapping[str, object]) -> Mapping[str, object]:
    """Return ``values`` with those quoted that a shell gets when a command of ``template`` is pasted."""
    changed = {}
    for name, between_quotes in _in_commands(template).items():
        value = values[name]
        if type(value) is str:  # a phrase is inserted as it is
            # Between quotes, the template's own stand for the outer ones.
            changed[name] = (
                value.replace("'", "'\"'\"'") if between_quotes else quote(value) if value else value
            )
    return {**values, **changed} if changed else values


def filled(template: str, values: Mapping[str, object]) -> str:
    """Return ``template.format(**values)``, without the template's own spaces between two Chinese characters.

    Commands are quoted as in a Phrase.
    """
    text, values = "", for_shell(template, values)
    if template.isascii() and (whole := template.format_map(values)).isascii():
        return whole
    for literal, name, form, conversion in _parts(template):
        if literal[:1] == " " and _no_space(text[-1:], literal[1:2]):
            literal = literal[1:]
        text += literal
        if name is not None:
            value = values[name]
            if conversion:
                value = ascii(value) if conversion == "a" else repr(value)
            shown = format(value, form) if form else str(value)
            if literal[-1:] == " " and _no_space(text[-2:-1], shown[:1]):
                text = text[:-1]
            text += shown
    return text


@cache
def _parts(template: str) -> tuple[tuple[str, str | None, str | None, str | None], ...]:
    return tuple(Formatter().parse(template))


@cache
def _no_space(left: str, right: str) -> bool:
    """Whether two characters stand side by side without a space."""
    return _is_punctuation(left) or _is_punctuation(right) or (_is_chinese(left) and _is_chinese(right))


def _is_chinese(character: str) -> bool:
    return "\u3400" <= character <= "\u9fff"


def _is_punctuation(character: str) -> bool:
    return any(first <= character <= last for first, last in ("\u3000\u303f", "\uff01\uff5e", "\u2018\u201d"))
