"""Merge the packets of several captures in the order of their timestamps."""

import heapq
import threading
import time
from itertools import count
from typing import NamedTuple

from ko_tui.backend.model.packets.decode import EndpointPacket


class _Waiting(NamedTuple):
    timestamp: float
    number: int  # keeps packets with equal timestamps in the order of arrival
    arrived_at: float  # time.monotonic()
    packet: EndpointPacket


class PacketMerger:
    """Orders the packets of several captures by time. It is thread-safe.

    A packet is released once every capture has delivered one that is at least as new, or after ``hold`` seconds,
    since a capture may see no packets at all.
    """

    def __init__(self, captures: int, hold: float = 1.0) -> None:
        self._captures = captures
        self._hold = hold
        self._heap: list[_Waiting] = []
        self._numbers = count()
        self._newest: dict[str, float] = {}  # endpoint -> timestamp of its newest packet
        self._lock = threading.Lock()

    def put(self, captured: EndpointPacket) -> list[EndpointPacket]:
        """Add a packet, and return those that are due."""
        timestamp = captured.packet.time
        key = captured.endpoint.key
        with self._lock:
            heapq.heappush(self._heap, _Waiting(timestamp, next(self._numbers), time.monotonic(), captured))
            self._newest[key] = max(self._newest.get(key, 0.0), timestamp)
        return self.due()

    def due(self) -> list[EndpointPacket]:
        """Return the packets that are due. Call it regularly, since no further packet may arrive."""
        due = []
        with self._lock:
            held_since = time.monotonic() - self._hold
            complete_until = min(self._newest.values()) if len(self._newest) == self._captures else 0.0
            while self._heap:
                oldest = self._heap[0]
                if oldest.timestamp > complete_until and oldest.arrived_at > held_since:
                    break
                due.append(heapq.heappop(self._heap).packet)
        return due

    def rest(self) -> list[EndpointPacket]:
        """Return all remaining packets in order."""
        with self._lock:
            return [heapq.heappop(self._heap).packet for _ in range(len(self._heap))]
