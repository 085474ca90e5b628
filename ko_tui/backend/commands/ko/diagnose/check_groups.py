"""Run groups of checks in parallel."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.source import Cancel, NotInSnapshotError
from ko_tui.backend.model.crashes import (
    findings_of,
)
from ko_tui.backend.model.finding import Finding, OnFindings, unread
from ko_tui.errors import KoError


class CheckGroup(NamedTuple):
    """Checks that are read together. ``node`` is "" if they are about the whole cluster."""

    name: str
    run: Callable[[], list[Finding]]
    node: str = ""


def run_groups(
    groups: Sequence[CheckGroup], on_checks: OnFindings, cancel: Cancel | None
) -> tuple[list[Finding], list[str]]:
    """Return the checks in the order of their groups, and the names of the groups that a snapshot has no data for.

    ``on_checks`` gets the checks of each group as soon as it has finished. Any other error becomes a check.
    """
    checks: dict[CheckGroup, list[Finding]] = {}
    not_saved: set[str] = set()
    for group, outcome in map_parallel(groups, lambda group: findings_of(group.run), cancel=cancel):
        if isinstance(outcome, NotInSnapshotError):
            not_saved.add(group.name)
            continue
        if isinstance(outcome, KoError):
            outcome = [unread(group.name, outcome.what, outcome.next_step, about=group.node)]
        checks[group] = outcome
        on_checks(list(outcome))
    names = dict.fromkeys(group.name for group in groups if group.name in not_saved)
    return [check for group in groups for check in checks.get(group, ())], list(names)
