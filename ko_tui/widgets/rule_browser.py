"""The three panels of the pipeline browser: tables, the rules of the selected one, and details."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Generic, TypeVar

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.geometry import Size

from ko_tui.backend.model.flows.logical import DatapathInfo
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.render.flows.rows import TableRows
from ko_tui.render.flows.tables import RuleRenderer, dotted, table_details
from ko_tui.render.folding import with_ellipsis
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.render.trace.rail import table_name
from ko_tui.texts.i18n import plural, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.rule_lists import PaneList, RuleList, TableList
from ko_tui.widgets.sized_text import SizedText

R = TypeVar("R")


class RuleBrowser(Vertical, Generic[R]):
    """The details are those of the selected rule while the rules have the focus, else those of the table."""

    def __init__(self, renderer: RuleRenderer[R]) -> None:
        super().__init__()
        self.tables = TableList(id="tables")
        self.rules = RuleList(renderer, id="rules")
        self.details = SizedText(self._detail_lines, id="details")
        self.followed = ""  # the reference that is marked in every rule that has it
        self._tables_panel = Panel(self.tables, title=tr("Tables"), id="tables-panel")
        self._rules_panel = Panel(self.rules, id="rules-panel")
        self._details_panel = Panel(self.details, id="details-panel")
        self._listed: RuleTable[R] | None = None
        self._empty = ""
        self._table_count = ""
        self.in_rules = False  # the rules had the focus last, not the tables
        self.counted_on = ""  # the nodes whose packets are shown

    def compose(self) -> ComposeResult:
        yield Horizontal(self._tables_panel, self._rules_panel)
        yield self._details_panel

    @property
    def table(self) -> RuleTable[R] | None:
        """The selected table."""
        entry = self.tables.current
        return entry if isinstance(entry, RuleTable) else None

    @property
    def marked(self) -> str:
        """The marked register, port group or address set of the selected rule; "" if it has none."""
        references = self._references()
        return self.followed if self.followed in references else next(iter(references), "")

    def mark_next(self) -> None:
        """Mark the next reference of the selected rule."""
        if references := self._references():
            self.followed = references[(references.index(self.marked) + 1) % len(references)]
            self.show_details()

    def _references(self) -> Sequence[str]:
        rule = self.rules.current
        return () if rule is None else self.rules.renderer.references(rule)

    def show(
        self,
        tables: Sequence[RuleTable[R]],
        others: Sequence[DatapathInfo] = (),
        *,
        total: int = 0,
        stage: str = "",
        empty: str = "",
    ) -> None:
        """Show some of ``total`` tables, or ``empty`` if there is none, and select ``stage``."""
        self._empty = "" if tables else empty
        self.tables.show(tables, others, stage)
        self._table_count = (
            tr("{count:,} of {total:,}", count=len(tables), total=total) if len(tables) < total else ""
        )
        self.show_rules()

    def show_rules(self) -> None:
        """Show the rules of the selected table. If it has the same size as before, the cursor and the folds stay."""
        before = self._listed
        table = self._listed = self.table
        pipeline = tr(table.pipeline) if table and table.pipeline in ("ingress", "egress") else ""
        self._tables_panel.set_titles(dotted(tr("Tables"), pipeline), self._table_count)
        rows = self.rules.renderer.rows(table) if table else TableRows((), self.rules.renderer.row)
        if table is None:
            self.rules.show(rows, empty=self._empty or tr("Press Enter to open it with the same filter."))
        elif before is not None and _outline(before) == _outline(table):
            self.rules.update_rows(rows)
        else:
            self.rules.show(rows, selected=table.taken[0] if table.taken else table.first_own)
        self.show_title()
        self.show_details()

    def show_title(self) -> None:
        """Show which table the rules belong to, and where their packets were counted."""
        if (table := self.table) is None:
            self._rules_panel.set_titles(tr("Rules"))
            return
        stage = "" if table.number is None else f"{table.number} {table.stage}"
        name = table_name(table.stage)
        count = plural(table.count, "{count:,} flow", "{count:,} flows")
        self._rules_panel.set_titles(
            dotted(stage, "" if stage and name == table.stage else name),
            dotted(count, self.counted_on),
        )

    def show_details(self) -> None:
        table = self.table
        rule = self.rules.current
        if table is None:
            self._details_panel.set_titles("")
        elif rule is not None and self.in_rules:
            count = len(self.rules.selected)
            footer = tr("first of {count:,} rules", count=count) if count > 1 else ""
            row = self.rules.renderer.row(rule)
            self._details_panel.set_titles(
                f"{row.when} {glyphs().arrow} {row.action}", dotted(footer, self.rules.renderer.heading(rule))
            )
        else:
            self._details_panel.set_titles(table_name(table.stage))
        self.details.redraw()

    def _detail_lines(self, size: Size) -> Sequence[Line]:
        """Return the details. An ellipsis marks what has no room."""
        if self.in_rules and (rule := self.rules.current) is not None:
            lines = list(self.rules.renderer.card(rule, *size, self.marked))
        else:
            lines = list(table_details(self.table.stage, *size)) if self.table else []
        if len(lines) > size.height:
            lines[size.height - 1] = with_ellipsis(lines[size.height - 1], size.width)
        return lines

    def on_line_view_moved(self, event: LineView.Moved) -> None:
        if self.table is not self._listed:
            self.show_rules()
        elif event.view is self.rules:
            self.show_details()

    def on_descendant_focus(self) -> None:
        self.in_rules = not self.tables.has_focus
        self.show_details()

    def on_pane_list_sideways(self, event: PaneList.Sideways) -> None:
        event.stop()
        self.screen.set_focus(self.rules if event.right else self.tables)


def _outline(table: RuleTable[R]) -> object:
    return table.stage, table.count, [len(group.rules) for group in table.groups]
