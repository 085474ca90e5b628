"""Times."""

from __future__ import annotations

import time
from datetime import datetime, timedelta

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_SPAN = regex(r"(\d+(?:\.\d+)?)([smhd])")
_CLOCK = regex(r"\d{1,2}:\d\d(?::\d\d)?")


def cluster_time(cluster: Cluster) -> float:
    """Return the time in the cluster, as time.time() has it; of a saved one when it was saved."""
    if cluster.info.taken_at:
        return datetime.fromisoformat(cluster.info.taken_at).timestamp()
    return time.time() + cluster.source.clock_ahead


def parse_time(text: str, now: float) -> float:
    """Return the time that ``2h``, ``14:00`` or ``2026-12-22 14:00`` means. Raises UsageError."""
    if found := _SPAN.fullmatch(text):
        return now - float(found[1]) * _UNITS[found[2]]
    today = datetime.fromtimestamp(now)
    try:
        if _CLOCK.fullmatch(text):
            at = datetime.fromisoformat(f"{today:%Y-%m-%d} {text.zfill(5)}")
            return (at if at <= today else at - timedelta(days=1)).timestamp()
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        raise UsageError(
            tr("Invalid time: {text!r}.", text=text), tr("Write 2h, 14:00 or '2026-12-22 14:00'.")
        ) from None
