"""The Capture screen: packets of pods, VMs and nodes, decoded as they arrive."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import ClassVar, Self

from textual.containers import Grid
from textual.widget import Widget
from textual.widgets import Input

from ko_tui.backend.commands.query_fields import given_fields
from ko_tui.backend.model.names.lookup import find_nic
from ko_tui.backend.model.names.trace_names import trace_names
from ko_tui.backend.model.packets.capture import CaptureRequest, capture, check_filter
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.packet import split_port
from ko_tui.render.ko.tcpdump import packet_details, trace_line
from ko_tui.render.lines import text_lines
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.frame.prompt.command_routes import qualified
from ko_tui.screens.frame.prompt.file_names import complete_path, expand_home
from ko_tui.screens.frame.prompt.words import split_words
from ko_tui.screens.tcpdump.packet_list import PacketList, highlight_packet
from ko_tui.syntax.query_parser import CommandLineParser
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.files import check_free
from ko_tui.util.prefixes import common_prefix
from ko_tui.widgets.choice_list import ChoiceList, matches_title
from ko_tui.widgets.commands import Command
from ko_tui.widgets.form import Field, FieldInput
from ko_tui.widgets.menu import Action, Menu, command_actions
from ko_tui.widgets.panel import ListPanel, Panel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.inventory import Inventory
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.model.packets.decode import EndpointPacket
lazy from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher
lazy from ko_tui.screens.frame.tasks import BackgroundTask

FLUSH_SECONDS = 0.1  # packets are shown in batches, so that a flood leaves time for keys and painting
FIELDS = (  # name, label, hint, default
    ("endpoint", N_("At"), N_("pods, VMs or nodes, separated by commas"), ""),
    ("filter", N_("Filter"), N_("optional, such as: tcp port 80 and host 10.16.0.5"), ""),
    ("count", N_("Count"), N_("0: no limit"), ""),
    ("seconds", N_("Seconds"), "60", "60"),
    ("file", N_("pcap file"), N_("none"), ""),
)
FIELDS_BY_OPTION = {"count": "count", "seconds": "seconds", "write": "file"}
NOT_LIVE = N_("A capture needs a live cluster, but this is a snapshot.")


class TcpdumpScreen(FormScreen):
    """The form for a capture, and below it the packets."""

    mode = "tcpdump"
    wide_fields = 2
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command(
            "capture.trace",
            Shortcut.TRACE,
            N_("Trace this packet"),
            when=lambda screen: screen.view.cursor in screen.packets.by_line,
            of_row=True,
        ),
        Command("capture.fields", Shortcut.EDIT, N_("Edit fields")),
        Command("capture.filter", Shortcut.FILTER, N_("Find in captured packets"), N_("/find")),
    )

    def __init__(self) -> None:
        super().__init__()
        self._output = TextView("", highlight_packet, id="packets")
        self.packets: PacketList = PacketList(self._output, 0, "")
        self._shell_commands: list[str] = []  # filled by the thread
        self._capture: BackgroundTask | None = None  # after it is stopped, it still reports on its file

    def body(self) -> Iterable[Widget]:
        with Panel(title=tr("Capture"), id="capture-form"):
            with Grid(id="capture-fields"):
                for name, label, hint, default in FIELDS:
                    yield Field(name, label, hint=hint, value=default)
            yield ChoiceList(id="choices")
        yield ListPanel(self._output, title=tr("Packets"))

    def set_up(self) -> None:
        self._show_advice()
        self.choices.display = False
        self.action_fields()
        self._flush_timer = self.set_interval(FLUSH_SECONDS, self._flush, pause=True)

    @property
    def is_snapshot(self) -> bool:
        """Whether the cluster is a snapshot, which has no packets."""
        return self.session is not None and not self.session.live

    def _show_advice(self) -> None:
        if self.is_snapshot:
            self.view.show_text(tr(NOT_LIVE))
        else:
            self.view.show_text(tr("Press Enter to start. Only packet headers are captured."))

    def crumbs(self) -> Sequence[str]:
        return (self.field("endpoint").value,)

    def hints(self) -> Sequence[tuple[str, str]]:
        if isinstance(self.focused, FieldInput):
            enter = tr("accept match") if self.choices.current else tr("start")
            return (("enter", enter), ("tab", tr("next field")))
        return super().hints()

    def list_view(self) -> TextView:
        return self.view

    def show_result(self, result: tuple[Inventory, EndpointMatcher]) -> None:
        if self.is_snapshot or (self.error_banner.error is not None and not self.packets.count):
            self._show_advice()
        self.mark_loaded(self.count_text)
        super().show_result(result)

    def apply_args(self, args: str) -> None:
        """Fill in ``ENDPOINT [FILTER]``. With a filter or an option of ``ko-tui tcpdump``, start at once."""
        command = CommandLineParser("tcpdump").parse_command([], split_words(args))
        given = command.options
        endpoints = (qualified(name, command.namespace) for name in (given.endpoint, *given.also))
        self.field("endpoint").value = ",".join(endpoints)
        self.field("filter").value = " ".join(given.filter)
        for option in given_fields(command.query):
            if name := FIELDS_BY_OPTION.get(option.name):
                self.field(name).value = str(getattr(given, option.name))
        self.field("count" if given.filter else "filter").input.focus()
        if not command.sets_only("namespace", "endpoint"):
            self.action_refresh()

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        self.update_form()

    def update_form(self) -> None:
        """List the endpoints that match the last name in the first field."""
        text = self.field("endpoint").value
        last_name = text.rpartition(",")[2].strip()
        matches = []
        if self.focused_field == "endpoint" and not self.is_snapshot and self.matcher.find(last_name) is None:
            matches = self.matcher.choices(last_name, sources=True)
        self.choices.display = bool(matches)
        self.choices.border_title = matches_title(matches)
        self.choices.offer(matches, selected=0 if self.matcher.is_meant(last_name, matches) else None)

    def leave_field(self, field: Field, key: str) -> Widget | None:
        """Select a suggestion on Down. Complete the file name on Tab, and stay in its field if that adds to it."""
        if key == "down" and self.choices.items:
            self.choices.action_first()
            return field.input
        if key != "tab" or field.field_name != "file" or not field.value:
            return None
        completed = common_prefix(complete_path(field.value))
        if len(completed) <= len(field.value):
            return None
        field.value = completed
        return field.input

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        field = self.field("endpoint")
        choice = self.choices.current
        was_idle = field.input.idle
        field.input.idle = False
        if was_idle and not field.value:  # this Enter only starts editing
            return
        if choice is not None:
            earlier_names = field.value.rpartition(",")[0]
            field.value = f"{earlier_names},{choice.value}" if earlier_names else choice.value
            self.update_form()
        else:
            self.action_refresh()

    def action_fields(self) -> None:
        self.field("endpoint").input.focus()

    async def action_back(self) -> None:
        """Leave a field for the packets; before the first capture, return to where the form was opened from."""
        if isinstance(self.focused, FieldInput) and (self._capture or not self.came_from):
            self.choices.display = False
            self.view.focus()
        else:
            await super().action_back()

    def action_refresh(self) -> None:
        """Start the capture."""
        if self.is_snapshot:
            self.notices.warn(tr(NOT_LIVE))
            return
        names = [name.strip() for name in self.field("endpoint").value.split(",") if name.strip()]
        if not names:
            self.notices.warn(tr("Enter a pod, VM or node first."))
            self.action_fields()
            return
        try:
            count = int(self.field("count").value or 0)
            seconds = int(self.field("seconds").value or 60)
        except ValueError:
            self.notices.show_error(UsageError(tr("Count and seconds must be numbers.")))
            return
        self._start(names, count, seconds)

    def _start(self, names: list[str], count: int, seconds: int) -> None:
        expression = self.field("filter").value
        file = expand_home(self.field("file").value)
        # New objects, because an earlier capture that is being stopped may still fill the old ones.
        packets = self.packets = PacketList(self.view, len(names), file)
        commands = self._shell_commands = []
        self.view.show_text("")
        self.view.focus()

        def run(session: Cluster, cancel: Cancel) -> list[str]:
            if file:
                check_free(Path(file), advice=tr("Choose another name."))
            endpoints = tuple(find_nic(session, name, session.default_namespace) for name in names)
            vpcs = {"", *(endpoint.vpc for endpoint in endpoints)}  # other VPCs can have the same addresses
            known = read_or((), lambda: session.inventory(cancel=cancel).endpoints)
            packets.names = trace_names([other for other in known if other.vpc in vpcs])
            return capture(
                session,
                CaptureRequest(endpoints, check_filter(expression.split()), count, seconds, file=file),
                cancel=cancel,
                on_seen=packets.queue.append,
                on_note=packets.queue.append,
                on_command=commands.append,
            )

        self.run_task("tcpdump", run, self._finished, label=tr("capturing"), on_error=self._failed)
        self._capture = self.tasks["tcpdump"]
        self._flush_timer.resume()

    def _flush(self, *, final: bool = False) -> None:
        final = final or self._capture is None or self._capture.done.is_set()
        previous_count = self.packets.count
        self.packets.flush(final=final)
        if self.packets.count != previous_count:
            self.count_text = self._count_text()
            self.update_title()
        if final:
            self._flush_timer.pause()

    def _count_text(self) -> str:
        return plural(self.packets.count, "{count:,} packet", "{count:,} packets")

    def _end_with_notes(self, notes: Iterable[str]) -> None:
        self._flush(final=True)
        self.mark_loaded(self._count_text())
        for note in filter(None, notes):
            self.packets.add_note(note)

    def _finished(self, problems: list[str]) -> None:
        self._end_with_notes(problems)
        file = self.packets.file
        if not file:
            message = tr("Capture finished.")
        elif problems:
            message = tr("Capture finished. The packets so far are saved in {file}.", file=file)
        else:
            message = tr("Capture finished. Saved in {file}.", file=file)
        self.notices.show(message, "warn" if problems else "good")

    def _failed(self, error: KoError) -> None:
        """Show the error below the packets, and at the foot of the screen that is in front."""
        problem = tr("{heading}: {problem}", heading=error.title, problem=error.what)
        self._end_with_notes([problem, error.next_step])
        front = self.app.screen
        if front is self and not self.packets.count:
            self.notices.show_error(error)
        else:
            notices = front.notices if isinstance(front, BaseScreen) else self.notices
            notices.show(tr("Capture: {heading}.", heading=error.title), "bad")

    def _selected_packet(self) -> EndpointPacket | None:
        """Return the packet under the cursor. If there is none, show a warning and return None."""
        packet = self.packets.by_line.get(self.view.cursor)
        if packet is None:
            self.notices.warn(tr("Select a packet first, or press r to start a capture."))
        return packet

    def row_menu(self) -> Menu:
        actions = [
            Action(tr("Start the capture"), command="app.refresh"),
            *command_actions("capture.fields", "capture.filter", "app.copy", "app.save"),
        ]
        packet = self.packets.by_line.get(self.view.cursor)
        if packet is None:
            return Menu(tr("Packets"), actions)
        return Menu(
            tr("Packet"),
            actions,
            lambda _: text_lines(*packet_details(packet).split("\n")),
            self.view.cursor + 1,
        )

    async def action_trace(self) -> None:
        """Trace a packet like the selected one, from the endpoint that has its source address."""
        packet = self._selected_packet()
        if packet is None:
            return
        address, _ = split_port(packet.decoded.source)
        senders = (endpoint for endpoint in self.matcher.endpoints if not endpoint.why_untraceable)
        sender = next((endpoint for endpoint in senders if address in endpoint.ips), None)
        if sender is None:
            self.notices.warn(
                tr("The source {address} does not belong to a pod, VM or node.", address=address)
            )
        elif line := trace_line(packet, sender.key):
            await self.navigator.visit("trace", line)
        else:
            self.notices.warn(tr("{protocol} packets cannot be traced.", protocol=packet.decoded.protocol))

    def exact_commands(self) -> list[str]:
        comment = "# writes a pcap stream; to read it, append: | tcpdump -nn -r -"
        return [*self._shell_commands, comment] if self._shell_commands else []
