"""The trace form: source, destination, protocol and port, with a preview of the packet."""

import shlex
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import ClassVar, Self

from msgspec.structs import replace
from textual.containers import Container, Vertical
from textual.widget import Widget
from textual.widgets import Input

from ko_tui.backend.commands.workloads import with_whole_names
from ko_tui.backend.model.names.lookup import AllowedPorts, allowed_ports
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.debugger.fork import trace_plan_beside
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import TraceRequest, parse_line
from ko_tui.errors import KoError
from ko_tui.render.trace.commands import trace_command
from ko_tui.screens.frame.content import paragraph_lines
from ko_tui.screens.frame.demo_guide import show_hint
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.trace.choices import FormChoices
from ko_tui.screens.trace.fields import ENDPOINT_FIELDS, FieldError, values_of_endpoint
from ko_tui.screens.trace.packet_form import PacketForm
from ko_tui.screens.trace.preview import Previewer
from ko_tui.screens.trace.recent import remember_trace
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.choice_list import ChoiceList
from ko_tui.widgets.commands import FORM_WORDS, Command
from ko_tui.widgets.form import Field, FieldInput
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.inventory import Inventory
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.model import TracePlan
lazy from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher

EMPTY_FORM_HINT = N_("Type a pod, node or address. The verdict appears here.")
NO_DESTINATION_HINT = N_("Type a pod, Service, node or address, or choose a destination with ↓ and Enter.")

_ENTER_HINTS = {"name": N_("accept"), "destination": N_("accept"), "trace": N_("trace"), "action": N_("run")}


