"""The rail of a trace as a list with a cursor, and with a column for each watched register or field."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, ClassVar

from rich.cells import cell_len
from textual import events
from textual.message import Message

from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, plain, sized_line
from ko_tui.render.trace.rail import table_name
from ko_tui.render.trace.watches import Watch, watch_cells, watch_legend
from ko_tui.render.trace.whole_path import path_line
from ko_tui.texts.i18n import N_
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES, LineView
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.paths.connection.rows import WholePath
    from ko_tui.ovn.explain.model import ExplainedStage, PathStep
    from ko_tui.util.filters import Filter

STEPPING: tuple[Command, ...] = (
    Command("stages.unfold", Shortcut.UNFOLD, N_("Unfold or fold the bookkeeping stages"), N_("unfold")),
    Command(
        "stages.left", Shortcut.LEFT, N_("Show the previous endpoint of the Service"), action="endpoint(-1)"
    ),
    Command(
        "stages.right", Shortcut.RIGHT, N_("Show the next endpoint of the Service"), action="endpoint(1)"
    ),
)
_SIDEWAYS = ("list.left", "list.right")
_KEYS = (*STEPPING, *(move for move in MOVES if move.id not in _SIDEWAYS))
MIN_ROW_CELLS = 36  # that watches leave
UNCUT = 1000  # cells of a row that is searched or copied


class RailView(LineView, inherit_bindings=False):
    """The rows of a rail. It shows as many stages as fit, until the user folds or unfolds it."""

    commands: ClassVar[tuple[Command, ...]] = _KEYS
    BINDINGS = bindings(_KEYS)

    @dataclass
    class EndpointWanted(Message):
        """The previous (-1) or next (1) endpoint of the Service is wanted."""

        step: int

    class Refitted(Message):
        """The rows were fitted to a new size, so other stages may be folded now."""

    def __init__(self, rail: WholePath, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.rail = rail
        self.rows: list[RailRow] = []
        self.watches: Sequence[Watch] = ()
        self.fork: Stage | None = None  # where it diverges from the previous trace
        self.keys: Mapping[str, str] = {}  # of the screen's shortcuts, by their ids
        self._unfolded: bool | None = None  # None: as the height allows
        self._revealed: set[int] = set()  # folded stages that are shown anyway
        self._watched: set[int] = set()  # the same, for the pinned watches

    def show(self, rail: WholePath) -> None:
        """Show a rail with the cursor on its deciding stage."""
        self.rail = rail
        forks = (index for index, stage in enumerate(rail.stages) if stage.stage is self.fork)
        self._revealed = {rail.deciding_stage(), *forks}
        self.watches = ()
        self._watched = set()
        self._list_rows(rail.deciding_row())

    def extend(self, rail: WholePath, row: RailRow | None = None) -> None:
        """Show the same stages with other rows. The cursor goes to ``row``, to a new place of loss, or else stays."""
        deciding = rail.deciding_row()
        row = row or (self.current_row if deciding == self.rail.deciding_row() else deciding)
        self.rail = rail
        self._revealed |= {row.stage} if row.kind == "stage" else set()
        with self.prevent(self.Moved):  # it would clear the message of a running task
            self._list_rows(row)
        self.post_message(self.Refitted())

    @property
    def current_row(self) -> RailRow:
        return self.rows[self.cursor] if self.rows else RailRow("stage", -1)

    @property
    def current_step(self) -> PathStep | None:
        """The part outside of OVN under the cursor. ``current`` is then the stage next to it."""
        return self.rows[self.cursor].step if self.rows else None

    @property
    def current_number(self) -> int:
        """The index of the stage under the cursor; -1 if the trace has no stages."""
        return self.rows[self.cursor].stage if self.rows else -1

    @property
    def current(self) -> ExplainedStage | None:
        """The stage under the cursor."""
        return self.rail.stages[self.current_number] if self.rows else None

    @property
    def folded_count(self) -> int:
        """The number of stages that unfolding would add."""
        shown = {row.stage for row in self.rows if row.kind == "stage"}
        return sum(
            not stage.is_idle_tier for index, stage in enumerate(self.rail.stages) if index not in shown
        )

    def line_count(self) -> int:
        return len(self.rows)

    def selectable(self, index: int) -> bool:
        return self.rows[index].kind in ("stage", "step", "checks", "table")

    def header(self, row: int) -> Line:
        return self._with_watches(None, lambda _: watch_legend())

    def line(self, index: int) -> Line:
        row = self.rows[index]
        line = self._with_watches(
            row, partial(path_line, self.rail, row, self.scrollable_content_region.width, self.keys)
        )
        is_fork = row.kind == "stage" and self.rail.stages[row.stage].stage is self.fork
        return [(glyphs().diamond, "accent"), *line[1:]] if is_fork else line

    def _with_watches(self, row: RailRow | None, line_with_margin: Callable[[int], Line]) -> Line:
        width = self.scrollable_content_region.width
        cells = watch_cells(self.watches, row, width - MIN_ROW_CELLS)
        margin = cell_len(plain(cells))
        return [*sized_line(line_with_margin(margin), width - margin), *cells]

    def plain(self, index: int) -> str:
        """Return a row in full, with the title of its table, for searching."""
        row = self.rows[index]
        stage = self.rail.stages[row.stage]
        hidden = [table_name(stage.stage.name)] if row.kind == "stage" else []
        return " ".join([*plain(path_line(self.rail, row, UNCUT, self.keys)).split(), *hidden, ""])

    def set_filter(self, text: str) -> Filter:
        """Search all stages, also the folded ones."""
        if text and self.folded_count:
            self.action_unfold()
        return super().set_filter(text)

    def on_resize(self, _: events.Resize) -> None:
        if self.rows:
            self._refit()

    def keep_cursor_in_sight(self) -> None:
        """Scroll to the cursor; on the first and last stage, also to the sender and the receiver."""
        super().keep_cursor_in_sight()
        stages = list(filter(self.selectable, range(len(self.rows))))
        if self.cursor in stages[:1]:
            self.scroll_to(y=max(0, self.cursor + 1 - self.page), animate=False, force=True)
        elif self.cursor in stages[-1:]:
            self.scroll_to(y=min(self.cursor, max(0, len(self.rows) - self.page)), animate=False, force=True)

    def action_page(self, pages: float) -> None:
        """Move by pages, and stop at the first or last stage."""
        before = self.cursor
        super().action_page(pages)
        if self.cursor == before:
            self.action_edge(1 if pages > 0 else -1)

    def action_unfold(self) -> None:
        self._unfolded = len(self.rows) < len(
            self.rail.rows(Weight.IDLE, self._revealed | self._watched, is_unfolded=True)
        )
        self._revealed = {self.rail.deciding_stage()}
        self._list_rows(self.current_row)

    def action_endpoint(self, step: int) -> None:
        self.post_message(self.EndpointWanted(step))

    def go_to(self, stage: int) -> None:
        """Put the cursor on a stage, even if it is folded."""
        self._revealed.add(stage)
        self._list_rows(RailRow("stage", stage))

    def show_watches(self, watches: Sequence[Watch], pinned: Container[str]) -> None:
        """Show these columns, and unfold the stages that use the ``pinned`` names."""
        self.watches = watches
        self.header_rows = 1 if watches else 0
        self._watched = {index for watch in watches if watch.name in pinned for index in watch.key_stages}
        self._refit()

    def _refit(self) -> None:
        self._revealed |= {self.current_number} if self.current_row.kind == "stage" else set()
        with self.prevent(self.Moved):  # it would clear the message whose lines changed the height
            self._list_rows(self.current_row)
        self.post_message(self.Refitted())

    def _list_rows(self, wanted: RailRow) -> None:
        """List the rows, with the cursor on the ``wanted`` one, or on the next stage if that is folded."""
        self.rows = self._fitting_rows()
        rows = [(index, row) for index, row in enumerate(self.rows) if self.selectable(index)]
        same = (
            index for index, row in rows if row.step and (row.step, row.table) == (wanted.step, wanted.table)
        )
        stages = [(index, row) for index, row in rows if row.kind == "stage"] or rows
        later = (index for index, row in stages if row.stage >= wanted.stage)
        self.lines_changed(cursor=next(chain(same, later), stages[-1][0] if stages else 0))
        self.post_message(self.Moved(self, self.cursor))

    def _fitting_rows(self) -> list[RailRow]:
        if self._unfolded:
            return self.rail.rows(Weight.IDLE, self._revealed | self._watched, is_unfolded=True)
        weights = [weight for weight in Weight if self._unfolded is None or weight >= Weight.MINOR]
        opening = {self.rail.deciding_stage(), *self._watched}
        fitting = (weight for weight in weights if len(self.rail.rows(weight, opening)) <= self.page)
        least = next(fitting, Weight.CRUCIAL)
        free = self.page - len(self.rail.rows(least, opening))
        fills = self._unfolded is None and least is Weight.MINOR
        return self.rail.rows(
            least,
            self._revealed
            | self._watched
            | set(self.rail.request.register_setters()[:free] if fills else ()),
        )
