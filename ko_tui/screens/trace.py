"""Traces of a packet: its steps with their explanation, counters, and why it was dropped."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace
from textual.containers import Container
from textual.widget import Widget
from textual.widgets import Static

from ko_tui.clock import to_record
from ko_tui.commands import Command, logs_command, object_command
from ko_tui.render.lines import Line, Piece, plain
from ko_tui.render.openflow import datapath_lines, pass_lines, step_lines, summary_lines
from ko_tui.render.path import picture
from ko_tui.render.trace import (
    BEFORE,
    commands_of,
    renewed_words,
    stage_lines,
    two_traces_lines,
    verdict_lines,
)
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.links import behind_flow, datapath_object
from ko_tui.screens.registry import keys_of, make_screen
from ko_tui.text import visible
from ko_tui.texts import Phrase, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.side_pane import SidePane, Words
from ko_tui.widgets.stage_list import StageList, StepList

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.tracing.model import DatapathTrace, TraceResult, WayBack
    from ko_tui.backend.tracing.ofproto import LiveCounts
    from ko_tui.ovn.explain.model import ObjectRef
    from ko_tui.screens.links import Found


class StepsScreen(BaseScreen):
    """Subclasses give the list of steps and :meth:`explanation`, and count packets."""

    mode = "trace"
    enter = "explain"

    def __init__(self, result: TraceResult) -> None:
        super().__init__()
        self.result = result
        self.counted: LiveCounts | None = None

    def panes(self, steps: LineView) -> Iterable[Widget]:
        """Yield the verdict, and below it the steps with their explanation."""
        yield Static(id="verdict", markup=False)
        with Container(classes="panes"):
            yield steps
            yield SidePane(id="explanation")

    def list_view(self) -> LineView:
        return self.query_one("#stages", LineView)

    # -- explaining -----------------------------------------------------------------------------------------

    def explanation(self) -> list[Line]:
        """Return the explanation of the step under the cursor."""
        return []

    def explain(self, *, stay: bool = False) -> None:
        """Show the explanation, from its beginning unless to ``stay``."""
        self.pane.show(self.explanation(), stay=stay)
        self.show_place()

    show_details = explain

    def open_line(self) -> None:
        self.pane.display = True
        self.set_focus(self.pane)
        self.list_view().display = False

    def show_both_panes(self) -> None:
        self.pane.display = self.list_view().display = True
        self.list_view().focus()

    def action_other_pane(self) -> None:
        if self.focused is self.pane:
            self.show_both_panes()
        else:
            self.pane.display = True
            self.pane.focus()

    async def action_back(self) -> None:
        if not (self.pane.display and self.list_view().display) or self.focused is self.pane:
            self.show_both_panes()
        else:
            await super().action_back()

    def copy_text(self) -> str:
        if self.focused is self.pane:
            return "".join(f"{plain(line)}\n" for line in self.explanation())
        return self.summary()

    def summary(self) -> str:
        """Return what ``y`` copies while the steps have the focus."""
        return self.save_text()

    # -- counting -------------------------------------------------------------------------------------------

    def action_counts(self) -> None:
        """Count the packets at each step, or those since the last count."""

    def count_regularly(self) -> None:
        """Count again as often as the setting says, once packets were counted."""

        def count() -> None:
            if self.is_current and self.counted is not None and not self.questions:
                self.action_counts()

        if seconds := self.ko.settings.openflow_seconds:
            self.set_interval(max(5, seconds), count)

    def count(self, datapath: DatapathTrace) -> None:
        """Count the packets at each step of a trace through the nodes, or those since the last count."""
        before = self.counted

        def question(session: Session, cancel: Cancel) -> LiveCounts:
            from ko_tui.backend.tracing.ofproto import live_counts

            return live_counts(session, datapath, before, cancel=cancel)

        def arrived(counted: LiveCounts) -> None:
            self.counted = counted
            self.show_counts()
            nodes, seconds = ", ".join(counted.nodes), counted.seconds
            if seconds is None:
                words = Phrase("Counted on {nodes}. Press # again for the delta.", nodes=nodes)
            elif counted.grown:
                words = Phrase("Delta over {seconds:.0f} s on {nodes}: see +.", seconds=seconds, nodes=nodes)
            else:
                words = Phrase(
                    "No packets in {seconds:.0f} s (counters update about once a second).", seconds=seconds
                )
            self.tell(words, "good" if counted.grown else "")

        self.ask("counts", question, arrived, label="counting packets")

    def show_counts(self) -> None:
        """Show what was counted last; None removes it."""


# -- The trace through logical flows --


TALL = 30  # rows from which the picture has boxes


class TraceScreen(StepsScreen):
    """One result. ``kind`` names it in the title line: "", or "reply"."""

    file_forms = (".txt", ".md", ".json", ".html")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("trace.why-not", "w", "Show why other flows did not match", "why not"),
        Command("trace.fix", "full_stop", "Show which objects to change so that it connects", "fix", colon=("fix",)),
        Command(
            "trace.follow", "f", "Count the real packets at each point of the path", "follow", colon=("follow",)
        ),
        Command("trace.probe", "X", "Send a few packets and count them at each point", colon=("probe",)),
        object_command("trace"),
        Command("trace.logical", "P", "Open its logical flow", "flow"),
        Command("trace.edit", "E", "Edit the packet and trace again", "edit"),
        Command(
            "trace.openflow", "O", "Trace the packet through the nodes' OpenFlow", "OpenFlow", colon=("ofproto",)
        ),
        Command(
            "trace.compare", "equals_sign", "Compare with another packet", "compare",
            colon=("compare",), usage="SOURCE | PACKET", complete="trace",
        ),
        Command("trace.reply", "b", "Trace the reply", "reply"),
        Command("trace.since", "J", "Show since when it works or not, and by which change", "since", colon=("when",)),
        Command("trace.again", "a", "Repeat the trace", action="again"),
        Command("trace.counts", "number_sign", "Show packet counters (again: delta)", "counts"),
        Command("trace.no-counts", "", "Hide counters", colon=("no-counts",)),
        logs_command("trace"),
        Command("trace.zoom", "z", "Toggle full-screen pane", "zoom"),
        Command("trace.pane", "tab", "Switch between list and explanation", action="other_pane"),
        Command("trace.picture", "p", "Toggle the picture of the path", action="toggle_picture"),
        Command("trace.filter", "slash", "Find in the stages; n next, N previous", "/find", action="filter"),
        Command("trace.name", "", "Give this trace a name", action="name", colon=("name",), usage="NAME"),
        Command(
            "trace.export", "", "Save to FILE: .txt, .md, .json or .html", action="save", colon=("export",),
            usage="FILE.html", complete="file",
        ),
    )  # fmt: skip

    def __init__(self, result: TraceResult, kind: str = "") -> None:
        super().__init__(result)
        self.kind = kind
        self.with_picture = True
        self.before: TraceResult | None = None  # as it was before it was traced again

    def body(self) -> Iterable[Widget]:
        yield from self.panes(StageList(id="stages", open_quiet=self.ko.settings.show_quiet_stages))

    @property
    def stages(self) -> StageList:
        return self.query_one(StageList)

    def crumbs(self) -> Sequence[str]:
        return (self.result.plan.request.line(), tr(self.kind))

    def on_mount(self) -> None:
        super().on_mount()
        self.stages.show(self.result.whole)
        self._head()
        self.explain()
        self.guide("result", self.result.plan.request.destination)
        self.count_regularly()

    def load(self, *, fresh: bool = False) -> None:
        if fresh:
            self.action_again()
            return
        count = len(self.result.whole.stages)
        self.had(Phrase("{count} stages", count=count), self.taken_at or None)
        self._find_objects()
        if str(self.result.explained.verdict) == "dropped":
            self._ask_why()
        elif not self.kind:
            self._look_back()

    def _look_back(self) -> None:
        """Trace the reply too, once the trace is on the screen and where that is quick."""
        from ko_tui.backend.tracing.trace import QUICK_MS

        result = self.result
        if result.duration_ms > QUICK_MS:
            return

        def arrived(found: WayBack | None) -> None:
            self.result = replace(self.result, way_back=found)
            if found is not None and found.why:
                self.note_trace(result.plan.request, "reply lost")
            self._head()

        self.ask("way-back", lambda session, cancel: session.way_back(result, cancel=cancel), arrived)

    def _ask_why(self) -> None:
        """Name the drop that the verdict rests on, where the southbound contents are at hand."""
        result = self.result

        def question(session: Session, cancel: Cancel) -> str:
            from ko_tui.backend.tracing.local import MAX_AGE, at_hand, replayed
            from ko_tui.ovn.explain.verdict import main_outcome
            from ko_tui.ovn.simulate.drop_reason import lost

            outcome = main_outcome(result.explained.trace)
            if outcome is None or outcome.stage is None or not at_hand(session):
                return ""
            with replayed(session, result, cancel=cancel, max_age=MAX_AGE) as replay:
                ends = lost(replay.simulation)
                end = next((end for end in ends if end.end.visited.name == outcome.stage.name), None)
                return replay.explain(end).sentence if end else ""

        def arrived(sentence: str) -> None:
            self.result.explained.why = sentence or self.result.explained.why
            self._head()

        self.ask("why-dropped", question, arrived)

    def _find_objects(self) -> None:
        """Find the objects behind the flows, once the trace is on the screen."""
        result = self.result

        def question(session: Session, _cancel: Cancel) -> list[dict[str, ObjectRef]]:
            return [
                where.objects([stage.stage.uuid for stage in part.explained.stages if stage.stage.uuid])
                for where, part in session.places(result)
            ]

        def arrived(found: list[dict[str, ObjectRef]]) -> None:
            for part, objects in zip(result.parts, found, strict=True):
                for stage in part.explained.stages:
                    if not stage.objects and (thing := objects.get(stage.stage.uuid)) is not None:
                        stage.objects = [thing]
            self.explain(stay=True)

        self.ask("objects", question, arrived)

    def facts(self) -> list[Piece]:
        facts = super().facts()
        if only := {"changes": "only changes", "drops": "verdicts only"}.get(self.stages.show_only):
            facts.append((only, "warn"))
        return facts

    # -- drawing ----------------------------------------------------------------------------------------------

    def on_resize(self) -> None:
        if self.is_mounted:
            self._head()

    def _head(self) -> None:
        size = self.app.size
        keys = {name: shown[0] for name, shown in keys_of(self).items()}
        boxes = size.height >= TALL
        lines = verdict_lines(self.result, size.width, way=self.with_picture, boxes=boxes, keys=keys)
        self.query_one("#verdict", Static).update(Words(lines))

    def explanation(self) -> list[Line]:
        number = self.stages.current_number
        if number < 0:
            return [[(tr("The trace has no stages."), "dim")]]
        return stage_lines(self.result.whole, number)

    # -- panes ------------------------------------------------------------------------------------------------

    def action_zoom(self) -> None:
        if not (self.pane.display and self.stages.display):
            self.pane.display = self.stages.display = True
        else:
            (self.stages if self.focused is self.pane else self.pane).display = False

    def action_toggle_picture(self) -> None:
        self.with_picture = not self.with_picture
        self._head()

    # -- doing ------------------------------------------------------------------------------------------------

    def _began_elsewhere(self) -> bool:
        """Return whether the packet was sent in another cluster than this screen's, and say so."""
        if cluster := self.result.cluster:
            self.tell(
                Phrase(
                    "This trace began in cluster {cluster}. Open that cluster with :ctx.", cluster=cluster
                ),
                "warn",
            )
        return bool(cluster)

    def _stage_elsewhere(self) -> bool:
        """Return whether the current stage is in another cluster than this screen, and say so."""
        cluster = self.stages.current.cluster if self.stages.current is not None else ""
        if cluster:
            self.tell(
                Phrase("This stage is in cluster {cluster}. Open that cluster with :ctx.", cluster=cluster),
                "warn",
            )
        return bool(cluster)

    def action_reply(self) -> None:
        if self._began_elsewhere():
            return
        result = self.result
        if result.way_back is not None:
            self._show_reply(result.way_back.result)
            return

        self.ask("trace", lambda session, cancel: session.trace_reply(result, cancel=cancel), self._show_reply,
                 label="tracing the reply", opens=True)  # fmt: skip

    def action_again(self) -> None:
        if self._began_elsewhere():
            return
        request = self.result.plan.request

        def question(session: Session, cancel: Cancel) -> TraceResult:
            session.answers.renew()
            return session.trace(session.plan(request), cancel=cancel)

        def renewed(result: TraceResult) -> None:
            for topic in ("way-back", "datapath"):  # of the packet as it went before
                self.cancel_question(topic)
            self.before, self.result = self.result, result
            self.taken_at = 0.0
            self.counted = self.stages.counts = None
            self.stages.show(result.whole)
            self._head()
            self.explain()
            self.load()
            self.tell(*renewed_words(self.before, result))

        self.ask("trace", question, renewed, label="tracing")

    def _show_reply(self, result: TraceResult) -> None:
        self.app.push_screen(TraceScreen(result, "reply"))

    def action_since(self) -> None:
        """Open since when this connection works or not."""
        self.app.push_screen(make_screen("history", self.result.plan.request))

    def action_fix(self) -> None:
        """Open the repairs of this connection, each tried on a copy of the databases."""
        from ko_tui.screens.what_if import fix

        self.ask(
            "fix",
            partial(fix, self.result.plan.request),
            lambda lines: self.show_text("Repairs", lines=lines),
            label="computing flows",
            opens=True,
        )

    def action_why_not(self) -> None:
        """Show which flows of a stage came near."""
        if self.stages.current is None:
            return
        result, number, found = self.result, self.stages.current_number, self.object_here()
        stage = result.whole.stages[number].stage.name

        def question(session: Session, cancel: Cancel) -> list[Line]:
            from ko_tui.backend.tracing.local import replayed
            from ko_tui.render.flow import stage_why_not_lines

            where, part = session.places(result)[number >= len(result.explained.stages)]
            with replayed(where, part, cancel=cancel) as replay:
                return stage_why_not_lines(replay, stage)

        def arrived(lines: list[Line]) -> None:
            title = Phrase("why not: {stage}", stage=stage)
            self.app.push_screen(make_screen("why not", self.mode, title, lines, found))

        self.ask("why-not", question, arrived, label="comparing with every flow of the stage", opens=True)

    async def action_edit(self) -> None:
        if self._began_elsewhere():
            return
        await self.app.push_screen(make_screen("trace", self.result.plan.request))

    async def action_logical(self) -> None:
        stage = self.stages.current
        if stage is None or not stage.stage.uuid:
            self.tell("No flow matched here.", "warn")
        elif not self._stage_elsewhere():
            await self.visit("pipeline", f"{stage.datapath} {stage.stage.name} /{stage.stage.uuid}")

    def action_object(self) -> None:
        if not self._stage_elsewhere():
            super().action_object()

    def object_here(self) -> Found:
        stage = self.stages.current
        if stage is None:
            return None
        decided = self.result.explained.cause_object
        if decided is not None and self.stages.facts[self.stages.current_number].ends:
            return decided
        named, uuid = stage.objects[0] if stage.objects else None, stage.stage.uuid
        return lambda session: (
            (behind_flow(session, uuid) if uuid else None)
            or named
            or datapath_object(session, stage.datapath)
        )

    def node_here(self) -> str:
        """Return the receiver's node for what OVN does there, else the sender's."""
        plan, stage = self.result.plan, self.stages.current
        if stage is not None and stage.cluster:
            return ""
        receives = stage is not None and stage.pipeline == "egress"
        return (plan.destination.node if receives else "") or plan.source.node

    def port_here(self) -> str:
        plan = self.result.plan
        return (plan.source if plan.source.node == self.node_here() else plan.destination).lsp

    # -- on the nodes ----------------------------------------------------------------------------------------

    def _with_datapath(self, then: Callable[[TraceResult], object]) -> None:
        """Trace the packet through the nodes' OpenFlow, if it was not yet."""
        result = self.result
        if self._began_elsewhere():
            return
        if result.datapath is not None:
            then(result)
            return

        def arrived(datapath: DatapathTrace) -> None:
            self.result = traced = replace(self.result, datapath=datapath)
            self._head()
            then(traced)

        self.ask("datapath", lambda session, cancel: session.datapath(result, cancel=cancel), arrived,
                 label="tracing on the nodes", opens=True)  # fmt: skip

    def action_openflow(self) -> None:
        stage = self.stages.current_number

        self._with_datapath(lambda result: self.app.push_screen(make_screen("datapath", result, stage)))

    def action_follow(self) -> None:
        self._follow(probe=False)

    def action_probe(self) -> None:
        """Ask before packets are sent."""
        from ko_tui.backend.follow.packets import NothingToFollow, need_sender

        if self._began_elsewhere():
            return
        if not self.may_write(
            Phrase("A probe sends packets, and ko-tui is read-only."),
            Phrase("Start ko-tui with --allow-write, or press f to count the packets of the pod itself."),
        ):
            return
        try:
            need_sender(self.result)
        except NothingToFollow as error:
            self.show_failure(error)
            return
        source = self.result.plan.source.key
        effect: Line = [(tr("Sends a few packets as {source}.", source=source), "warn")]
        self.confirm([effect], source, lambda: self._follow(probe=True))

    def _follow(self, *, probe: bool) -> None:
        if self._began_elsewhere():
            return
        from ko_tui.backend.follow.packets import NothingToFollow, need_packets

        assert self.session is not None
        try:
            need_packets(self.session)
        except NothingToFollow as error:
            self.show_failure(error)
        else:
            self.app.push_screen(make_screen("follow", self.result, probe=probe))

    def action_counts(self) -> None:
        def counted(result: TraceResult) -> None:
            assert result.datapath is not None
            self.count(result.datapath)

        self._with_datapath(counted)

    def show_counts(self) -> None:
        self.stages.show_counts(self.counted.stages if self.counted is not None else None)

    def action_no_counts(self) -> None:
        self.counted = None
        self.show_counts()

    # -- another packet ---------------------------------------------------------------------------------------

    def action_compare(self) -> None:
        """Prompt for the other sender, or another packet."""
        self.action_command_line("compare ")

    def take_compare(self, words: str) -> None:
        """Trace the packet of this line as this one was traced, and show where the two part."""
        result = self.result
        if words == BEFORE:
            if self.before is None:
                self.tell("No earlier trace to compare with. Press a to repeat the trace.", "warn")
            else:
                self._show_comparison(self.before, result)
            return

        def question(session: Session, cancel: Cancel) -> TraceResult:
            from ko_tui.backend.tracing.request import parse_other

            return session.trace(session.plan(parse_other(words, result.plan.request)), cancel=cancel)

        self.ask("trace", question, lambda other: self._show_comparison(result, other),
                 label="tracing the other packet", opens=True)  # fmt: skip

    def _show_comparison(self, a: TraceResult, b: TraceResult) -> None:
        self.show_text("two packets", lines=two_traces_lines(a, b))

    def action_name(self) -> None:
        self.tell("Usage: :name NAME", "warn")

    def take_name(self, words: str) -> None:
        request = self.result.plan.request
        self.note_trace(request, str(self.result.whole.verdict), name=words)
        self.tell(Phrase("Saved as {words!r}; the trace form lists it first.", words=words), "good")

    def summary(self) -> str:
        from ko_tui.render.export import head_lines

        whole = self.result.whole
        way = [plain(line) for line in picture(whole.hops, 100, nodes=whole.nodes)]
        return "\n".join([*head_lines(self.result), *way]) + "\n"

    def file_text(self, path: Path) -> str:
        from ko_tui.render.export import FORMS, export

        info = self.session.info if self.session is not None else None
        return export(self.result, FORMS.get(path.suffix, "text"), info, to_record(self.taken_at))

    def save_text(self) -> str:
        from ko_tui.render.export import as_text

        return as_text(self.result)

    def exact_commands(self) -> list[str]:
        notes = [f"# {visible(note)}" for note in self.result.whole.notes]
        notes += [f"# > {visible(step)}" for step in self.result.whole.next_steps]
        return [*commands_of(self.result), *notes]

    def raw_text(self) -> tuple[str, str]:
        return "\n".join(part.explained.trace.text for part in self.result.parts), "trace"


