"""Short forms of times and ages for the status."""

import time

from ko_tui.texts.i18n import tr

HOUR = 3600
DAY = 86_400


def clock_time(at: float) -> str:
    """Return a Unix time as the local ``06:18``."""
    return time.strftime("%H:%M", time.localtime(at))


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
