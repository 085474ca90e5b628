"""The result of the queries that run a list of checks: ``diagnose``, ``env-check``, ``tuning`` and ``why``."""

from collections.abc import Sequence

from ko_tui.backend.commands.query import Result
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.severity import PASSED, Severity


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


def report_result(report: Report) -> ReportResult:
    """Return the result of a report. It is unknown if something could not be read, or if no check ran."""
    ok: bool | None = True
    if report.worst in (Severity.CRITICAL, Severity.WARNING):
        ok = False
    elif report.worst is Severity.UNKNOWN or all(
        check.severity is Severity.SKIPPED for check in report.checks
    ):
        ok = None
    return ReportResult(
        report.title,
        report.worst,
        report.summary,
        report.partial,
        tuple(report.checks),
        ok=ok,
        findings=[check for check in report.checks if check.severity not in PASSED],
    )
