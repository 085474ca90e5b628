"""Questions that a screen asks the session: each runs in a thread and is answered by a message.

Threads never touch widgets. A result that is not of the newest task of its topic is dropped.
"""

from __future__ import annotations

import contextlib
import itertools
import sys
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, cast

from textual.app import ScreenStackError
from textual.css.query import NoMatches
from textual.dom import NoScreen
from textual.message import Message
from textual.screen import Screen
from textual.widget import MountError

from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.config import Settings
    from ko_tui.screens.timing import Timing
    from ko_tui.terminal.driver import KeyOrder
    from ko_tui.widgets.input_history import History


T = TypeVar("T")
USUAL = sys.getswitchinterval()  # seconds that a thread may keep keys waiting
SWITCH = 0.0005
_ids = itertools.count(1)
TYPING_PAUSE = 0.2  # seconds without another key until the cluster is asked about what is typed
NO_WIDGET = (NoMatches, NoScreen, ScreenStackError, MountError)
"""What is raised when a screen without its widgets is used."""


class InternalError(KoError):
    """A defect of ko-tui itself."""

    title = N_("Internal error")


@dataclass
class TaskMessage(Message):
    """What the thread of task ``request`` of ``topic`` sends."""

    topic: str
    request: int
    value: Any


class TaskResult(TaskMessage):
    """The result."""


class TaskError(TaskMessage):
    """The error because of which there is no result."""


@dataclass
class Progress(TaskMessage):
    """A part of the result, or progress; a newer one replaces those still waiting when ``latest``."""

    latest: bool = False

    def can_replace(self, message: Message) -> bool:
        return (
            self.latest
            and isinstance(message, Progress)
            and message.latest
            and message.request == self.request
        )


@dataclass(eq=False)
class BackgroundTask:
    """One question to the session, answered by a thread. ``label`` says what is being done."""

    topic: str
    id: int
    label: str
    then: Callable[[Any], object]
    failed: Callable[[KoError], None] | None
    progress: Callable[[Any], None] | None
    opens: bool = False  # its result opens a screen or a window: not while somebody types
    lingers: bool = False  # cancelled, it still reports: it undoes what it began
    stopping: bool = False
    shown: bool = False  # a part of its result has arrived
    cancel: Cancel | None = None
    done: threading.Event = field(default_factory=threading.Event)


class SessionHolder:
    """Opens the session on first use, from whichever thread needs it first; the others wait for it."""

    def __init__(self, open_session: Callable[[], Session], agree: Callable[[int, str], bool]) -> None:
        self._open = open_session
        self._agree = agree
        self._lock = threading.Lock()
        self.opened: Session | None = None
        self.present: Session | None = None  # another than ``opened`` while an earlier time is shown
        self.earlier: Session | None = None  # the earlier time that is shown
        self.refused = False  # the last attempt to open it failed
        self.running: set[BackgroundTask] = set()

    def session(self) -> Session:
        """Return the session. Raises KoError when it cannot be opened; the next call tries again."""
        with self._lock:
            if self.opened is None:
                try:
                    self.opened = self.present = self._open()
                    self.opened.confirm_large_read = self._agree
                except BaseException:
                    self.refused = True
                    raise
                self.refused = False
            return self.opened

    def turn_to(self, earlier: Session | None) -> None:
        """Show the cluster as it was earlier, in a session on ``present``; None: as it is now."""
        if self.earlier is not None:
            self.earlier.close()
        self.earlier = earlier
        self.opened = earlier or self.present

    def close(self) -> None:
        self.turn_to(None)
        session = self.opened
        self.opened = None
        self.present = None
        if session is not None:
            session.close()


class AppState(Protocol):
    """The app, as screens see it."""

    settings: Settings
    timing: Timing
    dashboard: bool
    session_holder: SessionHolder
    key_order: KeyOrder
    reopen: Callable[[str], Callable[[], Session]] | None
    completion_names: dict[str, list[str]]
    requested_names: set[str]
    command_history: History
    guided_to: str
    trace_history: History
    save_folder: Path

    def choose_theme(self, name: str) -> bool: ...

    def change_context(self, name: str) -> None: ...

    def change_time(self, earlier: Session | None) -> None: ...

    def copy(self, text: str) -> str: ...

    def toggle_mouse(self) -> bool: ...


@contextlib.contextmanager
def widgets_may_be_gone(screen: Screen[Any]) -> Iterator[None]:
    """Give up what is done here when it misses a widget because the screen is being removed, or the program ends."""
    try:
        yield
    except NO_WIDGET:
        if not (screen._pruning or screen._closing or not screen.is_attached or screen.app._exit):
            raise


@contextlib.contextmanager
def short_switch_interval() -> Iterator[None]:
    """Let keys in often while a thread computes here: what it does may take a minute on a large cluster."""
    sys.setswitchinterval(SWITCH)
    try:
        yield
    finally:
        sys.setswitchinterval(USUAL)


def may_retry(error: KoError) -> bool:
    """Return whether a query is repeated automatically after this error: never after a command that timed out."""
    kind = type(error).__name__  # by name, so that no source is imported for it
    if kind == "ExecTimeout":
        return not getattr(error, "begun", True)
    return kind in ("ApiUnavailable", "PodUnreached", "ExecInterrupted")


