"""A watched register or field as a column of the path: where it is set, read, and tested by flows that lost."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property

from msgspec import Struct
from rich.cells import cell_len

from ko_tui.ovn.explain.dataflow import find_setter, is_read, is_register, values_set
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.ovn.explain.trace.symbolic_packet import register_bits
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, plain, sized_line
from ko_tui.texts.i18n import tr

MAX_CELLS = 24


class Watch(Struct, frozen=True, dict=True):
    """A name on some stages. ``testers`` counts the flows that test it and lost, by stage and by table."""

    name: str
    stages: Sequence[ExplainedStage]
    testers: Mapping[int, Mapping[str, int]]

    @cached_property
    def marks(self) -> dict[int, Line]:
        """The cell of each stage that uses the name."""
        return {index: mark for index in range(len(self.stages)) if (mark := self._mark(index))}

    @cached_property
    def width(self) -> int:
        texts = (self.name, self.first_value, *map(plain, self.marks.values()))
        return min(MAX_CELLS, max(map(cell_len, texts)))

    @property
    def first_value(self) -> str:
        return self.stages[0].packet_before.get(self.name, "")

    @property
    def key_stages(self) -> set[int]:
        """The stages to unfold: those that set or read it, or test a value that the path has set."""
        return {index for index in self.marks if self._is_key_stage(index)}

    def _is_key_stage(self, index: int) -> bool:
        stage = self.stages[index]
        is_used = is_read(self.name, stage.stage.match, stage.stage.actions) or (
            is_register(self.name) and self._has_value(index)
        )
        return bool(values_set(stage, self.name)) or (is_used and not stage.is_idle_tier)

    def cell(self, row: RailRow) -> Line:
        """Return the cell for any row of the path."""
        if row.kind == "sender":
            return [(self.first_value, "code")]
        if row.kind == "stage" and row.stage in self.marks:
            return self.marks[row.stage]
        return (
            [(glyphs().down, "dim")]
            if row.kind in ("stage", "pipeline") and self._has_value(row.stage)
            else []
        )

    def _has_value(self, index: int) -> bool:
        return bool(self.first_value) or find_setter(self.stages, index, self.name) is not None

    def _value_text(self, part: str, value: str) -> str:
        """Return a value with the part that gets it. A wider register is only named."""
        if register_bits(part) & ~register_bits(self.name):
            return part.partition("[")[0]
        return value if part == self.name else f"{part.removeprefix(self.name)}={value}"

    def _mark(self, index: int) -> Line:
        signs = glyphs()
        stage = self.stages[index]
        pieces: list[Piece] = []
        if is_read(self.name, stage.stage.match, stage.stage.actions):
            pieces.append((signs.read, "accent"))
        if written := values_set(stage, self.name):
            values = (self._value_text(part, value) for part, value in written.items())
            pieces.append((f"{signs.filled} {' '.join(values)}", "change"))
        if index in self.testers and not pieces:
            pieces.append((f"{signs.tested} {sum(self.testers[index].values()):,}", "dim"))
        return pieces


def watch_cells(watches: Sequence[Watch], row: RailRow | None, room: int) -> Line:
    """Return the columns of a row in at most ``room`` cells; without a row, their headings."""
    pieces: list[Piece] = []
    widths = [watch.width for watch in watches]
    while sum(widths) + len(widths) > room and any(widths):
        widths[widths.index(max(widths))] -= 1
    for watch, width in zip(watches, widths, strict=True):
        pieces += [(" ", ""), *sized_line(watch.cell(row) if row else [(watch.name, "head")], width)]
    return pieces


def watch_legend() -> Line:
    """Return the meaning of the marks."""
    signs = glyphs()
    return [
        (
            tr(
                "{set} set  {read} read  {tested} flows that lost",
                set=signs.filled,
                read=signs.read,
                tested=signs.tested,
            ),
            "dim",
        )
    ]
