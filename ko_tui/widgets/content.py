"""Lines as content for Textual's Static widget."""

from collections.abc import Sequence

from textual.content import Content
from textual.visual import Visual
from textual.widgets import Static
lazy from textual.css.styles import RulesMap
lazy from textual.strip import Strip
lazy from textual.style import Style
lazy from textual.visual import RenderOptions

from ko_tui.render.folding import fold, is_paragraph
from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import Line, Tone, split_phrases, without_line_breaks
from ko_tui.util.escaping import one_line

STYLES: dict[Tone, str] = {
    "": "",
    "dim": "$text-muted",
    "name": "$secondary",
    "good": "$success",
    "bad": "bold $error",
    "drop": "bold $ko-drop",
    "warn": "$warning",
    "accent": "$accent",
    "head": "bold $primary",
    "strong": "bold",
    "match": "reverse",
    "marked": "bold underline $accent",
    "code": "$ko-code",
    "change": "$ko-change",
    "cursor": "$block-cursor-foreground on $block-cursor-background",
}


def content(lines: Sequence[Line]) -> Content:
    """Return lines of pieces as Textual content; nothing in them is read as markup."""
    parts: list[Content | str | tuple[str, str]] = []
    for number, line in enumerate(lines):
        if number:
            parts.append("\n")
        parts += [
            (adapt_glyphs(text), STYLES[tone]) if tone else adapt_glyphs(text)
            for text, tone in without_line_breaks(line)
        ]
    return Content.assemble(*parts)


class FoldedText(Visual):
    """Lines for a ``Static``, escaped and folded to its width. A list item or table row gets a hanging indent."""

    def __init__(self, lines: Sequence[Line]) -> None:
        self._lines = [
            [(one_line(text), tone) for text, tone in part] for line in lines for part in split_phrases(line)
        ]
        self._folded: tuple[int, Content, int] = (0, Content(), 0)

    def within(self, width: int) -> tuple[Content, int]:
        """Return the text in rows of at most ``width`` cells, and the number of rows."""
        if self._folded[0] != width:
            rows: list[Line] = []
            for line in self._lines:
                rows += fold(line, width, hanging=0 if is_paragraph(line) else None)
            self._folded = (width, content(rows), len(rows))
        return self._folded[1:]

    def render_strips(
        self, width: int, height: int | None, style: Style, options: RenderOptions
    ) -> list[Strip]:
        return self.within(width)[0].render_strips(width, height, style, options) if width else []

    def get_optimal_width(self, rules: RulesMap, container_width: int) -> int:
        return content(self._lines).get_optimal_width(rules, container_width)

    def get_height(self, rules: RulesMap, width: int) -> int:
        return self.within(width)[1] if width else 0


def show_folded(widget: Static, lines: Sequence[Line]) -> None:
    """Show lines in a widget that is as high as its text. Only another height lays out the screen."""
    text = FoldedText(lines)
    width, height = widget.size
    widget.update(text, layout=not width or text.within(width)[1] != height)
