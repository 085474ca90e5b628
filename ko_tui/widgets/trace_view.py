"""A trace as one list in which the selected stage opens; in a wide terminal, with panels beside that list."""

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.geometry import Size

from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
from ko_tui.ovn.explain.flow_names import value_name
from ko_tui.render.folding import fold, folded
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, plain, text_lines
from ko_tui.render.trace.flow_code import set_matches
from ko_tui.render.trace.head import verdict_facts
from ko_tui.render.trace.landmarks import landmark_facts
from ko_tui.render.trace.name_card import StageName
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
from ko_tui.render.trace.step_page import step_page, step_title
from ko_tui.render.trace.whole_path import path_title, row_card
from ko_tui.texts.i18n import tr
from ko_tui.widgets.panel import Group, Panel
from ko_tui.widgets.path_strip import PathStrip
from ko_tui.widgets.rail_view import RailView
from ko_tui.widgets.sized_text import SizedText
from ko_tui.widgets.step_cursor import StepCursor
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.ovn.explain.trace.rail import RailRow
lazy from ko_tui.render.trace.rivals import ShownRivals

RIVAL_ROWS = 5  # of a card
STATE_FROM = 30  # rows from which the packet and the registers have a panel of their own


class TraceView(Group):
    """The path, and the card of the selected row."""

    def __init__(self, rail: WholePath) -> None:
        super().__init__(classes="panes")
        self.rail_view = RailView(rail, self._step_rival, self._scroll_page, id="stages")
        self.rivals: ShownRivals | None = None
        self.awaits_rivals = False
        self.flow_facts = FlowFacts.without_flows(rail)
        self._step_cursor = StepCursor()
        self.strip = PathStrip(self.rail_view)
        self._card = SizedText(self._card_lines, id="card")
        self._state = SizedText(self._state_lines, id="state")
        self._path_panel = Panel(self.rail_view, id="path-panel")
        self._card_panel = Panel(self._card, id="card-panel")
        self._state_panel = Panel(self._state, title=tr("Packet and registers"), id="state-panel")

    def compose(self) -> ComposeResult:
        yield self._path_panel
        yield Group(self._card_panel, self._state_panel, id="stage-details")

    @property
    def step_cursor(self) -> StepCursor:
        """The position within the page of the selected stage."""
        if self._step_cursor.stage != self.rail_view.current_number:
            self._step_cursor = StepCursor(self.rail_view.current_number)
        return self._step_cursor

    def set_stepping(self, row: RailRow, *, is_stepping: bool) -> None:
        """Start or end step mode, with the cursor on a row."""
        self.rail_view.is_stepping = is_stepping
        self._step_cursor = StepCursor()
        self.rail_view.select(row)

    def show_stage(self) -> None:
        """Show the row under the cursor."""
        view = self.rail_view
        self.strip.follow_cursor()
        if view.is_stepping and view.opens_rows:
            self._path_panel.set_titles(step_title(view.rail, view.current_number))
            view.show_card(self._page_below_row() if view.size else ())
            return
        self._path_panel.set_titles(path_title(view.rail, view.rows))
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
        self._state_panel.display = self.size.height >= STATE_FROM and not view.is_stepping
        self._card.redraw()
        self._state.redraw()
        self._card_panel.set_titles(
            step_title(view.rail, view.current_number) if view.is_stepping else self.title()
        )

    def _page_below_row(self) -> list[Line]:
        """Return the page of the selected stage. A line separates it from the rows that follow, if two of them fit."""
        view = self.rail_view
        width = view.size.width - 1
        height = view.page - 1
        rows = self._page_lines(Size(width, height))
        if len(rows) + 2 < height:
            return [*rows, [(glyphs().line * width, "dim")]]
        return [*rows, *[BLANK] * (height - len(rows))]

    def _page_lines(self, size: Size) -> list[Line]:
        view = self.rail_view
        cursor = self.step_cursor
        page = step_page(view.rail, view.current_number, self.flow_facts, size, cursor.name)
        return cursor.window(page, size.height, view.keys.get("page-down", ""))

    def _scroll_page(self, step: int) -> bool:
        """Scroll the page of the selected stage. Return False at its end."""
        is_moved = self.step_cursor.scroll(step)
        if is_moved:
            self.show_stage()
        return is_moved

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
        stages = view.rail.stages
        table, flow, _, writes, notes = stage_entries(stages, view.current_number)
        headers = CardEntry(tr("Headers"), layer_lines(stage))
        sets = CardEntry(tr("In a set"), list(set_matches(stages, view.current_number, self.flow_facts)))
        if not view.opens_rows:
            return joined_rows([sets, *notes, *(() if self._state_panel.display else (headers,))], width)
        effect = CardEntry(tr("Effect"), text_lines(stage.effect.text))
        return joined_rows([table, effect, flow[0], sets, *flow[1:], *writes, headers, *notes], width)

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
        if view.is_stepping:
            return self._page_lines(size)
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
        readers = self._readers(watched)
        if view.opens_rows:
            rows = [row for line in effect.items for row in fold(line, width)]
            card = brief_card(view.rail.stages, view.current_number, watched, width)
            return squeezed([rows, card, joined_rows(readers, width)], width, height)
        table, flow, reads, writes, notes = stage_entries(view.rail.stages, view.current_number, watched)
        return fitted_card(
            [effect, table, *writes, *readers, reads, flow[0]],
            [*flow[1:], *(() if self.rivals else applicable_notes(stage, notes))],
            width,
            height,
        )

    def _readers(self, watched: str) -> list[CardEntry]:
        """Return who reads the followed register, if the selected stage sets it and no marked row shows that."""
        view = self.rail_view
        if not watched:
            return []
        used = StageName(value_name(watched), view.rail.stages, view.current_number, self.flow_facts)
        write = used.write
        is_marked = write is not None and view.followed is not None and write.reader in view.followed.uses
        return [used.readers(write, with_others=True)] if write and not is_marked else []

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
