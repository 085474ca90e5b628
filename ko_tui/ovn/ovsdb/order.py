"""The order in which the IDL of OVN's tools walks its tables, and so prints and looks up their rows.

ovn-trace takes the first of several equally good rows (load balancer addresses, flows of equal priority), and "first"
is the order of an Open vSwitch ``hmap``. A new node comes first in its bucket, and every growth of the table reverses
the chains. The IDL adds a table's rows in the order of the JSON object that brought them, itself a hash table of
their UUIDs' text. Rows that share a bucket there come in the server's own order, which is not in the contents: the
order here is exact but for a few rows among thousands. Sources: include/openvswitch/hmap.h, lib/hmap.c, lib/hash.c
(MurmurHash3), lib/uuid.h, lib/shash.c, lib/ovsdb-idl.c.
"""

from collections.abc import Iterable, Sequence
from struct import unpack

MAX_EXACT_ROWS = 20_000
"""In larger tables, the position of a row is estimated from its hash."""


def mask_for(count: int) -> int:
    """Return the bucket mask of an hmap that grew to ``count`` nodes one by one."""
    half = count // 2
    mask = (1 << half.bit_length()) - 1
    return 3 if mask == 1 else mask


def growths(count: int) -> list[int]:
    """Return how many nodes an hmap held each time it grew, up to ``count``."""
    sizes = [2] if count >= 2 else []
    size = 8
    while size <= count:
        sizes.append(size)
        size *= 2
    return sizes


def bucket(uuid: str, mask: int) -> int:
    """Return the bucket of a row: OVN hashes a UUID by its first 32 bits."""
    return int(uuid[:8], 16) & mask


def chain[T](places: Sequence[tuple[float, T]], count: int) -> list[T]:
    """Return the nodes of one bucket in iteration order.

    ``places`` has the insertion position of each node, from 1. ``count`` is the size of the whole hmap.
    """
    growth_sizes = growths(count)
    nodes: list[T] = []
    for place, node in sorted(places, key=lambda item: item[0]):
        while growth_sizes and growth_sizes[0] < place:
            growth_sizes.pop(0)
            nodes.reverse()
        nodes.insert(0, node)
    if len(growth_sizes) % 2:
        nodes.reverse()
    return nodes


class RowPlaces:
    """The position at which the IDL inserted each row of a table."""

    def __init__(self, uuids: Iterable[str], count: int) -> None:
        self._count = count
        self._exact = {
            uuid: place
            for place, uuid in enumerate(string_order(uuids if count <= MAX_EXACT_ROWS else ()), 1)
        }

    def of(self, uuid: str) -> float:
        """Return the row's place, from 1 to the number of rows."""
        mask = mask_for(self._count)
        return self._exact.get(uuid) or (0.5 + (hash_bytes(uuid.encode()) & mask)) / (mask + 1) * self._count


def row_order(uuids: Iterable[str]) -> list[str]:
    """Return the UUIDs of a table's rows in the order in which the IDL walks it."""
    order = string_order(uuids)
    mask = mask_for(len(order))
    return _walk([(bucket(uuid, mask), place, uuid) for place, uuid in enumerate(order, 1)])


def string_order(keys: Iterable[str]) -> list[str]:
    """Return keys in the order of an ``smap`` or ``shash`` to which they were added one by one."""
    names = list(keys)
    mask = mask_for(len(names))
    return _walk([(hash_bytes(name.encode()) & mask, place, name) for place, name in enumerate(names, 1)])


def _walk(nodes: Sequence[tuple[int, float, str]]) -> list[str]:
    buckets: dict[int, list[tuple[float, str]]] = {}
    for index, place, node in nodes:
        buckets.setdefault(index, []).append((place, node))
    return [node for index in sorted(buckets) for node in chain(buckets[index], len(nodes))]


def hash_bytes(data: bytes, basis: int = 0) -> int:
    """Return what OVS's ``hash_bytes()`` gives: MurmurHash3 over 32-bit little-endian words."""
    value = basis
    for word in unpack(f"<{(len(data) + 3) // 4}I", data + bytes(-len(data) % 4)):
        if word:
            word = word * 0xCC9E2D51 & 0xFFFFFFFF
            word = (word << 15 | word >> 17) & 0xFFFFFFFF
            value ^= word * 0x1B873593 & 0xFFFFFFFF
        value = (value << 13 | value >> 19) & 0xFFFFFFFF
        value = value * 5 + 0xE6546B64 & 0xFFFFFFFF
    value ^= len(data)
    value ^= value >> 16
    value = value * 0x85EBCA6B & 0xFFFFFFFF
    value ^= value >> 13
    value = value * 0xC2B2AE35 & 0xFFFFFFFF
    return value ^ value >> 16
