"""Record what each computation has read, and find those that a change affects."""

from array import array
from collections.abc import Collection, Hashable, Iterator

Reads = set[int]
"""The hashes of what was read. A collision only repeats a computation."""


class Readers[K: Hashable]:
    """The reads of each key, and the keys of each read. Most reads have one key, which needs no set.

    The keys of each read take most of the memory. They are indexed at the first change, which few commands see.
    """

    def __init__(self) -> None:
        self._reads: dict[K, Collection[int]] = {}
        self._keys: dict[int, K | set[K]] = {}
        self.is_indexed = False

    def of(self, reads: Collection[int]) -> Iterator[K]:
        """Yield the keys that have made one of these reads."""
        if reads and self._reads and not self.is_indexed:
            self.is_indexed = True
            for key in self._reads:
                self._index(key)
        for read in filter(self._keys.__contains__, reads):
            keys = self._keys[read]
            yield from keys if isinstance(keys, set) else (keys,)

    def put(self, key: K, reads: Collection[int]) -> None:
        """Replace the reads of a key."""
        earlier = self._reads.pop(key, ())
        if reads:
            self._reads[key] = array("q", list(reads))
        if not self.is_indexed:
            return
        for read in earlier:
            keys = self._keys[read]
            if isinstance(keys, set) and len(keys) > 1:
                keys.remove(key)
            else:
                del self._keys[read]
        self._index(key)

    def _index(self, key: K) -> None:
        readers = self._keys
        for read in self._reads.get(key, ()):
            keys = readers.setdefault(read, key)
            if keys is key:
                continue
            if isinstance(keys, set):
                keys.add(key)
            else:
                readers[read] = {keys, key}
