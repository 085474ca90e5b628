"""Render ``ko-tui tuning``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.render.page import Block, Page, Unfolded
from ko_tui.render.report import render_report
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.commands.ko.tuning.query import Tuning
    from ko_tui.backend.commands.report_result import ReportResult


def render_tuning(result: ReportResult | str, query: Tuning, page: Page) -> Sequence[Block]:
    """Render ``ko-tui tuning``: the checks, or one line that an action for kernel modules has emitted."""
    if isinstance(result, str):
        return [Unfolded([[(visible(result), "")]])]
    return render_report(result, query, page)
