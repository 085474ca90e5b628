"""The three panels of the pipeline browser: tables, the rules of the selected one, and details."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.geometry import Size

from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.render.flows.tables import RuleRenderer, card_lines, dotted, table_card
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.trace.rail import table_name
from ko_tui.texts.i18n import plural, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.rule_lists import NO_TABLE, PaneList, RuleList, TableList
from ko_tui.widgets.sized_text import SizedText

# In rows, with the borders.
LIST_FRAME = 3  # the borders and the heading
MAX_DETAILS = 13


class RuleBrowser[R](Vertical):
    """The details are those of the selected rule while the rules have the focus, else those of the table."""

    def __init__(self, renderer: RuleRenderer[R]) -> None:
        super().__init__()
        self.tables = TableList(id="tables")
        self.rules = RuleList(renderer, id="rules")
        self.details = SizedText(self._detail_lines, id="details")
        self._tables_panel = Panel(self.tables, title=tr("Tables"), id="tables-panel")
        self._rules_panel = Panel(self.rules, id="rules-panel")
        self._details_panel = Panel(self.details, id="details-panel")
        self._lists = Horizontal(self._tables_panel, self._rules_panel)
        self._empty = ""
        self._table_count = ""
        self.in_rules = False  # the rules had the focus last, not the tables
        self.counted_on = ""  # the nodes whose packets are shown

    def compose(self) -> ComposeResult:
        yield self._lists
        yield self._details_panel

    @property
    def table(self) -> RuleTable[R] | None:
        """The selected table."""
        entry = self.tables.current
        return entry if isinstance(entry, RuleTable) else None

    def show(
        self, tables: Sequence[RuleTable[R]], *, total: int = 0, stage: str = "", empty: str = ""
    ) -> None:
        """Show some of ``total`` tables, or ``empty`` if there is none, and select ``stage``."""
        self._empty = empty
        self.tables.show(tables, stage)
        self._table_count = (
            tr("{count:,} of {total:,}", count=len(tables), total=total) if len(tables) < total else ""
        )
        self.show_rules()

    def show_rules(self) -> None:
        """Show the rules of the selected table."""
        table = self.table
        pipeline = tr(table.pipeline) if table and table.pipeline in ("ingress", "egress") else ""
        self._tables_panel.set_titles(dotted(tr("Tables"), pipeline), self._table_count)
        self.rules.show(table or NO_TABLE, self._empty)
        self.show_details()

    def show_details(self) -> None:
        """Show the titles, and the details in the rows that the lists do not need."""
        table = self.table
        rule = self.rules.current
        if table is not None and self._tables_panel.has_class("-empty"):
            for view in (self.tables, self.rules):  # they may get no Resize when the tables reappear
                self.call_after_refresh(view.lines_changed)
        self._tables_panel.set_class(table is None, "-empty")
        self._details_panel.display = table is not None
        self._show_rules_title()
        if rule is not None and self.in_rules:
            count = len(self.rules.selected)
            footer = tr("first of {count:,} rules", count=count) if count > 1 else ""
            title = self._meaning(rule)
            self._details_panel.set_titles(title, dotted(footer, self.rules.renderer.heading(rule)))
        else:
            self._details_panel.set_titles(table_name(table.stage) if table else "")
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
        height = self.rules.room + LIST_FRAME
        rows = max(self.rules.wanted_height(), len(self.tables.entries) if self._tables_panel.display else 0)
        self._lists.styles.height = min(height, rows + LIST_FRAME) if self.table else "1fr"

    def _meaning(self, rule: R) -> str:
        row = self.rules.renderer.row(rule)
        return f"{row.when} {glyphs().arrow} {row.action}"

    def _detail_lines(self, size: Size) -> Sequence[Line]:
        drops = (
            self.in_rules and self.rules.current is not None and self.rules.renderer.drops(self.rules.current)
        )
        card = table_card(self.rules.table.stage, with_pitfall=drops)
        if self.in_rules and (rule := self.rules.current) is not None:
            card = {**self.rules.renderer.card(rule), **card}
        return card_lines(card, *size)

    def fact_lines(self, width: int) -> Sequence[Line]:
        """Return all details of the selected rule or table, for its menu."""
        card = table_card(self.rules.table.stage)
        if self.in_rules and (rule := self.rules.current) is not None:
            card = {tr("Rule"): text_lines(self._meaning(rule)), **self.rules.renderer.card(rule), **card}
        return card_lines(card, width, sys.maxsize)

    def on_resize(self) -> None:
        height = self.size.height
        self.rules.room = max(1, height - min(MAX_DETAILS, height * 35 // 100) - LIST_FRAME)
        self.rules.fold(self.rules.position)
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
        if event.right and self.rules.has_focus:
            self.post_message(LineView.MenuRequested(self.rules, self.rules.cursor))
        else:
            self.screen.set_focus(self.rules if event.right else self.tables)
