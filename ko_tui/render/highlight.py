"""Colours for OVN and OpenFlow text, by the project's Pygments lexers; one line at a time, on demand."""

from functools import lru_cache, partial
from typing import Any, Literal

from ko_tui.render.lines import Line, Piece, Tone
from ko_tui.util.escaping import visible
lazy from ko_tui.render import lexers

Syntax = Literal["match", "actions", "flow", "trace", "openflow", "plain"]
_CLASSES = {
    "match": "OvnMatchLexer",
    "actions": "OvnActionLexer",
    "flow": "OvnFlowLexer",
    "trace": "OvnTraceLexer",
    "openflow": "OpenFlowLexer",
}
LONGEST = 4000  # characters of a line that are coloured


@lru_cache(maxsize=8)
def _lexer(language: Syntax) -> Any:
    return getattr(lexers, _CLASSES[language])(stripnl=False, ensurenl=False)


@lru_cache(maxsize=4096)
def highlight(text: str, language: Syntax) -> tuple[Piece, ...]:
    """Return one line as coloured pieces. A very long line stays plain."""
    if language == "plain" or len(text) > LONGEST:
        return ((text, ""),)
    tokens = ((kind, value.rstrip("\n")) for kind, value in _lexer(language).get_tokens(text))
    return tuple((value, _tone(kind)) for kind, value in tokens if value) or ((text, ""),)


@lru_cache(maxsize=256)
def _tone(kind: object) -> Tone:
    return next((tone for name, tone in _TONES if str(kind).startswith(name)), "")


def code_line(text: str, language: Syntax) -> Line:
    """Return a text from a cluster as an indented, coloured line."""
    return [("   ", ""), *highlight(visible(text), language)]


def colour_for(language: Syntax) -> Any:
    """Return a function that colours one line of text."""
    return partial(highlight, language=language)


_TONES: tuple[tuple[str, Tone], ...] = (
    ("Token.Generic.Heading", "head"),
    ("Token.Generic.Deleted", "drop"),
    ("Token.Generic.Error", "bad"),
    ("Token.Generic", "head"),
    ("Token.Comment", "dim"),
    ("Token.Keyword.Constant", "accent"),
    ("Token.Keyword", "accent"),
    ("Token.Name.Function", "accent"),
    ("Token.Name.Label", "head"),
    ("Token.Name", "name"),
    ("Token.Literal.String", "name"),
    ("Token.Literal.Number", ""),
    ("Token.Punctuation", "dim"),
    ("Token.Operator", "dim"),
)
