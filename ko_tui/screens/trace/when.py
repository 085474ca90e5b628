"""The history of one connection: when it worked, and when it did not."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.backend.commands.when.connection_history import (
    StateChange,
)
from ko_tui.backend.commands.when.query import When, WhenResult
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.render.columns import Column
from ko_tui.render.database_log import moment_text, origin_notes
from ko_tui.render.lines import BLANK, plain
from ko_tui.render.trace.rail import rail_lines
from ko_tui.render.when import TONES, connection_history_lines, state_change_lines
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import DetailsScreen
from ko_tui.screens.frame.timeline import TimeLine
from ko_tui.screens.trace.fork import show_fork
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.trace.request import TraceRequest


class HistoryScreen(DetailsScreen[StateChange]):
    """A row for each verdict that a connection had, with the trace at that time in the pane."""

    mode = "trace"
    crumb = N_("History")
    topic = "history"
    activity = N_("reading the logs of the databases")
    counts_rows = False
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "history.pane",
            Shortcut.PANE,
            N_("Switch between list and details"),
            N_("trace"),
            action="other_pane",
        ),
        Command(
            "history.fork", Shortcut.FORK, N_("Show the traces before and after this change"), N_("compare")
        ),
    )

    def __init__(self, request: TraceRequest) -> None:
        super().__init__()
        self.request = request
        self._cluster_time = 0.0

    def body(self) -> Iterable[Widget]:
        verdict: Column[StateChange] = Column(
            N_("VERDICT"), lambda row: tr(row.text), lambda row: TONES[row.works], 20, 120, is_answer=True
        )
        pane = SidePane(id="details", title=tr("Trace at that time"))
        return self.panes(TimeLine(verdict), pane, tr("Verdicts, newest first"))

    def hints(self) -> Sequence[tuple[str, str]]:
        return super().hints() or (("left", tr("earlier")), ("right", tr("later")))

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> WhenResult:
        return run_query(self, When((), request=self.request), session, cancel)

    def show_result(self, result: WhenResult) -> None:
        history = result.history
        self._cluster_time = result.now
        self.table.show(history.states)
        self.pane.display = True
        headline = plain(connection_history_lines(history, self._cluster_time)[0])
        if history.works and not result.ok:
            headline = tr("Whether it works now is unknown.")
        self.mark_loaded(headline.rstrip(".。"))
        present_problems = [finding.title for finding in history.present_problems]
        self.notices.show(join(" ", (*present_problems, *origin_notes(history.log, self._cluster_time))))
        self.show_details()

    def show_details(self) -> None:
        change = self.table.current
        if change is None:
            return
        screen_width = self.app.size.width
        width = screen_width - 4 if self.is_stacked else screen_width * 2 // 5 - 5  # as in styles.tcss
        trace = (
            [BLANK, *rail_lines(make_rail(change.result.explained), width, Weight.MAJOR)]
            if change.result
            else []
        )
        self.pane.show(state_change_lines(change, self._cluster_time) + trace)

    def action_fork(self) -> None:
        change = self.table.current
        earlier = next((old for new, old in pairwise(self.table.rows) if new is change), None)
        if change and change.result and earlier and earlier.result:
            times = [moment_text(state.time, self._cluster_time) for state in (earlier, change)]
            show_fork(self, earlier.result, change.result, times)
        else:
            self.notices.show(tr("No earlier trace to compare with."))

    def on_resize(self) -> None:
        self.show_details()

    async def action_back(self) -> None:
        await self.navigator.back()  # the pane stays open
