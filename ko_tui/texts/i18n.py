"""Texts in the user's language.

Write English where it is used: ``tr("Node {node} not found.", node=name)``. Translations are gettext catalogues in
``locale/``; ``make translations`` adds new texts to them. Texts whose key is data, such as those of registers and
stages, are in ``catalog.py``.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Literal, Self, get_args
lazy import gettext
lazy from gettext import NullTranslations

from ko_tui.texts.interruptions import INTERRUPTIONS, PREFIX
from ko_tui.util.templates import fill

Language = Literal["en", "zh"]
LANGUAGES: tuple[Language, ...] = get_args(Language)
ENGLISH: Language = "en"
DOMAIN = "ko_tui"
LOCALE_DIRECTORY = Path(__file__).parent.with_name("locale")

_WIDE_SEPARATORS = {" and ": " 和 ", "; ": "；", ": ": "：", ", ": "，", ". ": "。"}
_language: str = ENGLISH
_add_cluster_flags: Callable[[str], str] | None = None
_restyle_commands: Callable[[str], str] | None = None


class Phrase(str):
    """A string in the language that was current when it was made. Make one with :func:`tr`.

    It keeps its English ``template`` and its ``values``, so that it can be written in another language later: JSON
    and logs get ``english``. ``context`` is the key of a text from the catalog, or that of :func:`tr_in`. ``edit``
    is a change that is applied to the text in every language.

    The string itself is the text as the front end shows it, with the options of its cluster in each command.
    """

    __slots__ = ("context", "edit", "language", "template", "values")
    template: str
    values: Mapping[str, Any]
    context: str
    edit: Callable[[str], str] | None
    language: str

    def __new__(
        cls,
        template: str,
        values: Mapping[str, Any],
        context: str = "",
        edit: Callable[[str], str] | None = None,
        language: str = "",
    ) -> Self:
        is_shown = not language
        language = language or _language
        text = translate(template, language, context)
        if values:
            text = fill(text, {name: _in_language(value, language) for name, value in values.items()})
        text = edit(text) if edit else text
        is_styled = is_shown and ("ko-tui " in text or "kubectl " in text or "(--all)" in template)
        phrase = super().__new__(cls, _styled(text) if is_styled else text)
        phrase.template = template
        phrase.values = values
        phrase.context = context
        phrase.edit = edit
        phrase.language = "" if is_styled else language  # so that in_language restores the commands
        return phrase

    @property
    def english(self) -> str:
        """The English text, as a plain string."""
        return str(self.in_language(ENGLISH))

    @property
    def named_values(self) -> Mapping[str, Any]:
        """The values of its placeholders; none for the result of :func:`join`."""
        return {} if "part0" in self.values else self.values

    def in_language(self, language: str) -> Phrase:
        """Return the same text in another language."""
        if language == self.language:
            return self
        return Phrase(self.template, self.values, self.context, self.edit, language)

    def with_values(self, values: Mapping[str, Any]) -> Phrase:
        """Return the same template with ``values`` added or replaced."""
        return Phrase(self.template, {**self.values, **values}, self.context, self.edit)

    def __add__(self, other: str) -> str:
        return join("", (self, other))

    def __radd__(self, other: str) -> str:
        return join("", (other, self))

    def __reduce__(self) -> tuple[Any, ...]:
        return Phrase, (self.template, self.values, self.context, None, self.language)


class ShellCommand(Phrase):
    """A command, which is the same in every language, but gets the options of the front end's cluster."""

    __slots__ = ()


def tr(template: str, /, **values: object) -> str:
    """Return an English text in the current language, with ``values`` in its placeholders.

    Values are inserted as they are, or quoted if they are part of a shell command (see ``util.templates.fill``).
    A text without a translation stays English. ``template`` can also be a constant that was marked with :func:`N_`,
    or a phrase that was made before the language was set.
    """
    if not isinstance(template, Phrase):
        return Phrase(template, values)
    return template.with_values(values) if values or template.language != _language else template


def tr_in(context: str, word: str, /) -> str:
    """Return a word that has another translation in a ``context``, such as "new" as a state of conntrack.

    Both are literals. The result can be a constant: pass it to :func:`tr` where it is shown.
    """
    return Phrase(word, {}, context)


def N_(template: str) -> str:
    """Mark a constant for translation, and return it unchanged. Pass it to :func:`tr` where it is shown."""
    return template


def plural(count: int, one: str, many: str, /, *, none: str = "", **values: object) -> str:
    """Return the text ``one``, ``many`` or, if it is given, ``none`` for a number. ``{count}`` is that number."""
    if count == 0 and none:
        return tr(none, count=count, **values)
    return tr(one if count == 1 else many, count=count, **values)


