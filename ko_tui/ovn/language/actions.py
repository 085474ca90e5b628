"""The syntax tree of OVN's action language. Source: ovn-sb(5).

``action_parser.parse`` builds the tree, and ``to_text`` prints it as OVN does. Nodes are immutable and comparable.
"""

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
        return f"{self.name}{ALL_FORMS[self.name].format_arguments(self.arguments)};"


class ResultCall(ActionCall, frozen=True, kw_only=True):
    """``field = name(arguments);``: a call that stores its result in a field."""

    field: match.FieldRef

    def __str__(self) -> str:
        return f"{self.field} = {super().__str__()}"


class Next(Struct, frozen=True):
    """``next``: continue in another logical table. The defaults are the same pipeline and the following table."""

    pipeline: Pipeline | None = None
    table: int | None = None

    def __str__(self) -> str:
        if self.pipeline is None:
            return "next;" if self.table is None else f"next({self.table});"
        table = "" if self.table is None else f", table={self.table}"
        return f"next(pipeline={self.pipeline}{table});"

    def target(self, pipeline: Pipeline, table: int) -> tuple[Pipeline, int]:
        """Return the pipeline and table that the action jumps to from ``table`` of ``pipeline``."""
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
    """Text that could not be parsed, with the ``message`` and ``offset`` of the error."""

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
    """Yield every action, each followed by the actions nested in it."""
    for action in actions:
        yield action
        if isinstance(action, ActionCall):
            yield from walk(action.actions)


def actions_with_zone(is_before: Callable[[str], bool]) -> tuple[str, ...]:
    """Return the actions that a release prints with their conntrack zone, even if it is the default.

    ``is_before`` returns whether the release is older than a given one. Source: lib/actions.c.
    """
    if is_before("24.03"):
        return ()
    if not is_before("24.09.1") or (not is_before("24.03.4") and is_before("24.09")):
        return "ct_commit_nat", "ct_next"
    return ("ct_commit_nat",)


def to_trace_text(
    actions: Iterable[Action], pipeline: Pipeline, table: int, with_zone: tuple[str, ...] = ()
) -> str:
    """Return the actions of a flow in ``table`` of ``pipeline`` as ovn-trace prints them.

    ``with_zone`` is the result of :func:`actions_with_zone`.
    """
    return to_text(_as_traced(action, pipeline, table, with_zone) for action in actions)


def _as_traced(action: Action, pipeline: Pipeline, table: int, with_zone: tuple[str, ...]) -> Action:
    """Return the equivalent action that ovn-trace prints: the shortest ``next``, and explicit default zones."""
    if isinstance(action, Next):
        to_pipeline, to_table = action.target(pipeline, table)
        if to_pipeline != pipeline:
            return Next(to_pipeline, to_table)
        return Next() if to_table == table + 1 else Next(None, to_table)
    if not isinstance(action, ActionCall):
        return action
    if action.name in with_zone and not action.arguments:
        return ActionCall(action.name, {"zone": "dnat"})
    if action.actions:
        nested = tuple(_as_traced(inner, pipeline, table, with_zone) for inner in action.actions)
        return replace(action, actions=nested)
    return action
