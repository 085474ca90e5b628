"""The rules for menus, checked with only the arrows, Enter and Esc: every row opens, and every action is listed."""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from itertools import groupby

from ko_tui.backend.access.session import open_session
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.widgets.action_groups import FIRST_ACTIONS
from ko_tui.widgets.commands import EVERYWHERE, Command
from ko_tui.widgets.line_view import MOVES
from ko_tui.widgets.menu import Action, MenuView
from tests.integration.screens.crawler.program import Program, started
from tests.integration.screens.crawler.report import Report
from tests.integration.screens.crawler.screen_rules import check_view
from tests.integration.screens.crawler.starts import CLUSTERS
from tests.integration.screens.crawler.view import Finding, View

SCREENS = {
    "status": (":status",),
    "pods": (":pods",),
    "groups": (":pods --by subnet",),
    "blocked": (":trace server prod/api tcp 80",),
    "dns": (":trace client svc/kube-system/kube-dns udp 53",),
    "tables": (":trace server prod/api tcp 80", "F"),
    "outside": (":trace client 8.8.8.8 tcp 443",),
    "fork": (":trace server prod/api tcp 80", ":compare client"),
    "datapaths": (":flows",),
    "acls": (":flows ovn-default ls_out_acl_eval",),
    "openflow": (":openflow kube-ovn-worker table=0", "right"),
    "logical openflow": (":openflow kube-ovn-worker2 stage=ls_out_acl_eval",),
    "registers": (":flows vpc2", "R"),
    "why": (":why default/web-0",),
    "subnet": (":why Subnet/ovn-default",),
    "output": (":whois subnets",),
    "changes": (":changes",),
    "drops": (":drops",),
    "netpol": (":netpol",),
}
"""The steps that open each screen of the demo that has rows."""
REFUSAL = re.compile(
    r"cannot be opened|No \w+ (for|on) this|No row|Select a|has no effect|Usage:|^ ?✖ ", re.M
)
MAX_ROWS = 60
_NAME = re.compile(r"\S*[\d/.-]\S*")
_CLOSING = ("go.", "fork.path")  # a tab shows its own screen, without the texts above it
_BACK = ("app.back", "app.help")  # Esc, and the last row of each menu


def refusal(before: View, after: View) -> Iterator[Finding]:
    """Yield a finding if Enter had no effect, or only brought a message that it cannot work."""
    message = after.text.splitlines()[-2]
    is_same = (before.layout, before.place, before.panes) == (after.layout, after.place, after.panes)
    if is_same or (REFUSAL.search(message) and message != before.text.splitlines()[-2]):
        yield Finding("menus", "Enter opens nothing", before.screen, message.strip() or "no message")


def unlisted(commands: Iterable[Command], listed: Sequence[Action], screen: str) -> Iterator[Finding]:
    """Yield the commands that no action runs, or has the key of."""
    for command in commands:
        is_listed = any(
            command.id == action.command or (command.shortcut and command.shortcut is action.shortcut)
            for action in listed
        )
        if not is_listed and command not in MOVES and command.id not in _BACK:
            yield Finding("menus", "an action is in the list of no row", screen, command.id)


def card_findings(card: MenuView, after: View) -> Iterator[Finding]:
    """Yield a finding if a card starts with too many actions, splits a group, or has no line below its facts."""
    groups = [group for group, _ in groupby(action.group for action in card.actions if action.group)]
    title = str(card.border_title)
    if sum(bool(action.group) for action in card.actions) not in range(1, FIRST_ACTIONS + 2):
        yield Finding("menus", "a card starts with too many actions", after.screen, title)
    if len(groups) != len(set(groups)):
        yield Finding("menus", "a group of actions is split", after.screen, title)
    if card.facts and "──┤" not in after.text:
        yield Finding("menus", "no line separates facts from actions", after.screen, title)


