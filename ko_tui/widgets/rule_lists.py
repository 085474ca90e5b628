"""The two lists of the pipeline browser: the tables of a datapath, and the rules of one."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate, groupby
from typing import Any, Generic, TypeVar

from msgspec.structs import replace
from textual import events
from textual.message import Message
from textual.strip import Strip

from ko_tui.backend.model.flows.logical import DatapathInfo
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.render.flows.layout import RuleLayout, rule_layout
from ko_tui.render.flows.rows import Position, TableRows
from ko_tui.render.flows.tables import RuleRenderer, counter_headings, table_row
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, cut
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.line_view import LineView

R = TypeVar("R")

NEARBY_ROWS = 50  # on each side of the cursor: they decide the widths of the columns
HEADINGS = {
    "ingress": N_("INGRESS"),
    "egress": N_("EGRESS"),
    "node": N_("NODE"),
    "ls_in": N_("SWITCH INGRESS"),
    "ls_out": N_("SWITCH EGRESS"),
    "lr_in": N_("ROUTER INGRESS"),
    "lr_out": N_("ROUTER EGRESS"),
    "output": N_("OUTPUT AND LOOKUPS"),
    "packets": N_("BY PACKETS"),
    "drops": N_("BY DROPS"),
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
    """Tables below the headings of their pipelines, then related datapaths."""

    def __init__(self, *, id: str) -> None:
        super().__init__(id=id)
        self.entries: list[str | RuleTable[Any] | DatapathInfo] = []
        self._count_width = 0
        self._counters: list[str] = []

    def show(self, tables: Sequence[RuleTable[Any]], others: Sequence[DatapathInfo], stage: str) -> None:
        """Show these tables, with the cursor on ``stage`` or else on the first."""
        self.entries = []
        for pipeline, group in groupby(tables, key=lambda table: table.pipeline):
            self.entries += [tr(HEADINGS[pipeline]), *group]
        if others:
            self.entries += [tr("SEE ALSO"), *others]
        self._count_width = max((len(f"{table.count:,}") for table in tables), default=0)
        self._counters = [
            name for name in ("packets", "drops") if any(getattr(table, name) is not None for table in tables)
        ]
        self.header_rows = int(bool(self._counters))
        stages = [entry.stage if isinstance(entry, RuleTable) else None for entry in self.entries]
        self.lines_changed(cursor=stages.index(stage) if stage in stages else 1)

    @property
    def current(self) -> str | RuleTable[Any] | DatapathInfo:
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
        if isinstance(entry, DatapathInfo):
            return [(cut(f"   {tr(entry.kind)} {entry.name}", width), "name")]
        return table_row(entry, width, count_width=self._count_width, counters=self._counters)

    def header(self, row: int) -> Line:
        return counter_headings(self._counters, self.scrollable_content_region.width)


class RuleList(PaneList, Generic[R]):
    """The rules of a table in columns. Groups start unfolded if all rules fit."""

    header_rows = 1

    def __init__(self, renderer: RuleRenderer[R], *, id: str) -> None:
        super().__init__(id=id)
        self.renderer = renderer
        self._rows = TableRows[R]((), renderer.row)
        self._columns: RuleLayout | None = None
        self._has_rates = False  # the column stays, once a flow of the table was hit
        self._empty = ""  # shown in place of rules
        self._unfolded: set[int] = set()  # indexes of groups
        self._starts = [0]  # the row of each group, and the number of rows

    def show(self, rows: TableRows[R], *, selected: int = 0, empty: str = "") -> None:
        """Show the rows of a table, with the cursor on the group at the index ``selected``."""
        self._rows = rows
        self._empty = empty
        self._has_rates = False
        size = sum(len(group.rules) + bool(group.examples) for group in self._rows.groups)
        self._fold(self._foldable() if size <= self.page else set(), selected)
        self.scroll_to(y=max(0, self.cursor - 1), animate=False, force=True)

    def update_rows(self, rows: TableRows[R]) -> None:
        """Show new texts for groups of the same sizes."""
        self._rows = rows
        self.lines_changed()

    @property
    def selected(self) -> Sequence[R]:
        """The rule under the cursor, or all rules of the group under it."""
        return self._rows.rules(self._position(self.cursor)) if self._rows.groups else ()

    def nearby_rules(self) -> list[R]:
        """Return the rules that the rows around the cursor describe."""
        return [
            rule
            for position in self._nearby()
            for rule in (position.member is None and self._rows.groups[position.group].examples)
            or self._rows.rules(position)
        ]

    def _nearby(self) -> list[Position]:
        rows = range(self.line_count())[max(0, self.cursor - NEARBY_ROWS) : self.cursor + NEARBY_ROWS]
        return list(map(self._position, rows))

    @property
    def current(self) -> R | None:
        """The first of the selected rules."""
        return next(iter(self.selected), None)

    def toggle_group(self) -> None:
        """Unfold or fold the group under the cursor, and scroll so that its rules are visible."""
        group = self._position(self.cursor).group
        self._fold(self._unfolded ^ {group}, group)
        if self._starts[group + 1] > self.scroll_y + self.page:
            self.scroll_to(y=self.cursor, animate=False, force=True)

    def toggle_all(self) -> None:
        """Fold all groups if any is unfolded, else unfold them."""
        self._fold(set() if self._unfolded else self._foldable(), self._position(self.cursor).group)

    def select(self, group: int) -> None:
        """Move the cursor to the group at this index."""
        self.move_to(self._starts[group])

    def _foldable(self) -> set[int]:
        return {index for index, group in enumerate(self._rows.groups) if group.examples}

    def _fold(self, unfolded: set[int], selected: int) -> None:
        self._unfolded = unfolded
        sizes = [1] * len(self._rows.groups)
        for index in unfolded:
            sizes[index] += len(self._rows.groups[index].rules)
        self._starts = [0, *accumulate(sizes)]
        self.lines_changed(cursor=self._starts[selected])

    def _position(self, row: int) -> Position:
        group = bisect_right(self._starts, row) - 1
        offset = row - self._starts[group]
        return Position(group, offset - 1 if offset else None)

    def _rule_layout(self) -> RuleLayout:
        if self._columns is None:
            nearby = self._nearby()
            traffic = (self.renderer.traffic(self._rows.rules(position)) for position in nearby)
            self._has_rates = self._has_rates or any(each and each.per_second for each in traffic)
            self._columns = rule_layout(
                list(map(self._rows.row, nearby)), self._width, has_rates=self._has_rates
            )
        return self._columns

    def header(self, row: int) -> Line:
        return self._rule_layout().heading() if self._rows.groups else ()

    def line(self, index: int) -> Line:
        position = self._position(index)
        row = self._rows.row(position)
        if position.member is None and self._rows.groups[position.group].examples:
            row = replace(
                row, sign=(glyphs().open if position.group in self._unfolded else glyphs().closed, "accent")
            )
        layout = self._rule_layout()
        counts = (
            layout.counts(self.renderer.traffic(self._rows.rules(position)))
            if self.renderer.is_counted
            else ()
        )
        return [*layout.line(row), *counts]

    @property
    def _width(self) -> int:
        return max(1, self.outer_size.width - self.styles.scrollbar_size_vertical)

    def lines_changed(self, *, cursor: int | None = None) -> None:
        self._columns = None
        super().lines_changed(cursor=cursor)

    def on_resize(self, _: events.Resize) -> None:
        self.lines_changed()

    def render_line(self, y: int) -> Strip:
        message = () if self._rows.groups else wrapped(tr(self._empty), self._width)
        return self.row_strip(-1, [(message[y], "dim")]) if y < len(message) else super().render_line(y)

    @property
    def shows_cursor(self) -> bool:
        return self.has_focus

    def line_count(self) -> int:
        return self._starts[-1]
