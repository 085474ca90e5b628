"""What an open screen costs the cluster each minute, on three nodes."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import unquote_plus

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.screens.frame.app.timing import Timing
from tests.integration.screens.conftest import ALL_POD_STATES, Driven, Running
from tests.lab.screens.idle import ScreenClock, split_requests
from tests.support.lab.round_trips import PATIENT
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import pod

pytestmark = pytest.mark.lab
EXECS_PER_MINUTE = 12
REQUESTS_PER_MINUTE = 12
CHECKING_NODES = (25, 40)  # the same for the screens that read the nodes, their NAT rules and pingers in turn
QUIET = (
    "trace",
    "flows",
    "changes",
    "openflow",
    "console",
    "tcpdump",
)
Opener = Callable[..., Any]


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> ScreenClock:
    return ScreenClock(monkeypatch)


@pytest.fixture
def screen_on_lab(running: Running, running_lab: RunningLab, clock: ScreenClock) -> Opener:
    """``async with screen_on_lab(LINE) as driven``: the screen that a ``:`` line opens, with the default settings."""
    options = SessionOptions(
        kubeconfig=str(running_lab.kubeconfig), context="admin", is_long_lived=True, timing=PATIENT
    )

    @asynccontextmanager
    async def start(mode: str, line: str = "") -> AsyncIterator[Driven]:
        async with running(
            open_session=lambda: open_session(options),
            settings=Settings(start=mode),
            timing=ALL_POD_STATES._replace(
                status_refresh=Timing().status_refresh, counts_refresh=Timing().counts_refresh
            ),
            settle=False,
        ) as driven:
            await driven.until(lambda: driven.app.screen.load_started, "the first load")
            await driven.settled()
            if line == "logs":
                await driven.until(lambda: driven.app.screen.current_node(), "a problem")
            if line:
                await driven.command(line)
                await driven.until(
                    lambda: len(driven.app.screen_stack) > 1 and driven.app.screen.taken_at, line
                )
            yield driven

    return start


@pytest.mark.parametrize(
    ("mode", "line"),
    [
        ("status", ""),
        *(
            pytest.param(mode, line, marks=pytest.mark.long)
            for mode, line in (
                ("pods", ""),
                ("drops", ""),
                ("status", "logs"),
                ("flows", "flows ovn-default"),
                *((mode, "") for mode in QUIET),
            )
        ),
    ],
)
async def test_an_idle_screen_keeps_to_its_budget(
    screen_on_lab: Opener, running_lab: RunningLab, clock: ScreenClock, mode: str, line: str
) -> None:
    if mode == "drops":  # a rule that has dropped packets must be looked up
        assert not running_lab.cluster.ask("default/server", pod("prod/api-6b9f7").ips[0], 80, seconds=0.5)
    async with screen_on_lab(mode, line) as driven:
        # The watches on the databases start once, with the first refresh after a minute.
        await clock.pass_time(driven, 100 if mode == "drops" else 75)
        before = len(running_lab.audit)
        await clock.pass_time(driven, 120)
        execs, requests = split_requests(list(running_lab.audit)[before:])
    print(
        f"{mode} {line}: {len(execs)} execs, {len(requests)} requests",
        *map(unquote_plus, sorted(execs + requests)),
        sep="\n",
    )
    checks_nodes = mode in ("status", "pods")
    max_execs, max_requests = CHECKING_NODES if checks_nodes else (EXECS_PER_MINUTE, REQUESTS_PER_MINUTE)
    assert len(execs) <= 2 * max_execs
    assert len(requests) <= 2 * max_requests


async def test_a_screen_pauses_after_429(
    screen_on_lab: Opener, running_lab: RunningLab, clock: ScreenClock
) -> None:
    async with screen_on_lab("drops") as driven:
        read_at = driven.app.screen.taken_at
        with running_lab.faults.active("http_status", path="/exec$", code=429, times=1):
            assert await clock.pass_time(driven, 10, lambda: driven.app.screen.taken_at > read_at)
        await driven.sees("API server busy")
        before = len(running_lab.audit)
        await clock.pass_time(driven, 7)
        assert split_requests(list(running_lab.audit)[before:]) == ([], [])
        read_at = driven.app.screen.taken_at
        assert await clock.pass_time(driven, 30, lambda: driven.app.screen.taken_at > read_at)


def has_lost_dns(screen: Any) -> bool:
    checks = screen.health.connections.checks if screen.health.connections else ()
    lost = {pod for check in checks if check.target == "dns" for pod in check.failures}
    # The lab's web-0 has no DNS from the start.
    return "default/client" in lost and screen.model.headline().state == "critical"


def has_disabled_port(screen: Any) -> bool:
    return any(fault.key == "port.disabled" for fault in screen.health.checked.problems)


DNS = "ovn-default from-lport 3100 udp.dst==53"
BREAKS = {
    "sb": (f"--wait=sb acl-add {DNS} drop", f"--wait=hv acl-del {DNS}", has_lost_dns),
    "nb": (
        "lsp-set-enabled server.default disabled",
        "clear Logical_Switch_Port server.default enabled",
        has_disabled_port,
    ),
}
"""By the database whose write announces it: the commands that make and undo a fault, and its sign on the screen."""


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("database", BREAKS)
async def test_an_idle_status_screen_shows_a_break_within_15_seconds(
    screen_on_lab: Opener, running_lab: RunningLab, clock: ScreenClock, database: str
) -> None:
    fault, undo, is_shown = BREAKS[database]
    async with screen_on_lab("status") as driven:
        screen = driven.app.screen
        assert not await clock.pass_time(driven, 45, lambda: is_shown(screen))
        writes = screen.session.writes[database]
        before = writes.state
        running_lab.cluster.nbctl(*fault.split())
        try:
            await driven.until(lambda: writes.state != before, "the write is announced")
            assert await clock.pass_time(driven, 12.5, lambda: is_shown(screen))
        finally:
            running_lab.cluster.nbctl(*undo.split())


async def test_an_idle_pods_screen_shows_a_difference_soon_after_its_delay(
    screen_on_lab: Opener, running_lab: RunningLab, clock: ScreenClock
) -> None:
    nbctl = running_lab.cluster.nbctl
    port = nbctl("get", "Logical_Switch_Port", "server.default", "_uuid").strip()
    groups = nbctl("--bare", "--columns=name", "find", "Port_Group", f"ports{{>=}}{port}").split()
    async with screen_on_lab("pods") as driven:

        def is_reported() -> bool:
            health = driven.app.screen.state_reader.survey.health
            return any("default/server" in item.endpoints for item in health.differences if item.is_fault)

        await clock.pass_time(driven, 65)
        assert not is_reported()
        writes = driven.app.screen.session.writes["nb"]
        before = writes.state
        for group in groups:
            nbctl("remove", "Port_Group", group, "ports", port)
        try:
            await driven.until(lambda: writes.state != before, "the write is announced")
            assert await clock.pass_time(driven, 30, is_reported)
        finally:
            for group in groups:
                nbctl("add", "Port_Group", group, "ports", port)


async def test_status_watches_behind_another_tab(
    screen_on_lab: Opener, running_lab: RunningLab, clock: ScreenClock
) -> None:
    async with screen_on_lab("status") as driven:
        await clock.pass_time(driven, 15)
        status = driven.app.screen
        mark = f"Status ✖{status.model.assessment.problems + 1}"
        await driven.press("4")
        running_lab.cluster.nbctl("lsp-set-enabled", "server.default", "disabled")
        try:
            for _ in range(8):
                await clock.pass_time(driven, 10, lambda: mark in driven.text())
                await driven.until(lambda: not status.tasks, "the hidden refresh")
            await driven.sees(mark)
        finally:
            running_lab.cluster.nbctl("clear", "Logical_Switch_Port", "server.default", "enabled")
