"""The output of the command ``explain``."""

from collections.abc import Iterable

from ko_tui.backend.commands.explain.query import Explain
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.render.explain.terms import term_lines
from ko_tui.render.page import Block, Page
lazy from ko_tui.render.explain.inputs import input_blocks


def render_explain(result: ExplainResult, query: Explain, page: Page) -> Iterable[Block]:
    """Return the explanation of a term, or of an input."""
    if result.is_of_term:
        return term_lines(result, page.width)
    return input_blocks(result, query, page)
