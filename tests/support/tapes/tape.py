"""What one test or fixture got from the lab, and the file that holds these tapes for a test module.

A tape has steps. Each call of the test to the lab ends one, as does each session that it opens. The clock stands
still within a step, during a recording too, so that a replay has the same ages at any speed.
"""

import lzma
import re
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
from msgspec import Raw, Struct

from tests.support.moved_clock import StoppedClock

_CANCELLED = re.compile(rb'{"error":"[\w.:]+CancelledError"')


class NotOnTapeError(AssertionError):
    """The test has made a call that it did not make when it was recorded."""


class Entries(Struct):
    """The content of a tape. A result is an index in ``TapeFile.results``."""

    times: list[float] = []  # at the start of each step
    calls: dict[str, list[int]] = {}  # of the test: the results in their order
    requests: dict[str, list[tuple[int, int]]] = {}  # of ko-tui: the step and the result


class TapeFile(Struct):
    """The tapes of a module, by the name of their test or fixture. Equal results are stored once."""

    tapes: dict[str, Entries] = {}
    results: list[Raw] = []

    @classmethod
    def load(cls, path: Path) -> TapeFile:
        """Return the content of a file; no tapes if it is missing."""
        return msgspec.json.decode(lzma.decompress(path.read_bytes()), type=cls) if path.exists() else cls()

    def save(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(lzma.compress(msgspec.json.encode(self, order="sorted")))

    def add(self, name: str, recording: Recording) -> None:
        """Add a tape that has ended."""
        indexes = {bytes(result): index for index, result in enumerate(self.results)}
        moved = [indexes.setdefault(result, len(indexes)) for result in recording.results]
        self.results = [Raw(result) for result in indexes]
        own = recording.entries
        self.tapes[name] = Entries(
            own.times,
            {key: [moved[index] for index in results] for key, results in own.calls.items()},
            {key: [(step, moved[at]) for step, at in results] for key, results in own.requests.items()},
        )


class Tape:
    """A tape in use. ``missed`` has what was asked of it and is not on it. Thread-safe.

    ``run`` is the real call or request. It returns its result as JSON, and a replay does not call it.
    """

    is_replay = False
    has_failed = False  # its test

    def __init__(self, entries: Entries) -> None:
        self.entries = entries
        self.step = 0
        self.sessions = self.open_sessions = 0
        self.missed: list[str] = []
        self.audit: list[Any] = []
        self.clock = StoppedClock(entries.times[0], is_instant=self.is_replay)
        self._lock = threading.Lock()

    def has_call(self, key: str) -> bool:
        return key in self.entries.calls

    def call(self, key: str, run: Callable[[], Any], *, ends_step: bool = True) -> Any:
        """Return the result of a call of the test."""
        raise NotImplementedError

    def request(self, key: str, run: Callable[[], Any]) -> Any:
        """Return the result of a request of ko-tui; None if it is not on the tape."""
        raise NotImplementedError


class Recording(Tape):
    def __init__(self) -> None:
        super().__init__(Entries([time.time()]))
        self.results: list[bytes] = []

    def call(self, key: str, run: Callable[[], Any], *, ends_step: bool = True) -> Any:
        result = run()
        with self._lock:
            self.entries.calls.setdefault(key, []).append(self._store(result))
            if ends_step:
                self.step += 1
                self.entries.times.append(round(time.time(), 3))
                self.clock.move_to(self.entries.times[-1])
        return result

    def request(self, key: str, run: Callable[[], Any]) -> Any:
        step, result = self.step, run()
        with self._lock:
            self.entries.requests.setdefault(key, []).append((step, self._store(result)))
        return result

    def _store(self, result: Any) -> int:
        self.results.append(msgspec.json.encode(result))
        return len(self.results) - 1


class Replay(Tape):
    is_replay = True

    def __init__(self, entries: Entries, results: list[Raw]) -> None:
        super().__init__(entries)
        self._results = results
        self._served = Counter[object]()

    def call(self, key: str, run: Callable[[], Any], *, ends_step: bool = True) -> Any:
        with self._lock:
            results = self.entries.calls.get(key, ())
            if self._served[key] == len(results):
                self.missed.append(key)
                raise NotOnTapeError(key)
            self._served[key] += 1
            if ends_step:
                self.step += 1
                self.clock.move_to(self.entries.times[self.step])
            return msgspec.json.decode(self._results[results[self._served[key] - 1]])

    def unused_calls(self) -> list[str]:
        """Return the calls that the recording has made more often than this replay."""
        return [key for key, results in self.entries.calls.items() if self._served[key] < len(results)]

    def was_cut_short(self, session: str) -> bool:
        """Return whether a session was still reading ahead when it was closed. A replay may get further."""
        own = (results for key, results in self.entries.requests.items() if key.startswith(f"{session}:"))
        return any(_CANCELLED.match(self._results[result]) for results in own for _, result in results)

    def has_request(self, key: str) -> bool:
        """Return whether a request was recorded in the current step."""
        return any(step == self.step for step, _ in self.entries.requests.get(key, ()))

    def request(self, key: str, run: Callable[[], Any]) -> Any:
        """Return the responses of the current step in turn, and then the last one again.

        A thread that reads ahead may have run a step earlier or later in the recording, so the nearest step is used.
        """
        with self._lock:
            if not (recorded := self.entries.requests.get(key)):
                return None
            nearest = min(
                (step for step, _ in recorded), key=lambda at: (at > self.step, abs(at - self.step))
            )
            results = [result for step, result in recorded if step == nearest]
            self._served[key, nearest] += 1
            return msgspec.json.decode(
                self._results[results[min(self._served[key, nearest], len(results)) - 1]]
            )
