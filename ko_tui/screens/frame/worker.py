"""The screen class that runs backend calls in threads."""

import itertools
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from functools import partial
from typing import Any, cast

from ko_tui.screens.frame.notices import Notices
from ko_tui.screens.frame.tasks import (
    Activity,
    BackgroundTask,
    CheckCrashed,
    Progress,
    TaskMessage,
    TaskResult,
    cancel_in_background,
    new_cancel,
)
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.login import retry_login
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.textual_compat import CompatScreen
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.extended_wait import ExtendedWait, waiting_longer
lazy from ko_tui.backend.access.priority import foreground
lazy from ko_tui.backend.access.progress import tracking
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.model.crashes import collecting_crashes
lazy from ko_tui.errors import KoError
lazy from ko_tui.render.lines import Line
lazy from ko_tui.screens.frame.app.session_holder import SessionHolder
lazy from ko_tui.screens.frame.app.state import AppState

SLOW_POD = N_("A pod is slow. Waiting up to 2 minutes; press Esc to continue without it.")
_task_ids = itertools.count(1)


def _ask[T](
    session: Cluster, task: BackgroundTask, function: Callable[[Cluster, Cancel], T], cancel: Cancel
) -> T:
    if task.cleans_up:
        return function(session, cancel)
    if task.waits_longer:
        task.wait = ExtendedWait()
    with session.question(), waiting_longer(task.wait):
        return function(session, cancel)