class MenuCrawler:
    """Opens every row of some screens of the demo. With ``runs``, it also runs one action of each kind."""

    def __init__(self, report: Report, size: tuple[int, int], *, runs: bool) -> None:
        self._report = report
        self._size = size
        self._runs = runs
        self._commands: dict[str, set[Command]] = {}  # that were offered, by screen
        self._listed: dict[str, list[Action]] = {}
        self._kinds: dict[tuple[str, ...], tuple[str, ...]] = {}  # of actions, with their steps
        self._closing: set[tuple[str, ...]] = set()  # the steps of those that may close their screen

    async def crawl(self, names: Sequence[str]) -> None:
        """Check the screens with these names. Those of one class must list its commands between them."""
        with closing(open_session(CLUSTERS["demo"])) as cluster:
            for name in names:
                async with started(cluster, self._size) as program:
                    await self._open_rows(program, SCREENS[name])
            for screen, commands in self._commands.items():
                self._note((), unlisted(commands, self._listed[screen], screen))
            for (screen, *texts), route in self._kinds.items() if self._runs else ():
                async with started(cluster, self._size) as program:
                    await self._run(program, route, f"{screen}: {' > '.join(texts)}")

    async def _open_rows(self, program: Program, start: tuple[str, ...]) -> None:
        route = (*start, "home")
        await program.do(*route)
        for _ in range(MAX_ROWS):
            route = await self._open_row(program, route)
            before = program.view
            route = (*route, "down")
            after = await program.do("down")
            if (after.cursor, after.text) == (before.cursor, before.text):
                return

    async def _open_row(self, program: Program, route: tuple[str, ...]) -> tuple[str, ...]:
        """Press Enter, and undo it. If the row only contains others, Right opens its menu.

        Return the steps that lead to the state after that.
        """
        before = program.view
        screen = program.screen
        offered = (each for each in program.commands() if each not in EVERYWHERE and screen.offers(each))
        self._commands.setdefault(before.screen, set()).update(offered)
        key = "enter"
        self._note((*route, key), refusal(before, await program.do(key)))
        if program.screen is not screen or not screen.menus.is_open:
            undo = ("enter", "escape") if program.screen is screen else ("escape",)
            await program.do(undo[0])
            undo = undo[: 1 + screen.menus.is_open]
            await program.do(*undo[1:], "right")
            route = (*route, key, *undo)
            key = "right"
        if screen.menus.is_open:
            self._report.states[1] += 1
            self._note((*route, key), check_view(program.view))
            self._note((*route, key), card_findings(screen.menus.view, program.view))
            self._collect(screen, screen.menus.view.actions, (*route, key), (before.screen,))
            await program.do("escape")
        return route

    def _collect(
        self, screen: BaseScreen, actions: Sequence[Action], route: tuple[str, ...], kind: tuple[str, ...]
    ) -> None:
        for action in actions:
            self._listed.setdefault(kind[0], []).append(action)
            steps = (*route, f">{action.text}")
            own = (*kind, _NAME.sub("X", action.text))
            if action.submenu:
                self._collect(screen, list(screen.menus.offered(action.submenu().actions)), steps, own)
            else:
                self._kinds.setdefault(own, steps)
                if action.command.startswith(_CLOSING):
                    self._closing.add(steps)

    async def _run(self, program: Program, route: tuple[str, ...], where: str) -> None:
        """Check that an action does not refuse its row, and that Esc leads back from what it opens."""
        await program.do(*route[:-1])
        screen = program.screen
        after = await program.do(route[-1])
        self._report.states[2] += 1
        if REFUSAL.search(message := after.text.splitlines()[-2]) or "Internal error" in after.text:
            self._note(route, [Finding("menus", "a listed action is refused", where, message)])
        if route in self._closing:
            return
        for _ in range(2):  # the first may leave a field
            if program.screen is not screen:
                await program.do("escape")
        if program.screen is not screen:
            self._note(route, [Finding("menus", "Esc does not lead back", where, program.view.screen)])

    def _note(self, route: Sequence[str], findings: Iterable[Finding]) -> None:
        self._report.add(findings, f"demo {self._size[0]}x{self._size[1]}", route)


async def assert_menus_work(size: tuple[int, int], *names: str, runs: bool = False) -> None:
    """Check these screens, by default all, and fail with the defects."""
    report = Report()
    await MenuCrawler(report, size, runs=runs).crawl(names or list(SCREENS))
    assert report.states[1], "no menu opened"
    assert not report.defects, "\n".join([report.summary(), *report.lines()])