def join(separator: str, parts: Iterable[str]) -> str:
    """Return ``separator.join(parts)``, with the punctuation of the current language."""
    values = {f"part{number}": part for number, part in enumerate(parts)}
    return Phrase(separator.join(f"{{{name}}}" for name in values), values)


def abbreviate(names: Sequence[str], most: int, separator: str = ", ") -> str:
    """Return the first names, and the number of the others: ``a, b and 3 more``."""
    shown = separator.join(names[:most])
    omitted = len(names) - most
    return tr("{names} and {count:,} more", names=shown, count=omitted) if omitted > 0 else shown


def format_duration(seconds: float) -> str:
    """Return a duration as ``90 s``, ``5 min``, ``3 h`` or ``2 days``: in the largest unit that it has two of."""
    if seconds >= 2 * 86400:
        return tr("{days:.0f} days", days=seconds / 86400)
    if seconds >= 2 * 3600:
        return tr("{hours:.0f} h", hours=seconds / 3600)
    return (
        tr("{count} s", count=round(seconds))
        if seconds < 120
        else tr("{seconds:.0f} min", seconds=seconds / 60)
    )


def english(text: str) -> str:
    """Return a phrase in English, and any other string as it is."""
    return text.english if isinstance(text, Phrase) else text


def encode_phrase(value: object) -> str:
    """Return a phrase in English. This is the ``enc_hook`` for msgspec, which rejects subclasses of ``str``."""
    if isinstance(value, Phrase):
        return value.english
    raise NotImplementedError(f"{type(value).__name__} cannot be encoded")


def pick_language(flag: str | None, config: str | None, environ: Mapping[str, str]) -> Language:
    """Return the language of the flag, else of the configuration, else of the locale.

    A locale such as ``zh_CN.UTF-8`` counts by its first two letters. Any unknown language means English.
    """
    candidates = [flag, config, *(environ.get(name) for name in ("LC_ALL", "LC_MESSAGES", "LANG"))]
    prefix = next(filter(None, candidates), "").strip().lower()[:2]
    return next((language for language in LANGUAGES if language == prefix), ENGLISH)


def set_language(language: str) -> None:
    """Set the language of all texts that are made from now on."""
    global _language
    _language = language


def set_cluster_flags(add_flags: Callable[[str], str] | None) -> None:
    """Set the function that adds the options of the front end's cluster to each command in a text."""
    global _add_cluster_flags
    _add_cluster_flags = add_flags


def set_command_style(restyle: Callable[[str], str] | None) -> None:
    """Set how new texts show the commands of ko-tui that they advise; None for a shell. JSON is not affected."""
    global _restyle_commands
    _restyle_commands = restyle


def for_shell(text: str, language: str = "") -> str:
    """Return a text with its commands as a shell takes them. A phrase is in ``language``, or in the current one."""
    text = str(text.in_language(language or _language)) if isinstance(text, Phrase) else text
    return _add_cluster_flags(text) if _add_cluster_flags else text


def _styled(text: str) -> str:
    aimed = for_shell(text)
    return _restyle_commands(aimed) if _restyle_commands else aimed


def current_language() -> str:
    """Return the language that :func:`tr` uses: ``en`` or ``zh``."""
    return _language


def translate(template: str, language: str, context: str = "") -> str:
    """Return a template in a language, or else in English. Only the placeholders of ``INTERRUPTIONS`` are filled."""
    text = template if language == ENGLISH or not template else _look_up(template, language, context)
    if PREFIX in text:
        for placeholder, interruption in INTERRUPTIONS.items():
            text = text.replace(placeholder, translate(interruption, language))
    return text


@lru_cache(maxsize=4096)
def _look_up(template: str, language: str, context: str) -> str:
    if context:
        return _translations(language).pgettext(context, template)
    translation = _translations(language).gettext(template)
    return translation if translation != template else _widen_separators(template)


@cache
def _translations(language: str) -> NullTranslations:
    return gettext.translation(DOMAIN, LOCALE_DIRECTORY, [language], fallback=True)


def _widen_separators(template: str) -> str:
    """Return a template that only joins other texts, such as ``{name}: {text}``, with Chinese punctuation."""
    for separator, wide in _WIDE_SEPARATORS.items():
        template = template.replace(f"}}{separator}{{", f"}}{wide}{{")
    return f"{template[:-1]}。" if template.endswith("}.") else template


def _in_language(value: object, language: str) -> object:
    return value.in_language(language) if isinstance(value, Phrase) else value
