"""Let equal immutable values be one object in memory, as ``sys.intern`` does for strings."""

from __future__ import annotations

import sys
from collections.abc import Callable, Hashable, Mapping
from functools import lru_cache
from typing import Any, TypeVar, cast

T = TypeVar("T", bound=Hashable)

# Python 3.12.0 to 3.12.6 never free an interned string, so the names and flows of deleted pods would stay.
_KEEPS_STRINGS = (3, 12) <= sys.version_info < (3, 12, 7)
intern: Callable[[str], str] = lru_cache(1 << 14)(str) if _KEEPS_STRINGS else sys.intern  # noqa: TID251


def shared(value: T) -> T:
    """Return an equal value that was passed recently, or else this one."""
    return cast(T, _first_equal(value))


def interned(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of a decoded row or JSON object in which the strings among the values are interned."""
    return {name: _interned(value) for name, value in fields.items()}


def _interned(value: Any) -> Any:
    kind = type(value)
    if kind is str:
        return intern(value)
    if kind is tuple or kind is list:
        return kind([*map(_interned, value)])
    if kind is dict:
        return {_interned(key): _interned(item) for key, item in value.items()}
    return value


@lru_cache(maxsize=4096, typed=True)
def _first_equal(value: Hashable) -> Hashable:
    return value
