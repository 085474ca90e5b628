"""The dialog for choosing, ordering and sorting the columns of a table."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from textual.app import ComposeResult
from textual.binding import Binding
from textual.widgets import Static

from ko_tui.i18n import tr
from ko_tui.render.lines import BLANK, Line
from ko_tui.screens.frame.dialogs import Modal
from ko_tui.widgets.content import content
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import Panel


class ChosenColumns(NamedTuple):
    """``titles`` are in order; none means those that fit. ``sort`` is the title to sort by, or ""."""

    titles: tuple[str, ...]
    sort: str = ""


class ColumnList(LineView):
    """Column titles, each with a checkbox."""

    def __init__(self, titles: Sequence[str], shown: Sequence[str]) -> None:
        super().__init__(id="columns")
        self.titles = [*shown, *(title for title in titles if title not in shown)]
        self.shown = set(shown)

    def line_count(self) -> int:
        return len(self.titles)

    def line(self, index: int) -> Line:
        title = self.titles[index]
        if title in self.shown:
            return [("[x] ", "good"), (tr(title), "")]
        return [("[ ] ", "dim"), (tr(title), "dim")]

    @property
    def current(self) -> str:
        return self.titles[self.cursor]

    @property
    def chosen(self) -> tuple[str, ...]:
        """The checked titles, in order."""
        return tuple(title for title in self.titles if title in self.shown)

    def toggle(self) -> None:
        """Show or hide the column under the cursor."""
        self.shown ^= {self.current}
        self.lines_changed()

    def shift_title(self, step: int) -> None:
        """Move the column under the cursor up or down."""
        target = self.cursor + step
        if 0 <= target < len(self.titles):
            self.titles.insert(target, self.titles.pop(self.cursor))
            self.lines_changed(cursor=target)


class ColumnChoice(Modal[ChosenColumns | None]):
    """The dialog. Its result is None if it is cancelled."""

    BINDINGS = [
        Binding("escape,q", "stop", "Cancel"),
        Binding("enter", "accept", "Accept", priority=True),
        Binding("space", "mark", "Show or hide", priority=True),
        Binding("J", "shift(1)", "Down"),
        Binding("K", "shift(-1)", "Up"),
        Binding("s", "sort", "Sort by it"),
        Binding("a", "automatic", "Automatic"),
    ]

    def __init__(self, titles: Sequence[str], shown: Sequence[str]) -> None:
        super().__init__()
        self.columns = ColumnList(titles, shown)

    def compose(self) -> ComposeResult:
        hints: list[Line] = [
            BLANK,
            [(tr("Space: show/hide. J, K: move. s: sort. a: automatic."), "dim")],
            [(tr("Enter: accept. Esc: cancel."), "dim")],
        ]
        with Panel(title=tr("Columns"), classes="window"):
            yield self.columns
            yield Static(content(hints), markup=False)

    def on_mount(self) -> None:
        self.columns.styles.height = min(self.columns.line_count(), max(3, self.app.size.height - 10))
        self.columns.focus()
        self.columns.lines_changed()

    def action_stop(self) -> None:
        self.dismiss(None)

    def action_mark(self) -> None:
        self.columns.toggle()

    def action_shift(self, step: int) -> None:
        self.columns.shift_title(step)

    def action_automatic(self) -> None:
        self.dismiss(ChosenColumns(()))

    def action_accept(self) -> None:
        self.dismiss(ChosenColumns(self.columns.chosen))

    def action_sort(self) -> None:
        self.columns.shown.add(self.columns.current)
        self.dismiss(ChosenColumns(self.columns.chosen, self.columns.current))
