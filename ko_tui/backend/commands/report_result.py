"""The result of the queries that run a list of checks: ``diagnose``, ``env-check``, ``tuning`` and ``why``."""

from collections.abc import Sequence

from ko_tui.backend.commands.query import Result, all_ok
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.severity import Severity


class ReportResult(Result, frozen=True):
    """A finished :class:`Report`. ``checks`` are all of its checks, and ``findings`` those that did not pass."""

    title: str
    worst: Severity
    summary: str
    partial: Sequence[str]
    checks: Sequence[Finding]
    has_steps: bool = False  # the order of the checks matters
    source: str = ""  # the endpoint that it is about, if a trace can start there

    not_in_json = ("has_steps", "source")


_OK_OF = {Severity.CRITICAL: False, Severity.WARNING: False, Severity.UNKNOWN: None}


def findings_ok(findings: Sequence[Finding]) -> bool | None:
    """Return False if one is a fault, else None if something could not be read. A note does not count."""
    return all_ok(_OK_OF.get(finding.severity, True) for finding in findings)


def checks_ok(checks: Sequence[Finding]) -> bool | None:
    """Return :func:`findings_ok`, or None if no check ran."""
    return findings_ok(checks) if any(check.severity is not Severity.SKIPPED for check in checks) else None


def report_result(report: Report) -> ReportResult:
    checks = tuple(report.checks)
    facts = report.title, report.worst, report.summary, report.partial
    return ReportResult(*facts, checks, ok=checks_ok(checks), findings=report.findings)
