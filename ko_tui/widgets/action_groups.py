"""The groups of a card's actions, and which actions a card starts with."""

from collections.abc import Iterable, Sequence

from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Action, ActionGroup, Menu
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


def with_row_commands(menu: Menu, commands: Iterable[Command]) -> Menu:
    """Return the menu of a row with the row commands that it does not name.

    Checks come first. The others follow the row's own actions, and precede the general commands at the end.
    """
    of_row = {command.id: command for command in commands if command.of_row}
    named = {action.command for action in menu.actions}
    checks: list[Action] = []
    others: list[Action] = []
    for command in of_row.values():
        if command.of_row != "placed" and command.id not in named:
            is_check = command.shortcut and _BY_SHORTCUT.get(command.shortcut) is ActionGroup.CHECK
            (checks if is_check else others).append(Action(command=command.id, is_rare=command.is_rare))
    own = (index for index, each in enumerate(menu.actions, 1) if not each.command or each.command in of_row)
    end = max(own, default=0)
    return menu._replace(actions=[*checks, *menu.actions[:end], *others, *menu.actions[end:]])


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
