"""The progress of long work, and its cancellation. Code at any depth reports it, without a parameter::

    for source in counted(sources, N_("{done:,} of {count:,} traced")):
        ...

    with step(N_("{done:,} bytes read")) as reading:
        reading.advance(len(chunk))

The front end runs each command or task within :func:`tracking`, and shows the steps that last. Outside of it, steps do
nothing. A step only stores numbers, so it can advance in an inner loop, and from any thread. A thread that opens a step
itself needs the caller's context (``contextvars.copy_context``).
"""

import threading
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar

from ko_tui.backend.access.priority import yield_to_foreground
from ko_tui.backend.access.source import Cancel, RequestCancelledError
from ko_tui.texts.i18n import N_, tr

QUIET_SECONDS = 1.0  # shorter work shows no progress
TICK_SECONDS = 0.2  # between updates; an inner step that is younger is not shown


class ProgressStep:
    """A part of the work. Its template can use ``{done}``, ``{count}``, ``{megabytes}`` (done) and ``values``."""

    def __init__(self, template: str, count: int, values: dict[str, object], cancel: Cancel | None):
        self.done = 0
        self.count = count
        self.values = values
        self.shown_from = time.monotonic() + TICK_SECONDS
        self._template = template
        self._cancel = cancel

    def advance(self, amount: int = 1) -> None:
        """Count finished work. Raises RequestCancelledError if the work was cancelled."""
        self.done += amount
        raise_if_cancelled(self._cancel)

    def update(self, done: int, count: int = 0, **values: object) -> None:
        """Set the numbers. This never raises, so it suits work that ends by its own Cancel."""
        self.done = done
        self.count = count
        self.values = self.values | values

    def hide_for(self, seconds: float) -> None:
        """Show no text for so much longer."""
        self.shown_from += seconds

    def text(self) -> str:
        return tr(self._template, done=self.done, count=self.count, megabytes=self.done / 1e6, **self.values)


class _Work:
    """The open steps of one command or task, and the thread that shows them."""

    def __init__(self, cancel: Cancel, show: Callable[[str], None], default: str, delay: float) -> None:
        self.cancel = cancel
        self.steps: list[ProgressStep] = []
        self._show = show
        self._default = default
        self._delay = delay
        self._started = time.monotonic()
        self._ended = threading.Event()
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None

    def start_showing(self) -> None:
        with self._lock:
            if self._thread is None:
                self._thread = threading.Thread(target=self._show_until_end, name="ko-progress", daemon=True)
                self._thread.start()

    def end(self) -> None:
        self._ended.set()
        with self._lock:  # a step in another thread may be starting it
            thread = self._thread
        if thread is not None:
            thread.join()

    def _show_until_end(self) -> None:
        shown = ""
        seconds = self._started + self._delay - time.monotonic()
        while not self._ended.wait(max(seconds, 0.0)):
            seconds = TICK_SECONDS
            if (text := self._text()) != shown:
                self._show(text)
                shown = text
        if shown:
            self._show("")

    def _text(self) -> str:
        now = time.monotonic()
        lasting = [step.text() for step in tuple(self.steps) if now >= step.shown_from]
        text = tr("; ").join(dict.fromkeys(lasting))
        if not self._default:
            return text
        template = N_("{seconds} s: {text}") if text else self._default
        return tr(template, seconds=int(now - self._started), text=text)


_work: ContextVar[_Work | None] = ContextVar("work", default=None)


@contextmanager
def tracking(
    cancel: Cancel, show: Callable[[str], None], *, default: str = "", delay: float = QUIET_SECONDS
) -> Iterator[None]:
    """Pass the progress of a block to ``show`` after ``delay`` seconds, and "" at its end.

    ``show`` runs in another thread. ``default`` is a template with ``{seconds}``, for the time outside of any step.
    With it, steps have the seconds too, so that the text changes while one of them waits.
    """
    work = _Work(cancel, show, default, delay)
    token = _work.set(work)
    try:
        if default:
            work.start_showing()
        yield
    finally:
        _work.reset(token)
        work.end()


@contextmanager
def step(template: str, count: int = 0, **values: object) -> Iterator[ProgressStep]:
    """Show a template, marked with ``N_``, while a block runs. It follows the texts of the steps around it."""
    work = _work.get()
    opened = ProgressStep(template, count, values, work.cancel if work else None)
    if work is None:
        yield opened
        return
    work.steps.append(opened)
    try:
        work.start_showing()
        yield opened
    finally:
        work.steps.remove(opened)


def counted[T](items: Collection[T], template: str, **values: object) -> Iterator[T]:
    """Yield the items within a step that counts them. Raises RequestCancelledError if the work was cancelled."""
    with step(template, len(items), **values) as counter:
        for item in items:
            counter.advance(0)
            yield item
            counter.done += 1


def check_cancelled() -> None:
    """Raise RequestCancelledError if the work was cancelled. Call it in long computations.

    It first pauses for work with priority, so do not call it while a request with a timeout is being read.
    """
    yield_to_foreground()
    raise_if_cancelled(current_cancel())


def cancellable(cancel: Cancel | None) -> AbstractContextManager[None]:
    """Return a block in which ``cancel`` is the :func:`current_cancel`, unless a front end tracks the work already."""
    if cancel is None or current_cancel() is not None:
        return nullcontext()
    return tracking(cancel, lambda _text: None)


def current_cancel() -> Cancel | None:
    """Return what cancels the work, for a request that is made far from the command or task."""
    work = _work.get()
    return work.cancel if work else None


def raise_if_cancelled(cancel: Cancel | None) -> None:
    """Raise RequestCancelledError if ``cancel`` is set."""
    if cancel is not None and cancel.cancelled:
        raise RequestCancelledError(tr("Stopped before the result was complete."))
