"""The trace screen: the verdict on a packet, and its stages in the logical flows."""

import shlex
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import ClassVar, Self

from msgspec.structs import replace
from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.recorded import RecordedPackets
from ko_tui.backend.commands.workloads import with_whole_names
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.connection.service import show_endpoint
from ko_tui.backend.paths.debugger.fork import compare_verdicts, trace_beside
from ko_tui.backend.paths.trace.recorded import connection_key, has_whole_path, recorded_packets
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.trace.comparison import compare
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket
from ko_tui.ovn.packet import Protocol
from ko_tui.render.lines import plain
from ko_tui.render.trace import export
from ko_tui.render.trace.flow_code import stage_names
from ko_tui.render.trace.watches import Watch, watchable_names
from ko_tui.render.trace.whole_path import path_line
from ko_tui.screens.flows.datapath_links import datapath_object
from ko_tui.screens.frame.jumps import open_logical_flow, open_traced_flows
from ko_tui.screens.frame.links import flow_object
from ko_tui.screens.trace.fork import COPY_WIDTH
from ko_tui.screens.trace.menus import TraceMenus
from ko_tui.screens.trace.packet_commands import PacketCommands
from ko_tui.screens.trace.real_packets import TOPIC, RealPackets
from ko_tui.screens.trace.rivals import StageRivals
from ko_tui.screens.trace.saving import ConnectionExporter
from ko_tui.screens.trace.stepping import Stepper
from ko_tui.screens.trace.verdict import VerdictScreen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.menu import Action, Menu, command_actions
from ko_tui.widgets.rail_view import RailView
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.trace_view import TraceView
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.ofproto_model import TableLookup
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.screens.frame.links import ObjectLookup


