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
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.paths.trace.ofproto_counts import FlowCount
    from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodePass, TableLookup


MIN_WIDTH_FOR_RATES = 78  # the minimum width of a row with a sparkline, in cells
MAX_RATES = 8
RowKey = TypeVar("RowKey")  # identifies a stage or a lookup


class TraceRow(Struct, Generic[RowKey]):
    """A row of a trace. A fold stands for the stages in ``folded``, and has the ``key`` of the first."""

    kind: Literal["title", "stage", "fold", "action", "end"]
    key: RowKey
    folded: Sequence[RowKey] = ()
    text: str = ""
    depth: int = 0


def count_pieces(counts: Mapping[RowKey, FlowCount] | None, key: RowKey, *, width: int) -> list[Piece]:
    """Return ``    12,345    +17 ``: the packet count and its growth. Empty if ``counts`` is None.

    In a row of enough ``width``, the recent rates are drawn before them.
    """
    if counts is None:
        return []
    count = counts.get(key)
    rate_cells = MAX_RATES + 1 if width >= MIN_WIDTH_FOR_RATES else 0
    if count is None:
        return [(f"{'':{rate_cells}}{'-':>10} {'':>7} ", "dim")]
    bars = sparkline([0.0, *count.rates], MAX_RATES) if rate_cells and any(count.rates) else ""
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

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.rows: list[TraceRow[RowKey]] = []
        self.open_quiet = False
        self.opened: set[RowKey] = set()  # the keys of the folds that the user expanded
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
        """Show the packet counters of the flows. None removes the column."""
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
        """Return the index of the row or fold with a stage. If it has none, return that of the next stage."""
        rows = (i for i, r in enumerate(self.rows) if r.kind != "title" and (key <= r.key or key in r.folded))
        return next(rows, max(0, len(self.rows) - 1))

    def list_again(self) -> None:
        """Rebuild the rows, and keep the cursor on the same stage."""
        current = self.current_row
        self.list_rows()
        self.lines_changed(cursor=0 if current is None else self.row_of(current.key))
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
        "steps.unfold",
        Shortcut.UNFOLD,
        N_("Expand or fold tables without effect"),
        N_("all stages"),
        action="unfold",
    ),
)
_FIT_TONES: dict[str, Tone] = {
    "same": "good",
    "other-flow": "warn",
    "follows": "dim",
    "parts": "bad",
    "quiet": "dim",
}


class StepList(FoldingList[tuple[int, int]]):
    """The table lookups of a packet on the nodes, keyed by pass index and lookup index (-1 for other rows)."""

    commands: ClassVar[tuple[Command, ...]] = (*QUIET, *MOVES)
    BINDINGS = bindings(QUIET)

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.trace: DatapathTrace | None = None

    def show(self, trace: DatapathTrace, stage: int = -1) -> None:
        """Show a trace with the cursor on its first difference, or else on the logical stage with index ``stage``."""
        self.trace = trace
        self.opened.clear()
        self.list_rows()
        self.lines_changed(cursor=self._initial_row(trace, stage))

    def _initial_row(self, trace: DatapathTrace, stage: int) -> int:
        lookups = [
            (i, lookup) for i, row in enumerate(self.rows) if (lookup := self.lookup_at(row)) is not None
        ]
        if trace.findings:
            differing = trace.findings[0].facts["stage"]
            wanted = (
                i for i, lookup in lookups if lookup.fit == "parts" or lookup.stage_index == differing >= 0
            )
            return next(wanted, lookups[-1][0] if lookups else 0)
        wanted = (
            i for i, lookup in lookups if self.rows[i].kind == "stage" and lookup.stage_index == stage >= 0
        )
        return next(wanted, min(1, len(self.rows) - 1))

    def list_rows(self) -> None:
        assert self.trace is not None
        self.rows = []
        for number, node_pass in enumerate(self.trace.passes):
            pass_key = (number, -1)
            self.rows.append(TraceRow("title", pass_key, text=node_pass.continuation))
            quiet: list[tuple[int, int]] = []
            for index, lookup in enumerate(node_pass.lookups):
                if lookup.fit == "quiet" and not self.open_quiet:
                    quiet.append((number, index))
                    continue
                self.fold(quiet)
                self.rows.append(TraceRow("stage", (number, index)))
            self.fold(quiet)
            actions = [*node_pass.actions, *(f"slow path: {text}" for text in node_pass.slow_path)]
            self.rows += [TraceRow("action", pass_key, text=text) for text in actions]
            self.rows.append(TraceRow("end", pass_key, text=node_pass.end_text))

    def lookup_at(self, row: TraceRow[tuple[int, int]]) -> TableLookup | None:
        """Return the lookup of a row; None for titles and ends."""
        pass_index, lookup_index = row.key
        if self.trace is None or lookup_index < 0:
            return None
        return self.trace.passes[pass_index].lookups[lookup_index]

    @property
    def current(self) -> tuple[NodePass, TableLookup | None] | None:
        """Return the pass and the lookup under the cursor."""
        row = self.current_row
        if self.trace is None or row is None:
            return None
        return self.trace.passes[row.key[0]], self.lookup_at(row)

    def name_of(self, key: tuple[int, int]) -> str:
        assert self.trace is not None
        return self.trace.passes[key[0]].lookups[key[1]].stage

    def line(self, index: int) -> Line:
        assert self.trace is not None
        signs = glyphs()
        row = self.rows[index]
        node_pass = self.trace.passes[row.key[0]]
        if row.kind == "title":
            return [
                (f"{signs.open} {one_line(node_pass.node)}", "head"),
                (f"  {tr('in via {port}', port=one_line(node_pass.port))}", "dim"),
                (f"  {one_line(tr(row.text))}" if row.text else "", "warn"),
            ]
        if row.kind == "action":
            return [("   ", ""), (f"{signs.bullet} ", "dim"), (one_line(tr(row.text)), "")]
        if row.kind == "end":
            ends: dict[str, Piece] = {
                "dropped": (signs.bad, "bad"),
                "unknown": (signs.bad, "bad"),
                "delivered": (signs.ok, "good"),
            }
            sign, tone = ends.get(node_pass.end, (signs.arrow, "accent"))
            return [(f" {sign} ", tone), (one_line(tr(row.text)), tone)]
        if row.kind == "fold":
            return self.fold_line(row)
        lookup = node_pass.lookups[row.key[1]]
        tone = _FIT_TONES.get(lookup.fit, "")
        sign = {"same": signs.ok, "other-flow": signs.warn, "follows": signs.warn, "parts": signs.bad}.get(
            lookup.fit, " "
        )
        match = tr("no flow matches") if lookup.rule.no_match else lookup.rule.match or tr("any packet")
        return [
            (f"{'  ' * min(lookup.depth, 4)} {sign} ", tone),
            (f"{lookup.rule.table:>3} ", "dim"),
            (
                f"{one_line(lookup.stage or lookup.bridge):<25} ",
                "name" if lookup.logical and lookup.fit != "quiet" else "dim",
            ),
            *count_pieces(self.counts, row.key, width=self.size.width),
            (f"{lookup.rule.priority if lookup.rule.priority is not None else '':>5} ", "dim"),
            *highlight(visible(match), "openflow"),
        ]
