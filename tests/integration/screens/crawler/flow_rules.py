"""The rule for Flows: no word is cut, in any table of a switch, a router or a node, in words or in OVN's syntax."""

import re
from collections.abc import Iterator, Sequence
from contextlib import closing

from rich.cells import cell_len

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.render.lines import plain
from ko_tui.widgets.rule_lists import MAX_ROW_LINES, RuleList
from tests.integration.screens.crawler.program import Program, started
from tests.integration.screens.crawler.report import Report
from tests.integration.screens.crawler.view import Finding, View

SIZE = (80, 24)
_ELLIPSIS = re.compile(r"…|\w\.\.(?![\d\w])")
_WORD = re.compile(r"[^\s,]+")
_BARS = 2  # lines above the panels, and below them


def cut_words(view: View) -> Iterator[Finding]:
    """Yield the lines of the panels, with their borders, that have an ellipsis."""
    for line in view.text.splitlines()[_BARS:-_BARS]:
        if _ELLIPSIS.search(line):
            yield Finding("cut", "a word is cut in Flows", view.screen, line)


def broken_rules(rules: RuleList[object], screen: str) -> Iterator[Finding]:
    """Yield the rows, also those out of sight, that are too wide or lack a word. The longest may lead to their card."""
    for index in range(rules.line_count()):
        lines = [plain(line).rstrip() for line in rules.row_lines(index)]
        text = " ".join(lines)
        if _ELLIPSIS.search(text) or max(map(cell_len, lines)) > rules.scrollable_content_region.width:
            yield Finding("cut", "a word is cut in Flows", screen, text)
        position = rules.contents.position(index)
        if position and len(lines) < MAX_ROW_LINES:
            row = rules._row(position)
            if missing := set(_WORD.findall(f"{row.when} {row.action}")) - set(_WORD.findall(text)):
                yield Finding("cut", "a rule lacks a word", screen, f"{min(missing)} in {text}")


async def _findings(program: Program, every: int) -> list[Finding]:
    """Open each ``every``-th table of the screen, with all its rules."""
    browser = program.screen.browser
    findings = list(cut_words(await program.do("left")))
    await program.take("enter", "z", "left")
    tables = [index for index in range(browser.tables.line_count()) if browser.tables.selectable(index)]
    for index in tables[::every]:
        browser.tables.move_to(index)
        await program.settle()
        findings += cut_words(await program.do())
        for key in ("enter", "s"):
            findings += cut_words(await program.do(key))
            findings += broken_rules(browser.rules, program.view.screen)
        await program.take("s", "left")
    return findings


async def assert_no_cut_words(cluster: SessionOptions, lines: Sequence[str], *, every: int = 1) -> None:
    """Check the first list, and the tables that each of these command lines opens."""
    report = Report()
    with closing(open_session(cluster)) as session:
        async with started(session, SIZE) as program:
            report.add(cut_words(await program.do()), "80x24", ())
            for line in lines:
                await program.do(line)
                report.add(await _findings(program, every), "80x24", (line,))
    assert not report.defects, "\n".join(report.lines())