class BuilderScreen(FormScreen):
    """The form and its preview. With ``edited`` it opens over that trace, and Esc returns there.

    A complete packet is traced without the form: its widgets are mounted only when the user gets to see them.
    """

    mode = "trace"
    wide_fields = 4
    activity = N_("listing pods")
    AUTO_FOCUS = ""  # no field has the focus while a trace runs
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command(
            "builder.run",
            Shortcut.OPEN,
            N_("Trace the packet, or accept the selected match"),
            action="run_trace",
        ),
        Command(
            "builder.more",
            Shortcut.ALL_FIELDS,
            N_("Show or hide all packet fields"),
            priority=True,
        ),
        Command("builder.field", Shortcut.EDIT, N_("Edit fields"), action="fields"),
        Command("builder.swap", Shortcut.SWAP, N_("Swap the source and the destination")),
        Command("builder.clear", None, N_("Clear form"), colon=("clear",)),
    )

    def __init__(self, edited: Connection | None = None) -> None:
        super().__init__()
        self.edited = edited
        self._has_form = not self.ko.skips_form
        self.form = PacketForm(self)
        self.previewer = Previewer(self, self._take_plan, self._trace)
        self._rows = FormChoices(self, self.form)
        self.add_commands(self.form)
        self._focus_before_trace: FieldInput | None = None
        self._last_field = "source"  # that had the focus; the list is for that one
        self._listed_for: tuple[object, ...] = ()  # when this changes, the selection starts over
        self._failure: KoError | None = None  # of the last trace; it replaces the preview until the next edit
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
            destination = self.field("destination").value
            if self._failure and destination and repr(destination) in self._failure.what:
                self.form.focus("destination")

    async def _mount_form(self) -> None:
        if not self._has_form:
            await self.query_one("#body").mount(self._form_widgets())
            self._has_form = True
            self.field("source").input.idle = True
            self.set_focus(self.focused if self.typing else self.field("source").input)
            self.update_form()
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
        if self.edited is not None:
            self._fill_as_traced(self.edited)
        self.set_focus(self.field("destination" if self.edited else "source").input)
        self.update_form()

    def _fill_as_traced(self, result: Connection) -> None:
        request = replace(with_whole_names(result.plan), any_protocol=False)
        self.form.fill(request, has_default_port=result.plan.request.any_protocol)
        self._take_plan(request, result.plan)

    def on_screen_resume(self) -> None:
        self._return_to_form()
        if self.matcher.endpoints and self.session is not None:
            self.load()  # pods may have been created since
        if "trace" not in self.tasks and self._focus_before_trace is not None:
            self._focus_before_trace = None
            self.set_focus(self.field("source").input)

    def hints(self) -> Sequence[tuple[str, str]]:
        if not isinstance(self.focused, (FieldInput, ChoiceList)):
            return (("enter", tr("trace")),) if self._has_form else ()
        return (("enter", tr(self._enter()[0])), ("↑ ↓", tr("move")), ("esc", tr("back")))

    def _enter(self) -> tuple[str, Callable[[], object]]:
        """Return the hint for Enter in a field, and its effect."""
        name = self.focused_field
        if choice := self.choices.current:
            return _ENTER_HINTS[choice.kind], self._run_choice
        if name in ENDPOINT_FIELDS and not self.field(name).value:
            return N_("choose"), self.choices.action_first
        is_done = self._whole_line() or (self.field("source").input.idle and not self.form.empty_endpoint())
        if name == "source" and not is_done:
            return N_("next field"), partial(self.form.focus, "destination")
        return N_("trace"), self.action_run_trace

    def load(self, *, fresh: bool = False) -> None:
        super().load(fresh=fresh)
        if fresh:
            self._failure = None
        if self._has_form:
            self.run_task("ports", lambda session, _: allowed_ports(session), self._take_allowed_ports)

    def _take_allowed_ports(self, allowed: AllowedPorts) -> None:
        self.form.allowed_ports = allowed
        self.update_form()

    def _take_plan(self, request: TraceRequest, plan: TracePlan) -> None:
        """Use the ends that the backend has found for names such as ``deploy/api``."""
        self.form.resolved["source", request.source] = plan.client
        self.form.resolved["destination", request.destination] = plan.service
        self.update_form()

    def show_result(self, result: tuple[Inventory, EndpointMatcher]) -> None:
        inventory, _ = result
        self.mark_loaded("", inventory.taken_at)
        if self._wants_first_source and not self.field("source").value:
            sources = (endpoint.key for endpoint in inventory.endpoints if not endpoint.why_untraceable)
            self.field("source").put(next(sources, ""))
        self._wants_first_source = False
        self.previewer.forget_endpoints()
        super().show_result(result)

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
        self._failure = None
        self._listed_for = ()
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
            name = "source" if keyword == "from" else "destination"
            self._rows.forget_tried()
            self.form.fill_endpoint(name, values_of_endpoint(name, rest))
            show_hint(self, "form", self.field("source").value)
        elif keyword == "edit":
            if self._fill_from_line(rest):
                self.form.focus("destination")
        elif request := self._fill_from_line(args):
            self._start_trace(request)
        self.call_later(self.update_form)  # after the focus has moved

    def _fill_from_line(self, line: str) -> TraceRequest | None:
        """Fill the fields from a packet in one line, and return it. If it is invalid, show the error."""
        try:
            request = parse_line(line, namespace=self.form.namespace)
        except KoError as error:
            self.form.action_clear()  # the packet that it holds is not the one that was asked for
            self.notices.show_error(error)
            return None
        self.form.fill(request)
        return request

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
        if event.input.has_focus and not event.input.has_class("-idle"):
            self._failure = None
        self.update_form()

    def update_form(self) -> None:
        """Update the list, the defaults and the preview."""
        if self._has_form:
            self._follow_focus()
            self._update_list()
            self._update_preview()

    def _follow_focus(self) -> None:
        """Keep the selected name of a field that was left, so that the packet stays the same."""
        left = self._last_field
        if self.focused_field in ("", left):
            return
        if self._listed_for[:2] == (left, self.field(left).value):
            self.form.choose(self._selected_values())
        self.form.split_destination()
        self._last_field = self.focused_field

    def _update_list(self) -> None:
        choices = self.choices
        name = self._last_field
        title, rows, selected = self._rows.rows(name)
        listed_for = (self.focused_field, self.field(name).value, selected)
        is_same = listed_for == self._listed_for or isinstance(self.focused, ChoiceList)
        if is_same:  # rows may have arrived
            values = [row.value for row in rows]
            current = choices.current and choices.current.value
            selected = values.index(current) if current in values else None
        self._listed_for = listed_for
        choices.offer(rows, selected)
        self.query_one("#choices-panel", Panel).set_titles(title)
        self._set_layout("-no-choices", is_set=not rows)
        self._set_layout("-all-fields", is_set=self.form.more.display)
        self.refresh_bindings()

    def _selected_values(self) -> dict[str, str]:
        """Return what the selected choice would put into the fields."""
        choice = self.choices.current
        if choice is None or choice.kind in ("trace", "action"):
            return {}
        if choice.kind == "destination":
            return values_of_endpoint("destination", choice.value)
        name = self._last_field
        if name not in ENDPOINT_FIELDS or not (self.form.is_partial(name) or not self.field(name).value):
            name = self.form.empty_endpoint() or "destination"
        return {name: choice.value}

    def _whole_line(self) -> str:
        """Return the packet that replaces the fields: a selected trace, or a line that is typed into From."""
        choice = self.choices.current
        if choice and choice.kind == "trace":
            return choice.value
        source = self.field("source").value
        return source if "->" in source else ""

    def _request(self) -> TraceRequest:
        """Return the request that the form shows, for the preview and for Enter alike. Raises UsageError."""
        if line := self._whole_line():
            return parse_line(line, namespace=self.form.namespace)
        return self.form.request(self._selected_values())

    def _update_preview(self) -> None:
        is_choosing = (
            self.choices.current or self.focused_field == "destination" or self.form.empty_endpoint()
        )
        self._set_layout("-complete", is_set=bool(self._failure) or not is_choosing)
        if self.error_banner.current and not any(self.form.values().values()):  # the pane has that error
            return
        try:
            request = self._request()
        except KoError as error:
            field = error.field if isinstance(error, FieldError) else ""
            if hint := {"source": EMPTY_FORM_HINT, "destination": NO_DESTINATION_HINT}.get(field):
                self.previewer.show_waiting(tr(hint))
            else:
                self.previewer.show_problem(error)
        else:
            if self._failure and self.choices.current is None:
                self.previewer.show_problem(self._failure)
            else:
                self.previewer.start(request)

    def _set_layout(self, name: str, *, is_set: bool) -> None:
        """Set a class that resizes the panels. To style every field again would delay typing."""
        if self.has_class(name) != is_set:
            self.set_class(is_set, name, update=False)
            self.app.stylesheet.update_nodes(self.query("#form, #choices-panel, #choices, #preview-panel"))

    def on_option_list_option_highlighted(self) -> None:
        super().on_option_list_option_highlighted()
        self._update_preview()

    def leave_field(self, field: Field, key: str) -> Widget | None:
        """Enter the list on Down from a name that is not complete."""
        name = field.field_name
        is_open = self.form.is_partial(name) or (name in ENDPOINT_FIELDS and not field.value)
        if key == "down" and is_open and self.choices.items:
            self.choices.action_first()
            return field.input
        return None

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        _, effect = self._enter()
        self.field(self._last_field).input.idle = False
        effect()

    def on_option_list_option_selected(self) -> None:
        self._run_choice()

    def _run_choice(self) -> None:
        """Run the selected action or trace, or put the selected name into its field."""
        choice = self.choices.current
        if choice is None:
            return
        if choice.kind == "trace":
            self.action_run_trace()
        elif choice.kind == "action":
            self.form.focus(self._last_field)
            getattr(self, f"action_{choice.value}")()
        else:
            values = self._selected_values()
            self.form.choose(values)
            self.form.focus(self.form.empty_endpoint() or ("destination" if "source" in values else "port"))
        self.choices.highlighted = None
        self.update_form()

    def action_run_trace(self) -> None:
        try:
            request = self._request()
        except FieldError as error:
            self.form.focus(error.field)
            if error.field in ENDPOINT_FIELDS:  # the preview has any other error
                self.notices.warn(error.what)
                self._notice_is_on_field = True
        except KoError as error:
            self.previewer.show_problem(error)
        else:
            if self._whole_line():
                self.form.fill(request)
            self._start_trace(request)

    def _start_trace(self, request: TraceRequest) -> None:
        preview = self.previewer.current if self.previewer.request == request else None
        earlier = preview.result if preview else self.edited
        self.crumb = request.line()
        self._failure = None
        if not preview:
            self.previewer.stop()
        self.notices.clear()

        def trace(session: Cluster, cancel: Cancel) -> Connection:
            plan = preview.plan if preview else prepare_trace(session, request, cancel=cancel)
            return self._trace(session, plan, cancel)

        def open_result(result: Connection) -> None:
            self.mark_loaded(self.count_text, self.taken_at or None)
            remember_trace(self, request, result.outcome)
            screen = TraceScreen(result, previous=self.edited)
            screen.earlier_answer = earlier
            if self.edited:
                self.app.switch_screen(screen)
            else:
                self.navigator.forward_to(screen)
            if request.any_protocol or request != with_whole_names(result.plan):
                self._fill_as_traced(result)

        self.run_task(
            "trace", trace, open_result, label=tr("tracing"), on_error=self._fail, opens_screen=True
        )
        if isinstance(self.focused, FieldInput):  # keys from now on are meant for the result
            self._focus_before_trace = self.focused
            self.set_focus(None)

    def _trace(self, session: Cluster, plan: TracePlan, cancel: Cancel) -> Connection:
        if self.edited:
            return trace_plan_beside(session, plan, self.edited, cancel)
        return trace_whole_path(session, plan, cancel=cancel)

    def _fail(self, error: KoError) -> None:
        self._failure = error
        self.update_form()

    async def action_back(self) -> None:
        """Return to where the form was opened from; if there is nowhere to return to, stop editing."""
        if isinstance(self.focused, FieldInput) and not self.came_from and self is self.app.screen_stack[0]:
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
