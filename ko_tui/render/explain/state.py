"""Explained state listings and logs."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.i18n import tr
from ko_tui.ovn.explain.state.model import ExplainedState
from ko_tui.render.lines import Line, text_lines, warnings
from ko_tui.util.escaping import visible


def state_lines(state: ExplainedState) -> list[Line]:
    """Return the summary, the problems and the rows. The further lines of a problem or row are indented."""
    lines: list[Line] = [[(visible(state.summary), "strong")]]
    for problem in state.problems:
        first, *rest = problem.split("\n")
        lines += [*warnings([first], ""), *text_lines(*rest, indent="    ")]
    for row in state.rows:
        first, *rest = row.split("\n")
        lines += [*text_lines(first, indent="  "), *text_lines(*rest, indent="    ")]
    return lines


def archive_lines(logs: Sequence[tuple[str, ExplainedState]]) -> Iterator[Line]:
    """Yield the name and the problems of each log of an archive."""
    if not logs:
        yield from text_lines(tr("No log has a warning or an error."))
    for name, state in logs:
        yield [(f"=== {visible(name)}", "head")]
        yield from state_lines(state)
