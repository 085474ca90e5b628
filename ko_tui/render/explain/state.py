"""Explained state listings and logs."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.render.lines import Line, text_lines, warnings
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.ovn.explain.state.model import (
        ExplainedState,
    )


def state_lines(state: ExplainedState) -> list[Line]:
    """One sentence for all of it, the problems, then the rows; further lines of each are set in."""
    lines: list[Line] = [[(visible(state.summary), "strong")]]
    for at, (first, *rest) in enumerate(tr(text).split("\n") for text in (*state.problems, *state.rows)):
        lines += warnings([first], "") if at < len(state.problems) else text_lines(first, indent="  ")
        lines += text_lines(*rest, indent="    ")
    return lines


def archive_lines(found: Sequence[tuple[str, ExplainedState]]) -> Iterator[Line]:
    """Return what the messages of each log mean, those without a problem left out."""
    for name, state in found:
        yield [(f"=== {visible(name)}", "head")]
        yield from state_lines(state)
    yield from () if found else text_lines(text_for("logs.calm"))
