"""The verdict on a traced packet, and the background work that completes it."""

import shlex
from collections.abc import Callable
from pathlib import Path

from textual.widgets import Static

from ko_tui.backend.access.recorded import RecordedPackets
from ko_tui.backend.commands.trace.command import add_openflow, start_host_reads, with_whole_answer
from ko_tui.backend.commands.trace.probe_faults import ProbeOutdated
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.debugger.fork import trace_beside
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.outdated import trace_requested_datapath
from ko_tui.ovn.effects import Part
from ko_tui.ovn.explain.model import Weight
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import padded, plain
from ko_tui.render.trace import export
from ko_tui.render.trace.commands import shell_commands
from ko_tui.render.trace.head import head_lines
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.demo_guide import Step, show_hint
from ko_tui.screens.frame.screen_query import TaskFrontend
from ko_tui.screens.registry import make_screen
from ko_tui.screens.trace.recent import remember_trace
from ko_tui.texts.i18n import for_shell, tr
from ko_tui.util.clock import to_record
from ko_tui.util.escaping import visible
from ko_tui.widgets.content import show_folded
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
lazy from ko_tui.backend.paths.trace.request import TraceRequest

TALL_TERMINAL_ROWS = 30
SHORT_VERDICT_ROWS = 3  # that advice and notes may fill, on a terminal with fewer rows
TALL_VERDICT_ROWS = 8
FRAME_ROWS = 12  # of the bars, the strip, and of the card of a stage


class VerdictScreen(BaseScreen):
    """A screen that holds a trace result, and shows its verdict in the widget ``#verdict``."""

    mode = "trace"
    file_suffixes = (".txt", ".json", ".kosnap")

    def __init__(self, result: Connection) -> None:
        super().__init__()
        self.result = result
        self.previous_result: Connection | None = None  # before the trace was repeated or edited
        self.failed_probe: Finding | None = None  # the verdict of the last one
        self.packets = RecordedPackets()  # the last probe and the last capture
        self.is_verdict_selected = False
        self.is_provisional = False  # until the whole path is read
        self.earlier_answer: Connection | None = None  # that the user has seen, perhaps for this packet
        self._completed = result  # the whole connection, without real packets
        self._waiting: Callable[[Connection], None] | None = None

    def show_result(self, result: Connection) -> None:
        """Show the same trace with more in it."""
        if result.outcome is not self.result.outcome:
            remember_trace(self, result.plan.request, result.outcome)
        self.result = result
        self.show_verdict()

    def show_hint(self, step: Step) -> None:
        """Show a step of the demo's guide, if it is about this connection."""
        show_hint(self, step, self.result.plan.source.key, self.result.plan.destination.key)

    def open_other(
        self, find_request: Callable[[Cluster], TraceRequest], first: Connection | None = None, flow: str = ""
    ) -> None:
        """Open the trace of another packet, with its fork from ``first``. ``flow`` is the UUID of one to select."""

        def trace(session: Cluster, cancel: Cancel) -> Connection:
            return trace_beside(session, find_request(session), first or self.result, cancel)

        def show(result: Connection) -> None:
            remember_trace(self, result.plan.request, result.outcome)
            self.app.push_screen(make_screen("trace result", result, previous=first, flow=flow))

        self.run_task("trace", trace, show, label=tr("tracing the other packet"), opens_screen=True)

    def when_complete(self, then: Callable[[Connection], None]) -> None:
        """Call ``then`` with the trace of the whole connection, as soon as that is read."""
        if "way-back" in self.tasks:
            self._waiting = then
        else:
            then(self._completed)

    def show_verdict(self) -> None:
        """Draw the verdict for the size of the terminal."""
        width, height = self.app.size
        rows = TALL_VERDICT_ROWS if height >= TALL_TERMINAL_ROWS else SHORT_VERDICT_ROWS
        spare = height - FRAME_ROWS - len(WholePath(self.result).rows(Weight.IDLE, is_unfolded=True))
        known = self._known_answer()
        lines = head_lines(
            known or self.result,
            width,
            max(rows, min(spare, TALL_VERDICT_ROWS)),
            self.first_keys(),
            is_provisional=self.is_provisional and not known,
        )
        if self.is_verdict_selected:
            lines[0] = [(padded(glyphs().crumb + plain(lines[0])[1:], width), "cursor")]
        show_folded(self.query_one("#verdict", Static), lines)

    def _known_answer(self) -> Connection | None:
        """Return the earlier answer in place of a provisional one, if it is for the same packet in a snapshot."""
        earlier = self.earlier_answer
        if not (self.is_provisional and earlier and self.session and not self.session.live):
            return None
        packets = {
            (plan.packet, plan.lb_dst, plan.request.hostname) for plan in (earlier.plan, self.result.plan)
        }
        return earlier if len(packets) == 1 else None

    def on_resize(self) -> None:
        if self.is_mounted:
            self.show_verdict()

    def add_return_path(self) -> None:
        """Complete the connection in the background."""
        result = self._completed = self.result
        self._waiting = None

        def add(checked: Connection) -> None:
            datapath = self.result.datapath  # it may have arrived meanwhile
            self._completed = checked
            self.is_provisional = False
            self.earlier_answer = None
            self.show_result(
                self._after_failed_probe(add_openflow(checked, datapath) if datapath else checked)
            )
            if self._waiting:
                self._waiting(checked)

        def check(session: Cluster, cancel: Cancel) -> Connection:
            frontend = TaskFrontend()
            start_host_reads(session, result.plan)
            checked = with_whole_answer(session, result, cancel, frontend)
            self.report_caveats(cancel, frontend.notes)
            return checked

        self.run_task("way-back", check, add, label=tr("reading the whole path"))

    def _after_failed_probe(self, result: Connection) -> Connection:
        """Return a new trace as not checked if it passes, since the last probe may have seen what it cannot."""
        if self.failed_probe is None or not result.works:
            return result
        return result.depending_on(Hop.of(Part.PROBE, "", Finding.of(ProbeOutdated(self.failed_probe.title))))

    def with_datapath(self, then: Callable[[DatapathTrace], object]) -> None:
        """Call ``then`` once the result has its trace through the nodes' OpenFlow tables."""
        result = self.result
        if result.datapath is not None:
            then(result.datapath)
            return

        def add(datapath: DatapathTrace) -> None:
            self.show_result(add_openflow(self.result, datapath))
            then(datapath)

        self.run_task(
            "datapath",
            lambda session, cancel: trace_requested_datapath(session, result.leg, cancel),
            add,
            label=tr("tracing on the nodes"),
            opens_screen=True,
        )

    def file_text(self, path: Path) -> str:
        info = self.session.info if self.session is not None else None
        return export.export(
            self.result, export.FORMATS.get(path.suffix, "text"), info, to_record(self.taken_at)
        )

    def save_text(self) -> str:
        return export.as_text(self.result)

    def exact_commands(self) -> list[str]:
        notes = [f"# {visible(note)}" for note in self.result.explained.notes]
        notes += [f"# > {visible(for_shell(step))}" for step in self.result.explained.next_steps]
        return [*shell_commands(self.result), *notes]

    def raw_text(self) -> tuple[str, str]:
        texts = (
            f"{shlex.join(part.plan.ovn_trace)}\n{part.flows.trace.text}" for part in self.result.path.legs
        )
        return "\n".join(texts), "trace"