class WorkerScreen(CompatScreen):
    """A screen that runs background tasks, at most one for each topic, and reports their errors at its foot."""

    mode = ""  # the mode that the screen belongs to

    def __init__(self) -> None:
        super().__init__()
        self.tasks: dict[str, BackgroundTask] = {}  # by topic
        self.notices = Notices(self, self.show_text)
        self.caveats: Sequence[str] = ()  # the doubts and notes on the content, for the banner
        self.is_in_front = True  # for threads, which must not read the stack of screens
        self._held: list[TaskMessage] = []
        self._shows_wait = False

    def on_screen_resume(self) -> None:
        self.is_in_front = True

    def on_screen_suspend(self) -> None:
        self.is_in_front = False
        if not (self.app.screen_stack and self.app.screen.is_modal):
            for task in self.tasks.values():
                task.end_wait()  # other screens may need the same reads

    @property
    def ko(self) -> AppState:
        """The app, with the type of the state that screens share."""
        return cast("AppState", self.app)

    @property
    def session(self) -> Cluster | None:
        """The session with the cluster; None until it is open."""
        return self.ko.session_holder.opened

    @property
    def prompt(self) -> PromptLine:
        """The line at the foot, for messages and typed input."""
        return self.query_one(PromptLine)

    @property
    def typing(self) -> bool:
        """Whether the prompt is open."""
        return bool(self.prompt.sign)

    def show_text(
        self, title: str, text: str = "", language: str = "plain", *, lines: Sequence[Line] | None = None
    ) -> None:
        """Open a screen with ``lines``, or with ``text`` in a language of ``render.highlight``."""
        self.app.push_screen(make_screen("text", self.mode, title, text, language, lines=lines))

    def run_task[T](
        self,
        topic: str,
        function: Callable[[Cluster, Cancel], T],
        on_result: Callable[[T], object],
        *,
        label: str = "",
        on_error: Callable[[KoError], None] | None = None,
        on_progress: Callable[[Any], None] | None = None,
        opens_screen: bool = False,
        cleans_up: bool = False,
        waits_longer: bool = True,
    ) -> int:
        """Run ``function`` in a thread and return the id of the task. The callbacks run in the event loop.

        An older task of the same topic is cancelled, and its result dropped.

        ``label`` names the activity in the title line. A task without a label is an optional extra: its error is
        only passed to ``on_error``, and is not shown. One with a label has priority while its screen is in front.
        ``opens_screen`` delays the result while the prompt is open, or the rest of the typed line would reach the
        new screen as keys.
        ``cleans_up`` marks a task that undoes its changes when it is cancelled. It keeps reporting until it ends or
        is cancelled a second time. Any other task is one question, and sees one set of facts.
        With ``waits_longer``, the commands of a labelled question run past their time limit until the user stops that.
        """
        self.cancel_task(topic)
        task = BackgroundTask(
            topic, next(_task_ids), label, on_result, on_error, on_progress, opens_screen, cleans_up
        )
        task.waits_longer = waits_longer and bool(label) and self.is_in_front
        self.tasks[topic] = task
        if opens_screen:  # so the user has requested it
            retry_login()
            self.ko.key_order.hold(task)
        work = partial(
            self._run_in_thread, task, function, self.ko.session_holder, self.ko.timing.progress_delay
        )
        self.ko.timing.start_task(work, f"task-{topic}-{task.id}")
        self.tasks_changed()
        return task.id

    def _run_in_thread(
        self,
        task: BackgroundTask,
        function: Callable[[Cluster, Cancel], object],
        holder: SessionHolder,
        progress_delay: float,
    ) -> None:
        # The first paint must not wait for the backend.
        def show(text: str) -> None:
            self.post_message(Activity(task.topic, task.id, text))

        cancel = task.cancel = new_cancel()
        holder.running.add(task)
        if task.stopping:  # cancelled before the thread started
            cancel.cancel()
        priority = foreground(lambda: self.is_in_front) if task.label else nullcontext()
        try:
            with priority, tracking(cancel, show, delay=progress_delay), collecting_crashes() as crashes:
                outcome = task.outcome(lambda: _ask(holder.session(), task, function, cancel))
            self.post_message(outcome)
            if crashes and task.label and crashes[0].title not in (task.caveats or ()):
                self.post_message(CheckCrashed(task.topic, task.id, crashes[0].title))
        finally:
            holder.running.discard(task)
            task.done.set()

    def report_progress(self, cancel: Cancel, value: Any, *, latest: bool = False) -> None:
        """Send ``value`` to ``on_progress`` of the task that has ``cancel``. Call it from the task's thread.

        With ``latest``, a newer value replaces this one if it has not been delivered yet.
        """
        for task in tuple(self.tasks.values()):
            if task.cancel is cancel:
                self.post_message(Progress(task.topic, task.id, value, latest))

    def report_caveats(self, cancel: Cancel, texts: Sequence[str]) -> None:
        """Replace :attr:`caveats` when the task that has ``cancel`` ends. Call it from the task's thread."""
        for task in tuple(self.tasks.values()):
            if task.cancel is cancel:
                task.caveats = list(dict.fromkeys(texts))

    def cancel_task(self, topic: str) -> bool:
        """Cancel the task of a topic, and return whether there was one."""
        task = self.tasks.get(topic)
        if task is None:
            return False
        if task.stopping or not task.cleans_up:
            del self.tasks[topic]
            self.ko.key_order.release(task)
        task.stopping = True
        cancel_in_background(task.cancel)
        self.tasks_changed()
        return True

    def action_stop(self) -> None:
        """Cancel all tasks of this screen (ctrl+c), unless one only needs to stop waiting."""
        if self._stop_waiting():
            return
        topics = list(self.tasks)
        stopped = [tr(task.label) for task in self.tasks.values() if task.label]
        for topic in topics:
            self.cancel_task(topic)
        if ending := [tr(task.label) for task in self.tasks.values() if task.stopping]:
            self.notices.warn(tr("Stopping {ending} and cleaning up…", ending=", ".join(ending)))
        elif stopped:
            self.notices.warn(tr("Stopped: {stopped}.", stopped=", ".join(stopped)))
        else:
            self.notices.warn(tr("Stopped.") if topics else tr("No running task. Press q to quit."))

    def stop_long_tasks(self) -> bool:
        """Cancel the labelled tasks that show their progress, and return whether there was one."""
        if self._stop_waiting():
            return True
        tasks = [task for task in self.tasks.values() if task.label and task.activity]
        for task in tasks:
            self.cancel_task(task.topic)
        if tasks:
            self.notices.warn(tr("Stopped: {stopped}.", stopped=", ".join(tr(task.label) for task in tasks)))
        return bool(tasks)

    def _stop_waiting(self) -> bool:
        """Let the tasks with an overdue command finish without it, and return whether there was one."""
        overdue = [task for task in self.tasks.values() if task.is_overdue]
        for task in overdue:
            task.end_wait()
        if overdue:
            self._shows_wait = False
            self.notices.warn(tr("Stopped waiting. What was not read is not checked."))
        return bool(overdue)

    def _explain_wait(self) -> None:
        """Show how to stop waiting, for as long as a command is overdue."""
        is_waiting = any(task.is_overdue for task in self.tasks.values())
        if is_waiting != self._shows_wait:
            self._shows_wait = is_waiting
            self.notices.warn(SLOW_POD if is_waiting else "")

    def tasks_changed(self) -> None:
        """React to a task that started, ended, was cancelled or sent a partial result."""

    def deliver_held_results(self) -> None:
        """Deliver the results that waited for the prompt to close, or for this screen to be in front."""
        held = self._held
        self._held = []
        for message in held:
            self._deliver(message)

    def on_task_result(self, message: TaskMessage) -> None:
        message.stop()
        self._deliver(message)

    on_task_error = on_task_result

    def on_progress(self, message: Progress) -> None:
        message.stop()
        task = self._sender_of(message)
        if task is None:
            return
        if not message.latest:
            task.has_partial_result = True
            self.tasks_changed()
        if task.on_progress is not None:
            task.on_progress(message.value)

    def on_check_crashed(self, message: CheckCrashed) -> None:
        message.stop()
        self.notices.warn(message.value)

    def on_activity(self, message: Activity) -> None:
        message.stop()
        if (task := self._sender_of(message)) is not None:
            task.activity = message.value
            self._explain_wait()
            self.tasks_changed()

    def _deliver(self, message: TaskMessage) -> None:
        task = self._sender_of(message)
        if task is None:
            return
        if task.opens_screen and (self.typing or not self.is_current):
            self._held.append(message)
            return
        del self.tasks[message.topic]
        if task.caveats is not None:
            self.caveats = task.caveats
        self.tasks_changed()
        try:
            if isinstance(message, TaskResult):
                task.on_result(message.value)
            elif task.on_error is not None:
                task.on_error(message.value)
            elif task.label:
                self.notices.show_error(message.value)
        finally:
            self.ko.key_order.release(task)

    def _sender_of(self, message: TaskMessage) -> BackgroundTask | None:
        """Return the task that sent a message; None if it was cancelled or replaced."""
        task = self.tasks.get(message.topic)
        return task if task is not None and task.id == message.request else None
