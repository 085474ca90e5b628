"""The rows of a table of logical flows or OpenFlow flows: ``to 10.16.0.0/16 → route unchanged``."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import accumulate, takewhile
from typing import Generic, NamedTuple, TypeVar

from msgspec import Struct
from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.i18n import tr
from ko_tui.ovn.explain.rule_groups import RuleGroup
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, plain
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex

R = TypeVar("R")

GUTTER = 7  # cells for the priority and a sign
NEIGHBOURS = 3  # rows on each side with which a row is compared
MIN_TEXT = 10  # cells


class Condition(NamedTuple):
    """A part of a match in words. ``many`` words it for ``{count}`` values of ``field``."""

    text: str
    field: str = ""
    many: str = ""


_END_OF_MAC = regex(r"(?<= \w\w:\w\w)(?::\w\w){4}(?= )")
_MORE = Condition("…")
_IPV6 = Condition("IPv6")


class RuleRow(Struct, frozen=True):
    """When a rule applies, and what it does.

    ``general_action`` is the action without its port or address. ``answer`` is a shorter text for the whole rule, which
    is clear below the row of its group. ``note``, such as its owner, is shown where there is room.
    """

    priority: int | None  # None outside of its table, where it orders nothing
    conditions: Sequence[Condition]
    action: str
    general_action: str = ""
    tone: Tone = ""
    answer: str = ""
    note: str = ""
    sign: Piece = (" ", "")

    @property
    def when(self) -> str:
        return ", ".join(condition.text for condition in self.conditions)

    @property
    def text(self) -> str:
        """The text that a filter searches."""
        return f"{self.when} {glyphs().arrow} {self.action} {self.answer} {self.note}"


class Position(NamedTuple):
    """A row: that of a group, or of the rule ``member`` below it."""

    group: int
    member: int | None = None


class TableRows(Generic[R]):
    """The rows of one table. A rule is described only when it or a neighbour is shown."""

    def __init__(self, groups: Sequence[RuleGroup[R]], describe: Callable[[R], RuleRow]) -> None:
        self.groups = groups
        self._describe = describe
        self._rows: dict[Position, RuleRow] = {}

    def row(self, position: Position) -> RuleRow:
        """Return a row with the conditions first that its neighbours lack."""
        row = self._described(position)
        if position.member is not None and row.answer:
            return replace(row, conditions=[Condition(row.answer)], action="")
        if position.member is not None:
            return _without_shared(row, self._described(Position(position.group)))
        indexes = range(len(self.groups))[
            max(0, position.group - NEIGHBOURS) : position.group + NEIGHBOURS + 1
        ]
        neighbours = (self._described(Position(index)) for index in indexes)
        return _distinct_first(row, [other for other in neighbours if other.priority == row.priority])

    def lines(self, position: Position, width: int, *, is_unfolded: bool = False) -> list[Line]:
        """Return a row in up to three lines of at most ``width`` cells."""
        row = self.row(position)
        sign = row.sign
        if position.member is not None:
            sign = (glyphs().tee, "dim")
        elif self.groups[position.group].examples:
            sign = (glyphs().open if is_unfolded else glyphs().closed, "accent")
        priority = row.priority if position.member is None and row.priority is not None else ""
        room = max(MIN_TEXT, width - GUTTER)
        if row.when == row.answer and cell_len(row.answer) > room:
            row = replace(row, conditions=[Condition(_END_OF_MAC.sub(":…", row.answer))])
        first, *rest = _row_lines(row, room)
        below: Piece = (" " if position.member is None else glyphs().down, "dim")
        return [
            [(f"{priority:>5}", "dim"), sign, (" ", ""), *first],
            *([(" " * 5, ""), below, (" ", ""), *line] for line in rest),
        ]

    def _described(self, position: Position) -> RuleRow:
        if position not in self._rows:
            group = self.groups[position.group]
            if group.examples and position.member is None:
                row = group_row(
                    list(map(self._describe, group.examples)), group.value_counts, len(group.rules)
                )
            else:
                row = self._describe(group.rules[position.member or 0])
            self._rows[position] = row
        return self._rows[position]


def group_row(examples: Sequence[RuleRow], value_counts: Mapping[str, int], size: int) -> RuleRow:
    """Return what ``size`` rules have in common, with the number of values in place of what differs."""
    first = examples[0]
    conditions = []
    for condition in first.conditions:
        if condition.many and condition.field in value_counts:
            conditions.append(Condition(condition.many.format(count=value_counts[condition.field])))
        elif all(condition in other.conditions for other in examples):
            conditions.append(condition)
    if set(conditions) <= set(first.conditions):
        conditions.insert(0, Condition(tr("{count:,} similar rules", count=size)))
    elif len(conditions) < len(first.conditions):
        conditions.append(_MORE)
    action = _shared(row.action for row in examples) or _shared(row.general_action for row in examples)
    return RuleRow(first.priority, conditions, action or tr("different values"), tone=first.tone)


def _shared(texts: Iterable[str]) -> str:
    first, *others = set(texts)
    return "" if others else first


def _without_shared(row: RuleRow, group: RuleRow) -> RuleRow:
    """Return the row of a member without what the row of its group has."""
    own = [condition for condition in row.conditions if condition not in group.conditions]
    return replace(
        row, conditions=own or row.conditions, action="" if row.action == group.action else row.action
    )


def _distinct_first(row: RuleRow, neighbours: Sequence[RuleRow]) -> RuleRow:
    counts = Counter(condition for other in neighbours for condition in other.conditions)
    kept = [condition for condition in row.conditions if condition != _IPV6 or "::" not in row.when]
    return replace(
        row, conditions=sorted(kept, key=lambda condition: (condition == _MORE, counts[condition]))
    )


def _row_lines(row: RuleRow, width: int) -> list[Line]:
    """Return the conditions, and then the action as near to the middle as it fits."""
    *above, when = _condition_lines(row.conditions, width)
    action = adapt_glyphs(one_line(f"{glyphs().arrow} {row.action}")) if row.action else ""
    action = cut(action, width - 1)
    if cell_len(f"{when} {action}".rstrip()) > width:
        above.append(when)
        when = ""
    gap = max(1, min(width // 2, width - cell_len(action)) - cell_len(when)) if action else 0
    last: list[Piece] = [(when, ""), (" " * gap, ""), (action, row.tone)]
    note = one_line(row.note)
    free = width - cell_len(plain(last) + note)
    if note and free >= 2 and note.rpartition(" ")[2] not in row.when:
        last += [(" " * free, ""), (note, "dim")]
    lines: list[Line] = [[(text, "")] for text in above]
    return [*lines, last]


def _condition_lines(conditions: Sequence[Condition], width: int) -> list[str]:
    """Return the conditions in one or two lines, which break between conditions if possible."""
    texts = [adapt_glyphs(one_line(condition.text)) for condition in conditions]
    whole = ", ".join(texts)
    if cell_len(whole) <= width:
        return [whole]
    starts = takewhile(lambda text: cell_len(text) <= width + 1, accumulate(f"{text}, " for text in texts))
    first = max(starts, key=len, default="")
    if cell_len(whole.removeprefix(first)) > width:
        first = wrapped(whole, width)[0]
    return [first.rstrip(), cut(whole.removeprefix(first).lstrip(), width)]
