"""The age of a screen's content. Times are those of ``clock.now``, and 0 means never read."""

from datetime import datetime

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Piece
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import from_recorded, now
lazy from ko_tui.backend.access.cluster.connection import Cluster

OLD_SECONDS = 120.0  # twice the longest time for which a screen reuses a result


def content_time(session: Cluster | None, taken_at: float) -> float:
    """Return the time that content read at ``taken_at`` dates from. For a snapshot, that is when it was saved."""
    if not taken_at or session is None or session.live or not session.info.taken_at:
        return taken_at
    try:
        return from_recorded(datetime.fromisoformat(session.info.taken_at).timestamp())
    except ValueError:
        return taken_at


def is_old(session: Cluster | None, taken_at: float) -> bool:
    """Return whether content read at ``taken_at`` may be stale. A snapshot never is."""
    return session is not None and session.live and 0 < taken_at < now() - OLD_SECONDS


def age_piece(age: str, *, old: bool) -> Piece:
    """Return an age for the title line, as a warning if the content is ``old``."""
    return (f"{glyphs().warn} {tr(age)}", "warn") if old else (tr(age), "dim")
