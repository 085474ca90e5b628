"""The OpenFlow tables that a traced packet passes on the nodes; runs of tables without effect are folded."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Literal, TypeVar

from msgspec import Struct

from ko_tui.i18n import N_, tr
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import Line, Piece, Tone
from ko_tui.render.sparkline import sparkline
from ko_tui.util.escaping import one_line, visible
from ko_tui.widgets.commands import Command, bindings
from ko_tui.widgets.line_view import MOVES, LineView

if TYPE_CHECKING:
    from ko_tui.backend.trace.ofproto_counts import FlowCount
    from ko_tui.backend.trace.ofproto_model import DatapathTrace, NodePass, TableLookup


ROOM_FOR_RATES = 78  # cells from which a row shows them
MOST_RATES = 8
RowKey = TypeVar("RowKey")  # what names one stage or one lookup


class TraceRow(Struct, Generic[RowKey]):
    """A title, a stage, a fold that stands for several stages, or what follows them. ``key``: of a fold the first."""

    kind: Literal["title", "stage", "fold", "action", "end"]
    key: RowKey
    folded: Sequence[RowKey] = ()
    text: str = ""
    depth: int = 0


def count_pieces(counts: Mapping[RowKey, FlowCount] | None, key: RowKey, *, width: int) -> list[Piece]:
    """Return ``    12,345    +17 ``: packets, and how many came since the last count; nothing without counts.

    In a row of enough ``width``, the recent rates are drawn before them.
    """
    if counts is None:
        return []
    count = counts.get(key)
    rate_cells = MOST_RATES + 1 if width >= ROOM_FOR_RATES else 0
    if count is None:
        return [(f"{'':{rate_cells}}{'-':>10} {'':>7} ", "dim")]
    bars = sparkline([0.0, *count.rates], MOST_RATES) if rate_cells and any(count.rates) else ""
    return [
        (f"{bars:<{rate_cells}}", "accent"),
        (f"{count.packets:>10,} ", "strong" if count.packets else "dim"),
        (f"{_growth(count):>7} ", "change" if count.grown else "dim"),
    ]


def _growth(count: FlowCount) -> str:
    if count.grown is None:
        return ""
    return f"+{count.grown:,}" if count.grown else "="


class FoldingList(LineView, Generic[RowKey]):
    """Rows of a trace. Stages without effect are folded, unless ``open_quiet`` is set."""

    def __init__(self, *, id: str | None = None, open_quiet: bool = False) -> None:
        super().__init__(id=id)
        self.rows: list[TraceRow[RowKey]] = []
        self.open_quiet = open_quiet
        self.opened: set[RowKey] = set()  # the first of each fold that was opened
        self.counts: Mapping[RowKey, FlowCount] | None = None  # packets of each flow, if counting is on

    def list_rows(self) -> None:
        """Fill ``rows``."""

    def name_of(self, key: RowKey) -> str:
        """Return the name of a stage."""
        raise NotImplementedError

    def line_count(self) -> int:
        return len(self.rows)

    @property
    def current_row(self) -> TraceRow[RowKey] | None:
        return self.rows[self.cursor] if 0 <= self.cursor < len(self.rows) else None

    def show_counts(self, counts: Mapping[RowKey, FlowCount] | None) -> None:
        """Show what the flows counted; None removes the column."""
        self.counts = counts
        self.lines_changed()

    def fold(self, quiet: list[RowKey], depth: int = 0) -> None:
        """Add one folded row for these stages, and empty the list. A single stage or an opened fold stays unfolded."""
        if len(quiet) > 1 and quiet[0] not in self.opened:
            self.rows.append(TraceRow("fold", quiet[0], tuple(quiet), depth=depth))
        else:
            self.rows += [TraceRow("stage", key, depth=depth) for key in quiet]
        quiet.clear()

    def fold_line(self, row: TraceRow[RowKey]) -> Line:
        names = ", ".join(dict.fromkeys(one_line(self.name_of(key)) for key in row.folded))
        count = tr("{count} without effect", count=len(row.folded))
        return [(f"{'  ' * row.depth}   {glyphs().closed} {count}: {names}", "dim")]

    def row_of(self, key: Any) -> int:
        """Return the number of the row that shows a stage, or the fold it is in; else that of the next stage."""
        rows = (i for i, r in enumerate(self.rows) if r.kind != "title" and (key <= r.key or key in r.folded))
        return next(rows, max(0, len(self.rows) - 1))

    def list_again(self) -> None:
        """List the rows with the cursor on the same stage."""
        here = self.current_row
        self.list_rows()
        self.lines_changed(cursor=0 if here is None else self.row_of(here.key))
        self.post_message(self.Moved(self, self.cursor))

    def action_choose(self) -> None:
        row = self.current_row
        if row is not None and row.kind == "fold":
            self.opened.add(row.key)
            self.list_again()
        else:
            super().action_choose()

    def action_unfold(self) -> None:
        self.open_quiet = not self.open_quiet
        self.opened.clear()
        self.list_again()


QUIET: tuple[Command, ...] = (
    Command(
        "steps.unfold", "z,v", N_("Expand or fold tables without effect"), N_("all stages"), action="unfold"
    ),
)
_STEP_TONES: dict[str, Tone] = {
    "same": "good", "other-flow": "warn", "follows": "dim", "parts": "bad", "quiet": "dim",
}  # fmt: skip


class StepList(FoldingList[tuple[int, int]]):
    """The table lookups of a packet on the nodes, by the number of the pass and of the step in it (-1: none)."""

    commands: ClassVar[tuple[Command, ...]] = (*QUIET, *MOVES)
    BINDINGS = bindings(QUIET)

    def __init__(self, *, id: str | None = None, open_quiet: bool = False) -> None:
        super().__init__(id=id, open_quiet=open_quiet)
        self.trace: DatapathTrace | None = None

    def show(self, trace: DatapathTrace, stage: int = -1) -> None:
        """Show a trace with the cursor where it differs from the logical one, else at that one's ``stage``."""
        self.trace = trace
        self.opened.clear()
        self.list_rows()
        steps = [(i, step) for i, row in enumerate(self.rows) if (step := self.step_at(row)) is not None]
        if trace.findings:
            at = trace.findings[0].facts["stage"]
            wanted = [i for i, step in steps if step.fit == "parts" or (at >= 0 and step.stage_index == at)]
            row = next(iter(wanted), steps[-1][0] if steps else 0)
        else:
            wanted = [
                i for i, step in steps if self.rows[i].kind == "stage" and step.stage_index == stage >= 0
            ]
            row = next(iter(wanted), min(1, len(self.rows) - 1))
        self.lines_changed(cursor=row)

    def list_rows(self) -> None:
        assert self.trace is not None
        self.rows = []
        for number, part in enumerate(self.trace.passes):
            here = (number, -1)
            self.rows.append(TraceRow("title", here, text=part.why))
            quiet: list[tuple[int, int]] = []
            for at, step in enumerate(part.steps):
                if step.fit == "quiet" and not self.open_quiet:
                    quiet.append((number, at))
                    continue
                self.fold(quiet)
                self.rows.append(TraceRow("stage", (number, at)))
            self.fold(quiet)
            actions = [*part.actions, *(f"slow path: {words}" for words in part.slow_path)]
            self.rows += [TraceRow("action", here, text=words) for words in actions]
            self.rows.append(TraceRow("end", here, text=part.end_text))

    def step_at(self, row: TraceRow[tuple[int, int]]) -> TableLookup | None:
        """Return the lookup of a row; None for titles and ends."""
        number, step = row.key
        return self.trace.passes[number].steps[step] if self.trace is not None and step >= 0 else None

    @property
    def current(self) -> tuple[NodePass, TableLookup | None] | None:
        """Return the pass and the lookup under the cursor."""
        row = self.current_row
        if self.trace is None or row is None:
            return None
        return self.trace.passes[row.key[0]], self.step_at(row)

    def name_of(self, key: tuple[int, int]) -> str:
        assert self.trace is not None
        return self.trace.passes[key[0]].steps[key[1]].stage

    def line(self, index: int) -> Line:
        assert self.trace is not None
        g = glyphs()
        row = self.rows[index]
        part = self.trace.passes[row.key[0]]
        if row.kind == "title":
            return [
                (f"{g.open} {one_line(part.node)}", "head"),
                (f"  {tr('in by {port}', port=one_line(part.port))}", "dim"),
                (f"  {one_line(tr(row.text))}" if row.text else "", "warn"),
            ]
        if row.kind == "action":
            return [("   ", ""), (f"{g.bullet} ", "dim"), (one_line(tr(row.text)), "")]
        if row.kind == "end":
            ends: dict[str, Piece] = {
                "dropped": (g.bad, "bad"), "unknown": (g.bad, "bad"), "delivered": (g.ok, "good")
            }  # fmt: skip
            sign, tone = ends.get(part.end, (g.arrow, "accent"))
            return [(f" {sign} ", tone), (one_line(tr(row.text)), tone)]
        if row.kind == "fold":
            return self.fold_line(row)
        step = part.steps[row.key[1]]
        tone = _STEP_TONES.get(step.fit, "")
        sign = {"same": g.ok, "other-flow": g.warn, "follows": g.warn, "parts": g.bad}.get(step.fit, " ")
        match = tr("no flow matches") if step.rule.no_match else step.rule.match or tr("any packet")
        return [
            (f"{'  ' * min(step.depth, 4)} {sign} ", tone),
            (f"{step.rule.table:>3} ", "dim"),
            (
                f"{one_line(step.stage or step.bridge):<25} ",
                "name" if step.logical and step.fit != "quiet" else "dim",
            ),
            *count_pieces(self.counts, row.key, width=self.size.width),
            (f"{step.rule.priority if step.rule.priority is not None else '':>5} ", "dim"),
            *highlight(visible(match), "openflow"),
        ]
