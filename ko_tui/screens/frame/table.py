"""Base classes for screens with one table, with or without a pane of details."""

from collections.abc import Callable, Iterable

from textual.widget import Widget

from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.registry import commands_of
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import SORTING, LineTable
from ko_tui.widgets.menu import Menu, command_actions
from ko_tui.widgets.panel import Group, ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.side_pane import SidePane

BORDER_LINES = 2  # of a panel


def filter_command(prefix: str, summary: str = N_("Filter: text, ~regex or !text")) -> Command:
    """Return the command ``PREFIX.filter``, which filters the table of a screen."""
    return Command(f"{prefix}.filter", Shortcut.FILTER, summary)


def pane_command(prefix: str) -> Command:
    """Return the command ``PREFIX.pane``, which moves the focus between the table and its details."""
    return Command(
        f"{prefix}.pane",
        Shortcut.PANE,
        N_("Show the details in a pane that follows the cursor"),
        action="other_pane",
    )


def pause_command(prefix: str) -> Command[BaseScreen]:
    """Return the command ``PREFIX.pause``, which a snapshot does not offer."""
    summary = N_("Pause or resume automatic refresh")
    return Command(f"{prefix}.pause", None, summary, colon=("pause",), when=_may_be_live)


def _may_be_live(screen: BaseScreen) -> bool:
    return screen.session is None or screen.session.live


class TableScreen[R](BaseScreen):
    """A screen with one table. Subclasses implement :meth:`menu_of`."""

    @property
    def table(self) -> LineTable[R]:
        return self.query_one(LineTable)

    def menu_of(self, row: R) -> Menu:
        """Return the menu of a row, without the actions for the whole table."""
        raise NotImplementedError

    def row_menu(self) -> Menu | None:
        row = self.table.current
        return None if row is None else self.with_table_actions(self.menu_of(row))

    def with_table_actions(self, menu: Menu) -> Menu:
        """Return a menu with the commands of the screen that it lacks, and that apply to every row."""
        listed = {action.command for action in menu.actions}
        others = (
            each.id for each in (*commands_of(self), *SORTING) if not each.of_row and each.id not in listed
        )
        return menu._replace(actions=[*menu.actions, *command_actions("app.copy", *others)])

    def selected_row(self) -> R | None:
        """Return the row under the cursor. If there is none, show a warning and return None."""
        if self.table.current is None:
            self.notices.warn(tr("No row selected."))
        return self.table.current

    def current_node(self) -> str:
        return getattr(self.table.current, "node", "")

    def current_port(self) -> str:
        return getattr(self.table.current, "lsp", "")


class DetailsScreen[R](TableScreen[R]):
    """A table with a pane for the details of the current row. The pane starts closed."""

    _pane_was_open = False

    def panes(self, table: LineTable[R], details: SidePane, title: str = "") -> Iterable[Widget]:
        """Yield the table and the pane, side by side or stacked as the width allows."""
        details.display = False
        with Group(classes="panes"):
            yield ListPanel(table, title=title)
            yield details

    @property
    def is_stacked(self) -> bool:
        """Whether the pane is below the table, as it is on a narrow terminal and for a short table."""
        return self.has_class("-narrow") or self.has_class("-stacked")

    @property
    def is_pane_open(self) -> bool:
        """Whether the user has opened the pane, so that Esc closes it."""
        return self.pane.display

    def share_height(self) -> None:
        """Give a stacked pane the lines that the table does not need."""
        is_open = self.pane.display
        if is_open and not self._pane_was_open:  # an open pane does not move
            self.set_class(0 < len(self.table.order) <= self.size.height // 3, "-stacked")
        self.refresh_bindings()
        self._pane_was_open = is_open
        height = None
        if is_open and self.is_stacked:
            height = self.table.wanted_height(self.size.height) + BORDER_LINES
        self.query_one(ListPanel).styles.max_height = height

    def close_pane(self) -> None:
        """Close the pane and focus the table."""
        self.pane.display = False
        self.share_height()
        self.table.focus()

    def mark_loaded(self, count_text: str, taken_at: float | None = None) -> None:
        super().mark_loaded(count_text, taken_at)
        self.share_height()

    def on_resize(self) -> None:
        self.call_after_refresh(self.share_height)

    def open_details_of(self, is_wanted: Callable[[R], bool]) -> None:
        """Select the first row that passes a test, and open its details."""
        index = next((index for index, row in enumerate(self.table.shown()) if is_wanted(row)), None)
        if index is None:
            self.notices.warn(tr("That row is no longer listed."))
            return
        self.table.move_to(index)
        self.open_pane()

    def open_pane(self) -> None:
        """Show the details of the current row."""
        self.pane.display = True
        self.share_height()
        self.show_details()
        self.table.keep_cursor_in_sight()

    def action_other_pane(self) -> None:
        if self.is_pane_open:
            (self.table if self.focused is self.pane else self.pane).focus()
        elif self.selected_row() is not None:
            self.open_pane()

    async def action_back(self) -> None:
        if self.focused is self.pane:
            self.table.focus()
        elif self.is_pane_open:
            self.close_pane()
        else:
            await super().action_back()