NO_LOOKUP = Phrase("Select a table first.")


class DatapathScreen(StepsScreen):
    """The datapath trace of a result. ``stage`` is the stage of the logical trace to begin at."""

    commands: ClassVar[tuple[Command, ...]] = (
        Command("datapath.counts", "number_sign", "Show packet counters (again: delta)", "counts"),
        Command("datapath.logical", "P", "Open its logical flow", "flow"),
        object_command("datapath"),
        Command("datapath.flow", "F", "This flow among the node's flows, in OpenFlow", "on the node"),
        Command("datapath.again", "a", "Refresh from the nodes", action="again"),
        Command("datapath.pane", "tab", "Switch between list and explanation", action="other_pane"),
        Command(
            "datapath.filter", "slash", "Find in the tables; n next, N previous", "/find", action="filter"
        ),
    )

    def __init__(self, result: TraceResult, stage: int = -1) -> None:
        super().__init__(result)
        self._stage = stage

    @property
    def trace(self) -> DatapathTrace:
        assert self.result.datapath is not None
        return self.result.datapath

    def body(self) -> Iterable[Widget]:
        yield from self.panes(StepList(id="stages", open_quiet=self.ko.settings.show_quiet_stages))

    @property
    def steps(self) -> StepList:
        return self.query_one(StepList)

    def crumbs(self) -> Sequence[str]:
        return (self.result.plan.request.line(), "OpenFlow")

    def on_mount(self) -> None:
        super().on_mount()
        self._show(self._stage)
        self.count_regularly()

    def load(self, *, fresh: bool = False) -> None:
        if fresh:
            self.action_again()

    def _show(self, stage: int = -1) -> None:
        trace = self.trace
        self.query_one("#verdict", Static).update(Words(summary_lines(trace)))
        self.steps.show(trace, stage)
        lookups = sum(len(part.steps) for part in trace.passes)
        nodes = len({part.node for part in trace.passes})
        self.had(
            Phrase("{lookups} tables on {nodes} nodes", lookups=lookups, nodes=nodes)
            if nodes > 1
            else Phrase("{lookups} tables on {nodes} node", lookups=lookups, nodes=nodes)
        )
        self.explain()

    def explanation(self) -> list[Line]:
        here = self.steps.current
        if here is None:
            return [[(tr("No flow to explain."), "dim")]]
        part, step = here
        if step is None:
            return pass_lines(part)
        key = self.steps.rows[self.steps.cursor].key
        count = self.counted.steps.get(key) if self.counted is not None else None
        return step_lines(self.trace, part, step, count)

    # -- doing ------------------------------------------------------------------------------------------------

    def action_counts(self) -> None:
        self.count(self.trace)

    def show_counts(self) -> None:
        self.steps.show_counts(self.counted.steps if self.counted is not None else None)
        self.explain(stay=True)

    def action_again(self) -> None:
        result = self.result

        def renewed(trace: DatapathTrace) -> None:
            self.result = replace(result, datapath=trace)
            self.counted = self.steps.counts = None
            self._show()
            self.tell("Refreshed.", "good")

        self.ask("datapath", lambda session, cancel: session.datapath(result, cancel=cancel), renewed,
                 label="tracing on the nodes")  # fmt: skip

    def action_logical(self) -> None:
        here = self.steps.current
        step = here[1] if here is not None else None
        if step is None or not step.logical:
            self.tell("No logical flow for this one." if step is not None else NO_LOOKUP, "warn")
            return
        self.visit_logical(step.rule.match, step.stage, step.uuid)

    def object_here(self) -> Found:
        here = self.steps.current
        step = here[1] if here is not None else None
        if step is None or not step.uuid:
            return None
        # A verdict is carried out by another flow than the one that set it, which is the one with an object.
        decided = {
            outcome.stage.uuid: outcome.decided.uuid
            for outcome in self.result.explained.outcomes
            if outcome.stage is not None and outcome.decided is not None
        }
        return lambda session: behind_flow(session, decided.get(step.uuid) or step.uuid)

    def action_flow(self) -> None:
        here = self.steps.current
        step = here[1] if here is not None else None
        if here is None or step is None:
            self.tell(NO_LOOKUP, "warn")
            return
        part = here[0]
        words = f"{part.node} table={step.rule.table}"
        if step.uuid:
            words += f" cookie=0x{step.uuid}"
        self.begin_visit("openflow", words)

    # -- taking it away ---------------------------------------------------------------------------------------

    def save_text(self) -> str:
        return "\n".join(plain(line).rstrip() for line in datapath_lines(self.trace)) + "\n"

    def exact_commands(self) -> list[str]:
        runs = self.counted.runs if self.counted is not None else ()
        return [run.kubectl() for run in (*self.trace.commands, *runs)]

    def raw_text(self) -> tuple[str, str]:
        return self.trace.text, "openflow"
