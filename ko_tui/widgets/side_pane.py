"""A text beside a list, scrolled by the same keys as the list."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar

from textual.containers import VerticalScroll
from textual.content import Content
from textual.visual import Visual
from textual.widgets import Static

from ko_tui.render.lines import Line, Piece, Tone, fold, in_use, is_paragraph, plain
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.panel import border_label

if TYPE_CHECKING:
    from textual.css.styles import RulesMap
    from textual.strip import Strip
    from textual.style import Style
    from textual.visual import RenderOptions


SCROLLS = ("down", "up", "page-down", "page-up", "half-down", "half-up", "top", "bottom")


class SidePane(VerticalScroll, inherit_bindings=False):
    """Show one text in full; rebinding a key of the lists rebinds it here."""

    commands: ClassVar[tuple[Command, ...]] = tuple(m for m in MOVES if m.id.removeprefix("list.") in SCROLLS)
    BINDINGS = bindings(commands)

    def __init__(self, *, id: str, title: str = "") -> None:
        """With a ``title`` it has a border, as a panel."""
        self._text = Static(markup=False)
        super().__init__(self._text, id=id, classes="side titled" if title else "side")
        self._title = title
        self.border_title = border_label(title)

    def show_titled(self, lines: Sequence[Line], *, stay: bool = False) -> None:
        """Show the first line as the title, and the others below it."""
        self.border_title = border_label(plain(lines[0]).strip() if lines else self._title)
        self.show(lines[1:], stay=stay)

    def show(self, lines: Sequence[Line], *, stay: bool = False) -> None:
        """Show other lines from their beginning on, or, to ``stay``, from where one was reading."""
        self._text.update(Words(lines))
        if not stay:
            self.scroll_home(animate=False)

    def action_step(self, rows: int) -> None:
        self.scroll_to(y=round(self.scroll_target_y) + rows, animate=False, immediate=True)

    def action_page(self, pages: float) -> None:
        self.action_step(int(max(1, self.size.height - 1) * pages))

    def action_edge(self, step: int) -> None:
        self.scroll_to(y=self.max_scroll_y if step > 0 else 0, animate=False)


STYLES: dict[Tone, str] = {
    "": "",
    "dim": "$text-muted",
    "name": "$secondary",
    "good": "$success",
    "bad": "bold $error",
    "warn": "$warning",
    "accent": "$accent",
    "head": "bold $primary",
    "strong": "bold",
    "match": "reverse",
    "marked": "bold underline $accent",
    "code": "$ko-code",
    "change": "$ko-change",
}


def content(lines: Sequence[Line]) -> Content:
    """Return lines of pieces as Textual content; nothing in them is read as markup."""
    parts: list[Content | str | tuple[str, str]] = []
    for number, line in enumerate(lines):
        if number:
            parts.append("\n")
        parts += [(in_use(text), STYLES[tone]) if tone else in_use(text) for text, tone in line]
    return Content.assemble(*parts)


# -- Lines for a ``Static``, folded to its width --


class Words(Visual):
    """Lines for a ``Static``. The rest of a long line is set below its text, not below its sign or name; that of a
    paragraph below its beginning."""

    def __init__(self, lines: Sequence[Line]) -> None:
        self._lines = lines
        self._folded: tuple[int, Content, int] = (0, Content(), 0)

    def within(self, width: int) -> tuple[Content, int]:
        """Return the text in rows of at most ``width`` cells, and the number of rows."""
        if self._folded[0] != width:
            rows: list[Line] = []
            for part in (part for line in self._lines for part in _parted(line)):
                rows += fold(part, width, hanging=0 if is_paragraph(part) else None)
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


def _parted(line: Line) -> list[Line]:
    """Return the lines of a line whose text holds line ends."""
    if not any("\n" in text for text, _ in line):
        return [line]
    parts: list[list[Piece]] = [[]]
    for text, tone in line:
        first, *more = text.expandtabs(4).split("\n")
        parts[-1].append((first, tone))
        parts += [[(rest, tone)] for rest in more]
    return [*parts]
