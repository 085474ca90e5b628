"""The menu of a row: its facts, and below them all that can be done with it."""

from collections.abc import Callable, Hashable, Sequence
from enum import Enum
from typing import NamedTuple

from rich.cells import cell_len
from rich.segment import Segment
from textual import events
from textual.geometry import Region, Size
from textual.reactive import Reactive
from textual.strip import Strip

from ko_tui.render.folding import folded
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, cut, cut_line, padded, plain, sized_line
from ko_tui.texts.i18n import N_, tr, tr_in
from ko_tui.util.escaping import one_line
from ko_tui.widgets.line_view import LineView, paint_line
from ko_tui.widgets.panel import border_label
from ko_tui.widgets.shortcuts import Shortcut

BORDER_ROWS = 2
BORDER_CELLS = 4  # with the padding
MIN_ACTIONS = 8  # that long facts leave room for
MIN_ROWS_BELOW = 14  # with which a long menu stays below its row, and scrolls


class ActionGroup(Enum):
    """What some actions of a card are for. The value is the label beside them."""

    CHECK = N_("Check")
    INSPECT = tr_in("actions", "Inspect")
    RELATED = N_("Related")
    VIEW = N_("View")
    EXPORT = N_("Export")
    OTHER = N_("Other")


class Action(NamedTuple):
    """A row of a menu. It runs the ``command`` with this id, or calls ``run``, or opens a ``submenu``.

    A command supplies the ``text`` if that is empty, and the ``shortcut``. ``note`` is shown beside the text, and
    ``key`` at the right edge. ``widgets.action_groups`` has the default ``group``, and the effect of ``is_rare``.
    """

    text: str = ""
    run: Callable[[], object] | None = None
    shortcut: Shortcut | None = None
    note: Line = ()
    command: str = ""
    submenu: Callable[[], Menu | None] | None = None
    key: str = ""
    group: ActionGroup | None = None
    is_rare: bool = False


class Menu(NamedTuple):
    """``facts`` returns the lines above the actions, for a width in cells.

    ``subject`` identifies the row if its ``title`` can change. An open menu never follows another row in its place.
    A menu is a card, which starts with a few actions in groups, unless ``is_list`` is set. The ``unlisted`` actions
    have no row, but their keys and the filter find them.
    """

    title: str
    actions: Sequence[Action]
    facts: Callable[[int], Sequence[Line]] = lambda _width: ()
    subject: Hashable = None
    is_list: bool = False
    unlisted: Sequence[Action] = ()


def command_actions(*ids: str, is_rare: bool = False) -> list[Action]:
    """Return an action for each of these commands."""
    return [Action(command=command, is_rare=is_rare) for command in ids]


