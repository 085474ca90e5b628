"""The logical flows of one switch or router: its tables, and beside them the rules of the selected one."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from textual.widget import Widget

from ko_tui.backend.cluster.port_group_owners import policy_port_groups
from ko_tui.backend.flows.logical import DatapathInfo
from ko_tui.backend.flows.owners import FlowOwners, find_owners
from ko_tui.backend.flows.pipeline import Pipelines, RuleTable, build_pipelines, cached_endpoints
from ko_tui.i18n import N_, plural, tr
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.render.flows.pipeline import flows_of, rule_explanation, rule_row, table_title
from ko_tui.render.lines import Piece, named
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.completion_names import request_names
from ko_tui.screens.flows.datapath_links import datapath_object, sbctl_command
from ko_tui.screens.flows.logical_filter import MAX_DESCRIBED_FLOWS, FlowFilter
from ko_tui.widgets.bars import KeyBar
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.rule_browser import RuleBrowser

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.ovn.output.lflow_list import Flow
    from ko_tui.screens.links import ObjectLookup
    from ko_tui.widgets.line_view import LineView

NO_FLOW = N_("Select a flow first.")
NODE_SIGN = "node: "
MAX_OWNER_LOOKUPS = 500  # flows of a table whose objects are looked up automatically


class LoadedFlows(NamedTuple):
    """The flows of a datapath, their objects as far as known, and the text shown for each line of lflow-list."""

    pipelines: Pipelines
    owners: FlowOwners
    row_texts: dict[bytes, str]
    taken_at: float


class FlowsScreen(BaseScreen):
    """Rules in the order in which OVN evaluates them. It opens on the table ``stage``, filtered by ``text``."""

    mode = "pipeline"
    topic = "flows"
    AUTO_FOCUS = ""
    commands: ClassVar[tuple[Command, ...]] = (
        Command("flows.pane", "tab", N_("Switch between tables and rules"), N_("pane"), action="other_pane"),
        Command(
            "flows.filter",
            "slash",
            N_("Filter: port=80, a pod, ip4.dst=10.96.0.10, or any text"),
            N_("/filter"),
        ),
        object_command("flows"),
        Command(
            "flows.openflow", "F", N_("Show its OpenFlow flows on a node"), N_("OpenFlow"), action="on_node"
        ),
        Command("flows.details", "d", N_("Explain the selected rule in full")),
        Command(
            "stages.flows", "A", N_("Show all flows: clear the filter"), N_("all flows"), action="all_flows"
        ),
    )

    def __init__(self, datapath: DatapathInfo, stage: str = "", text: str = "") -> None:
        super().__init__()
        self.datapath = datapath
        self.activity = tr("fetching the flows of {name}", name=datapath.name)
        self.browser = RuleBrowser()
        self.flow_filter = FlowFilter(self, self.browser, datapath.name, stage, text)
        self.in_rules = bool(stage or text)  # the rules have the focus, not the tables
        self._entered_rules = False  # by Enter, so Esc returns to the tables
        self._looked_up: set[str] = set()  # UUIDs of the flows whose objects were requested

    def body(self) -> Iterable[Widget]:
        yield self.browser

    def set_up(self) -> None:
        self.focus_list()

    def list_view(self) -> LineView:
        return self.browser.rules if self.in_rules else self.browser.tables

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("enter", tr("explain") if self.in_rules else tr("open")),)

    def crumbs(self) -> Sequence[str]:
        pods = [endpoint.short_key for endpoint in self.flow_filter.subjects.endpoints]
        return (self.datapath.name, named(pods, 1) if pods != [self.flow_filter.text] else "")

    def facts(self) -> list[Piece]:
        if not self.taken_at:
            return []
        total = self.browser.pipelines.count
        if not self.flow_filter.text:
            return [(plural(total, "{count:,} flow", "{count:,} flows"), "")]
        shown = sum(table.count for table in self.flow_filter.shown)
        facts: list[Piece] = [(tr("{shown:,} of {total:,} flows", shown=shown, total=total), "")]
        return [*facts, (tr("descriptions not searched"), "dim")] if total > MAX_DESCRIBED_FLOWS else facts

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> LoadedFlows:
        flows = session.flows(self.datapath.name, refresh=fresh, cancel=cancel)
        stages = flows.value.stages(self.datapath.uuid) or flows.value.stages(self.datapath.name)
        acls = "".join(str(stage.lines) for stage in stages if "_acl" in stage.stage)
        pipelines = build_pipelines(stages, cached_endpoints(session), policy_port_groups(session, acls))
        if pipelines.count > MAX_DESCRIBED_FLOWS:
            return LoadedFlows(pipelines, FlowOwners(), {}, flows.taken_at)
        owners = FlowOwners() if session.live else find_owners(session, _uuids(pipelines.tables), cancel)
        return LoadedFlows(pipelines, owners, _row_texts(pipelines, owners), flows.taken_at)

    def show_result(self, result: LoadedFlows) -> None:
        self._looked_up = set(result.owners.rows)
        self.browser.pipelines = result.pipelines
        self.browser.owners = result.owners
        stages = [table.stage for table in result.pipelines.tables]
        self.ko.completion_names[f"stage {self.datapath.name}"] = stages
        self.mark_loaded("", result.taken_at)
        requested = self.flow_filter.stage
        warning = ""
        if requested and requested not in stages:
            self.flow_filter.stage = next((stage for stage in stages if requested in stage), "")
            self.set_focus(self.browser.tables)
            warning = tr("Table {name!r} not found. Choose one from the list.", name=requested)
        self.flow_filter.reset(result.row_texts)
        self.notices.warn(warning)

    def show_load_error(self, paragraphs: Sequence[str]) -> bool:
        if self.taken_at:
            return False
        self.browser.show((), empty="\n\n".join(paragraphs))
        return True

    def action_refresh(self) -> None:
        self.flow_filter.keep_table()
        self.loader.action_refresh()

    def filter_text(self) -> str:
        return self.flow_filter.text

    hiding_filter = filter_text

    def filter_changed(self, text: str) -> None:
        self.flow_filter.apply(text)

    def action_filter(self) -> None:
        if self.in_rules:
            self.flow_filter.keep_table()
        else:
            self.flow_filter.stage = ""
        self.list_search.action_filter()

    def action_all_flows(self) -> None:
        if self.filter_text():
            self.filter_changed("")
        else:
            self.notices.show(tr("All flows are shown. Press / to filter them."))

    def on_descendant_focus(self) -> None:
        if self.focused in (self.browser.rules, self.browser.tables):
            self.in_rules = self.focused is self.browser.rules
            self._entered_rules = self._entered_rules and self.in_rules
            self.query_one(KeyBar).lay_out()
            self.show_details()

    def show_details(self) -> None:
        """Look up the objects of a table's flows once its rules have the focus. Browsing tables reads nothing."""
        table = self.browser.table
        if table is None or not self.in_rules or self.typing or table.count > MAX_OWNER_LOOKUPS:
            return
        if "owners" not in self.tasks and (uuids := sorted(set(_uuids([table])) - self._looked_up)):
            self._looked_up.update(uuids)
            self.run_task(
                "owners",
                lambda session, cancel: find_owners(session, uuids, cancel),
                partial(self._add_owners, table),
            )

    def _add_owners(self, table: RuleTable, added: FlowOwners) -> None:
        """Show the objects of a table's flows, and let the filter find the flows by them."""
        owners = self.browser.owners
        owners.rows |= added.rows
        owners.services |= added.services
        row_texts = self.flow_filter.row_texts
        for rule in table.rules:
            for line, flow in zip(rule, flows_of(rule), strict=True):
                row_texts[line] = f"{row_texts.get(line, '')} {owner_label(owners.of(flow))}"
        self.browser.show_rules()
        self.show_details()

    def activate_line(self) -> None:
        entry = self.browser.tables.current
        if isinstance(entry, DatapathInfo):
            self.app.push_screen(FlowsScreen(entry, text=self.filter_text()))
        elif self.in_rules:
            self.action_details()
        else:
            self._entered_rules = True
            self.set_focus(self.browser.rules)

    def action_details(self) -> None:
        browser = self.browser
        if browser.table is None or browser.rules.current is None:
            self.notices.warn(tr(NO_FLOW))
            return
        lines = rule_explanation(browser.rules.current, browser.pipelines, browser.owners)
        self.show_text(browser.table.stage, lines=lines)

    def action_other_pane(self) -> None:
        self.set_focus(self.browser.tables if self.in_rules else self.browser.rules)

    async def action_back(self) -> None:
        if self._entered_rules and not (self.filter_text() and self.filter_typed):
            self.set_focus(self.browser.tables)
        else:
            await super().action_back()

    def current_object(self) -> ObjectLookup:
        flow = next(iter(_selected_flows(self.browser)), None) if self.in_rules else None

        def find(session: Session) -> ObjectRef | None:
            owner = find_owners(session, [flow.uuid]).of(flow) if flow is not None and flow.uuid else None
            return owner or datapath_object(session, self.datapath.name)

        return find

    def action_on_node(self) -> None:
        """Prompt for the node on which to show the OpenFlow flows of the selected rule."""
        if not self.in_rules or not _selected_flows(self.browser):
            self.notices.warn(tr(NO_FLOW))
            return
        request_names(self, "node")
        names = self.ko.completion_names

        def complete(text: str) -> list[tuple[str, str]]:
            return [(node, "node") for node in names.get("node", ()) if text in node]

        nodes = names.get("node", [])
        self.prompt.open(NODE_SIGN, nodes[0] if len(nodes) == 1 else "", completer=complete)

    def prompt_submitted(self, sign: str, text: str) -> None:
        node = text.strip()
        if sign != NODE_SIGN or not node:
            return
        nodes = self.ko.completion_names.get("node", [])
        if nodes and node not in nodes:
            self.notices.warn(
                tr("Unknown node: {node}. Nodes: {nodes}", node=node, nodes=", ".join(nodes[:5]))
            )
            return
        cookies = " or ".join(f"cookie=0x{flow.uuid}" for flow in _selected_flows(self.browser))
        self.navigator.begin_visit("openflow", f"{node} {cookies}")

    def copy_text(self) -> str:
        return _lflow_list(_selected_flows(self.browser) if self.in_rules else self.flow_filter.shown_flows())

    def save_text(self) -> str:
        """Return the matching flows of all tables."""
        lines = (line for table in self.flow_filter.shown for rule in table.rules for line in rule)
        return "".join(f"{line.decode(errors='replace').strip()}\n" for line in lines)

    def raw_text(self) -> tuple[str, str]:
        return _lflow_list(self.flow_filter.shown_flows()), "flow"

    def exact_commands(self) -> list[str]:
        return sbctl_command(self.session, "--uuid", "lflow-list", self.datapath.name)


def _selected_flows(browser: RuleBrowser) -> list[Flow]:
    """Return the flows of the selected rule."""
    return flows_of(browser.rules.current or ())


def _lflow_list(flows: Iterable[Flow]) -> str:
    return "\n".join(
        f"table={flow.table} ({flow.stage}), priority={flow.priority}, match=({flow.match}), action=({flow.actions})"
        if flow.known
        else flow.raw.strip()
        for flow in flows
    )


def _uuids(tables: Iterable[RuleTable]) -> list[str]:
    flows = (flow for table in tables for rule in table.rules for flow in flows_of(rule))
    return sorted({flow.uuid for flow in flows if flow.uuid})


def _row_texts(pipelines: Pipelines, owners: FlowOwners) -> dict[bytes, str]:
    """Return what the screen shows for each line of lflow-list."""
    texts: dict[bytes, str] = {}
    for table in pipelines.tables:
        for rule in table.rules:
            texts |= dict.fromkeys(
                rule, f"{table_title(table.stage)} {rule_row(rule, pipelines, owners).text}"
            )
    return texts
