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
from ko_tui.widgets.choice_list import ChoiceItem, ChoiceList
from ko_tui.widgets.content import content
from ko_tui.widgets.panel import Panel


class ChosenColumns(NamedTuple):
    """``titles`` are in order; none means those that fit. ``sort`` is the title to sort by, or ""."""

    titles: tuple[str, ...]
    sort: str = ""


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
        self.columns = ChoiceList(id="columns")
        self._titles = [*shown, *(title for title in titles if title not in shown)]
        self._shown = set(shown)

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
        self.columns.styles.height = min(len(self._titles), max(3, self.app.size.height - 10))
        self._draw(0)

    def _draw(self, selected: int) -> None:
        items = [
            ChoiceItem(title, f"[{'x' if title in self._shown else ' '}] {tr(title)}")
            for title in self._titles
        ]
        self.columns.offer(items, selected)

    @property
    def _selected(self) -> int:
        return self.columns.highlighted or 0

    def action_stop(self) -> None:
        self.dismiss(None)

    def action_mark(self) -> None:
        self._shown ^= {self._titles[self._selected]}
        self._draw(self._selected)

    def action_shift(self, step: int) -> None:
        target = max(0, self._selected + step)
        self._titles.insert(target, self._titles.pop(self._selected))
        self._draw(target)

    def action_automatic(self) -> None:
        self.dismiss(ChosenColumns(()))

    def action_accept(self, sort: str = "") -> None:
        self.dismiss(
            ChosenColumns(tuple(title for title in self._titles if title in {*self._shown, sort}), sort)
        )

    def action_sort(self) -> None:
        self.action_accept(self._titles[self._selected])
