"""The widgets of the Status screen. Each is given a function that returns its lines for a size."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import accumulate

from rich.segment import Segment
from textual import events
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import Line
from ko_tui.render.status.banner import STATE_LABELS, Headline, banner_rows
from ko_tui.widgets.text_view import TextView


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


class ProblemList(StatusPart):
    """Blocks of lines; the cursor rests on the first line of each."""

    starts: Sequence[int] = ()

    @property
    def block(self) -> int | None:
        """Return the number of the block under the cursor; None without blocks."""
        return self.starts.index(self.cursor) if self.cursor in self.starts else None

    @property
    def shows_cursor(self) -> bool:
        return bool(self.starts) and self.has_focus

    def show_blocks(self, blocks: Sequence[Sequence[Line]], selected: int = 0) -> None:
        """Show other blocks, with the cursor on the one of the number ``selected``."""
        self.starts = [0, *accumulate(map(len, blocks))][:-1]
        self.show_changed([line for block in blocks for line in block])
        if self.starts:
            self.move_to(self.starts[min(selected, len(blocks) - 1)])

    def selectable(self, index: int) -> bool:
        return not self.starts or index in self.starts

    def action_step(self, step: int) -> None:
        before = self.cursor
        super().action_step(step)
        if self.cursor == before:
            self.post_message(self.Left(self, rows=step))
