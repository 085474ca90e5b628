"""Render the results of connectivity tests."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.paths.reach.failures import describe_failures
from ko_tui.i18n import join, plural, tr
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, Tone, text_lines, with_unknown
from ko_tui.render.page import Block, Note, Page
from ko_tui.render.port_ranges import ALL_PORTS_SCOPE
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.commands.reach.check_query import Check, CheckResult
    from ko_tui.backend.model.finding import Finding
    from ko_tui.backend.paths.reach.connectivity import ConnectivityResult

_WORST_FIRST = (False, None, True)


def render_check(result: CheckResult, query: Check, page: Page) -> Iterator[Block]:
    """Render the result of ``check``. With ``--write``, render only what could not be read."""
    if query.write:
        yield from (Note(unreadable_text(finding)) for finding in result.findings)
    else:
        yield from connectivity_lines(
            result.tests, show_passed=query.all, add_flags=page.options.add_cluster_flags
        )


def unreadable_text(finding: Finding) -> str:
    """Return a sentence for a kind of object that could not be listed, or for another limit of a result."""
    return join(" ", filter(None, (finding.title, finding.next_step)))


def connectivity_lines(
    results: Sequence[ConnectivityResult], *, show_passed: bool = False, add_flags: Callable[[str], str] = str
) -> list[Line]:
    """Return the summary, then each test that is broken or unknown."""
    lines: list[Line] = [[(tr("{text}.", text=paths_summary(results)), _overall_tone(results))]]
    if any(result.has_all_ports for result in results):
        lines += text_lines(tr(ALL_PORTS_SCOPE), tone="dim")
    if left := sum(result.left for result in results):
        lines += text_lines(tr("Paths that leave OVN, and are not tested beyond it: {count:,}.", count=left))
    for result in sorted(results, key=lambda result: _WORST_FIRST.index(result.passed)):
        heading: Line = [passed_state(result.passed), (f"  {visible(result.name)}", "strong")]
        if not result.passed:
            lines += [BLANK, heading, *text_lines(*failure_sentences(result, add_flags), indent="  ")]
        elif show_passed:
            lines.append(heading)
    return lines


def paths_summary(results: Sequence[ConnectivityResult]) -> str:
    """Return ``12 of 12 paths as expected in OVN``, and how many tests and nodes were not checked."""
    count = sum(result.paths for result in results)
    passed = count - sum(result.failed for result in results)
    text = tr("{passed:,} of {count:,} paths as expected in OVN", passed=passed, count=count)
    text = with_unknown(text, sum(len(result.unknown) for result in results), count)
    if unchecked := sum(result.error is not None for result in results):
        text = join(", ", (text, plural(unchecked, "{count} test not checked", "{count} tests not checked")))
    if unqueried := max((result.unqueried_nodes for result in results), default=0):
        return tr("{text}; {count:,} nodes not queried", text=text, count=unqueried)
    return text


def passed_state(passed: bool | None) -> Piece:
    """Return a sign and a word for whether a test passed. None means unknown."""
    if passed is None:
        return f"{glyphs().unknown} {tr('unknown')}", "warn"
    if passed:
        return f"{glyphs().ok} {tr('ok')}", "good"
    return f"{glyphs().bad} {tr('broken')}", "bad"


def failure_sentences(result: ConnectivityResult, add_flags: Callable[[str], str] = str) -> list[str]:
    """Return a sentence for each way in which a test failed. ``add_flags`` completes a suggested command."""
    return describe_failures(result, glyphs().arrow, add_flags)


def _overall_tone(results: Sequence[ConnectivityResult]) -> Tone:
    worst = min((result.passed for result in results), key=_WORST_FIRST.index, default=True)
    return passed_state(worst)[1]
