"""Regular expressions that are compiled at their first use: a command needs few of those in its modules."""

import re
from collections.abc import Mapping
from typing import Any, cast


class _Regex:
    def __init__(self, pattern: Any, flags: int) -> None:
        self._arguments = pattern, flags

    def __getattr__(self, name: str) -> Any:
        """Return an attribute of the compiled pattern, and cache it."""
        attribute = getattr(re.compile(*self._arguments), name)
        setattr(self, name, attribute)
        return attribute


def regex[S: (str, bytes)](pattern: S, flags: int = 0) -> re.Pattern[S]:
    """Return a lazy ``re.compile(pattern, flags)``. The ``re`` of a match is the compiled pattern, not this object."""
    return cast("re.Pattern[S]", _Regex(pattern, flags))


def any_of(*patterns: str) -> str:
    """Return a pattern that matches any of the given ones, as a group that does not capture."""
    return f"(?:{'|'.join(patterns)})"


def named_groups(patterns: Mapping[str, str]) -> list[str]:
    """Return each pattern as a group with its name, so that ``lastgroup`` identifies the one that matched."""
    return [f"(?P<{name}>{pattern})" for name, pattern in patterns.items()]
