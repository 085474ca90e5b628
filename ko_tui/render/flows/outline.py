"""Which rows of a table are listed in the room that it has, and which are folded."""

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import accumulate
from typing import Any

from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.render.flows.rows import Position


class Outline:
    """The rows of the ``listed`` groups of a table, each followed by its rules if it is among the ``unfolded``.

    A last row stands for the rules of all other groups. ``folded`` is their number.
    """

    def __init__(self, table: RuleTable[Any], listed: Sequence[int], unfolded: Collection[int]) -> None:
        self.listed = listed
        self.unfolded = unfolded
        sizes = [len(group.rules) for group in table.groups]
        self.total = sum(sizes)
        self.folded = self.total - sum(sizes[index] for index in listed)
        self._starts = [0, *accumulate(1 + (sizes[index] if index in unfolded else 0) for index in listed)]

    def __len__(self) -> int:
        return self._starts[-1] + bool(self.folded)

    def position(self, row: int) -> Position | None:
        """Return what a row shows; None for that of the folded rules."""
        if row >= self._starts[-1]:
            return None
        place = bisect_right(self._starts, row) - 1
        offset = row - self._starts[place]
        return Position(self.listed[place], offset - 1 if offset else None)

    def row(self, position: Position | None) -> int:
        """Return the row of a rule, else that of its group, else that of the folded rules."""
        if position is None or position.group not in self.listed:
            return self._starts[-1]
        start = self._starts[self.listed.index(position.group)]
        is_member = position.member is not None and position.group in self.unfolded
        return start + (position.member or 0) + 1 if is_member else start


def listed_groups(
    table: RuleTable[Any], needed: set[int], room: int, height: Callable[[Position], int]
) -> list[int]:
    """Return the ``needed`` groups, and as many others as fit in ``room`` lines. Built-in ACLs are the last choice."""
    indexes = range(len(table.groups))
    if spare_lines(map(Position, indexes), room, height) >= 0:
        return list(indexes)
    spare = spare_lines(map(Position, needed), room - 1, height)
    listed = set(needed)
    for index in sorted(set(indexes) - needed, key=lambda index: (index < table.first_own, index)):
        if spare <= 0 or (spare := spare - height(Position(index))) < 0:
            break
        listed.add(index)
    return sorted(listed)


def unfolded_groups(table: RuleTable[Any], room: int | None, height: Callable[[Position], int]) -> set[int]:
    """Return the groups of similar rules that can be unfolded so that all rows fit in ``room`` lines; None for all."""
    similar = {index: len(group.rules) for index, group in enumerate(table.groups) if group.examples}
    if room is None:
        return set(similar)
    spare = spare_lines(map(Position, range(len(table.groups))), room, height)
    unfolded = set()
    for index, count in similar.items():
        members = (Position(index, member) for member in range(count))
        if count <= spare and (rest := spare_lines(members, spare, height)) >= 0:
            unfolded.add(index)
            spare = rest
    return unfolded


def spare_lines(rows: Iterable[Position], room: int, height: Callable[[Position], int]) -> int:
    """Return the lines of ``room`` that some rows leave; -1 if they do not fit. Later rows are then not measured."""
    for row in rows:
        room -= height(row)
        if room < 0:
            return -1
    return room
