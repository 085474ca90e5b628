"""Turn differences into findings: one for all that have the same key and case."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import cache

from msgspec.structs import replace

from ko_tui.backend.drift.difference import Difference
from ko_tui.backend.finding import Finding, Severity, definition_of, make_finding
from ko_tui.i18n import join, tr

MAX_EVIDENCE = 3  # differences that a finding shows


def difference_findings(differences: Iterable[Difference], namespace: str) -> list[Finding]:
    """Return the findings, in the order of the differences. ``namespace`` is that of Kube-OVN.

    The texts can use {kind} and {name} of the first owner, {count} of the owners, {pods} ("3 pods"), {seen}, {row},
    {expected}, {actual}, {namespace}, and the facts of the first difference. The case ``many`` applies to several
    owners. ``cause`` is the first owner; the fact ``objects`` names all, and ``affected`` their pods and ports.
    """
    return [_finding(group, namespace) for group in group_differences(differences)]


def group_differences(differences: Iterable[Difference]) -> list[list[Difference]]:
    """Return the differences of each finding."""
    groups: dict[tuple[str, str], list[Difference]] = {}
    for difference in differences:
        groups.setdefault((difference.key, difference.case), []).append(difference)
    return list(groups.values())


def _finding(differences: Sequence[Difference], namespace: str) -> Finding:
    first = differences[0]
    owners = list(dict.fromkeys(difference.owner.path for difference in differences))
    affected = sorted({key for difference in differences for key in difference.affected})
    facts = {
        "kind": first.owner.kind,
        "name": first.owner.path,
        "count": len(owners),
        "objects": owners,
        "affected": affected,
        "pods": tr("1 pod") if len(affected) == 1 else tr("{count:,} pods", count=len(affected)),
        "rows": list(dict.fromkeys(difference.uuid for difference in differences if difference.uuid)),
        "difference": first.type,
        "table": first.table,
        "row": first.row,
        "expected": first.expected,
        "actual": first.actual,
        "seen": _evidence(differences, with_owners=len(owners) > 1),
        "namespace": namespace,
        **first.facts,
    }
    return replace(make_finding(first.key, first.case, about=owners[0], **facts), cause=first.owner)


def _evidence(differences: Sequence[Difference], *, with_owners: bool) -> str:
    texts = dict.fromkeys(_with_owner(item) if with_owners else describe(item) for item in differences)
    shown = join("; ", list(texts)[:MAX_EVIDENCE])
    more = len(texts) - MAX_EVIDENCE
    return tr("{shown}; and {more:,} more", shown=shown, more=more) if more > 0 else shown


def _with_owner(difference: Difference) -> str:
    return join(": ", (difference.owner.path, describe(difference)))


def describe(difference: Difference) -> str:
    """Return what differs, as a phrase."""
    if difference.seen:
        return difference.seen
    row = f"{difference.table} {difference.row}".strip()
    column = difference.column
    expected = difference.expected
    actual = difference.actual
    if difference.type == "different":
        return tr(
            "{row} has {column}={actual}, expected {expected}",
            row=row,
            column=column,
            actual=actual or "[]",
            expected=expected or "[]",
        )
    if difference.type == "missing":
        return (
            tr("{row} lacks {value}", row=row, value=expected)
            if expected
            else tr("{row} does not exist", row=row)
        )
    return (
        tr("{row} still has {value}", row=row, value=actual) if actual else tr("{row} still exists", row=row)
    )


def is_fault(difference: Difference) -> bool:
    """Return whether a difference is more than a note."""
    return _severity(difference.key, difference.case) != Severity.INFO


@cache
def _severity(key: str, case: str) -> str:
    return definition_of(key, [case])["severity"]
