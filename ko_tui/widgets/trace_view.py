"""A trace as one list in which the selected stage opens; in a wide terminal, with panels beside that list."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.app import ComposeResult
from textual.geometry import Size

from ko_tui.render.folding import fold, folded
from ko_tui.render.lines import Line, plain, text_lines
from ko_tui.render.trace.head import verdict_facts
from ko_tui.render.trace.landmarks import landmark_facts
from ko_tui.render.trace.packet import layer_lines, state_lines
from ko_tui.render.trace.rail import CARD_INDENT, indented, is_effect_cut
from ko_tui.render.trace.stage_card import (
    CardEntry,
    applicable_notes,
    brief_card,
    fitted_card,
    joined_rows,
    squeezed,
    stage_entries,
    stage_title,
)
from ko_tui.render.trace.whole_path import path_title, row_card
from ko_tui.texts.i18n import tr
from ko_tui.widgets.panel import Group, Panel
from ko_tui.widgets.path_strip import PathStrip
from ko_tui.widgets.rail_view import RailView
from ko_tui.widgets.sized_text import SizedText

if TYPE_CHECKING:
    from ko_tui.backend.paths.connection.rows import WholePath
    from ko_tui.render.trace.rivals import ShownRivals

RIVAL_ROWS = 5  # of a card
STATE_FROM = 30  # rows from which the packet and the registers have a panel of their own


class TraceView(Group):
    """The path, and the card of the selected row."""

    def __init__(self, rail: WholePath) -> None:
        super().__init__(classes="panes")
        self.rail_view = RailView(rail, self._step_rival, id="stages")
        self.rivals: ShownRivals | None = None
        self.awaits_rivals = False
        self.strip = PathStrip(self.rail_view)
        self._card = SizedText(self._card_lines, id="card")
        self._state = SizedText(self._state_lines, id="state")
        self._path_panel = Panel(self.rail_view, id="path-panel")
        self._card_panel = Panel(self._card, id="card-panel")
        self._state_panel = Panel(self._state, title=tr("Packet and registers"), id="state-panel")

    def compose(self) -> ComposeResult:
        yield self._path_panel
        yield Group(self._card_panel, self._state_panel, id="stage-details")

    def show_stage(self) -> None:
        """Show the row under the cursor."""
        view = self.rail_view
        self._path_panel.set_titles(path_title(view.rail, view.rows))
        self.strip.follow_cursor()
        if view.opens_rows:
            size = Size(view.size.width - CARD_INDENT - 1, view.page - 1)
            view.show_card(
                indented(self._card_lines(size))
                if view.size and (view.selected_stage or view.current_step)
                else (),
                RIVAL_ROWS if self.awaits_rivals else 0,
            )
            return
        view.show_card(())
        self._state_panel.display = self.size.height >= STATE_FROM
        self._card.redraw()
        self._state.redraw()
        self._card_panel.set_titles(self.title())

    def title(self) -> str:
        """Return the name of the selected row."""
        view = self.rail_view
        if stage := view.selected_stage:
            return stage_title(stage)
        if view.current_step:
            return row_card(view.rail, view.current_row, view.keys)[0]
        if view.is_on_verdict or not view.rows:
            return tr("The whole trace")
        return plain(view.line(view.cursor))[1:].strip().partition("  ")[0]

    def facts(self, width: int) -> Sequence[Line]:
        """Return all about the selected row, for its menu. That omits what a panel beside the path shows."""
        view = self.rail_view
        stage = view.selected_stage
        if stage is None:
            return self._other_lines(width) if view.opens_rows else ()
        table, flow, _, writes, notes = stage_entries(view.rail.stages, view.current_number)
        headers = CardEntry(tr("Headers"), layer_lines(stage))
        if not view.opens_rows:
            return joined_rows([*notes, *(() if self._state_panel.display else (headers,))], width)
        effect = CardEntry(tr("Effect"), text_lines(stage.effect.text))
        return joined_rows([table, effect, *flow, *writes, headers, *notes], width)

    def _other_lines(self, width: int) -> Sequence[Line]:
        """Return the facts of the verdict, or of a row that is not a stage."""
        view = self.rail_view
        if view.is_on_verdict:
            return verdict_facts(view.rail.result, view.keys)
        if view.current_step:
            return row_card(view.rail, view.current_row, view.keys)[1]
        return landmark_facts(view.rail, view.current_row, width)

    def on_resize(self) -> None:
        self.call_after_refresh(self.show_stage)

    def _step_rival(self, step: int) -> bool:
        """Move the cursor among the rivals. Return whether it is there."""
        rivals = self.rivals
        if rivals is None or rivals.selected is None:
            return False
        self.rivals = rivals._replace(selected=max(0, min(rivals.selected + step, len(rivals.losers) - 1)))
        self.show_stage()
        return True

    def _card_lines(self, size: Size) -> Sequence[Line]:
        view = self.rail_view
        if view.current is None:
            return []
        if view.current_step:
            return self._step_lines(size)
        if view.selected_stage is None:
            return squeezed([folded(self._other_lines(size.width), size.width)], size.width, size.height)
        card = self._stage_lines(size.width, size.height - (RIVAL_ROWS if self.rivals else 0))
        if self.rivals is None:
            return card
        return [*card, *self.rivals.lines(size.width, size.height - len(card), is_brief=view.opens_rows)]

    def _step_lines(self, size: Size) -> Sequence[Line]:
        """Return the card of a step. Below its row, it omits what that row shows whole, and has half the height."""
        view = self.rail_view
        row = plain(view.line(view.cursor)) if view.opens_rows else ""
        _, lookup = view.rail.table_at(view.current_row) or (None, None)
        card = row_card(view.rail, view.current_row, view.keys)[1]
        if lookup and view.opens_rows:
            # The title of its table, or else how it differs from the logical flows.
            card = card[2:] if lookup.fit in ("other-flow", "follows", "parts") else card[:1]
        lines = (line for line in card if plain(line) not in row)
        rows = [row for line in lines for row in fold(line, size.width, hanging=2)]
        return squeezed([rows], size.width, size.height // 2 if view.opens_rows else size.height)

    def _stage_lines(self, width: int, height: int) -> list[Line]:
        view = self.rail_view
        stage = view.rail.stages[view.current_number]
        watched = view.followed.name if view.followed else ""
        is_cut = is_effect_cut(stage, view.line(view.cursor))
        effect = CardEntry(tr("Effect"), text_lines(stage.effect.text) if is_cut else ())
        if view.opens_rows:
            rows = [row for line in effect.items for row in fold(line, width)]
            return squeezed(
                [rows, brief_card(view.rail.stages, view.current_number, watched, width)], width, height
            )
        table, flow, reads, writes, notes = stage_entries(view.rail.stages, view.current_number, watched)
        return fitted_card(
            [effect, table, *writes, reads, flow[0]],
            [*flow[1:], *(() if self.rivals else applicable_notes(stage, notes))],
            width,
            height,
        )

    def _state_lines(self, size: Size) -> Sequence[Line]:
        view = self.rail_view
        if view.current is None:
            return []
        if view.selected_stage is None:
            return text_lines(tr("Select a stage to see the packet and the registers there."), tone="dim")
        lines = state_lines(
            view.rail.stages, view.current_number, size.width, view.followed.name if view.followed else ""
        )
        return squeezed([lines], size.width, size.height)
