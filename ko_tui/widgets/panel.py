"""A part of a screen inside a titled border."""

from typing import Self

from textual.containers import Vertical
from textual.content import Content
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import Line
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.widgets.content import content


class Group(Vertical):
    """A container that only arranges widgets: it has no border, and the background of the screen."""

    def render_lines(self, crop: Region) -> list[Strip]:
        """Paint no line. Textual would render and cut all of them for each frame, although they are covered."""
        return []


class Panel(Vertical):
    """A titled border around widgets. It has the accent colour while one of them has the focus."""

    titles: tuple[str, str | Line] = ("", "")
    _changing: tuple[Region, ...] = ()  # the borders whose titles are being set

    def __init__(
        self, *children: Widget, title: str = "", id: str | None = None, classes: str | None = None
    ) -> None:
        super().__init__(*children, id=id, classes=classes)
        self.set_titles(title)

    def set_titles(self, title: str, footer: str | Line = "") -> None:
        """Show ``title`` at the top left and ``footer`` at the bottom right. Neither is read as markup."""
        if (title, footer) == self.titles:
            return
        self.titles = (title, footer)
        width, height = self.outer_size
        self._changing = tuple(Region(0, y, width, 1) - self.content_offset for y in (0, height - 1))
        self.border_title = border_label(title)
        self.border_subtitle = border_label(footer) if isinstance(footer, str) else content([footer])
        self._changing = ()

    def refresh(self, *regions: Region, **options: bool) -> Self:
        """Repaint only the borders for a new title. Textual would repaint all that is between them too."""
        return super().refresh(*(regions or self._changing), **options)


class ListPanel(Panel):
    """A panel around one list or text, which keeps a cell away from the border."""


def border_label(text: str) -> Content | None:
    """Return a text for a border; it is not read as markup."""
    return Content(adapt_glyphs(one_line(tr(text)))) if text else None
