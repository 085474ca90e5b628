"""Find the commands that several functions need, so that one exec can run them.

Each function is called until it needs a small read that has no result yet, and is abandoned there. The reads of all
functions then run together, and the functions are called again. So the number of execs depends only on how many reads
need the result of an earlier one, never on timing.
"""

import threading
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.source import PodRef
from ko_tui.errors import KoError


class SmallRead(NamedTuple):
    """A command that can be part of a batch. ``timeout`` is in seconds."""

    pod: PodRef
    argv: tuple[str, ...]
    timeout: float


class Deferred(BaseException):
    """Ends a function that needs the results of ``reads``. It is not an error, and only a Gatherer catches it."""

    def __init__(self, *reads: SmallRead) -> None:
        self.reads = reads


def in_one_round(first: Callable[[], object], second: Callable[[], object]) -> None:
    """Call ``first``. If it waits for a read, let the next read of ``second`` share that exec."""
    try:
        first()
    except Deferred as waiting:
        try:
            second()
        except Deferred as also_waiting:
            raise Deferred(*waiting.reads, *also_waiting.reads) from None
        raise


class Gatherer[R](threading.local):
    """The results of small reads, for the functions that the current thread is gathering."""

    def __init__(self) -> None:
        self.is_active = False
        self._outcomes: dict[SmallRead, R | KoError] = {}

    def result(self, read: SmallRead) -> R:
        """Return the result of a read, or raise its error. Raises Deferred if it has not run yet."""
        if read not in self._outcomes:
            raise Deferred(read)
        outcome = self._outcomes[read]
        if isinstance(outcome, KoError):
            raise outcome.detached()
        return outcome

    def gather[T](
        self,
        functions: Sequence[Callable[[], T]],
        run: Callable[[Sequence[SmallRead]], Mapping[SmallRead, R | KoError]],
    ) -> list[T | KoError]:
        """Return the result or error of each function. ``run`` gets the distinct reads of each round."""
        results: dict[int, T | KoError] = {}
        self.is_active = True
        try:
            while needed := _call_unfinished(functions, results):
                self._outcomes.update(run(needed))
        finally:
            self.is_active = False
            self._outcomes = {}
        return [results[index] for index in range(len(functions))]


def _call_unfinished[T](
    functions: Sequence[Callable[[], T]], results: dict[int, T | KoError]
) -> list[SmallRead]:
    """Add the results of the functions that finish, by index, and return the reads that the others need."""
    needed: list[SmallRead] = []
    for index, function in enumerate(functions):
        if index in results:
            continue
        try:
            results[index] = function()
        except KoError as error:
            results[index] = error.detached()
        except Deferred as deferred:
            needed += deferred.reads
    return list(dict.fromkeys(needed))
