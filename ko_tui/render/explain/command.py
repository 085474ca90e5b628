"""The output of the command ``explain``."""

from __future__ import annotations

from collections.abc import Iterable

from ko_tui.backend.commands.explain.query import Explain
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.render.explain.terms import term_lines
from ko_tui.render.page import Block, Page


def render_explain(result: ExplainResult, query: Explain, page: Page) -> Iterable[Block]:
    """Return the explanation of a term, or of an input."""
    if result.is_of_term:
        return term_lines(result, page.width)
    from ko_tui.render.explain.inputs import input_blocks  # loads the code for traces and logs

    return input_blocks(result, query, page)
