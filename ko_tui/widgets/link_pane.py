"""A pane whose names can be selected and opened."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from textual.message import Message

from ko_tui.render.lines import Line
from ko_tui.render.links import Link
from ko_tui.texts.i18n import tr
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.content import FoldedText
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.side_pane import SidePane


class LinkPane(SidePane):
    """Up and down select the next Link if it is visible, and otherwise scroll. A line has at most one."""

    commands: ClassVar[tuple[Command, ...]] = (
        *SidePane.commands,
        *(move for move in MOVES if move.id == "list.choose"),
    )
    BINDINGS = bindings(commands)

    @dataclass
    class Opened(Message):
        """Enter was pressed on a link."""

        link: Link

    def __init__(self, *, id: str, title: str) -> None:
        super().__init__(id=id, title=title)
        self._lines: Sequence[Line] = ()
        self._links: dict[int, Link] = {}  # by the index of their line
        self._index = -1

    @property
    def selected(self) -> Link | None:
        return self._links.get(self._index)

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return the key that opens the selected link while it has the focus."""
        return (("enter", tr("open")),) if self.has_focus else ()

    def show(self, lines: Sequence[Line], *, stay: bool = False) -> None:
        selected = self.selected if stay else None
        self._lines = lines
        self._links = {n: text for n, line in enumerate(lines) for text, _ in line if isinstance(text, Link)}
        self._index = min(self._links, key=lambda n: (self._links[n] != selected, n), default=-1)
        self._paint(stay=stay)

    def _paint(self, *, stay: bool = True) -> None:
        lines = list(self._lines)
        if self.has_focus and self.selected:
            lines[self._index] = [
                (text, "match" if text is self.selected else tone) for text, tone in lines[self._index]
            ]
        super().show(lines, stay=stay)

    def watch_has_focus(self, has_focus: bool) -> None:
        super().watch_has_focus(has_focus)
        self._paint()

    def _visible_links(self) -> list[int]:
        if not self.size:  # a key can arrive before the pane is laid out
            return list(self._links)
        row = -round(self.scroll_target_y)
        visible = []
        for index, line in enumerate(self._lines):
            if row >= self.size.height:
                break
            if row >= 0 and index in self._links:
                visible.append(index)
            row += FoldedText([line]).within(max(1, self.scrollable_content_region.width))[1]
        return visible

    def action_step(self, rows: int) -> None:
        if abs(rows) > 1 or not self._select_next(rows):
            super().action_step(rows)
            self._select_next(rows)

    def _select_next(self, direction: int) -> bool:
        """Select the nearest visible link in a direction, and return whether there is one."""
        ahead = [index for index in self._visible_links() if (index - self._index) * direction > 0]
        if ahead:
            self._index = ahead[0 if direction > 0 else -1]
            self._paint()
        return bool(ahead)

    def action_choose(self) -> None:
        if self.selected is not None:
            self.post_message(self.Opened(self.selected))
