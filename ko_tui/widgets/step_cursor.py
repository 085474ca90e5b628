"""The position within the page of a stage: the selected name, and the first visible row."""

from collections.abc import Sequence

from ko_tui.render.lines import Line
from ko_tui.render.trace.flow_code import SELECTED
from ko_tui.texts.i18n import tr
lazy from ko_tui.ovn.explain.flow_names import FlowName


class StepCursor:
    """Starts at the top of each page, with no name selected."""

    def __init__(self, stage: int = -1) -> None:
        self.stage = stage
        self.name: FlowName | None = None
        self._top = 0
        self._last_top = 0
        self._height = 1
        self._follows_name = False

    def step_name(self, names: Sequence[FlowName], step: int) -> None:
        """Select the next or the previous name. Between the last and the first, none is selected."""
        choices = [None, *names]
        position = choices.index(self.name) if self.name in choices else 0
        self.name = choices[(position + step) % len(choices)]
        self._follows_name = True

    def scroll(self, step: int) -> bool:
        """Show the next or the previous rows. Return False at that end of the page."""
        top = max(0, min(self._top + step * (self._height - 1), self._last_top))
        is_moved = top != self._top
        self._top = top
        self._follows_name = False
        return is_moved

    def window(self, rows: Sequence[Line], height: int, key: str) -> list[Line]:
        """Return the rows that are visible. If more follow, the last one counts them, and names the ``key``."""
        self._height = height = max(2, height)
        self._last_top = max(0, len(rows) - height)
        if self._follows_name:
            selected = (y for y, row in enumerate(rows) if any(tone == SELECTED for _, tone in row))
            y = next(selected, 0)
            self._top = min(max(self._top, y - height + 2), y)
        top = self._top = min(self._top, self._last_top)
        if top == self._last_top:
            return list(rows[top:])
        more = tr("[{key}] {count} more lines", key=key, count=len(rows) - top - height + 1)
        return [*rows[top : top + height - 1], [(more, "accent")]]
