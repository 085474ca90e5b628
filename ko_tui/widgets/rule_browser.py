"""The three panels of the pipeline browser: tables, the rules of the selected one, and details."""

from collections.abc import Sequence
from typing import Literal

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.geometry import Size

from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.render.flows.rows import RuleRow, as_source
from ko_tui.render.flows.tables import (
    RuleRenderer,
    card_lines,
    dotted,
    fitted_title,
    rule_card,
    table_card,
    whole_entries,
)
from ko_tui.render.lines import Line
from ko_tui.render.trace.rail import table_name
from ko_tui.texts.i18n import join, plural, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.rule_lists import NO_TABLE, PaneList, RuleList, TableList
from ko_tui.widgets.sized_text import SizedText

type Level = Literal["tables", "rules", "both"]

MAX_OMITTED = 4  # entries of the details that are named if they have no room
LIST_FRAME = 3  # rows: the borders and the heading
MAX_DETAILS = 13  # rows, with the borders
MIN_STACKED = 30  # rows in which both lists and the details fit below each other
TITLE_FRAME = 6  # cells
WIDE = 110  # columns from which the lists are side by side


class RuleBrowser[R](Vertical):
    """The details are those of the selected rule while the rules have the focus, else those of the table.

    In a narrow terminal each list has the whole width. Only one is shown, except for the results of a search.
    """

    def __init__(self, renderer: RuleRenderer[R]) -> None:
        super().__init__()
        self.tables = TableList(id="tables")
        self.rules = RuleList(renderer, id="rules")
        self.details = SizedText(self._detail_lines, id="details")
        self._tables_panel = Panel(self.tables, title=tr("Tables"), id="tables-panel")
        self._rules_panel = Panel(self.rules, id="rules-panel")
        self._details_panel = Panel(self.details, id="details-panel")
        self._lists = Horizontal(self._tables_panel, self._rules_panel, id="lists")
        self._empty = ""
        self._total = 0  # tables, without a filter
        self._table_count = ""
        self._level: Level = "tables"
        self._examples: dict[str, R | None] = {}  # by stage
        self.in_rules = False  # the rules had the focus last, not the tables
        self.counted_on = ""  # the nodes whose packets are shown

    def compose(self) -> ComposeResult:
        yield self._lists
        yield self._details_panel

    @property
    def table(self) -> RuleTable[R] | None:
        """The selected table."""
        return self.tables.current

    def show(
        self, tables: Sequence[RuleTable[R]], *, total: int = 0, stage: str = "", empty: str = ""
    ) -> None:
        """Show some of ``total`` tables, or ``empty`` if there is none, and select ``stage``."""
        self._empty = empty
        self._total = total
        self.update_tables(tables, stage)

    def update_tables(self, tables: Sequence[RuleTable[R]], stage: str) -> None:
        """Show the same tables with other counts."""
        is_whole = len(tables) >= self._total
        self._examples = {}
        self.tables.show(tables, stage, by_purpose=is_whole)
        self._table_count = (
            "" if is_whole else tr("{count:,} of {total:,}", count=len(tables), total=self._total)
        )
        self.show_rules()

    def show_rules(self) -> None:
        """Show the rules of the selected table."""
        self.rules.show(self.table or NO_TABLE, self._empty)
        self.show_details()

    def _show_tables_title(self) -> None:
        table = self.table
        pipeline = tr(table.pipeline) if table and table.pipeline in ("ingress", "egress") else ""
        counted_on = self.counted_on if self.app.size.width < WIDE and self._level == "tables" else ""
        self._tables_panel.set_titles(dotted(tr("Tables"), pipeline), dotted(self._table_count, counted_on))

    def show_level(self, level: Level) -> None:
        """Choose the lists that a narrow terminal shows."""
        self._level = level
        self.show_details()

    def show_details(self) -> None:
        """Show the titles, and the details in the rows that the lists do not need."""
        table = self.table
        if table is not None and self.has_class("-empty"):
            for view in (self.tables, self.rules):  # they may get no Resize when the tables reappear
                self.call_after_refresh(view.lines_changed)
        level = self._level if table else "empty"
        if not self.has_class(f"-{level}"):
            self.set_classes(f"-{level}")
        self._show_tables_title()
        self._show_rules_title()
        self._share_height()
        self.details.redraw()

    def _show_rules_title(self) -> None:
        """Show which table the rules belong to, their number, and where their packets were counted."""
        if (table := self.table) is None:
            self._rules_panel.set_titles(tr("Rules"))
            return
        name = table_name(table.stage)
        total = self.rules.contents.total
        rules = plural(total, "{count:,} rule", "{count:,} rules") if total != table.count else ""
        flows = plural(table.count, "{count:,} flow", "{count:,} flows")
        self._rules_panel.set_titles(
            dotted(f"{table.number} {table.stage}", "" if name == table.stage else name),
            dotted(rules, flows, self.counted_on),
        )

    def _share_height(self) -> None:
        """Give the lists the rows that they need, but leave room for the details."""
        height = self.size.height
        level = self._level if self.app.size.width < WIDE else None
        has_details = self.table is not None and (level != "both" or height >= MIN_STACKED)
        most = height - has_details * min(MAX_DETAILS, height * 35 // 100)
        tables = len(self.tables.entries) + LIST_FRAME
        above = min(tables, most * 45 // 100) if level == "both" else 0
        room = max(1, most - above - LIST_FRAME)
        if room != self.rules.room:
            self.rules.room = room
            self.rules.lay_out()
        rules = 0 if level == "tables" else self.rules.wanted_height() + LIST_FRAME
        if above:
            above = min(tables, max(above, most - rules))
        wanted = max(above + rules, tables if level in (None, "tables") else 0)
        self._details_panel.display = has_details
        self._tables_panel.styles.height = above or "1fr"
        self._lists.styles.height = min(most, wanted) if has_details else "1fr"

    @property
    def opens_with_right(self) -> bool:
        """Whether Right opens the card of the selected row. Otherwise it leads to the rules beside the tables."""
        return self.in_rules or self.app.size.width < WIDE

    @property
    def _rule(self) -> R | None:
        return self.rules.current if self.in_rules else None

    def _detail_lines(self, size: Size) -> Sequence[Line]:
        """Return the entries that fit, and name the others in the border."""
        renderer = self.rules.renderer
        stage = self.rules.table.stage
        if (rule := self._rule) is None:
            card = table_card(stage, self._example(), with_pitfall=False)
            title = [stage, table_name(stage)]
        else:
            card = {**renderer.card(rule), **table_card(stage, with_pitfall=renderer.drops(rule))}
            count = len(self.rules.selected)
            title = [tr("first of {count:,} rules", count=count)] * (count > 1) + [*renderer.heading(rule)]
        lines, omitted = whole_entries(card, *size)
        width = self.size.width - TITLE_FRAME
        more = ""
        if omitted and self.opens_with_right:
            more = tr("[→] more: {labels}", labels=join(", ", omitted[:MAX_OMITTED]))
        self._details_panel.set_titles(fitted_title(title, width), more)
        return lines

    def _example(self) -> RuleRow | None:
        table = self.rules.table
        renderer = self.rules.renderer
        if table.stage not in self._examples:
            self._examples[table.stage] = renderer.example(table)
        if (rule := self._examples[table.stage]) is None:
            return None
        row = renderer.row(rule)
        return as_source(row, renderer.source(rule)) if self.rules.shows_syntax else row

    def fact_lines(self, width: int) -> Sequence[Line]:
        """Return all details of the selected rule or table, for its menu."""
        stage = self.rules.table.stage
        if (rule := self._rule) is None:
            return card_lines(table_card(stage, self._example()), width)
        return card_lines(rule_card(self.rules.renderer, rule, stage), width)

    def on_resize(self) -> None:
        self.show_details()

    def on_rule_list_resized(self) -> None:
        self._share_height()

    def on_line_view_moved(self, event: LineView.Moved) -> None:
        if (self.table or NO_TABLE) is not self.rules.table:
            self.show_rules()
        elif event.view is self.rules:
            self.show_details()

    def on_descendant_focus(self) -> None:
        self.in_rules = not self.tables.has_focus
        self.show_details()

    def on_pane_list_sideways(self, event: PaneList.Sideways) -> None:
        event.stop()
        if event.right and self.opens_with_right:
            view = self.rules if self.in_rules else self.tables
            self.post_message(LineView.MenuRequested(view, view.cursor))
        else:
            self.screen.set_focus(self.rules if event.right else self.tables)
