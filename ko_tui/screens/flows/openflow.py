"""The OpenFlow flows of br-int on one node, with their logical stages and rates."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import ClassVar, NamedTuple, Self

from ko_tui.backend.access.source import NODES
from ko_tui.backend.commands.drops.tables import counted_tables
from ko_tui.backend.model.flows.groups import node_groups
from ko_tui.backend.model.flows.openflow import NodeFlows, dump_flows, ovs_nodes
from ko_tui.backend.model.flows.openflow_tables import stage_of
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.backend.model.names.name_suggestions import require_node
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.errors import KoError
from ko_tui.ovn.output.dump_flows import OpenFlow, Rate, rates
from ko_tui.render.flows.openflow_rules import OpenFlowRules
from ko_tui.screens.flows.browser import BROWSER_COMMANDS, BrowserScreen
from ko_tui.screens.flows.openflow_filter import filter_flows
from ko_tui.screens.frame.jumps import open_logical_flow
from ko_tui.screens.frame.links import flow_object
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command, logs_command
from ko_tui.widgets.menu import Action, command_actions
from ko_tui.widgets.rule_lists import NO_TABLE
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.screens.frame.links import ObjectLookup

MAX_DESCRIBED_FLOWS = 10_000  # with more, the filter searches only the raw flows and the names in them


class LoadedDump(NamedTuple):
    """The flows of a node. ``texts`` caches what the filter searches besides the raw flow, by that flow."""

    rules: OpenFlowRules
    rates: Sequence[Rate]
    tables: Sequence[RuleTable[Rate]]
    texts: dict[str, str]

    def matching(self, text: str, *, only_drops: bool = False) -> list[RuleTable[Rate]]:
        """Return the tables with the flows that match a filter."""
        dump = self.rules.dump
        flows = list(filter(self.rules.drops, self.rates)) if only_drops else self.rates
        matches = filter_flows(flows, text, lambda rate: stage_of(dump, rate.flow), self._text)
        return counted_tables(dump, matches)

    def _text(self, rate: Rate) -> str:
        raw = rate.flow.raw
        if raw not in self.texts:
            row = self.rules.row(rate).text if len(self.rates) <= MAX_DESCRIBED_FLOWS else ""
            self.texts[raw] = " ".join([row, *self.rules.names_in(rate.flow)])
        return self.texts[raw]


class NodeFlowsScreen(BrowserScreen[Rate]):
    """The flows of a node, filtered by ``text`` at first. From the second dump on they have rates."""

    mode = "openflow"
    topic = "dump"
    commands: ClassVar[tuple[Command[Self], ...]] = (
        *BROWSER_COMMANDS,
        Command("openflow.logical", Shortcut.LOGICAL_FLOWS, N_("Show its logical flow"), of_row="placed"),
        Command(
            "openflow.node", Shortcut.OPENFLOW, N_("Show the same flows on the next node"), N_("next node")
        ),
        logs_command("openflow"),
    )

    def __init__(self, node: str = "", text: str = "") -> None:
        self.loaded = LoadedDump(OpenFlowRules(NodeFlows((), 0.0)), (), (), {})
        super().__init__(self.loaded.rules, "", text)
        self.node = node
        self.activity = tr("dumping the flows of {node}", node=node)

    @property
    def dump(self) -> NodeFlows:
        return self.loaded.rules.dump

    def shown_flows(self) -> list[OpenFlow]:
        """Return the matching flows of all tables."""
        return [rate.flow for table in self.shown for rate in table.rules]

    def crumbs(self) -> Sequence[str]:
        return (self.node,)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> LoadedDump:
        previous = self.dump
        if not previous.taken_at:
            self.node = whole_name(session, NODES, self.node)
            require_node(session, self.node)
        dump = dump_flows(session, self.node, cancel=cancel)
        endpoints: Sequence[Endpoint] = ()
        with suppress(KoError):  # without pods, ports keep OVN's names
            endpoints = session.inventory(cancel=cancel).endpoints
        flows = rates(previous.flows, dump.flows, dump.taken_at - previous.taken_at)
        rules = OpenFlowRules(dump, endpoints, node_groups(session, self.node, cancel, refresh=True))
        return LoadedDump(rules, flows, counted_tables(dump, flows), {})

    def show_result(self, result: LoadedDump) -> None:
        self.keep_table()
        self.loaded = result
        self.browser.rules.renderer = result.rules
        self.browser.counted_on = self.node
        self.total = len(result.rates)
        self.mark_loaded("", self.dump.taken_at)
        self.apply_filter()
        if self.dump.unnamed:
            self.notices.warn(tr("Stage names are missing: {unnamed}", unnamed=self.dump.unnamed))
        elif self.session is not None and self.session.live:
            self.notices.show(_rate_hint(result.rates))

    def apply_filter(self) -> None:
        self.cancel_task("filter")
        if self.text or self.only_drops:
            self.search(partial(self.loaded.matching, self.text, only_drops=self.only_drops), self._show)
        else:
            self._show(self.loaded.tables)

    def _show(self, tables: Sequence[RuleTable[Rate]]) -> None:
        self.shown = tables
        empty = self.why_empty() or tr("br-int has no flows on this node.")
        if self.text.startswith("cookie=") and not self.only_drops:
            empty = tr(
                "{node} has no OpenFlow flow with this cookie. A node gets only the flows that its own ports need. "
                "Press F for the next node.",
                node=self.node,
            )
        is_listed = any(table.stage == self.stage for table in tables)
        stage = self.stage if is_listed else max(tables, key=_traffic_rank, default=NO_TABLE).stage
        self.browser.rules.folds_idle = not (self.text or self.only_drops)
        self.browser.show(tables, total=len(self.loaded.tables), stage=stage, empty=empty)
        self.update_title()
        self.show_details()

    def back_clears_filter(self) -> bool:
        """Return whether Esc clears the filter. A jump to a cookie or a node is undone even if it found no flow."""
        is_jump = self.transient or self.text.startswith("cookie=")
        return super().back_clears_filter() and (self.is_own_filter or not is_jump)

    def rule_actions(self, rule: Rate | None) -> list[Action]:
        has_logical = rule is not None and rule.flow.cookie in self.dump.by_cookie
        has_owner = rule is not None and bool(self.browser.rules.renderer.row(rule).owners)
        return command_actions(
            *["openflow.logical"] * has_logical,
            *["flows.object"] * has_owner,
            "openflow.node",
            "openflow.logs",
        )

    def action_node(self) -> None:
        def show(nodes: list[str]) -> None:
            if others := [node for node in nodes if node != self.node]:
                screen = NodeFlowsScreen(
                    next((node for node in others if node > self.node), others[0]), self.text
                )
                screen.mode = self.mode
                screen.transient = True
                screen.stage = self.browser.table.stage if self.browser.table else ""
                screen.only_drops = self.only_drops
                self.app.push_screen(screen)
            else:
                self.notices.explain_key(tr("This is the only node."))

        self.run_task(
            "nodes",
            lambda session, _cancel: ovs_nodes(session),
            show,
            label=tr("listing nodes"),
            opens_screen=True,
        )

    def action_logical(self) -> None:
        if flow := self._flow_with_stage():
            open_logical_flow(self, flow.match, stage_of(self.dump, flow), flow.cookie)

    def action_object(self) -> None:
        if self._flow_with_stage():
            self.inspector.action_object()

    def _flow_with_stage(self) -> OpenFlow | None:
        """Return the selected flow if it has a logical flow. Otherwise, show where it comes from."""
        rate = self.selected_rule()
        if rate is None or rate.flow.cookie in self.dump.by_cookie:
            return rate.flow if rate else None
        if row := self.loaded.rules.origin(rate.flow):
            self.notices.warn(tr("No logical flow: ovn-controller created this flow from {row}.", row=row))
        else:
            self.notices.warn(tr("No southbound row was found for this flow."))
        return None

    def current_object(self) -> ObjectLookup:
        rate = self.browser.rules.current
        if rate is None:
            return None
        owner = next(iter(self.browser.rules.renderer.row(rate).owners), None)
        return lambda session: flow_object(session, rate.flow.cookie) or owner

    def current_node(self) -> str:
        return self.node

    def copy_text(self) -> str:
        table = self.browser.table
        selected = table.rules if table and not self.in_rules else self.browser.rules.selected
        return "\n".join(rate.flow.raw for rate in selected)

    def save_text(self) -> str:
        return "".join(f"{flow.raw}\n" for flow in self.shown_flows())

    def raw_text(self) -> tuple[str, str]:
        return self.save_text(), "openflow"

    def exact_commands(self) -> list[str]:
        return [self.dump.command] if self.dump.command else []


def _traffic_rank(table: RuleTable[Rate]) -> tuple[int, int]:
    """Rank by the drops of logical flows, and then by packets. A healthy node also drops packets in its own tables."""
    is_logical = table.stage.startswith(("ls_", "lr_"))
    return (table.drops or 0) * is_logical, table.packets or 0


def _rate_hint(flows: Sequence[Rate]) -> str:
    if any(rate.per_second for rate in flows):
        return tr("Rates since last refresh.")
    if any(rate.per_second is not None for rate in flows):
        return tr("No packets matched since last refresh.")
    return tr("Press r again to show rates.")
