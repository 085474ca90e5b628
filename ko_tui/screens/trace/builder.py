"""The trace builder: from, to, protocol and port, the packet they make, and one key to trace it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from textual.containers import Container, Grid, Vertical
from textual.widget import Widget
from textual.widgets import Input

from ko_tui.backend.cluster.lookup import AllowedPorts, allowed_ports, first_port
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import is_address
from ko_tui.render.lines import BLANK, Line
from ko_tui.render.trace.commands import trace_command
from ko_tui.render.trace.plan import engine_lines, plan_lines, problem_lines, waiting_lines
from ko_tui.render.trace.preview import preview_lines
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.command_prompt import open_command_prompt
from ko_tui.screens.demo_guide import show_guide
from ko_tui.screens.registry import keys_of
from ko_tui.screens.trace.fields import (
    BY_NAME,
    ENDS,
    FIELDS,
    FieldError,
    Matcher,
    field_problem,
    make_fields,
    request_of,
    unknown_end,
    values_of,
)
from ko_tui.screens.trace.preview import Preview, Previewer
from ko_tui.screens.trace.recent import recent_traces, remember_trace
from ko_tui.widgets.bars import KeyBar
from ko_tui.widgets.commands import Command
from ko_tui.widgets.form import ChoiceList, Field, FieldInput, fitting_words
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.cluster.inventory import Inventory
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.engine import EngineProposal
    from ko_tui.backend.trace.model import TraceResult
    from ko_tui.backend.trace.request import Engine, TraceRequest


START = tr("Type a name, or press Enter first to type an address. The verdict appears here.")


class FormScreen(BaseScreen):
    """Fields, with a list of what the focused one can mean. Subclasses fill it in :meth:`offer`."""

    topic = "inventory"

    def __init__(self) -> None:
        super().__init__()
        self.matcher = Matcher()
        self._was_shown = False

    def on_screen_resume(self) -> None:
        """Leave the keys of the tabs to the tabs until editing begins."""
        field = self.focused if self._was_shown else self.query(FieldInput).first()
        self._was_shown = True
        if isinstance(field, FieldInput):
            field.resting = True

    def field(self, name: str) -> Field:
        return self.query_one(f"#field-{name}", Field)

    @property
    def choices(self) -> ChoiceList:
        return self.query_one(ChoiceList)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> tuple[Inventory, Matcher]:
        inventory = session.inventory(refresh=fresh, cancel=cancel)
        return inventory, Matcher(inventory.endpoints)

    def show_result(self, answer: tuple[Inventory, Matcher]) -> None:
        inventory, self.matcher = answer
        self.ko.completion_names["endpoint"] = [e.key for e in inventory.endpoints]
        self.offer()

    def offer(self) -> None:
        """List the matches for the focused field."""

    def leave_field(self, field: Field, key: str) -> Widget | None:
        """Complete a field; return what gets the focus instead of the next one."""
        return None

    def on_descendant_focus(self) -> None:
        self.offer()

    def begins_editing(self, field: FieldInput) -> bool:
        """Take Enter in an empty field that nobody edits yet as the wish to type there; return whether it was."""
        begins = field.resting and not field.value
        field.resting = False
        return begins

    def on_field_input_stepped(self, event: FieldInput.Stepped) -> None:
        event.stop()
        if event.key != "tab" and self.choices.marked:
            self.choices.action_step(event.step)
            return
        inputs = [f.input for f in self.query(Field) if f.query_ancestor(Grid).display]
        at = inputs.index(event.field.input) + event.step
        following = inputs[at % len(inputs)] if event.key == "tab" or at < len(inputs) else self._list_below()
        (self.leave_field(event.field, event.key) or following or event.field).focus()

    def _list_below(self) -> Widget | None:
        view = self.list_view()
        return view if view is not None and view.line_count() else None


class BuilderScreen(FormScreen):
    """The form, and beside or below it the packet that its fields make."""

    mode = "trace"
    crumb = tr("new trace")
    activity = tr("listing pods")
    AUTO_FOCUS = ""  # while a trace runs no field has the keys
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "builder.run",
            "enter",
            N_("Trace the packet, or accept the selected match"),
            N_("trace"),
            action="run_trace",
        ),
        Command(
            "builder.more",
            "alt+a",
            N_("Show or hide all packet fields"),
            N_("all fields"),
            action="more",
            priority=True,
        ),
        Command("builder.field", "i", N_("Edit fields"), N_("fields"), action="fields"),
        Command("builder.swap", "f10", N_("Swap From and To"), N_("swap ends"), action="swap"),
        Command(
            "builder.engine",
            "alt+e",
            N_("Trace with the next engine: auto, ovn-trace, local, both"),
            N_("engine"),
            action="engine",
            colon=("engine",),
            usage="auto|ovn-trace|local|both",
            priority=True,
        ),
        Command("builder.clear", "f12", N_("Clear form"), action="clear", colon=("clear",)),
    )

    def __init__(self, edited: TraceRequest | None = None) -> None:
        """With ``edited`` the form lies over the trace of that request, and Esc returns there."""
        super().__init__()
        self.edited = edited
        self.crumb = self.crumb if edited is None else tr("edit trace")
        self.previewer = Previewer(self, self._show_preview, self._show_packet)
        self.proposal: EngineProposal | None = (
            None  # the engine that suits the cluster, once its size is known
        )
        self._left: FieldInput | None = None  # where the cursor was when the trace began
        self._incomplete = False  # a message says which field is missing
        self._served = ""  # what To held when protocol and port were filled in
        self._allowed: AllowedPorts = {}
        self._from_first = False  # the sender is the first endpoint, once they are known

    def save_text(self) -> str:
        """Return nothing: the list holds only what the focused field can mean."""
        return ""

    def body(self) -> Iterable[Widget]:
        grids = (
            Grid(*make_fields(main=True), id="main-fields"),
            Grid(*make_fields(main=False), id="more-fields"),
        )
        choices = ChoiceList(id="choices")
        choices.header_rows = 0  # its panel has the title
        with Container(classes="panes"):
            with Vertical(id="form"):
                yield Panel(*grids, title=tr("Packet"), id="fields-panel")
                yield Panel(choices, id="choices-panel")
            yield Panel(SidePane(id="packet"), title=tr("Preview"), id="preview-panel")

    def set_up(self) -> None:
        self.query_one("#more-fields").display = False
        self._show_packet(waiting_lines(START))
        self.set_focus(self.field("source").input)
        if self.edited is None:
            show_guide(self, "builder")
        else:
            self.fill(self.edited)
            self.set_focus(self.field("port" if self.field("port").value else "destination").input)
        self.offer()

    def hints(self) -> Sequence[tuple[str, str]]:
        focused = self.focused
        if isinstance(focused, ChoiceList):
            return (("enter", tr("trace it again") if self.choices.marked else tr("trace")),)
        if not isinstance(focused, FieldInput):
            return ()
        enter = tr("trace")
        if self.choices.marked:
            enter = tr("take the match")
        elif self._focused_field() == "source" and not (focused.resting and focused.value):
            enter = tr("edit") if focused.resting else tr("accept")
        return (("enter", enter), ("tab", tr("next field")), ("esc", tr("back")))

    # -- asking -----------------------------------------------------------------------------------------------

    def show_result(self, answer: tuple[Inventory, Matcher]) -> None:
        ends = answer[0].endpoints
        self.mark_loaded(tr("{count:,} items", count=len(ends)), answer[0].taken_at)
        if self._from_first and not self.field("source").value:
            self.field("source").value = next((e.key for e in ends if not e.traceable), "")
        self._from_first = False
        self.previewer.forget_ends()
        super().show_result(answer)
        self._offer_port(self._allowed)
        self._changed()

    def _offer_port(self, allowed: AllowedPorts) -> None:
        """Fill in the port of a destination that was named before its ports were known."""
        self._allowed, values = allowed, self.values()
        if self._focused_field() == "source" and values["protocol"] == "tcp" and not values["port"]:
            self._served = ""
            self._destination_named(self.field("destination"))

    def load(self, *, fresh: bool = False) -> None:
        super().load(fresh=fresh)
        threshold = self.ko.settings.local_trace_flows

        def engine(session: Session, _cancel: Cancel) -> EngineProposal:
            from ko_tui.backend.trace.engine import propose_engine

            return propose_engine(session, threshold)

        self.run_task("engine", engine, self._engine_proposed)
        self.run_task("ports", lambda session, _: allowed_ports(session), self._offer_port)

    def show_load_error(self, said: Sequence[str]) -> bool:
        self._show_packet([[(part, "")] for one in said for part in (one, "")])
        return True

    def _request(self) -> TraceRequest:
        return request_of(self.values(), namespace=self._namespace(), engine=self.auto_engine())

    def apply_args(self, words: str) -> None:
        """Fill in ``from KEY``, ``to KEY [PROTOCOL PORT]`` or ``edit PACKET``; trace one without ``edit`` at once.

        ``from`` alone stands for the first row of the pods, which are not there yet; ``only from KEY`` clears the rest.
        """
        if words.startswith("only "):
            self.action_clear()
            words = words.removeprefix("only ")
        direction, _, key = words.partition(" ")
        self.opened_by_command = self.opened_by_command and direction not in (
            "from",
            "to",
            "edit",
        )  # else it leads to the result
        if words == "from":
            self._from_first = True
            self.field("destination").input.focus()
            return
        if direction in ("from", "to") and key:
            name, other = ENDS if direction == "from" else reversed(ENDS)
            end, *served = key.split()
            self.field(name).value = end
            self._destination_named(self.field(name))
            for field, value in zip(("protocol", "port"), served, strict=False):
                self.field(field).value = value
            empty = next((n for n in ENDS if not self.field(n).value), "port" if served else other)
            self.field(empty).input.focus()
            self._changed()
            return
        from ko_tui.backend.trace.request import parse_line

        try:
            request = parse_line(key if direction == "edit" else words, namespace=self._namespace())
        except KoError as error:
            self.notices.show_error(error)
            return
        self.fill(request)
        if direction == "edit":
            self.field("port" if self.field("port").value else "destination").input.focus()
        else:
            self.action_run_trace()

    def fill(self, request: TraceRequest) -> None:
        """Put a request into the fields."""
        values = values_of(request, engine=self.auto_engine())
        for spec in FIELDS:
            self.field(spec.name).value = values[spec.name]
        self._served = request.destination
        if any(values[s.name] not in ("", s.default) for s in FIELDS if not s.main):
            self._show_more(True)
        self._changed()

    def values(self) -> dict[str, str]:
        return {spec.name: self.field(spec.name).value for spec in FIELDS}

    def _namespace(self) -> str:
        session = self.session
        return session.default_namespace if session is not None else "default"

    # -- while one types --------------------------------------------------------------------------------------

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        typed = event.input.value
        if isinstance(event.input, FieldInput) and typed[:1] == ":" and typed[1:2].isalpha():
            event.input.value = ""  # no address begins so: it is for the command line
            open_command_prompt(self, typed[1:])
            return
        if self._incomplete:
            self._incomplete = False
            self.notices.clear()
        if self._focused_field() == "port":
            self._served = self.field("destination").value
        self.offer()
        self._changed()

    def _changed(self) -> None:
        self.previewer.stop()
        self.set_class(all(self._is_known(name) for name in ENDS), "-complete")
        if "->" in self.field("source").value:
            self._show_packet(waiting_lines(N_("A complete trace command: press Enter to run it.")))
            return
        # The field that is being edited comes first.
        problem = field_problem(self._focused_field(), self.values()) or self._unknown_end()
        if problem is not None:
            self._show_packet(problem_lines(problem))
            return
        if not any(self.field(name).value for name in ENDS):
            self._show_packet(waiting_lines(START))
            return
        try:
            request = self._request()
        except KoError as error:
            self._show_packet(problem_lines(error))
            return
        if self.has_class("-complete"):
            self.previewer.start(request)
        else:
            self._show_packet(waiting_lines(request.line()))

    def _show_packet(self, lines: Sequence[Line]) -> None:
        self.pane.show(lines, stay=True)

    def show_details(self) -> None:
        self.query_one(KeyBar).lay_out()  # Enter means another thing

    async def action_back(self) -> None:
        """Return to where the form was opened; without such a place, stop editing."""
        if isinstance(self.focused, FieldInput) and not self.came_from and self.edited is None:
            self.focused.resting = True
        else:
            await super().action_back()

    # -- doing ------------------------------------------------------------------------------------------------

    def action_run_trace(self) -> None:
        for name in ENDS:
            self._complete_name(self.field(name))
        unknown = self._unknown_end()
        try:
            if unknown is not None and self._matches(unknown.field):
                raise unknown
            request = self._request()
        except FieldError as error:
            self._show_packet(problem_lines(error))
            self.field(error.field).input.focus()
            self.notices.show(tr("{problem} {advice}", problem=error.what, advice=error.next_step), "warn")
            self._incomplete = True
            return
        except KoError as error:
            self._show_packet(problem_lines(error))
            self.notices.show(error.what, "warn")
            return
        preview = self.previewer.current
        plan = preview.plan if preview is not None and preview.plan.request == request else None
        self.cancel_task("plan")
        self.notices.clear()  # what was missing is there now

        def arrived(result: TraceResult) -> None:
            from ko_tui.screens.trace.result import TraceScreen

            remember_trace(self, request, str(result.whole.verdict))
            self.mark_loaded(self.count_text, self.taken_at or None)
            (self.navigator.forward_to if self.edited is None else self.app.switch_screen)(
                TraceScreen(result)
            )

        def failed(error: KoError) -> None:
            if self.focused is None:
                self.set_focus(self._left)
            self._left = None
            self.notices.show_error(error)

        self.run_task("trace", lambda session, cancel: session.trace(plan or session.plan(request), cancel=cancel),
                 arrived, label=tr("tracing"), on_error=failed, opens_screen=True)  # fmt: skip
        # What is typed from now on is meant for the result, not for a field of what is being traced.
        if isinstance(self.focused, FieldInput):
            self._left = self.focused
            self.set_focus(None)

    def action_stop(self) -> None:
        tracing = "trace" in self.tasks
        super().action_stop()
        if tracing:  # what is in the fields is what one goes on with, not what was traced before
            self.set_focus(self._left or self.field("port").input)
            self._left = None

    def on_screen_resume(self) -> None:
        if self.matcher.endpoints and self.ko.session_holder.opened is not None:
            self.load()  # pods may have come since
        if "trace" not in self.tasks and self._left is not None:
            self._left = None
            self.set_focus(self.field("source").input)  # for another trace

    def _show_more(self, shown: bool) -> None:
        self.query_one("#more-fields").display = shown

    def action_more(self) -> None:
        shown = not self.query_one("#more-fields").display
        self._show_more(shown)
        self.field("family" if shown else "source").input.focus()

    def action_fields(self) -> None:
        self.field(next((n for n in ENDS if not self.field(n).value), "source")).input.focus()

    def action_swap(self) -> None:
        source = self.field("source").value
        destination = self.field("destination").value
        self.field("source").value = destination
        self.field("destination").value = source

    def action_clear(self) -> None:
        for spec in FIELDS:
            self.field(spec.name).value = spec.default
        self.action_fields()

    def list_view(self) -> ChoiceList:
        return self.choices

    def filter_text(self) -> str:
        return ""

    def copy_text(self) -> str:
        preview = self.previewer.current
        return preview.plan.request.line() if preview is not None else ""

    def exact_commands(self) -> list[str]:
        if self.previewer.current is None:
            return []
        plan = self.previewer.current.plan
        return [trace_command(plan), *(run.kubectl() for run in plan.commands), shlex.join(plan.ovn_trace)]

    # -- the engine -------------------------------------------------------------------------------------------

    def _engine_proposed(self, proposal: EngineProposal) -> None:
        """Show by which engine the packet will be traced; resolve it again when that is another."""
        before = self.auto_engine()
        self.proposal = proposal
        if before == "local" != proposal.engine and self.edited is not None:
            self.field("engine").value = before  # it was chosen for the edited trace
        elif before != proposal.engine:
            self._changed()
        elif self.previewer.current is not None:
            self._show_preview(self.previewer.current)

    def auto_engine(self) -> Engine:
        """Return the engine that "auto" stands for."""
        if self.proposal is not None:
            return self.proposal.engine
        return "local" if self.edited is not None and self.edited.engine == "local" else "ovn-trace"

    def _show_preview(self, preview: Preview) -> None:
        """Show what would become of the packet, then its fields and the engine that will trace it."""
        self.field("backend").choices = ("", *preview.backends)
        chosen = self.field("engine").value not in ("", "auto")
        key = keys_of(self).get("builder.engine", [":engine"])[-1]
        engine = engine_lines(preview.plan.request.engine, self.proposal, key, chosen=chosen)
        live = self.session is not None and self.session.live
        width = self.pane.size.width - 1
        lines = preview_lines(preview.result, width, flows_alone=live)
        self._show_packet([*lines, BLANK, *plan_lines(preview.plan, engine)])

    def action_engine(self) -> None:
        names = BY_NAME["engine"].choices
        value = self.field("engine").value
        self.take_engine(names[(names.index(value) + 1) % len(names)] if value in names else names[0])

    def take_engine(self, words: str) -> None:
        """Choose the engine of ``:engine NAME``."""
        names = BY_NAME["engine"].choices
        if words not in names:
            self.notices.show(
                tr("Unknown engine: {words}. Engines: {names}", words=words, names=", ".join(names)),
                "warn",
            )
            return
        self.field("engine").value = words
        self._changed()
        auto = tr(": {auto_engine}", auto_engine=self.auto_engine()) if words == "auto" else ""
        self.notices.show(tr("Engine: {words}{auto}.", words=words, auto=auto))

    # -- From and To ------------------------------------------------------------------------------------------

    def _focused_field(self) -> str:
        """Return the name of the field that has the focus; "" for none."""
        focused = self.focused
        return focused.query_ancestor(Field).field_name if isinstance(focused, FieldInput) else ""

    def _is_known(self, name: str) -> bool:
        """Return whether the field names a known endpoint, an end of the edited trace, or an address to trace to."""
        text = self.field(name).value
        was_traced = self.edited is not None and text == getattr(self.edited, name)
        if was_traced or (is_address(text) and name == "destination"):
            return True
        return self.matcher.find(text, self._namespace()) is not None

    def _matches(self, name: str) -> list[Endpoint]:
        """Return the endpoints that fit what is typed in From or To."""
        return self.matcher.fitting(self.field(name).value, sources=name == "source")

    def _unknown_end(self) -> FieldError | None:
        """Return an error for the first of From and To that names no known endpoint; it says what fits."""
        if not self.matcher.endpoints:
            return None
        for name in ENDS:
            text = self.field(name).value
            if text and not self._is_known(name):
                return unknown_end(name, text, self._matches(name))
        return None

    def _complete_name(self, field: Field) -> None:
        """Replace a part of a name in From or To by the whole name, when only one endpoint fits."""
        name = field.field_name
        if name not in ENDS or not field.value or self._is_known(name):
            return
        matches = self._matches(name)
        if len(matches) == 1:
            field.value = matches[0].key
            self._destination_named(field)

    def _destination_named(self, field: Field) -> None:
        """Fill in what another destination serves first; a port that was typed stays when that is not known."""
        before = self._served
        port = self.field("port")
        if field.field_name != "destination" or field.value == before or not self._is_known("destination"):
            return
        self._served = field.value
        old, new = (self.matcher.find(name, self._namespace()) for name in (before, field.value))
        if port.value and old is None and before in field.value:  # only completed
            return
        former, served = ((end and first_port(end, self._allowed)) or ("tcp", "") for end in (old, new))
        if served[1] or port.value in ("", str(former[1])):
            self.field("protocol").value, port.value = map(str, served)

    # -- the list below the fields ----------------------------------------------------------------------------

    def offer(self) -> None:
        """List the matches for the focused field, or the packets that were traced before."""
        name = self._focused_field()
        recent = recent_traces(self)
        typed = self.field(name).value if name in ENDS else ""
        items = (
            self.matcher.items(typed, sources=name == "source")
            if name in ENDS and not self._is_known(name)
            else []
        )
        if items and (typed or not recent):
            self.choices.offer(fitting_words(items) if typed else "suggestions", items, marked=bool(typed))
        elif isinstance(self.focused, ChoiceList):
            return
        else:
            self.choices.offer(N_("recent traces"), recent)
        title = tr(self.choices.title)
        self.query_one("#choices-panel", Panel).set_titles(title[:1].upper() + title[1:])
        self.set_class(not self.choices.items, "-no-choices")
        self.query_one(KeyBar).lay_out()

    # -- keys of the fields -----------------------------------------------------------------------------------

    def leave_field(self, field: Field, key: str) -> Widget | None:
        if key == "down" and field.field_name in ENDS and self.choices.items and not field.value:
            self.choices.move_to(0)
            return self.choices
        self._complete_name(field)
        self._destination_named(field)
        return None

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        item = self.choices.current
        field = event.input.query_ancestor(Field)
        was_resting = field.input.resting
        if self.begins_editing(field.input):
            self.offer()
        elif self.choices.marked and item is not None and field.field_name in ENDS:
            self._choose(field, item.value)
        elif field.field_name == "source" and "->" in field.value:  # the whole trace in one line
            self.apply_args(field.value)
        elif field.field_name == "source" and not was_resting:
            self._complete_name(field)
            self.field("destination").input.focus()
        else:
            self._destination_named(field)
            self.action_run_trace()

    def _choose(self, field: Field, key: str) -> None:
        """Put a match into its field and go on to an empty end, else to the next field."""
        field.value = key
        self._destination_named(field)
        following = "destination" if field.field_name == "source" else "port"
        self.field(next((n for n in ENDS if not self.field(n).value), following)).input.focus()
        self.offer()

    def open_line(self) -> None:
        """Trace a packet again that was traced before; put a match into its field."""
        item = self.choices.current
        if item is None:
            return
        if self.matcher.find(item.value, self._namespace()) is not None:
            free = next((n for n in ENDS if not self.field(n).value), "destination")
            self._choose(self.field(free), item.value)
        else:
            self.apply_args(item.value)
