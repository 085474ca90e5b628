"""The current time of a cluster, and the times that users type."""

from datetime import datetime, timedelta

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_SECONDS_PER_UNIT = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_DURATION = regex(r"(\d+(?:\.\d+)?)([smhd])")
_TIME_OF_DAY = regex(r"\d{1,2}:\d\d(?::\d\d)?")


def parse_time(text: str, now: float) -> float:
    """Return the Unix time for ``2h`` (ago), ``14:00`` (the last such time) or ``2026-12-22 14:00``.

    Times are local. Raises UsageError.
    """
    if duration := _DURATION.fullmatch(text):
        return now - float(duration[1]) * _SECONDS_PER_UNIT[duration[2]]
    local_now = datetime.fromtimestamp(now)
    try:
        if not _TIME_OF_DAY.fullmatch(text):
            return datetime.fromisoformat(text).timestamp()
        today = datetime.fromisoformat(f"{local_now:%Y-%m-%d} {text.zfill(5)}")
        return (today if today <= local_now else today - timedelta(days=1)).timestamp()
    except ValueError:
        raise UsageError(
            tr("Invalid time: {text!r}.", text=text), tr("Use 2h, 14:00 or '2026-12-22 14:00'.")
        ) from None
