"""The trace form: source, destination, protocol and port, with a preview of the packet."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from textual.containers import Container, Vertical
from textual.widget import Widget
from textual.widgets import Input

from ko_tui.backend.model.names.lookup import allowed_ports
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.debugger.fork import trace_beside
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import TraceRequest, parse_line
from ko_tui.errors import KoError
from ko_tui.render.trace.commands import trace_command
from ko_tui.screens.frame.content import paragraph_lines
from ko_tui.screens.frame.demo_guide import show_hint
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.trace.fields import ENDPOINT_FIELDS, FieldError, field_problem, request_of
from ko_tui.screens.trace.packet_form import PacketForm
from ko_tui.screens.trace.preview import Previewer
from ko_tui.screens.trace.recent import recent_traces, recorded_traces, remember_trace
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.choice_list import ChoiceItem, ChoiceList, matches_title
from ko_tui.widgets.commands import FORM_WORDS, Command
from ko_tui.widgets.form import Field, FieldInput
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.inventory import Inventory
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.connection.model import Connection
    from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher

EMPTY_FORM_HINT = N_("Type a name, or press Enter first to type an address. The verdict appears here.")


class BuilderScreen(FormScreen):
    """The form and its preview. With ``edited`` it opens over that trace, and Esc returns there.

    A complete packet is traced without the form: its widgets are mounted only when the user gets to see them.
    """

    mode = "trace"
    activity = N_("listing pods")
    AUTO_FOCUS = ""  # no field has the focus while a trace runs
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "builder.run",
            Shortcut.OPEN,
            N_("Trace the packet, or accept the selected match"),
            N_("trace"),
            action="run_trace",
        ),
        Command(
            "builder.more",
            Shortcut.ALL_FIELDS,
            N_("Show or hide all packet fields"),
            N_("all fields"),
            priority=True,
        ),
        Command("builder.field", Shortcut.EDIT, N_("Edit fields"), N_("fields"), action="fields"),
        Command("builder.swap", Shortcut.SWAP, N_("Swap the source and the destination"), N_("swap")),
        Command("builder.clear", None, N_("Clear form"), colon=("clear",)),
    )

    def __init__(self, edited: Connection | None = None) -> None:
        super().__init__()
        self.edited = edited
        self._has_form = not self.ko.skips_form
        self.form = PacketForm(self, edited.plan.request if edited else None)
        self.previewer = Previewer(self)
        self.add_commands(self.form)
        self._focus_before_trace: FieldInput | None = None
        self._notice_is_on_field = False  # so the next edit clears it
        self._wants_first_source = False  # From becomes the first endpoint, once they are loaded

    def crumbs(self) -> Sequence[str]:
        return (tr("edit trace") if self.edited else tr("new trace"), "" if self._has_form else self.crumb)

    def field(self, name: str) -> Field:
        return self.form.fields[name]

    def body(self) -> Iterable[Widget]:
        return [self._form_widgets()] if self._has_form else []

    def _form_widgets(self) -> Widget:
        fields = Panel(self.form.main, self.form.more, title=tr("Packet"), id="fields-panel")
        choices = Panel(ChoiceList(id="choices"), id="choices-panel")
        preview = Panel(SidePane(id="packet"), title=tr("Preview"), id="preview-panel")
        return Container(Vertical(fields, choices, id="form"), preview, classes="panes")

    def _return_to_form(self) -> None:
        if (self._focus_before_trace or not self._has_form) and not self.ko.skips_form:
            self.call_later(self._show_form_if_idle)

    async def _show_form_if_idle(self) -> None:
        """Give the form back to the user, unless a trace runs or its result covers it."""
        if self.is_active and "trace" not in self.tasks:
            await self._mount_form()
            self.set_focus(self.focused or self._focus_before_trace)
            self._focus_before_trace = None

    async def _mount_form(self) -> None:
        if not self._has_form:
            await self.query_one("#body").mount(self._form_widgets())
            self._has_form = True
            self.field("source").input.idle = True
            self.set_focus(self.focused if self.typing else self.field("source").input)
            self._update_preview()
            self.load()

    def tasks_changed(self) -> None:
        super().tasks_changed()
        self._return_to_form()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return (self._has_form or action != "run_trace") and super().check_action(action, parameters)

    def set_up(self) -> None:
        if not self._has_form:
            self.load()  # the result has the names of the pods from it
            return
        self.previewer.show_waiting(tr(EMPTY_FORM_HINT))
        self.set_focus(self.field("source").input)
        if self.edited is not None:
            self.form.fill(self.edited.plan.request)
            self._update_preview()
            self.set_focus(self.field(self.form.field_to_edit()).input)
        self.offer_choices()

    def on_screen_resume(self) -> None:
        self._return_to_form()
        if self.matcher.endpoints and self.session is not None:
            self.load()  # pods may have been created since
        if "trace" not in self.tasks and self._focus_before_trace is not None:
            self._focus_before_trace = None
            self.set_focus(self.field("source").input)

    def hints(self) -> Sequence[tuple[str, str]]:
        focused = self.focused
        if isinstance(focused, ChoiceList):
            return (("enter", tr("trace it again") if self.choices.current else tr("trace")),)
        if not isinstance(focused, FieldInput):
            return ()
        enter = tr("trace")
        if self.choices.current:
            enter = tr("accept match")
        elif self.focused_field == "source" and not focused.idle:
            enter = tr("accept")
        elif self.focused_field == "source" and not focused.value:
            enter = tr("edit")
        return (("enter", enter), ("tab", tr("next field")), ("esc", tr("back")))

    def load(self, *, fresh: bool = False) -> None:
        super().load(fresh=fresh)
        if self._has_form:
            self.run_task("ports", lambda session, _: allowed_ports(session), self.form.set_allowed_ports)

    def show_result(self, result: tuple[Inventory, EndpointMatcher]) -> None:
        inventory, _ = result
        self.mark_loaded(tr("{count:,} items", count=len(inventory.endpoints)), inventory.taken_at)
        if self._wants_first_source and not self.field("source").value:
            sources = (endpoint.key for endpoint in inventory.endpoints if not endpoint.why_untraceable)
            self.field("source").value = next(sources, "")
        self._wants_first_source = False
        self.previewer.forget_endpoints()
        super().show_result(result)
        self.form.suggest_missing_port()
        self._update_preview()

    def show_load_error(self, paragraphs: Sequence[str]) -> bool:
        if self._has_form:
            self.previewer.show_lines(paragraph_lines(paragraphs))
        return self._has_form

    def apply_args(self, args: str) -> None:
        """Apply the arguments of ``:trace``. Other screens open the form with the same syntax.

        - ``PACKET``: fill in the form, and trace at once.
        - ``edit PACKET``: fill in the form.
        - ``from KEY``, ``to KEY [PROTOCOL PORT]``: fill in one endpoint, and keep the other.
        - ``from``: use the first endpoint as the source, once the endpoints are loaded.
        - ``only ARGS``: clear the form, then apply ARGS.
        """
        if not self._has_form and args.partition(" ")[0] in FORM_WORDS:
            self.call_next(self._mount_form)
            self.call_next(self.apply_args, args)
            return
        self._return_to_form()  # for an invalid packet
        if args.startswith("only "):
            self.form.action_clear()
            args = args.removeprefix("only ")
        keyword, _, rest = args.partition(" ")
        if keyword in ("from", "to", "edit"):
            self.opened_by_command = False  # Esc returns from the result to this form
        if args == "from":
            self._wants_first_source = True
            self.form.focus("destination")
        elif keyword in ("from", "to") and rest:
            self.form.fill_endpoint("source" if keyword == "from" else "destination", rest)
            show_hint(self, "form", self.field("source").value)
            self._update_preview()
        elif keyword == "edit":
            if self._fill_from_line(rest):
                self.form.focus(self.form.field_to_edit())
        elif request := self._fill_from_line(args):
            self._start_trace(request)

    def _fill_from_line(self, line: str) -> TraceRequest | None:
        """Fill the fields from a packet in one line, and return it. If it is invalid, show the error."""
        try:
            request = parse_line(line, namespace=self.form.namespace)
        except KoError as error:
            self.form.action_clear()  # the packet that it holds is not the one that was asked for
            self._update_preview()
            self.notices.show_error(error)
            return None
        self.form.fill(request)
        self._update_preview()
        return request

    def _request(self) -> TraceRequest:
        return request_of(self.form.values(), namespace=self.form.namespace)

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        text = event.input.value
        if isinstance(event.input, FieldInput) and text[:1] == ":" and text[1:2].isalpha():
            event.input.value = ""  # no address begins like this, so it is a command
            open_command_prompt(self, text[1:])
            return
        if self._notice_is_on_field:
            self._notice_is_on_field = False
            self.notices.clear()
        if self.focused_field == "port":
            self.form.keep_port()
        self.offer_choices()
        self._update_preview()

    def _update_preview(self) -> None:
        if not self._has_form:
            return
        previewer = self.previewer
        previewer.stop()
        values = self.form.values()
        is_complete = all(map(self.form.is_known, ENDPOINT_FIELDS))
        self._set_layout("-complete", is_set=is_complete)
        if "->" in values["source"]:
            previewer.show_waiting(tr("A complete trace command: press Enter to run it."))
            return
        # A mistake in the field that is being edited comes first.
        if problem := field_problem(self.focused_field, values) or self.form.unknown_endpoint():
            previewer.show_problem(problem)
            return
        if not (values["source"] or values["destination"]):
            previewer.show_waiting(tr(EMPTY_FORM_HINT))
            return
        try:
            request = self._request()
        except KoError as error:
            previewer.show_problem(error)
            return
        if is_complete:
            previewer.start(request)
        else:
            previewer.show_waiting(request.line())

    def _known_traces(self) -> tuple[str, list[ChoiceItem]]:
        """Return the recent traces with their title. An empty form also lists those of a snapshot."""
        recent = recent_traces(self)
        recorded = [] if self.field("source").value else recorded_traces(self, self.matcher.endpoints)
        if not recorded:
            return tr("recent traces"), recent
        return tr("recent and recorded traces" if recent else "recorded traces"), recent + recorded

    def offer_choices(self) -> None:
        """List the endpoints that match the focused field, or else the recent traces."""
        if not self._has_form:
            return
        name = self.focused_field
        title, recent = self._known_traces()
        text = ""
        matches = []
        if name in ENDPOINT_FIELDS and not self.form.is_known(name):
            text = self.field(name).value
            matches = self.matcher.choices(text, sources=name == "source")
        if matches and text:
            title = matches_title(matches)
            self.choices.offer(matches, selected=0)
        elif matches and not recent:
            title = tr("suggestions")
            self.choices.offer(matches)
        elif isinstance(self.focused, ChoiceList):
            return
        else:
            self.choices.offer(recent)
        self.query_one("#choices-panel", Panel).set_titles(title[:1].upper() + title[1:])
        self._set_layout("-no-choices", is_set=not self.choices.items)
        self.refresh_bindings()

    def _set_layout(self, name: str, *, is_set: bool) -> None:
        """Set a class that resizes the panels. To style every field again would delay typing."""
        if self.has_class(name) != is_set:
            self.set_class(is_set, name, update=False)
            self.app.stylesheet.update_nodes(self.query("#form, #choices-panel, #choices, #preview-panel"))

    def on_option_list_option_highlighted(self) -> None:
        self.refresh_bindings()  # the hint for Enter depends on the selected choice

    def leave_field(self, field: Field, key: str) -> Widget | None:
        name = field.field_name
        if key == "down" and name in ENDPOINT_FIELDS and self.choices.items and not field.value:
            self.choices.action_first()
            return self.choices
        self.form.complete_name(name)
        self.form.suggest_port(name)
        return None

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        choice = self.choices.current
        field = event.input.query_ancestor(Field)
        name = field.field_name
        was_idle = field.input.idle
        if self.begin_editing(field.input):
            self.offer_choices()
        elif choice is not None and name in ENDPOINT_FIELDS:
            self.form.choose(name, choice.value)
            self.offer_choices()
        elif name == "source" and "->" in field.value:  # a whole packet in one line
            self.apply_args(field.value)
        elif name == "source" and not was_idle:
            self.form.complete_name(name)
            self.form.focus("destination")
        else:
            self.form.suggest_port(name)
            self.action_run_trace()

    def on_option_list_option_selected(self) -> None:
        """Put the selected endpoint into a field, or repeat the selected trace."""
        choice = self.choices.current
        if choice is None:
            return
        if self.form.find(choice.value) is None:
            self.apply_args(choice.value)
        else:
            self.form.choose(self.form.empty_endpoint() or "destination", choice.value)
            self.offer_choices()

    def action_run_trace(self) -> None:
        for name in ENDPOINT_FIELDS:
            self.form.complete_name(name)
        unknown = self.form.unknown_endpoint()
        try:
            if unknown is not None and self.form.matches(unknown.field):  # a name without matches is tried
                raise unknown
            request = self._request()
        except FieldError as error:
            self.previewer.show_problem(error)
            self.form.focus(error.field)
            self.notices.warn(tr("{problem} {advice}", problem=error.what, advice=error.next_step))
            self._notice_is_on_field = True
        except KoError as error:
            self.previewer.show_problem(error)
            self.notices.warn(error.what)
            self._notice_is_on_field = True
        else:
            self._start_trace(request)

    def _start_trace(self, request: TraceRequest) -> None:
        preview = self.previewer.current
        plan = preview.plan if preview is not None and preview.plan.request == request else None
        self.crumb = request.line()
        self.cancel_task("plan")
        self.notices.clear()

        def trace(session: Cluster, cancel: Cancel) -> Connection:
            if self.edited:
                return trace_beside(session, request, self.edited, cancel)
            return trace_whole_path(
                session, plan or prepare_trace(session, request, cancel=cancel), cancel=cancel
            )

        def open_result(result: Connection) -> None:
            self.mark_loaded(self.count_text, self.taken_at or None)
            remember_trace(self, request, result.outcome)
            if self.edited:
                self.app.switch_screen(TraceScreen(result, previous=self.edited))
            else:
                self.navigator.forward_to(TraceScreen(result))

        self.run_task("trace", trace, open_result, label=tr("tracing"), opens_screen=True)
        if isinstance(self.focused, FieldInput):  # keys from now on are meant for the result
            self._focus_before_trace = self.focused
            self.set_focus(None)

    async def action_back(self) -> None:
        """Return to where the form was opened from; if there is nowhere to return to, stop editing."""
        if isinstance(self.focused, FieldInput) and not self.came_from and self.edited is None:
            self.focused.idle = True
        else:
            await super().action_back()

    def focus_list(self) -> None:
        self.set_focus(self.choices if self._has_form else None)

    def copy_text(self) -> str:
        preview = self.previewer.current
        return preview.plan.request.line() if preview is not None else ""

    def exact_commands(self) -> list[str]:
        if self.previewer.current is None:
            return []
        plan = self.previewer.current.plan
        return [trace_command(plan), *(run.kubectl() for run in plan.commands), shlex.join(plan.ovn_trace)]
