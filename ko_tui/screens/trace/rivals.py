"""The rivals of the selected stage on the trace screen, with their packets."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from textual.timer import Timer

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
    TableFlows,
    Visit,
    find_visit,
    leg_of,
    list_rivals,
    name_owners,
)
from ko_tui.ovn.simulate.rivals import Rival
from ko_tui.render.trace.rivals import lost_text
from ko_tui.screens.frame.flow_counter import FlowCounter
from ko_tui.screens.trace.fork import open_fork
from ko_tui.screens.trace.verdict import VerdictScreen
from ko_tui.texts.i18n import tr
from ko_tui.widgets.trace_view import TraceView

_TOPIC = "rivals"
_OWNERS = "rival owners"


class StageRivals:
    """Fills the list of rivals as the cursor moves, and traces a packet for the chosen one."""

    def __init__(self, screen: VerdictScreen, view: TraceView) -> None:
        self._screen = screen
        self._view = view
        self.forget()
        self._deadline: Timer | None = None  # for a complete list; until then the previous one stays
        self.counter = FlowCounter(screen, self._draw_if_complete)

    def forget(self) -> None:
        """Drop what was found for the stages of an earlier trace."""
        # The id of the stage, and the name that its flows must test.
        self._shown: tuple[int, str | None] = (0, None)
        self._tables: dict[tuple[int, str | None], Sequence[TableFlows]] = {}
        self._northbound: NorthboundRows | None = None

    def show(self, testing: str | None) -> None:
        """List the rivals of the selected stage; only those that test a register or field, if one is given."""
        rail = self._view.rail_view
        stage = None if rail.current_step else rail.current
        wanted = id(stage and stage.stage), testing
        if wanted == self._shown:
            return
        self._shown = wanted
        self._stop_waiting()
        self._screen.cancel_task(_TOPIC)
        visit = find_visit(self._screen.result, stage) if stage else None
        if stage is None or visit is None:
            self.counter.watch(None)
            self._view.rivals.show((), self.why_missing())
            return
        self.counter.match = stage.stage.match
        nodes = (stage.node,) if stage.node else ()
        self.counter.watch(CountedFlows(visit.step.datapath.uuid, (stage.pipeline, stage.stage.table), nodes))
        if self._shown not in self._tables:
            self._screen.run_task(
                _TOPIC,
                partial(self._list, visit, testing),
                self._keep,
                on_error=self._screen.notices.show_error,
            )
        if self._is_complete() or self._view.rivals.shows_cursor:
            self._draw()
        else:
            self._deadline = self._screen.set_timer(self._screen.ko.timing.partial_rivals, self._draw)

    def why_missing(self) -> str:
        """Return why the selected row has no rivals."""
        rail = self._view.rail_view
        if rail.current is None or rail.current.assumed or rail.current_step:
            return tr("Select a stage that the packet is known to reach.")
        session = self._screen.session
        if session and session.options.mode == STRICT:
            return tr("No rivals: strict mode has no current copy of the SB database.")
        return tr("No rivals: the copy of the SB database is missing or differs.")

    def _list(self, visit: Visit, testing: str | None, session: Cluster, _: Cancel) -> list[TableFlows]:
        plan = self._screen.result.plan
        return list_rivals(visit, cached_names(session, plan.source, plan.destination), testing)

    def _keep(self, tables: Sequence[TableFlows]) -> None:
        """Keep the flows, and find their owners, which may need an exec."""

        def find_owners(session: Cluster, _: Cancel) -> None:
            self._northbound = self._northbound or NorthboundRows(session)
            name_owners(tables, self._northbound)

        self._tables[self._shown] = tables
        self._screen.run_task(_OWNERS, find_owners, lambda _: self._draw_if_complete())
        self._draw_if_complete()

    def _is_complete(self) -> bool:
        """Return whether no part is about to arrive. A live cluster is counted only once the cursor rests."""
        session = self._screen.session
        is_counted = self.counter.counts is not None or session is None or session.live
        return is_counted and self._screen.tasks.keys().isdisjoint((_TOPIC, _OWNERS))

    def _stop_waiting(self) -> None:
        if self._deadline:
            self._deadline.stop()
        self._deadline = None

    def _draw_if_complete(self) -> None:
        if self._shown in self._tables and (self._deadline is None or self._is_complete()):
            self._draw()

    def _draw(self) -> None:
        self._stop_waiting()
        tables = self._tables.get(self._shown, ())
        title = lost_text(tables[0]) if tables else ""
        if testing := self._shown[1]:
            title = tr("flows that test {name}", name=testing)
        self._view.rivals.show(tables, title, self.counter.counts)
        if self._view.rivals.current:
            self._view.show_stage()

    def action_why_not(self) -> None:
        """Move the cursor between the path and the rivals."""
        view = self._view
        if self._deadline:  # the rivals of the previous stage must not be selected
            self._draw()
        if view.rivals.shows_cursor:
            self._screen.set_focus(view.rail_view)
        elif view.rivals.tables or _TOPIC in self._screen.tasks:
            view.focus_rivals()
        else:
            self._screen.notices.show(self.why_missing())

    def trace_nearest(self, rival: Rival) -> None:
        """Open the fork to the nearest packet that takes a flow."""
        result = self._screen.result
        stage = self._view.rail_view.current
        leg = (stage and leg_of(result, stage)) or result.leg
        first = Connection((Path.of(leg),)) if leg is result.path.reply_leg else result
        open_fork(
            self._screen, first, lambda session: nearest_request(session, leg, rival), rival.flow.uuid[:8]
        )
