"""The rules of step mode: keys reach each stage of a trace, each has its explanation, and each name opens."""

from collections.abc import AsyncIterator
from contextlib import closing

from ko_tui.backend.access.session import open_session
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.render.trace.step_page import page_names
from tests.integration.screens.crawler.program import Program, started
from tests.integration.screens.crawler.screen_rules import check_view
from tests.integration.screens.crawler.starts import CLUSTERS
from tests.integration.screens.crawler.view import Finding


async def step_findings(line: str, size: tuple[int, int], names_from: int = 1) -> AsyncIterator[Finding]:
    """Step through a trace of the demo, and open the names of each stage from the number ``names_from`` on."""
    with closing(open_session(CLUSTERS["demo"])) as cluster:
        async with started(cluster, size) as program:
            for finding in check_view(await program.do(f":trace {line}")):
                yield finding
            stages = program.screen.stages.rail.listed_stages
            for number, stage in enumerate(stages, 1):
                view = await program.do(*(("d", "g") if number == 1 else ("down",)))
                where = f"{line}, stage {number}"
                why = " ".join(meaning_of("stages", stage.stage.name).why.split()[:6])
                for text in (f"Stage {number} of {len(stages)}", stage.stage.name, why, "Here", "Match"):
                    if text not in view.text:
                        yield Finding("steps", "a stage lacks its explanation", where, text)
                if number >= names_from:
                    async for finding in _name_findings(program, where):
                        yield finding
            for finding in check_view(await program.do("escape")):
                yield finding


async def _name_findings(program: Program, where: str) -> AsyncIterator[Finding]:
    screen = program.screen
    path = screen.stages
    for name in page_names(path.rail, path.current_number, screen.trace_view.flow_facts):
        [card] = (await program.do("tab", "enter")).panes
        if not (card.label.startswith(name.text[:40]) and screen.menus.view.facts):
            yield Finding("steps", "a name does not open", where, f"{name.text}: {card.label}")
        await program.take("escape")
