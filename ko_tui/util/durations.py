"""Durations in options."""

import re

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr

_SECONDS_PER_UNIT = {"": 1, "ms": 0.001, "s": 1, "m": 60, "h": 3600}
_NUMBER = r"\d+(?:\.\d+)?"
_DAY = 86400


def parse_duration(text: str, option: str) -> float:
    """Return ``30``, ``30s``, ``1m30s`` or ``1h`` in seconds. Raises UsageError, also for 0 and for more than a day."""
    parts = re.findall(rf"({_NUMBER})(ms|s|m|h|$)", text)
    seconds = sum(float(number) * _SECONDS_PER_UNIT[unit] for number, unit in parts)
    if not seconds or "".join(map("".join, parts)) != text:
        raise UsageError(
            tr("Invalid time: {text!r}.", text=text), tr("Use {option} 30s or {option} 5m.", option=option)
        )
    if seconds > _DAY:
        raise UsageError(tr("{text} is too long.", text=text), tr("Use {option} 24h or less.", option=option))
    return seconds
