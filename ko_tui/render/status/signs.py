"""The sign and tone of each state. A state is the name of a severity."""

from __future__ import annotations

from collections.abc import Iterable

from rich.cells import cell_len

from ko_tui.render.lines import Line, Piece, Tone, cut, glyphs, plain
from ko_tui.util.escaping import one_line

# The worst first: the name of its glyph, and its tone.
_STATES: dict[str, tuple[str, Tone]] = {
    "critical": ("bad", "bad"),
    "warning": ("warn", "warn"),
    "unknown": ("unknown", "warn"),
    "info": ("dot", "dim"),
    "ok": ("ok", "good"),
}
RANKS = {state: rank for rank, state in enumerate(_STATES)}


def worst(states: Iterable[str]) -> str:
    """Return the worst state; "ok" for none."""
    return min(states, key=RANKS.__getitem__, default="ok")


def sign(state: str) -> Piece:
    """Return the sign of a state."""
    name, tone = _STATES[state]
    return getattr(glyphs(), name), tone


def signed(state: str, text: str, note: str = "") -> Line:
    """Return a text behind the sign of its state, and a grey ``note``. Only the sign of good news has a colour."""
    glyph, tone = sign(state)
    words: Piece = (f" {one_line(text)}", "" if state == "ok" else tone)
    return [(glyph, tone), words, (f"  {one_line(note)}" if note else "", "dim")]


def fitted(line: Line, width: int) -> Line:
    """Return at most ``width`` cells of a line, with a mark where it was cut."""
    if cell_len(plain(line)) <= width:
        return line
    rest = cut(plain(line), width)
    pieces: list[Piece] = []
    for text, tone in line:
        if not rest.startswith(text):
            return [*pieces, (rest, tone)]
        pieces.append((text, tone))
        rest = rest.removeprefix(text)
    return pieces
