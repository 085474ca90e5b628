"""The three panels of the pipeline browser: tables, the rules of the selected one, and details."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from ko_tui.backend.flows.logical import DatapathInfo
from ko_tui.backend.flows.owners import FlowOwners
from ko_tui.backend.flows.pipeline import Pipelines, RuleTable
from ko_tui.i18n import plural, tr
from ko_tui.render.flows.pipeline import rule_details, rule_heading, rule_row, table_details, table_title
from ko_tui.render.glyphs import glyphs
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.rule_lists import DetailLines, PaneList, RuleList, TableList


class RuleBrowser(Vertical):
    """The details are those of the selected rule while the rules have the focus, else those of the table."""

    def __init__(self) -> None:
        super().__init__()
        self.pipelines = Pipelines()
        self.owners = FlowOwners()
        self.tables = TableList(id="tables")
        self.rules = RuleList(lambda twins: rule_row(twins, self.pipelines, self.owners), id="rules")
        self.details = DetailLines(id="details")
        self._tables_panel = Panel(self.tables, title=tr("Tables"), id="tables-panel")
        self._rules_panel = Panel(self.rules, id="rules-panel")
        self._details_panel = Panel(self.details, id="details-panel")
        self._empty = ""

    def compose(self) -> ComposeResult:
        yield Horizontal(self._tables_panel, self._rules_panel)
        yield self._details_panel

    @property
    def table(self) -> RuleTable | None:
        """Return the selected table."""
        entry = self.tables.current
        return entry if isinstance(entry, RuleTable) else None

    def show(
        self,
        tables: Sequence[RuleTable],
        others: Sequence[DatapathInfo] = (),
        *,
        stage: str = "",
        empty: str = "",
    ) -> None:
        """Show these tables of ``pipelines``, or ``empty`` if there is none, and select ``stage``."""
        self._empty = "" if tables else empty
        self.tables.show(tables, others, stage)
        total = len(self.pipelines.tables)
        count = (
            tr("{count:,} of {total:,}", count=len(tables), total=total)
            if len(tables) < total
            else str(total)
        )
        self._tables_panel.set_titles(tr("Tables"), count if total else "")
        self.show_rules()

    def show_rules(self) -> None:
        """Show the rules of the selected table."""
        table = self.table
        if table is None:
            self.rules.show((), self._empty or tr("Press Enter to open it with the same filter."))
            self._rules_panel.set_titles(tr("Rules"))
        else:
            self.rules.show(table.rules)
            counts = (
                plural(len(table.rules), "{count:,} rule", "{count:,} rules"),
                plural(table.count, "{count:,} flow", "{count:,} flows"),
            )
            self._rules_panel.set_titles(_dotted(table.stage, table_title(table.stage)), _dotted(*counts))
        self._show_details()

    def _show_details(self) -> None:
        table = self.table
        twins = self.rules.current
        if table is None:
            self._details_panel.set_titles("")
            self.details.show(lambda _width: ())
        elif twins is not None and not self.tables.has_focus:
            self._details_panel.set_titles(rule_heading(twins), tr("enter: all"))
            self.details.show(partial(rule_details, twins, self.pipelines, self.owners))
        else:
            place = tr("{pipeline} table {number}", pipeline=table.pipeline, number=table.number)
            self._details_panel.set_titles(_dotted(table_title(table.stage), place))
            self.details.show(partial(table_details, table.stage))

    def on_line_view_moved(self, event: LineView.Moved) -> None:
        table = self.table
        if table is None or table.rules is not self.rules.rules:
            self.show_rules()
        elif event.view is self.rules:
            self._show_details()

    def on_descendant_focus(self) -> None:
        self._show_details()

    def on_pane_list_sideways(self, event: PaneList.Sideways) -> None:
        event.stop()
        self.screen.set_focus(self.rules if event.right else self.tables)


def _dotted(*parts: str) -> str:
    return f" {glyphs().dot} ".join(map(tr, dict.fromkeys(parts)))
