"""A text beside a list, scrolled by the same keys as the list."""

from collections.abc import Sequence
from typing import ClassVar

from textual.containers import VerticalScroll
from textual.widgets import Static

from ko_tui.render.lines import Line, plain
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.content import show_folded
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.panel import border_label

SCROLLS = ("down", "up", "page-down", "page-up", "half-down", "half-up", "top", "bottom")


class SidePane(VerticalScroll, inherit_bindings=False):
    """Show one text in full; rebinding a key of the lists rebinds it here."""

    commands: ClassVar[tuple[Command, ...]] = tuple(m for m in MOVES if m.id.removeprefix("list.") in SCROLLS)
    BINDINGS = bindings(commands)

    def __init__(self, *, id: str, title: str = "") -> None:
        """With a ``title`` it has a border, as a panel."""
        self._text = Static(markup=False)
        super().__init__(self._text, id=id, classes="side titled" if title else "side")
        self._title = title
        self.border_title = border_label(title)

    def show_titled(self, lines: Sequence[Line], *, stay: bool = False) -> None:
        """Show the first line as the title, and the others below it."""
        self.border_title = border_label(plain(lines[0]).strip() if lines else self._title)
        self.show(lines[1:], stay=stay)

    def show(self, lines: Sequence[Line], *, stay: bool = False) -> None:
        """Show new lines from the top. With ``stay``, keep the scroll position."""
        show_folded(self._text, lines)
        if not stay:
            self.scroll_home(animate=False)

    def action_step(self, rows: int) -> None:
        self.scroll_to(y=round(self.scroll_target_y) + rows, animate=False, immediate=True)

    def action_page(self, pages: float) -> None:
        self.action_step(int(max(1, self.size.height - 1) * pages))

    def action_edge(self, step: int) -> None:
        self.scroll_to(y=self.max_scroll_y if step > 0 else 0, animate=False)
