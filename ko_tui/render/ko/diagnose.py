"""Render ``ko-tui diagnose``."""

from collections.abc import Sequence

from ko_tui.backend.model.finding import Finding, causes_first
from ko_tui.backend.model.severity import NOTES, Severity
from ko_tui.render.finding import not_checked_lines
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, cut, spaced, text_lines
from ko_tui.render.page import Page
from ko_tui.render.report import render_report, report_heading, report_lines
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.ko.diagnose.checks import SubnetSummary
lazy from ko_tui.backend.commands.ko.diagnose.query import Diagnose
lazy from ko_tui.backend.commands.report_result import ReportResult


def render_diagnosis(result: ReportResult, query: Diagnose, page: Page) -> list[Line]:
    """Render ``ko-tui diagnose``: the problems in full, a line for each kind of note, and one for what was skipped."""
    skipped = [check.title for check in result.checks if check.severity is Severity.SKIPPED]
    if query.all or len(skipped) == len(result.checks):
        return render_report(result, query, page)
    width = page.text_width
    in_full: list[Finding] = []
    notes: dict[str, list[Finding]] = {}
    for check in causes_first(result.checks, lambda check: (check.fault.category, check.object)):
        if check.severity not in (Severity.OK, *NOTES) or isinstance(check.fault, SubnetSummary):
            in_full.append(check)
        elif check.severity is Severity.INFO:
            notes.setdefault(check.title, []).append(check)
    hint: Line = [(f" {tr('Not all checks are listed (--all).')}", "dim")]
    rest = [*(_note_line(alike, width) for alike in notes.values()), *not_checked_lines(skipped, width), hint]
    verdict = text_lines(tr("No problems found"), tone="good") if result.ok else []
    return [*verdict, report_heading(result), *report_lines(in_full, width, show_passed=False), *spaced(rest)]


def _note_line(notes: Sequence[Finding], width: int) -> Line:
    """Return the title that notes share, and as much of their evidence as fits."""
    evidence = join("; ", dict.fromkeys(note.evidence for note in notes))
    text = one_line(join(": ", filter(None, (notes[0].title, evidence))))
    return [(cut(f" {glyphs().dot} {text}", width), "")]
