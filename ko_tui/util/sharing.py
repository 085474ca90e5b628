"""Let equal immutable values be one object in memory, as ``sys.intern`` does for strings."""

from __future__ import annotations

from collections.abc import Hashable
from functools import lru_cache
from typing import TypeVar, cast

T = TypeVar("T", bound=Hashable)


def shared(value: T) -> T:
    """Return an equal value that was passed recently, or else this one."""
    return cast(T, _first_equal(value))


@lru_cache(maxsize=4096, typed=True)
def _first_equal(value: Hashable) -> Hashable:
    return value
