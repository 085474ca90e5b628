"""Render the banner of the dashboard: the state in one word, and its reason."""

from collections.abc import Sequence
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import cut, padded
from ko_tui.render.status.signs import sign
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line

STATE_LABELS = {
    "ok": N_("HEALTHY"),
    "warning": N_("WARNING"),
    "critical": N_("CRITICAL"),
    "unknown": N_("UNKNOWN"),
    "checking": N_("CHECKING"),
}
MARGIN = "  "


class Headline(NamedTuple):
    """A state of STATE_LABELS, its reason, and a ``note`` such as since when."""

    state: str
    reason: str
    note: str = ""


def banner_rows(headline: Headline, width: int, height: int) -> list[str]:
    """Return ``height`` rows of at most ``width`` cells."""
    word = tr(STATE_LABELS[headline.state])
    title = f"{sign(headline.state)[0]} {word}"
    left = len(MARGIN) + cell_len(title) + len(MARGIN)
    text = _text_rows(headline, max(1, width - left - 1), min(height, 3))
    rows = zip(_centred([title], height), _centred(text, height), strict=True)
    return [cut(padded(MARGIN + letters, left) + reason, width) for letters, reason in rows]


def _text_rows(headline: Headline, width: int, height: int) -> list[str]:
    reason = one_line(headline.reason)
    note = one_line(headline.note)
    single_row = f"{reason} {glyphs().dot} {note}" if note else reason
    if height == 1 or cell_len(single_row) <= width:
        return [single_row]
    rows = wrapped(reason, max(2, width))
    room = height - bool(note)
    if len(rows) > room:
        rows[room - 1 :] = [" ".join(rows[room - 1 :])]
    return [*rows, note] if note else rows


def _centred(rows: Sequence[str], height: int) -> list[str]:
    above = (height - len(rows) + 1) // 2
    return [*[""] * above, *rows, *[""] * (height - above - len(rows))]
