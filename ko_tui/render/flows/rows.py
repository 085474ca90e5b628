"""The rows of a table of logical flows or OpenFlow flows."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.outcome import Outcome, is_rule_of_policy
from ko_tui.ovn.explain.labels import short_label
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.priorities import NORTHD_PRIORITY
from ko_tui.ovn.explain.rule_groups import RuleGroup
from ko_tui.ovn.explain.rules import blocks_by_policy
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Piece, Tone
from ko_tui.render.outcome import outcome_sign
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.render.highlight import Syntax

NEIGHBOURS = 3  # rows on each side with which a row is compared


class Condition(NamedTuple):
    """A part of a match in words. ``many`` words it for ``{count}`` values of ``field``."""

    text: str
    field: str = ""
    many: str = ""


_MORE = N_("and more")
_IPV6 = Condition("IPv6")


class FlowSource(NamedTuple):
    """A flow as OVN or Open vSwitch prints it, and the ``syntax`` of its match and of its actions."""

    match: str
    actions: str
    syntax: "tuple[Syntax, Syntax]"


class RuleRow(Struct, frozen=True):
    """When a rule applies, and what it does.

    ``general_action`` is the action without its port or address. ``owners`` are the rows or objects behind it.
    A ``warning`` takes their place if OVN did not create the flow. With a ``syntax``, the texts are those of
    a :class:`FlowSource`.
    """

    priority: int | None  # None below the row of its group
    conditions: Sequence[Condition]
    action: str
    general_action: str = ""
    tone: Tone = ""
    owners: Sequence[ObjectRef] = ()
    warning: str | None = None
    sign: Piece = (" ", "")
    group: int | None = None  # below whose row it is
    syntax: "tuple[Syntax, Syntax] | None" = None
    note: str = ""

    @property
    def when(self) -> str:
        return ", ".join(condition.text for condition in self.conditions)

    @property
    def owner(self) -> str:
        """The short names of its owners."""
        return self.warning or ", ".join(dict.fromkeys(short_label(row.owner or row) for row in self.owners))

    @property
    def text(self) -> str:
        """The text that a filter searches."""
        return " ".join((self.when, self.action, self.owner, *map(owner_label, self.owners)))


def as_source(row: RuleRow, source: FlowSource, rules: int = 1) -> RuleRow:
    """Return a row of so many ``rules`` with the text of its first flow in place of the words."""
    note = tr("and {count:,} similar", count=rules - 1) if rules > 1 else ""
    conditions = [Condition(source.match)]
    return replace(
        row, conditions=conditions, action=source.actions, syntax=source.syntax, owners=(), note=note
    )


def as_loss(row: RuleRow, stage: str, *, rejects: bool) -> RuleRow:
    """Return the row of a rule that drops or rejects, with the sign and the word that a trace has for it.

    It is meant to do that, so it does not have the colour of a fault.
    """
    is_blocked = (
        blocks_by_policy(stage)
        and (row.priority or 0) < NORTHD_PRIORITY
        and all(map(is_rule_of_policy, row.owners))
    )
    sign, _ = outcome_sign(Outcome.of(False, is_by_policy=is_blocked))
    key = "effect.general.denied" if is_blocked else "effect.drop"
    action = f"{sign} {text_for('effect.reject' if rejects else key)}"
    return replace(row, action=action, general_action=action, tone="drop")


class Position(NamedTuple):
    """A row: that of a group, or of the rule ``member`` below it."""

    group: int
    member: int | None = None


class TableRows[R]:
    """The rows of one table. A rule is described only when it is needed."""

    def __init__(self, groups: Sequence[RuleGroup[R]], describe: Callable[[R], RuleRow]) -> None:
        self.groups = groups
        self._describe = describe
        self._rows: dict[Position, RuleRow] = {}

    def row(self, position: Position) -> RuleRow:
        """Return a row with the conditions first that its neighbours lack. A member omits those of its group."""
        row = self._described(position)
        if position.member is None:
            indexes = range(len(self.groups))[
                max(0, position.group - NEIGHBOURS) : position.group + NEIGHBOURS + 1
            ]
            neighbours = (self._described(Position(index)) for index in indexes)
            return _distinct_first(row, [other for other in neighbours if other.priority == row.priority])
        shared = self._described(Position(position.group)).conditions
        own = [condition for condition in row.conditions if condition not in shared]
        return replace(
            row,
            priority=None,
            group=position.group,
            conditions=own or row.conditions,
            sign=(glyphs().tee, "dim"),
        )

    def rules(self, position: Position) -> Sequence[R]:
        """Return the rule of a row, or all rules of a group."""
        rules = self.groups[position.group].rules
        return rules if position.member is None else [rules[position.member]]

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
        conditions.append(Condition(tr(_MORE)))
    action = _shared(row.action for row in examples) or _shared(row.general_action for row in examples)
    owners = first.owners if _shared(row.owner for row in examples) else ()
    warning = next((row.warning for row in examples if row.warning), None)
    return replace(
        first, conditions=conditions, action=action or tr("different values"), owners=owners, warning=warning
    )


def _distinct_first(row: RuleRow, neighbours: Sequence[RuleRow]) -> RuleRow:
    counts = Counter(condition for other in neighbours for condition in other.conditions)
    kept = [condition for condition in row.conditions if condition != _IPV6 or "::" not in row.when]
    return replace(
        row, conditions=sorted(kept, key=lambda condition: (condition.text == tr(_MORE), counts[condition]))
    )


def _shared(texts: Iterable[str]) -> str:
    first, *others = set(texts)
    return "" if others else first
