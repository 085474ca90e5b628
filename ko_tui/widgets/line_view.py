"""A list of lines that are drawn on demand, so that only the visible ones cost time.

Scrolling repaints the whole list, which is slow over SSH. So the list scrolls by half a page when the cursor reaches an
edge, and most keys repaint only two lines.
"""

import re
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

from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Tone, plain
from ko_tui.texts.i18n import N_
from ko_tui.util.escaping import one_line
from ko_tui.util.filters import ALL, Filter, read_filter
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.content import STYLES
from ko_tui.widgets.search import LineSearch
from ko_tui.widgets.shortcuts import Shortcut

MOVES: tuple[Command, ...] = (
    Command("list.down", Shortcut.DOWN, N_("Next line"), action="step(1)"),
    Command("list.up", Shortcut.UP, N_("Previous line"), action="step(-1)"),
    Command("list.page-down", Shortcut.PAGE_DOWN, N_("Page down"), action="page(1)"),
    Command("list.page-up", Shortcut.PAGE_UP, N_("Page up"), action="page(-1)"),
    Command("list.half-down", Shortcut.HALF_DOWN, N_("Half page down"), action="page(0.5)"),
    Command("list.half-up", Shortcut.HALF_UP, N_("Half page up"), action="page(-0.5)"),
    Command("list.top", Shortcut.TOP, N_("First line"), action="edge(-1)"),
    Command("list.bottom", Shortcut.BOTTOM, N_("Last line"), action="edge(1)"),
    Command("list.left", Shortcut.LEFT, N_("Scroll left"), action="shift(-8)"),
    Command("list.right", Shortcut.RIGHT, N_("Scroll right"), action="shift(8)"),
    Command("list.next", Shortcut.NEXT_MATCH, N_("Next match"), action="match(1)"),
    Command("list.previous", Shortcut.PREVIOUS_MATCH, N_("Previous match"), action="match(-1)"),
    Command("list.choose", Shortcut.OPEN, N_("Open the selected line"), action="choose"),
)
VERDICT_TONES = frozenset({"good", "bad", "drop", "warn", "change"})


