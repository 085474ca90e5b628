"""A list of lines drawn on demand: a million rows cost what the visible ones cost.

Over SSH a repaint of the whole list for one row of scrolling is what hurts, so the cursor jumps half a page when it
reaches an edge; then most keys repaint two lines.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf
from typing import ClassVar

from rich.cells import cell_len
from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.geometry import Size
from textual.message import Message
from textual.reactive import reactive
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.i18n import N_
from ko_tui.render.lines import Line, fold, folded, in_use, plain
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.search import ALL, Filter, LineSearch, read_filter

MOVES: tuple[Command, ...] = (
    Command("list.down", "down,j", N_("Next line"), action="step(1)"),
    Command("list.up", "up,k", N_("Previous line"), action="step(-1)"),
    Command("list.page-down", "pagedown,ctrl+f,space", N_("Page down"), action="page(1)"),
    Command("list.page-up", "pageup", N_("Page up"), action="page(-1)"),
    Command("list.half-down", "ctrl+d", N_("Half page down"), action="page(0.5)"),
    Command("list.half-up", "ctrl+u", N_("Half page up"), action="page(-0.5)"),
    Command("list.top", "home,g", N_("First line"), action="edge(-1)"),
    Command("list.bottom", "end,G", N_("Last line"), action="edge(1)"),
    Command("list.left", "left,h", N_("Scroll left"), action="shift(-8)"),
    Command("list.right", "right,l", N_("Scroll right"), action="shift(8)"),
    Command("list.next", "n", N_("Next match"), action="match(1)"),
    Command("list.previous", "N", N_("Previous match"), action="match(-1)"),
    Command("list.choose", "enter", N_("Open the selected line"), action="choose"),
)
VERDICTS = frozenset({"good", "bad", "warn", "change"})


class LineView(ScrollView, can_focus=True):
    """Lines with a cursor. Subclasses say how many lines there are and what is in them."""

    commands: ClassVar[tuple[Command, ...]] = MOVES
    BINDINGS = bindings(MOVES)
    ALLOW_SELECT = False
    COMPONENT_CLASSES: ClassVar[set[str]] = {
        f"line--{tone}"
        for tone in (
            "dim", "name", "good", "bad", "warn", "accent", "head", "strong", "match", "code", "change", "cursor",
            "cursor-blurred", "title",
        )
    }  # fmt: skip
    header_rows = 0

    cursor: reactive[int] = reactive(0, repaint=False, init=False)

    @dataclass
    class LineMessage(Message):
        """Something happened on the line ``index``."""

        view: LineView
        index: int

        @property
        def control(self) -> LineView:
            return self.view

    class Moved(LineMessage):
        """The cursor moved to the line."""

    class Chosen(LineMessage):
        """Enter was pressed on the line, or it was clicked twice."""

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:
        super().__init__(id=id, classes=classes)
        self.shift = 0
        self.filter: Filter = ALL
        self.pattern: re.Pattern[str] | None = None  # of the filter, for marking
        self.finding: LineSearch | None = None

    # -- what subclasses say --------------------------------------------------------------------------------

    def line_count(self) -> int:
        """Return the number of lines."""
        return 0

    def line(self, index: int) -> Line:
        """Return the pieces of a line."""
        raise IndexError(index)

    def header(self, row: int) -> Line:
        """Return the pieces of a fixed line above the list."""
        return ()

    def plain(self, index: int) -> str:
        """Return the text of a line, for searching."""
        return "".join(text for text, _ in self.line(index))

    def copied(self, index: int) -> str:
        """Return the text of a line, for copying."""
        return self.plain(index)

    def as_text(self) -> str:
        """Return all lines, for saving."""
        return "".join(f"{self.plain(index)}\n" for index in range(self.line_count()))

    def selectable(self, index: int) -> bool:
        """Return whether the cursor may rest on the line."""
        return True

    # -- drawing --------------------------------------------------------------------------------------------

    def lines_changed(self, *, cursor: int | None = None) -> None:
        """Draw what looks different after lines changed, with the cursor on the line ``cursor`` when given."""
        self.finding = None
        count = self.line_count()
        self._set_height(count + self.header_rows)
        line = max(0, min(self.cursor if cursor is None else cursor, count - 1))
        if line != self.cursor:
            self.cursor = line
        self.keep_cursor_in_sight()
        self._keep_text_in_sight()
        self.refresh()

    def _set_height(self, height: int) -> None:
        """Set the number of rows. Textual lays out the whole screen, which is only needed for another scroll bar."""
        size = Size(0, height)
        if self.size and self.show_vertical_scrollbar == (height > self.size.height):
            self.set_reactive(Widget.virtual_size, size)
            self.vertical_scrollbar.window_virtual_size = height
            self.scroll_to(y=min(self.scroll_y, self.max_scroll_y), animate=False, force=True)
        else:
            self.virtual_size = size

    def on_resize(self, _: events.Resize) -> None:
        self.keep_cursor_in_sight()
        self._keep_text_in_sight()

    def on_focus(self) -> None:
        self.refresh_lines(self.cursor + self.header_rows)

    on_blur = on_focus

    def render_line(self, y: int) -> Strip:
        width = self.size.width
        base = self.rich_style
        if y < self.header_rows:
            title = base + self.get_component_rich_style("line--title", partial=True)
            return self._strip(self.header(y), width, title, mark=False)
        index = y - self.header_rows + round(self.scroll_y)
        if index >= self.line_count():
            return Strip.blank(width, base)
        return self._row_strip(index, self.line(index))

    def _row_strip(self, index: int, line: Line) -> Strip:
        base = self.rich_style
        is_cursor = index == self.cursor and self.shows_cursor
        if is_cursor:
            name = "line--cursor" if self.has_focus else "line--cursor-blurred"
            base += self.get_component_rich_style(name, partial=True)
        return self._strip(line, self.size.width, base, cursor=is_cursor)

    @property
    def shows_cursor(self) -> bool:
        return True

    def _strip(
        self, line: Line, width: int, base: Style, *, mark: bool = True, cursor: bool = False
    ) -> Strip:
        segments: list[Segment] = []
        for text, tone in line:
            style = base
            # Under the cursor only what is a verdict keeps its colour: it reads better, and costs fewer bytes.
            if tone and (not cursor or (tone in VERDICTS and not base.reverse)):
                style += self.get_component_rich_style(f"line--{tone}", partial=True)
                if cursor:
                    style += Style(bgcolor=base.bgcolor)
            shown = in_use(one_line(text))
            if mark and self.pattern is not None:
                match = self.get_component_rich_style("line--match", partial=True)
                segments += _marked(shown, self.pattern, style, style + match)
            else:
                segments.append(Segment(shown, style))
        strip = Strip(segments)
        fitted = (
            strip.crop_extend(self.shift, self.shift + width, base)
            if self.shift
            else strip.adjust_cell_length(width, base)
        )
        return fitted.simplify()  # last: what fills the line up goes with what looks the same before it

    # -- moving ---------------------------------------------------------------------------------------------

    @property
    def page(self) -> int:
        """Return the number of lines in sight."""
        return max(1, self.size.height - self.header_rows)

    def watch_cursor(self, old: int, new: int) -> None:
        for line in (old, new):
            self.refresh_lines(line + self.header_rows)
        self.post_message(self.Moved(self, new))

    def keep_cursor_in_sight(self) -> None:
        """Scroll half a page when the cursor has left the lines in sight."""
        if not self.size.height:
            return
        top = round(self.scroll_y)
        page = self.page
        if top <= self.cursor < top + page:
            return
        new_top = min(self.cursor - page // 2, self.line_count() - page)
        self.scroll_to(y=max(0, new_top), animate=False, force=True)

    def move_to(self, index: int, *, step: int = 1) -> None:
        """Put the cursor on a line, or the next one in the direction of ``step`` where it may rest."""
        count = self.line_count()
        if not count:
            return
        index = max(0, min(index, count - 1))
        while 0 <= index < count and not self.selectable(index):
            index += step
        if 0 <= index < count:
            self.cursor = index
        self.keep_cursor_in_sight()

    def action_step(self, step: int) -> None:
        self.move_to(self.cursor + step, step=step)

    def action_page(self, pages: float) -> None:
        lines = int(self.page * pages)
        top = max(0, min(round(self.scroll_y) + lines, self.line_count() - self.page))
        self.scroll_to(y=top, animate=False, force=True)
        self.move_to(self.cursor + lines, step=1 if lines > 0 else -1)

    def action_edge(self, step: int) -> None:
        """Go to the first line, or to the last."""
        self.move_to(self.line_count() - 1 if step > 0 else 0, step=-step)

    def action_shift(self, columns: int) -> None:
        # The widest line in sight may be left of where the view is already: then right does not move it.
        furthest = max(self.shift, self._width_in_sight() - self.size.width)
        shift = max(0, min(self.shift + columns, furthest))
        if shift != self.shift:
            self.shift = shift
            self.refresh()

    def _width_in_sight(self) -> int:
        """Return the cells of the widest line in sight. To measure all of a million lines would take seconds."""
        first = round(self.scroll_y)
        lines = [self.header(row) for row in range(self.header_rows)]
        lines += [self.line(index) for index in range(first, min(first + self.page, self.line_count()))]
        texts = ("".join(one_line(text) for text, _ in line) for line in lines)
        return max((cell_len(text.rstrip()) for text in texts), default=0)

    def _keep_text_in_sight(self) -> None:
        """Shift back when every line now in sight ends left of it."""
        if self.shift and (widest := self._width_in_sight()) <= self.shift:
            self.shift = max(0, widest - self.size.width)
            self.refresh()

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        self.vertical_scrollbar.position = new_value
        self._keep_text_in_sight()
        self.refresh()

    def action_choose(self) -> None:
        if self.line_count():
            self.post_message(self.Chosen(self, self.cursor))

    def row_at(self, y: int) -> int | None:
        """Return the row that is drawn on the line ``y``, if there is one."""
        index = y - self.header_rows + round(self.scroll_y)
        return index if y >= self.header_rows and index < self.line_count() else None

    def on_click(self, event: events.Click) -> None:
        if (index := self.row_at(event.y)) is not None:
            second = index == self.cursor
            self.move_to(index)
            if second:
                self.action_choose()

    # -- finding --------------------------------------------------------------------------------------------

    def set_filter(self, text: str) -> Filter:
        """Mark what matches ``text``, and begin to search for it. Return the filter."""
        if text != self.filter.text:
            self.filter = read_filter(text)
            self.pattern = self.filter.pattern
            self.finding = None
            self.refresh()
        self.search()
        return self.filter

    def search(self) -> LineSearch | None:
        """Return the search for what the filter matches, begun again when lines have changed; None without a filter."""
        if self.finding is None and (test := self.filter.test) is not None:
            self.finding = LineSearch(test, self.plain, self.line_count(), self.cursor)
        return self.finding

    def action_match(self, step: int) -> None:
        finding = self.search()
        if finding is None:
            self.action_step(step)
            return
        finding.look(inf)
        found = filter(self.selectable, finding.beside(self.cursor, step))
        self.move_to(next(found, self.cursor), step=step)


def _marked(text: str, pattern: re.Pattern[str], style: Style, match: Style) -> list[Segment]:
    """Return a text in ``style``, and what the pattern finds in it in the style ``match``."""
    segments: list[Segment] = []
    position = 0
    for hit in pattern.finditer(text):
        if hit.end() == hit.start():
            continue
        segments.append(Segment(text[position : hit.start()], style))
        segments.append(Segment(hit[0], match))
        position = hit.end()
    segments.append(Segment(text[position:], style))
    return segments


# -- Text, a line at a time --

Colour = Callable[[str], Line]


def uncoloured(text: str) -> Line:
    return [(text, "")]


class TextView(LineView):
    """Lines of text; ``colour`` turns one into pieces once it is in sight. ``prose`` is folded, not cut."""

    def __init__(
        self, text: str = "", colour: Colour = uncoloured, *, prose: bool = False, id: str | None = None
    ) -> None:
        super().__init__(id=id)
        self.colour = colour
        self.texts: list[str] = text.split("\n") if text else []
        self.lines: Sequence[Line] | None = None  # as pieces, when they were given so
        # Folded anew for every width.
        self.unfolded: Sequence[Line] | None = [uncoloured(t) for t in self.texts] if prose else None
        self._folded_to = Size(0, 0)
        self._origins: list[int] = []  # of each row, while folded: the line that it is a part of

    def on_mount(self) -> None:
        self.lines_changed()

    def show_text(self, text: str) -> None:
        self.show_texts(text.rstrip("\n").split("\n") if text else [])

    def show_texts(self, texts: list[str]) -> None:
        """Show these lines; the list is kept, not copied."""
        self.lines = self.unfolded = None
        self.texts = texts
        self.lines_changed(cursor=0)

    def show_lines(self, lines: Sequence[Line], *, stay: bool = False, fold: bool = False) -> None:
        """Show lines of pieces; ``stay`` where the cursor is, for lists that are renewed; ``fold`` prose."""
        self.unfolded = lines if fold else None
        self._set(self._fold(lines) if fold else lines)
        self.lines_changed(cursor=None if stay else 0)

    def on_resize(self, _: events.Resize) -> None:
        if self.unfolded is not None and self.outer_size != self._folded_to:
            self._folded_to = self.outer_size
            self._set(self._fold(self.unfolded))
            self.lines_changed()

    def _fold(self, lines: Sequence[Line]) -> list[Line]:
        """Return the lines folded to the width, which is less when there will be a scroll bar."""
        width, height = self.outer_size
        if self.styles.scrollbar_gutter == "stable" or len(folded(lines, width)) > height:
            width -= self.styles.scrollbar_size_vertical
        rows: list[Line] = []
        self._origins = []
        for number, line in enumerate(lines):
            parts = fold(line, width) if width > 0 else (line,)
            rows += parts
            self._origins += [number] * len(parts)
        return rows

    def _set(self, lines: Sequence[Line]) -> None:
        self.lines = lines
        self.texts = [plain(line) for line in lines]

    def add_texts(self, texts: Sequence[str], *, follow: bool = True) -> None:
        """Add lines at the end; to ``follow`` them, the cursor goes along when it was on the last one."""
        at_end = self.cursor >= len(self.texts) - 1
        self.texts.extend(texts)
        self.lines_changed(cursor=len(self.texts) - 1 if follow and at_end else self.cursor)

    def line_count(self) -> int:
        return len(self.texts)

    def line(self, index: int) -> Line:
        return self.lines[index] if self.lines is not None else self.colour(self.texts[index])

    def plain(self, index: int) -> str:
        return self.texts[index]

    def copied(self, index: int) -> str:
        """Return the whole line that the row is a part of."""
        if self.unfolded is not None and index < len(self._origins):
            return plain(self.unfolded[self._origins[index]])
        return self.texts[index]

    def as_text(self) -> str:
        """Return the text as it was before it was folded."""
        texts = self.texts if self.unfolded is None else [plain(line) for line in self.unfolded]
        return "\n".join(texts) + ("\n" if texts else "")
