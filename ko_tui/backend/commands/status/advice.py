"""The advice of a status."""

from collections.abc import Iterable

from ko_tui.backend.model.advice import not_advising
from ko_tui.backend.model.finding import Finding


def with_own_advice(findings: Iterable[Finding]) -> list[Finding]:
    """Return findings whose advice does not lead back to the status."""
    return [not_advising(each, ["status"]) for each in findings]
