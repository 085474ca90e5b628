"""The list of all drops: the drop counters of all nodes, read every few seconds while it is in front."""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.commands.drops.counters import DropReport, RuleDrops
from ko_tui.backend.commands.drops.details import trace_form_line
from ko_tui.backend.commands.drops.faults import KernelUnread, NodesWaiting
from ko_tui.backend.commands.drops.query import Drops, DropsResult
from ko_tui.backend.commands.query import Result, to_json
from ko_tui.render.columns import Column, node_column
from ko_tui.render.drops import age_text, drop_lines, drop_tone, top_rule, uncounted_text
from ko_tui.render.flows.traffic import rate_text
from ko_tui.render.lines import Piece, plain
from ko_tui.screens.frame.age import age_piece, is_old
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.jumps import open_logical_flow
from ko_tui.screens.frame.links import flow_object
from ko_tui.screens.frame.object_menu import logs_action, object_row
from ko_tui.screens.frame.prompt.words import split_filter, split_words
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import DetailsScreen, filter_command, pane_command, pause_command
from ko_tui.syntax.query_parser import CommandLineParser
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.escaping import json_text
from ko_tui.widgets import bars
from ko_tui.widgets.commands import Command, logs_command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.menu import Action, Menu
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel

FIRST_SECONDS = 2.0  # until the second reading, which is the first with rates
REFRESH_SECONDS = 5  # between two readings
NODES_PER_TURN = 16
IDLE_SECONDS = 25.0  # between two readings while no key is pressed


