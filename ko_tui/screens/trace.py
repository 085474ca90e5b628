"""The trace of a packet through the logical flows: its verdict, its rail, and where to go from there."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace
from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.tracing.service import with_endpoint
from ko_tui.backend.tracing.trace import QUICK_MS
from ko_tui.clock import to_record
from ko_tui.commands import Command, logs_command, object_command
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.rail import make_rail
from ko_tui.render import export
from ko_tui.render.lines import Line, plain
from ko_tui.render.rail import rail_lines
from ko_tui.render.trace import BEFORE, commands_of, renewed_words, stage_lines, two_traces_lines
from ko_tui.render.trace_head import head_lines
from ko_tui.screens.counting import CountingScreen
from ko_tui.screens.links import behind_flow, datapath_object
from ko_tui.screens.registry import keys_of, make_screen
from ko_tui.text import visible
from ko_tui.texts import Phrase, tr
from ko_tui.widgets.rail_view import RailView
from ko_tui.widgets.side_pane import Words
from ko_tui.widgets.trace_view import TraceView

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.tracing.model import DatapathTrace, ServiceEndpoint, TraceResult, WayBack
    from ko_tui.ovn.explain.model import ObjectRef
    from ko_tui.screens.links import Found

TALL = 30  # rows of a terminal that has room for more than the verdict and its cause
HEAD_ROWS = (3, 8)  # that advice and remarks may fill up, on a short and on a tall terminal
COPIED_CELLS = 100


class TraceScreen(CountingScreen):
    """One result. ``kind`` names it in the title line: "", or "reply"."""

    file_forms = (".txt", ".md", ".json", ".html")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("trace.why-not", "w", "Show why other flows did not match", "why not"),
        Command("trace.fix", "full_stop", "Show which objects to change so that it connects", "fix", colon=("fix",)),
        Command("trace.edit", "E", "Edit the packet and trace again", "edit"),
        object_command("trace"),
        Command(
            "trace.follow", "f", "Count the real packets at each point of the path", "follow", colon=("follow",)
        ),
        Command("trace.probe", "X", "Send a few packets and count them at each point", colon=("probe",)),
        Command("trace.logical", "P", "Open its logical flow", "flow"),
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
        Command("trace.zoom", "Z", "Hide or show the selected stage", action="zoom"),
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
        self.before: TraceResult | None = None  # as it was before it was traced again
        self._wanted_endpoint: ServiceEndpoint | None = None  # while its trace runs

    def body(self) -> Iterable[Widget]:
        yield Static(id="verdict", markup=False)
        yield TraceView(make_rail(self.result.whole), unfolded=self.ko.settings.show_quiet_stages)

    @property
    def trace_view(self) -> TraceView:
        return self.query_one(TraceView)

    @property
    def stages(self) -> RailView:
        return self.trace_view.rail_view

    def hints(self) -> Sequence[tuple[str, str]]:
        keys = {name: shown[0] for name, shown in keys_of(self).items()}
        registers = f"{keys.get('stages.setter', '')} {keys.get('stages.reader', '')}"
        return (
            ("enter", Phrase("all")),
            (keys.get("stages.unfold", ""), Phrase("unfold")),
            (registers, Phrase("register")),
        )

    def crumbs(self) -> Sequence[str]:
        return (self.result.plan.request.line(), tr(self.kind))

    def on_mount(self) -> None:
        super().on_mount()
        self.trace_view.show(self.stages.rail)
        self._head()
        self.guide("result", self.result.plan.request.destination)
        self.count_regularly()

    def load(self, *, fresh: bool = False) -> None:
        if fresh:
            self.action_again()
            return
        self.had("", self.taken_at or None)
        self._find_objects()
        if str(self.result.explained.verdict) == "dropped":
            self._ask_why()
        elif not self.kind:
            self._look_back()

    def _look_back(self) -> None:
        """Trace the reply too, once the trace is on the screen and where that is quick."""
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
            self.show_details()

        self.ask("objects", question, arrived)

    def on_resize(self) -> None:
        if self.is_mounted:
            self._head()

    def _head(self) -> None:
        width, height = self.app.size
        keys = {name: shown[0] for name, shown in keys_of(self).items()}
        lines = head_lines(self.result, width, HEAD_ROWS[height >= TALL], keys)
        self.query_one("#verdict", Static).update(Words(lines))

    def _show(self, result: TraceResult) -> None:
        """Show another trace of the same request."""
        for topic in ("way-back", "why-dropped", "objects", "datapath"):  # of the packet as it went before
            self.cancel_question(topic)
        self.result = result
        self.counted = self.stages.counts = None
        self.trace_view.show(make_rail(result.whole))
        self._head()
        self.load()

    def show_details(self) -> None:
        self.trace_view.show_stage()

    def open_line(self) -> None:
        """Show all that is known of the selected stage."""
        if (stage := self.stages.current) is not None:
            rail = self.stages.rail
            trace = replace(rail.trace, stages=list(rail.stages), outcomes=rail.ending.outcomes)
            self.show_text(stage.stage.name, lines=stage_lines(trace, self.stages.current_number))

    def action_zoom(self) -> None:
        self.trace_view.toggle_details()

    def on_rail_view_refused(self, event: RailView.Refused) -> None:
        self.tell(event.reason)

    def on_rail_view_endpoint_wanted(self, event: RailView.EndpointWanted) -> None:
        result, choices = self.result, self.result.choices
        if not choices:
            self.tell(Phrase("This trace has no other endpoints to choose from."))
            return
        current = self._wanted_endpoint if "trace" in self.questions else result.shown_endpoint(choices)
        position = choices.index(current) + event.step if current in choices else 0
        self._wanted_endpoint = wanted = choices[position % len(choices)]

        def question(session: Session, cancel: Cancel) -> TraceResult:
            return with_endpoint(session, result, wanted.address, cancel=cancel)

        self.ask("trace", question, self._show, label="tracing")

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
            self.before = self.result
            self.taken_at = 0.0
            self._show(result)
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
        if self.stages.current is None or self.stages.current.assumed:
            self.tell(Phrase("Select a stage that the packet is known to reach."))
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
        request = self.result.plan.request
        await self.visit("trace", f"edit {request.line()} engine={request.engine}")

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
        if decided is not None and self._is_decisive():
            return decided
        named, uuid = stage.objects[0] if stage.objects else None, stage.stage.uuid
        return lambda session: (
            (behind_flow(session, uuid) if uuid else None)
            or named
            or datapath_object(session, stage.datapath)
        )

    def _is_decisive(self) -> bool:
        """Return whether the selected stage decides on the packet, or ends it."""
        rail = self.stages.rail
        return self.stages.current_number in (rail.deciding_stage(), rail.path[-1])

    def node_here(self) -> str:
        """Return the node of the selected stage; if that is not known, the receiver's or the sender's."""
        plan, stage = self.result.plan, self.stages.current
        if stage is not None and stage.cluster:
            return ""
        if stage is not None and stage.node:
            return stage.node
        receives = stage is not None and stage.pipeline == "egress"
        return (plan.destination.node if receives else "") or plan.source.node

    def port_here(self) -> str:
        plan = self.result.plan
        return (plan.source if plan.source.node == self.node_here() else plan.destination).lsp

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
        self.stages.counts = self.counted.stages if self.counted is not None else None
        self.stages.refresh()

    def action_no_counts(self) -> None:
        self.counted = None
        self.show_counts()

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

    def copy_text(self) -> str:
        """Return the verdict and the folded rail."""
        rows = rail_lines(self.stages.rail, COPIED_CELLS, Weight.MINOR)
        return "\n".join([*export.head_lines(self.result), *(plain(row).rstrip() for row in rows)]) + "\n"

    def file_text(self, path: Path) -> str:
        info = self.session.info if self.session is not None else None
        return export.export(
            self.result, export.FORMS.get(path.suffix, "text"), info, to_record(self.taken_at)
        )

    def save_text(self) -> str:
        return export.as_text(self.result)

    def exact_commands(self) -> list[str]:
        notes = [f"# {visible(note)}" for note in self.result.whole.notes]
        notes += [f"# > {visible(step)}" for step in self.result.whole.next_steps]
        return [*commands_of(self.result), *notes]

    def raw_text(self) -> tuple[str, str]:
        return "\n".join(part.explained.trace.text for part in self.result.parts), "trace"
