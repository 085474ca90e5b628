"""How serious a finding is."""

from enum import StrEnum

from ko_tui.ovn.effects import Effect


class Severity(StrEnum):
    """How serious a finding is, from the most to the least."""

    CRITICAL = "critical"
    WARNING = "warning"
    UNKNOWN = "unknown"  # the check ran, but its facts could not be read
    INFO = "info"
    SKIPPED = "skipped"  # the check did not run; the evidence gives the reason
    OK = "ok"


RANK = {severity: rank for rank, severity in enumerate(Severity)}
NOTES = (Severity.INFO, Severity.SKIPPED)
PASSED = frozenset({Severity.OK, Severity.SKIPPED})
SEVERITY_OF = {
    None: Severity.WARNING,
    Effect.PASSES: Severity.OK,
    Effect.REWRITES: Severity.OK,
    Effect.COPIES: Severity.OK,
    Effect.LEAVES: Severity.INFO,
    Effect.NOT_READ: Severity.UNKNOWN,
    Effect.MAY_STOP: Severity.UNKNOWN,
    Effect.STOPS_SOME: Severity.WARNING,
    Effect.STOPS: Severity.CRITICAL,
    Effect.BLOCKS: Severity.CRITICAL,
}
