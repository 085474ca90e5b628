"""Dropped packets of the whole cluster, the hottest first; read again every few seconds while somebody looks."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.backend.drops.query import DropsResult
from ko_tui.backend.query import to_json
from ko_tui.i18n import N_, plural, tr
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.render.columns import node_column
from ko_tui.render.drops import (
    PACKET_CELLS,
    PACKET_HEADINGS,
    age_text,
    drop_lines,
    drop_tone,
    packet_lines,
    rate_text,
    top_rule,
)
from ko_tui.render.sparkline import sparkline
from ko_tui.screens.command_words import read_words
from ko_tui.screens.confirmation import check_write_mode, confirm_change
from ko_tui.screens.jumps import open_logical_flow
from ko_tui.screens.links import flow_object
from ko_tui.screens.table import DetailsScreen, R, filter_command
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.line_table import Column, LineTable, haystack_of
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.drops.counters import DropReport, RuleDrops
    from ko_tui.backend.drops.details import DropDetails
    from ko_tui.backend.drops.packets import DroppedPacket
    from ko_tui.backend.drops.sampling import SamplingSummary
    from ko_tui.backend.operations.temporary.drop_sampling import SamplingPlan
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.render.lines import Line, Tone
    from ko_tui.screens.links import ObjectLookup

FIRST_SECONDS = 2.0  # after the first reading, which has no rates
LEAST_SECONDS = 2
NODES_A_SECOND = 20  # that are asked at most, on average
MINUTE = 60
KEPT = 5000  # dropped packets that are listed
TICK = 0.5  # seconds between looks at those that have come


class RuleScreen(DetailsScreen[R]):
    """A table of what was dropped, with the rule behind its current row in the pane."""

    mode = "drops"
    enter_hint = "rule"

    def __init__(self, lines_of: Callable[[R, DropDetails | None], list[Line]]) -> None:
        """``lines_of`` returns what the pane shows of a row; the details come later than the rest."""
        super().__init__()
        self.lines_of = lines_of
        self._details: dict[object, DropDetails] = {}

    def rule_of(self, row: R) -> tuple[str, ObjectRef | None]:
        """Return the cookie of the flow that drops, and the object behind it."""
        raise NotImplementedError

    def show_details(self) -> None:
        row = self.table.current
        if not self.pane.display or row is None:
            self.pane.show(())
            return
        cookie, owner = self.rule_of(row)
        rule = (cookie, owner_label(owner))
        details = self._details.get(rule)
        self.pane.show(self.lines_of(row, details), stay=True)
        if details is not None:
            return

        def question(session: Session, _cancel: Cancel) -> DropDetails:
            from ko_tui.backend.drops.details import drop_details

            return drop_details(session, cookie, owner)

        def arrived(details: DropDetails) -> None:
            self._details[rule] = details
            self.show_details()

        self.run_task("details", question, arrived)


class DropsScreen(RuleScreen["RuleDrops"]):
    """A line for each rule that drops packets on a node."""

    topic = "drops"
    activity = tr("reading the counters of all nodes")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("drops.details", "d", N_("Toggle details of the selected drop"), action="details"),
        Command(
            "drops.trace", "t", N_("Trace a packet that the rule drops"), N_("trace it"), action="trace_it"
        ),
        Command(
            "drops.unfold",
            "v",
            N_("Show or hide routine drops (multicast and the like)"),
            N_("all"),
            action="all",
        ),
        Command(
            "drops.packets", "m", N_("List each dropped packet as it comes"), N_("packets"), action="packets"
        ),
        Command("drops.pause", "U", N_("Pause or resume automatic refresh"), N_("pause"), action="pause"),
        Command("drops.logical", "P", N_("Open its logical flow"), N_("flow"), action="logical"),
        object_command("drops"),
        logs_command("drops"),
        Command("drops.pane", "tab", N_("Switch between list and details"), action="other_pane"),
        filter_command("drops"),
    )

    def __init__(self) -> None:
        super().__init__(lambda drop, details: drop_lines(drop, details, self.table.rows))
        self.drops: DropReport | None = None
        self.everything = False
        self._series: dict[object, deque[float]] = {}

    def body(self) -> Iterable[Widget]:
        columns: list[Column[RuleDrops]] = [
            Column(N_("RATE"), rate_text, "strong", 6, 10, right=True, key=lambda d: -(d.per_second or 0)),
            Column(N_("LAST MINUTE"), self._trend, "accent", 11, 12, rank=5),
            Column(N_("TOTAL"), lambda d: f"{d.packets:,}", "", 6, 13, right=True, key=lambda d: -d.packets),
            node_column(lambda d: d.node, rank=2),
            Column(N_("WHERE"), lambda d: d.where, "", 10, 48, rank=3, middle=True),
            Column(N_("RULE"), lambda d: tr(d.rule), drop_tone, 24, 90, is_answer=True),
            Column(N_("OBJECT"), lambda d: d.owner_label, "name", 18, 44, middle=True),
            Column(N_("AGE"), age_text, "dim", 5, 6, rank=4, right=True, key=lambda d: d.seconds),
        ]
        table = LineTable(
            columns, identity=lambda d: d.key, empty=N_("Reading the drop counters of all nodes."), id="drops"
        )
        yield from self.panes(
            table,
            SidePane(id="details", title=tr("Rule")),
            tr("Dropped packets, by rule and node"),
        )

    def apply_args(self, words: str) -> None:
        """Show what ``ko-tui drops WORDS`` lists; other words are a filter."""
        given = read_words("drops", words)
        self.everything = "--all" in given.options
        self._show()
        super().apply_args(given.rest)

    def _trend(self, drop: RuleDrops) -> str:
        return sparkline([0.0, *self._series.get(drop.key, ())], 12) if drop.key in self._series else ""

    # -- reading ----------------------------------------------------------------------------------------------

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> DropReport:
        from ko_tui.backend.drops.counters import read_drop_counters

        return read_drop_counters(session, self.drops, cancel=cancel)

    def show_result(self, answer: DropReport) -> None:
        is_first = self.drops is None
        self.drops = answer
        self._note_rates(answer)
        self._show()
        if answer.failed:
            nodes = ", ".join(answer.failed)
            self.notices.show(tr("Not read: {nodes}. Press R for the reasons.", nodes=nodes), "warn")
        elif answer.rules_error:
            self.notices.show(tr("Without rules and objects: {why}", why=answer.rules_error), "warn")
        elif is_first and (top := top_rule(self.table.rows)):
            self.notices.show(top)

    def _note_rates(self, drops: DropReport) -> None:
        """Keep the rates of the last minute."""
        if drops.seconds is None:
            return
        most = max(2, round(MINUTE / max(1.0, self.refresh_interval())))
        current = {drop.key: drop.per_second or 0.0 for drop in drops.rows}
        for key, rate in current.items():
            if rate or key in self._series:
                self._series.setdefault(key, deque(maxlen=most)).append(rate)
        self._series = {key: rates for key, rates in self._series.items() if key in current and any(rates)}

    def refresh_interval(self) -> float:
        """The more nodes, the longer; the first reading has no rates, and a saved cluster counts nothing more."""
        if self.session is not None and not self.session.live:
            return 0
        if self.drops is not None and self.drops.seconds is None:
            return FIRST_SECONDS
        nodes = self.drops.nodes if self.drops is not None else 0
        return max(LEAST_SECONDS, self.ko.settings.drops_seconds, nodes / NODES_A_SECOND)

    def _show(self) -> None:
        if self.drops is None:
            return
        rows = [drop for drop in self.drops.rows if self.everything or not drop.routine]
        if not rows:
            self.table.empty = "No packets were dropped."
        self.table.show(rows, follow=not self.pane.display)
        hidden = len(self.drops.rows) - len(rows)
        count = plural(len(rows), "{count} counter", "{count} counters by node", none="no drops")
        if hidden:
            count = tr("{count}, {hidden} routine ones hidden", count=count, hidden=hidden)
        self.mark_loaded(count, self.drops.taken_at)
        self.show_details()

    def action_all(self) -> None:
        self.everything = not self.everything
        self._show()
        if self.drops is not None and not any(drop.routine for drop in self.drops.rows):
            self.notices.explain_key(tr("There are no routine drops."))

    # -- one drop ---------------------------------------------------------------------------------------------

    def rule_of(self, row: RuleDrops) -> tuple[str, ObjectRef | None]:
        return row.flow.cookie, row.owner

    def action_trace_it(self) -> None:
        """Fill in the trace builder as far as the rule's match tells."""
        drop = self.selected_row()
        if drop is None:
            return

        def question(session: Session, _cancel: Cancel) -> str:
            from ko_tui.backend.drops.details import trace_form_line

            return trace_form_line(session, drop)

        def arrived(words: str) -> None:
            if words:
                self.navigator.begin_visit("trace", words)
            else:
                self.notices.show(
                    tr("This rule is not for a single pod or address. Press 3 to enter a packet."), "warn"
                )

        self.run_task("packet", question, arrived, label=tr("resolving the packet"), opens_screen=True)

    def action_packets(self) -> None:
        """Ask before OVN's configuration is changed for it."""
        if self.session is not None and not self.session.live:
            self.notices.show(tr("Listing each packet needs a live cluster, and this is a snapshot."), "warn")
            return
        if not check_write_mode(
            self, tr("Listing each packet changes the configuration of OVN, and ko-tui is read-only.")
        ):
            return
        known = self.drops.nodes if self.drops is not None else 0
        node = self.current_node()

        def question(session: Session, _cancel: Cancel) -> SamplingPlan:
            from ko_tui.backend.operations.temporary.drop_sampling import MAX_NODES, plan_sampling

            return plan_sampling(session, [node] if known > MAX_NODES and node else ())

        def arrived(plan: SamplingPlan) -> None:
            lines: list[Line] = [[(tr(line), "warn")] for line in plan.effect.split("\n")]
            confirm_change(self, lines, plan.target, lambda: self.app.push_screen(PacketsScreen(plan)))

        self.run_task("plan", question, arrived, label=tr("checking drop sampling"), opens_screen=True)

    def action_logical(self) -> None:
        drop = self.selected_row()
        if drop is None:
            return
        if drop.logical_match:
            open_logical_flow(self, drop.flow.match, drop.stage, drop.flow.cookie)
        else:
            self.notices.show(tr("No logical flow: ovn-controller created this flow itself."), "warn")

    def object_of(self, row: RuleDrops) -> ObjectLookup:
        cookie = row.flow.cookie
        owner = row.owner
        return owner and (lambda session: flow_object(session, cookie) or owner)

    # -- what is copied and saved -----------------------------------------------------------------------------

    def raw_text(self) -> tuple[str, str]:
        if self.drops is None:
            return "", "plain"
        return json_text(to_json(DropsResult.of(self.drops)), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        return ["ko-tui drops --once", *self.drops.commands] if self.drops is not None else []


class PacketsScreen(RuleScreen["DroppedPacket"]):
    """Dropped packets as they come, the newest first. OVN is configured as before once the screen is left."""

    crumb = tr("packets")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("packets.details", "d", N_("Toggle details of the selected packet"), action="details"),
        Command("packets.trace", "t", N_("Trace this packet"), N_("trace it"), action="trace_it"),
        Command("packets.logical", "P", N_("Open its logical flow"), N_("flow"), action="logical"),
        object_command("packets"),
        Command("packets.pane", "tab", N_("Switch between list and details"), action="other_pane"),
        filter_command("packets"),
    )  # fmt: skip

    def __init__(self, plan: SamplingPlan | None = None) -> None:
        super().__init__(packet_lines)
        self._plan = plan
        self._count = self._lost = self._told = 0
        # Filled by the thread that receives them.
        self._arrived: deque[DroppedPacket] = deque()
        self._texts: deque[str] = deque()
        self._kept: deque[DroppedPacket] = deque(maxlen=KEPT)
        self._haystack: deque[str] = deque(maxlen=KEPT)

    def body(self) -> Iterable[Widget]:
        widths = ((12, 12), (16, 40), (16, 40), (5, 8), (8, 26), (24, 90))
        tones: tuple[Tone, ...] = ("dim", "name", "name", "", "dim", "bad")
        columns: list[Column[DroppedPacket]] = [
            node_column(cell, rank=3)
            if title == "NODE"
            else Column(title, cell, tone, *width, middle=0 < number < 5, is_answer=tone == "bad")
            for number, (title, cell, tone, width) in enumerate(
                zip(PACKET_HEADINGS, PACKET_CELLS, tones, widths, strict=True)
            )
        ]
        table = LineTable(columns, empty=N_("Waiting for dropped packets."), id="packets")
        yield from self.panes(
            table,
            SidePane(id="details", title=tr("Rule")),
            tr("Dropped packets, the newest first"),
        )

    def rule_of(self, row: DroppedPacket) -> tuple[str, ObjectRef | None]:
        return row.cookie, row.owner

    def load(self, *, fresh: bool = False) -> None:
        """Begin to receive; once begun it goes on until the screen is left or ctrl+c."""
        plan = self._plan
        if plan is None:
            return
        self._plan = None

        def question(session: Session, cancel: Cancel) -> SamplingSummary:
            from ko_tui.backend.drops.sampling import sample_dropped_packets

            def on_lost(count: int) -> None:
                self._lost = count

            return sample_dropped_packets(
                session,
                plan,
                cancel=cancel,
                on_packets=self._arrived.extend,
                on_lost=on_lost,
                on_text=self._texts.append,
            )

        self.run_task("packets", question, self._ended, label=tr("receiving"), cleans_up=True)
        self.set_interval(TICK, self._show_arrived)

    def _show_arrived(self) -> None:
        while self._texts:
            self.notices.show(self._texts.popleft())
        if not self._arrived and self._lost == self._told:
            return
        new = [self._arrived.popleft() for _ in range(len(self._arrived))]
        new = [packet for packet in new if not packet.routine]
        self._count += len(new)
        self._kept.extendleft(new)
        self._haystack.extendleft(haystack_of(new[-KEPT:], self.table.columns))
        is_first = self.table.current is None
        self.table.show(tuple(self._kept), list(self._haystack), follow=not self.pane.display)
        if is_first:  # the pane may have been opened before
            self.show_details()
        self._told = self._lost
        if self._count > KEPT >= self._count - len(new):
            self.notices.show(tr("Only the newest {kept:,} packets are listed.", kept=KEPT), "warn")
        count = plural(self._count, "{count:,} packet", "{count:,} packets")
        if self._lost:
            count = tr("{packets}, {lost:,} lost", packets=count, lost=self._lost)
        self.mark_loaded(count)

    def _ended(self, watched: SamplingSummary) -> None:
        self._lost = watched.lost
        self._show_arrived()
        if watched.left:
            left = "; ".join(watched.left)
            self.notices.show(
                tr("left in the cluster: {name}; remove it with the operation cleanup", name=left), "bad"
            )
        else:
            self.notices.show(tr("Stopped. OVN is configured as before."), "good")

    def action_trace_it(self) -> None:
        packet = self.selected_row()
        if packet is not None:
            self.navigator.begin_visit("trace", packet.trace_form_line)

    def action_logical(self) -> None:
        packet = self.selected_row()
        if packet is None:
            return
        if packet.stage.startswith("l"):
            open_logical_flow(self, f"metadata={packet.datapath:#x}", packet.stage, packet.cookie)
        else:
            self.notices.show(tr("No logical flow: ovn-controller created this flow itself."), "warn")

    def object_of(self, row: DroppedPacket) -> ObjectLookup:
        return row.owner

    def raw_text(self) -> tuple[str, str]:
        return "\n".join(json_text(to_json(packet)) for packet in self._kept), "plain"

    def exact_commands(self) -> list[str]:
        return ["ko-tui --allow-write drops --packets"]
