"""The logical flows of one switch or router: its tables, and beside them the rules of the selected one."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from msgspec.structs import replace

from ko_tui.backend.model.flows.counts import CountedFlows, FlowCounts, openflow_selector
from ko_tui.backend.model.flows.logical import DatapathInfo, known_datapaths, logical_flows
from ko_tui.backend.model.flows.openflow import ovs_nodes
from ko_tui.backend.model.flows.owners import FlowOwners, find_owners
from ko_tui.backend.model.flows.pipeline import Pipelines, RuleTable, TracedFlows, uuid_of
from ko_tui.backend.model.flows.subjects import Subjects, find_subjects, nodes_of_match, set_members
from ko_tui.ovn.explain.dataflow import OUTPORT, is_register
from ko_tui.ovn.explain.labels import object_label
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.rules import Twins, holds_acls
from ko_tui.render.flows.pipeline import LogicalRules, flows_of
from ko_tui.render.flows.traffic import node_packets_text, nodes_read_text
from ko_tui.render.lines import Piece, named, table_lines
from ko_tui.screens.flows.browser import BROWSER_COMMANDS, BrowserScreen
from ko_tui.screens.flows.datapath_links import datapath_object, sbctl_command
from ko_tui.screens.flows.loaded_flows import MAX_DESCRIBED_FLOWS, LoadedFlows, load_flows
from ko_tui.screens.flows.logical_filter import dropping, flow_test
from ko_tui.screens.frame.flow_counter import FlowCounter
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.filters import read_filter
from ko_tui.widgets.commands import Command
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.ovn.output.lflow_list import Flow
    from ko_tui.screens.frame.links import ObjectLookup

MAX_COOKIES = 50  # rules of a group whose OpenFlow flows are selected by cookie; with more, their table opens
NODE_SIGN = "node: "


class FlowsScreen(BrowserScreen[Twins]):
    """The ``traced`` flows are marked, and the first of them gets the cursor."""

    mode = "flows"
    topic = "flows"
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "flows.openflow",
            Shortcut.OPENFLOW,
            N_("Show its OpenFlow flows on a node"),
            N_("OpenFlow"),
            action="on_node",
        ),
        *BROWSER_COMMANDS,
        Command(
            "flows.setter",
            Shortcut.SETTER,
            N_("List the flows that set the marked register"),
            action="follow('sets')",
        ),
        Command(
            "flows.reader",
            Shortcut.READER,
            N_("List the flows that read it, or the members of a set"),
            action="follow('reads')",
        ),
        Command("flows.register", Shortcut.MARK, N_("Mark the next register, port group or address set")),
    )

    def __init__(
        self, datapath: DatapathInfo, stage: str = "", text: str = "", *, traced: TracedFlows | None = None
    ) -> None:
        self.loaded = LoadedFlows(LogicalRules(), {}, 0.0)
        super().__init__(self.loaded.rules, stage, text)
        self.datapath = datapath
        self.activity = tr("fetching the flows of {name}", name=datapath.name)
        self._traced = traced or TracedFlows()
        self._offered_nodes: list[str] = []
        self._node_filter = ""  # for the OpenFlow flows of the node that is chosen
        self._counter = FlowCounter(self, self._show_counts)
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

    def hints(self) -> Sequence[tuple[str, str]]:
        if not self.in_rules:
            return super().hints()
        keys = self.first_keys()
        follow = " ".join(keys.get(name, "") for name in ("mark", "setter", "reader"))
        return (*super().hints(), (follow, tr("register")))

    def crumbs(self) -> Sequence[str]:
        pods = [endpoint.display_key for endpoint in self.subjects.endpoints]
        return (self.datapath.name, named(pods, 1) if pods != [self.text] else "")

    def facts(self) -> list[Piece]:
        if self.text and self.total > MAX_DESCRIBED_FLOWS:
            return [*super().facts(), (tr("descriptions not searched"), "dim")]
        return super().facts()

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> LoadedFlows:
        if self.is_jump and not fresh:
            return self.loaded
        flows = logical_flows(session, self.datapath.name, refresh=fresh, cancel=cancel)
        return load_flows(session, flows, self.datapath, self._traced, cancel)

    def show_result(self, result: LoadedFlows) -> None:
        self.keep_table()
        self.loaded = result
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
        self._select_traced_flow()

    def _select_traced_flow(self) -> None:
        table = self.browser.table
        if table is None:
            return
        for index in table.taken:
            if any(flow.uuid == self._traced.uuids[0] for flow in _flows(table.groups[index].rules)):
                self.browser.rules.select(index)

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
        if is_register(self.text):
            self.browser.followed = self.text
        test = flow_test(self.text, self.subjects.names, self.loaded.row_texts)
        search = partial(
            self.pipelines.matching, dropping(test, self.pipelines.version) if self.only_drops else test
        )
        if not (parsed.words or self.only_drops):
            self._show(self.pipelines.tables)
        elif self.total <= MAX_DESCRIBED_FLOWS:
            self._show(search())
        else:
            self.run_task(
                "filter", lambda _, cancel: [] if cancel.wait(TYPING_PAUSE) else search(), self._show
            )

    def _show(self, tables: Sequence[RuleTable[Twins]]) -> None:
        self.shown = tables
        if self._counts_all_tables and self.loaded.rules.is_counted:
            counted = ((table, self.loaded.rules.traffic(table.rules)) for table in tables)
            tables = [
                replace(table, packets=traffic.packets if traffic else None) for table, traffic in counted
            ]
        empty = self.why_empty() or tr("This switch or router has no flows.")
        stages = [table.stage for table in tables]
        stage = next(
            (stage for stage in (self.text, self.stage) if stage in stages), _stage_of_policies(stages)
        )
        self.browser.show(
            tables, self._other_datapaths(), total=len(self.pipelines.tables), stage=stage, empty=empty
        )
        self.update_title()
        self.show_details()

    def _other_datapaths(self) -> list[DatapathInfo]:
        """Return the other switches and routers of the pods that the filter names."""
        if self.session is None:
            return []
        names = self.subjects.datapaths - {self.datapath.name}
        return [datapath for datapath in known_datapaths(self.session) if datapath.name in names]

    def show_details(self) -> None:
        super().show_details()
        self._watch_counts()

    @property
    def _counts_all_tables(self) -> bool:
        return self.only_drops and self.total <= MAX_DESCRIBED_FLOWS

    def _watch_counts(self) -> None:
        """Count the packets of the selected table; of all tables while their drops are listed."""
        rule = self.browser.rules.current
        self._counter.match = flows_of(rule)[0].match if rule else ""
        position = None if self._counts_all_tables else _position(self.browser.table)
        self._counter.watch(CountedFlows(self.datapath.uuid, position) if rule else None)
        self.browser.counted_on = nodes_read_text(self._counter.counts)
        self.browser.show_title()
        if self.loaded.rules.counts is not self._counter.counts:
            self.loaded.rules.counts = self._counter.counts
            self.browser.rules.lines_changed()
            self.browser.show_details()

    def _show_counts(self) -> None:
        self._watch_counts()
        if self._counts_all_tables:
            self.keep_table()
            self._show(self.shown)

    def add_owners(self, added: FlowOwners) -> None:
        """Also let the filter find the flows by their owners."""
        super().add_owners(added)
        for line, text in self.loaded.row_texts.items():
            if uuid_of(line) in added.rows:
                self.loaded.row_texts[line] = f"{text} {owner_label(added.of(flows_of((line,))[0]))}"

    def activate_line(self) -> None:
        entry = self.browser.tables.current
        if isinstance(entry, DatapathInfo):
            self.app.push_screen(FlowsScreen(entry, text=self.filter_text()))
        else:
            super().activate_line()

    def explain_rule(self, rule: Twins) -> None:
        self.show_text(flows_of(rule)[0].stage, lines=self.loaded.rules.explanation(rule))

    def _marked(self) -> str:
        """Return the marked reference. If there is none, show a message."""
        if self.selected_rule() is None:
            return ""
        if not self.browser.marked:
            self.notices.explain_key(tr("This flow uses no register, port group or address set."))
        return self.browser.marked

    def action_register(self) -> None:
        if self._marked():
            self.browser.mark_next()
            self.notices.show(tr("Marked: {name}", name=self.browser.marked))

    def action_follow(self, use: str) -> None:
        """Open the members of the marked set, or the flows that use the marked register: ``sets`` or ``reads``."""
        name = self._marked()
        if name.startswith(("$", "@")):
            self.run_task(
                "members",
                lambda session, _cancel: set_members(session, name, self.datapath.tunnel_key),
                partial(self._show_members, name),
                label=tr("reading {name}", name=name),
                opens_screen=True,
            )
        elif name and self.browser.table is not None:
            # Only outport survives its pipeline.
            pipeline = "" if name == OUTPORT else self.browser.table.pipeline
            screen = FlowsScreen(self.datapath, text=f"{pipeline} {use}:{name}".strip(), traced=self._traced)
            screen.is_jump = True
            screen.loaded = self.loaded
            screen.browser.followed = name
            self.app.push_screen(screen)

    def _show_members(self, name: str, members: list[str] | None) -> None:
        names = self.pipelines.names
        if members is None:
            self.notices.warn(tr("{name} is not in the southbound database.", name=name))
        elif not members:
            self.notices.show(tr("{name} has no members.", name=name))
        else:
            rows = [
                (member, object_label(names.addresses.get(member) or names.ports.get(member)))
                for member in members
            ]
            self.show_text(name, lines=table_lines((tr("MEMBER"), tr("OBJECT")), rows))

    def current_object(self) -> ObjectLookup:
        rule = self.browser.rules.current
        flow = flows_of(rule)[0] if self.in_rules and rule else None

        def find(session: Cluster) -> ObjectRef | None:
            owner = find_owners(session, [flow.uuid]).of(flow) if flow is not None and flow.uuid else None
            return owner or datapath_object(session, self.datapath.name)

        return find

    def action_on_node(self) -> None:
        """Show the OpenFlow flows of the selected rule or table. If there are several nodes, prompt for one."""
        rules = self.browser.rules.selected
        if not rules and self.selected_rule() is None:
            return
        flows = _flows(rules) if self.in_rules and len(rules) <= MAX_COOKIES else []
        position = _position(self.browser.table)

        def find(session: Cluster, _cancel: Cancel) -> tuple[list[str], str]:
            nodes = nodes_of_match(session, " ".join(flow.match for flow in flows), self.datapath)
            return list(dict.fromkeys([*nodes, *ovs_nodes(session)])), openflow_selector(
                session, self.datapath, position
            ).replace(",", " ")

        self.run_task("nodes", find, lambda found: self._choose_node(flows, *found), opens_screen=True)

    def _choose_node(self, flows: Sequence[Flow], nodes: list[str], table_filter: str) -> None:
        """Offer the nodes, first the one on which the flows, or else their table, have the most packets."""
        counts = self._counter.counts or FlowCounts()
        uuids = [flow.uuid for flow in flows or self.shown_flows()]
        packets = counts.by_node(uuids)
        cookies = sorted(
            {flow.uuid for flow in flows} | {rate.flow.cookie for _, rate in counts.openflow(uuids)}
        )
        self._node_filter = " or ".join(f"cookie=0x{cookie}" for cookie in cookies) if flows else table_filter
        self._offered_nodes = sorted(nodes, key=lambda node: -packets[node])
        choices = [
            (node, node_packets_text(packets.get(node)) if node in counts.nodes else "node")
            for node in self._offered_nodes
        ]
        if len(nodes) == 1:
            self._open_node(nodes[0])
        else:
            self.prompt.open(
                NODE_SIGN, "", completer=lambda text: [choice for choice in choices if text in choice[0]]
            )

    def prompt_submitted(self, sign: str, text: str) -> None:
        """Open the first node whose name contains the text."""
        name = text.strip()
        if node := next((node for node in self._offered_nodes if name in node), ""):
            self._open_node(name if name in self._offered_nodes else node)
        else:
            nodes = ", ".join(self._offered_nodes[:5])
            self.notices.warn(tr("Unknown node: {node}. Nodes: {nodes}", node=name, nodes=nodes))

    def _open_node(self, node: str) -> None:
        self.navigator.begin_visit("openflow", f"{node} {self._node_filter}")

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
    return (table.pipeline, table.number or 0) if table else None


def _stage_of_policies(stages: Sequence[str]) -> str:
    """Return the table with the user's own rules: the last with ACLs, or that of router policies; else ""."""
    return next((stage for stage in reversed(stages) if holds_acls(stage) or stage == "lr_in_policy"), "")


def _find_subjects(text: str, pause: float, session: Cluster, cancel: Cancel) -> Subjects:
    return Subjects() if cancel.wait(pause) else find_subjects(session, text)


def _lflow_list(flows: Iterable[Flow]) -> str:
    return "\n".join(
        f"table={flow.table} ({flow.stage}), priority={flow.priority}, match=({flow.match}), action=({flow.actions})"
        if flow.known
        else flow.raw.strip()
        for flow in flows
    )
