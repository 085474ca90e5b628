"""The age of what a screen shows."""

from __future__ import annotations

from datetime import datetime
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from ko_tui.i18n import tr
from ko_tui.render.lines import Piece, glyphs
from ko_tui.util.clock import from_recorded, now

if TYPE_CHECKING:
    from textual.screen import Screen

    from ko_tui.backend.session import Session

OLD_SECONDS = 120.0  # twice the longest time for which screens use a result again by design


def as_of(session: Session | None, taken_at: float) -> float:
    """Return the time of what was read at ``taken_at``, by ``clock.now``; for a saved cluster, that of its file."""
    if not taken_at or session is None or session.live or not session.info.taken_at:
        return taken_at
    try:
        return from_recorded(datetime.fromisoformat(session.info.taken_at).timestamp())
    except ValueError:
        return taken_at


def is_old(session: Session | None, taken_at: float) -> bool:
    """Return whether what was read at ``taken_at`` may not be true any more. A saved cluster does not change."""
    return session is not None and session.live and 0 < taken_at < now() - OLD_SECONDS


def age_piece(age: str, *, old: bool) -> Piece:
    """Return an age for the title line; that of an ``old`` result as a warning."""
    return (f"{glyphs().warn} {tr(age)}", "warn") if old else (tr(age), "dim")


def taken_below(screen: Screen[Any]) -> float | None:
    """Return the time of the result on the screen that ``screen`` was opened from; None when there is none."""
    below = list(takewhile(lambda other: other is not screen, screen.app.screen_stack))
    return (getattr(below[-1], "taken_at", 0.0) if below else 0.0) or None
