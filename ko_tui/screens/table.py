"""Screens with one table, and those that show the details of its current row beside or below it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Generic, TypeVar

from textual.containers import Container
from textual.widget import Widget

from ko_tui.i18n import N_, tr
from ko_tui.screens.base import BaseScreen
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.screens.links import ObjectLookup

Row = TypeVar("Row")
BORDERS = 2  # lines of a panel that are not its content


def filter_command(mode: str, summary: str = tr("Filter (regex); ! inverts")) -> Command:
    """Return the command that filters the table of a screen."""
    return Command(f"{mode}.filter", "slash", summary, N_("/filter"))


class TableScreen(BaseScreen, Generic[Row]):
    """One table. Subclasses say what a row opens, and the object behind it."""

    @property
    def table(self) -> LineTable[Row]:
        return self.query_one(LineTable)

    def open_row(self, row: Row) -> None:
        """Open what Enter on a row shows."""

    def object_of(self, row: Row) -> ObjectLookup:
        """Return the object behind a row, or what finds it in a thread."""
        return None

    def selected_row(self) -> Row | None:
        """Return the row that a key acts on; tell when there is none."""
        if self.table.current is None:
            self.tell(tr("No row selected."), "warn")
        return self.table.current

    def open_line(self) -> None:
        if (row := self.selected_row()) is not None:
            self.open_row(row)

    def current_object(self) -> ObjectLookup:
        return self.object_of(self.table.current) if self.table.current is not None else None

    def current_node(self) -> str:
        return getattr(self.table.current, "node", "")

    def current_port(self) -> str:
        return getattr(self.table.current, "lsp", "")


class DetailsScreen(TableScreen[Row]):
    """A table with a pane for the details of the row under the cursor; the pane is closed at first."""

    _has_pane = False

    def panes(self, table: LineTable[Row], details: SidePane, title: str = "") -> Iterable[Widget]:
        """Yield both, side by side or one below the other, as the width allows."""
        details.display = False
        with Container(classes="panes"):
            yield ListPanel(table, title=title)
            yield details

    @property
    def is_stacked(self) -> bool:
        """Return whether the pane is below the table: on a narrow terminal, and below a table of few rows."""
        return self.has_class("-narrow") or self.has_class("-stacked")

    def share_height(self) -> None:
        """Give the pane below a short table the lines that the table does not need."""
        if self.pane.display and not self._has_pane:  # an open pane stays where it is
            self.set_class(0 < len(self.table.order) <= self.size.height // 3, "-stacked")
        self._has_pane = self.pane.display
        height = None
        if self._has_pane and self.is_stacked:
            height = self.table.wanted_height(self.size.height) + BORDERS
        self.query_one(ListPanel).styles.max_height = height

    def close_pane(self) -> None:
        self.pane.display = False
        self.share_height()
        self.table.focus()

    def had(self, count: str, taken_at: float | None = None) -> None:
        super().had(count, taken_at)
        self.share_height()

    def on_resize(self) -> None:
        self.call_after_refresh(self.share_height)

    def open_pane(self) -> None:
        """Open the pane for rows that arrived, except on a narrow terminal, where it would hide half of them."""
        if not self.has_class("-narrow"):
            self.pane.display = True
        self.share_height()
        self.show_details()

    def open_line(self) -> None:
        if self.pane.display:
            self.answer_key(tr("The details are open and follow the cursor. Press Tab to scroll them."))
        elif self.selected_row() is not None:
            self.action_details()

    def action_details(self) -> None:
        self.pane.display = not self.pane.display
        self.share_height()
        self.show_details()
        self.table.keep_cursor_in_sight()

    def action_other_pane(self) -> None:
        if not self.pane.display:
            self.action_details()
        (self.table if self.focused is self.pane else self.pane).focus()

    async def action_back(self) -> None:
        if self.focused is self.pane or (self.pane.display and self.has_class("-narrow")):
            self.close_pane()
        else:
            await super().action_back()
