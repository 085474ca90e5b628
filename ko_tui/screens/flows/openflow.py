"""The OpenFlow flows of br-int on one node, with their logical stages and rates."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.source import NODES
from ko_tui.backend.commands.drops.tables import counted_tables
from ko_tui.backend.model.facts.drop_counters import can_drop
from ko_tui.backend.model.flows.openflow import NodeFlows, dump_flows
from ko_tui.backend.model.flows.openflow_tables import BUSIEST, busiest_table, stage_of
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.backend.model.names.name_suggestions import require_node
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.output.dump_flows import OpenFlow, Rate, rates
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.flows.openflow import openflow_lines
from ko_tui.render.flows.openflow_rules import OpenFlowRules
from ko_tui.screens.flows.browser import BROWSER_COMMANDS, BrowserScreen
from ko_tui.screens.flows.openflow_filter import filter_flows
from ko_tui.screens.frame.jumps import open_logical_flow
from ko_tui.screens.frame.links import flow_object
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command, logs_command
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.access.source import Cancel
    from ko_tui.screens.frame.links import ObjectLookup

MAX_DESCRIBED_FLOWS = 10_000  # with more, the filter searches only the raw flows and the names in them
_NEXT_ORDER = {"": "packets", "packets": "drops", "drops": ""}


class LoadedDump(NamedTuple):
    """The flows of a node. ``texts`` caches what the filter searches besides the raw flow, by that flow."""

    rules: OpenFlowRules
    rates: Sequence[Rate]
    tables: Sequence[RuleTable[Rate]]
    texts: dict[str, str]

    def matching(self, text: str, *, only_drops: bool = False) -> list[RuleTable[Rate]]:
        """Return the tables with the flows that match a filter."""
        dump = self.rules.dump
        flows = [
            rate for rate in self.rates if not only_drops or can_drop(rate.flow, dump.version or DEFAULT)
        ]
        matches = filter_flows(flows, text, lambda rate: stage_of(dump, rate.flow), self._text)
        return _listed_tables(dump, matches)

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
    stage_of_drops = BUSIEST
    commands: ClassVar[tuple[Command, ...]] = (
        *BROWSER_COMMANDS,
        Command("openflow.logical", Shortcut.LOGICAL_FLOWS, N_("Open its logical flow"), N_("flow")),
        Command(
            "openflow.sort",
            Shortcut.SORT,
            N_("Sort the tables by packets, by drops, or by number"),
            N_("sort"),
        ),
        logs_command("openflow"),
    )

    def __init__(self, node: str = "", text: str = "") -> None:
        self.loaded = LoadedDump(OpenFlowRules(NodeFlows((), 0.0)), (), (), {})
        super().__init__(self.loaded.rules, "", text)
        self.node = node
        self._order = ""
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
        return LoadedDump(OpenFlowRules(dump, endpoints), flows, _listed_tables(dump, flows), {})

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
        if not (self.text or self.only_drops):
            self._show(self.loaded.tables)
            return
        search = partial(self.loaded.matching, self.text, only_drops=self.only_drops)
        pause = TYPING_PAUSE if self.typing else 0
        self.run_task("filter", lambda _, cancel: [] if cancel.wait(pause) else search(), self._show)

    def action_sort(self) -> None:
        self._order = _NEXT_ORDER[self._order]
        self.stage = ""
        if self.taken_at:
            self.apply_filter()

    def _show(self, tables: Sequence[RuleTable[Rate]]) -> None:
        tables = _sorted_tables(tables, self._order) if self._order else tables
        self.shown = [table for table in tables if table.stage != BUSIEST]
        empty = self.why_empty() or tr("br-int has no flows on this node.")
        if self.text.startswith("cookie=") and not self.only_drops:
            empty = tr(
                "{node} has no OpenFlow flow with this cookie. A node gets only the flows that its own ports need.",
                node=self.node,
            )
        is_listed = any(table.stage == self.stage for table in tables)
        stage = self.stage if is_listed else next((table.stage for table in self.shown), "")
        self.browser.show(tables, total=len(self.loaded.tables), stage=stage, empty=empty)
        self.update_title()
        self.show_details()

    def explain_rule(self, rate: Rate) -> None:
        flow = rate.flow
        context = self.loaded.rules.context(flow)
        stage = stage_of(self.dump, flow)
        title = openflow_table(flow.table or 0, self.dump.version, stage.startswith("lr_")).title
        logical = self.dump.by_cookie.get(flow.cookie)
        names = self.loaded.rules.key_names(flow)
        row = self._origin(flow)
        self.show_text(
            stage, lines=openflow_lines(flow, context, title, logical, rate.per_second, row=row, names=names)
        )

    def action_logical(self) -> None:
        if flow := self._flow_with_stage():
            open_logical_flow(self, flow.match, stage_of(self.dump, flow), flow.cookie)

    def action_object(self) -> None:
        if self._flow_with_stage():
            self.inspector.action_object()

    def _origin(self, flow: OpenFlow) -> str:
        row = self.dump.other_rows.get(flow.cookie)
        return describe_object(row).strip() if row else ""

    def _flow_with_stage(self) -> OpenFlow | None:
        """Return the selected flow if it has a logical flow. Otherwise, show where it comes from."""
        rate = self.selected_rule()
        if rate is None or rate.flow.cookie in self.dump.by_cookie:
            return rate.flow if rate else None
        if row := self._origin(rate.flow):
            self.notices.warn(tr("No logical flow: ovn-controller created this flow from {row}.", row=row))
        else:
            self.notices.warn(tr("No southbound row was found for this flow."))
        return None

    def current_object(self) -> ObjectLookup:
        rate = self.browser.rules.current
        return partial(flow_object, uuid=rate.flow.cookie) if rate else None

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


def _listed_tables(dump: NodeFlows, flows: Sequence[Rate]) -> list[RuleTable[Rate]]:
    """Return the tables of some flows, after the list of the busiest of them."""
    busiest = busiest_table(flows)
    return [*([busiest] if busiest.count else ()), *counted_tables(dump, flows)]


def _sorted_tables(tables: Sequence[RuleTable[Rate]], counter: str) -> list[RuleTable[Rate]]:
    """Return the tables below one heading, those with the most "packets" or "drops" first."""
    ordered = sorted(tables, key=lambda table: (table.stage != BUSIEST, -(getattr(table, counter) or 0)))
    return [replace(table, pipeline=counter) for table in ordered]


def _rate_hint(flows: Sequence[Rate]) -> str:
    if any(rate.per_second for rate in flows):
        return tr("Rates since last refresh.")
    if any(rate.per_second is not None for rate in flows):
        return tr("No packets matched since last refresh.")
    return tr("Press r again to show rates.")
