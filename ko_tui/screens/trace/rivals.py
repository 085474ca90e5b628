"""The rivals of the selected stage on the trace screen, with their packets."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.counts import CountedFlows
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.debugger.nearest_packet import nearest_request
from ko_tui.backend.paths.debugger.rivals import (
    ListedFlow,
    TableFlows,
    Visit,
    find_visit,
    leg_of,
    list_rivals,
    name_owners,
)
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.simulate.rivals import Rival
from ko_tui.render.trace.rivals import ShownRivals
from ko_tui.screens.frame.flow_counter import FlowCounter
from ko_tui.screens.trace.verdict import VerdictScreen
from ko_tui.texts.i18n import tr
from ko_tui.widgets.trace_view import TraceView

_TOPIC = "rivals"


class StageRivals:
    """Lists the rivals of a stage where a rule decided, or on request, and traces a packet for the chosen one."""

    def __init__(self, screen: VerdictScreen, view: TraceView) -> None:
        self._screen = screen
        self._view = view
        self.forget()
        self.counter = FlowCounter(screen, self._draw)

    def forget(self) -> None:
        """Drop what was found for the stages of an earlier trace."""
        self._flow: Stage | None = None  # that of the selected stage
        self._tables: dict[int, Sequence[TableFlows]] = {}  # by the id of such a flow
        self._northbound: NorthboundRows | None = None
        self._hide()

    @property
    def current(self) -> ListedFlow | None:
        """The selected rival."""
        return self._view.rivals.current if self._view.rivals else None

    @property
    def _stage(self) -> ExplainedStage | None:
        """The selected stage. Step mode has no rivals, since their packet counts need requests."""
        path = self._view.rail_view
        return None if path.is_stepping else path.selected_stage

    def follow_cursor(self) -> None:
        """Remove the rivals if another stage is selected, and list those of that stage if a rule decided there."""
        stage = self._stage
        flow = stage.stage if stage else None
        if flow is not self._flow:
            self._flow = flow
            self._reset()

    def action_why_not(self) -> None:
        """Move the cursor between the path and the rivals."""
        self.follow_cursor()
        if self.current:
            self._reset()
            self._screen.show_details()
        elif not self._list(is_asked=True):
            self._screen.notices.show(self._why_missing())
        elif self._view.rail_view.current_number == self._view.rail_view.rail.request.culprit:
            self._screen.show_hint("rivals")

    def trace_nearest(self, rival: Rival) -> None:
        """Open the trace of the nearest packet that takes a flow."""
        result = self._screen.result
        leg = (self._stage and leg_of(result, self._stage)) or result.leg
        first = Connection((Path.of(leg),)) if leg is result.path.reply_leg else result
        self._screen.open_other(
            lambda session: nearest_request(session, leg, rival), first, rival.flow.uuid[:8]
        )

    def _reset(self) -> None:
        path = self._view.rail_view
        self._hide()
        if not (
            self._stage and path.rail.is_decided_by_rule(path.current_number) and self._list(is_asked=False)
        ):
            self.counter.watch(None)

    def _hide(self) -> None:
        self._screen.cancel_task(_TOPIC)
        self._view.rivals = None
        self._view.awaits_rivals = False

    def _list(self, *, is_asked: bool) -> bool:
        """Show the rivals of the selected stage as soon as they are found. Return whether it can have any."""
        stage = self._stage
        visit = find_visit(self._screen.result, stage) if stage else None
        if stage is None or visit is None:
            return False
        self.counter.match = stage.stage.match
        nodes = (stage.node,) if stage.node else ()
        self.counter.watch(CountedFlows(visit.step.datapath.uuid, (stage.pipeline, stage.stage.table), nodes))
        if tables := self._tables.get(id(stage.stage)):
            self._show(tables, is_asked=is_asked)
        else:
            self._view.awaits_rivals = True
            find = partial(self._find, visit)
            keep = partial(self._keep, is_asked=is_asked)
            self._screen.run_task(
                _TOPIC, find, keep, on_error=self._screen.notices.show_error, opens_screen=is_asked
            )
        return True

    def _why_missing(self) -> str:
        if self._stage is None or self._stage.assumed:
            return tr("Select a stage that the packet is known to reach.")
        session = self._screen.session
        if session and session.options.mode == STRICT:
            return tr("No rivals: strict mode has no current copy of the SB database.")
        return tr("No rivals: the copy of the SB database is missing or differs.")

    def _find(self, visit: Visit, session: Cluster, _: Cancel) -> list[TableFlows]:
        plan = self._screen.result.plan
        return list_rivals(visit, cached_names(session, plan.source, plan.destination))

    def _keep(self, tables: Sequence[TableFlows], *, is_asked: bool) -> None:
        """Show the flows, and find their owners, which may need an exec."""

        def find_owners(session: Cluster, _: Cancel) -> None:
            self._northbound = self._northbound or NorthboundRows(session)
            name_owners(tables, self._northbound)

        self._tables[id(self._flow)] = tables
        self._screen.run_task("rival owners", find_owners, lambda _: self._draw())
        self._show(tables, is_asked=is_asked)

    def _show(self, tables: Sequence[TableFlows], *, is_asked: bool) -> None:
        shown = ShownRivals(tables)
        self._view.awaits_rivals = False
        self._view.rivals = shown._replace(selected=0) if is_asked and shown.losers else shown
        self._draw()

    def _draw(self) -> None:
        if shown := self._view.rivals:
            self._view.rivals = shown._replace(counts=self.counter.counts)
            self._screen.show_details()
