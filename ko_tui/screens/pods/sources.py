"""Which sources can connect to one destination."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.backend.commands.reach.query import ReachQuery
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.render.columns import Column, node_column
from ko_tui.render.reach.sources import reach_groups, reach_reason, reach_state, reach_summary
from ko_tui.screens.frame.age import taken_below
from ko_tui.screens.frame.jumps import open_trace
from ko_tui.screens.frame.links import object_of_endpoint
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import ListPanel

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.reach.result import Reach
    from ko_tui.backend.paths.trace.request import TraceRequest
    from ko_tui.screens.frame.links import ObjectLookup


class ReachScreen(TableScreen[list[Reach]]):
    """A row for each group of sources with the same result. Enter lists a group, or traces a single source."""

    mode = "pods"
    enter_hint = N_("open")
    counts_rows = False
    transient = True
    topic = "reach"
    activity = N_("tracing from all sources")
    commands: ClassVar[tuple[Command, ...]] = (object_command("reach"), filter_command("reach"))

    def __init__(
        self,
        request: TraceRequest,
        results: list[Reach] | None = None,
        origin: str = "",
        *,
        given: ReachQuery | None = None,
        caveats: Sequence[str] = (),
    ) -> None:
        """Trace ``request`` from every source, or show the existing ``results`` of the group ``origin``.

        ``given`` has the options of ``ko-tui reach``.
        """
        super().__init__()
        self.given = given or ReachQuery(namespace="")
        self.request = request
        self._results = results
        self._origin = origin
        self.caveats = caveats

    def body(self) -> Iterable[Widget]:
        columns: list[Column[list[Reach]]] = [
            Column(
                N_("RESULT"),
                lambda group: reach_state(group[0])[0],
                lambda group: reach_state(group[0])[1],
                13,
                16,
            ),
            Column(N_("FROM"), _source_names, "", 22, 50, middle=True, shown=_group_label),
            node_column(lambda group: group[0].source.node if len(group) == 1 else "", rank=2),
            Column(N_("REASON"), lambda group: reach_reason(group[0]), "", 36, 400, is_answer=True),
        ]
        empty = tr("The packet is traced from every pod, VM and node.")
        table = LineTable(columns, identity=lambda group: group[0].source.key, empty=empty)
        yield ListPanel(table, title=tr("Sources, with the reason for each result"))

    def crumbs(self) -> Sequence[str]:
        destination = self.request.line().partition("-> ")[2]
        return (
            f"{self._origin} -> {destination}"
            if self._origin
            else tr("reachability of {destination}", destination=destination),
        )

    def load(self, *, fresh: bool = False) -> None:
        if self._results is not None and not fresh:
            self.show_result(self._results)
            self.mark_loaded(self.count_text, taken_below(self))
        else:
            self._origin = ""
            super().load(fresh=fresh)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> list[Reach]:
        query = replace(self.given, request=self.request)
        return list(run_query(self, query, session, cancel).sources)

    def show_result(self, result: list[Reach]) -> None:
        groups = reach_groups(result)
        lists_all = len(groups) == 1 or self.given.all
        self.table.show([[source_reach] for source_reach in result] if lists_all else groups)
        self.show_details()
        self.mark_loaded(reach_summary(result, brief=True))

    def show_details(self) -> None:
        """Show the full reason at the foot if the table has no room to wrap it."""
        group = self.table.current
        has_room = self.table.wanted_height(self.size.height) <= self.table.size.height
        self.notices.show("" if group is None or has_room else reach_reason(group[0]))

    def object_of(self, row: list[Reach]) -> ObjectLookup:
        """Return the object that stops the packets; for a source that can connect, the source."""
        return row[0].cause or object_of_endpoint(row[0].source)

    def open_row(self, row: list[Reach]) -> None:
        if len(row) > 1:
            self.app.push_screen(ReachScreen(self.request, row, _group_label(row), caveats=self.caveats))
        else:
            open_trace(self, request_from(row[0], self.request))


def request_from(source_reach: Reach, request: TraceRequest) -> TraceRequest:
    """Return ``request`` for one source. If it misses a backend of a Service, the request goes to that one."""
    backend = source_reach.missed[0] if source_reach.missed else request.backend
    return replace(request, source=source_reach.source.key, engine="local", backend=backend)


def _source_names(group: Sequence[Reach]) -> str:
    return ", ".join(source_reach.source.display_key for source_reach in group)


def _group_label(group: Sequence[Reach]) -> str:
    """Return the name of the only source, or else the number of sources."""
    return group[0].source.display_key if len(group) == 1 else tr("{count:,} sources", count=len(group))
