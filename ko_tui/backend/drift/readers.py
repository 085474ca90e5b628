"""Record what each computation has read, and find those that a change affects."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Iterator
from typing import Generic, TypeVar

K = TypeVar("K", bound=Hashable)

Reads = set[int]
"""The hashes of what was read. A collision only repeats a computation."""


class Readers(Generic[K]):
    """The reads of each key, and the keys of each read. Most reads have one key, which needs no set."""

    def __init__(self) -> None:
        self._reads: dict[K, tuple[int, ...]] = {}
        self._keys: dict[int, K | set[K]] = {}

    def of(self, reads: Iterable[int]) -> Iterator[K]:
        """Yield the keys that have made one of these reads."""
        for read in filter(self._keys.__contains__, reads):
            keys = self._keys[read]
            yield from keys if isinstance(keys, set) else (keys,)

    def put(self, key: K, reads: Collection[int]) -> None:
        """Replace the reads of a key."""
        readers = self._keys
        for read in self._reads.pop(key, ()):
            keys = readers[read]
            if isinstance(keys, set) and len(keys) > 1:
                keys.remove(key)
            else:
                del readers[read]
        if reads:
            self._reads[key] = tuple(reads)
        for read in reads:
            keys = readers.setdefault(read, key)
            if keys is key:
                continue
            if isinstance(keys, set):
                keys.add(key)
            else:
                readers[read] = {keys, key}