class TraceScreen(VerdictScreen):
    """The result of one trace. ``is_reply`` marks the trace of a reply, whose own reply is not traced.

    A row marks the fork from the ``previous`` trace. The cursor starts on the ``flow`` with this UUID, if it is taken.
    """

    legend = {
        "●": N_("sender or receiver"),
        "[in]": N_("the pipeline of the cursor"),
        "╎": N_("to another node"),
        "∆": N_("changes the packet"),
        "⊘": N_("blocked here"),
        "✖": N_("fails here"),
        "?": N_("not checked"),
        "✔": N_("the clause matches"),
        "·": N_("an alternative that does not match"),
        "◆": N_("differs from the last trace"),
    }
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command("trace.why-not", Shortcut.WHY, N_("Show why the other rules lost"), of_row="placed"),
        Command(
            "trace.left",
            Shortcut.LEFT,
            N_("Previous register, or pipeline when stepping"),
            action="sideways(-1)",
        ),
        Command(
            "trace.right",
            Shortcut.RIGHT,
            N_("Next register, or pipeline when stepping"),
            action="sideways(1)",
        ),
        Command(
            "trace.step-mode",
            Shortcut.STEP,
            N_("Step through the stages"),
            colon=("step",),
            when=lambda screen: screen.stages.rail.stages and not screen.stages.is_stepping,
        ),
        Command(
            "trace.next-name", Shortcut.PANE, N_("Next name in the flow"), action="name(1)", of_row="placed"
        ),
        Command(
            "trace.previous-name",
            Shortcut.PREVIOUS_NAME,
            N_("Previous name in the flow"),
            action="name(-1)",
            of_row="placed",
        ),
        Command("trace.unfold", Shortcut.UNFOLD, N_("Unfold or fold the stages"), of_row="placed"),
        Command(
            "trace.probe",
            Shortcut.PROBE,
            N_("Try the connection"),
            colon=("probe",),
            when=lambda screen: (
                screen.result.plan.can_be_probed and screen._has_packets(lambda saved: saved.probe)
            ),
        ),
        Command("trace.edit", Shortcut.EDIT, N_("Edit the packet")),
        Command("trace.swap", Shortcut.SWAP, N_("Swap the source and the destination")),
        Command(
            "trace.compare",
            Shortcut.FORK,
            N_("Compare with another trace"),
            colon=("compare",),
            usage="SOURCE | PACKET",
            complete="trace",
        ),
        Command(
            "trace.next",
            Shortcut.NEXT_ENDPOINT,
            N_("Next endpoint of the Service"),
            action="endpoint(1)",
            when=lambda screen: len(screen.result.endpoints) > 1,
        ),
        Command(
            "trace.previous",
            Shortcut.PREVIOUS_ENDPOINT,
            N_("Previous endpoint"),
            action="endpoint(-1)",
            when=lambda screen: len(screen.result.endpoints) > 1,
        ),
        object_command("trace"),
        Command("trace.logical", Shortcut.LOGICAL_FLOWS, N_("Show its logical flows"), of_row="placed"),
        Command(
            "trace.openflow",
            Shortcut.OPENFLOW,
            N_("Show or hide OpenFlow"),
            colon=("ofproto",),
            of_row="placed",
        ),
        logs_command("trace"),
        Command("trace.filter", Shortcut.FILTER, N_("Find in the stages"), N_("/find")),
        Command("trace.reply", None, N_("Trace the reply"), colon=("reply",)),
        Command(
            "trace.follow",
            None,
            N_("Count the real packets at each point of the path"),
            colon=("follow",),
            when=lambda screen: screen._has_packets(lambda saved: saved.capture),
        ),
        Command(
            "trace.record",
            None,
            N_("Save a snapshot with this connection, its probe and its counts"),
            colon=("record",),
            when=lambda screen: screen._has_packets(),
        ),
    )

    def __init__(
        self,
        result: Connection,
        *,
        is_reply: bool = False,
        previous: Connection | None = None,
        flow: str = "",
    ) -> None:
        super().__init__(result)
        self.is_reply = is_reply
        self.is_provisional = not is_reply
        self.previous_result = previous
        self._first_flow = flow
        self.trace_view = TraceView(WholePath(self.result))
        self.rivals = StageRivals(self, self.trace_view)
        self.stepper = Stepper(self, self.trace_view)
        self.add_commands(PacketCommands(self), RealPackets(self), self.rivals, self.stepper)
        self._menus = TraceMenus(
            self,
            self.trace_view,
            self.rivals,
            self.stepper,
            follow_register=self.follow_register,
            show_endpoint=self.show_endpoint,
        )
        self._logical = result  # before the hosts are read
        self._pending_endpoint = 0  # its index, while its trace runs

    def body(self) -> Iterable[Widget]:
        yield Static(id="verdict", markup=False)
        yield self.trace_view.strip
        yield self.trace_view

    @property
    def stages(self) -> RailView:
        return self.trace_view.rail_view

    def hints(self) -> Sequence[tuple[str, str]]:
        view = self.stages
        if self.rivals.current:
            return ("enter", tr("try this rule")), ("esc", tr("back"))
        if view.is_stepping:
            return self.stepper.hints()
        keys = self.first_keys()
        register = (f"{keys['left']} {keys['right']}", tr("register"))
        if view.followed:
            return *super().hints(), register, (keys["next-match"], tr("next use")), ("esc", tr("clear"))
        has_registers = view.selected_stage and watchable_names(view.selected_stage)
        return *super().hints(), *([register] if has_registers else ())

    def row_menu(self) -> Menu:
        if self.rivals.current:  # Enter tries it, so this is only for the key bar and for help
            return Menu("", command_actions("trace.object", "trace.logical", "trace.openflow"))
        return self._menus.of_row()

    def general_actions(self) -> Sequence[Action]:
        return [action for action in self._menus.of_verdict().actions if action.command]

    def menu_opened(self) -> None:
        stage = self.stages.selected_stage
        if stage and any(name.kind in ("set", "group") for name in stage_names(stage)):
            self.stepper.find_facts()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "unfold" and self.stages.is_stepping:
            return False
        return super().check_action(action, parameters)

    def _has_packets(self, part: Callable[[RecordedPackets], object] | None = None) -> bool:
        """Return whether real packets are available: on a live cluster, or as this ``part`` of a snapshot."""
        session = self.session
        if session is None or session.options.mode == STRICT:
            return False
        return session.live or bool(part and part(recorded_packets(session, self.result.plan)))

    def action_record(self) -> None:
        ConnectionExporter(self).propose_snapshot()

    def take_save(self, file_name: str) -> None:
        ConnectionExporter(self).take_save(file_name)

    def crumbs(self) -> Sequence[str]:
        stages = self.result.explained.stages
        if self.is_reply and stages:
            return (tr("reply from {sender}", sender=RunningPacket(stages[0].packet_before).endpoint("src")),)
        request = with_whole_names(self.result.plan)
        return (replace(request, any_protocol=request.any_protocol and not self._is_default_ping).line(),)

    @property
    def _is_default_ping(self) -> bool:
        plan = self.result.plan
        return plan.request.any_protocol and plan.packet.protocol is Protocol.ICMP

    def set_up(self) -> None:
        self.stages.keys = self.first_keys()
        self._show_path()
        self.rivals.counter.start()
        self.show_verdict()
        self.show_hint("allowed" if self.previous_result else "trace")
        if self._is_default_ping and not self.is_reply and self.result.works is not True:
            self.notices.show(tr("No port was given, so this is a ping. Edit the packet to test a port."))

    def load(self, *, fresh: bool = False) -> None:
        if fresh:
            self._trace_again()
            return
        self.mark_loaded("", self.taken_at or None)
        self._find_objects()
        if self.is_provisional:
            self.add_return_path()

    def _show_path(self) -> None:
        """Show the stages of a new result, with a row where they diverge from those of the previous one."""
        previous = self.previous_result
        self.rivals.forget()
        comparison = compare_verdicts(previous, self.result) if previous else None
        self.stages.show(WholePath(self.result), comparison, self._first_flow)
        self.stepper.forget()

    def show_result(self, result: Connection) -> None:
        """Update the path too. The stages stay, unless a kernel sends another packet or the reply is lost."""
        has_same_stages = (
            result.leg.flows.trace is self.result.leg.flows.trace
            and result.failed_reply is self.result.failed_reply
        )
        super().show_result(result)
        if has_same_stages:
            self.stages.extend(WholePath(result, self.stages.rail.shows_tables))
        else:
            self._show_path()
            self._find_objects()

    def _find_objects(self) -> None:
        """Find the objects behind the flows, once the trace is on the screen."""
        result = self.result

        def find(session: Cluster, _cancel: Cancel) -> list[dict[str, ObjectRef]]:
            return [
                flow_objects(session, [stage.stage.uuid for stage in part.flows.stages if stage.stage.uuid])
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
        for topic in ("way-back", "objects", "datapath", TOPIC):  # they belong to the old result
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
        self.rivals.follow_cursor()
        self.trace_view.show_stage()
        if self.is_verdict_selected != self.stages.is_on_verdict:
            self.is_verdict_selected = self.stages.is_on_verdict
            self.show_verdict()
        self.row_changed()

    def on_rail_view_refitted(self) -> None:
        self.show_details()

    def activate_line(self) -> None:
        """Trace a packet for the selected rival, open the selected name or row, or unfold what a row stands for."""
        if flow := self.rivals.current:
            self.rivals.trace_nearest(flow.rival)
        elif name := self.trace_view.step_cursor.name:
            self.menus.open_row(partial(self._menus.names.of_name, name))
        elif self.stages.current_row.kind in ("summary", "copies") and not self.stages.is_on_verdict:
            self.action_unfold()
        else:
            super().activate_line()

    def action_why_not(self) -> None:
        self.stepper.stop()
        self.rivals.action_why_not()

    def action_unfold(self) -> None:
        self.stages.toggle_folding()

    def action_sideways(self, step: int) -> None:
        if self.stages.is_stepping:
            self.stepper.step_pipeline(step)
        else:
            self._step_register(step)

    def _step_register(self, step: int) -> None:
        """Follow the next or the previous register of the selected stage along the path."""
        view = self.stages
        names = watchable_names(view.selected_stage) if view.selected_stage else []
        if not names:
            self.notices.show(tr("This row sets and reads no register."))
            return
        watched = view.followed.name if view.followed else ""
        position = names.index(watched) + step if watched in names else min(step, 0)
        self.follow_register(names[position % len(names)])

    def follow_register(self, name: str) -> None:
        """Mark the stages that set or read a register or field of the selected stage."""
        view = self.stages
        if self.filter_text():  # both use n
            self.filter_changed("")
        self.notices.clear()
        self.stepper.stop()
        self.stepper.find_facts()
        view.follow(Watch.of(view.rail.stages, view.current_number, name))
        if name == view.rail.stages[view.current_number].stage.layout.acl_drop:
            self.show_hint("register")

    def action_endpoint(self, step: int) -> None:
        result = self.result
        if not result.endpoints:
            self.notices.show(tr("This trace has no other endpoints to choose from."))
            return
        current = self._pending_endpoint if "trace" in self.tasks else result.shown
        self.show_endpoint((current + step) % len(result.endpoints))

    def show_endpoint(self, index: int) -> None:
        """Show the path to another endpoint of the Service."""
        self._pending_endpoint = index
        endpoint = list(self.result.endpoints)[index]
        self.previous_result = None  # it went to the endpoint that was shown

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
            self.earlier_answer = None if self.is_provisional else self.result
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
                self.notices.show(tr("Traced again: same path."))

        self.run_task("trace", trace, show, label=tr("tracing"))

    def action_logical(self) -> None:
        stage = self.stages.current
        if flow := self.rivals.current:
            rival = flow.stage
            self.navigator.begin_visit(
                "flows", f"{flow.rival.step.datapath.uuid} {rival.stage.name} /{rival.stage.uuid}"
            )
        elif (lookup := self.current_lookup) and lookup.logical:
            open_logical_flow(self, lookup.rule.match, lookup.stage, lookup.uuid)
        elif lookup:  # only the node has this flow
            self.navigator.begin_visit("openflow", f"{self.current_node()} table={lookup.rule.table}")
        elif stage is None or not stage.stage.uuid or not self.stages.selected_stage:
            self.notices.warn(tr("No flow matched here."))
        else:
            open_traced_flows(self, stage, self.stages.rail.locate(self.stages.current_number)[0].stages)

    def current_object(self) -> ObjectLookup:
        if flow := self.rivals.current:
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
        rival = self.rivals.current
        selected = rival.stage if rival else self.stages.current
        node = self.current_node()
        is_traceable = not rival and (self.session is None or has_whole_path(self.session, self.result.plan))
        if not is_traceable and selected and selected.stage.uuid and node:
            self.navigator.begin_visit("openflow", f"{node} cookie=0x{selected.stage.uuid}")
            return
        self.stepper.stop()
        if self.stages.rail.datapath:
            self.stages.extend(WholePath(self.result))
        else:
            self.with_datapath(lambda _: self._unfold_tables())

    async def action_back(self) -> None:
        """First leave the rivals, the search, step mode, the register, or the OpenFlow tables that the cursor is in."""
        if self.rivals.current:
            self.rivals.action_why_not()
        elif self.filter_text():
            self.filter_changed("")
            self.notices.clear()
        elif self.stages.is_stepping:
            self.stepper.stop()
        elif self.stages.followed:
            self.stages.follow(None)
        elif self.stages.current_row.table:
            self.action_openflow()
        else:
            await super().action_back()

    def _unfold_tables(self) -> None:
        path = WholePath(self.result, shows_tables=True)
        self.stages.extend(path, path.table_row(self.stages.current_number))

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
