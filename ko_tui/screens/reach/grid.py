"""The reachability of all Services, from each namespace, subnet, node or pod."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, cast

from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.backend.commands.query import to_json
from ko_tui.backend.commands.reach.query import ReachQuery, ReachResult
from ko_tui.backend.paths.reach.grid import (
    GROUPINGS,
    GridColumn,
    GridTarget,
    Grouping,
    group_names,
)
from ko_tui.i18n import N_, tr
from ko_tui.render.lines import Line, plain, text_lines
from ko_tui.render.reach.grid import (
    HEADINGS,
    cell_line,
    cell_reason_lines,
    cell_reasons_text,
    grid_csv,
    grid_lines,
)
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.jumps import open_trace
from ko_tui.screens.frame.prompt.command_words import GivenWords, read_words
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import BORDER_LINES, filter_command
from ko_tui.screens.frame.tasks import short_switch_interval
from ko_tui.screens.pods.sources import ReachScreen, request_from
from ko_tui.util.escaping import json_text
from ko_tui.widgets.cell_grid import CellGrid
from ko_tui.widgets.commands import Command
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.reach.result import Reach
    from ko_tui.screens.frame.links import ObjectLookup

TITLES: dict[str, str] = {
    "namespace": N_("Pods that can connect to each Service, by namespace"),
    "subnet": N_("Pods that can connect to each Service, by subnet"),
    "node": N_("Pods that can connect to each Service, by node"),
    "pod": N_("Pods that can connect to each Service"),
}
_ALWAYS_SHOWN = 50  # Services that appear one by one; later ones appear in batches, since showing takes time
_SHOW_SECONDS = 1.0
_UNFINISHED = ReachResult(ok=None)


class ReasonsView(TextView, can_focus=False):
    """A text without a cursor. Unlike a SidePane, it needs no new layout when its lines change."""

    @property
    def shows_cursor(self) -> bool:
        return False


class GridScreen(BaseScreen):
    """A grid of Services and groups of sources, which fills as it is computed.

    Whichever of the two is more numerous forms the rows.
    """

    mode = "reach"
    enter_hint = N_("who and why")
    topic = "grid"
    activity = N_("tracing to all Services")
    file_suffixes = (".csv", ".json", ".txt")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "grid.by", Shortcut.GROUP, N_("Group sources by namespace, subnet, node or pod"), N_("group by")
        ),
        filter_command("grid"),
    )

    def __init__(self, args: str = "") -> None:
        """Trace what the options of ``ko-tui reach ARGS`` select."""
        super().__init__()
        self.args = args
        self.given = read_words("reach", args)
        self.sources = self.given.value("--from")
        self.columns: list[GridColumn] = []
        self.grouping = cast("Grouping", self.given.value("--by") or ("pod" if self.sources else "namespace"))
        self._result = _UNFINISHED
        self._service_count = 0
        self._groups: Sequence[str] = ()  # of sources
        self._services_are_rows = True
        self._shown_at = 0.0

    def crumbs(self) -> Sequence[str]:
        return (
            tr("reachable from {sources}", sources=self.sources.strip("~^$")) if self.sources else self.args,
        )

    def body(self) -> Iterable[Widget]:
        grid = CellGrid(empty=N_("A packet to each Service is traced from every pod and VM."), id="grid")
        yield ListPanel(grid, title=TITLES[self.grouping], id="grid-panel")
        yield ListPanel(
            ReasonsView(), title=tr("Sources of the selected cell, with reasons"), id="reasons-panel"
        )

    @property
    def grid(self) -> CellGrid:
        return self.query_one(CellGrid)

    def load(self, *, fresh: bool = False) -> None:
        self.columns = []
        self._result = _UNFINISHED
        self.taken_at = 0.0
        super().load(fresh=fresh)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> ReachResult:
        query = ReachQuery(
            sources=self.sources,
            to=self.given.value("--to"),
            by=self.grouping,
            all_nodes="--all-nodes" in self.given.options,
            namespace=self.given.value("-n"),
        )
        with short_switch_interval():
            return run_query(self, query, session, cancel)

    def show_result(self, result: ReachResult) -> None:
        self._result = result
        self._show()

    def show_progress(self, progress: GridColumn | list[GridTarget]) -> None:
        if isinstance(progress, list):
            self._service_count = len(progress)
        else:
            self.columns.append(progress)
        is_behind = len(self.columns) > _ALWAYS_SHOWN and time.monotonic() < self._shown_at + _SHOW_SECONDS
        if not is_behind:
            self._show()

    def _show(self) -> None:
        self._shown_at = time.monotonic()
        groups = group_names(self.columns, self.grouping)
        titles = [column.target.title for column in self.columns]
        self._services_are_rows = len(groups) <= self._service_count

        def cell(row: int, column: int) -> Line:
            service, group = self._cell_at(row, column)
            line = cell_line(service.cells(self.grouping).get(group))
            if len(groups) > 1:
                return line
            return [
                *line,
                (f"  {service.problem or cell_reasons_text(service.of(self.grouping, group))}", ""),
            ]

        self._groups = groups
        if self._services_are_rows:
            self.grid.corner = tr("SERVICE")
            self.grid.show(titles, groups, cell)
        else:
            self.grid.corner = HEADINGS[self.grouping]
            self.grid.show(groups, titles, cell)
        rows = max(self._service_count, len(groups), 1)
        self.query_one("#grid-panel").styles.max_height = rows + self.grid.header_rows + BORDER_LINES
        count = tr("{done:,} of {count:,} Services", done=len(self.columns), count=self._service_count)
        # Another grouping is not a new result.
        self.mark_loaded(count, self.taken_at or None)
        self.show_details()

    async def action_back(self) -> None:
        """Stop tracing. If that has ended, go back as usual."""
        if self.cancel_task("grid"):
            self._show()
            self.notices.warn(tr("Stopped. Press r to start again."))
        else:
            await super().action_back()

    def action_by(self) -> None:
        self.grouping = GROUPINGS[(GROUPINGS.index(self.grouping) + 1) % len(GROUPINGS)]
        self._show()

    def _selected_cell(self) -> tuple[GridColumn, str] | None:
        """Return the Service and the group of sources under the cursor."""
        return self._cell_at(*self.grid.position) if self.grid.position is not None else None

    def _cell_at(self, row: int, column: int) -> tuple[GridColumn, str]:
        if self._services_are_rows:
            return self.columns[row], self._groups[column]
        return self.columns[column], self._groups[row]

    def show_details(self) -> None:
        """Show which sources of the cell cannot connect, and why."""
        self.query_one("#grid-panel", ListPanel).set_titles(
            TITLES[self.grouping], self.grid.describe_visible_columns()
        )
        lines = text_lines(next((column.problem for column in self.columns), ""), tone="warn")
        if (cell := self._selected_cell()) is not None:
            column, group = cell
            lines = cell_reason_lines(column, self.grouping, group)
        self.view.show_lines(lines, fold=True)

    def on_resize(self) -> None:
        self.call_after_refresh(self.show_details)

    def activate_line(self) -> None:
        """List the sources of the selected cell, or trace its only source."""
        cell = self._selected_cell()
        results = self._selected_results()
        if cell is None or not results:
            self.notices.explain_key(tr("This cell has no sources."))
            return
        service, group = cell
        if len(results) > 1:
            self.app.push_screen(ReachScreen(service.target.request, results, group, caveats=self.caveats))
        else:
            open_trace(self, request_from(results[0], service.target.request))

    def current_object(self) -> ObjectLookup:
        """Return the object that stops the most sources of the selected cell."""
        causes = [result.cause for result in self._selected_results() if result.cause is not None]
        return max(causes, key=causes.count, default=None)

    def _selected_results(self) -> list[Reach]:
        if (cell := self._selected_cell()) is None:
            return []
        service, group = cell
        return service.of(self.grouping, group)

    def file_text(self, path: Path) -> str:
        if path.suffix == ".csv":
            return grid_csv(self.columns, self.grouping)
        if path.suffix == ".json":
            return self.raw_text()[0] + "\n"
        return "\n".join(plain(line).rstrip() for line in grid_lines(self.columns, self.grouping, 160)) + "\n"

    def raw_text(self) -> tuple[str, str]:
        result = replace(self._result, columns=self.columns, grouping=self.grouping)
        return json_text(to_json(result), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        options = {**self.given.options, "--by": [self.grouping]}
        return [f"ko-tui reach {GivenWords(options)}"]
