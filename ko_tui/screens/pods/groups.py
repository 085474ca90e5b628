"""Namespaces or workloads, each with the worst state of its pods' networks."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.backend.commands.pods.groups import PodGroup, group_pods
from ko_tui.i18n import N_, tr
from ko_tui.render.columns import Column
from ko_tui.render.endpoint import state_piece
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.model.finding import Finding

REFRESH_SECONDS = 1.0


class PodGroupsScreen(TableScreen[PodGroup]):
    """Groups of pods, the worst first. ``states`` returns the pods with their current states."""

    mode = "pods"
    enter_hint = N_("pods")
    shows_screen_below = True
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "groups.by", Shortcut.GROUP, N_("Group by namespace, then return to the pods"), N_("group by")
        ),
        filter_command("groups"),
    )

    def __init__(
        self, states: Callable[[], Iterable[tuple[Endpoint, Finding]]], *, by_workload: bool = True
    ) -> None:
        super().__init__()
        self._states = states
        self.by_workload = by_workload

    def body(self) -> Iterable[Widget]:
        columns: list[Column[PodGroup]] = [
            Column(N_("NAMESPACE"), lambda group: group.namespace, "dim", 11, 24),
            Column(N_("WORKLOAD"), lambda group: group.workload, "", 16, 52, middle=True),
            Column(
                N_("PODS"), lambda group: str(group.pods), "", 5, 6, right=True, key=lambda group: group.pods
            ),
            Column(
                N_("PROBLEMS"),
                lambda group: str(group.problems or ""),
                "",
                9,
                9,
                right=True,
                key=lambda group: group.problems,
            ),
            Column(
                N_("NETWORK"),
                lambda group: state_piece(group.worst)[0],
                lambda group: state_piece(group.worst)[1],
                20,
                60,
                is_answer=True,
            ),
        ]
        table = LineTable(
            columns,
            identity=lambda group: (group.namespace, group.workload),
            empty=N_("Waiting for the cluster's pods."),
        )
        yield ListPanel(table, title=tr("Pod groups, worst first"))

    def crumbs(self) -> Sequence[str]:
        return (tr("workloads") if self.by_workload else tr("namespaces"),)

    def set_up(self) -> None:
        self.set_interval(REFRESH_SECONDS, self.load)

    def load(self, *, fresh: bool = False) -> None:
        groups = group_pods(self._states(), by_workload=self.by_workload)
        if groups != self.table.rows:
            self.table.show(groups)
            self.mark_loaded(tr("{count:,} items", count=len(groups)))

    async def action_by(self) -> None:
        if self.by_workload:
            self.by_workload = False
            self.load()
        else:
            await self.app.pop_screen()

    def open_row(self, row: PodGroup) -> None:
        self.navigator.begin_visit("pods", f"/-n {shlex.quote(row.namespace)} {row.workload}".rstrip())
