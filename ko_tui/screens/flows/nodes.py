"""The list of nodes, from which the OpenFlow flows of one are opened."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.i18n import N_, tr
from ko_tui.render.columns import Column
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from ko_tui.screens.frame.links import object_of_endpoint
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.access.cluster.inventory import Inventory
    from ko_tui.backend.access.source import Cancel
    from ko_tui.screens.frame.links import ObjectLookup


class OpenFlowScreen(TableScreen["Endpoint"]):
    """The nodes. Enter opens the flows of one."""

    mode = "openflow"
    enter_hint = N_("open")
    topic = "nodes"
    activity = N_("listing nodes")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "nodes.logical",
            Shortcut.LOGICAL_FLOWS,
            N_("Show switches, routers and their flows"),
            N_("flow"),
            action="go('flows')",
        ),
        logs_command("nodes"),
        object_command("nodes"),
        filter_command("openflow"),
    )

    def body(self) -> Iterable[Widget]:
        columns: list[Column[Endpoint]] = [
            Column(N_("NODE"), lambda node: node.name, "", 20, 50, middle=True, is_host=True),
            Column(N_("ADDRESSES"), lambda node: ", ".join(node.ips), "name", 15, 70),
            Column(N_("STATE"), lambda node: node.phase, lambda node: "dim" if node.ready else "bad", 7, 10),
        ]
        table = LineTable(
            columns,
            identity=lambda node: node.name,
            empty=N_("Waiting for the nodes."),
            no_match_hint=tr("Open a node to search its flows; "),
        )
        yield ListPanel(table, title=tr("Nodes with OpenFlow flows"))

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Inventory:
        return session.inventory(refresh=fresh, cancel=cancel)

    def show_result(self, result: Inventory) -> None:
        nodes = [endpoint for endpoint in result.endpoints if endpoint.kind == "node"]
        self.table.show(nodes)
        self.ko.completion_names["node"] = [node.name for node in nodes]
        self.mark_loaded(tr("{count} nodes", count=len(nodes)), result.taken_at)

    def apply_args(self, args: str) -> None:
        """Open the flows for ``NODE [FILTER]``."""
        node, _, text = args.partition(" ")
        self.navigator.forward_to(NodeFlowsScreen(node, text.strip().removeprefix("/")))

    def open_row(self, row: Endpoint) -> None:
        self.app.push_screen(NodeFlowsScreen(row.name))

    def object_of(self, row: Endpoint) -> ObjectLookup:
        return object_of_endpoint(row)

    def exact_commands(self) -> list[str]:
        return ["kubectl get nodes -o wide"]
