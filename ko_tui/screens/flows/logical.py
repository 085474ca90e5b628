"""The logical flows of one switch or router: its tables, and the rules of the selected one."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import ClassVar, Self

from msgspec.structs import replace

from ko_tui.backend.model.flows.counts import CountedFlows, FlowCounts, openflow_selector
from ko_tui.backend.model.flows.logical import DatapathInfo, has_newer_flows, logical_flows
from ko_tui.backend.model.flows.openflow import ovs_nodes
from ko_tui.backend.model.flows.owners import FlowOwners, find_owners
from ko_tui.backend.model.flows.pipeline import Pipelines, RuleTable, TracedFlows, uuid_of
from ko_tui.backend.model.flows.subjects import Subjects, find_subjects, nodes_of_match
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.rules import Twins
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.render.flows.pipeline import LogicalRules, flows_of
from ko_tui.render.flows.rows import Position
from ko_tui.render.flows.traffic import nodes_read_text
from ko_tui.render.lines import Piece, named
from ko_tui.screens.flows.browser import BROWSER_COMMANDS, BrowserScreen
from ko_tui.screens.flows.datapath_links import datapath_object, place_object, sbctl_command
from ko_tui.screens.flows.loaded_flows import MAX_DESCRIBED_FLOWS, LoadedFlows, load_flows
from ko_tui.screens.flows.logical_filter import flow_test
from ko_tui.screens.flows.register_map import RegisterMapScreen
from ko_tui.screens.frame.flow_counter import FlowCounter
from ko_tui.screens.frame.object_menu import object_row, object_title
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.filters import read_filter
from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Action
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.ovn.output.lflow_list import Flow
lazy from ko_tui.screens.frame.links import ObjectLookup

MAX_COOKIES = 50  # rules of a group whose OpenFlow flows are selected by cookie; with more, their table opens


class FlowsScreen(BrowserScreen[Twins]):
    """The ``traced`` flows are marked, and the first of them gets the cursor."""

    mode = "flows"
    topic = "flows"
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command(
            "flows.openflow",
            Shortcut.OPENFLOW,
            N_("Show its OpenFlow flows on the busiest node"),
            action="on_node",
            of_row=True,
        ),
        Command("flows.registers", Shortcut.REGISTERS, N_("Show the register map"), colon=("registers",)),
        *BROWSER_COMMANDS,
    )

    def __init__(
        self, datapath: DatapathInfo, stage: str = "", text: str = "", *, traced: TracedFlows | None = None
    ) -> None:
        self.loaded = LoadedFlows(LogicalRules(), {}, 0.0)
        super().__init__(self.loaded.rules, stage, text)
        self.datapath = datapath
        self.activity = tr("fetching the flows of {name}", name=datapath.name)
        self._traced = traced or TracedFlows()
        self._counter = FlowCounter(self, self._show_counts)
        self._guess = ""  # the table that was selected before the packets were counted
        self._cookies: dict[tuple[str, int] | None, set[str]] = {}  # last read, by counted table
        self._subjects_by_text: dict[str, Subjects] = {}

    @property
    def pipelines(self) -> Pipelines:
        return self.loaded.rules.pipelines

    @property
    def subjects(self) -> Subjects:
        """The pods that the filter names, as far as they are known yet."""
        return self._subjects_by_text.get(self.text, Subjects())

    def shown_flows(self) -> list[Flow]:
        """Return the matching flows of the selected table."""
        return _flows(self.browser.table.rules if self.browser.table else ())

    def set_up(self) -> None:
        super().set_up()
        self._counter.start()

    def on_screen_resume(self) -> None:
        if self.session and self.taken_at and has_newer_flows(self.session, self.loaded.taken_at):
            self.load()

    def crumbs(self) -> Sequence[str]:
        return (self.datapath.name,)

    def spare_facts(self) -> list[Piece]:
        """Name the pods and Services whose flows the filter also finds."""
        pods = [endpoint.display_key for endpoint in self.subjects.endpoints]
        return [(named(pods, 1), "name")] if pods and pods != [self.text] else []

    def facts(self) -> list[Piece]:
        if self.text and not self._is_small:
            return [*super().facts(), (tr("descriptions not searched"), "dim")]
        return super().facts()

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> LoadedFlows:
        flows = logical_flows(session, self.datapath.name, refresh=fresh, cancel=cancel)
        return load_flows(session, flows, self.datapath, self._traced, cancel)

    def show_result(self, result: LoadedFlows) -> None:
        self.keep_table()
        selected = self.loaded.rules.uuids(self.browser.rules.selected) or self._traced.uuids
        self.loaded = result
        result.rules.counts = self._counter.counts
        self.browser.rules.renderer = result.rules
        self.total = self.pipelines.count
        self._counter.read()
        self._subjects_by_text.clear()
        stages = [table.stage for table in self.pipelines.tables]
        self.ko.completion_names[f"stage {self.datapath.name}"] = stages
        self.mark_loaded("", result.taken_at)
        requested = self.stage
        warning = ""
        if requested and requested not in stages:
            self.stage = next((stage for stage in stages if requested in stage), "")
            self.set_focus(self.browser.tables)
            warning = tr("Table {name!r} not found. Choose one from the list.", name=requested)
        self.apply_filter()
        self.notices.warn(warning)
        self._select_flow(selected[:1])

    def _select_flow(self, uuids: Sequence[str]) -> None:
        """Put the cursor on the rule that has one of these flows, unless it is there."""
        rules = self.browser.rules
        wanted = set(uuids)
        if wanted.isdisjoint(self.loaded.rules.uuids(rules.selected)):
            for index, group in enumerate(rules.table.groups):
                if not wanted.isdisjoint(self.loaded.rules.uuids(group.rules)):
                    rules.fold(Position(index))

    def apply_filter(self) -> None:
        """Show the flows that contain the text at once, and add those of the pods it names once they are known."""
        self.cancel_task("subjects")
        if self.text and self.text not in self._subjects_by_text:
            find = partial(_find_subjects, self.text, TYPING_PAUSE if self.typing else 0)
            self.run_task("subjects", find, partial(self._add_subjects, self.text))
        self._search()

    def _add_subjects(self, text: str, subjects: Subjects) -> None:
        self._subjects_by_text[text] = subjects
        if subjects.names:
            self._search()

    def _search(self) -> None:
        self.cancel_task("filter")
        parsed = read_filter(self.text)
        self.prompt.show_filter_status(parsed.problem)
        self.browser.rules.pattern = parsed.pattern
        test = flow_test(self.text, self.subjects.names, self.loaded.row_texts)
        drops = self.loaded.rules.drops
        search = partial(
            self.pipelines.matching, (lambda line: test(line) and drops((line,))) if self.only_drops else test
        )
        if not (parsed.words or self.only_drops):
            self._show(self.pipelines.tables)
        elif self._is_small:
            self._show(search())
        else:
            self.search(search, self._show)

    @property
    def _is_small(self) -> bool:
        """Whether it has few enough flows to describe them all, and to count the packets of all its tables."""
        return self.total <= MAX_DESCRIBED_FLOWS

    @property
    def _counted_table(self) -> tuple[str, int] | None:
        return None if self._is_small else _position(self.browser.table)

    def _show(self, tables: Sequence[RuleTable[Twins]]) -> None:
        self.shown = tables
        self._mark_counts()
        rules = self.loaded.rules
        counted = self._with_packets(tables)
        empty = self.why_empty() or tr("This switch or router has no flows.")
        stages = [table.stage for table in tables]
        stage = next((stage for stage in (self.text, self.stage) if stage in stages), "")
        if not stage and tables:
            candidates = counted if self.only_drops else tables
            stage = rules.hit_table(candidates, uses_counts=self._is_small, is_filtered=bool(self.text)).stage
            self._guess = "" if rules.is_counted else stage
        self.browser.show(counted, total=len(self.pipelines.tables), stage=stage, empty=empty)
        self.update_title()
        self.show_details()

    def _with_packets(self, tables: Sequence[RuleTable[Twins]]) -> Sequence[RuleTable[Twins]]:
        """Return tables with the packets of their rules, if those of all tables are counted."""
        rules = self.loaded.rules
        if not (self._is_small and rules.is_counted):
            return tables
        counted = ((table, rules.traffic(table.rules)) for table in tables)
        return [replace(table, packets=traffic.packets if traffic else None) for table, traffic in counted]

    def show_details(self) -> None:
        """Also count the packets: of all tables, or in a large datapath of the selected one."""
        rule = self.browser.rules.current
        if rule is not None:
            self._counter.match = flows_of(rule)[0].match
        if self.browser.table is not None:
            self._counter.watch(CountedFlows(self.datapath.uuid, self._counted_table))
        if self.loaded.rules.counts is not self._counter.counts:
            self._mark_counts()
            if self._is_small and self.browser.table is not None:
                self.browser.update_tables(self._with_packets(self.shown), self.browser.table.stage)
            else:
                self.browser.show_rules()
        super().show_details()

    def _mark_counts(self) -> None:
        """Pass the last reading on. Rules count as idle only if no node failed, and a filter shows all its rules."""
        counts = self.loaded.rules.counts = self._counter.counts
        self.browser.counted_on = nodes_read_text(counts)
        is_whole = counts is not None and bool(counts.nodes) and not counts.error
        self.browser.rules.folds_idle = is_whole and not (self.text or self.only_drops)

    def _show_counts(self) -> None:
        """Show a new reading. The first one moves the cursor to what is hit, unless the user has moved it.

        If the nodes have other rules than the screen, these are read first.
        """
        if self._has_other_rules():
            self.load(fresh=True)
        elif "filter" in self.tasks or not (self._guess or self.only_drops):
            self.show_details()
        else:
            self._show_hit_table()

    def _has_other_rules(self) -> bool:
        """Return whether the last reading has a rule that is not listed, or has lost one. Each is reported once."""
        if self._counter.counts is None or not (self.session and self.session.live):
            return False
        first = table_numbers(self.pipelines.version)
        tables = self.pipelines.tables
        cookies = self._counter.counts.cookies({first[table.pipeline] + table.number for table in tables})
        earlier = self._cookies.get(self._counted_table, set())
        self._cookies[self._counted_table] = cookies
        listed = (uuid for table in tables for uuid in self.loaded.rules.uuids(table.rules))
        return cookies != earlier and bool(earlier - cookies or (cookies - earlier).difference(listed))

    def _show_hit_table(self) -> None:
        self.keep_table()
        if self.stage == self._guess and (self.text or not self.in_rules):
            self.stage = ""
        self._guess = ""
        self._show(self.shown)

    def add_owners(self, added: FlowOwners) -> None:
        """Also let the filter find the flows by their owners."""
        super().add_owners(added)
        for line, text in self.loaded.row_texts.items():
            if uuid_of(line) in added.rows:
                self.loaded.row_texts[line] = f"{text} {owner_label(added.of(flows_of((line,))[0]))}"

    def rule_actions(self, rule: Twins | None) -> Iterator[Action]:
        yield Action(command="flows.openflow")
        if owner := self.loaded.rules.owners.of(flows_of(rule)[0]) if rule else None:
            yield object_row(self, owner, tr("owns this flow"))
        place = place_object(self.datapath)
        yield object_row(self, place)._replace(is_rare=True)
        yield Action(tr("Show {name} as YAML", name=object_title(owner or place)), command="flows.object")
        yield Action(command="flows.registers")

    def current_object(self) -> ObjectLookup:
        rule = self.browser.rules.current
        flow = flows_of(rule)[0] if self.in_rules and rule else None

        def find(session: Cluster) -> ObjectRef | None:
            owner = find_owners(session, [flow.uuid]).of(flow) if flow is not None and flow.uuid else None
            return owner or datapath_object(session, self.datapath.name)

        return find

    def action_on_node(self) -> None:
        """Show the OpenFlow flows of the selected rule or table, on the node where they have the most packets."""
        rules = self.browser.rules.selected
        if (self.in_rules or not rules) and self.selected_rule() is None:
            return
        flows = _flows(rules) if self.in_rules and len(rules) <= MAX_COOKIES else []
        position = _position(self.browser.table)

        def find(session: Cluster, _cancel: Cancel) -> tuple[list[str], str]:
            nodes = nodes_of_match(session, " ".join(flow.match for flow in flows), self.datapath)
            return list(dict.fromkeys([*nodes, *ovs_nodes(session)])), openflow_selector(
                session, self.datapath, position
            ).replace(",", " ")

        self.run_task("nodes", find, lambda found: self._open_node(flows, *found), opens_screen=True)

    def _open_node(self, flows: Sequence[Flow], nodes: list[str], table_filter: str) -> None:
        counts = self._counter.counts or FlowCounts()
        uuids = [flow.uuid for flow in flows or self.shown_flows()]
        packets = counts.by_node(uuids)
        cookies = {flow.uuid for flow in flows} | {rate.flow.cookie for _, rate in counts.openflow(uuids)}
        text = " or ".join(f"cookie=0x{cookie}" for cookie in sorted(cookies)) if flows else table_filter
        if node := max(nodes, key=lambda node: packets.get(node, -1), default=""):
            self.navigator.begin_visit("openflow", f"{node} {text}")
        else:
            self.notices.warn(tr("No node runs Open vSwitch."))

    def action_registers(self) -> None:
        table = self.browser.table
        self.app.push_screen(RegisterMapScreen(self.datapath, table.stage if table else ""))

    def copy_text(self) -> str:
        return _lflow_list(_flows(self.browser.rules.selected) if self.in_rules else self.shown_flows())

    def save_text(self) -> str:
        """Return the matching flows of all tables."""
        lines = (line for table in self.shown for rule in table.rules for line in rule)
        return "".join(f"{line.decode(errors='replace').strip()}\n" for line in lines)

    def raw_text(self) -> tuple[str, str]:
        return _lflow_list(self.shown_flows()), "flow"

    def exact_commands(self) -> list[str]:
        return sbctl_command(self.session, "--uuid", "lflow-list", self.datapath.name)


def _flows(rules: Iterable[Twins]) -> list[Flow]:
    return [flow for rule in rules for flow in flows_of(rule)]


def _position(table: RuleTable[Twins] | None) -> tuple[str, int] | None:
    return (table.pipeline, table.number) if table else None


def _find_subjects(text: str, pause: float, session: Cluster, cancel: Cancel) -> Subjects:
    return Subjects() if cancel.wait(pause) else find_subjects(session, text)


def _lflow_list(flows: Iterable[Flow]) -> str:
    return "\n".join(
        f"table={flow.table} ({flow.stage}), priority={flow.priority}, match=({flow.match}), action=({flow.actions})"
        if flow.known
        else flow.raw.strip()
        for flow in flows
    )
