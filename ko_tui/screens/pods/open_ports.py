"""All that is open to or from one pod, VM or node."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.query_fields import query_words
from ko_tui.backend.commands.reach.query import ReachQuery
from ko_tui.backend.paths.reach.openings import Opening, OpenPorts
from ko_tui.command_line.query_parser import CommandLineParser
from ko_tui.render.columns import Column
from ko_tui.render.reach.open_ports import (
    open_ports_scope,
    open_ports_title,
    opening_ports,
    opening_reason,
    opening_state,
    peers_text,
)
from ko_tui.screens.frame.jumps import open_trace
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import ListPanel

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.trace.request import TraceRequest


class OpenPortsScreen(TableScreen[Opening]):
    """A row for each combination of ports, with its peers. Enter traces one of its connections.

    If the words name a Service or several sources, the screen for those replaces it.
    """

    mode = "pods"
    enter_hint = N_("trace")
    counts_rows = False
    transient = True
    topic = "reach"
    activity = N_("evaluating the flows")
    commands: ClassVar[tuple[Command, ...]] = (filter_command("reach"),)

    def __init__(self, request: TraceRequest | None, given: ReachQuery) -> None:
        super().__init__()
        self.request = request
        self.given = given
        self._scope = ""

    def body(self) -> Iterable[Widget]:
        columns: list[Column[Opening]] = [
            Column(
                N_("RESULT"), lambda row: opening_state(row)[0], lambda row: opening_state(row)[1], 13, 14
            ),
            Column(N_("PORTS"), opening_ports, "", 18, 60),
            Column(N_("FROM") if self.request else N_("TO"), self._peers, "", 30, 400, is_answer=True),
        ]
        table = LineTable(
            columns, identity=lambda row: (row.state, *row.ports, *row.peers), empty=N_("No connections.")
        )
        yield ListPanel(table, title=tr("Open ports"))

    def _peers(self, row: Opening) -> str:
        return peers_text(row.peers, len(row.peers)) if self.given.all else peers_text(row.peers)

    def crumbs(self) -> Sequence[str]:
        return (shlex.join(query_words(self.given)),)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> OpenPorts | None:
        query = replace(self.given, request=self.request)
        return run_query(self, query, session, cancel).open if query.subject(session, Frontend()) else None

    def show_result(self, result: OpenPorts | None) -> None:
        if result is None:
            self._hand_over()
            return
        self._scope = open_ports_scope(result)
        self.query_one(ListPanel).set_titles(open_ports_title(result))
        self.table.show(list(result.openings))
        self.show_details()
        self.mark_loaded("")

    def _hand_over(self) -> None:
        if self.is_active and self.request:
            self.app.switch_screen(make_screen("reached", self.request, given=self.given))
        elif self.is_active:
            command = CommandLineParser("reach").parse_command(
                ["-n", self.given.namespace or ""], query_words(self.given)
            )
            self.app.switch_screen(make_screen("output", self.mode, command))

    def show_details(self) -> None:
        row = self.table.current
        self.notices.show((opening_reason(row) if row else "") or self._scope)

    def exact_commands(self) -> list[str]:
        return [shlex.join(["ko-tui", "reach", *query_words(self.given)])]

    def open_row(self, row: Opening) -> None:
        if row.example:
            open_trace(self, replace(row.example, engine="local"))
