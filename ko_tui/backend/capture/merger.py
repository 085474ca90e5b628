"""Merger."""

from __future__ import annotations

import heapq
import threading
import time

from ko_tui.backend.capture.decode import EndpointPacket


class PacketMerger:
    """Packets of so many ``captures`` in the order of their time.

    A packet is given out when every capture has given one as late, or when it has waited ``hold`` seconds: one of them
    may see nothing. Safe for several threads.
    """

    def __init__(self, captures: int, hold: float = 1.0) -> None:
        self._heap: list[tuple[float, int, float, EndpointPacket]] = []
        self._captures = captures
        self._hold = hold
        self._count = 0
        self._newest: dict[str, float] = {}
        self._lock = threading.Lock()

    def put(self, seen: EndpointPacket) -> list[EndpointPacket]:
        """Add one, and get those that are due."""
        with self._lock:
            self._count += 1
            heapq.heappush(self._heap, (seen.packet.time, self._count, time.monotonic(), seen))
            key = seen.endpoint.key
            self._newest[key] = max(self._newest.get(key, 0.0), seen.packet.time)
        return self.due()

    def due(self) -> list[EndpointPacket]:
        """Return the packets that waited long enough. Call it regularly: there may be no further packet."""
        due = []
        with self._lock:
            patience = time.monotonic() - self._hold
            whole = min(self._newest.values()) if len(self._newest) == self._captures else 0.0
            while self._heap and (self._heap[0][0] <= whole or self._heap[0][2] <= patience):
                due.append(heapq.heappop(self._heap)[3])
        return due

    def rest(self) -> list[EndpointPacket]:
        """Return all remaining packets in order."""
        with self._lock:
            return [heapq.heappop(self._heap)[3] for _ in range(len(self._heap))]
