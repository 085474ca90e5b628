"""The Pods screen: pods, VMs, attachment NICs, nodes and Services, with the state of their network."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace  # noqa: TID251  # msgspec is loaded after the first paint
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from textual.timer import Timer
from textual.widget import Widget

from ko_tui.i18n import N_, plural, tr
from ko_tui.render.endpoint import state_piece, unchecked_legend
from ko_tui.render.lines import Piece
from ko_tui.screens.frame.demo_guide import FIRST_POD, show_hint
from ko_tui.screens.frame.links import object_of_endpoint
from ko_tui.screens.frame.table import DetailsScreen, filter_command, pane_command
from ko_tui.screens.pods.column_commands import ColumnCommands
from ko_tui.screens.pods.columns import default_columns, optional_columns
from ko_tui.screens.pods.commands import EndpointCommands, shell_commands
from ko_tui.screens.pods.details import EndpointDetails
from ko_tui.screens.pods.filter import PodTableFilter, parse_pod_filter
from ko_tui.screens.pods.states import StateReader
from ko_tui.screens.pods.updates import InventoryChanged, InventoryUpdates
from ko_tui.screens.registry import make_screen
from ko_tui.util.clock import now
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.line_table import SAMPLE_ROWS, haystack_of
from ko_tui.widgets.live_table import LiveTable
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.access.cluster.inventory import Inventory
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.model.finding import Finding
    from ko_tui.screens.frame.links import ObjectLookup

HEADING = N_("Pods, nodes and Services")
COMPLETION_DELAY = 10.0  # seconds until new endpoints are offered for completion
FIRST_ROWS = 100  # of a long list are shown while the rest is loading
GROWTH_FACTOR = 8  # and again whenever it is this many times longer, since showing takes time for every row
_PASSED = ("ok", "skipped")
_KIND_ORDER = {"node": 1, "service": 2}  # pods come first


class PodListing(NamedTuple):
    """An inventory, the searchable text of each row, and a warning if the inventory is incomplete."""

    inventory: Inventory
    row_texts: list[str]
    warning: str = ""


class PodsScreen(DetailsScreen["Endpoint"]):
    """The list of endpoints, and the details of the selected one."""

    mode = "pods"
    enter_hint = N_("details")
    topic = "inventory"
    activity = N_("listing pods")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("pods.trace-from", Shortcut.TRACE, N_("Trace from this endpoint"), N_("trace from")),
        Command("pods.trace-to", Shortcut.TRACE_TO, N_("Trace to this endpoint"), N_("trace to")),
        Command(
            "pods.who", Shortcut.REACH, N_("Show which sources can connect"), N_("reach"), action="reach_to"
        ),
        Command("pods.reaches", None, N_("Show which Services it can connect to"), action="reach_from"),
        Command(
            "pods.why-not",
            Shortcut.WHY,
            N_("Show its network setup steps, and the first that is missing"),
            N_("why"),
            action="why",
        ),
        Command(
            "pods.problems", Shortcut.PROBLEMS, N_("Sort by network state, problems first"), N_("problems")
        ),
        Command(
            "pods.groups",
            Shortcut.GROUP,
            N_("Group by workload or namespace, with the worst network state"),
            N_("groups"),
        ),
        Command("pods.logical", Shortcut.LOGICAL_FLOWS, N_("Show its logical flows"), N_("flows")),
        Command("pods.openflow", Shortcut.OPENFLOW, N_("Show its OpenFlow flows on its node")),
        Command("pods.capture", Shortcut.CAPTURE, N_("Capture its packets"), N_("capture")),
        Command(
            "pods.since",
            Shortcut.HISTORY,
            N_("Show the changes that affect it"),
            N_("history"),
            action="changes",
        ),
        logs_command("pods"),
        object_command("pods"),
        Command("pods.details", Shortcut.DETAILS, N_("Toggle details pane")),
        filter_command("pods", N_("Filter: -n NAMESPACE, -l LABELS, then text, ~regex or !text")),
        pane_command("pods"),
        Command(
            "pods.columns",
            None,
            N_("Choose, reorder and sort columns"),
            colon=("columns",),
            usage="[NAME,NAME... | auto]",
        ),
        Command("pods.sort-by", None, N_("Sort by a column"), colon=("sort",), usage="COLUMN [down]"),
    )

    def __init__(self) -> None:
        super().__init__()
        self.inventory: Inventory | None = None
        self.states: dict[str, Finding] = {}  # by endpoint key; shared with the columns and the filter
        self.state_reader = StateReader(self, self._show_states)
        self.updates = InventoryUpdates(self, self._update_rows)
        self._filter = PodTableFilter(self, self.states, self._update_pane)
        self._columns = ColumnCommands(self)
        self.add_commands(self._columns, EndpointCommands(self))
        self._notice_is_on_list = False  # so it may be cleared, unlike a message from another screen
        self._notice_is_on_row = False
        self._completion_timer: Timer | None = None

    def body(self) -> Iterable[Widget]:
        table: LiveTable[Endpoint] = LiveTable(
            default_columns(self.states),
            identity=lambda row: (row.kind, row.key),
            group=_object_id,
            default_sort_key=_api_server_order,
            optional_columns=optional_columns(),
            empty=N_("Waiting for the cluster's pods."),
            id="endpoints",
        )
        return self.panes(table, EndpointDetails(self), HEADING)

    @property
    def table(self) -> LiveTable[Endpoint]:
        return self.query_one(LiveTable)

    def set_up(self) -> None:
        self._columns.restore()

    def on_unmount(self) -> None:
        self.updates.stop()

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> PodListing:
        from ko_tui.backend.access.cluster.inventory import describe_incomplete  # after the first paint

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
        return PodListing(inventory, haystack_of(inventory.endpoints, self.table.all_columns), warning)

    def show_progress(self, progress: int | list[Endpoint]) -> None:
        """Show the number of rows so far, or the first rows of the first listing."""
        if isinstance(progress, list):
            if self.inventory is None and len(progress) > self.table.count:
                self.table.show(progress)
                self._update_pane()
        elif self.inventory is None:
            self.count_text = tr("{count:,} so far", count=progress)
            self.update_title()
        else:
            self._notice_is_on_list = True
            self.notices.show(tr("{count:,} refreshed", count=progress))

    def show_result(self, result: PodListing) -> None:
        is_first = self.inventory is None
        inventory = self.inventory = result.inventory
        self.table.show(inventory.endpoints, result.row_texts)
        if is_first:
            self._select_initial_rows()
        self._update_completions()
        self.updates.follow(inventory)
        self.state_reader.resume()
        self.mark_loaded(tr("{count:,} items", count=self.table.count), inventory.taken_at)
        if result.warning:
            self.notices.warn(result.warning)
        else:
            if self._notice_is_on_list:
                self.notices.clear()
            show_hint(self)
        self._notice_is_on_list = bool(result.warning)
        self._update_pane()

    def _select_initial_rows(self) -> None:
        """Filter by the namespace of ``-n``. Without one, the demo starts on the pod of its first fault."""
        if self.session is None or self.table.narrowed:
            return
        options = self.session.options
        if options.namespace:
            self.filter_changed(f"-n {options.namespace}")
        elif options.demo:
            self.table.move_to([row.key for row in self.table.shown()].index(FIRST_POD))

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
        self._update_pane()

    def _update_completions(self) -> None:
        table = self.table
        rows = [table.rows[index] for index in table.order]
        self.ko.completion_names["endpoint"] = [row.key for row in rows]
        self.ko.completion_names["node"] = [row.name for row in rows if row.kind == "node"]

    def _show_states(self, states: dict[str, Finding]) -> None:
        if states == self.states:
            return
        changed = {key for key in states.keys() | self.states if states.get(key) != self.states.get(key)}
        self.states.clear()
        self.states.update(states)
        if len(self.table.rows) > SAMPLE_ROWS:
            longest = max(states, key=lambda key: len(states[key].title), default="")
            self.table.wide_rows = [row for row in self.table.rows if row.key == longest]
        self.table.read_again(lambda row: row.key in changed)
        footer = "  ".join(filter(None, (_problem_count(states), unchecked_legend(states.values()))))
        self.query_one(ListPanel).set_titles(HEADING, footer)
        self._update_pane()

    def on_screen_resume(self) -> None:
        self.state_reader.use_shared_traces()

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

    def apply_args(self, args: str) -> None:
        text = args.removeprefix("/")
        pod_filter = parse_pod_filter(text)
        self.filter_changed(str(replace(pod_filter, by="")) if pod_filter.by else text)
        self.table.focus()
        if pod_filter.by in ("workload", "namespace"):
            self.action_groups(pod_filter.by)

    def action_problems(self) -> None:
        """Sort by the state of the network, and clear a filter that hides every problem."""
        serious = {key for key, state in self.states.items() if state.severity in ("critical", "warning")}
        problems = serious or {key for key, state in self.states.items() if state.severity not in _PASSED}
        if problems and problems.isdisjoint(row.key for row in self.table.shown()):
            self.filter_changed("")
        self._columns.take_sort_by("NETWORK")
        self.table.move_to(0)

    def action_groups(self, by: str = "") -> None:
        """Open the groups of all rows. With ``by``, which comes from a command, only the filtered rows count."""

        def current_states() -> Iterator[tuple[Endpoint, Finding]]:
            table = self.table
            indexes = table.matching if by else table.order
            rows = (table.rows[index] for index in indexes)
            return ((row, self.states[row.key]) for row in rows if row.key in self.states)

        self.app.push_screen(make_screen("pod groups", current_states, by_workload=by != "namespace"))

    def show_details(self) -> None:
        """Update the pane, and show a problem in full at the foot, because its column may be too narrow."""
        row = self.table.current
        state = self._update_pane()
        if row is not None and state is not None and state.severity not in _PASSED:
            self._notice_is_on_row = True
            self.notices.show_line([(f"{row.short_key}: ", "name"), state_piece(state)])
        elif self._notice_is_on_row:
            self._notice_is_on_row = False
            self.notices.clear()
            show_hint(self)

    def _update_pane(self) -> Finding | None:
        """Show the current row in the pane, and return the state of its network."""
        row = self.table.current
        state = self.states.get(row.key) if row is not None else None
        self.state_reader.prefer([near.key for near in self.table.rows_near_cursor()])
        self.query_one(EndpointDetails).show_endpoint(row, state)
        return state

    async def action_back(self) -> None:
        if self.pane.display:
            self.close_pane()
        else:
            await super().action_back()

    def object_of(self, row: Endpoint) -> ObjectLookup:
        return object_of_endpoint(row)

    def action_raw(self) -> None:
        self.inspector.action_object()

    def exact_commands(self) -> list[str]:
        return shell_commands(self.table.current) if self.session is not None and self.session.live else []

    def copy_text(self) -> str:
        return self.table.current.key if self.table.current is not None else ""


def _api_server_order(endpoint: Endpoint) -> tuple[int, str]:
    return _KIND_ORDER.get(endpoint.kind, 0), f"{endpoint.namespace}/{endpoint.name}"


def _object_id(endpoint: Endpoint) -> str:
    from ko_tui.backend.access.cluster.inventory import (
        object_id,
    )  # the first paint must not wait for the backend

    return object_id(endpoint)


def _problem_count(states: Mapping[str, Finding]) -> str:
    """Return the number of endpoints with a problem, and the key that lists them first; "" for none."""
    count = sum(state.severity in ("critical", "warning") for state in states.values())
    if not count:
        return ""
    return plural(count, "{count:,} problem: ! lists it first", "{count:,} problems: ! lists them first")
