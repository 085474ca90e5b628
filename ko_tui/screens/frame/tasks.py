"""Background tasks of a screen, and the messages that their threads send. Threads never touch widgets."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from textual.message import Message

from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.access.extended_wait import ExtendedWait
lazy from ko_tui.backend.access.source import Cancel

TYPING_PAUSE = 0.2  # seconds without a key before typed text is looked up in the cluster
_DEFAULT_SWITCH_INTERVAL = sys.getswitchinterval()
_switch_lock = threading.Lock()
_short_switch_users = 0
_SHORT_SWITCH_INTERVAL = 0.0005


class InternalError(KoError):
    """A bug in ko-tui itself."""

    title = N_("Internal error")


@dataclass
class TaskMessage(Message):
    """A message from the thread of a task. ``request`` is the task's id."""

    topic: str
    request: int
    value: Any


class TaskResult(TaskMessage):
    """The task returned ``value``."""


class TaskError(TaskMessage):
    """The task raised ``value``, a KoError."""


@dataclass
class Progress(TaskMessage):
    """A partial result. With ``latest`` it is only a progress report, which a newer one replaces in the queue."""

    latest: bool = False

    def can_replace(self, message: Message) -> bool:
        is_report = isinstance(message, Progress) and message.latest and message.request == self.request
        return self.latest and is_report


class CheckCrashed(TaskMessage):
    """``value`` is the title of the finding for a check of the task that crashed."""


class Activity(TaskMessage):
    """``value`` is the text of the task's lasting steps (see ``backend.access.progress``), or ""."""


@dataclass(eq=False)
class BackgroundTask:
    """A function that runs in a thread. ``WorkerScreen.run_task`` describes the fields up to ``waits_longer``."""

    topic: str
    id: int
    label: str
    on_result: Callable[[Any], object]
    on_error: Callable[[KoError], None] | None
    on_progress: Callable[[Any], None] | None
    opens_screen: bool = False
    cleans_up: bool = False
    waits_longer: bool = False
    stopping: bool = False
    has_partial_result: bool = False
    activity: str = ""  # the text of its lasting steps
    caveats: list[str] | None = None  # set by the thread, if the result replaces those of the screen
    cancel: "Cancel | None" = None  # set by the thread
    wait: "ExtendedWait | None" = None  # set by the thread, if the task waits longer
    done: threading.Event = field(default_factory=threading.Event)

    @property
    def is_overdue(self) -> bool:
        """Whether it waits for a command that has passed its usual limit."""
        return self.wait is not None and self.wait.is_overdue

    def end_wait(self) -> None:
        """Give its commands their usual limits."""
        self.waits_longer = False
        if self.wait is not None:
            self.wait.end()

    def outcome(self, function: Callable[[], object]) -> TaskMessage:
        """Call ``function`` and return the message with its result or error."""
        try:
            return TaskResult(self.topic, self.id, function())
        except KoError as error:
            return TaskError(self.topic, self.id, error)
        except Exception as error:
            bug = InternalError(
                tr("{name}: {error}", name=type(error).__name__, error=error),
                tr("Please report it with the steps that led to it."),
            )
            bug.__cause__ = error
            return TaskError(self.topic, self.id, bug)


def new_cancel() -> Cancel:
    """Return a new cancellation token."""
    return Cancel()


def cancel_in_background(cancel: Cancel | None) -> None:
    """Cancel from a new thread, because closing a connection can block."""
    if cancel is not None:
        threading.Thread(target=cancel.cancel, daemon=True).start()


@contextmanager
def short_switch_interval() -> Iterator[None]:
    """Switch threads often until the last of all blocks has ended, so that keys work during a long computation."""
    global _short_switch_users
    with _switch_lock:
        _short_switch_users += 1
        sys.setswitchinterval(_SHORT_SWITCH_INTERVAL)
    try:
        yield
    finally:
        with _switch_lock:
            _short_switch_users -= 1
            if not _short_switch_users:
                sys.setswitchinterval(_DEFAULT_SWITCH_INTERVAL)
