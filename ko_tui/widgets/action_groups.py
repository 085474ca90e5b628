"""The groups of a card's actions, and which actions a card starts with."""

from collections.abc import Iterable, Sequence

from ko_tui.widgets.menu import Action, ActionGroup
from ko_tui.widgets.shortcuts import Shortcut

FIRST_ACTIONS = 7
MIN_FIRST_ACTIONS = 4
_KEYS = {
    ActionGroup.CHECK: ("TRACE", "TRACE_TO", "WHY", "PROBE", "EDIT", "SWAP", "FORK"),
    ActionGroup.INSPECT: ("LOGICAL_FLOWS", "OPENFLOW", "LOGS", "OBJECT"),
    ActionGroup.VIEW: ("FILTER", "UNFOLD", "PROBLEMS", "PANE", "REFRESH", "SORT"),
}
_BY_SHORTCUT = {Shortcut[name]: group for group, names in _KEYS.items() for name in names}
_BY_COMMAND = dict.fromkeys(("app.copy", "app.save", "app.raw", "app.exact"), ActionGroup.EXPORT)


def split_actions(actions: Iterable[Action]) -> tuple[list[Action], list[Action]]:
    """Return the actions that a card starts with, and the others. Both lists are sorted into groups.

    A short card has them all. Any other starts with at most seven, and with rare ones only if it has few others.
    """
    ranked = sorted(_with_groups(actions), key=lambda action: action.is_rare)
    count = len(ranked)
    if count > FIRST_ACTIONS + 1:
        count = min(FIRST_ACTIONS, max(MIN_FIRST_ACTIONS, sum(not action.is_rare for action in ranked)))
    return _grouped(ranked[:count]), _grouped(ranked[count:], ActionGroup)


def _with_groups(actions: Iterable[Action]) -> Iterable[Action]:
    """Yield each action with its own group, else that of its command or key, else that of the action before it.

    One that only changes or exports the view is rare, unless it names its group.
    """
    group = ActionGroup.INSPECT
    for action in actions:
        by_key = _BY_SHORTCUT.get(action.shortcut) if action.shortcut else None
        group = action.group or _BY_COMMAND.get(action.command) or by_key or group
        is_general = action.group is None and group in (ActionGroup.VIEW, ActionGroup.EXPORT)
        yield action._replace(group=group, is_rare=action.is_rare or is_general)


def _grouped(actions: Sequence[Action], order: Iterable[ActionGroup] = ()) -> list[Action]:
    """Return the actions of each group together. Without an ``order``, groups have that of their first actions."""
    groups = [*order, *(action.group for action in actions)]
    return sorted(actions, key=lambda action: groups.index(action.group))
