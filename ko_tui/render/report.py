"""Render the checks of ``diagnose``, ``env-check``, ``tuning check`` and ``why``."""

from collections.abc import Iterable, Sequence
from typing import Protocol

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.commands.status.connections import STEP_NAMES
from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.finding import Finding, causes_first, is_consequence
from ko_tui.backend.model.outcome import Outcome, WithOutcome
from ko_tui.backend.model.severity import NOTES, PASSED, Severity
from ko_tui.render.finding import finding_lines
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, padded, table_lines
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.page import Page
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.commands.ko.diagnose.checks import SubnetSummary
lazy from ko_tui.backend.commands.report_result import ReportResult
lazy from ko_tui.backend.commands.why.connection_faults import PathNotChecked
lazy from ko_tui.backend.commands.why.open_steps import OpenStep
lazy from ko_tui.backend.network.ports.records import RecordsDiffer

MAX_LISTED = 5  # if more objects have the same result, it is shown only once


class ReportOptions(Protocol):
    """A query whose result is a list of checks."""

    @property
    def all(self) -> bool:
        """Whether passed checks are listed too."""


def render_report(result: ReportResult, query: ReportOptions, page: Page) -> list[Line]:
    """Render ``ko-tui env-check``: the number of checks by severity, then the checks."""
    return [report_heading(result), *report_lines(result.checks, page.text_width, show_passed=query.all)]


def report_heading(result: ReportResult) -> Line:
    """Return the title of a report with the number of its checks by severity."""
    return [(tr("{name}: {text}", name=result.title, text=result.summary or tr("no checks ran")), "strong")]


def report_lines(checks: Sequence[Finding], width: int, *, show_passed: bool) -> list[Line]:
    """Return the checks, the most serious first.

    Without ``show_passed``, the last line counts the checks that are OK and names the option that lists them.
    """
    shown = [
        check
        for check in checks
        if show_passed or check.severity is not Severity.OK or isinstance(check.fault, SubnetSummary)
    ]
    shown = causes_first(shown, lambda check: (check.fault.category, check.object))
    lines: list[Line] = []
    follows_block = False
    for check, objects in _objects_by_result(shown).items():
        if follows_block and check.severity is Severity.SKIPPED:
            lines.append(BLANK)
        follows_block = check.severity not in PASSED
        for location in _locations(check, objects, summarize=not show_passed):
            lines += _check_lines(check, width, location)
    if hidden := len(checks) - len(shown):
        text = tr("{hidden} more passed (--all)", hidden=hidden)
        lines.append([(f" {glyphs().ok} {text}", "good")])
    return lines


def _objects_by_result(checks: Iterable[Finding]) -> dict[Finding, list[str]]:
    """Return each distinct result with the objects that have it."""
    objects: dict[Finding, list[str]] = {}
    faults: dict[Category, Fault] = {}
    for check in checks:
        result = replace(check, object="")
        if not (is_consequence(check) or isinstance(check.fault, WithOutcome)):
            # Its fault names the object too.
            result = replace(result, fault=faults.setdefault(check.fault.category, check.fault), details=())
        objects.setdefault(result, []).append(check.object)
    return objects


def _locations(check: Finding, objects: Sequence[str], *, summarize: bool) -> list[str]:
    """Return what to append to the title, once for each time that the result is shown."""
    if summarize and len(objects) > MAX_LISTED:
        examples = ", ".join(objects[:3])
        return [" " + tr("{count:,} places ({alike} and others)", count=len(objects), alike=examples)]
    if _names_object(check, objects[0]):
        return [""]
    if check.severity in NOTES:
        objects = [", ".join(filter(None, objects))]
    return [tr(" on {place}", place=name) if name else "" for name in objects]


def _names_object(check: Finding, name: str) -> bool:
    """Return whether appending an object's name would only repeat it. Names are the same in every language."""
    return bool(name) and name in f"{check.title} {check.evidence}"


def step_lines(steps: Sequence[Finding], width: int) -> list[Line]:
    """Return a row for each step of a pod that is done or was not checked, and then its problems."""
    rows = [_as_row(step) for step in steps]
    passed = [row for row in rows if row.severity in PASSED]
    title_width = max((cell_len(row.title) for row in passed), default=0)
    others = dict.fromkeys(row for row in rows if row.severity not in PASSED)
    return [
        *(line for row in passed for line in _passed_lines(row, padded(row.title, title_width))),
        *(line for row in others for line in (*finding_lines(row, width), *_record_lines(row))),
    ]


def _record_lines(step: Finding) -> list[Line]:
    """Return the records of a NIC side by side."""
    if not isinstance(step.fault, RecordsDiffer):
        return []
    rows = [
        [tr(source), *(visible(value) or "-" for value in values)] for source, *values in step.fault.records
    ]
    return [[(" " * 10, ""), *line] for line in table_lines(["", *map(tr, step.fault.columns)], rows)]


def _as_row(step: Finding) -> Finding:
    if not isinstance(step.fault, PathNotChecked):
        return step
    return replace(step, severity=Severity.SKIPPED, title=tr(STEP_NAMES[step.fault.target]), next_step="")


def _check_lines(check: Finding, width: int, location: str) -> list[Line]:
    if check.severity not in PASSED:
        return finding_lines(check, width, location)
    return _passed_lines(check, check.title + location)


def _passed_lines(check: Finding, title: str) -> list[Line]:
    outcome = check.fault.outcome if isinstance(check.fault, WithOutcome) else Outcome.DELIVERED
    evidence = check.evidence
    if check.severity is Severity.SKIPPED and not isinstance(check.fault, OpenStep):
        outcome = Outcome.NOT_CHECKED
        evidence = outcome.headline(evidence) if evidence else outcome.label
    sign, tone = outcome_sign(outcome) if outcome else (glyphs().dot, "dim")
    lines: list[Line] = [[(f" {sign} ", tone), (visible(f"{title}  "), ""), (visible(evidence), "dim")]]
    if check.next_step and check.severity is Severity.SKIPPED:
        lines.append([(f"   {tr('next')}  ", "head"), (visible(check.next_step), "")])
    return lines
