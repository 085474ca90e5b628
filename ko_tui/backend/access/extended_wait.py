"""Let commands in pods run past their time limit while the user waits for them, and can stop waiting."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

EXTENDED_SECONDS = 120.0  # the limit instead of any shorter one


class _Deadline:
    """The usual limit of one command. It only takes effect once it is started."""

    def __init__(self, seconds: float, give_up: Callable[[], None]) -> None:
        self.at = time.monotonic() + seconds
        self.is_met = threading.Event()
        self._give_up = give_up

    def start(self) -> None:
        threading.Thread(target=self._wait, name="ko-deadline", daemon=True).start()

    def _wait(self) -> None:
        if not self.is_met.wait(self.at - time.monotonic()):
            self._give_up()


class ExtendedWait:
    """The running commands of one task. After :meth:`end`, each has its usual limit again. Thread-safe."""

    def __init__(self) -> None:
        self.is_ended = False
        self._lock = threading.Lock()
        self._suspended: set[_Deadline] = set()

    @contextmanager
    def suspending(self, seconds: float, give_up: Callable[[], None]) -> Iterator[None]:
        """Call ``give_up`` in another thread if the wait has ended, and the block has lasted ``seconds``."""
        deadline = _Deadline(seconds, give_up)
        with self._lock:
            self._suspended.add(deadline)
        if self.is_ended:
            self.end()
        try:
            yield
        finally:
            deadline.is_met.set()
            with self._lock:
                self._suspended.discard(deadline)

    @property
    def is_overdue(self) -> bool:
        """Whether a command has passed its usual limit."""
        with self._lock:
            return any(deadline.at <= time.monotonic() for deadline in self._suspended)

    def end(self) -> None:
        """Give up each command at its usual limit, or at once if that has passed. This does not block."""
        with self._lock:
            self.is_ended = True
            while self._suspended:
                self._suspended.pop().start()


_current: ContextVar[ExtendedWait | None] = ContextVar("extended_wait", default=None)


@contextmanager
def waiting_longer(wait: ExtendedWait | None) -> Iterator[None]:
    """Extend the commands of a block, also in a ContextPool, until ``wait`` or the block ends. None extends none."""
    token = _current.set(wait)
    try:
        yield
    finally:
        _current.reset(token)
        if wait is not None:
            wait.end()


def extended_wait() -> ExtendedWait | None:
    """Return the wait that a new command belongs to; None if it has its usual limit."""
    wait = _current.get()
    return None if wait is None or wait.is_ended else wait
