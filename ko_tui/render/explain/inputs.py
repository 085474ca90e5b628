"""The output of ``explain`` for a text, a file or an expression."""

from collections.abc import Iterator

from msgspec import UNSET

from ko_tui.backend.commands.explain.query import STDIN, Explain
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.render.explain.sections import section_lines, skipped_notes
from ko_tui.render.explain.state import archive_lines
from ko_tui.render.flows.logical import clause_lines
from ko_tui.render.page import Block, Note, Page
from ko_tui.render.trace.fork import comparison_lines
from ko_tui.texts.i18n import tr


def input_blocks(result: ExplainResult, query: Explain, page: Page) -> Iterator[Block]:
    """Yield the explanation, with notes about what could not be read."""
    if result.sentences is not UNSET:
        yield from clause_lines(result.sentences)
        if len(result.sentences) == 1 and not result.sentences[0].is_recognized:
            yield Note(tr("--check shows where the syntax is wrong."))
    elif result.logs is not UNSET:
        yield from archive_lines(result)
        yield from section_lines(result, page.width, everything=query.all)
    elif result.comparison is not UNSET:
        yield from comparison_lines(result.comparison, (query.file or STDIN, query.compare), page.width)
    else:
        yield from map(Note, skipped_notes(result))
        yield from section_lines(result, page.width, everything=query.all)
        if not result.sections and not any(finding.next_step for finding in result.findings):
            yield Note(
                tr(
                    "The input format was not recognized. ko-tui explain reads traces, flows and logs of Kube-OVN, "
                    "OVN and Open vSwitch, log folders, Kubernetes events and errors. "
                    "--match and --action take a single expression. "
                    "For other output, run ko-tui status or ko-tui why POD on the cluster."
                )
            )
