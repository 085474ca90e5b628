"""Colours for OVN and OpenFlow text, by the project's Pygments lexers; one line at a time, when it is looked at."""

from __future__ import annotations

from functools import lru_cache, partial
from typing import Any, Literal

from ko_tui.render.lines import Line, Piece, Tone
from ko_tui.util.escaping import visible

Language = Literal["match", "actions", "flow", "trace", "openflow", "plain"]
_CLASSES = {
    "match": "OvnMatchLexer",
    "actions": "OvnActionLexer",
    "flow": "OvnFlowLexer",
    "trace": "OvnTraceLexer",
    "openflow": "OpenFlowLexer",
}
LONGEST = 4000  # characters of a line that are coloured


@lru_cache(maxsize=8)
def _lexer(language: Language) -> Any:
    from ko_tui.render import lexers

    return getattr(lexers, _CLASSES[language])(stripnl=False, ensurenl=False)


@lru_cache(maxsize=4096)
def highlight(text: str, language: Language) -> tuple[Piece, ...]:
    """One line as pieces. What is too long, or in no language, is one plain piece."""
    if language == "plain" or len(text) > LONGEST:
        return ((text, ""),)
    tokens = ((kind, value.rstrip("\n")) for kind, value in _lexer(language).get_tokens(text))
    return tuple((value, _tone(kind)) for kind, value in tokens if value) or ((text, ""),)


@lru_cache(maxsize=256)
def _tone(kind: object) -> Tone:
    return next((tone for name, tone in _TONES if str(kind).startswith(name)), "")


def code_line(text: str, language: Language) -> Line:
    """A text from a cluster as a line, set in."""
    return [("   ", ""), *highlight(visible(text), language)]


def colour_for(language: Language) -> Any:
    """A function from a line of text to its pieces."""
    return partial(highlight, language=language)


_TONES: tuple[tuple[str, Tone], ...] = (
    ("Token.Generic.Heading", "head"),
    ("Token.Generic.Deleted", "bad"),
    ("Token.Generic.Error", "bad"),
    ("Token.Generic", "head"),
    ("Token.Comment", "dim"),
    ("Token.Keyword.Constant", "accent"),
    ("Token.Keyword", "accent"),
    ("Token.Name.Exception", "bad"),
    ("Token.Name.Function", "accent"),
    ("Token.Name.Label", "head"),
    ("Token.Name", "name"),
    ("Token.Literal.String", "good"),
    ("Token.Literal.Number", ""),
    ("Token.Punctuation", "dim"),
    ("Token.Operator", "dim"),
)
