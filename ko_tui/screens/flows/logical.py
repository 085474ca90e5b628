"""The tables and rules of one switch or router, side by side."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.backend.flows.logical import DatapathInfo
from ko_tui.backend.flows.owners import FlowOwners, find_owners
from ko_tui.backend.flows.pipeline import Pipelines, RuleTable, build_pipelines, cached_endpoints
from ko_tui.backend.flows.subjects import Subjects, find_subjects
from ko_tui.i18n import N_, plural, tr
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.rules import holds_acls
from ko_tui.render.flows.pipeline import flows_of, rule_explanation, rule_row, table_title
from ko_tui.render.lines import Piece, named
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.completion import learn
from ko_tui.screens.flows.datapath_links import datapath_object
from ko_tui.screens.flows.datapaths import sbctl_command
from ko_tui.screens.flows.logical_filter import field_filter, flow_test, matching_tables
from ko_tui.screens.tasks import TYPING_PAUSE
from ko_tui.widgets.bars import KeyBar
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.filters import read_filter
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.rule_browser import RuleBrowser

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.ovn.output.lflow_list import Flow
    from ko_tui.screens.links import ObjectLookup
    from ko_tui.widgets.line_view import LineView

NO_FLOW = tr("Select a flow first.")
NO_FLOWS = tr("This switch or router has no flows.")
NODE_SIGN = "node: "
MOST_OWNERS = 500  # flows of a table whose objects are looked up unasked
MOST_WORDED = 2000  # flows of a datapath up to which the filter also finds the words of their rows
MOST_AT_ONCE = 5000  # flows that are filtered between two keys; more are filtered in a thread

# The tables, the objects of their flows as far as known, the words of each flow, and when they were read.
Loaded = tuple[Pipelines, FlowOwners, dict[bytes, str], float]


class FilteredFlowsScreen(BaseScreen):
    """Loads the flows of a datapath, and shows those that the filter finds."""

    mode = "pipeline"
    topic = "flows"
    AUTO_FOCUS = ""

    def __init__(self, datapath: DatapathInfo, stage: str = "", text: str = "") -> None:
        super().__init__()
        self.datapath = datapath
        self.activity = tr("fetching the flows of {name}", name=datapath.name)
        self.browser = RuleBrowser()
        self.in_rules = bool(stage or text)  # the rules have the keys, not the tables
        self.shown: Sequence[RuleTable] = ()
        self._stage = stage  # the table to select once the flows are there
        self._text = text
        self._words: dict[bytes, str] = {}
        self._subjects: dict[str, Subjects] = {}  # by the text of a filter

    def body(self) -> Iterable[Widget]:
        yield self.browser

    def set_up(self) -> None:
        self.focus_list()

    def list_view(self) -> LineView:
        return self.browser.rules if self.in_rules else self.browser.tables

    def crumbs(self) -> Sequence[str]:
        keys = [end.short_key for end in self._subjects.get(self._text, Subjects()).endpoints]
        return (self.datapath.name, named(keys, 1) if keys != [self._text] else "")

    def facts(self) -> list[Piece]:
        total = self.browser.pipelines.count
        if not self.taken_at:
            return []
        if not self._text:
            return [(plural(total, "{count:,} flow", "{count:,} flows"), "")]
        shown = sum(table.count for table in self.shown)
        return [(tr("{shown:,} of {total:,} flows", shown=shown, total=total), "")]

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> Loaded:
        def progress(size: int) -> None:
            self.report_progress(cancel, tr("{size:.1f} MB so far", size=size / 1000000.0), latest=True)

        answer = session.flows(self.datapath.name, refresh=fresh, cancel=cancel, on_progress=progress)
        stages = answer.value.stages(self.datapath.uuid) or answer.value.stages(self.datapath.name)
        pipelines = build_pipelines(stages, cached_endpoints(session))
        if pipelines.count > MOST_WORDED:
            return pipelines, FlowOwners(), {}, answer.taken_at
        owners = FlowOwners() if session.live else find_owners(session, _uuids(pipelines.tables), cancel)
        return pipelines, owners, _words_of(pipelines, owners), answer.taken_at

    def show_result(self, answer: Loaded) -> None:
        self.browser.pipelines, self.browser.owners, self._words, taken_at = answer
        stages = [table.stage for table in self.browser.pipelines.tables]
        self.ko.completion_names[f"stage {self.datapath.name}"] = stages
        self.mark_loaded("", taken_at)
        unknown = self._stage if self._stage not in stages else ""
        if unknown:
            self._stage = next((stage for stage in stages if unknown in stage), "")
            self.set_focus(self.browser.tables)
        self._subjects.clear()
        self.filter_changed(self._text)
        missing = tr("Table {name!r} not found. Choose one from the list.", name=unknown)
        self.notices.show(missing if unknown else "", "warn")

    def show_load_error(self, said: Sequence[str]) -> bool:
        if not self.taken_at:
            self.browser.show((), empty="\n\n".join(said))
        return not self.taken_at

    def filter_text(self) -> str:
        return self._text

    hiding_filter = filter_text

    def filter_changed(self, text: str) -> None:
        """Show the flows with this text at once, and those of the pods that it names when these are known."""
        if self._text and not text and not self.typing:
            self.keep_table()
        self._text = text
        self.cancel_task("subjects")
        self.cancel_task("filter")
        if not self.taken_at:
            return
        if text and text not in self._subjects:
            question = partial(_find_subjects, text, TYPING_PAUSE if self.typing else 0)
            self.run_task("subjects", question, partial(self._subjects_found, text))
        self._apply_filter()

    def _apply_filter(self) -> None:
        text = self._text
        expression = field_filter(text, self._subjects.get(text, Subjects()).names)
        understood = read_filter(expression)
        self.query_one(PromptLine).understood(understood.problem)
        self.browser.rules.pattern = read_filter(text).pattern
        tables = self.browser.pipelines.tables
        search = partial(matching_tables, tables, flow_test(expression, self._words))
        if not understood.words:
            self._show(tables)
        elif self.browser.pipelines.count <= MOST_AT_ONCE:
            self._show(search())
        else:
            self.run_task(
                "filter", lambda _session, cancel: [] if cancel.wait(TYPING_PAUSE) else search(), self._show
            )

    def _subjects_found(self, text: str, subjects: Subjects) -> None:
        self._subjects[text] = subjects
        if subjects.names:
            self._apply_filter()

    def _show(self, tables: Sequence[RuleTable]) -> None:
        """Show tables. A filter selects that of the ingress policy, unless another was chosen."""
        self.shown = tables
        if self._stage in (table.stage for table in tables):
            stage = self._stage
        else:
            stage = _policy_stage(tables) if self._text else ""
        empty = tr("No match for {text!r}. Esc clears the filter.", text=self._text)
        self.browser.show(tables, self._others(), stage=stage, empty=empty if self._text else NO_FLOWS)
        self.update_title()
        self.show_details()

    def _others(self) -> list[DatapathInfo]:
        """Return the other switches and routers of the pods that the filter names."""
        names = self._subjects.get(self._text, Subjects()).datapaths - {self.datapath.name}
        listed = self.session.cache.peek("datapaths") if self.session is not None else None
        return [other for other in listed.value if other.name in names] if listed is not None else []

    def keep_table(self) -> None:
        """Keep the selected table selected when the filter changes."""
        if self.browser.table is not None:
            self._stage = self.browser.table.stage

    def action_filter(self) -> None:
        if self.in_rules:
            self.keep_table()
        else:
            self._stage = ""
        self.list_search.action_filter()

    def action_refresh(self) -> None:
        self.keep_table()
        self.loader.action_refresh()

    def add_words(self, table: RuleTable) -> None:
        """Let the filter find the flows of a table by their objects."""
        for twins in table.rules:
            for line, flow in zip(twins, flows_of(twins), strict=True):
                self._words[line] = f"{self._words.get(line, '')} {owner_label(self.browser.owners.of(flow))}"

    def shown_flows(self) -> list[Flow]:
        """Return the flows of the selected table that the filter finds."""
        return [flow for twins in self.browser.rules.rules for flow in flows_of(twins)]


class FlowsScreen(FilteredFlowsScreen):
    """Rules in the order in which OVN looks at them: the highest priority that matches decides."""

    commands: ClassVar[tuple[Command, ...]] = (
        Command("flows.pane", "tab", N_("Switch between tables and rules"), N_("pane"), action="other_pane"),
        Command(
            "flows.filter", "slash", N_("Filter: port=80, a pod, ip4.dst=10.96.0.10, or any text"), N_("/filter"),
            action="filter",
        ),
        object_command("flows"),
        Command("flows.openflow", "F", N_("Show its OpenFlow flows on a node"), N_("OpenFlow"), action="on_node"),
        Command("flows.details", "d", N_("Explain the selected rule in full"), action="details"),
        Command("stages.flows", "A", N_("Show all flows: clear the filter"), N_("all flows"), action="all_flows"),
    )  # fmt: skip

    def __init__(self, datapath: DatapathInfo, stage: str = "", text: str = "") -> None:
        super().__init__(datapath, stage, text)
        self._entered = False  # Enter led to the rules: Esc returns to the tables
        self._looked_up: set[str] = set()  # UUIDs of flows whose objects were requested

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("enter", tr("explain") if self.in_rules else tr("open")),)

    def show_result(self, answer: Loaded) -> None:
        self._looked_up = set(answer[1].rows)
        super().show_result(answer)

    def on_descendant_focus(self) -> None:
        if self.focused in (self.browser.rules, self.browser.tables):
            self.in_rules = self.focused is self.browser.rules
            self._entered = self._entered and self.in_rules
            self.query_one(KeyBar).lay_out()
            self.show_details()

    def show_details(self) -> None:
        """Look up the objects of a table's flows once its rules have the keys; moving over tables reads nothing."""
        table = self.browser.table
        if table is None or not self.in_rules or self.typing or table.count > MOST_OWNERS:
            return
        if "owners" not in self.tasks and (uuids := sorted(set(_uuids([table])) - self._looked_up)):
            self._looked_up.update(uuids)
            self.run_task(
                "owners", lambda s, cancel: find_owners(s, uuids, cancel), partial(self._show_owners, table)
            )

    def _show_owners(self, table: RuleTable, owners: FlowOwners) -> None:
        self.browser.owners.rows |= owners.rows
        self.browser.owners.services |= owners.services
        self.add_words(table)
        self.browser.show_rules()
        self.show_details()

    def open_line(self) -> None:
        entry = self.browser.tables.current
        if isinstance(entry, DatapathInfo):
            self.app.push_screen(FlowsScreen(entry, text=self.filter_text()))
        elif self.in_rules:
            self.action_details()
        else:
            self._entered = True
            self.set_focus(self.browser.rules)

    def action_details(self) -> None:
        browser = self.browser
        if browser.table is None or browser.rules.current is None:
            self.notices.show(NO_FLOW, "warn")
            return
        lines = rule_explanation(browser.rules.current, browser.pipelines, browser.owners)
        self.show_text(browser.table.stage, lines=lines)

    def action_other_pane(self) -> None:
        self.set_focus(self.browser.tables if self.in_rules else self.browser.rules)

    def action_all_flows(self) -> None:
        if self.filter_text():
            self.filter_changed("")
        else:
            self.notices.show(tr("All flows are shown. Press / to filter them."))

    async def action_back(self) -> None:
        if self._entered and not (self.filter_text() and self.filter_typed):
            self.set_focus(self.browser.tables)
        else:
            await super().action_back()

    def _flows(self) -> list[Flow]:
        """Return the flows of the selected rule."""
        return flows_of(self.browser.rules.current or ())

    def current_object(self) -> ObjectLookup:
        flow = next(iter(self._flows()), None) if self.in_rules else None

        def find(session: Session) -> ObjectRef | None:
            owner = find_owners(session, [flow.uuid]).of(flow) if flow is not None and flow.uuid else None
            return owner or datapath_object(session, self.datapath.name)

        return find

    def action_on_node(self) -> None:
        if not self._flows() or not self.in_rules:
            self.notices.show(NO_FLOW, "warn")
            return
        learn(self, "node")
        nodes = self.ko.completion_names.get("node", [])
        self.query_one(PromptLine).open(
            NODE_SIGN,
            nodes[0] if len(nodes) == 1 else "",
            completer=lambda text: [
                (n, "node") for n in self.ko.completion_names.get("node", ()) if text in n
            ],
        )

    def prompt_submitted(self, sign: str, text: str) -> None:
        node = text.strip()
        nodes = self.ko.completion_names.get("node", [])
        if sign != NODE_SIGN or not node:
            return
        if nodes and node not in nodes:
            self.notices.show(
                tr("Unknown node: {node}. Nodes: {nodes}", node=node, nodes=", ".join(nodes[:5])), "warn"
            )
            return
        cookies = " or ".join(f"cookie=0x{flow.uuid}" for flow in self._flows())
        self.navigator.begin_visit("openflow", f"{node} {cookies}")

    def copy_text(self) -> str:
        return _listed(self._flows() if self.in_rules else self.shown_flows())

    def save_text(self) -> str:
        """Return the flows of all tables that the filter finds."""
        lines = (line for table in self.shown for twins in table.rules for line in twins)
        return "".join(f"{line.decode(errors='replace').strip()}\n" for line in lines)

    def raw_text(self) -> tuple[str, str]:
        return _listed(self.shown_flows()), "flow"

    def exact_commands(self) -> list[str]:
        return sbctl_command(self.session, "--uuid", "lflow-list", self.datapath.name)


