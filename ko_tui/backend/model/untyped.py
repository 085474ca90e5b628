"""To be deleted: findings that have no class yet."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef


class Untyped(Fault, frozen=True):
    key: str
    values: Mapping[str, Any]

    def facts(self) -> dict[str, object]:
        return dict(self.values)


class UntypedFacts(Detail, frozen=True):
    values: Mapping[str, Any]

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return dict(self.values)


def untyped_finding(
    severity: Severity,
    key: str,
    title: str,
    evidence: str = "",
    effect: str = "",
    next_step: str = "",
    object: str = "",
    facts: Mapping[str, Any] | None = None,
    cause: ObjectRef | None = None,
    verdict: Effect | None = None,
) -> Finding:
    return Finding(
        Untyped(key, facts or {}), severity, title, evidence, effect, next_step, object, cause, verdict
    )


def untyped_replace(finding: Finding, **changes: Any) -> Finding:
    if "key" in changes:
        finding = replace(finding, fault=Untyped(changes.pop("key"), finding.facts))
    if "facts" in changes:
        finding = finding.having(UntypedFacts(changes.pop("facts")))
    return replace(finding, **changes)
