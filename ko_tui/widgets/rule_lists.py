"""The two lists of the pipeline browser: the tables of a datapath, and the rules of one."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import groupby

from textual import events
from textual.geometry import Size
from textual.message import Message
from textual.widget import Widget

from ko_tui.backend.flows.logical import DatapathInfo
from ko_tui.backend.flows.pipeline import RuleTable
from ko_tui.i18n import tr
from ko_tui.ovn.explain.rules import Twins
from ko_tui.render.flows.pipeline import RuleRow, rule_columns, table_row
from ko_tui.render.folding import with_ellipsis, wrapped
from ko_tui.render.lines import Line, cut
from ko_tui.widgets.line_view import LineView

HEADINGS = {"ingress": tr("INGRESS"), "egress": tr("EGRESS")}
SAMPLE_RULES = 60  # rules that decide the widths of the columns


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
        self.entries: list[str | RuleTable | DatapathInfo] = []
        self._count_width = 0

    def show(self, tables: Sequence[RuleTable], others: Sequence[DatapathInfo], stage: str) -> None:
        """Show these tables, with the cursor on ``stage`` or else on the first."""
        self.entries = []
        for pipeline, group in groupby(tables, key=lambda table: table.pipeline):
            self.entries += [tr(HEADINGS[pipeline]), *group]
        if others:
            self.entries += [tr("SEE ALSO"), *others]
        self._count_width = max((len(f"{table.count:,}") for table in tables), default=0)
        stages = [entry.stage if isinstance(entry, RuleTable) else None for entry in self.entries]
        self.lines_changed(cursor=stages.index(stage) if stage in stages else 1)

    @property
    def current(self) -> str | RuleTable | DatapathInfo:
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
        return table_row(entry, width, count_width=self._count_width)


class RuleList(PaneList):
    """Rules, each described only when it becomes visible. If all of them fit, their conditions wrap."""

    header_rows = 1

    def __init__(self, describe: Callable[[Twins], RuleRow], *, id: str) -> None:
        super().__init__(id=id)
        self.describe = describe
        self.rules: Sequence[Twins] = ()
        self.empty = ""  # shown in place of rules
        self._columns = rule_columns((), 0)
        self._lines: list[Line] = []  # of wrapped rules, or of ``empty``
        self._rule_of_line: list[int] = []  # an index into ``rules`` for each wrapped line

    def show(self, rules: Sequence[Twins], empty: str = "") -> None:
        """Show these rules; the cursor stays on its rule if that is among the first."""
        current = self.current
        first = rules[:SAMPLE_RULES]
        rule_index = self._rule_index if rules is self.rules else 0
        self.rules = rules
        self.empty = empty
        self._lay_out(first.index(current) if current in first else rule_index)

    def on_resize(self, _: events.Resize) -> None:
        self._lay_out(self._rule_index)

    def _lay_out(self, rule_index: int) -> None:
        """Fit the rules to the size, with the cursor on the rule at ``rule_index``."""
        scrolls = len(self.rules) > self.page
        width = max(1, self.outer_size.width - self.styles.scrollbar_size_vertical)
        rows = [self.describe(twins) for twins in self.rules[:SAMPLE_RULES]]
        self._columns = rule_columns(rows, width)
        self._rule_of_line = []
        self._lines = []
        if not rows:
            self._lines = [[(text, "dim")] for text in wrapped(tr(self.empty), width)]
        elif not scrolls and len(rows) == len(self.rules):
            self._wrap(rows)
        self.lines_changed(
            cursor=self._rule_of_line.index(rule_index) if rule_index in self._rule_of_line else rule_index
        )

    def _set_height(self, height: int) -> None:
        """Set the number of rows without a new layout: the scroll bar keeps its column."""
        self.set_reactive(Widget.virtual_size, Size(0, height))
        self.vertical_scrollbar.window_virtual_size = height
        self.scroll_to(y=min(self.scroll_y, self.max_scroll_y), animate=False, force=True)

    def _wrap(self, rows: Sequence[RuleRow]) -> None:
        """Wrap the conditions of as many rules as the free lines allow."""
        free = self.page - len(rows)
        for rule_index, row in enumerate(rows):
            lines = self._columns.lines(row, wrap=True)
            if len(lines) - 1 > free:
                lines = self._columns.lines(row)
            free -= len(lines) - 1
            self._lines += lines
            self._rule_of_line += [rule_index] * len(lines)

    @property
    def _rule_index(self) -> int:
        return self._rule_of_line[self.cursor] if self.cursor < len(self._rule_of_line) else self.cursor

    @property
    def current(self) -> Twins | None:
        """Return the rule under the cursor."""
        return self.rules[self._rule_index] if self._rule_index < len(self.rules) else None

    @property
    def shows_cursor(self) -> bool:
        return bool(self.rules) and self.has_focus

    def line_count(self) -> int:
        return len(self._lines) or len(self.rules)

    def selectable(self, index: int) -> bool:
        return (
            not self._rule_of_line or not index or self._rule_of_line[index] != self._rule_of_line[index - 1]
        )

    def header(self, row: int) -> Line:
        return self._columns.header() if self.rules else ()

    def line(self, index: int) -> Line:
        if self._lines:
            return self._lines[index]
        return self._columns.lines(self.describe(self.rules[index]))[0]


class DetailLines(LineView, can_focus=False):
    """Lines that follow the cursor of a list, drawn without a new layout. An ellipsis marks what has no room."""

    def __init__(self, *, id: str) -> None:
        super().__init__(id=id)
        self._make: Callable[[int], Sequence[Line]] = lambda _width: ()
        self._lines: Sequence[Line] = ()

    def show(self, make: Callable[[int], Sequence[Line]]) -> None:
        """Show the lines that ``make`` returns for a width."""
        self._make = make
        width, height = self.size
        lines = list(make(width)) if width else []
        if len(lines) > height > 0:
            lines[height - 1] = with_ellipsis(lines[height - 1], width)
        self._lines = lines[:height]
        self.refresh()

    def on_resize(self, _: events.Resize) -> None:
        self.show(self._make)

    @property
    def shows_cursor(self) -> bool:
        return False

    def on_click(self, event: events.Click) -> None:
        event.prevent_default()

    def line_count(self) -> int:
        return len(self._lines)

    def line(self, index: int) -> Line:
        return self._lines[index]
