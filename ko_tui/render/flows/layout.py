"""The rows of logical flows and OpenFlow: priority, match, action, owner, packets and rate.

No cell is cut. One that is too long for its column moves the next to the right, or to the next line.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.flows.clauses import GAP, ClauseLines, Clauses, line_cells
from ko_tui.render.flows.rows import RuleRow
from ko_tui.render.flows.traffic import packets_text, rate_text
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, padded
from ko_tui.texts.i18n import tr

# In cells.
PRIORITY = 5
PACKETS = 8
RATE = 7
MIN_MATCH = 16
SLACK = 4  # by which the column of the actions grows for an unusually long one
RATE_FROM = 60
OWNER_FROM = 90


class RuleLayout(NamedTuple):
    """The ``room`` for the texts of a row, the cells in it where actions and owners begin, and the width of rates.

    Without a column for the owners, ``owner`` is 0.
    """

    room: int
    action: int
    owner: int
    rate: int

    def heading(self) -> Line:
        titles = padded(tr("MATCH"), self.action) + tr("ACTION")
        if self.owner:
            titles = padded(f"{titles} ", self.owner) + tr("OWNER")
        counts = _right(tr("PACKETS"), PACKETS) + _right(tr("RATE"), self.rate)
        return [(f"{_right(tr('PRIO'), PRIORITY)}  {padded(titles, self.room)}{counts}", "dim")]

    def lines(self, row: RuleRow) -> list[Line]:
        """Return the lines of a row. The first is padded up to its counts."""
        text = ClauseLines(self.room)
        text.add(Clauses(row.when, "", row.syntax and row.syntax[0]))
        first, *others = Clauses(row.action, row.tone, row.syntax and row.syntax[1])
        text.add([[(adapt_glyphs(f"{glyphs().arrow} "), "dim"), *first], *others], self.action)
        is_repeated = row.owner in row.when and self.owner + cell_len(row.owner) > self.room
        if row.warning or (row.owner and self.owner and not is_repeated):
            text.add(Clauses(row.owner, "warn" if row.warning else "dim"), self.owner)
        if row.note:
            text.add(Clauses(row.note, "dim"))
        top, *below = text.lines
        if line_cells(top) > self.room:  # by the space after a clause
            top[-1] = top[-1][0].rstrip(), top[-1][1]
        priority = "" if row.priority is None else str(row.priority)
        rest: Piece = (" " * (self.room - line_cells(top)), "")
        return [
            [(_right(priority, PRIORITY), "dim"), row.sign, (" ", ""), *top, rest],
            *([(" " * (PRIORITY + GAP), ""), *line] for line in below),
        ]

    def counts(self, traffic: Traffic | None) -> Line:
        """Return the last two cells of a row. Those of a flow that is being hit stand out."""
        packets = _right(packets_text(traffic), PACKETS)
        if traffic and traffic.per_second:
            return [(packets + _right(rate_text(traffic.per_second), self.rate), "strong")]
        return [(packets, "" if traffic and traffic.packets else "dim")]


def rule_layout(rows: Sequence[RuleRow], width: int, *, has_rates: bool) -> RuleLayout:
    """Return the layout in which most of these rows keep to the columns, in ``width`` cells.

    Owners have a column unless the matches name them all. In a narrow list, most rows must also have room for it.
    """
    rate = RATE if has_rates and width >= RATE_FROM else 0
    room = max(MIN_MATCH, width - PRIORITY - GAP - PACKETS - rate)
    matches = [cell_len(row.when) for row in rows]
    actions = [cell_len(f"{glyphs().arrow} {row.action}") for row in rows]
    limit = _usual(actions) + SLACK
    action = max(cell_len(tr("ACTION")), *(size for size in (0, *actions) if size <= limit))
    owner = _usual(cell_len(row.owner) for row in rows if row.owner not in row.when)
    owner = owner and max(owner, cell_len(tr("OWNER"))) + GAP
    is_crowded = _usual(matches, share=0.5) + GAP + action + owner > room
    if (width < OWNER_FROM and is_crowded) or MIN_MATCH + action + owner > room:
        owner = 0
    start = min(max(matches, default=0) + GAP, room - action - owner)
    start = max(start, min(MIN_MATCH, room // 2))
    return RuleLayout(room, start, owner and room - owner + GAP, rate)


def _usual(sizes: Iterable[int], share: float = 0.8) -> int:
    """Return the size that this ``share`` of the sizes does not exceed; 0 if there are none."""
    ordered = sorted(sizes)
    return ordered[int(len(ordered) * share)] if ordered else 0


def _right(text: str, width: int) -> str:
    return " " * (width - cell_len(text)) + text if width else ""
