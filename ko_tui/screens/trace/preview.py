"""The preview of the packet in the trace form, updated on every change of a field."""

from collections.abc import Callable, Sequence
from functools import partial

from msgspec import Struct
lazy from textual.timer import Timer

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.trace.command import with_round_trip
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.paths.connection.preview import adapt_plan, can_adapt, trace_by_flows
from ko_tui.backend.paths.trace.plan import preview_plan
from ko_tui.render.lines import BLANK, Line
from ko_tui.render.trace.plan import plan_lines, problem_lines, waiting_lines
from ko_tui.render.trace.preview import preview_lines
from ko_tui.texts.i18n import tr
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.model import TracePlan
lazy from ko_tui.backend.paths.trace.request import TraceRequest
lazy from ko_tui.errors import KoError
lazy from ko_tui.screens.frame.form import FormScreen

PAUSE_SECONDS = 0.25  # without typing, before endpoints are looked up in a live cluster
TOPIC = "plan"
type Tracer = Callable[[Cluster, TracePlan, Cancel], Connection]


class Preview(Struct, frozen=True):
    """A plan, the pods behind its Service, and its trace if that needs no request to the cluster."""

    plan: "TracePlan"
    backends: Sequence[str]
    result: "Connection | None"


class Previewer:
    """Fills the preview pane of a screen.

    ``on_plan`` gets each request with its plan, before they are shown. ``trace`` is what Enter does with a plan.
    """

    def __init__(
        self, screen: FormScreen, on_plan: Callable[[TraceRequest, TracePlan], None], trace: Tracer
    ) -> None:
        self._screen = screen
        self._trace = trace
        self._on_plan = on_plan
        self.request: TraceRequest | None = None  # that the pane shows, or is about to
        self._timer: Timer | None = None
        self.current: Preview | None = None  # of what the fields hold now
        self._previous: Preview | None = None  # its resolved endpoints are reused

    def start(self, request: TraceRequest) -> None:
        """Make the preview at once if that needs no request to the cluster, else after a pause."""
        if request == self.request:
            return
        self.stop()
        self.request = request
        screen = self._screen
        previous = self._previous
        if previous is not None and not can_adapt(previous.plan, request):
            previous = None
        show_waiting = partial(self._show, waiting_lines(request.line()))
        if not screen.is_current or "trace" in screen.tasks:  # the preview would not be seen
            self.request = None
            show_waiting()
        elif previous is not None or (screen.session is not None and not screen.session.live):
            self._timer = screen.set_timer(PAUSE_SECONDS, show_waiting)  # until then the old verdict stays
            self._resolve(request, previous)
        else:
            show_waiting()
            resolve = partial(self._resolve, request, None, tr("resolving the packet"))
            self._timer = screen.set_timer(PAUSE_SECONDS, resolve)

    def stop(self) -> None:
        """Drop the current preview, and cancel the one that is being made."""
        self.current = self.request = None
        self._screen.cancel_task(TOPIC)
        self._stop_timer()

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.stop()

    def forget_endpoints(self) -> None:
        """Resolve the endpoints again for the next request, because they may have changed."""
        self._previous = self.request = None

    def draw(self) -> None:
        """Show the current preview, if there is one: the verdict, and the packet's fields."""
        preview = self.current
        if preview is None:
            return
        screen = self._screen
        screen.field("backend").choices = ("", *preview.backends)
        live = screen.session is not None and screen.session.live
        keys = {Shortcut.PROBE.id: tr("a probe")}  # its key works only on the result
        verdict = preview_lines(preview.result, screen.pane.size.width - 1, keys, flows_alone=live)
        shown = preview.result or preview  # a result may show another endpoint of a Service
        self._show([*verdict, BLANK, *plan_lines(shown.plan)])

    def show_waiting(self, text: str) -> None:
        """Show a hint in place of a preview."""
        self.show_lines(waiting_lines(text))

    def show_problem(self, error: KoError) -> None:
        """Show an error in place of a preview."""
        self.show_lines(problem_lines(error))

    def show_lines(self, lines: Sequence[Line]) -> None:
        """Show lines in place of a preview."""
        self.stop()
        self._show(lines)

    def _show(self, lines: Sequence[Line]) -> None:
        self._screen.pane.show(lines, stay=True)

    def _resolve(self, request: TraceRequest, previous: Preview | None, label: str = "") -> None:
        make_preview = partial(_make_preview, request, previous, self._trace)
        resolved = partial(self._resolved, request)
        self._screen.run_task(TOPIC, make_preview, resolved, label=label, on_error=self._failed)

    def _resolved(self, request: TraceRequest, preview: Preview) -> None:
        self._stop_timer()
        self.current = self._previous = preview
        self._on_plan(request, preview.plan)  # which may start another preview
        self.draw()

    def _failed(self, error: KoError) -> None:
        self._stop_timer()
        self._show(problem_lines(error))


@background_work()
def _make_preview(
    request: TraceRequest, previous: Preview | None, trace: Tracer, session: Cluster, cancel: Cancel
) -> Preview:
    if previous is None:
        plan = preview_plan(session, request)
        backends: Sequence[str] = [*backend_pods(session, plan.service).values()]
    else:
        plan = adapt_plan(session, previous.plan, request)
        backends = previous.backends
    return Preview(plan, backends, None if cancel.cancelled else _verdict(session, plan, trace, cancel))


def _verdict(session: Cluster, plan: TracePlan, trace: Tracer, cancel: Cancel) -> Connection | None:
    """Return the full trace with its reply for a snapshot; for a live cluster, what the flows alone decide."""
    if session.live:
        return trace_by_flows(session, plan)
    return with_round_trip(session, trace(session, plan, cancel), cancel, Frontend())
