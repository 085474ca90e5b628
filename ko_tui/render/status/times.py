"""Short forms of times and ages for the status."""

from __future__ import annotations

import time

from ko_tui.i18n import tr

HOUR = 3600
DAY = 86_400


def clock_time(at: float) -> str:
    """Return a Unix time as the local ``06:18``."""
    return time.strftime("%H:%M", time.localtime(at))


def time_or_date(at: float, now: float) -> str:
    """Return a Unix time within the last day as ``22:41``, and an older one as its date."""
    return clock_time(at) if now - at < DAY else time.strftime("%Y-%m-%d", time.localtime(at))


def age_text(milliseconds: int | None) -> str:
    """Return an age as ``33 min ago``; "" for None."""
    if milliseconds is None:
        return ""
    seconds = milliseconds // 1000
    if seconds >= DAY:
        return tr("{days} d ago", days=seconds // DAY)
    if seconds >= HOUR:
        return tr("{hours} h ago", hours=seconds // HOUR)
    if seconds >= 60:
        return tr("{minutes} min ago", minutes=seconds // 60)
    return tr("{seconds} s ago", seconds=seconds)
