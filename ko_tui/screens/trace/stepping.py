"""Step mode of the trace screen: every stage in order, each with its page."""

from collections.abc import Sequence

from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.paths.debugger.flow_facts import FlowFacts, find_flow_facts
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.render.trace.step_page import page_names
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.screens.trace.verdict import VerdictScreen
lazy from ko_tui.widgets.trace_view import TraceView

_TOPIC = "flow facts"


class Stepper:
    """Starts and ends step mode, moves within it, and finds the facts that its pages need."""

    def __init__(self, screen: VerdictScreen, view: TraceView) -> None:
        self._screen = screen
        self._view = view
        self._path = view.rail_view
        self._origin: RailRow | None = None  # the row that it was started on; None for the verdict
        self._first = -1
        self._has_facts = False  # or they are being found

    def forget(self) -> None:
        """Drop what was found for the stages of an earlier trace."""
        self._screen.cancel_task(_TOPIC)
        self._has_facts = False
        self._first = -1
        self._view.flow_facts = FlowFacts.without_flows(self._path.rail)
        if not self._path.rail.stages:
            self.stop()
        if self._path.is_stepping:
            self.find_facts()

    def find_facts(self) -> None:
        """Find the sets and the register map for all stages, once for each trace."""
        if self._has_facts:
            return
        self._has_facts = True
        path = self._path.rail

        def find(session: Cluster, _cancel: Cancel) -> FlowFacts:
            plan = path.result.plan
            return find_flow_facts(path, cached_names(session, plan.source, plan.destination))

        def show(facts: FlowFacts) -> None:
            self._view.flow_facts = facts
            self._screen.show_details()

        self._screen.run_task(_TOPIC, find, show)

    def action_step_mode(self) -> None:
        """Start at the selected stage or pipeline, or else at the first stage. In step mode, return to the path."""
        path = self._path
        if path.is_stepping:
            self.stop()
            return
        if not path.rail.stages:
            self._screen.notices.show(tr("The trace has no stages."))
            return
        self._origin = None if path.is_on_verdict else path.current_row
        is_inside = self._origin is not None and self._origin.kind in ("stage", "pipeline", "fork")
        self._set_mode(RailRow("stage", path.current_number if is_inside else 0), is_stepping=True)
        self._first = path.current_number
        self.find_facts()
        self._screen.notices.clear()
        self._screen.show_hint("step")

    def stop(self) -> None:
        """Return to the path: to the selected stage, or without a step to the row that was selected before."""
        path = self._path
        if not path.is_stepping:
            return
        has_moved = path.current_number != self._first
        self._set_mode(
            path.current_row if has_moved else self._origin or RailRow("sender", 0), is_stepping=False
        )
        if not has_moved and self._origin is None:
            path.move_to(-1)

    def _set_mode(self, row: RailRow, *, is_stepping: bool) -> None:
        self._view.set_stepping(row, is_stepping=is_stepping)
        self._screen.query_one("#verdict").set_class(is_stepping, "-stepping")
        self._screen.refresh_bindings()

    def action_name(self, step: int) -> None:
        """Select the next or the previous name on the page. On the path, this starts step mode."""
        path = self._path
        if not path.is_stepping:
            self.action_step_mode()
        if path.is_stepping:
            self._view.step_cursor.step_name(
                page_names(path.rail, path.current_number, self._view.flow_facts), step
            )
            self._screen.show_details()

    def step_pipeline(self, step: int) -> None:
        """Go to the first stage of the next pipeline, or back to that of this or the previous one."""
        path = self._path
        starts = [index + 1 for index, row in enumerate(path.rows) if row.kind == "pipeline"]
        firsts = [
            next(filter(path.selectable, range(start, len(path.rows))), path.cursor) for start in starts
        ]
        beyond = [first for first in firsts if (first - path.cursor) * step > 0]
        if beyond:
            path.move_to(beyond[0] if step > 0 else beyond[-1])

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return the keys of step mode."""
        keys = self._screen.first_keys()
        return (
            (f"{keys['up']} {keys['down']}", tr("stage")),
            (f"{keys['left']} {keys['right']}", tr("pipeline")),
            (keys["pane"], tr("name")),
            ("enter", tr("open")),
            ("esc", tr("path")),
        )
