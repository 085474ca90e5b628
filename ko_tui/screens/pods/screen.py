"""The Pods screen: pods, VMs, attachment NICs, nodes and Services, with the state of their network."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace  # noqa: TID251  # msgspec is loaded after the first paint
from functools import partial
from typing import ClassVar, NamedTuple, Self

from textual.timer import Timer
from textual.widget import Widget

from ko_tui.errors import KoError
from ko_tui.render.endpoint import endpoint_title, state_piece
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import Piece
from ko_tui.screens.frame.demo_guide import FIRST_POD, show_hint
from ko_tui.screens.frame.links import object_of_endpoint
from ko_tui.screens.frame.pacing import is_shown
from ko_tui.screens.frame.table import DetailsScreen, filter_command, pane_command
from ko_tui.screens.pods.commands import ENDPOINT_COMMANDS, shell_commands
from ko_tui.screens.pods.details import EndpointDetails
from ko_tui.screens.pods.filter import PodFilter, PodTableFilter, parse_pod_filter
from ko_tui.screens.pods.groups import PodGroup, problem_count
from ko_tui.screens.pods.rows import group_lines
from ko_tui.screens.pods.states import StateReader
from ko_tui.screens.pods.table import PodTable
from ko_tui.screens.pods.updates import InventoryChanged, InventoryUpdates
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now
from ko_tui.widgets.commands import ALL_NAMESPACES, Command
from ko_tui.widgets.line_table import haystack_of
from ko_tui.widgets.menu import Action, Menu
from ko_tui.widgets.panel import Group, ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.cluster.inventory import Inventory, describe_incomplete
lazy from ko_tui.backend.access.kinds.subnets import Subnet
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.pod_states.cells import PodCells
lazy from ko_tui.backend.commands.pods.groups import common_group, may_share_cause
lazy from ko_tui.backend.model.vms.endpoints import with_guests
lazy from ko_tui.render.pod_cells import legend
lazy from ko_tui.screens.frame.links import ObjectLookup
lazy from ko_tui.screens.pods.menus import endpoint_menu, group_menu
lazy from ko_tui.screens.pods.queries import subnets_by_name

HEADINGS = {
    "": N_("Pods, nodes and Services"),
    "node": N_("Pods by node"),
    "subnet": N_("Pods by VPC and subnet"),
    "namespace": N_("Pods by namespace"),
    "workload": N_("Pods by workload"),
}
SUBNET_SECONDS = 30.0  # between two readings of the free addresses
COMPLETION_DELAY = 10.0  # seconds until new endpoints are offered for completion
FIRST_ROWS = 100  # of a long list are shown while the rest is loading
GROWTH_FACTOR = 8  # and again whenever it is this many times longer, since showing takes time for every row


class PodListing(NamedTuple):
    """An inventory, its rows, the searchable text of each, and a warning if the inventory is incomplete."""

    inventory: "Inventory"
    rows: "Sequence[Endpoint]"
    row_texts: list[str]
    warning: str = ""


class PodsScreen(DetailsScreen["Endpoint"]):
    """The list of endpoints, and the details of the selected one."""

    mode = "pods"
    topic = "inventory"
    activity = N_("listing pods")
    legend = {
        "✔": N_("Port is up"),
        "▷": N_("Allowed"),
        "⊘": N_("Blocked"),
        "✖": N_("Fails"),
        "?": N_("Not checked"),
        "·": N_("n/a"),
        "…": N_("checking connections"),
        "▸ ▾": N_("folded, unfolded"),
    }
    commands: ClassVar[tuple[Command[Self], ...]] = (
        *ENDPOINT_COMMANDS,
        Command("pods.problems", Shortcut.PROBLEMS, N_("Show only problems, or all")),
        Command(
            "pods.unfold", Shortcut.UNFOLD, N_("Unfold or fold the groups, or the pods on the host network")
        ),
        filter_command("pods", N_("Filter: text, ~regex, -l LABELS")),
        pane_command("pods"),
        Command(
            "pods.groups",
            None,
            N_("Group by node, by VPC and subnet, by namespace or by workload"),
            colon=("group",),
            usage="[node | subnet | namespace | workload | none]",
        ),
    )

    def __init__(self) -> None:
        super().__init__()
        self.inventory: Inventory | None = None
        self.states: dict[str, PodCells] = {}  # by endpoint key; shared with the columns and the filter
        self.state_reader = StateReader(
            self,
            self._show_states,
            lambda: self.table.visible_rows(),
            lambda: self.table.current,
            lambda: self.table.mark_checked(),
        )
        self.updates = InventoryUpdates(self, self._update_rows)
        self._filter = PodTableFilter(self, self.states, self._describe_rows)
        self._notice_is_on_list = False  # so it may be cleared, unlike a message from another screen
        self._details = EndpointDetails(self, self.show_details)
        self._is_card_open = False
        self._completion_timer: Timer | None = None

    def body(self) -> Iterable[Widget]:
        details = SidePane(id="details", title=tr("Details"))
        details.display = False
        panel = ListPanel(PodTable(self.states), title=HEADINGS[""])
        yield Group(panel, details)

    @property
    def table(self) -> PodTable:
        return self.query_one(PodTable)

    def hints(self) -> Sequence[tuple[str, str]]:
        is_on_group = self.focused is self.table and self.table.current_group
        return *super().hints(), *((("→", tr("actions")),) if is_on_group else ())

    @property
    def is_pane_open(self) -> bool:
        return self._is_card_open

    def share_height(self) -> None:
        """Leave it to the style sheet: the card is below the list, and as high as its text."""

    def crumbs(self) -> Sequence[str]:
        namespace = (
            self._filter.implied_namespace(parse_pod_filter(self.filter_text())) if self.is_mounted else ""
        )
        return (f"-n {namespace}" if namespace else "",)

    def set_up(self) -> None:
        self.table.choose_columns(self.ko.settings.column_titles)
        self.set_interval(SUBNET_SECONDS, self._read_subnets)

    def on_unmount(self) -> None:
        self.updates.stop()

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> PodListing:
        is_first = self.inventory is None
        rows_to_show = FIRST_ROWS

        def report(rows: Sequence[Endpoint]) -> None:
            nonlocal rows_to_show
            self.report_progress(cancel, len(rows), latest=True)
            if is_first and len(rows) >= rows_to_show:
                rows_to_show = GROWTH_FACTOR * len(rows)
                self.report_progress(cancel, list(rows))

        inventory = session.inventory(refresh=fresh, cancel=cancel, on_progress=report)
        warning = describe_incomplete(inventory) if inventory.problems or not inventory.complete else ""
        rows = with_guests(session, inventory.endpoints)
        return PodListing(inventory, rows, haystack_of(rows, self.table.all_columns), warning)

    def show_progress(self, progress: int | list[Endpoint]) -> None:
        """Show the number of rows so far, or the first rows of the first listing."""
        if isinstance(progress, list):
            if self.inventory is None and len(progress) > self.table.count:
                self.table.show(progress)
                self.show_details()
        elif self.inventory is None:
            self.count_text = tr("{count:,} so far", count=progress)
            self.update_title()
        else:
            self._notice_is_on_list = True
            self.notices.show(tr("{count:,} refreshed", count=progress))

    def show_result(self, result: PodListing) -> None:
        is_first = self.inventory is None
        inventory = self.inventory = result.inventory
        self.table.show(result.rows, result.row_texts)
        if is_first:
            self._select_initial_rows()
        self._update_completions()
        self.updates.follow(inventory)
        self.state_reader.resume()
        self._read_subnets()
        self.mark_loaded(tr("{count:,} items", count=self.table.count), inventory.taken_at)
        if result.warning:
            self.notices.warn(result.warning)
        else:
            if self._notice_is_on_list:
                self.notices.clear()
            show_hint(self, "pods")
        self._notice_is_on_list = bool(result.warning)
        self.show_details()

    def _select_initial_rows(self) -> None:
        """Filter by the namespace of ``-n``. Without one, the demo starts on the pod of its guide."""
        if self.session is None or self.table.narrowed:
            return
        options = self.session.options
        if options.namespace:
            self.apply_args(f"-n {options.namespace}")
        elif options.demo and not self.table.by:
            self.table.select(FIRST_POD)

    def on_inventory_changed(self, message: InventoryChanged) -> None:
        message.stop()
        self.updates.receive(message)

    def _update_rows(self, rows: Mapping[str, Sequence[Endpoint]]) -> None:
        self.table.apply(rows)
        self.count_text = tr("{count:,} items", count=self.table.count)

        def update_completions() -> None:
            self._completion_timer = None
            self._update_completions()

        if self._completion_timer is None:
            self._completion_timer = self.set_timer(COMPLETION_DELAY, update_completions)
        self.update_title()
        self.show_details()

    def _update_completions(self) -> None:
        table = self.table
        rows = [table.rows[index] for index in table.order]
        self.ko.completion_names["endpoint"] = [row.key for row in rows]
        self.ko.completion_names["node"] = [row.name for row in rows if row.kind == "node"]

    def _show_states(self, states: dict[str, PodCells]) -> None:
        if states == self.states:
            return
        changed = {key for key in states.keys() | self.states if states.get(key) != self.states.get(key)}
        self.states.clear()
        self.states.update(states)
        self.table.read_again(lambda row: row.key in changed)
        self._describe_rows()

    def _describe_rows(self) -> None:
        self._summarize()
        self.show_details()

    def _summarize(self) -> None:
        """Put the number of problems, what they have in common, and the legend into the border."""
        table = self.table
        keys = {key for key, state in self.states.items() if state.has_problem}
        if keys and table.narrowed:
            keys &= {row.key for row in table.shown()}
        title = tr(HEADINGS[table.by])
        if keys:
            rows = [table.rows[index] for index in table.order]
            broken = [row for row in rows if row.key in keys]
            is_shared = may_share_cause(broken, (self.states[key].state.fault.category for key in keys))
            common = common_group(broken, rows) if is_shared else None
            title += f" · {problem_count(len(keys), common)}"
        distinct = {id(state): state for state in self.states.values()}
        folded = tr("[z] {count:,} on the host network", count=table.folded) if table.folded else ""
        signs = legend(distinct.values()) if table.has_cells else ""
        self.query_one(ListPanel).set_titles(title, f"{folded}  {signs}".strip())

    def on_screen_resume(self) -> None:
        show_hint(self, "pods")

    def update_title(self) -> None:
        if self.updates.live:
            self.taken_at = now()
        self.state_reader.update_age()
        super().update_title()

    def facts(self) -> list[Piece]:
        facts = super().facts()
        if self.inventory is not None and not self.inventory.complete:
            facts.append((tr("incomplete"), "warn"))
        if self.updates.live:
            facts.append((tr("live"), "good"))
        return [*facts, *self.state_reader.facts()]

    def filter_changed(self, text: str) -> None:
        self._filter.apply(text)
        if not self.typing:
            self._summarize()
        if text and self.table.by:
            self.table.select_first_row()

    def apply_args(self, args: str) -> None:
        """Show the rows of a filter. Its namespace stays until another one is given, or ``all``."""
        pod_filter = parse_pod_filter(args.removeprefix("/"))
        if pod_filter.namespace and not pod_filter.name:
            self._filter.namespace = "" if pod_filter.namespace == ALL_NAMESPACES else pod_filter.namespace
            self.came_from = self.came_from if self.opened_by_command else ""
            pod_filter = replace(pod_filter, namespace="")
        self.filter_changed(str(pod_filter))
        self.table.focus()
        if pod_filter.by or pod_filter.subnet or pod_filter.vpc:
            self._group_by(_grouping(pod_filter))

    def action_problems(self) -> None:
        pod_filter = parse_pod_filter(self.filter_text())
        self.is_own_filter = True
        self.filter_changed(str(replace(pod_filter, problems=not pod_filter.problems)))

    def action_groups(self) -> None:
        actions = [Action(tr(title), partial(self._group_by, by)) for by, title in HEADINGS.items()]
        self.menus.open(lambda: Menu(tr("Group the list"), [*actions[1:], actions[0]], is_list=True))

    def take_groups(self, by: str) -> None:
        if by in (*HEADINGS, "none"):
            self._group_by(by if by in HEADINGS else "")
        else:
            self.notices.warn(
                tr("Unknown group: {name}. Use node, subnet, namespace, workload or none.", name=by)
            )

    def _group_by(self, by: str) -> None:
        self.table.group_by(by)
        self._read_subnets()
        self._describe_rows()

    def _read_subnets(self) -> None:
        def read(session: Cluster, _cancel: Cancel) -> dict[str, Subnet]:
            return subnets_by_name(session)

        def show(subnets: dict[str, Subnet]) -> None:
            self.table.subnets = subnets
            self.table.lines_changed()
            self.show_details()

        def fail(error: KoError) -> None:
            show({})
            self.notices.warn(error.what)

        if is_shown(self) and self.inventory is not None and self.table.by == "subnet":
            self.run_task("subnets", read, show, on_error=fail)

    def action_unfold(self) -> None:
        if self.table.by:
            self.table.toggle_all()
        else:
            self.table.folds_hosts = not self.table.folds_hosts
            self.table.read_again()
        self._describe_rows()

    def show_details(self) -> None:
        """Show the details of the row in the card if that is open, or else the row's problem in full."""
        row = self.table.current
        state = self.states.get(row.key) if row is not None else None
        card = self.pane
        card.display = self._is_card_open or bool(state and state.is_marked)
        self._details.follow(row if self._is_card_open or self.menus.is_open else None)
        if row and self._is_card_open:
            lines = self._details.lines(row, state, self.size.width - FRAME)
            card.show_titled([[(endpoint_title(row), "")], *lines], stay=True)
        elif row and state and card.display:
            card.show_titled([[(row.display_key, "")], [state_piece(state.state)]])
        elif group := self.table.current_group:
            card.show_titled([[(group.title, "")], *group_lines(group)])
        elif card.display:
            card.show_titled([[(tr("Details"), "")], [(tr("No row selected."), "dim")]])

    def menu_opened(self) -> None:
        self.show_details()

    def row_menu(self) -> Menu | None:
        if self.table.entry is None:
            return None
        entry = self.table.entry
        if isinstance(entry, PodGroup):
            return self.with_table_actions(group_menu(self, entry))
        return self.with_table_actions(endpoint_menu(self, entry, self.states.get(entry.key), self._details))

    def open_pane(self) -> None:
        self._is_card_open = True
        self.show_details()

    def close_pane(self) -> None:
        self._is_card_open = False
        self.show_details()

    def selected_row(self) -> Endpoint | None:
        if self.table.current_group is None:
            return super().selected_row()
        self.notices.explain_key(tr("Select a pod first. Enter unfolds this group."))
        return None

    def activate_line(self) -> None:
        if (group := self.table.current_group) and (group.members or group.children):
            self.table.toggle_group(group)
            self.show_details()
        else:
            super().activate_line()

    def current_object(self) -> ObjectLookup:
        return object_of_endpoint(self.table.current) if self.table.current else None

    def current_node(self) -> str:
        group = self.table.current_group
        return group.key[0] if group and group.kind == "Node" else super().current_node()

    def action_raw(self) -> None:
        self.inspector.action_object()

    def exact_commands(self) -> list[str]:
        return shell_commands(self.table.current) if self.session is not None and self.session.live else []

    def copy_text(self) -> str:
        if group := self.table.current_group:
            return group.key[-1]
        return self.table.current.key if self.table.current is not None else ""


def _grouping(pod_filter: PodFilter) -> str:
    """Return how to group the rows of a filter. Those of a subnet or VPC are below its addresses."""
    if pod_filter.by:
        return pod_filter.by if pod_filter.by in HEADINGS else ""
    return "subnet" if pod_filter.subnet or pod_filter.vpc else ""