class MenuView(LineView, can_focus=False):
    """Draws a menu over the screen. It never has the focus, so the list below it keeps its cursor and its keys."""

    virtual_size = Reactive(Size(0, 0), layout=False)
    actions: Sequence[Action] = ()
    facts: Sequence[Line] = ()
    _text_cells = 0  # before the notes
    _label_cells = 0  # of the groups; 0 if the actions have none
    _cuts_facts = False  # the first action then shows them all, and is the line below them
    _action_rows = 0  # known before the layout, so that the first paint is the only one
    _below = 0  # actions out of sight

    def show(self, menu: Menu, room: Region, top: int, show_facts: Callable[[], object]) -> None:
        """Show a menu in ``room``, which is as high as the parent, from the screen's line ``top`` if it fits.

        If facts are left out, the first action calls ``show_facts``.
        """
        facts = folded(menu.facts(room.width - BORDER_CELLS), room.width - BORDER_CELLS)
        above = len(facts) + bool(facts) + BORDER_ROWS
        wanted = above + max(1, len(menu.actions))
        if room.bottom - top < min(wanted, max(MIN_ROWS_BELOW, above + MIN_ACTIONS)):
            top = max(room.y, room.bottom - wanted)
        height = min(wanted, room.bottom - top)
        inside = height - BORDER_ROWS
        rows = max(0, inside - 1 - min(len(menu.actions), MIN_ACTIONS, inside * 2 // 3))
        self.actions = menu.actions
        rule: Line = [(glyphs().line * (room.width - BORDER_CELLS), "accent")]
        self.facts = [*facts, rule] if facts else ()
        self._cuts_facts = len(facts) > rows
        if self._cuts_facts:
            more = tr("Show all details: {count:,} more lines", count=len(facts) - rows)
            self.actions = [Action(f"{glyphs().ellipsis} {more}", show_facts), *menu.actions]
            self.facts = facts[:rows]
        self.header_rows = len(self.facts)
        self._action_rows = inside - self.header_rows
        self._text_cells = max((cell_len(each.text) for each in self.actions if each.note), default=0)
        groups = {each.group for each in menu.actions}
        labels = [tr(group.value) for group in ActionGroup] if len(groups) > 1 and None not in groups else []
        self._label_cells = max((cell_len(label) + 1 for label in labels), default=0)
        self.border_title = border_label(menu.title)
        self.styles.offset = (room.x, top - room.y)
        self.styles.width = room.width
        self.styles.height = height
        self.visible = True

    @property
    def current(self) -> Action | None:
        """The action under the cursor."""
        return self.actions[self.cursor] if self.cursor < len(self.actions) else None

    def line_count(self) -> int:
        return max(1, len(self.actions))

    def header(self, row: int) -> Line:
        return self.facts[row]

    def line(self, index: int) -> Line:
        if not self.actions:
            return [(f"  {tr('No action matches.')}", "dim")]
        action = self.actions[index]
        mark = glyphs().crumb if index == self.cursor else ""
        if self._cuts_facts and not index:
            text = adapt_glyphs(f"{mark:1}{action.text} ")
            return [(text, "dim"), (glyphs().line * (self.size.width - cell_len(text)), "accent")]
        key = f"  {adapt_glyphs(glyphs().closed if action.submenu else action.key)}"
        room = self.size.width - self._label_cells - cell_len(key)
        text = padded(one_line(action.text), min(self._text_cells, room // 2)) if action.note else action.text
        left: Line = [(f"{mark:1} {cut(one_line(text), room - 2)}", ""), ("  " if action.note else "", "")]
        note = cut_line(action.note, room - cell_len(plain(left)))
        return [(self._label(index), "dim"), *sized_line([*left, *note], room), (key, "accent")]

    def _label(self, index: int) -> str:
        """Return the name of a group beside its first action, and spaces beside the others."""
        group = self.actions[index].group if self._label_cells else None
        is_first = not index or self.actions[index - 1].group is not group
        return padded(tr(group.value) if group and is_first else "", self._label_cells)

    def render_lines(self, crop: Region) -> list[Strip]:
        """Join the line below the facts with the border."""
        strips = super().render_lines(crop)
        y = self.header_rows + (self._cuts_facts and not self.scroll_y)
        has_rule = not self.scroll_y if self._cuts_facts else bool(self.facts)
        if has_rule and crop.y <= y < crop.bottom:
            width = self.outer_size.width
            [row] = super().render_lines(Region(0, y, width, 1))
            style = next(iter(row)).style
            signs = glyphs()
            left = Segment(signs.tee + signs.line, style)
            right = Segment(signs.line + signs.right_tee, style)
            strips[y - crop.y] = Strip([left, *row.crop(2, width - 2), right]).crop(crop.x, crop.right)
        return strips

    def render_line(self, y: int) -> Strip:
        if y < self.header_rows:
            return paint_line(self, self.header(y), self.visual_style.rich_style)
        return super().render_line(y)

    @property
    def is_cursor_active(self) -> bool:
        return True

    def keep_cursor_in_sight(self) -> None:
        """Also show in the border how many actions are out of sight."""
        super().keep_cursor_in_sight()
        below = max(0, len(self.actions) - round(self.scroll_target_y) - self._action_rows)
        if below != self._below:
            self._below = below
            self.border_subtitle = border_label(tr("↓ {count:,} more", count=below) if below else "")

    def action_step(self, step: int) -> None:
        self.move_to((self.cursor + step) % self.line_count())

    def on_click(self, event: events.Click) -> None:
        event.prevent_default()
        event.stop()
        offset = event.get_content_offset(self)
        if offset is not None and (index := self.row_at(offset.y)) is not None:
            self.move_to(index)
            self.action_choose()
