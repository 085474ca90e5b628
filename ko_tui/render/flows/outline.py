"""Which rows of a table are listed in the room that it has, and which are folded."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Collection, Sequence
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


def listed_groups(table: RuleTable[Any], needed: set[int], room: int) -> list[int]:
    """Return the ``needed`` groups, and as many others as fit in ``room`` rows. Built-in ACLs are the last choice."""
    others = [index for index in range(len(table.groups)) if index not in needed]
    others.sort(key=lambda index: index < table.first_own)
    if len(table.groups) > room:
        del others[max(0, room - len(needed) - 1) :]
    return sorted([*needed, *others])


def unfolded_groups(table: RuleTable[Any], spare: float) -> set[int]:
    """Return the groups of similar rules that fit in ``spare`` more rows."""
    unfolded = set()
    for index, group in enumerate(table.groups):
        if group.examples and len(group.rules) <= spare:
            unfolded.add(index)
            spare -= len(group.rules)
    return unfolded
