"""A traced packet in the OpenFlow tables of its nodes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace
from textual.containers import Container
from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.paths.trace.ofproto import trace_datapath
from ko_tui.i18n import N_, tr
from ko_tui.render.lines import Line, plain
from ko_tui.render.openflow import datapath_lines, pass_lines, step_lines, summary_lines
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.jumps import open_logical_flow
from ko_tui.screens.frame.links import flow_object
from ko_tui.screens.trace.counters import PacketCounters
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.content import FoldedText
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane
from ko_tui.widgets.step_list import StepList

if TYPE_CHECKING:
    from ko_tui.backend.paths.trace.model import TraceResult
    from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, TableLookup
    from ko_tui.screens.frame.links import ObjectLookup

NO_TABLE = N_("Select a table first.")


class DatapathScreen(BaseScreen):
    """The datapath trace of a result. ``stage`` is the index of the logical stage whose table is selected at first."""

    mode = "trace"
    enter_hint = N_("explain")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("datapath.counts", None, N_("Show packet counters (again: delta)"), colon=("counts",)),
        Command("datapath.logical", Shortcut.LOGICAL_FLOWS, N_("Open its logical flow"), N_("flow")),
        object_command("datapath"),
        Command(
            "datapath.flow",
            Shortcut.OPENFLOW,
            N_("Show this flow among the node's OpenFlow flows"),
            N_("on the node"),
        ),
        Command(
            "datapath.pane", Shortcut.PANE, N_("Switch between list and explanation"), action="other_pane"
        ),
        Command(
            "datapath.filter", Shortcut.FILTER, N_("Find in the tables; n next, N previous"), N_("/find")
        ),
    )

    def __init__(self, result: TraceResult, stage: int = -1) -> None:
        super().__init__()
        self.result = result
        self.counters = PacketCounters(self, self._show_counts)
        self._stage = stage

    @property
    def trace(self) -> DatapathTrace:
        assert self.result.datapath is not None
        return self.result.datapath

    def body(self) -> Iterable[Widget]:
        steps = StepList(id="stages")
        yield Static(id="verdict", markup=False)
        with Container(classes="panes"):
            yield Panel(steps, title=tr("OpenFlow tables"), id="steps-panel")
            yield Panel(SidePane(id="explanation"), title=tr("Selected table"), id="explanation-panel")

    @property
    def steps(self) -> StepList:
        return self.query_one(StepList)

    def crumbs(self) -> Sequence[str]:
        return (self.result.plan.request.line(), "OpenFlow")

    def set_up(self) -> None:
        self._show(self._stage)

    def load(self, *, fresh: bool = False) -> None:
        if fresh:
            self._trace_again()

    def _show(self, stage: int = -1) -> None:
        trace = self.trace
        self.query_one("#verdict", Static).update(FoldedText(summary_lines(trace)))
        self.steps.show(trace, stage)
        lookups = sum(len(part.lookups) for part in trace.passes)
        nodes = len({part.node for part in trace.passes})
        self.mark_loaded(
            tr("{lookups} tables on {nodes} nodes", lookups=lookups, nodes=nodes)
            if nodes > 1
            else tr("{lookups} tables on {nodes} node", lookups=lookups, nodes=nodes)
        )
        self.show_details()

    def _selected_step(self) -> TableLookup | None:
        """Return the selected table lookup; None on the heading of a node."""
        selected = self.steps.current
        return selected[1] if selected is not None else None

    def explanation(self) -> list[Line]:
        """Return the text of the pane."""
        selected = self.steps.current
        if selected is None:
            return [[(tr("No flow to explain."), "dim")]]
        part, step = selected
        if step is None:
            return pass_lines(part)
        key = self.steps.rows[self.steps.cursor].key
        count = self.counters.current.steps.get(key) if self.counters.current is not None else None
        return step_lines(self.trace, part, step, count)

    def list_view(self) -> StepList:
        return self.steps

    def show_details(self, *, stay: bool = False) -> None:
        """Explain the selected table. With ``stay``, the pane keeps its scroll position."""
        self.pane.show(self.explanation(), stay=stay)

    def activate_line(self) -> None:
        self.set_focus(self.pane)
        self.query_one("#steps-panel").display = False

    def action_other_pane(self) -> None:
        self.query_one("#steps-panel").display = True
        (self.steps if self.focused is self.pane else self.pane).focus()

    async def action_back(self) -> None:
        if self.focused is self.pane:
            self.action_other_pane()
        else:
            await super().action_back()

    def copy_text(self) -> str:
        if self.focused is self.pane:
            return "".join(f"{plain(line)}\n" for line in self.explanation())
        return self.save_text()

    def action_counts(self) -> None:
        self.counters.count(self.trace)

    def _show_counts(self) -> None:
        self.steps.show_counts(self.counters.current.steps if self.counters.current is not None else None)
        self.show_details(stay=True)

    def _trace_again(self) -> None:
        result = self.result

        def show(trace: DatapathTrace) -> None:
            self.result = replace(result, datapath=trace)
            self.counters.current = self.steps.counts = None
            self._show()
            self.notices.show(tr("Refreshed."), "good")

        self.run_task(
            "datapath",
            lambda session, cancel: trace_datapath(session, result, cancel=cancel),
            show,
            label=tr("tracing on the nodes"),
        )

    def action_logical(self) -> None:
        step = self._selected_step()
        if step is None:
            self.notices.warn(tr(NO_TABLE))
        elif not step.logical:
            self.notices.warn(tr("No logical flow for this one."))
        else:
            open_logical_flow(self, step.rule.match, step.stage, step.uuid)

    def current_object(self) -> ObjectLookup:
        step = self._selected_step()
        if step is None or not step.uuid:
            return None
        # One flow sets an ACL verdict and another carries it out. Only the first has an object.
        deciding_flows = {
            outcome.stage.uuid: outcome.decided.uuid
            for outcome in self.result.explained.outcomes
            if outcome.stage is not None and outcome.decided is not None
        }
        return lambda session: flow_object(session, deciding_flows.get(step.uuid) or step.uuid)

    def action_flow(self) -> None:
        selected = self.steps.current
        step = self._selected_step()
        if selected is None or step is None:
            self.notices.warn(tr(NO_TABLE))
            return
        args = f"{selected[0].node} table={step.rule.table}"
        if step.uuid:
            args += f" cookie=0x{step.uuid}"
        self.navigator.begin_visit("openflow", args)

    def save_text(self) -> str:
        return "\n".join(plain(line).rstrip() for line in datapath_lines(self.trace)) + "\n"

    def exact_commands(self) -> list[str]:
        runs = self.counters.current.runs if self.counters.current is not None else ()
        return [run.kubectl() for run in (*self.trace.commands, *runs)]

    def raw_text(self) -> tuple[str, str]:
        return self.trace.text, "openflow"
