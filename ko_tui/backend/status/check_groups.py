"""Groups of checks that run at once."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.finding import Finding, OnFindings, unread
from ko_tui.backend.source import Cancel, NotInSnapshotError
from ko_tui.errors import KoError

CheckGroup = tuple[str, str, Callable[[], list[Finding]]]
"""A name, the node or "", and the function that makes the checks."""


def run_groups(
    groups: Sequence[CheckGroup], on_checks: OnFindings, not_saved: list[str], cancel: Cancel | None
) -> list[Finding]:
    """Return the checks in the order of their groups; ``on_checks`` gets each group's as soon as it has finished.

    An error becomes a check. The names of groups that a snapshot lacks are added to ``not_saved``.
    """
    checks: dict[CheckGroup, list[Finding]] = {}
    missing: set[str] = set()
    for group, answer in map_parallel(groups, lambda group: group[2](), cancel=cancel):
        name, node, _ = group
        if isinstance(answer, NotInSnapshotError):
            missing.add(name)
            continue
        if isinstance(answer, KoError):
            answer = [unread(name, answer.what, answer.next_step, about=node)]
        checks[group] = answer
        on_checks(list(answer))
    not_saved += dict.fromkeys(name for name, _, _ in groups if name in missing)
    return [check for group in groups for check in checks.get(group, ())]
