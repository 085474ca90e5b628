"""OVN's action language: text to a tree of actions and back. Source: ovn-sb(5).

``parse(text)`` gives a list of actions or raises ``ActionError``; ``parse(text, strict=False)`` never raises and
keeps what it cannot parse as ``UnknownAction``. ``to_text`` writes OVN's own spelling.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.language import match
from ko_tui.ovn.language.action_forms import ALL_FORMS

Pipeline = Literal["ingress", "egress"]


class ActionCall(Struct, frozen=True):
    """``name[(arguments)];`` or ``name { actions };``.

    ``arguments`` have the names of ``actions.toml``; those that were left out are missing.
    """

    name: str
    arguments: Mapping[str, Any] = {}
    actions: tuple[Action, ...] = ()

    def __str__(self) -> str:
        if self.actions:
            return f"{self.name} {{ {to_text(self.actions)} }};"
        return f"{self.name}{ALL_FORMS[self.name].write(self.arguments)};"


class ResultCall(ActionCall, frozen=True, kw_only=True):
    """``field = name(arguments);``: a look-up whose answer goes to the field."""

    field: match.FieldRef

    def __str__(self) -> str:
        return f"{self.field} = {super().__str__()}"


class Next(Struct, frozen=True):
    """``next``: on to another logical table. None: this pipeline, and the table after this one."""

    pipeline: Pipeline | None = None
    table: int | None = None

    def __str__(self) -> str:
        if self.pipeline is None:
            return "next;" if self.table is None else f"next({self.table});"
        table = "" if self.table is None else f", table={self.table}"
        return f"next(pipeline={self.pipeline}{table});"

    def target(self, pipeline: Pipeline, table: int) -> tuple[Pipeline, int]:
        """Return pipeline and table number it leads to from ``table`` of ``pipeline``."""
        return self.pipeline or pipeline, table + 1 if self.table is None else self.table


class Assign(Struct, frozen=True):
    """``field = value;``: the value is a constant or another field."""

    field: match.FieldRef
    value: match.Value | match.FieldRef

    def __str__(self) -> str:
        return f"{self.field} = {self.value};"


class Exchange(Struct, frozen=True):
    """``left <-> right;``: each field gets the other's value."""

    left: match.FieldRef
    right: match.FieldRef

    def __str__(self) -> str:
        return f"{self.left} <-> {self.right};"


class UnknownAction(Struct, frozen=True):
    """What could not be parsed, as it was written; ``message`` says why, ``offset`` where."""

    text: str
    message: str = ""
    offset: int = 0

    def __str__(self) -> str:
        return self.text


Action = ActionCall | Next | Assign | Exchange | UnknownAction
DROP = ActionCall("drop")


def to_text(actions: Iterable[Action]) -> str:
    """Return the actions as one text; ``drop;`` when there are none."""
    return " ".join(map(str, actions)) or "drop;"


def walk(actions: Iterable[Action]) -> Iterator[Action]:
    """Yield every action, nested ones after the one that holds them."""
    for action in actions:
        yield action
        if isinstance(action, ActionCall):
            yield from walk(action.actions)


def actions_with_zone(before: Callable[[str], bool]) -> tuple[str, ...]:
    """Return the actions that a release prints with their conntrack zone, also when that is the default one.

    ``before`` tells whether the release is older than another (lib/actions.c).
    """
    if before("24.03"):
        return ()
    if not before("24.09.1") or (not before("24.03.4") and before("24.09")):
        return "ct_commit_nat", "ct_next"
    return ("ct_commit_nat",)


def to_trace_text(
    actions: Iterable[Action], pipeline: Pipeline, table: int, written: tuple[str, ...] = ()
) -> str:
    """Return ``actions`` of a flow in ``table`` of ``pipeline`` as OVN prints them; ``written`` is of :func:`zoned`."""
    return to_text(_printed(action, pipeline, table, written) for action in actions)


def _printed(action: Action, pipeline: Pipeline, table: int, written: tuple[str, ...]) -> Action:
    if isinstance(action, Next):
        to_pipeline, to_table = action.target(pipeline, table)
        if to_pipeline != pipeline:
            return Next(to_pipeline, to_table)
        return Next() if to_table == table + 1 else Next(None, to_table)
    if not isinstance(action, ActionCall):
        return action
    if action.name in written and not action.arguments:
        return ActionCall(action.name, {"zone": "dnat"})
    if action.actions:
        return replace(
            action, actions=tuple(_printed(each, pipeline, table, written) for each in action.actions)
        )
    return action
