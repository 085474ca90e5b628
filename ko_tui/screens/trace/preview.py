"""The plan and the preview of the packet in the trace form, renewed at each change of a field."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.services import backend_pods
from ko_tui.backend.trace.preview import adapt_plan, can_adapt, trace_by_flows
from ko_tui.i18n import N_
from ko_tui.render.trace.plan import problem_lines, waiting_lines

if TYPE_CHECKING:
    from textual.timer import Timer

    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.model import TracePlan, TraceResult
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.errors import KoError
    from ko_tui.render.lines import Line
    from ko_tui.screens.base import BaseScreen

PAUSE = 0.25  # seconds without typing before the ends are looked up in a live cluster
TOPIC = "plan"


class Preview(Struct, frozen=True):
    """A plan, the pods behind its Service, and its trace if that costs the cluster nothing."""

    plan: TracePlan
    backends: Sequence[str]
    result: TraceResult | None


class Previewer:
    """Resolves requests for a screen. ``show`` gets each preview, ``show_lines`` what is shown in place of one."""

    def __init__(
        self,
        screen: BaseScreen,
        show: Callable[[Preview], None],
        show_lines: Callable[[Sequence[Line]], None],
    ) -> None:
        self._screen = screen
        self._show = show
        self._show_lines = show_lines
        self._timer: Timer | None = None
        self.current: Preview | None = None  # of what is in the fields now
        self._last: Preview | None = None  # its ends are used again

    def stop(self) -> None:
        """Drop the current preview, and the one that is being made."""
        self.current = None
        self._screen.cancel_task(TOPIC)
        if self._timer is not None:
            self._timer.stop()

    def forget_ends(self) -> None:
        """Look up the ends again for the next request: they may have changed."""
        self._last = None

    def start(self, request: TraceRequest) -> None:
        """Make the preview at once where that needs no request to the cluster, else after a pause."""
        session = self._screen.session
        last = self._last if self._last is not None and can_adapt(self._last.plan, request) else None
        wait = partial(self._show_lines, waiting_lines(request.line()))
        if not self._screen.is_current or "trace" in self._screen.tasks:  # nobody would see it
            wait()
        elif last is not None or (session is not None and not session.live):
            self._timer = self._screen.set_timer(PAUSE, wait)  # the verdict before stays only for a moment
            self._ask(request, last)
        else:
            wait()
            self._timer = self._screen.set_timer(
                PAUSE, partial(self._ask, request, None, N_("resolving the packet"))
            )

    def _ask(self, request: TraceRequest, last: Preview | None, label: str = "") -> None:
        question = partial(_make_preview, request, last)
        self._screen.run_task(TOPIC, question, self._arrived, label=label, on_error=self._failed)

    def _arrived(self, preview: Preview) -> None:
        self.stop()
        self.current = self._last = preview
        self._show(preview)

    def _failed(self, error: KoError) -> None:
        self.stop()
        self._show_lines(problem_lines(error))


@background_work()
def _make_preview(request: TraceRequest, last: Preview | None, session: Session, cancel: Cancel) -> Preview:
    if last is None:
        plan = session.preview(request)
        backends: Sequence[str] = [*backend_pods(session, plan.destination).values()]
    else:
        plan = adapt_plan(session, last.plan, request)
        backends = last.backends
    return Preview(plan, backends, None if cancel.cancelled else _trace(session, plan, cancel))


def _trace(session: Session, plan: TracePlan, cancel: Cancel) -> TraceResult | None:
    """Return the whole trace of a saved cluster, with its reply; of a live one what its flows alone do."""
    if session.live:
        return trace_by_flows(session, plan)
    result = session.trace(plan, cancel=cancel)
    has_replies = bool(result.explained.endpoints)  # the verdict on a Service includes them
    return result if has_replies else replace(result, return_path=session.return_path(result, cancel=cancel))
