"""Look up a message in ``data/logs.toml``."""

import re
from collections.abc import Iterator
from functools import cache, lru_cache
from typing import NamedTuple

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.util.regex import regex

WEIGHTS = ("bad", "warn", "info")
PLAIN = "plain"
"""The module of lines without a time and a source: those of start scripts and tools, and quoted messages."""
QUOTED = "quoted"
"""The module of a text that is known to be an error. The messages of PLAIN and all of Kube-OVN apply."""
MIN_QUOTED = 20  # fixed characters by which a daemon's message is recognized without its time and source
_OWN_SOURCES = ("OVN", "Open vSwitch", "Kube-OVN")
_ESCAPED_PLACEHOLDER = regex(r"\\{(\w+)\\}")
_VARIABLE_PART = regex(r"\*|\{\w+\}")
_PLACEHOLDER_PATTERNS = {"what": ".+?", "why": ".+", "rest": ".*"}
_WORD_PATTERN = r"""[^\s,'"\\]+"""


class KnownMessage(NamedTuple):
    """One form of a message. ``source`` has the releases and the source file that log it."""

    rank: int  # the lowest is tried first
    fixed_text: str  # its longest literal part, which is cheaper to search for than the pattern
    template: str
    key: str
    weight: str
    source: str


def find_message(module: str, text: str, line_before: str = "") -> tuple[KnownMessage, dict[str, str]] | None:
    """Return the entry for a message with the values of its placeholders, or None.

    ``line_before`` is needed for the forms that have two lines.
    """
    both_lines = f"{line_before}\n{text}" if line_before else text
    searched = both_lines + both_lines.replace("\\", "") if '\\"' in text else both_lines
    for known in _known_messages(module):
        if known.fixed_text in searched:
            match = _compile(known.template).match(both_lines if "\n" in known.template else text)
            if match:
                return known, match.groupdict()
    return None


def wrapped_error(text: str, module: str = QUOTED) -> str:
    """Return what follows the known part of an error. In an error of Go, that is its cause."""
    entry = find_message(module, text)
    match = _compile(entry[0].template).match(text) if entry else None
    return text[match.end() :] if match else ""


def fixed_texts() -> Iterator[str]:
    """Yield the modules and the literal parts of all known messages."""
    for modules, known in _forms():
        yield from (*modules, *_VARIABLE_PART.split(known.template))


@lru_cache(maxsize=256)
def _known_messages(module: str) -> list[KnownMessage]:
    """Return the known messages of a module, in the order in which they are tried."""
    forms = (known for modules, known in _forms() if _is_logged_by(module, modules, known))
    return sorted(forms, key=lambda known: known.rank)


def _is_logged_by(module: str, modules: list[str], known: KnownMessage) -> bool:
    if module == QUOTED:
        return "kube-ovn" in modules or _is_logged_by(PLAIN, modules, known)
    if module == PLAIN and known.rank <= -MIN_QUOTED and known.source.startswith(_OWN_SOURCES):
        return True
    return module in modules or modules == ["*"]


@cache
def _forms() -> list[tuple[list[str], KnownMessage]]:
    """Return each form of the catalogue with the modules that log it."""
    forms = []
    for weight in WEIGHTS:
        for key, sources in read_data("logs")[weight].items():
            for form, source in sources.items():
                modules, _, template = form.partition(": ")
                literals = _VARIABLE_PART.split(template)
                rank = 0 if "{why}" in template else -len("".join(literals))
                known = KnownMessage(rank, max(literals, key=len), template, key, weight, source)
                forms.append((modules.split("|"), known))
    return forms


@cache
def _compile(template: str) -> re.Pattern[str]:
    """Return the pattern of a message in which ``*`` is any text and ``{name}`` is a value."""

    def named_group(placeholder: re.Match[str]) -> str:
        return f"(?P<{placeholder[1]}>{_PLACEHOLDER_PATTERNS.get(placeholder[1], _WORD_PATTERN)})"

    pattern = re.escape(template).replace('"', r'\\{0,7}"')  # each level of quoting escapes the quotes again
    start, *rest = _ESCAPED_PLACEHOLDER.sub(named_group, pattern).split(r"\*")
    return regex(start + "".join(f"(?>.*?{part})" for part in rest))  # atomic groups prevent backtracking
