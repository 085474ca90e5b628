"""The switches and routers of a cluster, with the number of their flows."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, ClassVar, cast

from textual.widget import Widget
from textual.widgets import Static

from ko_tui.i18n import N_, tr
from ko_tui.screens.flows.datapath_links import datapath_object
from ko_tui.screens.registry import make_screen
from ko_tui.screens.table import TableScreen, filter_command
from ko_tui.screens.tasks import TYPING_PAUSE
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.content import FoldedText
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.panel import Panel

if TYPE_CHECKING:
    from ko_tui.backend.cluster.cache import Cached
    from ko_tui.backend.cluster.leader import DatabaseLeader
    from ko_tui.backend.flows.logical import DatapathInfo
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.screens.base import BaseScreen
    from ko_tui.screens.links import ObjectLookup

FLOWS_AGE = 240.0  # seconds for which all flows count as at hand; the session keeps them a little longer
KINDS = {
    "switch": tr("A Subnet: applies policies and Services, then delivers by MAC."),
    "router": tr("A VPC: routes between subnets, and applies NAT."),
}


class PipelineScreen(TableScreen["DatapathInfo"]):
    """List every datapath with its Kubernetes object and number of flows."""

    mode = "pipeline"
    enter_hint = "open"
    topic = "datapaths"
    activity = tr("listing switches and routers")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "pipeline.openflow",
            "F",
            N_("Show the flows of the nodes"),
            N_("OpenFlow"),
            action="go('openflow')",
        ),
        object_command("pipeline"),
        filter_command("pipeline", tr("Filter: a name, or a pod, address or text in the flows")),
    )

    def __init__(self) -> None:
        super().__init__()
        self.counts: dict[str, int] = {}
        self.matching: dict[str, int] = {}  # flows that the filter finds, by the UUID of a datapath
        self._pending = ""  # where to go once the datapaths are listed

    def body(self) -> Iterable[Widget]:
        table = LineTable["DatapathInfo"](
            [
                Column(N_("KIND"), lambda d: d.kind, "accent", 6, 6),
                Column(N_("NAME"), lambda d: d.name, "", 20, 60, middle=True),
                Column(N_("OBJECT"), lambda d: d.kubernetes, "name", 12, 50, rank=2),
                Column(
                    N_("FLOWS"), self._count, "", 7, 20, right=True, key=lambda d: self.counts.get(d.uuid, 0)
                ),
                Column(
                    N_("TUNNEL KEY"),
                    lambda d: str(d.tunnel_key),
                    "dim",
                    10,
                    11,
                    rank=3,
                    right=True,
                    key=lambda d: d.tunnel_key,
                ),
            ],
            identity=lambda d: d.uuid,
            empty=N_("Waiting for the switches and routers."),
            otherwise="Enter looks for it in all flows; ",
            id="datapaths",
        )
        yield Panel(table, title=tr("Switches and routers"), id="datapaths-panel")
        legend = FoldedText([[(f"{kind}  ", "accent"), (tr(words), "")] for kind, words in KINDS.items()])
        yield Panel(Static(legend), title=tr("Kinds"), id="kinds-panel")

    def _count(self, datapath: DatapathInfo) -> str:
        count = self.counts.get(datapath.uuid)
        if datapath.uuid not in self.matching:
            return "" if count is None else f"{count:,}"
        matching = self.matching[datapath.uuid]
        return f"{matching:,}" if count is None else tr("{count:,} of {total:,}", count=matching, total=count)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> Cached[list[DatapathInfo]]:
        return session.datapaths(refresh=fresh)

    def show_result(self, answer: Cached[list[DatapathInfo]]) -> None:
        from ko_tui.backend.flows.logical import flow_counts

        self.table.show(answer.value)
        self.ko.completion_names["datapath"] = [d.name for d in answer.value]
        self.mark_loaded(tr("{count} datapaths", count=len(answer.value)), answer.taken_at)
        # Counting is slower than listing: names first.
        self.run_task(
            "counts",
            lambda session, _cancel: flow_counts(session),
            self._counted,
            on_error=lambda e: self.notices.show(e.what, "warn"),
        )
        if self._pending:
            words = self._pending
            self._pending = ""
            self.apply_args(words)

    def _counted(self, answer: Cached[dict[str, int]]) -> None:
        self.counts = answer.value
        self.table.show(self.table.rows)
        self.count_text = tr(
            "{count} datapaths, {counts:,} flows",
            count=len(self.table.rows),
            counts=sum(self.counts.values()),
        )
        self.update_title()

    def exact_commands(self) -> list[str]:
        columns = "--columns=_uuid,external_ids,tunnel_key"
        session = self.session
        commands = sbctl_command(session, "--format=json", columns, "list", "Datapath_Binding")
        return [*commands, *sbctl_command(session, "count-flows")[-1:]]

    def object_of(self, row: DatapathInfo) -> ObjectLookup:
        return lambda session: datapath_object(session, row.name)

    def open_row(self, row: DatapathInfo) -> None:
        self.app.push_screen(make_screen("flows", row, text=self.table.typed))

    def open_line(self) -> None:
        """Open a datapath; when the filter finds none, show those that have flows with its text."""
        if self.table.current is not None:
            super().open_line()
        elif text := self.filter_text():
            self._search(text, label=N_("searching all flows"))

    def _search(self, text: str, *, label: str = "", pause: float = 0) -> None:
        datapaths = self.table.rows

        def question(session: Session, cancel: Cancel) -> dict[str, int]:
            from ko_tui.screens.flows.logical_filter import count_matching

            return {} if cancel.wait(pause) else count_matching(session, text, datapaths, cancel)

        self.run_task("find", question, partial(self._show_matching, text), label=label)

    def _show_matching(self, text: str, counts: dict[str, int]) -> None:
        if not counts:
            self.notices.show(tr("No flow matches {text!r}.", text=text), "warn")
            return
        self.table.set_filter("")
        self.table.typed = text
        self.matching = counts
        self.table.restrict(lambda datapath: datapath.uuid in counts)
        self.table.read_again()
        shown = [counts[datapath.uuid] for datapath in self.table.shown()]
        self.table.move_to(shown.index(max(shown)))
        self.update_title()

    def filter_changed(self, text: str) -> None:
        """Filter by name. If no name matches and the flows are at hand, search these."""
        if text and text == self.table.typed:
            return
        self.cancel_task("find")
        self.table.typed = ""
        self.matching = {}
        self.table.restrict(None)
        super().filter_changed(text)
        session = self.session
        if text and self.table.current is None and session is not None and _has_all_flows(session):
            self._search(text, pause=TYPING_PAUSE if self.typing else 0)

    def apply_args(self, words: str) -> None:
        """Open the tables for ``DATAPATH [STAGE] [/FILTER]``."""
        if not len(self.table.rows):
            self._pending = words
            return
        place, _, text = f" {words}".partition(" /")
        name, _, stage = place.strip().partition(" ")
        datapath = next((d for d in self.table.rows if name in (d.name, d.uuid)), None)
        if datapath is not None:
            self.navigator.forward_to(
                cast("BaseScreen", make_screen("flows", datapath, stage.strip(), text.strip()))
            )
        elif name:
            self._show_similar(name)
        elif text.strip():
            self.filter_changed(text.strip())
            if self.table.current is None:
                self._search(text.strip(), label=N_("searching all flows"))

    def _show_similar(self, name: str) -> None:
        """Show the datapaths whose names contain an unknown ``name``; all when there is none."""
        self.filter_changed("")
        if any(name in datapath.name for datapath in self.table.rows):
            self.filter_changed(name)
            self.notices.show(tr("Switch or router {name!r} not found. Similar names:", name=name), "warn")
        else:
            self.notices.show(tr("Switch or router {name!r} not found. All names:", name=name), "warn")


def _has_all_flows(session: Session) -> bool:
    """Return whether all flows can be searched without a request."""
    return not session.live or session.cache.recent(("flows", ""), FLOWS_AGE) is not None


def sbctl_command(session: Session | None, *words: str) -> list[str]:
    """Return the command for a shell that runs ovn-sbctl at the leader; for a saved cluster also where it is from."""
    from ko_tui.backend.cluster.runner import kubectl_line

    argv = ("ovn-sbctl", *words)
    if session is None:
        return []
    if not session.live:
        return [f"# read from {session.info.label}; on the cluster it would be", shlex.join(argv)]
    leader: Cached[DatabaseLeader] | None = session.cache.peek(("leader", "sb"))
    return [kubectl_line(leader.value.pod, argv) if leader is not None else shlex.join(argv)]
