"""The menus of the trace screen: that of the verdict, and one for each kind of row on the path."""

import shlex
from collections.abc import Callable, Iterator
from functools import partial

from ko_tui.backend.paths.connection.reply import can_trace_reply
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import registers_set
from ko_tui.render.lines import Line, plain
from ko_tui.render.trace.flow_code import stage_names
from ko_tui.render.trace.head import verdict_facts
from ko_tui.render.trace.landmarks import backend_at, end_at
from ko_tui.render.trace.stage_card import read_items, register_pieces
from ko_tui.render.trace.watches import watchable_names
from ko_tui.screens.flows.datapath_links import datapath_object
from ko_tui.screens.frame.links import object_at, object_of_endpoint
from ko_tui.screens.frame.object_menu import (
    logs_action,
    object_actions,
    object_row,
    object_title,
    open_object_menu,
)
from ko_tui.screens.trace.name_menus import NameMenus
from ko_tui.texts.i18n import tr
from ko_tui.widgets.action_groups import FIRST_ACTIONS
from ko_tui.widgets.menu import Action, ActionGroup, Menu, command_actions
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.ovn.explain.model import ExplainedStage
lazy from ko_tui.screens.trace.rivals import StageRivals
lazy from ko_tui.screens.trace.stepping import Stepper
lazy from ko_tui.screens.trace.verdict import VerdictScreen
lazy from ko_tui.widgets.trace_view import TraceView

_FIRST_ACTIONS = FIRST_ACTIONS - 1  # of a row, before the way to the verdict: that must be in sight


