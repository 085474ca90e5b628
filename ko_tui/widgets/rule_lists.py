"""The two lists of the pipeline browser: the tables of a datapath, and the rules of one."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from math import inf
from typing import Any

from msgspec.structs import replace
from textual import events
from textual.message import Message
from textual.strip import Strip

from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.cells import share_rows
from ko_tui.render.flows.layout import PRIORITY, RuleLayout, rule_layout
from ko_tui.render.flows.outline import Outline, listed_groups, unfolded_groups
from ko_tui.render.flows.rows import Position, TableRows
from ko_tui.render.flows.tables import RuleRenderer, counter_headings, table_row
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.wrapping_view import WrappingView

NEARBY_ROWS = 50  # on each side of the cursor: they decide the widths of the columns
NO_TABLE = RuleTable[Any]("", 0, "", (), 0)
HEADINGS = {
    "ingress": N_("INGRESS"),
    "egress": N_("EGRESS"),
    "node": N_("NODE"),
    "ls_in": N_("SWITCH INGRESS"),
    "ls_out": N_("SWITCH EGRESS"),
    "lr_in": N_("ROUTER INGRESS"),
    "lr_out": N_("ROUTER EGRESS"),
    "output": N_("OUTPUT AND LOOKUPS"),
}


class PaneList(LineView):
    """One of two lists side by side. Left and right move the focus between them."""

    @dataclass
    class Sideways(Message):
        """Left or right was pressed."""

        right: bool

    def action_shift(self, columns: int) -> None:
        self.post_message(self.Sideways(columns > 0))


class TableList(PaneList):
    """Tables below the headings of their pipelines."""

    def __init__(self, *, id: str) -> None:
        super().__init__(id=id)
        self.entries: list[str | RuleTable[Any]] = []
        self._count_width = 0
        self._counters: list[str] = []

    def show(self, tables: Sequence[RuleTable[Any]], stage: str) -> None:
        """Show these tables, with the cursor on ``stage`` or else on the first."""
        self.entries = []
        for pipeline, group in groupby(tables, key=lambda table: table.pipeline):
            self.entries += [tr(HEADINGS[pipeline]), *group]
        self._count_width = max((len(f"{table.count:,}") for table in tables), default=0)
        self._counters = [
            name for name in ("packets", "drops") if any(getattr(table, name) is not None for table in tables)
        ]
        self.header_rows = int(bool(self._counters))
        stages = [entry.stage if isinstance(entry, RuleTable) else None for entry in self.entries]
        self.lines_changed(cursor=stages.index(stage) if stage in stages else 1)

    @property
    def current(self) -> str | RuleTable[Any]:
        """Return what is under the cursor; "" in an empty list."""
        return self.entries[self.cursor] if self.cursor < len(self.entries) else ""

    def line_count(self) -> int:
        return len(self.entries)

    def selectable(self, index: int) -> bool:
        return not isinstance(self.entries[index], str)

    def keep_cursor_in_sight(self) -> None:
        super().keep_cursor_in_sight()
        if self.cursor == 1 and self.scroll_y:  # the first heading
            self.scroll_to(y=0, animate=False, force=True)

    def line(self, index: int) -> Line:
        entry = self.entries[index]
        width = self.scrollable_content_region.width
        if isinstance(entry, str):
            return [(entry, "head")]
        return table_row(entry, width, count_width=self._count_width, counters=self._counters)

    def header(self, row: int) -> Line:
        return counter_headings(self._counters, self.scrollable_content_region.width)


class RuleList[R](PaneList, WrappingView):
    """The rules of a table in columns. What does not fit in ``room`` rows is folded, unless ``shows_all`` is set.

    Similar rules fold into their group. With ``folds_idle``, the rules without packets fold into one row.
    """

    header_rows = 1

    class Resized(Message):
        """Its rows may need another number of lines."""

    def __init__(self, renderer: RuleRenderer[R], *, id: str) -> None:
        super().__init__(id=id)
        self.renderer = renderer
        self.room = 0
        self.shows_all = False
        self.folds_idle = False
        self.table: RuleTable[R] = NO_TABLE
        self.contents = Outline(NO_TABLE, (), ())
        self._rows = TableRows[R]((), renderer.row)
        self._columns: RuleLayout | None = None
        self._blocks: dict[int, RuleLayout] = {}  # the same columns, with the cuts for each NEARBY_ROWS rows
        self._has_rates = False  # the column stays, once a flow of the table was hit
        self._empty = ""  # shown in place of rules
        self._hit: dict[int, Traffic] = {}  # by the index of each group that has packets
        self._toggled: set[int] = set()  # the groups that the user has unfolded or folded
        self._guess: Position | None = None  # where the cursor was put before the packets were counted

    def show(self, table: RuleTable[R], empty: str = "") -> None:
        """Show the rules of a table, or ``empty``. If it has the same size as before, the cursor and the folds stay."""
        is_same = _shape(table) == _shape(self.table)
        self.table = table
        self._rows = TableRows(table.groups, self.renderer.row)
        self._empty = empty
        traffic = enumerate(self.renderer.traffic(group.rules) for group in table.groups)
        self._hit = {index: each for index, each in traffic if each and each.packets}
        if is_same and (self._guess is None or self._guess != self.position):
            self.fold(self.position)
            return
        self._has_rates = False
        self._toggled = set()
        first = self._first_position()
        self._guess = None if self.renderer.is_counted or table.taken else first
        self.fold(first)

    def _first_position(self) -> Position:
        """Return the rule that a traced packet matched, else the drop with the most traffic, else the first hit."""
        table = self.table

        def rank(index: int) -> tuple[float, int, bool]:
            is_drop = self.renderer.drops(table.groups[index].rules[0])
            dropped = self._hit[index] if is_drop else Traffic(0, None)
            return dropped.per_second or 0.0, dropped.packets, index >= table.first_own

        return Position(table.taken[0] if table.taken else max(self._hit, key=rank, default=table.first_own))

    def fold(self, selected: Position | None) -> None:
        """Fold what has no room, and put the cursor on ``selected``, which stays listed; None is the last row."""
        table = self.table
        room = inf if self.shows_all else self.room
        listed: Sequence[int] = range(len(table.groups))
        if listed and self.folds_idle and not self.shows_all:
            needed = {*self._hit, *table.taken, *([selected.group] if selected else ())}
            listed = listed_groups(table, needed, self.room)
        unfolded = unfolded_groups(table, room - len(table.groups)) ^ self._toggled
        self.contents = Outline(table, listed, unfolded)
        self.lines_changed(cursor=self.contents.row(selected))

    @property
    def position(self) -> Position | None:
        """What is under the cursor; None on the row of the folded rules, or without rules."""
        return self.contents.position(self.cursor)

    @property
    def selected(self) -> Sequence[R]:
        """The rule under the cursor, or all rules of the group under it."""
        return self._rows.rules(self.position) if self.position else ()

    @property
    def current(self) -> R | None:
        """The first of the selected rules."""
        return next(iter(self.selected), None)

    def nearby_rules(self) -> list[R]:
        """Return the rules that the rows around the cursor describe."""
        return [
            rule
            for position in self._nearby(self.cursor)
            for rule in (position.member is None and self._rows.groups[position.group].examples)
            or self._rows.rules(position)
        ]

    def _nearby(self, row: int) -> list[Position]:
        rows = range(self.line_count())[max(0, row - NEARBY_ROWS) : row + NEARBY_ROWS]
        return list(filter(None, map(self.contents.position, rows)))

    def toggle_group(self, group: int) -> None:
        """Unfold or fold a group, and scroll so that its rules are visible."""
        self._toggled ^= {group}
        self.fold(Position(group))
        if self.contents.row(Position(group, len(self.selected) - 1)) >= self.scroll_y + self.page:
            self.scroll_to(y=self.cursor, animate=False, force=True)

    def toggle_all(self) -> None:
        """Switch between all rows and the first view. A cursor on a rule that is folded returns to where it began."""
        selected = self.position
        self.shows_all = not self.shows_all
        self._toggled = set()
        self.fold(None)
        is_listed = selected is not None and selected.group in self.contents.listed
        self.move_to(self.contents.row(selected if is_listed else self._first_position()))

    def _rule_layout(self) -> RuleLayout:
        if self._columns is None:
            self._has_rates = self._has_rates or any(each.per_second for each in self._hit.values())
            self._columns = rule_layout(
                list(map(self._rows.row, self._nearby(self.cursor))), self._width, has_rates=self._has_rates
            )
        return self._columns

    def _layout_at(self, row: int) -> RuleLayout:
        block = row // NEARBY_ROWS
        if block not in self._blocks:
            rows = self._nearby(block * NEARBY_ROWS + NEARBY_ROWS // 2)
            self._blocks[block] = self._rule_layout().for_rows(list(map(self._rows.row, rows)))
        return self._blocks[block]

    def header(self, row: int) -> Line:
        return self._rule_layout().heading() if self._rows.groups else ()

    def wanted_height(self) -> int:
        """Return the lines in which all rows are whole. A list that fills its room has one for each."""
        count = len(self.contents)
        return sum(self._heights()) if count < self.room else count

    def _heights(self) -> list[int]:
        positions = map(self.contents.position, range(len(self.contents)))
        return [self._rule_layout().height(self._rows.row(each)) if each else 1 for each in positions]

    def wrapped_lines(self, available: int) -> list[tuple[int, Line]]:
        heights = share_rows(self._heights(), available) if len(self.contents) < available else ()
        return [(row, line) for row, height in enumerate(heights) for line in self._lines(row, height)]

    def line(self, index: int) -> Line:
        return self._lines(index, 1)[0]

    def _lines(self, index: int, height: int) -> list[Line]:
        position = self.contents.position(index)
        if position is None:
            text = plural(
                self.contents.folded,
                "{count:,} more rule, without packets",
                "{count:,} more rules, without packets",
            )
            return [[(f"{'':{PRIORITY}}{glyphs().closed} ", "accent"), (text, "dim")]]
        row = self._rows.row(position)
        if position.member is None and self._rows.groups[position.group].examples:
            sign = glyphs().open if position.group in self.contents.unfolded else glyphs().closed
            row = replace(row, sign=(sign, "accent"))
        layout = self._layout_at(index)
        counts = (
            layout.counts(self.renderer.traffic(self._rows.rules(position)))
            if self.renderer.is_counted
            else ()
        )
        first, *others = layout.lines(row, height)
        return [[*first, *counts], *others]

    @property
    def _width(self) -> int:
        return max(1, self.size.width - self.styles.scrollbar_size_vertical)

    def lines_changed(self, *, cursor: int | None = None) -> None:
        self._columns = None
        self._blocks = {}
        super().lines_changed(cursor=cursor)

    def on_resize(self, _: events.Resize) -> None:
        self.lines_changed()
        self.post_message(self.Resized())

    def render_line(self, y: int) -> Strip:
        message = () if self._rows.groups else wrapped(tr(self._empty), self._width)
        return self.row_strip(-1, [(message[y], "dim")]) if y < len(message) else super().render_line(y)

    @property
    def shows_cursor(self) -> bool:
        return self.has_focus

    def line_count(self) -> int:
        return len(self.contents)


def _shape(table: RuleTable[Any]) -> object:
    return table.stage, table.count, [len(group.rules) for group in table.groups]
