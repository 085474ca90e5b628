"""The two lists of the pipeline browser: the tables of a datapath, and the rules of one."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from textual import events
from textual.message import Message
from textual.strip import Strip

from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.flows.clauses import GAP
from ko_tui.render.flows.layout import OWNER_FROM, PRIORITY, RuleLayout, rule_layout
from ko_tui.render.flows.outline import Outline, listed_groups, spare_lines, unfolded_groups
from ko_tui.render.flows.rows import Position, RuleRow, TableRows, as_source
from ko_tui.render.flows.table_list import TableColumns, TableGroup, grouped_tables
from ko_tui.render.flows.tables import RuleRenderer
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.texts.i18n import plural, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.tall_rows import TallRowView

NEARBY_ROWS = 50  # on each side of the cursor: their owners are looked up
SAMPLE_ROWS = 20  # on each side of the row where the cursor starts: they decide the columns
MAX_ROW_LINES = 8  # the card has the rest, such as the ports of a flood
BORDER_CELLS = 2
NO_TABLE = RuleTable[Any]("", 0, "", (), 0)


class PaneList(LineView):
    """One of the two lists. The browser decides what left and right do."""

    @dataclass
    class Sideways(Message):
        """Left or right was pressed."""

        right: bool

    def action_shift(self, columns: int) -> None:
        self.post_message(self.Sideways(columns > 0))


class TableList(PaneList):
    """Tables below the headings of their groups."""

    header_rows = 1

    def __init__(self, *, id: str) -> None:
        super().__init__(id=id)
        self.entries: list[TableGroup | RuleTable[Any]] = []
        self._tables: Sequence[RuleTable[Any]] = ()
        self._columns: dict[int, TableColumns] = {}  # by the width of the list

    def show(self, tables: Sequence[RuleTable[Any]], stage: str, *, by_purpose: bool) -> None:
        """Show these tables, with the cursor on ``stage`` or else on the first."""
        self._tables = tables
        self._columns = {}
        self.entries = list(grouped_tables(tables, by_purpose=by_purpose))
        stages = [entry.stage if isinstance(entry, RuleTable) else None for entry in self.entries]
        self.lines_changed(cursor=stages.index(stage) if stage in stages else 1)

    @property
    def current(self) -> RuleTable[Any] | None:
        """The table under the cursor."""
        entry = self.entries[self.cursor] if self.cursor < len(self.entries) else None
        return entry if isinstance(entry, RuleTable) else None

    def line_count(self) -> int:
        return len(self.entries)

    def selectable(self, index: int) -> bool:
        return isinstance(self.entries[index], RuleTable)

    def keep_cursor_in_sight(self) -> None:
        super().keep_cursor_in_sight()
        if self.cursor == 1 and self.scroll_y:  # the first heading
            self.scroll_to(y=0, animate=False, force=True)

    def line(self, index: int) -> Line:
        entry = self.entries[index]
        if isinstance(entry, TableGroup):
            return entry.line(self.scrollable_content_region.width)
        return self._fitted_columns().row(entry)

    def header(self, row: int) -> Line:
        return self._fitted_columns().heading()

    def _fitted_columns(self) -> TableColumns:
        width = self.scrollable_content_region.width
        if width not in self._columns:
            self._columns[width] = TableColumns(self._tables, width)
        return self._columns[width]


class RuleList[R](PaneList, TallRowView):
    """The rules of a table, each whole. What does not fit in ``room`` lines is folded, unless ``shows_all`` is set.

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
        self.shows_syntax = False  # the text of the flows, in place of words
        self.folds_idle = False
        self.table: RuleTable[R] = NO_TABLE
        self.contents = Outline(NO_TABLE, (), ())
        self._rows = TableRows[R]((), renderer.row)
        self._columns: RuleLayout | None = None
        self._lines: dict[Position, Sequence[Line]] = {}
        self._laid_out_for = 0  # a width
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
        self._columns = None
        self._lines = {}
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
        listed: Sequence[int] = range(len(table.groups))
        if listed and self.folds_idle and not self.shows_all:
            needed = {*self._hit, *table.taken, *([selected.group] if selected else ())}
            listed = listed_groups(table, needed, self.room, self._height)
        unfolded = unfolded_groups(table, None if self.shows_all else self.room, self._height) ^ self._toggled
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
        if (
            self._first_row(self.contents.row(Position(group, len(self.selected) - 1)), self.page)
            > self.scroll_y
        ):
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
            first = self._first_position().group
            sample = range(len(self.table.groups))[max(0, first - SAMPLE_ROWS) : first + SAMPLE_ROWS]
            members = (Position(index, 0) for index in sample if self.table.groups[index].examples)
            is_wide = self._width >= OWNER_FROM  # so most groups are unfolded
            rows = list(map(self._row, (*map(Position, sample), *(members if is_wide else ()))))
            self._columns = rule_layout(rows, self._width, has_rates=self._has_rates)
        return self._columns

    def _row(self, position: Position) -> RuleRow:
        row = self._rows.row(position)
        rules = self._rows.rules(position)
        return as_source(row, self.renderer.source(rules[0]), len(rules)) if self.shows_syntax else row

    def header(self, row: int) -> Line:
        return self._rule_layout().heading() if self._rows.groups else ()

    def wanted_height(self) -> int:
        """Return the lines that all rows need, or one more than the room if they do not fit."""
        positions = filter(None, map(self.contents.position, range(len(self.contents))))
        return self.room - spare_lines(positions, self.room - bool(self.contents.folded), self._height)

    def _height(self, position: Position) -> int:
        return len(self._rule_lines(position))

    def _rule_lines(self, position: Position) -> Sequence[Line]:
        """Return the lines of a row with its counts, but without the sign of a group."""
        if position not in self._lines:
            layout = self._rule_layout()
            first, *others = layout.lines(self._row(position))
            most = max(2, min(MAX_ROW_LINES, self.room)) - 1
            if len(others) > most:
                more = tr("{count:,} more lines: press Enter", count=len(others) - most + 1)
                others[most - 1 :] = [[(" " * (PRIORITY + 2 * GAP) + more, "dim")]]
            if self.renderer.is_counted:
                first = [*first, *layout.counts(self.renderer.traffic(self._rows.rules(position)))]
            self._lines[position] = [first, *others]
        return self._lines[position]

    def row_lines(self, row: int) -> Sequence[Line]:
        position = self.contents.position(row)
        if position is None:
            text = plural(
                self.contents.folded,
                "{count:,} more rule, without packets",
                "{count:,} more rules, without packets",
            )
            return [[(f"{'':{PRIORITY}}{glyphs().closed} ", "accent"), (text, "dim")]]
        lines = self._rule_lines(position)
        if position.member is None and self._rows.groups[position.group].examples:
            sign = glyphs().open if position.group in self.contents.unfolded else glyphs().closed
            priority, _, *rest = lines[0]
            return [[priority, (sign, "accent"), *rest], *lines[1:]]
        return lines

    @property
    def _width(self) -> int:
        """The cells of a row. While the list is hidden, those that it will have by itself."""
        width = self.size.width or self.app.size.width - BORDER_CELLS
        return max(1, width - self.styles.scrollbar_size_vertical)

    def lay_out(self) -> None:
        """Make the rows again, after a change of the size, the room or the syntax."""
        self._columns = None
        self._lines = {}
        self.fold(self.position)

    def on_resize(self, _: events.Resize) -> None:
        if self._laid_out_for == self._width:
            self.lines_changed()
        else:
            self._laid_out_for = self._width
            self.lay_out()
            self.post_message(self.Resized())

    def on_show(self) -> None:
        self.lines_changed()  # it gets no Resize if it returns in the same size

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
