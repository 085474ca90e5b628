"""A text that is made for the size of its widget."""

from collections.abc import Callable, Sequence
from itertools import zip_longest

from rich.segment import Segment
from textual.geometry import Region, Size
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import Line
from ko_tui.util.escaping import one_line
from ko_tui.widgets.content import STYLES


class SizedText(Widget):
    """Lines that never scroll or change the layout."""

    ALLOW_SELECT = False

    def __init__(self, lines_for: Callable[[Size], Sequence[Line]], *, id: str) -> None:
        super().__init__(id=id)
        self._lines_for = lines_for
        self._lines: Sequence[Line] = ()

    def redraw(self) -> None:
        """Make the lines again, and repaint those that differ."""
        size = self.size
        before = self._lines
        self._lines = self._lines_for(size)[: size.height] if size else ()
        pairs = enumerate(zip_longest(before, self._lines))
        if changed := [Region(0, y, size.width, 1) for y, (old, new) in pairs if old != new]:
            self.refresh(*changed)

    on_resize = redraw

    def render_line(self, y: int) -> Strip:
        base = self.visual_style
        parse = self.app.stylesheet.parse_style
        return Strip(
            Segment(adapt_glyphs(one_line(text)), (base + parse(STYLES[tone])).rich_style)
            for text, tone in (self._lines[y] if y < len(self._lines) else ())
        )