def _listed(flows: Iterable[Flow]) -> str:
    return "\n".join(
        f"table={flow.table} ({flow.stage}), priority={flow.priority}, match=({flow.match}), action=({flow.actions})"
        if flow.known
        else flow.raw.strip()
        for flow in flows
    )


def _uuids(tables: Iterable[RuleTable]) -> list[str]:
    flows = (flow for table in tables for twins in table.rules for flow in flows_of(twins))
    return sorted({flow.uuid for flow in flows if flow.uuid})


def _words_of(pipelines: Pipelines, owners: FlowOwners) -> dict[bytes, str]:
    """Return what the screen shows for each line of lflow-list."""
    words: dict[bytes, str] = {}
    for table in pipelines.tables:
        for twins in table.rules:
            words |= dict.fromkeys(
                twins, f"{table_title(table.stage)} {rule_row(twins, pipelines, owners).text}"
            )
    return words


def _policy_stage(tables: Iterable[RuleTable]) -> str:
    """Return the last table with ACLs, which is that of the ingress policy; "" if there is none."""
    stages = [table.stage for table in tables if holds_acls(table.stage)]
    return stages[-1] if stages else ""


def _find_subjects(text: str, pause: float, session: Session, cancel: Cancel) -> Subjects:
    return Subjects() if cancel.wait(pause) else find_subjects(session, text)
