"""The rail of a trace as a list with a cursor, in which the selected row can open."""

from collections.abc import Callable, Mapping, Sequence
from itertools import chain
from typing import ClassVar

from msgspec.structs import replace
from rich.cells import cell_len
from textual import events
from textual.message import Message
from textual.strip import Strip

from ko_tui.backend.paths.connection.fitting import fitting_rows
from ko_tui.ovn.effects import Part
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, cut, plain, sized_line
from ko_tui.render.trace.fork import fork_line
from ko_tui.render.trace.rail import UNCUT, is_effect_cut, table_name
from ko_tui.render.trace.step_page import step_heading
from ko_tui.render.trace.watches import Watch
from ko_tui.render.trace.whole_path import path_line
from ko_tui.texts.i18n import tr
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES, LineView, paint_line
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.ovn.explain.model import ExplainedStage, PathStep
lazy from ko_tui.ovn.explain.trace.comparison import StagePair, TraceComparison
lazy from ko_tui.util.filters import Filter

_SIDEWAYS = ("list.left", "list.right")
_KEYS = tuple(move for move in MOVES if move.id not in _SIDEWAYS)


class RailView(LineView, inherit_bindings=False):
    """The rows of a rail. It shows as many stages as fit, until the user unfolds it.

    The lines of a card follow the row under the cursor. They are not rows: the cursor and searches skip them.
    Above the first row, the cursor ``is_on_verdict``, which the screen shows.
    While it ``is_stepping``, nothing is folded, and the cursor rests only on stages.
    """

    commands: ClassVar[tuple[Command, ...]] = _KEYS
    BINDINGS = bindings(_KEYS)

    class Refitted(Message):
        """The rows were fitted to a new size, so other stages may be folded now."""

    def __init__(
        self,
        rail: WholePath,
        step_in_card: Callable[[int], bool],
        scroll_card: Callable[[int], bool],
        *,
        id: str | None = None,
    ) -> None:
        """``step_in_card`` gets each step of the cursor first, and returns whether it has taken it.

        ``scroll_card`` does the same for a page up or down in step mode.
        """
        super().__init__(id=id)
        self.rail = rail
        self.rows: list[RailRow] = []
        self.followed: Watch | None = None
        self.is_unfolded = False
        self.is_stepping = False
        self.is_on_verdict = False
        self.keys: Mapping[str, str] = {}  # of the screen's shortcuts, by their ids
        self._step_in_card = step_in_card
        self._scroll_card = scroll_card
        self._card: Sequence[Line] = ()
        self._fork: dict[int, StagePair] = {}  # from the previous trace, by the stage that its row precedes
        self._first = -1  # the stage that the cursor started on
        self._card_rows: int | None = None  # that the folded rows leave free; None before the first card

    def show(self, rail: WholePath, comparison: TraceComparison | None = None, flow: str = "") -> None:
        """Show a rail, with its fork from the first trace of a ``comparison``.

        The cursor goes to the ``flow`` with this UUID, or else to what decides the trace.
        """
        self.rail = rail
        self.followed = None
        self._fork = {}
        if comparison and (fork := comparison.loss or comparison.fork):
            arrivals = [stage.stage for stage in comparison.arrivals(fork)]
            flows = (
                index
                for index, stage in enumerate(rail.stages)
                if any(stage.stage is each for each in arrivals)
            )
            self._fork = dict.fromkeys(flows, fork)
        chosen = (index for index, stage in enumerate(rail.stages) if flow and stage.stage.uuid == flow)
        row = next((RailRow("stage", index) for index in chosen), rail.deciding_row())
        self._first = row.stage
        self._card_rows = None
        self._list_rows(row)

    def extend(self, rail: WholePath, row: RailRow | None = None) -> None:
        """Show the same stages with other rows. The cursor goes to ``row``, to a new place of loss, or else stays."""
        deciding = rail.deciding_row()
        stays = self.is_stepping or deciding == self.rail.deciding_row()
        row = row or (self.current_row if stays else deciding)
        self.rail = rail
        self._refit(row)

    @property
    def opens_rows(self) -> bool:
        """Whether the card of the selected row is below that row, and not in a panel."""
        return not self.screen.has_class("-wide")

    def show_card(self, card: Sequence[Line], awaited: int = 0) -> None:
        """Show lines below the row under the cursor. The ``awaited`` number of further lines will follow.

        The folded rows leave room for the first card. If a later one is shorter, more stages fill that room, and stay.
        """
        rows = len(card) + awaited
        if self._card_rows is not None:
            rows = min(rows, self._card_rows)
        if self.opens_rows and self.size and rows != self._card_rows and not self.is_stepping:
            self._card_rows = rows
            self._refit(self.current_row)
        if card or self._card:
            self._card = card
            self._set_height(len(self.rows))
            if self._keeps_cursor_on_top:
                self.scroll_to(y=self.cursor, animate=False, force=True, immediate=True)
            self.keep_cursor_in_sight()
            self.refresh()

    @property
    def current_row(self) -> RailRow:
        return self.rows[self.cursor] if self.rows else RailRow("stage", -1)

    @property
    def current_step(self) -> PathStep | None:
        """The part outside of OVN under the cursor. ``current`` is then the stage next to it."""
        return self.rows[self.cursor].step if self.rows and not self.is_on_verdict else None

    @property
    def current_number(self) -> int:
        """The index of the stage under the cursor; -1 if the trace has no stages."""
        return self.rows[self.cursor].stage if self.rows else -1

    @property
    def current(self) -> ExplainedStage | None:
        """The stage under the cursor, or next to it."""
        return self.rail.stages[self.current_number] if self.rows else None

    @property
    def selected_stage(self) -> ExplainedStage | None:
        """The stage whose own row is selected."""
        return self.current if self.current_row.kind == "stage" and not self.is_on_verdict else None

    @property
    def stage_count(self) -> int:
        """The number of stages that have a row when it is unfolded. A loop over the tiers of ACLs counts once."""
        return len(self.rail.listed_stages)

    @property
    def folded_count(self) -> int:
        """The number of stages that unfolding would add."""
        return self.stage_count - sum(row.kind == "stage" for row in self.rows)

    def line_count(self) -> int:
        return len(self.rows)

    @property
    def shows_cursor(self) -> bool:
        return not self.is_on_verdict

    def line_below_cursor(self) -> int:
        return self.content_region.y - 1 if self.is_on_verdict else super().line_below_cursor()

    def watch_cursor(self, old: int, new: int) -> None:
        if self._keeps_cursor_on_top:  # the row is painted with its page, not above that of the old stage
            self.post_message(self.Moved(self, new))
        else:
            super().watch_cursor(old, new)

    def selectable(self, index: int) -> bool:
        return not self.is_stepping or self.rows[index].kind == "stage"

    def move_to(self, index: int, *, step: int = 1) -> None:
        """Move to a row. Before the first one is the verdict."""
        if self.is_on_verdict != (index < 0) and not self.is_stepping:
            self.is_on_verdict = index < 0
            self.refresh_lines(self.cursor)
            self.post_message(self.Moved(self, self.cursor))
        super().move_to(index, step=step)

    def line(self, index: int) -> Line:
        row = self.rows[index]
        width = self.scrollable_content_region.width
        if row.kind == "fork":
            return fork_line(self._fork[row.stage], self.keys.get("fork", ""), width)
        if self.is_stepping and index == self.cursor:
            return step_heading(self.rail, row.stage, width)
        if self.followed and row.kind == "stage" and (use := self.followed.uses.get(row.stage)):
            return self._line_with_use(row, use, width)
        if (
            row.step
            and row.step.part in (Part.PROBE, Part.TRAFFIC)
            and row.step.text in self.rail.result.headline
        ):
            row = replace(row, step=replace(row.step, text=tr("see the verdict")))
        is_open = self.opens_rows and index == self.cursor and bool(self._card)  # its card has the registers
        return path_line(self.rail, row, width, self.keys, registers=not (is_open or self.followed))

    def _line_with_use(self, row: RailRow, use: str, width: int) -> Line:
        """Return a stage with its use of the followed register. A long effect leaves it a word or a sign."""
        for note in (cut(use, width // 2), use.partition(" ")[0], glyphs().filled):
            margin = cell_len(note) + 1
            line = path_line(self.rail, row, width, self.keys, margin)
            if not is_effect_cut(self.rail.stages[row.stage], line):
                break
        return [*sized_line(line, width - margin), (" ", ""), (note, "marked")]

    def row_at(self, y: int) -> int | None:
        below = y + round(self.scroll_y) - self.cursor - 1
        if 0 <= below < len(self._card):
            return None
        index = self.cursor + 1 + below - (len(self._card) if below >= 0 else 0)
        return index if index < len(self.rows) else None

    def render_line(self, y: int) -> Strip:
        if (index := self.row_at(y)) is not None:
            return self.row_strip(index, self.line(index))
        below = y + round(self.scroll_y) - self.cursor - 1
        return paint_line(
            self, self._card[below] if below < len(self._card) else (), self.visual_style.rich_style
        )

    def _set_height(self, height: int) -> None:
        super()._set_height(height + (self.page if self._keeps_cursor_on_top else len(self._card)))

    @property
    def _keeps_cursor_on_top(self) -> bool:
        """Whether the page of each stage begins on the same line."""
        return self.is_stepping and self.opens_rows

    def plain(self, index: int) -> str:
        """Return a row in full, with the title of its table, for searching."""
        row = self.rows[index]
        if row.kind == "fork":
            return super().plain(index)
        stage = self.rail.stages[row.stage]
        hidden = [table_name(stage.stage.name)] if row.kind == "stage" else []
        return " ".join([*plain(path_line(self.rail, row, UNCUT, self.keys)).split(), *hidden, ""])

    def set_filter(self, text: str) -> Filter:
        """Search all stages, also the folded ones."""
        was_searching = bool(self.filter.text)
        found = super().set_filter(text)
        if was_searching != bool(text):
            self.followed = None
            self._refit(self.current_row)
            self.search()
        return found

    def on_resize(self, _: events.Resize) -> None:
        if self.rows:
            self._refit(self.current_row)

    def keep_cursor_in_sight(self) -> None:
        """Scroll to the cursor and its card; on the first and last stage, also to the sender and the receiver."""
        if not self.size.height or self._keeps_cursor_on_top:
            return
        room = max(1, self.page - len(self._card))
        top = round(self.scroll_y)
        stages = [index for index, row in enumerate(self.rows) if row.kind == "stage" or row.step]
        if self.cursor <= min(stages, default=0):
            top = self.cursor + 1 - room
        elif self.cursor >= max(stages, default=0):
            top = self.cursor
        elif not top <= self.cursor < top + room:
            top = self.cursor - room // 2
        self.scroll_to(y=max(0, min(top, len(self.rows) - room)), animate=False, force=True)

    def action_step(self, step: int) -> None:
        if not self._step_in_card(step):
            self.move_to((-1 if self.is_on_verdict else self.cursor) + step, step=step)

    def action_page(self, pages: float) -> None:
        """In step mode, scroll the page of the stage. At its end, go to the next stage."""
        step = 1 if pages > 0 else -1
        if not self.is_stepping:
            super().action_page(pages)
        elif not self._scroll_card(step):
            self.action_step(step)

    def action_edge(self, step: int) -> None:
        self.move_to(len(self.rows) - 1 if step > 0 else -1, step=-step)

    def action_match(self, step: int) -> None:
        """Go to the next or the previous stage that uses the followed register; without one, to the next match."""
        if self.followed is None:
            super().action_match(step)
            return
        uses = [
            index
            for index, row in enumerate(self.rows)
            if row.kind == "stage" and row.stage in self.followed.uses
        ]
        self.move_to(
            min(
                uses,
                key=lambda index: ((index - self.cursor) * step - 1) % len(self.rows),
                default=self.cursor,
            )
        )

    def select(self, row: RailRow) -> None:
        """Move the cursor to a row, which may be a folded stage."""
        self.is_on_verdict = False
        self._refit(row)

    def toggle_folding(self) -> None:
        self.is_unfolded = not self.is_unfolded
        self._refit(self.current_row)

    def follow(self, watch: Watch | None) -> None:
        """Mark the stages that use a register or field, and unfold them."""
        self.followed = watch
        self._refit(self.current_row)

    def _refit(self, wanted: RailRow) -> None:
        with self.prevent(self.Moved):  # it would clear the message of a running task
            self._list_rows(wanted)
        self.post_message(self.Refitted())

    def _list_rows(self, wanted: RailRow) -> None:
        """List the rows, with the cursor on the ``wanted`` one, or else on the next stage."""
        needed = {
            self._first,
            self.rail.deciding_stage(),
            *self._fork,
            *(self.followed.uses if self.followed else ()),
        }
        self.rows = [
            each
            for row in self._fitting_rows(needed, wanted)
            for each in (
                [replace(row, kind="fork"), row] if row.kind == "stage" and row.stage in self._fork else [row]
            )
        ]
        rows = list(enumerate(self.rows))
        same = (index for index, row in rows if _is_same_row(row, wanted) and self.selectable(index))
        stages = [(index, row) for index, row in rows if row.kind == "stage"] or rows
        later = (index for index, row in stages if row.stage >= wanted.stage)
        self.lines_changed(cursor=next(chain(same, later), stages[-1][0] if stages else 0))
        self.post_message(self.Moved(self, self.cursor))

    def _fitting_rows(self, needed: set[int], wanted: RailRow) -> list[RailRow]:
        """Return all rows, or else the ``needed`` stages and the ``wanted`` one, and the weightiest that fit."""
        if self.is_unfolded or self.is_stepping or self.filter.text:
            return self.rail.rows(Weight.IDLE, is_unfolded=True)
        room = self.page - len(self._fork) - (self._card_rows or 0) * self.opens_rows
        return fitting_rows(self.rail, room, {*needed, *([wanted.stage] if wanted.kind == "stage" else ())})


def _is_same_row(row: RailRow, other: RailRow) -> bool:
    """Return whether two rows show the same. A step stays the same if it is merged with others, or moves."""
    if row.step:
        return (row.step, row.table) == (other.step, other.table)
    return (row.kind, row.stage, row.point) == (other.kind, other.stage, other.point)
