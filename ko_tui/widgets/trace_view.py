"""A trace in panels: its rail, the selected stage, and the packet with its registers at that stage."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.app import ComposeResult
from textual.geometry import Size

from ko_tui.ovn.explain.model import Weight
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, plain
from ko_tui.render.trace.packet import packet_strip, register_strip, state_lines
from ko_tui.render.trace.rivals import rival_card
from ko_tui.render.trace.stage_card import stage_card, stage_title
from ko_tui.render.trace.whole_path import row_card
from ko_tui.texts.i18n import tr
from ko_tui.widgets.panel import Group, Panel
from ko_tui.widgets.rail_view import RailView
from ko_tui.widgets.rival_list import RivalList
from ko_tui.widgets.sized_text import SizedText

if TYPE_CHECKING:
    from ko_tui.backend.paths.connection.rows import WholePath
    from ko_tui.ovn.explain.trace.rail import RailRow

BORDER = 2  # rows or columns around a panel
FRAME_ROWS = 7  # around the view, as an estimate before the first layout
TITLE_MARGIN = 6  # cells of a border that its title cannot use
CARD_ROWS = (6, 16)  # the least and the most below the rail, with the rivals
STATE_FROM = 30  # rows from which the packet and the registers have a panel of their own


class TraceView(Group):
    """The rail beside or above the selected stage. Without room for a panel, the state is on the lower borders."""

    def __init__(self, rail: WholePath) -> None:
        super().__init__(classes="panes")
        self.rail_view = RailView(rail, id="stages")
        self.rivals = RivalList()
        self.marked = ""  # a register or field
        self._card = SizedText(self._card_lines, id="card")
        self._state = SizedText(self._state_lines, id="state")
        self._path_panel = Panel(self.rail_view, id="path-panel")
        self._card_panel = Panel(self._card, self.rivals, id="card-panel")
        self._state_panel = Panel(self._state, title=tr("Packet and registers"), id="state-panel")
        self._details = Group(self._card_panel, self._state_panel, id="stage-details")

    def compose(self) -> ComposeResult:
        yield self._path_panel
        yield self._details

    def show(self, rail: WholePath) -> None:
        """Show another rail, at its deciding stage."""
        self.rail_view.show(rail)
        self._divide_height()

    def extend(self, rail: WholePath, row: RailRow | None = None) -> None:
        """Show the same stages with other rows; see :meth:`RailView.extend`."""
        self.rail_view.extend(rail, row)
        self._divide_height()

    def show_stage(self) -> None:
        """Show the stage under the cursor."""
        view = self.rail_view
        stage = view.current
        rival = self.rivals.current
        self.rivals.display = stage is not None and not view.current_step
        self._card.redraw()
        self._state.redraw()
        packet: str | Line = ""
        registers: str | Line = ""
        if stage and not (self._state_panel.display or view.current_step):
            packet = packet_strip(stage, self._path_panel.outer_size.width - TITLE_MARGIN)
            registers = register_strip(
                view.rail.stages, view.current_number, self._card_panel.outer_size.width - TITLE_MARGIN
            )
        self._path_panel.set_titles(self._path_title(), packet)
        if stage:
            title = self.step_card()[0] if view.current_step else stage_title(rival.stage if rival else stage)
            self._card_panel.set_titles(title, registers)

    def step_card(self) -> tuple[str, list[Line]]:
        """Return the title and the text of the part outside of OVN under the cursor."""
        view = self.rail_view
        return row_card(view.rail, view.current_row, view.keys)

    def toggle_details(self) -> None:
        """Give the whole view to the rail, or show the selected stage again."""
        self._details.display = not self._details.display

    def on_resize(self) -> None:
        self._divide_height()
        self.call_after_refresh(self.show_stage)

    def on_descendant_focus(self) -> None:
        self._divide_height()
        self.show_stage()

    def focus_rivals(self) -> None:
        """Move the cursor to the rivals, also if the stage's pane is hidden."""
        self._details.display = True
        self.screen.set_focus(self.rivals)

    def _divide_height(self) -> None:
        """Give the folded rail the rows that it needs, and the card the rest. Focused rivals take most of them."""
        is_wide = self.screen.has_class("-wide")
        height = self.size.height or self.app.size.height - FRAME_ROWS
        self._state_panel.display = is_wide and height >= STATE_FROM
        rail = self.rail_view.rail
        spare = height - 2 * BORDER - len(rail.rows(Weight.MAJOR, {rail.deciding_stage()}))
        least, most = CARD_ROWS
        card_rows = max(least, min(spare, most, height * 2 // 5 - 1))
        card_rows = max(1, min(card_rows, (height - 2 * BORDER) // 2))  # a very short terminal
        if self.rivals.shows_cursor:
            card_rows = max(card_rows, height - 2 * BORDER - 1 - self.rail_view.header_rows)
        self._details.styles.height = "1fr" if is_wide else card_rows + BORDER

    def _path_title(self) -> str:
        count = len(self.rail_view.rail.stages)
        folded = self.rail_view.folded_count
        stages = tr("{count} stages", count=count)
        if folded:
            stages = tr("{count} stages, {folded} folded", count=count, folded=folded)
        if self.rail_view.rail.result.explained.skips_stages:
            stages = tr("{count} stages if it entered OVN", count=count)
        hint = (
            tr("packets: requests, replies") if self.rail_view.rail.result.counts else tr("[enter] explain")
        )
        return f" {glyphs().dot} ".join((tr("Path"), stages, hint))

    def _card_lines(self, size: Size) -> Sequence[Line]:
        view = self.rail_view
        if view.current is None:
            return [[(tr("The trace has no stages."), "dim")]]
        if view.current_step:
            lines = filter(plain, self.step_card()[1])
            return [row for line in lines for row in fold(line, size.width, hanging=2)]
        if rival := self.rivals.current:
            return rival_card(rival, size.width, size.height)
        return stage_card(view.rail.stages, view.current_number, size.width, size.height, self.marked)

    def _state_lines(self, size: Size) -> Sequence[Line]:
        view = self.rail_view
        if view.current is None or view.current_step:
            return []
        lines = state_lines(view.rail.stages, view.current_number, size.width, self.marked)
        if len(lines) <= size.height:
            return lines
        more = tr("{count} more: press Enter", count=len(lines) - size.height + 1)
        return [*lines[: size.height - 1], [(more, "dim")]]
