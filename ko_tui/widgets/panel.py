"""A part of a screen inside a titled border."""

from __future__ import annotations

from textual.containers import Vertical
from textual.content import Content
from textual.widget import Widget

from ko_tui.i18n import tr
from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.util.escaping import one_line


class Panel(Vertical):
    """A titled border around widgets. It has the accent colour while one of them has the focus."""

    def __init__(
        self, *children: Widget, title: str = "", id: str | None = None, classes: str | None = None
    ) -> None:
        super().__init__(*children, id=id, classes=classes)
        self.titles = ("", "")
        self.set_titles(title)

    def set_titles(self, title: str, footer: str = "") -> None:
        """Show ``title`` at the top left and ``footer`` at the bottom right. Neither is read as markup."""
        if (title, footer) == self.titles:
            return
        self.titles = (title, footer)
        self.border_title = border_label(title)
        self.border_subtitle = border_label(footer)


class ListPanel(Panel):
    """A panel around one list or text, which keeps a cell away from the border."""


def border_label(text: str) -> Content | None:
    """Return a text for a border; it is not read as markup."""
    return Content(adapt_glyphs(one_line(tr(text)))) if text else None
