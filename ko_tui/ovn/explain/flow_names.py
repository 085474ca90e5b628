"""Find the names in a match or in actions: sets, port groups, ports, registers, fields and actions."""

from collections.abc import Iterator
from functools import lru_cache
from typing import Literal, NamedTuple

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import OUTPORT, is_register
from ko_tui.ovn.language import symbols
from ko_tui.ovn.versions import KNOWN
from ko_tui.util.regex import regex

NameKind = Literal["set", "group", "port", "register", "field", "action"]

_TOKEN = regex(
    r'"(?:[^"\\]|\\.)*"|/\*.*?\*/|[$@][\w.]+|ip\.ttl--|(?<![\w.:=])[a-z][\w.]*+(?:\[[\d.]+\])?(?![:=])'
)
_BEFORE_PORTS = ("inport", OUTPORT, "is_chassis_resident", "mirror")


class FlowName(NamedTuple):
    """A name in a flow. ``text`` has the sign of a set or group, and lacks the quotes of a port."""

    kind: NameKind
    text: str


class NameSpan(NamedTuple):
    """The place of a name in a text."""

    start: int
    end: int
    name: FlowName


@lru_cache(maxsize=1024)
def find_names(text: str) -> tuple[NameSpan, ...]:
    """Return the names in a match or in actions, in written order."""
    return tuple(_spans(text))


def value_name(text: str) -> FlowName:
    """Return the name of a register or a field."""
    return FlowName("register" if is_register(text) and text != OUTPORT else "field", text)


def _spans(text: str) -> Iterator[NameSpan]:
    previous = ""
    for token in _TOKEN.finditer(text):
        word = token[0]
        if not word.startswith('"'):
            previous = word
            if name := _name_of(word, is_call=text[token.end() :].lstrip().startswith(("(", "{"))):
                yield NameSpan(*token.span(), name)
        elif previous in _BEFORE_PORTS and word not in ('""', '"none"'):
            yield NameSpan(*token.span(), FlowName("port", word[1:-1]))


def _name_of(word: str, *, is_call: bool) -> FlowName | None:
    """Return what a word names. ``arp`` and ``icmp4`` are fields, and with braces they are actions."""
    if word[0] in "$@":
        return FlowName("set" if word[0] == "$" else "group", word)
    is_action = meaning_of("actions", word) is not None
    is_value = is_register(word) or any(word.partition("[")[0] in symbols.table(each) for each in KNOWN)
    if is_value and not (is_action and is_call):
        return value_name(word)
    return FlowName("action", word) if is_action else None
