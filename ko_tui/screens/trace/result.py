"""The trace screen: the verdict on a packet, and its stages in the logical flows."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace
from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.recorded import RecordedPackets
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.connection.service import show_endpoint
from ko_tui.backend.paths.debugger.fork import trace_beside
from ko_tui.backend.paths.trace.recorded import connection_key, has_whole_path, recorded_packets
from ko_tui.ovn.explain.model import ExplainedStage, Weight
from ko_tui.ovn.explain.trace.comparison import compare
from ko_tui.render.lines import plain
from ko_tui.render.trace import export
from ko_tui.render.trace.stages import stage_lines
from ko_tui.render.trace.whole_path import path_line
from ko_tui.screens.flows.datapath_links import datapath_object
from ko_tui.screens.frame.demo_guide import note_trace
from ko_tui.screens.frame.jumps import open_logical_flow, open_traced_flows
from ko_tui.screens.frame.links import flow_object
from ko_tui.screens.trace.fork import COPY_WIDTH, Fork
from ko_tui.screens.trace.packet_commands import PacketCommands
from ko_tui.screens.trace.real_packets import TOPIC, RealPackets
from ko_tui.screens.trace.rivals import StageRivals
from ko_tui.screens.trace.saving import ConnectionExporter
from ko_tui.screens.trace.verdict import VerdictScreen
from ko_tui.screens.trace.watches import Watches
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.rail_view import RailView
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.trace_view import TraceView

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.connection.model import Connection
    from ko_tui.backend.paths.trace.ofproto_model import TableLookup
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.screens.frame.links import ObjectLookup


class TraceScreen(VerdictScreen):
    """The result of one trace. ``is_reply`` marks the trace of a reply, whose own reply is not traced.

    With a ``fork``, the screen shows its second trace, with the cursor on ``stage``.
    """

    legend = {
        "● ○": N_("end: reached, unreached"),
        "├": N_("start of a pipeline"),
        "╎": N_("tunnel, or assumed"),
        "∆": N_("changed here"),
        "✖": N_("dropped; rival fails"),
        "?": N_("not checked"),
        "◆": N_("fork of two traces"),
        "▶": N_("the flow that won"),
        "○ ═": N_("rival: outranked, tied"),
        "▲": N_("rival: ignored by OVN"),
        "● ◀": N_("watch: set, read"),
        "◁": N_("watch: tested by rival"),
    }
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "trace.probe",
            Shortcut.PROBE,
            N_("Try the connection from the source"),
            N_("probe"),
            colon=("probe",),
        ),
        Command("trace.why-not", Shortcut.WHY, N_("Select one of the flows that lost"), N_("rivals")),
        Command(
            "stages.register",
            Shortcut.MARK,
            N_("Mark the next register or field"),
            N_("mark"),
            action="next_register",
        ),
        Command(
            "stages.watch",
            Shortcut.WATCH,
            N_("Choose a register or field to pin as a column, or to unpin"),
            N_("watch"),
            colon=("watch",),
            usage="REGISTER | FIELD",
        ),
        Command(
            "stages.setter", Shortcut.SETTER, N_("Go to the stage that set the marked register"), N_("set by")
        ),
        Command(
            "stages.reader",
            Shortcut.READER,
            N_("Go to the next stage that reads the marked register"),
            N_("read by"),
        ),
        Command("trace.edit", Shortcut.EDIT, N_("Edit the packet and trace again"), N_("edit")),
        object_command("trace"),
        Command("trace.logical", Shortcut.LOGICAL_FLOWS, N_("Open its logical flow"), N_("flow")),
        Command(
            "trace.follow",
            Shortcut.FOLLOW,
            N_("Count the real packets at each point of the path"),
            N_("follow"),
            colon=("follow",),
        ),
        Command(
            "trace.openflow",
            Shortcut.OPENFLOW,
            N_("Unfold or fold the OpenFlow tables of the nodes"),
            N_("OpenFlow"),
            colon=("ofproto",),
        ),
        Command(
            "trace.compare",
            Shortcut.FORK,
            N_("Compare with the previous trace, or with another packet"),
            N_("compare"),
            colon=("compare",),
            usage="SOURCE | PACKET",
            complete="trace",
        ),
        Command("trace.reply", Shortcut.REPLY, N_("Trace the reply"), N_("reply")),
        Command(
            "trace.record",
            Shortcut.RECORD,
            N_("Save a snapshot with this connection, its probe and its counts"),
            N_("snapshot"),
        ),
        logs_command("trace"),
        Command("trace.details", Shortcut.DETAILS, N_("Hide or show the selected stage")),
        Command("trace.filter", Shortcut.FILTER, N_("Find in the stages; n next, N previous"), N_("/find")),
        Command("trace.name", None, N_("Name this trace"), colon=("name",), usage="NAME"),
        Command(
            "trace.export",
            None,
            N_("Save to FILE: .txt, .md or .json"),
            action="save",
            colon=("export",),
            usage="FILE.md",
            complete="file",
        ),
    )

    def __init__(
        self,
        result: Connection,
        *,
        is_reply: bool = False,
        fork: Fork | None = None,
        stage: ExplainedStage | None = None,
    ) -> None:
        super().__init__(fork.b if fork else result)
        self.is_reply = is_reply
        self.is_provisional = not (is_reply or fork)
        self.previous_result = fork.a if fork else None
        self._first_stage = stage
        self.trace_view = TraceView(WholePath(self.result))
        self.rivals = StageRivals(self, self.trace_view)
        self.watches = Watches(self, self.stages)
        self.add_commands(PacketCommands(self), RealPackets(self), self.rivals, self.watches)
        self._logical = result  # before the hosts are read
        self._pending_endpoint = 0  # its index, while its trace runs

    def body(self) -> Iterable[Widget]:
        yield Static(id="verdict", markup=False)
        yield self.trace_view

    @property
    def stages(self) -> RailView:
        return self.trace_view.rail_view

    def hints(self) -> Sequence[tuple[str, str]]:
        in_rivals = self.trace_view.rivals.shows_cursor
        return (("enter", tr("trace a matching packet")), ("esc", tr("path"))) if in_rivals else ()

    def main_actions(self) -> Sequence[str]:
        """Return the actions for the footer that suit the selected row, the most useful first."""
        view = self.stages
        if self.trace_view.rivals.shows_cursor:
            return ("object", "logical", "openflow")
        if view.current_step:
            return ("probe", "follow", "openflow", "logs", "record", "edit", "unfold", "reply")
        if view.current_number != view.rail.deciding_stage() or view.watches:
            return ("why_not", "next_register", "watch", "setter", "reader", "unfold", "logical")
        suits = {
            "reply": self.result.failed_reply,
            "compare": self.previous_result,
        }
        first = (action for action, is_suitable in suits.items() if is_suitable)
        return ("why_not", *first, "probe", "edit", "unfold", "object", "logical", "watch")

    def unavailable_actions(self) -> Sequence[str]:
        """Return the actions that cannot work for this connection. The key bar leaves them out."""
        session = self.session
        plan = self.result.plan
        if session is None or session.options.mode == STRICT:
            return ("probe", "follow", "record")
        packets = recorded_packets(session, plan)
        works = {
            "probe": plan.can_be_probed and (session.live or packets.probe),
            "follow": session.live or packets.capture,
            "record": session.live and plan.request.is_ordinary,
        }
        return [action for action, is_available in works.items() if not is_available]

    def action_record(self) -> None:
        ConnectionExporter(self).propose_snapshot()

    def take_save(self, file_name: str) -> None:
        ConnectionExporter(self).take_save(file_name)

    def crumbs(self) -> Sequence[str]:
        line = self.result.plan.request.line()
        return (tr("{name}: {text}", name=tr("reply"), text=line) if self.is_reply else line,)

    def set_up(self) -> None:
        self.stages.keys = self.first_keys()
        self._show_path()
        self.rivals.counter.start()
        if self._first_stage in self.stages.rail.stages:
            self.stages.go_to(self.stages.rail.stages.index(self._first_stage))
        self.show_verdict()
        note_trace(self, self.result.plan)

    def load(self, *, fresh: bool = False) -> None:
        if fresh:
            self._trace_again()
            return
        self.mark_loaded("", self.taken_at or None)
        self._find_objects()
        if self.is_provisional:
            self.add_return_path()

    def _show_path(self) -> None:
        """Show the stages of a new result, with a mark where they diverge from those of the previous one."""
        previous = self.previous_result
        comparison = compare(previous.explained, self.result.explained) if previous else None
        parted = comparison.arrivals(comparison.fork) if comparison else ()
        self.stages.fork = parted[-1].stage if parted else None
        self.rivals.forget()
        self.trace_view.show(WholePath(self.result))
        self.watches.restore()

    def show_result(self, result: Connection) -> None:
        """Update the path too. The stages stay, unless a kernel sends another packet or the reply is lost."""
        has_same_stages = (
            result.leg.flows.trace is self.result.leg.flows.trace
            and result.failed_reply is self.result.failed_reply
        )
        super().show_result(result)
        if has_same_stages:
            self.trace_view.extend(WholePath(result, self.stages.rail.shows_tables))
        else:
            self._show_path()
            self._find_objects()

    def _find_objects(self) -> None:
        """Find the objects behind the flows, once the trace is on the screen."""
        result = self.result

        def find(session: Cluster, _cancel: Cancel) -> list[dict[str, ObjectRef]]:
            return [
                flow_objects(
                    session,
                    [stage.stage.uuid for stage in part.flows.stages if stage.stage.uuid],
                )
                for part in result.path.legs
            ]

        def attach(objects_by_part: list[dict[str, ObjectRef]]) -> None:
            for part, objects in zip(result.path.legs, objects_by_part, strict=True):
                for stage in part.flows.stages:
                    owner = objects.get(stage.stage.uuid)
                    if owner and (not stage.objects or owner.kind.startswith("Logical_Router_")):
                        stage.objects = [owner]
            self.show_details()

        self.run_task("objects", find, attach)

    def _replace_result(self, result: Connection) -> None:
        """Show another trace of the same request."""
        for topic in (
            "way-back",
            "objects",
            "datapath",
            TOPIC,
        ):  # they belong to the old result
            self.cancel_task(topic)
        if connection_key(result.plan) != connection_key(self.result.plan):
            self.packets = RecordedPackets()
        self.result = self._logical = result
        self.is_provisional = not self.is_reply
        self.caveats = ()
        self._show_path()
        self.show_verdict()
        self.load()

    def show_details(self) -> None:
        self.trace_view.marked = self.watches.marked or ""
        self.rivals.show(self.watches.testing)
        self.trace_view.show_stage()
        self.refresh_bindings()

    def on_rail_view_refitted(self) -> None:
        self.show_details()

    def activate_line(self) -> None:
        """Show the selected stage in full, or trace a packet for the selected rival."""
        if (flow := self.trace_view.rivals.current) and flow.reasons:
            self.rivals.trace_nearest(flow.rival)
        elif self.stages.current_step:
            title, lines = self.trace_view.step_card()
            self.show_text(title, lines=lines)
        elif (stage := self.stages.current) is not None:
            rail, number = self.stages.rail.locate(self.stages.current_number)
            trace = replace(rail.trace, stages=list(rail.stages), outcomes=rail.ending.outcomes)
            self.show_text(stage.stage.name, lines=stage_lines(trace, number))

    def prompt_submitted(self, sign: str, text: str) -> None:
        self.watches.choose(text.strip())

    def action_details(self) -> None:
        self.trace_view.toggle_details()

    def on_rail_view_endpoint_wanted(self, event: RailView.EndpointWanted) -> None:
        result = self.result
        choices = list(result.endpoints)
        if not choices:
            self.notices.show(tr("This trace has no other endpoints to choose from."))
            return
        current = self._pending_endpoint if "trace" in self.tasks else result.shown
        self._pending_endpoint = (current + event.step) % len(choices)
        endpoint = choices[self._pending_endpoint]

        def trace(session: Cluster, cancel: Cancel) -> Connection:
            return show_endpoint(session, self._logical, endpoint, cancel=cancel)

        self.run_task("trace", trace, self._replace_result, label=tr("tracing"))

    def _trace_again(self) -> None:
        request = self.result.plan.request

        def trace(session: Cluster, cancel: Cancel) -> Connection:
            session.refresh()
            return trace_beside(session, request, self.result, cancel)

        def show(result: Connection) -> None:
            self.previous_result = self.result
            self.taken_at = 0.0
            self._replace_result(result)
            if fork := compare(self.previous_result.explained, result.explained).fork:
                self.notices.warn(
                    tr(
                        "Traced again: the path now differs at {stage}. [{key}] show both",
                        stage=fork.stage.stage.name,
                        key=self.stages.keys.get("fork", ""),
                    )
                )
            else:
                self.notices.show(tr("Traced again: same path."), "good")

        self.run_task("trace", trace, show, label=tr("tracing"))

    def action_logical(self) -> None:
        stage = self.stages.current
        if (flow := self.trace_view.rivals.current) and flow.reasons:
            rival = flow.stage
            self.navigator.begin_visit(
                "flows", f"{flow.rival.step.datapath.uuid} {rival.stage.name} /{rival.stage.uuid}"
            )
        elif (lookup := self.current_lookup) and lookup.logical:
            open_logical_flow(self, lookup.rule.match, lookup.stage, lookup.uuid)
        elif lookup:  # only the node has this flow
            self.navigator.begin_visit("openflow", f"{self.current_node()} table={lookup.rule.table}")
        elif stage is None or not stage.stage.uuid or self.stages.current_step:
            self.notices.warn(tr("No flow matched here."))
        else:
            open_traced_flows(self, stage, self.stages.rail.locate(self.stages.current_number)[0].stages)

    def current_object(self) -> ObjectLookup:
        if flow := self.trace_view.rivals.current:
            return next(iter(flow.stage.objects), None)
        stage = self.stages.current
        if stage is None or (self.current_lookup and self.current_lookup.stage_index < 0):
            return None
        rail, number = self.stages.rail.locate(self.stages.current_number)
        cause = rail.trace.cause_object
        if cause is not None and number in (rail.deciding_stage(), rail.path[-1]):
            return cause
        attached = stage.objects[0] if stage.objects else None
        uuid = stage.stage.uuid
        return lambda session: (
            (flow_object(session, uuid) if uuid else None)
            or attached
            or datapath_object(session, stage.datapath)
        )

    def current_node(self) -> str:
        """Return the node of the selected stage; if that is unknown, that of the receiver or the sender."""
        plan = self.result.plan
        stage = self.stages.current
        if table := self.stages.rail.table_at(self.stages.current_row):
            return table[0].node
        if stage is not None and stage.node:
            return stage.node
        receives = stage is not None and stage.pipeline == "egress"
        return (plan.destination.node if receives else "") or plan.source.node

    def current_port(self) -> str:
        plan = self.result.plan
        return (plan.source if plan.source.node == self.current_node() else plan.destination).lsp

    def action_openflow(self) -> None:
        """Unfold or fold the tables. For a rival, and in a snapshot without a recording, open the selected flow."""
        rival = self.trace_view.rivals.current
        selected = rival.stage if rival else self.stages.current
        node = self.current_node()
        is_traceable = not rival and (self.session is None or has_whole_path(self.session, self.result.plan))
        if not is_traceable and selected and selected.stage.uuid and node:
            self.navigator.begin_visit("openflow", f"{node} cookie=0x{selected.stage.uuid}")
            return
        if self.stages.rail.datapath:
            self.trace_view.extend(WholePath(self.result))
        else:
            self.with_datapath(lambda _: self._unfold_tables())

    async def action_back(self) -> None:
        """First leave the rivals, remove the watches, or fold the OpenFlow tables that the cursor is in."""
        if self.trace_view.rivals.shows_cursor:
            self.set_focus(self.stages)
        elif self.stages.watches:
            self.watches.clear()
        elif self.stages.current_row.table and not self.stages.filter.text:
            self.action_openflow()
        else:
            await super().action_back()

    def _unfold_tables(self) -> None:
        path = WholePath(self.result, shows_tables=True)
        self.trace_view.extend(path, path.table_row(self.stages.current_number))

    @property
    def current_lookup(self) -> TableLookup | None:
        """The OpenFlow table under the cursor."""
        table = self.stages.rail.table_at(self.stages.current_row)
        return table[1] if table else None

    def raw_text(self) -> tuple[str, str]:
        datapath = self.stages.rail.datapath
        if not datapath:
            return super().raw_text()
        return "\n".join([*(shlex.join(run.argv) for run in datapath.commands), datapath.text]), "openflow"

    def copy_text(self) -> str:
        """Return the verdict, the folded rail, and the command of ovn-trace."""
        path = self.stages.rail
        rows = (path_line(path, row, COPY_WIDTH, {}) for row in path.rows(Weight.MINOR))
        lines = [*export.summary_lines(self.result), *(plain(row).rstrip() for row in rows)]
        return "\n".join([*lines, shlex.join(self.result.plan.ovn_trace)]) + "\n"
