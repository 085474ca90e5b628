"""The sign and the tone of each state. A state is the name of a severity."""

from collections.abc import Iterable

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone
from ko_tui.util.escaping import one_line

_STYLES: dict[str, tuple[str, Tone]] = {  # the name of the glyph and the tone, the worst state first
    "critical": ("bad", "bad"),
    "warning": ("warn", "warn"),
    "unknown": ("unknown", "warn"),
    "info": ("dot", "dim"),
    "checking": ("ellipsis", "dim"),
    "ok": ("ok", "good"),
}
RANKS = {state: rank for rank, state in enumerate(_STYLES)}


def worst(states: Iterable[str]) -> str:
    """Return the worst state; "ok" if there are none."""
    return min(states, key=RANKS.__getitem__, default="ok")


def is_problem(state: str) -> bool:
    """Return whether a state is worse than a note."""
    return RANKS[state] < RANKS["info"]


def sign(state: str) -> Piece:
    """Return the sign of a state."""
    glyph, tone = _STYLES[state]
    return getattr(glyphs(), glyph), tone


def signed(state: str, text: str, note: str = "") -> Line:
    """Return the sign of a state, a text and a dim ``note``. If the state is "ok", only the sign has a colour."""
    glyph, tone = sign(state)
    label: Piece = (f" {one_line(text)}", "" if state == "ok" else tone)
    return [(glyph, tone), label, (f"  {one_line(note)}" if note else "", "dim")]
