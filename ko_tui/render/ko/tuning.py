"""Render ``ko-tui tuning``."""

from collections.abc import Sequence

from ko_tui.render.page import Block, Page, Unfolded
from ko_tui.render.report import render_report
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.commands.ko.tuning.query import Tuning
lazy from ko_tui.backend.commands.report_result import ReportResult


def render_tuning(result: ReportResult | str, query: Tuning, page: Page) -> Sequence[Block]:
    """Render ``ko-tui tuning``: the checks, or one line that an action for kernel modules has emitted."""
    if isinstance(result, str):
        return [Unfolded([[(visible(result), "")]])]
    return render_report(result, query, page)
