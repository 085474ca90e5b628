"""The columns that logical flows and OpenFlow share: priority, match, action, owner, packets and rate."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from itertools import chain, repeat
from statistics import median_high
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.render.flows.cuts import distinct_cuts
from ko_tui.render.flows.rows import RuleRow
from ko_tui.render.flows.traffic import packets_text, rate_text
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, padded
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line

# In cells.
GAP = 2
PRIORITY = 5
PACKETS = 7
RATE = 7
MIN_TEXT = 10
WHOLE_ACTION = 38  # a wide list does not cut actions up to this width, such as a reply with its MAC
ACTION_FROM = 50
ALL_COLUMNS_FROM = 70
OWNER_FROM = 100


class RuleLayout(NamedTuple):
    """The width of each column with its gap; 0 hides it."""

    match: int
    action: int
    owner: int
    rate: int
    cuts: Mapping[tuple[Hashable, str], str] = {}  # by the peers of a cell, and its text

    def for_rows(self, rows: Sequence[RuleRow]) -> RuleLayout:
        """Return the layout in which these rows look different, and a match keeps the owner that it names."""
        columns = defaultdict[tuple[Hashable, int], set[str]](set)
        for row in rows:
            for text, width, _, peers in self._cells(row):
                columns[peers, width].add(text)
        named = {_shown(row.when) for row in rows if row.owner and row.when.endswith(row.owner)}
        cuts = {
            (peers, text): short
            for (peers, width), texts in columns.items()
            if width
            for text, short in distinct_cuts(texts, width - GAP, () if self.owner else named).items()
        }
        return self._replace(cuts=cuts)

    def heading(self) -> Line:
        first = _right(tr("PRIO"), PRIORITY)
        titles = ((tr("MATCH"), self.match), (tr("ACTION"), self.action), (tr("OWNER"), self.owner))
        middle = "".join(padded(title, width) for title, width in titles if width)
        return [(f"{first}  {middle}{_right(tr('PACKETS'), PACKETS)}{_right(tr('RATE'), self.rate)}", "dim")]

    def height(self, row: RuleRow) -> int:
        """Return the lines in which no cell of a row is cut."""
        return max(len(_cell_lines(text, width)) for text, width, *_ in self._cells(row))

    def lines(self, row: RuleRow, height: int = 1) -> list[Line]:
        """Return a row up to its counts, in ``height`` lines."""
        priority = "" if row.priority is None else str(row.priority)
        lines: list[list[Piece]] = [[(_right(priority, PRIORITY), "dim"), row.sign, (" ", "")]]
        lines += ([(" " * (PRIORITY + GAP), "")] for _ in range(1, height))
        for text, width, tone, peers in self._cells(row):
            texts = [self.cuts.get((peers, text), text)]
            if height > 1:
                texts = _cell_lines(text, width)
                texts[height - 1 :] = [cut(" ".join(texts[height - 1 :]), width - GAP, middle=True)]
            for line, part in zip(lines, chain(texts, repeat("")), strict=False):
                line.append((_cell(part, width), tone))
        return list(lines)

    def _cells(self, row: RuleRow) -> list[tuple[str, int, Tone, Hashable]]:
        """Return the text, width and tone of each cell, and its peers: a key of the rows that are equal before it."""
        peers = row.priority, row.group
        return [
            (_shown(row.when), self.match, "", peers),
            (_shown(row.action), self.action, row.tone, (peers, row.when)),
            (_shown(row.owner), self.owner, "warn" if row.warning else "dim", (peers, row.when, row.action)),
        ]

    def counts(self, traffic: Traffic | None) -> Line:
        """Return the last two cells of a row. Those of a flow that is being hit stand out."""
        packets = _right(packets_text(traffic), PACKETS)
        if traffic and traffic.per_second:
            return [(packets + _right(rate_text(traffic.per_second), self.rate), "accent")]
        return [(packets, "" if traffic and traffic.packets else "dim")]


def rule_layout(rows: Sequence[RuleRow], width: int, *, has_rates: bool) -> RuleLayout:
    """Return the layout of these rows in ``width`` cells.

    Where room is short, owners are shown beside short actions, such as verdicts, or in the cells that are left over.
    """
    rate = RATE if has_rates and width >= ALL_COLUMNS_FROM else 0
    usual_action = median_high([cell_len(row.action) for row in rows] or [0])
    match = max(MIN_TEXT, _longest(row.when for row in rows) + GAP)
    room = width - PRIORITY - GAP - PACKETS - rate
    has_owners = width >= (ALL_COLUMNS_FROM if usual_action <= MIN_TEXT else OWNER_FROM)
    has_warnings = width >= ALL_COLUMNS_FROM and any(row.warning for row in rows)
    available = room if has_owners or has_warnings else room - match - usual_action - GAP
    is_named = width < OWNER_FROM and all(row.owner in row.when for row in rows)
    owner = 0 if is_named else _owner_width(rows, min(width // 5 - 1, available))
    room = max(2 * MIN_TEXT, room - owner)
    share = MIN_TEXT + GAP if usual_action <= MIN_TEXT else room * 9 // 20
    wanted = max(MIN_TEXT, _longest(row.action for row in rows) + GAP)
    if wanted <= (WHOLE_ACTION if width >= OWNER_FROM else room * 11 // 20):
        share = wanted
    action = min(wanted, max(room - match, share)) if width >= ACTION_FROM else 0
    return RuleLayout(room - action, action, owner, rate)


def _owner_width(rows: Sequence[RuleRow], most: int) -> int:
    longest = _longest(row.owner for row in rows)
    return min(most, max(MIN_TEXT, longest + GAP)) if longest and most >= MIN_TEXT else 0


def _longest(texts: Iterable[str]) -> int:
    return max(map(cell_len, texts), default=0)


def _right(text: str, width: int) -> str:
    return " " * (width - cell_len(text)) + text if width else ""


def _shown(text: str) -> str:
    return adapt_glyphs(one_line(text))


def _cell(text: str, width: int) -> str:
    return padded(cut(text, width - GAP), width) if width else ""


def _cell_lines(text: str, width: int) -> list[str]:
    return wrapped(text, width - GAP) if width and text else [""]