class LineView(ScrollView, can_focus=True):
    """Lines with a cursor. A subclass implements ``line_count`` and ``line``."""

    commands: ClassVar[tuple[Command, ...]] = MOVES
    BINDINGS = bindings(MOVES)
    ALLOW_SELECT = False
    COMPONENT_CLASSES: ClassVar[set[str]] = {
        "line--dim",
        "line--good",
        "line--cursor",
        "line--cursor-blurred",
    }

    header_rows = 0
    opens_with_right = False  # its lines never scroll sideways, so Right opens the menu of a line
    marks_cuts = False  # a line that is too long ends in an ellipsis

    cursor: reactive[int] = reactive(0, repaint=False, init=False)

    @dataclass
    class LineMessage(Message):
        """Something happened on the line ``index``."""

        view: LineView
        index: int

    class Moved(LineMessage):
        """The cursor moved to the line."""

    class Chosen(LineMessage):
        """Enter was pressed on the line, or it was clicked twice."""

    class MenuRequested(LineMessage):
        """Right was pressed on the line."""

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:
        super().__init__(id=id, classes=classes)
        self.shift = 0
        self.load_error = ""  # shown in place of ``empty_text``
        self.filter: Filter = ALL
        self.pattern: re.Pattern[str] | None = None  # of the filter, for marking
        self.line_search: LineSearch | None = None

    def has_no_rows(self) -> bool:
        """Return whether there are no rows. A message may be shown in their place."""
        return not self.line_count()

    def empty_text(self) -> str | None:
        """Return the message for a list without rows; None if this kind of list has none."""
        return None

    def empty_lines(self) -> list[Line]:
        """Return the lines of a list without rows."""
        texts = wrapped(self.load_error or self.empty_text() or "", max(20, self.size.width - 1))
        return [[(one_line(text), "dim")] for text in texts]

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

    def lines_changed(self, *, cursor: int | None = None) -> None:
        """Redraw after the lines have changed. ``cursor`` moves the cursor to that line."""
        self.line_search = None
        count = self.line_count()
        self._set_height(count + self.header_rows)
        self.cursor = max(0, min(self.cursor if cursor is None else cursor, count - 1))
        self.keep_cursor_in_sight()
        _keep_text_visible(self)
        self.refresh()

    def _set_height(self, height: int) -> None:
        """Set the number of rows, without a new layout of the screen unless the scroll bar appears or goes."""
        size = Size(0, height)
        keeps_bar = self.styles.overflow_y != "auto" or self.show_vertical_scrollbar == (
            height > self.size.height
        )
        if self.size and keeps_bar:
            self.set_reactive(Widget.virtual_size, size)
            self.vertical_scrollbar.window_virtual_size = height
            self.scroll_to(y=min(self.scroll_y, self.max_scroll_y), animate=False, force=True)
        else:
            self.virtual_size = size

    def on_resize(self, _: events.Resize) -> None:
        self.keep_cursor_in_sight()
        _keep_text_visible(self)

    def watch_has_focus(self, _has_focus: bool) -> None:
        """Repaint the cursor. No style depends on the focus."""
        self.refresh_lines(self.cursor + self.header_rows)

    def render_line(self, y: int) -> Strip:
        width = self.size.width
        base = self.visual_style.rich_style
        if y < self.header_rows:
            return paint_line(self, self.header(y), base + _style(self, "strong"), marks_matches=False)
        index = y - self.header_rows + round(self.scroll_y)
        if index >= self.line_count():
            return Strip.blank(width, base)
        return self.row_strip(index, self.line(index))

    def row_strip(self, index: int, line: Line) -> Strip:
        """Return a line as it is painted for the row ``index``."""
        if index != self.cursor or not self.shows_cursor:
            return paint_line(self, line, self.visual_style.rich_style)
        cursor = self.get_component_rich_style(
            "line--cursor" if self.is_cursor_active else "line--cursor-blurred", partial=True
        )
        return paint_line(self, line, self.visual_style.rich_style + cursor, is_cursor=True)

    @property
    def shows_cursor(self) -> bool:
        return True

    @property
    def is_cursor_active(self) -> bool:
        """Whether keys move the cursor."""
        return self.has_focus

    def line_below_cursor(self) -> int:
        """Return the line of the screen that follows the selected row."""
        lines = (y for y in range(self.size.height) if self.row_at(y) == self.cursor)
        return self.content_region.y + max(lines, default=0) + 1

    @property
    def page(self) -> int:
        """The number of visible lines."""
        return max(1, self.size.height - self.header_rows)

    @property
    def visible_lines(self) -> slice:
        top = round(self.scroll_y)
        return slice(top, top + self.page)

    def watch_cursor(self, old: int, new: int) -> None:
        for line in (old, new):
            self.refresh_lines(line + self.header_rows)
        self.post_message(self.Moved(self, new))

    def keep_cursor_in_sight(self) -> None:
        """Scroll half a page if the cursor is not visible."""
        if not self.size.height:
            return
        top = round(self.scroll_y)
        page = self.page
        if top <= self.cursor < top + page:
            return
        new_top = min(self.cursor - page // 2, self.line_count() - page)
        self.scroll_to(y=max(0, new_top), animate=False, force=True)

    def move_to(self, index: int, *, step: int = 1) -> None:
        """Move the cursor to a line, or to the next selectable one in the direction of ``step``."""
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
        if self.opens_with_right and columns > 0:
            self.post_message(self.MenuRequested(self, self.cursor))
            return
        # If all visible lines end left of the view, the right key must not move it back.
        furthest = max(self.shift, _visible_width(self) - self.scrollable_content_region.width)
        shift = max(0, min(self.shift + columns, furthest))
        if shift != self.shift:
            self.shift = shift
            self.refresh()

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        self.vertical_scrollbar.position = new_value
        _keep_text_visible(self)
        self.refresh()

    def action_choose(self) -> None:
        self.post_message(self.Chosen(self, self.cursor))

    def row_at(self, y: int) -> int | None:
        """Return the row that is drawn on the line ``y``, or None."""
        index = y - self.header_rows + round(self.scroll_y)
        return index if y >= self.header_rows and index < self.line_count() else None

    def on_click(self, event: events.Click) -> None:
        if (index := self.row_at(event.y)) is not None:
            was_selected = index == self.cursor
            self.move_to(index)
            if was_selected:
                self.action_choose()

    def set_filter(self, text: str) -> Filter:
        """Mark what matches ``text``, and begin to search for it. Return the filter."""
        if text != self.filter.text:
            self.filter = read_filter(text)
            self.pattern = self.filter.pattern
            self.line_search = None
            self.refresh()
        self.search()
        return self.filter

    def search(self) -> LineSearch | None:
        """Return the search for the filter's matches, or None without a filter. It restarts when lines change."""
        if self.line_search is None and (test := self.filter.test) is not None:
            self.line_search = LineSearch(test, self.plain, self.line_count(), self.cursor)
        return self.line_search

    def action_match(self, step: int) -> None:
        search = self.search()
        if search is None:
            self.action_step(step)
            return
        search.look(inf)
        matches = filter(self.selectable, search.beside(self.cursor, step))
        self.move_to(next(matches, self.cursor), step=step)


def _style(view: LineView, tone: Tone) -> Style:
    """Return the style of a tone. The style sheet has those that depend on the terminal or the content's age."""
    if f"line--{tone}" in view.COMPONENT_CLASSES:
        return view.get_component_rich_style(f"line--{tone}", partial=True)
    return view.app.stylesheet.parse_style(STYLES[tone]).rich_style


def paint_line(
    view: LineView, line: Line, base: Style, *, marks_matches: bool = True, is_cursor: bool = False
) -> Strip:
    """Return the visible part of a line in the styles of a view, on the background of ``base``."""
    segments: list[Segment] = []
    for text, tone in line:
        style = base
        if tone and not is_cursor:
            style += _style(view, tone)
        elif tone in VERDICT_TONES and not base.reverse:
            # Under the cursor only verdicts keep their colour: that is easier to read, and sends fewer bytes.
            style += _style(view, tone) + Style(bgcolor=base.bgcolor)
        shown = adapt_glyphs(one_line(text))
        if marks_matches and view.pattern is not None:
            segments += _marked(shown, view.pattern, style, style + _style(view, "match"))
        else:
            segments.append(Segment(shown, style))
    strip = Strip(segments)
    end = view.shift + view.size.width - view.scrollbar_size_vertical
    if view.marks_cuts and cell_len(strip.text.rstrip()) > end:
        mark = Strip([Segment(glyphs().ellipsis, base)])
        strip = strip.crop(0, end - mark.cell_length) + mark
    strip = strip.crop_extend(view.shift, view.shift + view.size.width, base)
    return strip.simplify()  # Last, so that the padding merges with the text before it.


def _visible_width(view: LineView) -> int:
    """Return the width of the widest visible line. Measuring all lines could take seconds."""
    first = round(view.scroll_y)
    lines = [view.header(row) for row in range(view.header_rows)]
    lines += [view.line(index) for index in range(first, min(first + view.page, view.line_count()))]
    return max((cell_len(one_line(plain(line)).rstrip()) for line in lines), default=0)


def _keep_text_visible(view: LineView) -> None:
    """Scroll left if every visible line ends left of the view."""
    if view.shift and (widest := _visible_width(view)) <= view.shift:
        view.shift = max(0, widest - view.scrollable_content_region.width)
        view.refresh()


def _marked(text: str, pattern: re.Pattern[str], style: Style, match: Style) -> list[Segment]:
    """Return a text in ``style``, with the pattern's matches in the style ``match``."""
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
