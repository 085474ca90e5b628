"""The switches and routers of a cluster, with the number of their flows."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.model.flows.logical import DatapathInfo, datapaths, flow_counts, has_all_flows
from ko_tui.i18n import N_, tr
from ko_tui.render.columns import Column
from ko_tui.screens.flows.datapath_links import datapath_object, sbctl_command
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.flows.logical_filter import FlowSearch
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.util.short_names import matching_names
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.content import FoldedText
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.cache import Cached
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.screens.frame.links import ObjectLookup

LEGEND = {
    "switch": N_("A Subnet: applies policies and Services, then delivers by MAC."),
    "router": N_("A VPC: routes between subnets, and applies NAT."),
}


class PipelineScreen(TableScreen[DatapathInfo]):
    """Every datapath with its Kubernetes object and its number of flows."""

    mode = "flows"
    enter_hint = N_("open")
    topic = "datapaths"
    activity = N_("listing switches and routers")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "datapaths.openflow",
            Shortcut.OPENFLOW,
            N_("Show the flows of the nodes"),
            N_("OpenFlow"),
            action="go('openflow')",
        ),
        object_command("datapaths"),
        filter_command("datapaths", N_("Filter: a name, or a pod, address or text in the flows")),
    )

    def __init__(self) -> None:
        super().__init__()
        self.counts: dict[str, int] = {}  # of flows, by the UUID of a datapath
        self.matching: dict[str, int] = {}  # the same for the flows that match the filter
        self._search = FlowSearch()
        self._pending_args = ""  # applied once the datapaths are listed

    def body(self) -> Iterable[Widget]:
        table = LineTable(
            self._columns(),
            identity=lambda row: row.uuid,
            empty=N_("Waiting for the switches and routers."),
            no_match_hint=tr("Enter searches all flows; "),
            id="datapaths",
        )
        yield Panel(table, title=tr("Switches and routers"), id="datapaths-panel")
        legend = FoldedText([[(f"{kind}  ", "accent"), (tr(text), "")] for kind, text in LEGEND.items()])
        yield Panel(Static(legend), title=tr("Kinds"), id="kinds-panel")

    def _columns(self) -> list[Column[DatapathInfo]]:
        return [
            Column(N_("KIND"), lambda row: row.kind, "accent", 6, 6),
            Column(N_("NAME"), lambda row: row.name, "", 20, 60, middle=True),
            Column(N_("OBJECT"), lambda row: row.kubernetes, "name", 12, 50, rank=2),
            Column(
                N_("FLOWS"),
                self._flow_count,
                "",
                7,
                20,
                right=True,
                key=lambda row: self.counts.get(row.uuid, 0),
            ),
            Column(
                N_("TUNNEL KEY"),
                lambda row: str(row.tunnel_key),
                "dim",
                10,
                11,
                rank=3,
                right=True,
                key=lambda row: row.tunnel_key,
            ),
        ]

    def _flow_count(self, datapath: DatapathInfo) -> str:
        total = self.counts.get(datapath.uuid)
        matching = self.matching.get(datapath.uuid)
        if matching is None:
            return "" if total is None else f"{total:,}"
        return f"{matching:,}" if total is None else tr("{count:,} of {total:,}", count=matching, total=total)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Cached[list[DatapathInfo]]:
        return datapaths(session, refresh=fresh)

    def show_result(self, result: Cached[list[DatapathInfo]]) -> None:
        self.table.show(result.value)
        self.ko.completion_names["datapath"] = [datapath.name for datapath in result.value]
        self.mark_loaded(tr("{count} datapaths", count=len(result.value)), result.taken_at)
        # Counting is slower than listing, so the names come first.
        self.run_task(
            "counts",
            lambda session, _cancel: flow_counts(session),
            self._show_counts,
            on_error=lambda error: self.notices.warn(error.what),
        )
        if args := self._pending_args:
            self._pending_args = ""
            self.apply_args(args)

    def _show_counts(self, counts: Cached[dict[str, int]]) -> None:
        self.counts = counts.value
        self.table.show(self.table.rows)
        self.count_text = tr(
            "{count} datapaths, {counts:,} flows",
            count=len(self.table.rows),
            counts=sum(self.counts.values()),
        )
        self.update_title()

    def apply_args(self, args: str) -> None:
        """Open the tables for ``[DATAPATH [STAGE]] [/FILTER]``."""
        if not len(self.table.rows):
            self._pending_args = args
            return
        target, _, text = f" {args}".partition(" /")
        name, _, stage = target.strip().partition(" ")
        text = text.strip()
        names = matching_names(name, (row.name for row in self.table.rows))
        name = names[0] if len(names) == 1 else name
        datapath = next((row for row in self.table.rows if name in (row.name, row.uuid)), None)
        if datapath is not None:
            self.navigator.forward_to(FlowsScreen(datapath, stage.strip(), text))
        elif name:
            self._show_similar(name)
        elif text:
            self.filter_changed(text)
            if self.table.current is None:
                self._search_flows(text)

    def _show_similar(self, name: str) -> None:
        """Show the datapaths whose names contain an unknown ``name``, or else all."""
        self.filter_changed("")
        if any(name in datapath.name for datapath in self.table.rows):
            self.filter_changed(name)
            self.notices.warn(tr("Switch or router {name!r} not found. Similar names:", name=name))
        else:
            self.notices.warn(tr("Switch or router {name!r} not found. All names:", name=name))

    def filter_changed(self, text: str) -> None:
        """Filter by name. If no name matches and all flows are cached, search the flows."""
        if text and text == self.table.typed:
            return
        self.cancel_task("find")
        self.table.typed = ""
        self.matching = {}
        self.table.restrict(None)
        super().filter_changed(text)
        session = self.session
        if text and self.table.current is None and session is not None and has_all_flows(session):
            self._search_flows(text, pause=TYPING_PAUSE if self.typing else 0)

    def _search_flows(self, text: str, *, pause: float = 0) -> None:
        datapaths = self.table.rows

        def search(session: Cluster, cancel: Cancel) -> dict[str, int]:
            return {} if cancel.wait(pause) else self._search.count_matching(session, text, datapaths, cancel)

        self.run_task("find", search, partial(self._show_matching, text), label=tr("searching all flows"))

    def _show_matching(self, text: str, counts: dict[str, int]) -> None:
        """Show the datapaths that have matching flows, and select the one with the most."""
        if not counts:
            self.notices.warn(tr("No flow matches {text!r}.", text=text))
            return
        self.table.set_filter("")
        self.table.typed = text
        self.matching = counts
        self.table.restrict(lambda datapath: datapath.uuid in counts)
        self.table.read_again()
        shown_counts = [counts[datapath.uuid] for datapath in self.table.shown()]
        self.table.move_to(shown_counts.index(max(shown_counts)))
        self.update_title()

    def activate_line(self) -> None:
        """Open a datapath. If the filter matches none, search all flows for its text."""
        if self.table.current is not None:
            super().activate_line()
        elif text := self.filter_text():
            self._search_flows(text)

    def open_row(self, row: DatapathInfo) -> None:
        self.app.push_screen(FlowsScreen(row, text=self.table.typed))

    def object_of(self, row: DatapathInfo) -> ObjectLookup:
        return partial(datapath_object, name=row.name)

    def exact_commands(self) -> list[str]:
        columns = "--columns=_uuid,external_ids,tunnel_key"
        listing = sbctl_command(self.session, "--format=json", columns, "list", "Datapath_Binding")
        return [*listing, *sbctl_command(self.session, "count-flows")[-1:]]
