"""A list whose items have a block of lines each."""

from bisect import bisect
from collections.abc import Callable, Sequence
from itertools import accumulate

from textual import events

from ko_tui.render.lines import Line
from ko_tui.widgets.text_view import TextView


class BlockList[T](TextView):
    """A block of lines for each item. ``draw`` is called for a new size. The selected block is kept in sight."""

    opens_with_right = True
    items: Sequence[T] = ()
    block = 0  # the number of the selected item
    _starts: Sequence[int] = ()

    def __init__(self, draw: Callable[[], None]) -> None:
        super().__init__()
        self.draw = draw

    @property
    def selected(self) -> T | None:
        """The item under the cursor."""
        return self.items[self.block] if self.items else None

    def on_resize(self, _: events.Resize) -> None:
        self.draw()

    def show_blocks(self, blocks: Sequence[tuple[T, Sequence[Line]]]) -> None:
        """Show each item with its lines."""
        self.items = [item for item, _ in blocks]
        *self._starts, _ = 0, *accumulate(len(lines) for _, lines in blocks)
        top = round(self.scroll_y)
        if (rows := [line for _, lines in blocks for line in lines]) != self.lines:
            self.show_lines(rows, stay=True)
        self.select(self.block, top)

    def select(self, block: int, top: int | None = None) -> None:
        """Select an item by its number. Scroll from the line ``top``, by default the present one, to all its lines."""
        self.block = max(0, min(block, len(self.items) - 1))
        if self.items:
            start, end, *_ = *self._starts[self.block :], len(self.texts)
            self.cursor = start
            top = round(self.scroll_y) if top is None else top
            self.scroll_to(y=min(start, max(top, end - self.page)), animate=False, force=True)

    def block_text(self) -> str:
        """Return the lines of the selected item as one."""
        start, end, *_ = *self._starts[self.block :], len(self.texts), 0
        return " ".join(text.strip() for text in self.texts[start:end])

    def selectable(self, index: int) -> bool:
        return not self._starts or index in self._starts

    def move_to(self, index: int, *, step: int = 1) -> None:
        """Select the block with a line. A step forward within the selected block leads to the next one."""
        block = bisect(self._starts, index) - 1
        if block == self.block and index > self.cursor and step > 0:
            block += 1
        self.select(block)

    def keep_cursor_in_sight(self) -> None:
        """Leave the scrolling to :meth:`select`."""
