"""The rail of a trace as a list with a cursor, and the keys that follow a register through it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import chain
from typing import TYPE_CHECKING, ClassVar

from textual import events
from textual.message import Message

from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.dataflow import find_next_reader, find_setter, values_first
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.render.lines import Line, plain
from ko_tui.render.trace.rail import set_register_names
from ko_tui.render.trace.whole_path import path_line
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES, LineView
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.paths.connection.rows import WholePath
    from ko_tui.backend.paths.trace.ofproto_counts import LiveCounts
    from ko_tui.ovn.explain.model import ExplainedStage, PathStep
    from ko_tui.util.filters import Filter

STEPPING: tuple[Command, ...] = (
    Command("stages.unfold", Shortcut.UNFOLD, N_("Unfold or fold the bookkeeping stages")),
    Command("stages.setter", Shortcut.SETTER, N_("Go to the stage that set the marked register")),
    Command("stages.reader", Shortcut.READER, N_("Go to the next stage that reads the marked register")),
    Command(
        "stages.register", Shortcut.MARK, N_("Mark the next register of this stage"), action="next_register"
    ),
    Command(
        "stages.left", Shortcut.LEFT, N_("Show the previous endpoint of the Service"), action="endpoint(-1)"
    ),
    Command(
        "stages.right", Shortcut.RIGHT, N_("Show the next endpoint of the Service"), action="endpoint(1)"
    ),
)
_SIDEWAYS = ("list.left", "list.right")
_KEYS = (*STEPPING, *(move for move in MOVES if move.id not in _SIDEWAYS))
UNCUT = 1000  # cells of a row that is searched or copied


class RailView(LineView, inherit_bindings=False):
    """The rows of a rail. It shows as many stages as fit, until the user folds or unfolds it."""

    commands: ClassVar[tuple[Command, ...]] = _KEYS
    BINDINGS = bindings(_KEYS)

    @dataclass
    class Refused(Message):
        """A key had no effect, for this ``reason``."""

        reason: str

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
        self.counts: LiveCounts | None = None  # of the OpenFlow flows
        self.keys: Mapping[str, str] = {}  # of the screen's shortcuts, by their ids
        self._unfolded: bool | None = None  # None: as the height allows
        self._revealed: set[int] = set()  # folded stages that are shown anyway
        self._followed = (-1, "")  # a stage, and the register that was marked there

    def show(self, rail: WholePath) -> None:
        """Show a rail with the cursor on its deciding stage."""
        self.rail = rail
        self._revealed = {rail.deciding_stage()}
        self._followed = (-1, "")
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
        """The number of stages without a row."""
        return len(self.rail.stages) - sum(row.kind == "stage" for row in self.rows)

    @property
    def register(self) -> str:
        """The marked register: the one that was followed to this stage, else the first that it reads or sets."""
        stage, name = self._followed
        return name if stage == self.current_number else next(iter(self._register_names()), "")

    def line_count(self) -> int:
        return len(self.rows)

    def selectable(self, index: int) -> bool:
        return self.rows[index].kind in ("stage", "step", "checks", "table")

    def line(self, index: int) -> Line:
        return path_line(
            self.rail, self.rows[index], self.scrollable_content_region.width, self.keys, self.counts
        )

    def plain(self, index: int) -> str:
        """Return a row with the name of its table and all its registers, for searching."""
        row = self.rows[index]
        stage = self.rail.stages[row.stage]
        hidden = [stage.stage.name, *set_register_names(stage)] if row.kind == "stage" else []
        return " ".join([*plain(path_line(self.rail, row, UNCUT, self.keys)).split(), *hidden, ""])

    def set_filter(self, text: str) -> Filter:
        """Search all stages, also the folded ones."""
        if text and self.folded_count:
            self.action_unfold()
        return super().set_filter(text)

    def on_resize(self, _: events.Resize) -> None:
        if self.rows:
            with self.prevent(self.Moved):  # it would clear the message whose lines changed the height
                self._list_rows(self.current_row)
            self.post_message(self.Refitted())

    def keep_cursor_in_sight(self) -> None:
        """Scroll to the cursor; on the first and last stage, also to the sender and the receiver."""
        super().keep_cursor_in_sight()
        stages = list(filter(self.selectable, range(len(self.rows))))
        if self.cursor in stages[:1]:
            self.scroll_to(y=max(0, self.cursor + 1 - self.page), animate=False, force=True)
        elif self.cursor in stages[-1:]:
            self.scroll_to(y=min(self.cursor, max(0, len(self.rows) - self.page)), animate=False, force=True)

    def action_edge(self, step: int) -> None:
        self.move_to(len(self.rows) - 1 if step > 0 else 0, step=-step)

    def action_page(self, pages: float) -> None:
        """Move by pages, and stop at the first or last stage."""
        before = self.cursor
        super().action_page(pages)
        if self.cursor == before:
            self.action_edge(1 if pages > 0 else -1)

    def action_unfold(self) -> None:
        self._unfolded = self.rows != self.rail.rows(Weight.IDLE, is_unfolded=True)
        self._revealed = {self.rail.deciding_stage()}
        self._list_rows(self.current_row)

    def action_endpoint(self, step: int) -> None:
        self.post_message(self.EndpointWanted(step))

    def action_next_register(self) -> None:
        if names := self._register_names():
            position = names.index(self.register) + 1 if self.register in names else 0
            self._followed = (self.current_number, names[position % len(names)])
            self.post_message(self.Moved(self, self.cursor))
        else:
            self._follow(None, "")

    def action_setter(self) -> None:
        name = self.register
        stage = find_setter(self.rail.stages, self.current_number, name) if name else None
        self._follow(stage, tr("No earlier stage of this pipeline sets {register}.", register=name))

    def action_reader(self) -> None:
        name = self.register
        stage = find_next_reader(self.rail.stages, self.current_number, name) if name else None
        self._follow(stage, tr("No later stage of this pipeline reads {register}.", register=name))

    def _register_names(self) -> list[str]:
        stage = self.current
        registers = [*stage.reads, *values_first(stage)] if stage is not None else []
        return list(dict.fromkeys(register.name for register in registers))

    def _follow(self, stage: int | None, refusal: str) -> None:
        """Go to a stage and keep the marked register; without a stage, report the ``refusal``."""
        name = self.register
        if stage is None:
            self.post_message(self.Refused(refusal if name else tr("This stage uses no register.")))
            return
        self._followed = (stage, name)
        self._revealed.add(stage)
        self._list_rows(RailRow("stage", stage))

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
            return self.rail.rows(Weight.IDLE, is_unfolded=True)
        weights = [weight for weight in Weight if self._unfolded is None or weight >= Weight.MINOR]
        opening = {self.rail.deciding_stage()}
        fitting = (weight for weight in weights if len(self.rail.rows(weight, opening)) <= self.size.height)
        least = next(fitting, Weight.CRUCIAL)
        free = self.size.height - len(self.rail.rows(least, opening))
        fills = self._unfolded is None and least is Weight.MINOR
        return self.rail.rows(
            least, self._revealed | set(self.rail.request.register_setters()[:free] if fills else ())
        )