class WorkerScreen(Screen[Any]):
    """A screen that can :meth:`ask` the session, :meth:`cancel_task`, and say what it is :attr:`busy` with."""

    def __init__(self) -> None:
        super().__init__()
        self.tasks: dict[str, BackgroundTask] = {}
        self._held: list[TaskMessage] = []

    @property
    def ko(self) -> AppState:
        """Return the app, by the type that screens see."""
        return cast("AppState", self.app)

    @property
    def session(self) -> Session | None:
        """Return the session with the cluster; None until it is open."""
        return self.ko.session_holder.opened

    async def _dispatch_message(self, message: Message) -> None:
        """Handle a message. Textual does so once all widgets are mounted."""
        with widgets_may_be_gone(self):
            await super()._dispatch_message(message)

    async def _invoke_and_clear_callbacks(self) -> None:
        """Call what waited for the next refresh."""
        with widgets_may_be_gone(self):
            await super()._invoke_and_clear_callbacks()

    def run_task(
        self,
        topic: str,
        question: Callable[[Session, Cancel], T],
        then: Callable[[T], object],
        *,
        label: str = "",
        failed: Callable[[KoError], None] | None = None,
        progress: Callable[[Any], None] | None = None,
        opens: bool = False,
        lingers: bool = False,
    ) -> int:
        """Run ``question`` in a thread and give its result to ``then``; return the request id.

        Without a label nobody waits for it: then an error that no ``failed`` takes is not shown.
        An older task of the topic is cancelled and its result dropped. What ``opens`` another screen waits until
        nothing is being typed here, else the rest of the line would be keys there. What ``lingers`` still reports after
        :meth:`cancel_task`, until it ends or is cancelled again.
        """
        self.cancel_task(topic)
        task = BackgroundTask(topic, next(_ids), label, then, failed, progress, opens, lingers)
        self.tasks[topic] = task
        if opens:
            self.ko.key_order.hold(task)
        holder = self.ko.session_holder

        def work() -> None:
            from ko_tui.backend.source import Cancel

            task.cancel = Cancel()
            holder.running.add(task)
            if task.stopping:  # before it began
                task.cancel.cancel()
            answer: TaskMessage
            try:
                answer = TaskResult(topic, task.id, question(holder.session(), task.cancel))
            except KoError as error:
                answer = TaskError(topic, task.id, error)
            except Exception as error:
                defect = InternalError(
                    tr("{name}: {error}", name=type(error).__name__, error=error),
                    tr("Please report it with the steps that led to it."),
                )
                defect.__cause__ = error
                answer = TaskError(topic, task.id, defect)
            try:
                self.post_message(answer)
            finally:
                holder.running.discard(task)
                task.done.set()

        self.ko.timing.start_task(work, f"ask-{topic}-{task.id}")
        self.tasks_changed()
        return task.id

    def report_progress(self, cancel: Cancel, value: Any, *, latest: bool = False) -> None:
        """Hand a part of the result to the ``progress`` of the task with this ``cancel``; called from its thread."""
        for task in tuple(self.tasks.values()):
            if task.cancel is cancel:
                self.post_message(Progress(task.topic, task.id, value, latest))

    def cancel_task(self, topic: str) -> bool:
        """Cancel the task of a topic; return whether there was one."""
        task = self.tasks.get(topic)
        if task is None:
            return False
        if task.stopping or not task.lingers:
            del self.tasks[topic]
            self.ko.key_order.release(task)
        task.stopping = True
        if task.cancel is not None:
            threading.Thread(target=task.cancel.cancel, daemon=True).start()
        self.tasks_changed()
        return True

    def tasks_changed(self) -> None:
        """Show that a task began, ended or was cancelled."""

    @property
    def busy(self) -> list[str]:
        """Return what is being waited for, in words."""
        return [f"stopping {q.label}" if q.stopping else q.label for q in self.tasks.values() if q.label]

    @property
    def typing(self) -> bool:
        """Return whether a line is being typed here."""
        return False

    def done_typing(self) -> None:
        """Deliver the results that waited for the end of a typed line, or for this screen to be in front."""
        held = self._held
        self._held = []
        for message in held:
            self._deliver(message)

    def on_task_result(self, message: TaskResult) -> None:
        message.stop()
        self._deliver(message)

    on_task_error = on_task_result

    def _deliver(self, message: TaskMessage) -> None:
        task = self._current(message)
        if task is None:
            return
        if task.opens and (self.typing or not self.is_current):  # it would open over another place
            self._held.append(message)
            return
        del self.tasks[message.topic]
        self.tasks_changed()
        try:
            if isinstance(message, TaskResult):
                task.then(message.value)
            elif task.failed is not None:
                task.failed(message.value)
            elif task.label:
                self.show_failure(message.value)
        finally:
            self.ko.key_order.release(task)

    def on_progress(self, message: Progress) -> None:
        message.stop()
        task = self._current(message)
        if task is not None and not message.latest:
            task.shown = True
            self.tasks_changed()
        if task is not None and task.progress is not None:
            task.progress(message.value)

    def _current(self, message: TaskMessage) -> BackgroundTask | None:
        task = self.tasks.get(message.topic)
        return task if task is not None and task.id == message.request else None

    def show_failure(self, error: KoError) -> None:
        """Show an error that no ``failed`` of a task takes."""
        raise error