class TraceMenus:
    """Makes the menu for the position of a screen's cursor."""

    def __init__(
        self,
        screen: VerdictScreen,
        trace_view: TraceView,
        rivals: StageRivals,
        stepper: Stepper,
        *,
        follow_register: Callable[[str], None],
        show_endpoint: Callable[[int], None],
    ) -> None:
        self._screen = screen
        self._trace_view = trace_view
        self._view = trace_view.rail_view
        self._rivals = rivals
        self._follow_register = follow_register
        self._show_endpoint = show_endpoint
        self._stepper = stepper
        self.names = NameMenus(screen, trace_view, follow_register, stepper.find_facts)

    def of_row(self) -> Menu:
        """Return the menu of the selected row. Each leads to that of the verdict."""
        view = self._view
        if view.is_on_verdict or not view.rows:
            return self.of_verdict()
        actions = list(self._row_actions())
        text = tr("The whole trace: edit, probe, save, ovn-trace")
        actions.insert(_FIRST_ACTIONS, Action(text, submenu=self.of_verdict, group=ActionGroup.RELATED))
        row = view.current_row
        return Menu(
            self._trace_view.title(), actions, self._trace_view.facts, (row.kind, row.stage, row.table)
        )

    def of_verdict(self) -> Menu:
        """Return what can be done with the trace as a whole."""
        screen = self._screen
        result = screen.result
        actions = [
            Action(command="trace.step-mode", group=ActionGroup.INSPECT),
            *command_actions("trace.edit", "trace.swap", "trace.probe"),
            *self._endpoint_actions(),
            *self._cause_actions(),
            Action(tr("Show the ovn-trace command and its output"), command="app.raw"),
            Action(tr("Show the shell commands that repeat this trace"), command="app.exact"),
            Action(tr("Save this trace to a file"), command="app.save"),
            Action(tr("Copy this trace"), command="app.copy"),
            *(command_actions("trace.reply") if result.path.reply_leg or can_trace_reply(result.leg) else ()),
            *command_actions("trace.compare"),
            Action(tr("Trace it again"), command="app.refresh"),
            *command_actions("trace.follow", "trace.record", "trace.filter"),
        ]
        return Menu(tr("The whole trace"), actions, lambda _: verdict_facts(result, screen.first_keys()))

    def _endpoint_actions(self) -> Iterator[Action]:
        endpoints = [path.endpoint for path in self._screen.result.paths if path.endpoint]
        if len(endpoints) > 1:
            choices = [
                Action(
                    each.pod or each.address,
                    partial(self._show_endpoint, index),
                    note=[(each.address, "dim")],
                )
                for index, each in enumerate(endpoints)
            ]
            title = tr("Choose one of the {count:,} endpoints", count=len(endpoints))
            yield Action(
                title,
                submenu=lambda: Menu(title, [*choices, *command_actions("trace.next", "trace.previous")]),
            )

    def _cause_actions(self) -> Iterator[Action]:
        if self._view.rail.request.culprit is not None:
            yield Action(tr("Show why the other rules lost"), self._show_rivals, Shortcut.WHY)
        if cause := self._screen.result.explained.cause_object:
            yield object_row(self._screen, cause)
            yaml = partial(self._screen.inspector.open_object, cause)
            yield Action(tr("Show {name} as YAML", name=object_title(cause)), yaml, Shortcut.OBJECT)

    def _show_rivals(self) -> None:
        self._stepper.stop()
        self._view.select(self._view.rail.deciding_row())
        self._rivals.action_why_not()

    def _row_actions(self) -> Iterator[Action]:
        view = self._view
        row = view.current_row
        if stage := view.selected_stage:
            yield from self._stage_actions(stage)
        elif row.kind in ("sender", "receiver"):
            yield from self._end_actions(end_at(view.rail, row), backend_at(view.rail, row))
        elif row.kind == "pipeline" and view.current:
            yield Action(tr("Step through the stages from here"), command="trace.step-mode")
            yield from self._datapath_actions(view.current.datapath, view.current.stage.name)
        elif row.table:
            yield Action(tr("Show this flow in Flows"), command="trace.logical")
            yield Action(tr("Hide the OpenFlow tables"), command="trace.openflow")
            yield from self._node_actions()
        elif row.step or row.kind == "point":
            yield from command_actions("trace.probe", "trace.follow")
            yield from self._node_actions()
        else:
            yield from command_actions(
                *{"fork": ["trace.compare"], "reply": ["trace.reply"]}.get(row.kind, [])
            )
        if view.is_unfolded or view.folded_count:
            text = tr("Show all {count} stages", count=view.stage_count)
            text = tr("Fold the minor stages") if view.is_unfolded else text
            yield Action(text, command="trace.unfold", is_rare=True)

    def _stage_actions(self, stage: ExplainedStage) -> Iterator[Action]:
        screen = self._screen
        yield Action(tr("Step through the stages from here"), command="trace.step-mode")
        if stage_names(stage):
            yield Action(tr("Open a name in this flow"), submenu=self.names.of_stage)
        if watchable_names(stage):
            yield Action(tr("Follow a register or field"), submenu=partial(self._of_registers, stage))
        if stage.stage.uuid:
            yield Action(tr("Show this table in Flows"), command="trace.logical")
        if not stage.assumed:
            yield Action(command="trace.why-not")
        rivals = self._trace_view.rivals
        if rivals and rivals.losers:
            flow = rivals.losers[0]
            yield Action(
                tr("Try the nearest rule that lost"),
                partial(self._rivals.trace_nearest, flow.rival),
                note=[(flow.stage.effect.text, "dim")],
            )
        for owner in stage.objects[:1]:
            yield object_row(screen, owner)._replace(group=ActionGroup.RELATED)
        if meaning_of("stages", stage.stage.name):
            explain = partial(screen.inspector.take_explain, stage.stage.name)
            yield Action(tr("Explain this table"), explain, group=ActionGroup.INSPECT)
        yield Action(command="trace.object")
        yield from self._node_actions()

    def _of_registers(self, stage: ExplainedStage) -> Menu:
        """Return the list of the registers and fields of a stage, each with its value and its meaning."""
        view = self._view
        reads = read_items(view.rail.stages, view.current_number)
        writes = [register_pieces(register, "") for register in registers_set(stage)]
        items = {item[0][0]: item for item in (*reads, *writes)}
        names = watchable_names(stage)
        keys = dict(zip((*names[-1:], *names[:1]), (Shortcut.LEFT, Shortcut.RIGHT), strict=False))
        actions = []
        for name in names:
            item = items.get(name, [(name, "")])
            note: Line = [(plain(item[2:]).strip(), "dim")]
            key = None if view.is_stepping else keys.get(name)
            actions.append(Action(plain(item[:2]), partial(self._follow_register, name), key, note))
        return Menu(tr("Follow a register or field"), actions, is_list=True)

    def _node_actions(self) -> Iterator[Action]:
        if node := self._screen.current_node():
            yield Action(tr("Show the OpenFlow tables on the nodes"), command="trace.openflow")
            yield Action(tr("Show the logs of {node}", node=node), command="trace.logs")

    def _end_actions(self, end: Endpoint, backend: str) -> Iterator[Action]:
        if backend:
            yield from object_actions(self._screen, object_at("Pod", backend))
            yield object_row(self._screen, object_of_endpoint(end))
            return
        if end.kind == "address":
            whois = partial(self._screen.run_line, shlex.join(["whois", *end.ips[:1]]))
            yield Action(tr("Show the owner of {address}", address=", ".join(end.ips[:1])), whois)
            return
        yield from object_actions(self._screen, object_of_endpoint(end), end.key)
        if end.node and end.kind != "node":
            yield logs_action(self._screen, tr("Follow the logs of {node}", node=end.node), end.node, end.lsp)
            yield object_row(self._screen, object_at("Node", end.node))

    def _datapath_actions(self, name: str, stage: str) -> Iterator[Action]:
        screen = self._screen
        flows = partial(screen.navigator.jump, "flows", f"{name} {stage}")
        yield Action(tr("Show its tables in Flows"), flows, Shortcut.LOGICAL_FLOWS)
        lookup = partial(datapath_object, name=name)
        yield Action(tr("Open its Subnet or Vpc"), partial(open_object_menu, screen, lookup))
        yield Action(
            tr("Show its object as YAML"), partial(screen.inspector.open_object, lookup), Shortcut.OBJECT
        )
