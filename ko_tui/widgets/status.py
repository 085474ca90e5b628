"""The widgets of the Status screen. Each is given a function that returns its lines for a size."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Generic, TypeVar

from rich.segment import Segment
from textual import events
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import Line
from ko_tui.render.status.banner import STATE_LABELS, Headline, banner_rows
from ko_tui.widgets.text_view import TextView

T = TypeVar("T")


class StatusBanner(Widget):
    """A block in the colour of the state."""

    def __init__(self) -> None:
        super().__init__(classes="-unknown")
        self.headline: Headline | None = None

    def show(self, headline: Headline) -> None:
        """Show another state."""
        if headline != self.headline:
            self.headline = headline
            self.update_classes({f"-{state}": state == headline.state for state in STATE_LABELS})
            self.refresh()

    def render_line(self, y: int) -> Strip:
        width, height = self.size
        rows = banner_rows(self.headline, width, height) if self.headline is not None else []
        text = adapt_glyphs(rows[y]) if y < len(rows) else ""
        return Strip([Segment(text, self.rich_style)]).adjust_cell_length(width, self.rich_style)


class StatusPart(TextView):
    """Lines that are drawn for their size. At its edges the arrow keys lead to the next part."""

    @dataclass
    class Left(Message):
        """An arrow key led out of ``part``: by ``columns`` to the right, or by ``rows`` down."""

        part: StatusPart
        columns: int = 0
        rows: int = 0

    def __init__(self, draw: Callable[[StatusPart], None], text: str = "", *, id: str) -> None:
        super().__init__(text, id=id)
        self.draw = draw

    def on_resize(self, _: events.Resize) -> None:
        self.draw(self)

    def show_changed(self, lines: Sequence[Line]) -> None:
        """Show these lines, unless they are shown already."""
        if lines != self.lines:
            self.show_lines(lines, stay=True)

    def action_shift(self, columns: int) -> None:
        self.post_message(self.Left(self, columns=1 if columns > 0 else -1))


class Summary(StatusPart):
    """A part without a cursor: it is chosen as a whole."""

    @property
    def shows_cursor(self) -> bool:
        return False

    def action_step(self, step: int) -> None:
        self.post_message(self.Left(self, rows=step))

    def on_click(self, event: events.Click) -> None:
        event.prevent_default()
        if event.chain > 1:
            self.action_choose()


class BlockList(StatusPart, Generic[T]):
    """A block of lines for each item. It is drawn again when another one is selected, and keeps that one in sight."""

    items: Sequence[T] = ()
    block = 0  # the number of the selected item
    _starts: Sequence[int] = ()

    @property
    def selected(self) -> T | None:
        """The item under the cursor."""
        return self.items[self.block] if self.items else None

    @property
    def text_width(self) -> int:
        """The cells of a line beside the scroll bar."""
        return (self.outer_size.width or self.app.size.width) - 1

    @property
    def shows_cursor(self) -> bool:
        return bool(self._starts) and self.has_focus

    def set_items(self, items: Sequence[T], identity: Callable[[T], Hashable]) -> None:
        """Replace the items. The cursor stays on the first or, once moved down, on the item that it was moved to."""
        previous = identity(self.items[self.block]) if self.block else None
        self.items = items
        self.block = next((index for index, item in enumerate(items) if identity(item) == previous), 0)

    def show_blocks(self, blocks: Sequence[Sequence[Line]], empty: Line) -> None:
        """Show a block for each item, or else the line ``empty``."""
        *self._starts, _ = 0, *accumulate(map(len, blocks))
        top = round(self.scroll_y)
        self.show_changed([line for block in blocks for line in block] or [empty])
        if blocks:
            self.cursor = start = self._starts[self.block]
            top = min(start, max(top, start + len(blocks[self.block]) - self.page))
            self.scroll_to(y=top, animate=False, force=True)

    def selectable(self, index: int) -> bool:
        return not self._starts or index in self._starts

    def move_to(self, index: int, *, step: int = 1) -> None:
        """Select the block with a line. A step forward within the selected block leads to the next one."""
        block = bisect(self._starts, index) - 1
        if block == self.block and index > self.cursor and step > 0:
            block += 1
        self.block = max(0, min(block, len(self.items) - 1))
        self.draw(self)

    def keep_cursor_in_sight(self) -> None:
        """Leave the scrolling to :meth:`show_blocks`."""

    def action_step(self, step: int) -> None:
        before = self.block
        super().action_step(step)
        if self.block == before:
            self.post_message(self.Left(self, rows=step))
