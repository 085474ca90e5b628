"""Explained logs and events."""

from collections.abc import Iterator

from msgspec import UNSET

from ko_tui.backend.commands.explain.log_bundle import FirstFailure
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines, warnings
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible


def state_lines(state: ExplainedState) -> list[Line]:
    """Return the summary, the problems and the rows. The further lines of a problem or row are indented."""
    lines: list[Line] = [[(visible(state.summary), "strong")]]
    for problem in state.problems:
        first, *rest = problem.split("\n")
        if problem in state.critical:
            lines += text_lines(f"{glyphs().bad} {first}", tone="bad")
        else:
            lines += warnings([first], "")
        lines += text_lines(*rest, indent="    ")
    for row in state.rows:
        first, *rest = row.split("\n")
        lines += [*text_lines(first, indent="  "), *text_lines(*rest, indent="    ")]
    return lines


def archive_lines(result: ExplainResult) -> Iterator[Line]:
    """Yield the first failure of an archive, what could not be read, and the problems of each log."""
    logs = {} if result.logs is UNSET else result.logs
    for finding in result.findings:
        if isinstance(finding.fault, FirstFailure):
            yield [(visible(finding.title), "strong")]
            yield from text_lines(*filter(None, (finding.effect, finding.next_step)), indent="    ")
    if not result.ok:
        yield from text_lines(tr("No log lines found."))
    elif not logs:
        yield from text_lines(tr("No log has an unresolved warning or error."))
    notes = (note.title for note in result.findings if not isinstance(note.fault, FirstFailure))
    yield from text_lines(*notes, tone="warn")
    for name, state in logs.items():
        yield [(f"=== {visible(name)}", "head")]
        yield from state_lines(state)
