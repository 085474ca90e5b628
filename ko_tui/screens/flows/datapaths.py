"""The switches, routers and nodes of a cluster, from which their flows are opened."""

from collections import Counter
from collections.abc import Iterable, Sequence
from functools import partial
from typing import ClassVar, NamedTuple, Self

from textual.widget import Widget

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.model.flows.counts import FlowCounts, datapath_packets
from ko_tui.backend.model.flows.logical import DatapathInfo, datapaths, flow_counts, has_all_flows
from ko_tui.backend.model.flows.openflow import ovs_nodes
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.columns import OPTIONAL_RANK, Column
from ko_tui.render.flows.traffic import nodes_read_text
from ko_tui.screens.flows.datapath_links import place_object, sbctl_command
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.flows.logical_filter import FlowSearch
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from ko_tui.screens.frame.object_menu import object_actions
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now
from ko_tui.util.short_names import matching_names
from ko_tui.widgets.commands import Command, logs_command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.menu import Action, Menu
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel


class NodeRow(NamedTuple):
    """A node, with the columns of a datapath."""

    name: str
    kubernetes: str = "OpenFlow"
    kind: str = "node"
    uuid: str = ""
    tunnel_key: int = 0


Place = DatapathInfo | NodeRow


class PipelineScreen(TableScreen[Place]):
    """Every datapath with its Kubernetes object, its flows and packets, and every node."""

    mode = "flows"
    topic = "datapaths"
    list_title = N_("Switches, routers and nodes")
    activity = N_("listing switches and routers")
    commands: ClassVar[tuple[Command[Self], ...]] = (
        logs_command("datapaths"),
        filter_command("datapaths", N_("Filter: a name, or a pod, address or text in the flows")),
    )

    def __init__(self) -> None:
        super().__init__()
        self.counts: dict[str, int] = {}  # of flows, by the UUID of a datapath
        self.matching: dict[str, int] = {}  # the same for the flows that match the filter
        self.packets: Counter[int] | None = None  # by tunnel key, once they were read
        self._search = FlowSearch()
        self._pending_args = ""  # applied once the datapaths are listed

    def body(self) -> Iterable[Widget]:
        table = LineTable(
            self._columns(),
            identity=lambda row: row.uuid or row.name,
            empty=N_("Waiting for the switches and routers."),
            id="datapaths",
        )
        yield Panel(table, title=tr(self.list_title), id="datapaths-panel")

    def _columns(self) -> list[Column[Place]]:
        return [
            Column(N_("KIND"), lambda row: row.kind, "dim", 6, 7),
            Column(N_("NAME"), lambda row: row.name, "name", 20, 80, middle=True, is_answer=True),
            Column(
                N_("OBJECT"), lambda row: row.kubernetes, "", 12, 50, rank=OPTIONAL_RANK, shown=_object_text
            ),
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
                N_("PACKETS"), self._packet_count, "", 7, 13, right=True, key=self._packets_of, is_id=True
            ),
            Column(
                N_("TUNNEL KEY"),
                lambda row: str(row.tunnel_key or ""),
                "dim",
                10,
                10,
                rank=OPTIONAL_RANK + 1,
                right=True,
                key=lambda row: row.tunnel_key,
            ),
        ]

    def _packets_of(self, row: Place) -> int:
        return (self.packets or Counter())[row.tunnel_key]

    def _packet_count(self, row: Place) -> str:
        return f"{self._packets_of(row):,}" if self.packets is not None and row.uuid else ""

    def _flow_count(self, datapath: Place) -> str:
        total = self.counts.get(datapath.uuid)
        matching = self.matching.get(datapath.uuid)
        if matching is None:
            return "" if total is None else f"{total:,}"
        return f"{matching:,}" if total is None else tr("{count:,} of {total:,}", count=matching, total=total)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Cached[list[Place]]:
        listed = datapaths(session, refresh=fresh)
        return Cached([*listed.value, *read_or((), _node_rows, session)], listed.taken_at)

    @property
    def _datapaths(self) -> list[DatapathInfo]:
        return [row for row in self.table.rows if isinstance(row, DatapathInfo)]

    def show_result(self, result: Cached[list[Place]]) -> None:
        self.table.show(result.value)
        self.ko.completion_names["datapath"] = [datapath.name for datapath in self._datapaths]
        self.mark_loaded(tr("{count} rows", count=len(result.value)), result.taken_at)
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
        self._count_packets()

    def on_screen_resume(self) -> None:
        if self.packets is None:
            self._count_packets()

    def _count_packets(self) -> None:
        """Read the packets of each datapath, unless the list is only passed on the way to one."""
        if self._datapaths and self.app.screen is self:
            self.query_one(Panel).set_titles(tr(self.list_title), nodes_read_text(None))
            self.run_task(
                "packets",
                datapath_packets,
                lambda result: self._show_packets(*result),
                on_error=lambda _: self._show_packets(Counter(), FlowCounts()),
            )

    def _show_packets(self, packets: Counter[int], reading: FlowCounts) -> None:
        """Show the packets. The first reading selects the busiest datapath, unless the user has chosen a row."""
        is_untouched = self.packets is None and not (self.table.cursor or self.filter_text())
        self.packets = packets if reading.nodes else None
        self.query_one(Panel).set_titles(tr(self.list_title), nodes_read_text(reading))
        self.table.show(self.table.rows)
        if is_untouched and (rows := self.table.shown()):
            self.table.move_to(rows.index(max(rows, key=self._packets_of)))

    def _show_counts(self, counts: Cached[dict[str, int]]) -> None:
        self.counts = counts.value
        self.table.show(self.table.rows)
        self.count_text = tr(
            "{count} rows, {counts:,} flows",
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
        names = matching_names(name, (row.name for row in self._datapaths))
        name = names[0] if len(names) == 1 else name
        datapath = next((row for row in self._datapaths if name in (row.name, row.uuid)), None)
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
        is_cached = self.session is not None and has_all_flows(self.session)
        needs_enter = self.mode == "flows" and not is_cached
        self.table.no_match_hint = tr("Enter searches all flows; ") if needs_enter else ""
        super().filter_changed(text)
        if text and self.table.current is None and is_cached:
            self._search_flows(text, pause=TYPING_PAUSE if self.typing else 0)

    def _search_flows(self, text: str, *, pause: float = 0) -> None:
        if not (datapaths := self._datapaths):
            return

        def search(session: Cluster, cancel: Cancel) -> dict[str, int]:
            return {} if cancel.wait(pause) else self._search.count_matching(session, text, datapaths, cancel)

        self.run_task("find", search, partial(self._show_matching, text), label=tr("searching all flows"))

    def _show_matching(self, text: str, counts: dict[str, int]) -> None:
        """Show the datapaths that have matching flows, and select the one with the most; of equals, the largest."""
        if not counts:
            self.notices.warn(tr("No flow matches {text!r}.", text=text))
            return
        self.table.set_filter("")
        self.table.typed = text
        self.matching = counts
        self.table.restrict(lambda datapath: datapath.uuid in counts)
        self.table.read_again()
        shown_counts = [(counts[row.uuid], self.counts.get(row.uuid, 0)) for row in self.table.shown()]
        self.table.move_to(shown_counts.index(max(shown_counts)))
        self.update_title()

    def hints(self) -> Sequence[tuple[str, str]]:
        return *super().hints(), ("→", tr("actions"))

    def activate_line(self) -> None:
        """Open a datapath. If the filter matches none, search all flows for its text."""
        if self.table.current is not None:
            self.open_row(self.table.current)
        elif not (text := self.filter_text()):
            super().activate_line()
        elif "find" not in self.tasks:
            self._search_flows(text)

    def menu_of(self, row: Place) -> Menu:
        is_node = isinstance(row, NodeRow)
        ref = ObjectRef("Node", row.name) if isinstance(row, NodeRow) else place_object(row)
        key = Shortcut.OPENFLOW if is_node else Shortcut.LOGICAL_FLOWS
        tables = Action(tr("Show its tables and flows"), partial(self.open_row, row), key)
        return Menu(f"{tr(row.kind)} {row.name}", [tables, *object_actions(self, ref)])

    def open_row(self, row: Place) -> None:
        screen = (
            NodeFlowsScreen(row.name) if isinstance(row, NodeRow) else FlowsScreen(row, text=self.table.typed)
        )
        screen.mode = self.mode
        self.app.push_screen(screen)

    def current_node(self) -> str:
        return self.table.current.name if isinstance(self.table.current, NodeRow) else ""

    def exact_commands(self) -> list[str]:
        columns = "--columns=_uuid,external_ids,tunnel_key"
        listing = sbctl_command(self.session, "--format=json", columns, "list", "Datapath_Binding")
        return [*listing, *sbctl_command(self.session, "count-flows")[-1:]]


class OpenFlowScreen(PipelineScreen):
    """The same list with only the nodes, which needs no database."""

    mode = "openflow"
    list_title = N_("Nodes with OpenFlow flows")
    activity = N_("listing nodes")

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Cached[list[Place]]:
        return Cached(_node_rows(session), now())

    def show_result(self, result: Cached[list[Place]]) -> None:
        self.table.show(result.value)
        self.ko.completion_names["node"] = [node.name for node in result.value]
        self.mark_loaded(tr("{count} nodes", count=len(result.value)), result.taken_at)

    def apply_args(self, args: str) -> None:
        """Open the flows for ``NODE [FILTER]``."""
        node, _, text = args.partition(" ")
        self.navigator.forward_to(NodeFlowsScreen(node, text.strip().removeprefix("/")))


def _object_text(row: Place) -> str:
    """Return the kind of a row's object, and its name unless the row has the same."""
    return row.kubernetes.removesuffix(f" {row.name}")


def _node_rows(session: Cluster) -> list[Place]:
    return [NodeRow(node) for node in ovs_nodes(session)]
