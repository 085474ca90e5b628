"""The table of the history screens."""

from typing import Any

from ko_tui.render.columns import Column
from ko_tui.render.database_log import moment_text
from ko_tui.texts.i18n import N_
from ko_tui.widgets.line_table import LineTable


class TimeLine(LineTable[Any]):
    """Rows that have a ``time``, the newest first. Left goes to an earlier row, and Right to a later one."""

    def __init__(self, *columns: Column[Any]) -> None:
        time: Column[Any] = Column(N_("TIME"), lambda row: _time_without_year(row.time), "dim", 14, 14)
        super().__init__(
            [time, *columns], identity=lambda row: (row.time, columns[0].text(row)), id="changes"
        )

    def action_shift(self, columns: int) -> None:
        self.action_step(1 if columns < 0 else -1)


def _time_without_year(time: float) -> str:
    return moment_text(time, 0.0)[len("YYYY-") :]
