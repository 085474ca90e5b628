"""The reachability of all Services, from each namespace, subnet, node or pod."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, cast

from textual.widget import Widget

from ko_tui.backend.query import to_json
from ko_tui.i18n import N_, tr
from ko_tui.render.grid import (
    HEADINGS,
    cell_line,
    cell_reason_lines,
    cell_reasons_text,
    grid_csv,
    grid_html,
    grid_lines,
)
from ko_tui.render.lines import Line, plain, text_lines
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.command_words import GivenWords, read_words
from ko_tui.screens.jumps import open_trace
from ko_tui.screens.reach.sources import ReachScreen, request_of, selection
from ko_tui.screens.table import BORDER_LINES, filter_command
from ko_tui.screens.tasks import short_switch_interval
from ko_tui.util.escaping import json_text
from ko_tui.widgets.cell_grid import CellGrid
from ko_tui.widgets.commands import Command
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.reach.grid import GridColumn, GridTarget, Grouping
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.screens.links import ObjectLookup

TITLES: dict[str, str] = {
    "namespace": tr("Pods that can connect to each Service, by namespace"),
    "subnet": tr("Pods that can connect to each Service, by subnet"),
    "node": tr("Pods that can connect to each Service, by node"),
    "pod": tr("Pods that can connect to each Service"),
}


class Reasons(TextView, can_focus=False):
    """A text without a cursor. Other lines need no new layout, as those of a side pane do."""

    @property
    def shows_cursor(self) -> bool:
        return False


class GridScreen(BaseScreen):
    """Fills while it is computed. Enter shows the sources of a cell, and why some cannot connect.

    The rows are the Services, or the sources where these are more.
    """

    mode = "reach"
    enter_hint = N_("who and why")
    topic = "grid"
    activity = tr("tracing to all Services")
    file_suffixes = (".csv", ".html", ".json", ".txt")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "grid.by", "B", N_("Group sources by namespace, subnet, node or pod"), N_("group by"), action="by"
        ),
        filter_command("grid", tr("Filter rows and columns (regex)")),
    )

    def __init__(self, words: str = "") -> None:
        """Trace what the options of ``ko-tui reach WORDS`` select."""
        super().__init__()
        self.words = words
        self.given = read_words("reach", words)
        self.sources = self.given.value("--from")
        self.columns: list[GridColumn] = []
        self.grouping = cast("Grouping", self.given.value("--by") or ("pod" if self.sources else "namespace"))
        self._wanted = 0

    def crumbs(self) -> Sequence[str]:
        return (tr("reachable from {value}", value=self.sources.strip("^$")) if self.sources else self.words,)

    def body(self) -> Iterable[Widget]:
        grid = CellGrid(empty=N_("A packet to each Service is traced from every pod and VM."), id="grid")
        yield ListPanel(grid, title=TITLES[self.grouping], id="grid-panel")
        yield ListPanel(Reasons(), title=tr("Sources of the selected cell, with reasons"), id="reasons-panel")

    @property
    def grid(self) -> CellGrid:
        return self.query_one(CellGrid)

    # -- computing --------------------------------------------------------------------------------------------

    def load(self, *, fresh: bool = False) -> None:
        self.columns = []
        self.taken_at = 0.0
        super().load(fresh=fresh)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> None:
        from ko_tui.backend.reach.grid import grid_targets, reach_grid

        # As on the command line, -n is the namespace of the sources where some are named, else of the Services.
        namespace = self.given.value("-n")
        is_source = selection(self.sources, namespace if self.sources else "")
        is_target = selection(self.given.value("--to"), "" if self.sources else namespace)
        wanted = grid_targets(session, is_target=is_target, cancel=cancel)
        self.report_progress(cancel, wanted)
        with short_switch_interval():
            for column in reach_grid(session, wanted, is_source=is_source, cancel=cancel):
                self.report_progress(cancel, column)

    def show_result(self, answer: None) -> None:
        if not self._wanted:
            self.grid.empty = tr("No Service matches.")
        self._show()

    def show_progress(self, part: GridColumn | list[GridTarget]) -> None:
        if isinstance(part, list):
            self._wanted = len(part)
        else:
            self.columns.append(part)
        self._show()

    def _show(self) -> None:
        from ko_tui.backend.reach.grid import group_names

        names = group_names(self.columns, self.grouping)
        titles = [column.target.title for column in self.columns]
        self._turned = len(names) <= self._wanted

        def cell(row: int, column: int) -> Line:
            service, name = self._behind(row, column)
            line = cell_line(service.cells(self.grouping).get(name))
            if len(names) > 1:
                return line
            return [*line, (f"  {service.problem or cell_reasons_text(service, self.grouping, name)}", "")]

        self._names = names
        self.grid.corner = tr("SERVICE") if self._turned else HEADINGS[self.grouping]
        self.grid.show(*((titles, names) if self._turned else (names, titles)), cell)
        rows = max(self._wanted if self._turned else len(names), 1)
        self.query_one("#grid-panel").styles.max_height = rows + self.grid.header_rows + BORDER_LINES
        count = tr("{done:,} of {count:,} Services", done=len(self.columns), count=self._wanted)
        self.mark_loaded(count, self.taken_at or None)  # another grouping is not a new result
        self.show_details()

    async def action_back(self) -> None:
        """Stop the work; when nothing is being traced, clear the filter or close the screen."""
        if self.cancel_task("grid"):
            self.notices.show(tr("Stopped. Press r to start again."), "warn")
        else:
            await super().action_back()

    # -- one cell ---------------------------------------------------------------------------------------------

    def action_by(self) -> None:
        from ko_tui.backend.reach.grid import GROUPINGS

        self.grouping = GROUPINGS[(GROUPINGS.index(self.grouping) + 1) % len(GROUPINGS)]
        self._show()

    def _here(self) -> tuple[GridColumn, str] | None:
        """Return the Service and the group of sources under the cursor."""
        return self._behind(*self.grid.place) if self.grid.place is not None else None

    def _behind(self, row: int, column: int) -> tuple[GridColumn, str]:
        if self._turned:
            return self.columns[row], self._names[column]
        return self.columns[column], self._names[row]

    def show_details(self) -> None:
        """Show which sources of the cell cannot connect, and why."""
        self.query_one("#grid-panel", ListPanel).set_titles(
            TITLES[self.grouping], self.grid.columns_in_sight()
        )
        lines = text_lines(next((column.problem for column in self.columns), ""), tone="warn")
        if (here := self._here()) is not None:
            column, name = here
            lines = cell_reason_lines(column, self.grouping, name)
        self.view.show_lines(lines, fold=True)

    def on_resize(self) -> None:
        self.call_after_refresh(self.show_details)

    def open_line(self) -> None:
        here = self._here()
        found = here[0].of(self.grouping, here[1]) if here is not None else []
        if here is not None and len(found) > 1:
            self.app.push_screen(ReachScreen(here[0].target.request, found, here[1]))
        elif here is not None and found:
            open_trace(self, request_of(found[0], here[0].target.request))
        else:
            self.notices.explain_key(tr("This cell has no sources."))

    def current_object(self) -> ObjectLookup:
        """Return the object that stops most packets of the cell."""
        here = self._here()
        found = here[0].of(self.grouping, here[1]) if here is not None else ()
        things = [one.cause for one in found if one.cause is not None]
        return max(things, key=things.count) if things else None

    # -- what is copied and saved -----------------------------------------------------------------------------

    def file_text(self, path: Path) -> str:
        if path.suffix == ".csv":
            return grid_csv(self.columns, self.grouping)
        if path.suffix == ".html":
            label = self.session.source.info.label if self.session is not None else ""
            return grid_html(self.columns, self.grouping, label)
        if path.suffix == ".json":
            return self.raw_text()[0] + "\n"
        return "\n".join(plain(line) for line in grid_lines(self.columns, self.grouping, 160)) + "\n"

    def raw_text(self) -> tuple[str, str]:
        from ko_tui.backend.reach.grid import summarize_grid

        return json_text(to_json(summarize_grid(self.columns, self.grouping)), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        options = {**self.given.options, "--by": [self.grouping]}
        return [f"ko-tui reach {GivenWords(options)}"]