class DropsScreen(DetailsScreen[RuleDrops]):
    """A row for each rule that drops packets on a node, the busiest first. It opens on the ``selected`` one."""

    mode = "drops"
    topic = "drops"
    activity = N_("reading the counters of all nodes")
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command(
            "drops.unfold",
            Shortcut.UNFOLD,
            N_("Show or hide routine drops (such as multicast)"),
            action="all",
        ),
        pause_command("drops"),
        logs_command("drops"),
        pane_command("drops"),
        filter_command("drops"),
    )

    def __init__(self, selected: RuleDrops | None = None) -> None:
        super().__init__()
        self._selected = selected
        self._result: DropsResult | None = None
        self.shows_routine = selected is not None and selected.in_kernel  # it is routine until it grows

    def body(self) -> Iterable[Widget]:
        columns: list[Column[RuleDrops]] = [
            Column(
                N_("RATE"),
                lambda row: rate_text(row.per_second),
                "strong",
                6,
                10,
                right=True,
                key=lambda row: -(row.per_second or 0),
            ),
            Column(
                N_("TOTAL"),
                lambda row: f"{row.packets:,}",
                "",
                6,
                13,
                right=True,
                key=lambda row: -row.packets,
            ),
            node_column(lambda row: row.node, rank=2),
            Column(N_("WHERE"), lambda row: row.where, "", 10, 48, rank=3, middle=True),
            Column(N_("RULE"), lambda row: tr(row.rule), drop_tone, 34, 90, is_answer=True),
            Column(N_("OBJECT"), lambda row: row.owner_label, "name", 18, 44, is_answer=True),
            Column(N_("AGE"), age_text, "dim", 5, 6, rank=4, right=True, key=lambda row: row.seconds),
        ]
        table = LineTable(
            columns,
            identity=lambda row: row.key,
            empty=N_("Reading the drop counters of all nodes."),
            id="drops",
        )
        return self.panes(
            table, SidePane(id="details", title=tr("Rule")), tr("Dropped packets, by rule and node")
        )

    def apply_args(self, args: str) -> None:
        """Show what ``ko-tui drops ARGS`` lists. Text after a slash is a filter."""
        words, text = split_filter(args)
        given = CommandLineParser("drops").parse_command([], split_words(words)).options
        self.shows_routine = given.all
        self._show_rows()
        super().apply_args(text)

    @property
    def drops(self) -> DropReport | None:
        """The last reading."""
        return self._result.report if self._result is not None else None

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Result:
        if self._selected is not None:
            return run_query(self, Drops(previous=self.drops, node=(self._selected.node,)), session, cancel)
        if fresh or self.drops is None:
            return run_query(self, Drops(previous=self.drops), session, cancel)
        with background_work():
            return run_query(self, Drops(previous=self.drops, max_nodes=NODES_PER_TURN), session, cancel)

    def refresh_interval(self) -> float:
        """Return the usual interval, once there are rates. A snapshot is not refreshed."""
        if self.session is not None and not self.session.live:
            return 0
        if self.drops is not None and self.drops.seconds is None:
            return FIRST_SECONDS
        return REFRESH_SECONDS

    def idle_interval(self) -> float:
        return IDLE_SECONDS

    def facts(self) -> list[Piece]:
        """Add how many nodes were not read yet, else the age of the oldest counters, if nodes were left out."""
        drops = self.drops
        if drops is None or not drops.left_out:
            return super().facts()
        if unread := sum(node not in drops.tried_at for node in drops.left_out):
            return [
                (plural(unread, "{count} node not read yet", "{count} nodes not read yet"), "warn"),
                *super().facts(),
            ]
        read_at = min(drops.tried_at[node] for node in drops.left_out)
        text = tr("oldest node: {age}", age=bars.age_text(read_at))
        return [*super().facts(), age_piece(text, old=is_old(self.session, read_at))]

    def show_result(self, result: DropsResult) -> None:
        report = result.report
        is_first = self.drops is None
        is_first_rate = self.drops is not None and self.drops.seconds is None and report.seconds is not None
        self._result = result
        self._show_rows()
        if is_first and (selected := self._selected):
            self.open_details_of(lambda row: row.key == selected.key)
        self._show_notice(report, is_first=is_first, is_first_rate=is_first_rate)

    def _show_notice(self, report: DropReport, *, is_first: bool, is_first_rate: bool) -> None:
        if report.faults:
            self.notices.warn(join(". ", (report.faults[0].title, report.faults[0].next_step)))
        elif report.failed:
            self.notices.warn(
                tr("Not read: {nodes}. Type :raw for the reasons.", nodes=", ".join(report.failed))
            )
        elif report.rules_error:
            self.notices.warn(tr("Rules and objects are not shown: {why}", why=report.rules_error))
        elif is_first and (
            unread := [each for each in report.unread if isinstance(each.fault, KernelUnread)]
        ):
            self.notices.warn(unread[0].title)
        elif is_first and not self._selected and (summary := top_rule(self.table.rows)):
            self.notices.show(summary)
        elif is_first_rate:  # the rates replace the summary of the totals
            self.notices.show("" if report.dropped else uncounted_text())

    def _show_rows(self) -> None:
        if self.drops is None:
            return
        rows = [drop for drop in self.drops.rows if self.shows_routine or not drop.routine]
        if not rows:
            self.table.empty = _empty_text(self.drops)
        self.table.show(rows, follow=not self.pane.display)
        count = plural(len(rows), "{count} counter", "{count} counters", none="no drops")
        if not rows and self._result is not None and _is_unknown(self._result):
            count = tr("not checked")
        if self.drops.faults:
            count = plural(
                len(self.drops.faults), "{count} node without tunnels", "{count} nodes without tunnels"
            )
        if hidden := len(self.drops.rows) - len(rows):
            count = tr("{count}, {hidden} hidden", count=count, hidden=hidden)
        self.mark_loaded(count, self.drops.taken_at)
        self.show_details()

    def crumbs(self) -> Sequence[str]:
        return (self._selected.node if self._selected else "",)

    def menu_of(self, row: RuleDrops) -> Menu:
        return drop_menu(self, row, self.table.rows)

    async def action_back(self) -> None:
        await (self.navigator.back() if self._selected else super().action_back())

    def action_all(self) -> None:
        self.shows_routine = not self.shows_routine
        self._show_rows()
        if self.drops is not None and not any(drop.routine for drop in self.drops.rows):
            self.notices.explain_key(tr("There are no routine drops."))

    def show_details(self) -> None:
        row = self.table.current
        if not self.pane.display or row is None:
            self.pane.show(())
            return
        self.pane.show(drop_lines(row, self.table.rows), stay=True)

    def raw_text(self) -> tuple[str, str]:
        if self.drops is None:
            return "", "plain"
        return json_text(to_json(self._result), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        return ["ko-tui drops", *self.drops.commands] if self.drops is not None else []


def drop_menu(screen: BaseScreen, drop: RuleDrops, rows: Sequence[RuleDrops] = ()) -> Menu:
    """Return the menu of a rule that drops packets on a node. ``rows`` are those of all nodes."""
    actions = [
        Action(
            tr("Start a trace from what the rule matches"),
            partial(_trace_dropped_packet, screen, drop),
            Shortcut.TRACE,
        )
    ]
    if drop.logical_match or drop.flow.table is not None:
        actions.append(Action(tr("Show its flow"), partial(_open_flow, screen, drop), Shortcut.LOGICAL_FLOWS))
    if drop.owner:
        actions.append(object_row(screen, drop.owner))
        yaml = partial(
            screen.inspector.open_object, lambda session: flow_object(session, drop.flow.cookie) or drop.owner
        )
        actions.append(Action(tr("Show its object as YAML"), yaml, Shortcut.OBJECT))
    actions.append(logs_action(screen, tr("Follow the logs of {node}", node=drop.node), drop.node))
    title = tr("Drops on {node}", node=drop.node)
    return Menu(title, actions, lambda _: [line for line in drop_lines(drop, rows) if plain(line)], drop.key)


def _trace_dropped_packet(screen: BaseScreen, drop: RuleDrops) -> None:
    """Fill in the trace form from the match of a rule."""

    def open_form(args: str) -> None:
        if args:
            screen.navigator.begin_visit("trace", args)
        else:
            screen.notices.warn(
                tr("This rule is not for a single pod or address. Press 3 to enter a packet.")
            )

    screen.run_task(
        "packet",
        lambda session, _cancel: trace_form_line(session, drop),
        open_form,
        label=tr("resolving the packet"),
        opens_screen=True,
    )


def _open_flow(screen: BaseScreen, drop: RuleDrops) -> None:
    if drop.logical_match:
        open_logical_flow(screen, drop.flow.match, drop.stage, drop.flow.cookie)
    else:
        screen.navigator.begin_visit("openflow", f"{drop.node} table={drop.flow.table}")


def _is_unknown(result: DropsResult) -> bool:
    """Return whether drops may have been missed. Nodes that only wait for their turn have a fact of their own."""
    return result.ok is None and not all(isinstance(each.fault, NodesWaiting) for each in result.findings)


def _empty_text(drops: DropReport) -> str:
    if drops.faults:
        return tr("Packets for a broken tunnel are lost without being counted")
    if drops.unread:
        return tr("No packets were dropped on the nodes that were read.")
    return tr("No packets were dropped.")
