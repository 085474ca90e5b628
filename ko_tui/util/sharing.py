"""Let equal immutable values be one object in memory, as ``sys.intern`` does for strings."""

from collections.abc import Hashable, Mapping
from functools import lru_cache
from sys import intern
from typing import Any, cast


def shared[T: Hashable](value: T) -> T:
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
