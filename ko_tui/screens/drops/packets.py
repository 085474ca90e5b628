"""The live list of dropped packets, from OVN's drop sampling."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.backend.commands.drops.packets import DroppedPacket
from ko_tui.backend.commands.drops.sampling import SamplingSummary, sample_dropped_packets
from ko_tui.backend.commands.query import to_json
from ko_tui.i18n import N_, plural, tr
from ko_tui.render.columns import Column, node_column
from ko_tui.render.drops import PACKET_CELLS, PACKET_HEADINGS, packet_lines
from ko_tui.screens.drops.rule_screen import NO_LOGICAL_FLOW, RuleScreen
from ko_tui.screens.jumps import open_logical_flow
from ko_tui.screens.table import filter_command, pane_command
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_table import LineTable, haystack_of
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.commands.drops.details import DropDetails
    from ko_tui.backend.commands.operations.temporary.drop_sampling import SamplingPlan
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.render.lines import Line
    from ko_tui.screens.links import ObjectLookup

MAX_PACKETS = 5000
FLUSH_SECONDS = 0.5  # packets are shown in batches


class PacketsScreen(RuleScreen[DroppedPacket]):
    """Dropped packets as they arrive, the newest first. Leaving the screen restores OVN's configuration."""

    crumb = N_("packets")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("packets.details", Shortcut.DETAILS, N_("Toggle details of the selected packet")),
        Command("packets.trace", Shortcut.TRACE, N_("Trace this packet"), N_("trace it")),
        Command("packets.logical", Shortcut.LOGICAL_FLOWS, N_("Open its logical flow"), N_("flow")),
        object_command("packets"),
        pane_command("packets"),
        filter_command("packets"),
    )

    def __init__(self, plan: SamplingPlan | None = None) -> None:
        super().__init__()
        self._plan = plan  # None once sampling has started
        self._count = 0
        self._lost_shown = 0
        self._packets: deque[DroppedPacket] = deque(maxlen=MAX_PACKETS)
        self._row_texts: deque[str] = deque(maxlen=MAX_PACKETS)
        # The sampling thread writes these.
        self._lost = 0
        self._packet_queue: deque[DroppedPacket] = deque()
        self._text_queue: deque[str] = deque()

    def body(self) -> Iterable[Widget]:
        table = LineTable(_columns(), empty=N_("Waiting for dropped packets."), id="packets")
        return self.panes(
            table, SidePane(id="details", title=tr("Rule")), tr("Dropped packets, newest first")
        )

    def load(self, *, fresh: bool = False) -> None:
        """Start sampling, once. It runs until the screen is left or ctrl+c is pressed."""
        if self._plan is None:
            return
        sample = partial(self._sample, self._plan)
        self._plan = None
        self.run_task("packets", sample, self._finished, label=tr("receiving"), cleans_up=True)
        self.set_interval(FLUSH_SECONDS, self._flush)

    def _sample(self, plan: SamplingPlan, session: Cluster, cancel: Cancel) -> SamplingSummary:
        def set_lost(count: int) -> None:
            self._lost = count

        return sample_dropped_packets(
            session,
            plan,
            cancel=cancel,
            on_packets=self._packet_queue.extend,
            on_lost=set_lost,
            on_text=self._text_queue.append,
        )

    def _flush(self) -> None:
        """Show what the thread has queued."""
        while self._text_queue:
            self.notices.show(self._text_queue.popleft())
        if not self._packet_queue and self._lost == self._lost_shown:
            return
        queued = [self._packet_queue.popleft() for _ in range(len(self._packet_queue))]
        self._add_rows([packet for packet in queued if not packet.routine])
        self._lost_shown = self._lost
        count = plural(self._count, "{count:,} packet", "{count:,} packets")
        if self._lost:
            count = tr("{packets}, {lost:,} lost", packets=count, lost=self._lost)
        self.mark_loaded(count)

    def _add_rows(self, packets: list[DroppedPacket]) -> None:
        was_empty = self.table.current is None
        self._packets.extendleft(packets)
        self._row_texts.extendleft(haystack_of(packets[-MAX_PACKETS:], self.table.columns))
        self.table.show(tuple(self._packets), list(self._row_texts), follow=not self.pane.display)
        if was_empty:  # the pane may be open already
            self.show_details()
        if self._count <= MAX_PACKETS < self._count + len(packets):
            self.notices.warn(tr("Only the newest {kept:,} packets are listed.", kept=MAX_PACKETS))
        self._count += len(packets)

    def _finished(self, summary: SamplingSummary) -> None:
        self._lost = summary.lost
        self._flush()
        if names := "; ".join(summary.left):
            self.notices.show(
                tr("left in the cluster: {name}; remove it with the cleanup operation", name=names), "bad"
            )
        else:
            self.notices.show(tr("Stopped. The OVN configuration was restored."), "good")

    def rule_of(self, row: DroppedPacket) -> tuple[str, ObjectRef | None]:
        return row.cookie, row.owner

    def detail_lines(self, row: DroppedPacket, details: DropDetails | None) -> list[Line]:
        return packet_lines(row, details)

    def action_trace(self) -> None:
        if (packet := self.selected_row()) is not None:
            self.navigator.begin_visit("trace", packet.trace_form_line)

    def action_logical(self) -> None:
        packet = self.selected_row()
        if packet is None:
            return
        if packet.stage.startswith("l"):  # ls_ or lr_
            open_logical_flow(self, f"metadata={packet.datapath:#x}", packet.stage, packet.cookie)
        else:
            self.notices.warn(tr(NO_LOGICAL_FLOW))

    def object_of(self, row: DroppedPacket) -> ObjectLookup:
        return row.owner

    def raw_text(self) -> tuple[str, str]:
        return "\n".join(json_text(to_json(packet)) for packet in self._packets), "plain"

    def exact_commands(self) -> list[str]:
        return ["ko-tui --allow-write drops --packets"]


def _columns() -> list[Column[DroppedPacket]]:
    """Return the columns of ``ko-tui drops --packets``, with tones and widths."""
    time, source, destination, protocol, node, rule = zip(PACKET_HEADINGS, PACKET_CELLS, strict=True)
    return [
        Column(*time, "dim", 12, 12),
        Column(*source, "name", 16, 40, middle=True),
        Column(*destination, "name", 16, 40, middle=True),
        Column(*protocol, "", 5, 8, middle=True),
        node_column(node[1], rank=3),
        Column(*rule, "bad", 24, 90, is_answer=True),
    ]
