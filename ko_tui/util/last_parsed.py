"""A cache for large inputs that keep changing. With the input as its key, a cache would hold all its old versions."""

from collections.abc import Callable, Hashable
from functools import lru_cache
from typing import Any


class LastParsed:
    """Holds only the last input and result of each source, for up to ``max_sources`` sources. Thread-safe."""

    def __init__(self, max_sources: int) -> None:
        self._slot = lru_cache(max_sources)(_Slot)

    def get[S, T](self, source: Hashable, parse: Callable[[S], T], content: S) -> T:
        """Return ``parse(content)``, without calling it if the last content of the source was the same."""
        slot = self._slot(source, parse)
        last: tuple[S, T] | None = slot.last
        if last is None or last[0] != content:
            last = slot.last = content, parse(content)
        return last[1]


class _Slot:
    def __init__(self, *_key: Hashable) -> None:
        self.last: tuple[Any, Any] | None = None
