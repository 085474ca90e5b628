"""A scroll bar that is a thin line."""

from rich.console import Console, ConsoleOptions, RenderResult
from rich.segment import Segment, Segments
from rich.style import Style
from textual.scrollbar import ScrollBarRender

THUMB = "▐"


class ThinBar(ScrollBarRender):
    """Draws the thumb of a vertical bar half a cell wide, on an empty track."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        hidden = self.virtual_size - self.window_size
        if not self.vertical or hidden <= 0 or not self.window_size:
            yield from super().__rich_console__(console, options)
            return
        height = options.height or console.height
        length = max(1, height * self.window_size // self.virtual_size)
        above = round((height - length) * min(1.0, self.position / hidden))
        style = console.get_style(self.style)
        track = Style(bgcolor=style.bgcolor)

        def part(sign: str, look: Style, action: str) -> Segment:
            return Segment(sign.rjust(options.max_width), look + Style(meta={"@mouse.down": action}))

        rows = [part(" ", track, "scroll_up")] * above + [part(THUMB, style, "grab")] * length
        rows += [part(" ", track, "scroll_down")] * (height - len(rows))
        yield Segments(rows, new_lines=True)
