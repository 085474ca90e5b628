"""Packets of pods, VMs and nodes, decoded as they arrive, and saved to a pcap file when one is named."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from textual.containers import Grid
from textual.widget import Widget
from textual.widgets import Input

from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, plural, tr
from ko_tui.render.lines import Line, folded, plain
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.command_words import read_words
from ko_tui.screens.endpoint_matcher import EndpointMatcher
from ko_tui.screens.form import FormScreen
from ko_tui.screens.tasks import BackgroundTask
from ko_tui.util.regex import regex
from ko_tui.widgets.choice_list import ChoiceList, matches_title
from ko_tui.widgets.commands import Command
from ko_tui.widgets.form import Field, FieldInput
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import ListPanel, Panel
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.capture.decode import EndpointPacket
    from ko_tui.backend.capture.merger import PacketMerger
    from ko_tui.backend.cluster.inventory import Inventory
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel


TICK = 0.1  # seconds between looks at what has come: a flood must leave time for keys and for painting
KEPT = 100_000  # lines on the screen; the file has all
_LINE = regex(
    r"(?P<time>[\d:.]+ )(?P<place>\S+/\S+: )?(?P<protocol>(?:geneve .*?\| )?(?:vlan \d+ )?\S+ )"
    r"(?P<ends>\S* > \S* ?)(?P<rest>.*)"
)
_BAD = regex(r"\bRST\b|unreachable|time exceeded|too big|cut short")
NOTE = "# "  # begins a line that is no packet
FIELDS = (
    ("endpoint", "At", N_("pods, VMs or nodes, separated by commas"), ""),
    ("filter", "Filter", N_("optional, such as: tcp port 80 and host 10.16.0.5"), ""),
    ("count", "Count", N_("0: no limit"), ""),
    ("seconds", "Seconds", "60", "60"),
    ("file", N_("pcap file"), "none", ""),
)
WAITING = tr("Press Enter to start. Only packet headers are captured.")
NOT_LIVE = tr("A capture needs a live cluster, and this is a snapshot.")


class CaptureScreen(FormScreen):
    """The form for a capture, and its packets below."""

    mode = "capture"
    commands: ClassVar[tuple[Command, ...]] = (
        Command("capture.start", "a", N_("Start the capture"), N_("start"), action="start"),
        Command(
            "capture.trace", "t", N_("Trace the packet under the cursor"), N_("trace it"), action="trace"
        ),
        Command("capture.fields", "i", N_("Edit fields"), N_("fields"), action="fields"),
        Command("capture.filter", "slash", N_("Find in captured packets"), N_("/find"), action="filter"),
    )

    def __init__(self) -> None:
        super().__init__()
        self.seen = 0
        self._packets: dict[int, EndpointPacket] = {}  # by the number of their line
        self._order: PacketMerger | None = None
        self._commands: list[str] = []  # as lines for a shell, put there by the capture's thread
        self._arrived: deque[EndpointPacket | str] = (
            deque()
        )  # filled by the capture's thread: packets and notes
        self._capture: BackgroundTask | None = None  # once stopped, it still reports what became of its file

    def body(self) -> Iterable[Widget]:
        with Panel(title=tr("Capture"), id="capture-form"):
            with Grid(id="capture-fields"):
                for name, label, hint, value in FIELDS:
                    yield Field(name, label, hint=hint, value=value)
            yield ChoiceList(id="choices")
        yield ListPanel(TextView(tr(self._advice()), coloured, id="packets"), title=tr("Packets"))

    @property
    def saved(self) -> bool:
        """Return whether the cluster is a snapshot, which has no packets."""
        return self.session is not None and not self.session.live

    def _advice(self) -> str:
        return NOT_LIVE if self.saved else WAITING

    def set_up(self) -> None:
        self.choices.display = False
        self.field("endpoint").input.focus()
        self._timer = self.set_interval(TICK, self._show_arrived, pause=True)

    def crumbs(self) -> Sequence[str]:
        return (self.field("endpoint").value,)

    def show_result(self, answer: tuple[Inventory, EndpointMatcher]) -> None:
        if self.saved or (self.error_banner.error is not None and not self.seen):
            self.view.show_text(tr(self._advice()))
        self.mark_loaded(self.count_text)
        super().show_result(answer)

    def hints(self) -> Sequence[tuple[str, str]]:
        if isinstance(self.focused, FieldInput):
            return (
                ("enter", tr("take the match") if self.choices.marked else tr("start")),
                ("tab", tr("next field")),
            )
        return (("enter", tr("the packet")),) if self._packets else ()

    def open_line(self) -> None:
        if self.focused is self.view:
            self.action_packet()

    def list_view(self) -> LineView | None:
        return self.view

    def apply_args(self, words: str) -> None:
        """Fill in ``ENDPOINT [FILTER]``; with a filter or an option of ``ko-tui tcpdump`` start the capture at once."""
        given = read_words("capture", words)
        endpoint, _, expression = given.rest.partition(" ")
        self.field("endpoint").value = ",".join(filter(None, [endpoint, *given.options.get("--also", ())]))
        self.field("filter").value = expression.strip("'\"")
        for option, name in (("-c", "count"), ("--seconds", "seconds"), ("-w", "file")):
            if option in given.options:
                self.field(name).value = given.value(option)
        self.field("count" if expression else "filter").input.focus()
        if expression or given.options:
            self.action_start()

    # -- the form -------------------------------------------------------------------------------------------------

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        self.offer_choices()

    def offer_choices(self) -> None:
        focused = self.focused
        field = focused.query_ancestor(Field) if isinstance(focused, FieldInput) else None
        items = []
        if field is not None and field.field_name == "endpoint" and not self.saved:
            last = field.value.rpartition(",")[2].strip()
            if self.matcher.find(last) is None:
                items = self.matcher.choices(last, sources=True)
        self.choices.display = bool(items)
        self.choices.offer(matches_title(items), items, marked=bool(items) and bool(field and field.value))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        item = self.choices.current
        if self.begin_editing(self.field("endpoint").input):
            return
        if self.choices.marked and item is not None:
            field = self.field("endpoint")
            before = field.value.rpartition(",")[0]
            field.value = f"{before},{item.value}" if before else item.value
            self.offer_choices()
        else:
            self.action_start()

    async def action_back(self) -> None:
        if isinstance(self.focused, FieldInput):
            self.choices.display = False
            self.view.focus()
        else:
            await super().action_back()

    def action_fields(self) -> None:
        self.field("endpoint").input.focus()

    # -- capturing ------------------------------------------------------------------------------------------------

    def action_start(self) -> None:
        if self.saved:
            self.notices.show(NOT_LIVE, "warn")
            return
        values = {f.field_name: f.value for f in self.query(Field)}
        names = [n.strip() for n in values["endpoint"].split(",") if n.strip()]
        if not names:
            self.notices.show(tr("Enter a pod, VM or node first."), "warn")
            self.action_fields()
            return
        try:
            count = int(values["count"] or 0)
            seconds = int(values["seconds"] or 60)
        except ValueError:
            self.notices.show_error(UsageError(tr("Count and seconds must be numbers.")))
            return
        self.seen = 0
        self._packets.clear()
        self._order = None
        # New ones: an earlier capture that is being stopped may still fill its own.
        arrived = self._arrived = deque()
        commands = self._commands = []
        self.view.show_text("")
        self.view.focus()

        def question(session: Session, cancel: Cancel) -> list[str]:
            from ko_tui.backend.capture.merger import PacketMerger
            from ko_tui.backend.capture.tcpdump import CaptureRequest, capture, check_filter
            from ko_tui.backend.cluster.lookup import find_endpoint
            from ko_tui.util.files import check_free

            if values["file"]:
                check_free(Path(values["file"]), advice=N_("Choose another name."))
            namespace = session.default_namespace
            endpoints = tuple(find_endpoint(session, name, namespace) for name in names)
            request = CaptureRequest(
                endpoints, check_filter(values["filter"].split()), count, seconds, file=values["file"]
            )
            if len(endpoints) > 1:
                self._order = PacketMerger(len(endpoints))
            return capture(
                session,
                request,
                cancel=cancel,
                on_seen=arrived.append,
                on_note=arrived.append,
                on_command=commands.append,
            )

        self.run_task("capture", question, self._ended, label=tr("capturing"), on_error=self._failed)
        self._capture = self.tasks["capture"]
        self._timer.resume()

    def _show_arrived(self, over: bool = False) -> None:
        """Show what has arrived, packets of several captures in the order of their time; all of it when ``over``."""
        over = over or self._capture is None or self._capture.done.is_set()
        due: list[EndpointPacket] = []
        for _ in range(len(self._arrived)):
            item = self._arrived.popleft()
            if isinstance(item, str):
                self._show(due)
                due = []
                self._note(item)
            else:
                due += [item] if self._order is None else self._order.put(item)
        if self._order is not None:
            due += self._order.rest() if over else self._order.due()
        self._show(due)
        if over:
            self._timer.pause()

    def _show(self, packets: Sequence[EndpointPacket]) -> None:
        if not packets:
            return
        lines: list[str] = []
        full = False
        for seen in packets:
            self.seen += 1
            at = len(self.view.texts) + len(lines)
            if at < KEPT:
                self._packets[at] = seen
                lines.append(_line(seen, self._order is not None))
                full = at == KEPT - 1
        self.view.add_texts(lines)
        if full:
            file = self.field("file").value
            rest = (
                tr("the rest is in {file}", file=file)
                if file
                else "what follows is counted; a pcap file would keep it"
            )
            self._note(tr("Only {kept:,} lines are shown: {rest}.", kept=KEPT, rest=rest))
        self.count_text = plural(self.seen, "{count:,} packet", "{count:,} packets")
        self.update_title()

    def _ended(self, problems: list[str]) -> None:
        self._show_arrived(over=True)
        self.mark_loaded(plural(self.seen, "{count:,} packet", "{count:,} packets"))
        for problem in problems:
            self._note(problem)
        file = self.field("file").value
        content = "what came before" if problems else "it"
        words = (
            tr("Capture finished. {content} saved in {file}.", content=content, file=file)
            if file
            else tr("Capture finished.")
        )
        self.notices.show(words, "warn" if problems else "good")

    def _failed(self, error: KoError) -> None:
        """Tell the error below the packets, and in a window when there are none."""
        self._show_arrived(over=True)
        self.mark_loaded(plural(self.seen, "{count:,} packet", "{count:,} packets"))
        for text in (
            tr("{heading}: {problem}", heading=error.title, problem=error.what),
            error.next_step,
        ):
            if text:
                self._note(text)
        front = self.app.screen
        if self.seen or front is not self:
            (front if isinstance(front, BaseScreen) else self).notices.show(
                tr("Capture: {heading}.", heading=error.title), "bad"
            )
        else:
            self.notices.show_error(error)

    def _note(self, words: str) -> None:
        """Show a remark between the packets, folded to the width."""
        words = tr(words)
        width = self.view.outer_size.width - self.view.styles.scrollbar_size_vertical - len(NOTE)
        self.view.add_texts([NOTE + plain(row) for row in folded([[(words, "")]], width)])

    # -- one packet -----------------------------------------------------------------------------------------------

    def action_packet(self) -> None:
        seen = self._packets.get(self.view.cursor)
        if seen is None:
            self.notices.show(tr("Select a packet first, or press a to start a capture."), "warn")
            return
        from ko_tui.render.capture import packet_details
        from ko_tui.screens.text import TextScreen

        self.app.push_screen(
            TextScreen("capture", tr("packet"), "\n".join(map(tr, packet_details(seen).split("\n"))))
        )

    async def action_trace(self) -> None:
        """Trace a packet like the current one, from the endpoint that has its source address."""
        seen = self._packets.get(self.view.cursor)
        if seen is None:
            self.notices.show(tr("Select a packet first, or press a to start a capture."), "warn")
            return
        from ko_tui.ovn.packet import split_port
        from ko_tui.render.capture import trace_line

        address = split_port(seen.decoded.source)[0]
        sender = next((e for e in self.matcher.endpoints if address in e.ips and not e.traceable), None)
        if sender is None:
            self.notices.show(
                tr("The source {address} does not belong to a pod, VM or node.", address=address), "warn"
            )
        elif not (line := trace_line(seen, sender.key)):
            self.notices.show(
                tr("{protocol} packets cannot be traced.", protocol=seen.decoded.protocol), "warn"
            )
        else:
            await self.navigator.visit("trace", line)

    def exact_commands(self) -> list[str]:
        comment = "# what it writes is a pcap: | tcpdump -nn -r - shows it"
        return [*self._commands, comment] if self._commands else []


def _line(seen: EndpointPacket, many: bool) -> str:
    from ko_tui.render.capture import time_of_day

    place = f"{seen.endpoint.key}: " if many else ""
    return f"{time_of_day(seen.packet.time)} {place}{seen.decoded.line()}"


def coloured(line: str) -> Line:
    """Return a packet's line in tones: when, where, what; what refuses a connection stands out."""
    if line.startswith(NOTE):
        return [(line, "dim")]
    parts = _LINE.match(line)
    if parts is None:
        return [(line, "")]
    bad = _BAD.search(parts["rest"]) is not None
    return [
        (parts["time"], "dim"),
        (parts["place"] or "", "name"),
        (parts["protocol"], "accent"),
        (parts["ends"], "code"),
        (parts["rest"], "bad" if bad else ""),
    ]
