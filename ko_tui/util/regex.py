"""Regular expressions that are compiled at their first use: a command needs few of those in its modules."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from re import compile as regex
else:

    class regex:
        """A lazy ``re.compile(pattern, flags)``. The ``re`` of a match is the compiled pattern, not this object."""

        def __init__(self, pattern: str | bytes, flags: int = 0) -> None:
            self._arguments = pattern, flags

        def __getattr__(self, name: str) -> Any:
            """Return an attribute of the compiled pattern, and cache it."""
            attribute = getattr(re.compile(*self._arguments), name)
            setattr(self, name, attribute)
            return attribute


__all__ = ["regex"]


def any_of(*patterns: str) -> str:
    """Return a pattern that matches any of the given ones, as a group that does not capture."""
    return f"(?:{'|'.join(patterns)})"


def named_groups(patterns: Mapping[str, str]) -> list[str]:
    """Return each pattern as a group with its name, so that ``lastgroup`` identifies the one that matched."""
    return [f"(?P<{name}>{pattern})" for name, pattern in patterns.items()]
