"""The rows of a problem on the Status screen: its title, and one line of cause."""

from rich.cells import cell_len

from ko_tui.backend.model.finding import New, is_consequence
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, plain, text_lines
from ko_tui.render.status.problems import ListedProblem
from ko_tui.render.status.signs import is_problem, sign
from ko_tui.render.status.times import clock_time
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex

_CAUSE_INDENT = 4
_COLON = regex(": |：")
_SENTENCE_END = regex(r"(?<=\.) (?=[A-Z])|(?<=。)")


def problem_rows(entry: ListedProblem, width: int, *, wraps_cause: bool) -> list[Line]:
    """Return the title of a problem, and below it the first sentence of its evidence.

    A title that is too long for its row gives its end after a colon as the cause. Notes and consequences have none.
    """
    finding = entry.check
    prefix = _prefix(entry)
    indent = " " * cell_len(plain(prefix))
    room = max(10, width - len(indent))
    title = one_line(finding.title)
    cause = ""
    if is_problem(finding.severity) and not is_consequence(finding):
        cause = _SENTENCE_END.split(one_line(finding.evidence), 1)[0]
        if cell_len(title) > room and len(parts := _COLON.split(title, 1)) > 1:
            title, cause = parts
    tone: Tone = "strong" if is_problem(finding.severity) else "dim"
    rows = [
        [*([(indent, tone)] if index else prefix), (row, tone)]
        for index, row in enumerate(wrapped(title, room))
    ]
    room = max(10, width - _CAUSE_INDENT)
    causes = wrapped(cause, room) if wraps_cause else [cut(cause, room)]
    return [*rows, *text_lines(*causes, indent=" " * _CAUSE_INDENT)]


def _prefix(entry: ListedProblem) -> Line:
    branch: Piece = (f"  {glyphs().corner} " if is_consequence(entry.check) else "", "dim")
    onset: Piece = (f" {clock_time(entry.since)}  " if entry.since else " ", "dim")
    is_new = entry.check.detail(New) is not None and not is_consequence(entry.check)
    return [branch, sign(entry.check.severity), (f" {tr('new')}" if is_new else "", "warn"), onset]
