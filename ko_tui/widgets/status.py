"""The widgets of the Status screen."""

from rich.segment import Segment
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.status.banner import STATE_LABELS, Headline, banner_rows
from ko_tui.widgets.block_list import BlockList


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


class StatusList[T](BlockList[T]):
    """One of two lists side by side. While both are shown, left and right move the focus between them."""

    left: Widget | None = None
    right: Widget | None = None

    def action_shift(self, columns: int) -> None:
        neighbour = self.right if columns > 0 else self.left
        if neighbour is not None and neighbour.size:
            self.screen.set_focus(neighbour)
        else:
            super().action_shift(columns)

    @property
    def shows_cursor(self) -> bool:
        return self.left is None or self.has_focus
