"""Walk through the states that keys lead to, and apply the rules."""

import gc
import re
from collections.abc import Iterable, Sequence
from contextlib import AsyncExitStack, closing
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.session import open_session
from tests.integration.screens.crawler import key_rules
from tests.integration.screens.crawler.program import Program, started
from tests.integration.screens.crawler.report import Report
from tests.integration.screens.crawler.screen_rules import Vocabulary, check_view
from tests.integration.screens.crawler.starts import CLUSTERS, STARTS, Start
from tests.integration.screens.crawler.view import Finding, View

Route = tuple[str, ...]


class Limits(NamedTuple):
    """From each start: routes of ``depth`` keys, ``budget`` keys in all, and ``rows`` lines down each new list."""

    depth: int = 3
    budget: int = 40
    rows: int = 8


class State(NamedTuple):
    """A state to explore. One of each ``kind`` is enough. A variant has the layout of the state before it."""

    route: Route
    kind: tuple[str, ...]
    is_variant: bool


async def crawl(
    report: Report, cluster_name: str, size: tuple[int, int], limits: Limits, names: Sequence[str] = ()
) -> None:
    """Crawl from the starts with these ``names``, by default from all."""
    with closing(open_session(CLUSTERS[cluster_name])) as cluster:
        crawler = Crawler(report, cluster_name, cluster, size, limits)
        thresholds = gc.get_threshold()
        gc.set_threshold(50_000)  # collections would take a quarter of the time
        try:
            await crawler.explore(
                [start for start in STARTS[cluster_name] if not names or start.name in names]
            )
        finally:
            gc.set_threshold(*thresholds)
            await crawler.stop()


async def assert_no_defects(cluster: str, size: tuple[int, int], limits: Limits, *starts: str) -> None:
    """Crawl from these starts, by default from all, and fail with the defects."""
    report = Report()
    await crawl(report, cluster, size, limits, starts)
    assert report.states.total() > len(starts), "no key had an effect"
    assert not report.defects, "\n".join([report.summary(), *report.lines()])


class Crawler:
    """Explores one cluster at one size. New layouts come before variants, and long routes before short ones."""

    def __init__(
        self, report: Report, name: str, cluster: Cluster, size: tuple[int, int], limits: Limits
    ) -> None:
        self._report = report
        self._terminal = f"{name} {size[0]}x{size[1]}"
        self._cluster = cluster
        self._size = size
        self._limits = limits
        self._vocabulary = Vocabulary()
        self._checked: set[str] = set()
        self._explored: set[tuple[str, ...]] = set()
        self._running = AsyncExitStack()
        self._program: Program
        self._start: Start
        self._budget = 0
        self._passed: set[tuple[str, ...]] = set()  # on the route: a key that returns there opens no level

    async def stop(self) -> None:
        """End the program."""
        await self._running.aclose()

    async def explore(self, starts: Sequence[Start]) -> None:
        """Take the steps of every start, then those of the states behind each, while its budget lasts."""
        found = [(start, await self._open(start), self._budget) for start in starts]
        for start, states, budget in found:
            self._start = start
            self._budget = budget
            while states and self._budget > 0:
                state = min(states, key=lambda state: (state.is_variant, -len(state.route)))
                states.remove(state)
                if state.kind not in self._explored and len(state.route) < self._limits.depth:
                    self._explored.add(state.kind)
                    states += await self._expand(state.route, await self._replay(state.route))

    async def _open(self, start: Start) -> list[State]:
        self._start = start
        self._budget = self._limits.budget
        view = await self._replay(())
        self._explored.add(_kind(view))
        await self._leave_namespace(view)
        return await self._expand((), view)

    async def _replay(self, route: Route) -> View:
        """Start the program again, and follow a route."""
        await self.stop()
        self._program = await self._running.enter_async_context(started(self._cluster, self._size))
        view = await self._program.do(*self._start.steps)
        self._passed = set()
        for step in route:
            self._passed.add(_position(view))
            view = await self._program.do(step)
        self._check(route, view)
        return view

    async def _return_to(self, route: Route, view: View) -> None:
        if _state(self._program.view) != _state(view):
            await self._replay(route)

    async def _expand(self, route: Route, view: View) -> list[State]:
        """Take each step of a state. Return the states that they lead to."""
        await self._return_to(route, view)
        commands = self._program.commands()
        for command in commands:
            self._note(route, key_rules.one_meaning(command))
        results = []
        for step in self._program.steps():
            if self._budget <= 0:
                break
            self._budget -= 1
            await self._return_to(route, view)
            if step != "slash":
                after = await self._take(route, view, step)
                results += [_next_state((*route, step), view, after)] if _state(after) != _state(view) else []
            elif not any("find" in command.label for command in commands):  # a search hides no rows
                await self._filter(route, view)
        if self._limits.rows:
            await self._return_to(route, view)
            await self._go_down(route)
        return results

    async def _take(self, route: Route, before: View, step: str) -> View:
        """Take a step and check it, then try to undo it. Return the view after the step."""
        after = await self._program.do(step)
        route = (*route, step)
        self._check(route, after)
        self._note(route, key_rules.keeps_filter(before, step, after))
        if self._start.namespace:
            self._note(route, key_rules.keeps_namespace(self._start.namespace, before, step, after))
        self._note(route, key_rules.keeps_fields(before, step.partition("=")[0], after))
        if before.fields and not after.fields and "e" in self._program.steps():
            self._note((*route, "e"), key_rules.keeps_fields(before, "", await self._program.do("e")))
        elif step == "z":
            self._note((*route, "z"), key_rules.two_states(before, await self._program.do("z")))
        elif not before.fields and _has_opened(before, step, after) and _position(after) not in self._passed:
            self._note((*route, "escape"), key_rules.undone(before, step, await self._program.do("escape")))
        return after

    async def _leave_namespace(self, view: View) -> None:
        """Check that the namespace of a start is still selected after Esc, and after a visit to another screen."""
        for key in ("escape", "1") if self._start.namespace else ():
            await self._return_to((), view)
            after = await self._program.do(key, "2")
            self._note((key, "2"), key_rules.keeps_namespace(self._start.namespace, view, key, after))

    async def _filter(self, route: Route, view: View) -> None:
        """Type a filter at once, and in two parts with a pause."""
        parts = (not route and self._start.typed) or _filter_for(view)
        if not parts or view.filter:
            return
        at_once = ("slash", f"+{''.join(parts)}", "enter")
        expected = await self._program.do(*at_once)
        self._check((*route, "".join(("/", *parts))), expected)
        await self._program.do("escape")
        await self._return_to(route, view)
        with_pauses = ("slash", *(f"+{part}" for part in parts), "enter")
        self._note(
            (*route, *with_pauses), key_rules.same_rows(expected, await self._program.do(*with_pauses))
        )
        await self._program.do("escape")

    async def _go_down(self, route: Route) -> None:
        """Check the next lines of the list; the other panes follow the cursor."""
        for count in range(1, self._limits.rows + 1):
            before = self._program.view
            if before.fields or (await self._program.do("down")).text == before.text:
                return
            self._check(route, self._program.view, f"down x{count}")

    def _check(self, route: Route, view: View, *moves: str) -> None:
        if view.text not in self._checked:
            self._checked.add(view.text)
            self._report.states[len(route)] += 1
            self._note((*route, *moves), [*check_view(view), *self._vocabulary.check(view)])

    def _note(self, route: Route, findings: Iterable[Finding]) -> None:
        self._report.add(findings, self._terminal, (*self._start.steps, *route))


def _state(view: View) -> object:
    """Return what identifies a state. The message at the foot of the screen is not part of it."""
    return view.layout, view.place, view.cursor, view.fields, [(pane.rows, pane.label) for pane in view.panes]


def _kind(view: View) -> tuple[str, ...]:
    """Return the layout and the filled fields: an empty form and a filled one lead to different screens."""
    return (*view.layout, *(name for name, value in view.fields.items() if value))


def _next_state(route: Route, before: View, after: View) -> State:
    if after.layout != before.layout:
        return State(route, _kind(after), is_variant=False)
    return State(route, (*_kind(after), route[-1]), is_variant=after.fields == before.fields)


def _position(view: View) -> tuple[str, ...]:
    return (view.screen, *view.place, view.focus)


def _has_opened(before: View, step: str, after: View) -> bool:
    """Return whether a step has led to another screen, or into another pane in another way than Tab does."""
    moved = after.focus != before.focus and step not in ("tab", "left", "right")
    return (
        after.screen != before.screen
        or (after.place != before.place and after.filter == before.filter)
        or moved
    )


def _filter_for(view: View) -> tuple[str, str] | None:
    """Return the longest word of the focused list, in two halves."""
    lines = (line for pane in view.panes if pane.name == view.focus for line in pane.lines[:20])
    word = max((word for line in lines for word in re.findall(r"[a-z][\w-]{3,}", line)), key=len, default="")
    return (word[: len(word) // 2], word[len(word) // 2 :]) if word else None
