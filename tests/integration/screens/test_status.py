"""The status: every command of the place, what is in sight at each size, and the dashboard, which only shows."""

import re
import threading
import time
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access import priority
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import ApiUnavailableError, UnauthorizedError
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.model import ChassisHealth, Health
from ko_tui.backend.commands.status.overview import Overview
from ko_tui.backend.commands.status.preview import StatusPreview
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.row_subjects import row_subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from ko_tui.backend.network.subnets.rows.differences import VpcRows
from ko_tui.config import Settings
from ko_tui.errors import KoError
from ko_tui.ovn.output.cluster_status import RaftStatus
from ko_tui.render.lines import plain
from ko_tui.render.sparkline import sparkline
from ko_tui.render.status.health import health_lines
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.status.screen import StatusScreen
from ko_tui.terminal.shown_cells import ShownCells
from ko_tui.util.clock import now
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import ALL_POD_STATES, Driven, Running, open_demo
from tests.integration.screens.driving import drives
from tests.integration.screens.recorded import open_recorded
from tests.support.faults_for_tests import AnyFault
from tests.support.folders import ROOT
from tests.support.saved import open_model

PODS = ("ovn-central-5f7b8d9c6d-2kx7p", "ovn-central-5f7b8d9c6d-8hq4z", "ovn-central-5f7b8d9c6d-vt5wn")


def member(pod: str, role: str = "follower", leader: str = "aaaa", **more: Any) -> RaftMember:
    status = RaftStatus(
        "clustered",
        status="cluster member",
        role=role,
        term=1234,
        leader=leader,
        nick=pod[-4:],
        election_won_ms=7_300_000,
        **more,
    )
    return RaftMember(pod, "node", True, status, "ok")


def health(findings: int = 0, active: int = 2) -> Health:
    """Three members; northd is active in the last pod unless said."""
    members = [member(PODS[0], "leader", "self"), member(PODS[1]), member(PODS[2])]
    states = ["standby", "standby", "standby"]
    states[active] = "active"
    plane = ControlPlane(
        members={"nb": members, "sb": list(members)},
        northd=[NorthdHealth(pod, "node", state, "") for pod, state in zip(PODS, states, strict=True)],
        components=[ComponentHealth("ovs-ovn", "DaemonSet", 3, 2, 3, 0, ("kube-ovn:v1.12.22",))],
        logical_flows=15,
    )
    chassis = [ChassisHealth("kube-ovn-worker", True, "172.18.0.3", 0, "connected", 1434)]
    warnings = [
        Finding(
            AnyFault(f"f{n}"),
            Severity.WARNING,
            f"Something is wrong, number {n}",
            "seen so",
            "it may hurt",
            "mend it",
        )
        for n in range(findings)
    ]
    return Health(time.time(), plane=plane, chassis=chassis, findings=warnings)


def lines(found: Health, width: int) -> list[str]:
    return [plain(line) for line in health_lines(found, width)]


@pytest.mark.parametrize("width", [80, 120, 160, 200])
@pytest.mark.parametrize("active", [0, 1, 2])
def test_who_leads_and_which_northd_is_active_is_in_sight(width: int, active: int) -> None:
    shown = lines(health(active=active), width)
    for number, pod in enumerate(PODS):
        line = next(
            text for text in shown if text.rstrip().endswith(("active", "standby")) and pod[-4:] in text
        )
        assert len(line) <= width, line
        assert line.endswith("active" if number == active else "standby")
        assert ("leader" in line) == (number == 0)


def test_the_first_problem_is_the_headline_and_the_figures_follow() -> None:
    shown = lines(health(findings=20), 80)
    assert shown[0].startswith(" ! ") or "Something is wrong, number 0" in shown[0]
    assert sum("number 0" in line for line in shown) == 1
    for words in ("NB 3/3", "SB 3/3", "northd 1 active", "components 0/1", "nodes 1/1"):
        assert words in next(line for line in shown if line.startswith(" NB "))


def test_two_leaders_and_a_silent_northd_are_told() -> None:
    found = health()
    found.plane.members["nb"][1] = member(PODS[1], "leader", "self")
    found.plane.northd[2] = NorthdHealth(PODS[2], "node", "", "no answer within 5 s")
    shown = lines(found, 160)
    assert "NB 3/3, 2 leaders" in shown[1] and "northd 0 active" in shown[1]
    assert any("northd: no answer within 5 s" in line for line in shown)
    assert any("2 h ago" in line for line in shown)


def test_a_wide_screen_says_whom_each_member_follows() -> None:
    shown = lines(health(), 160)
    head = next(line for line in shown if "DATABASES" in line)
    assert head.count("LEADER") == 2 and head.count("STORAGE") == 2
    assert all(len(line) <= 160 for line in shown if PODS[0][-4:] in line)


def test_a_narrow_screen_says_it_below() -> None:
    found = health()
    found.plane.members["sb"][1] = replace(found.plane.members["sb"][1], storage="inconsistent data")
    shown = lines(found, 80)
    start = next(number for number, line in enumerate(shown) if "NB LEADER" in line)
    table = shown[start : start + 4]
    assert all(len(line) <= 80 for line in table)
    assert table[0].count("ELECTED") == 2 and table[0].count("STORAGE") == 2
    assert table[1].count("2 h ago") == 2 and table[2].count("aaaa") == 2 and "inconsi" not in table[1]
    assert table[2].rstrip().endswith("incons…")


def test_lost_connections_are_named_and_an_estimate_is_not_a_count() -> None:
    found = health()
    found.plane.members["sb"][1] = member(PODS[1], disconnections=2)
    assert any(line.endswith("past disconnections from other members: SB 2") for line in lines(found, 80))
    assert any("logical flows" in line for line in lines(found, 80))
    estimated = replace(found, plane=replace(found.plane, flows_estimated=True))
    assert not any("logical flows" in line for line in lines(estimated, 80))


@pytest.mark.parametrize(
    ("values", "bars"), [((), 0), ((1.0,), 0), ((3.0, 3.0), 2), (tuple(map(float, range(100))), 30)]
)
def test_sparklines(values: tuple[float, ...], bars: int) -> None:
    assert len(sparkline(values)) == bars


# -- the screen ------------------------------------------------------------------------------------------------


class Looked:
    """A session whose health is what a test says."""

    def __init__(self) -> None:
        self.health = health(findings=3)
        self.error: KoError | None = None
        self.looks = 0

    def open(self) -> Any:
        session = open_recorded()

        def answer(**_: Any) -> Health:
            self.looks += 1
            if self.error is not None:
                raise self.error
            return replace(self.health, taken_at=time.time())

        session.told = answer  # type: ignore[attr-defined]
        return session


@pytest.fixture(autouse=True)
def _looked(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a session of ``Looked`` answer itself."""

    def ask(session: Any, *, cancel: Any) -> Health:
        return session.told() if hasattr(session, "told") else collect_health(session, cancel=cancel)

    monkeypatch.setattr("ko_tui.backend.commands.status.overview.collect_health", ask)
    # The Pods screen opens first, and its reads must not count.
    monkeypatch.setattr(
        "ko_tui.backend.commands.pod_states.pod_survey.recent_health",
        lambda session, _: session.cache.get("pods", lambda: collect_health(session)),
    )


async def at_status(driven: Driven) -> StatusScreen:
    await driven.press("1")
    await driven.until(lambda: isinstance(driven.app.screen, StatusScreen) and driven.app.screen.taken_at)
    assert isinstance(driven.app.screen, StatusScreen)
    return driven.app.screen


@drives("status.pause")
async def test_findings_are_walked_found_and_the_looking_paused(running: Running) -> None:
    looked = Looked()
    async with running((100, 30), open_session=looked.open) as driven:
        screen = await at_status(driven)
        assert [m for m in driven.heard(TaskResult) if m.topic == "health"]
        places = []
        for _ in range(2):
            await driven.press("j")
            places.append(screen.entries.selected.problem.check.key)
        assert places == ["f1", "f2"]
        await driven.press("slash")
        await driven.type("wrong")
        await driven.press("enter")
        await driven.sees(" match")
        assert driven.heard(PromptLine.Submitted)
        await driven.command("pause")
        await driven.sees("paused")
        await driven.command("pause")
        await driven.until(lambda: "paused" not in driven.text().splitlines()[1])


async def test_the_control_plane_comes_first_and_a_hidden_check_loses_its_priority(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_end = threading.Event()
    has_priority = []

    def check_slowly(session: Any, *, cancel: Any) -> Health:
        has_priority.append(priority._own.get())
        may_end.wait(60)
        return health()

    preview = StatusPreview(health(findings=1), 3, 2)
    preview.health.findings[0] = replace(preview.health.findings[0], next_step="long advice " * 38)
    monkeypatch.setattr("ko_tui.screens.status.screen.preview_status", lambda _: preview)
    monkeypatch.setattr("ko_tui.backend.commands.status.overview.collect_health", check_slowly)
    async with running((80, 24), open_session=Looked().open) as driven:
        driven.app.screen.navigator.begin_visit("status", "")
        shown = await driven.sees("Partial result", "Northbound DB  3/3", "2/3 ready", "number 0")
        assert "✔" not in shown and "No problems" not in shown
        await driven.until(lambda: has_priority and has_priority[0]())
        driven.app.screen.show_text("other", "text")
        await driven.until(lambda: not has_priority[0]())
        await driven.app.pop_screen()
        may_end.set()
        assert "number 0" not in await driven.sees("✔ Northbound DB  3/3", "Dropping now")


async def test_a_snapshot_cannot_be_paused(running: Running) -> None:
    async with running(
        open_session=lambda: open_recorded(kind="snapshot"), settings=Settings(start="status")
    ) as driven:
        await driven.command("pause")
        await driven.sees("Pause needs a live cluster")
        assert not driven.app.screen.loader.paused


async def test_y_copies_the_finding_whole(running: Running) -> None:
    looked = Looked()
    command = "kubectl exec -n kube-system ovn-central-5f7b8d9c6d-2kx7p -- ovn-appctl -t ovn-northd resume"
    looked.health.findings[1] = replace(looked.health.findings[1], next_step=command)
    async with running((80, 24), open_session=looked.open) as driven:
        screen = await at_status(driven)
        await driven.press("j")
        assert (
            f"next: {command.replace('kubectl', 'kubectl --context lab')}\n" in screen.copy_text()
            and "number 1" in screen.copy_text()
        )


async def test_a_new_look_leaves_the_cursor_and_a_failed_one_all_that_is_there(running: Running) -> None:
    looked = Looked()
    async with running((100, 30), open_session=looked.open) as driven:
        screen = await at_status(driven)
        await driven.press("j", "j")
        looked.health = replace(
            looked.health, findings=looked.health.findings[::-1][:2] + looked.health.findings[:1]
        )
        looks = looked.looks
        await driven.press("r")
        await driven.until(lambda: looked.looks > looks)
        await driven.settled()
        assert screen.entries.selected.problem.check.key == "f2"
        looked.error = ApiUnavailableError("The connection was refused.")
        await driven.press("r")
        await driven.sees("The connection was refused", "Something is wrong, number 0", "Northbound DB  3/3")
        assert "✔" not in await driven.sees("No new result since")
        looked.error = None
        await driven.press("r")
        await driven.until(lambda: "No new result" not in driven.text())


async def test_a_dashboard_takes_no_keys_that_act(running: Running) -> None:
    looked = Looked()
    async with running((100, 30), open_session=looked.open, dashboard=True) as driven:
        assert isinstance(driven.app.screen, StatusScreen)
        await driven.press("2", "f3", "enter", "colon", "y")
        assert driven.app.current_mode == "status" and isinstance(driven.app.screen, StatusScreen)
        assert "Saved" not in driven.text() and "opied" not in driven.text()
        assert "Something is wrong, number 0" in driven.text()
        assert "dashboard" in driven.text()
        assert "2 Pods" not in driven.text(), "no key is shown that goes nowhere"
        await driven.press("question_mark")
        offered = driven.actions()
        assert offered and not any(title.startswith(("Go to", "Copy")) for title in offered)


async def test_the_dashboard_of_the_demo_suggests_no_key_that_it_refuses(running: Running) -> None:
    async with running(open_session=open_demo, dashboard=True) as driven:
        assert "Tour 1/8" not in driven.text()
        await driven.press("question_mark")
        await driven.sees("All actions")
        assert not any(action.key.startswith(":") for action in driven.app.screen.menus.view.actions)


async def test_a_dashboard_opens_facts_and_no_other_screen(running: Running) -> None:
    async with running(open_session=open_demo, dashboard=True) as driven:
        screen = driven.app.screen
        for number, item in enumerate(screen.entries.items):
            screen.entries.select(number)
            await driven.press("enter")
            actions = screen.menus.view.actions
            assert screen.menus.is_open and {each.key for each in actions if each.run} <= {"", "o", "L"}
            assert not any(each.command.startswith("go.") or each.key == "y" for each in actions)
            if item.part == "nb":
                await driven.sees("follower")
            await driven.press("escape")


async def test_another_look_sends_the_cells_that_changed_alone(running: Running) -> None:
    """Over SSH every byte is waited for, and the dashboard looks again every few seconds."""
    looked = Looked()
    async with running((120, 60), open_session=looked.open) as driven:
        screen = await at_status(driven)
        await driven.settled()  # the last change arrives by itself
        cells = ShownCells()

        def sent() -> list[int]:
            """Return the lines of the terminal to which something is sent, below the title."""
            update = screen._compositor.render_full_update()
            moves = re.findall(r"\x1b\[(\d+);\d+H", cells.changes(update.render_segments(driven.app.console)))
            return [line for line in map(int, moves) if line in rows]

        async def look(restarts: int) -> None:
            looked.health.findings[0] = replace(looked.health.findings[0], evidence=f"{restarts:,} restarts")
            await driven.press("r")
            await driven.sees(f"{restarts:,}")
            await driven.settled()

        await look(1234)  # the first layout may show a scroll bar for a moment
        rows = range(screen.summary.region.y + 1, screen.entries.region.bottom)
        assert {*sent()} == {*rows}
        await look(4321)
        assert len({*sent()}) == 1


async def test_a_small_terminal_shows_every_member_whole(running: Running) -> None:
    async with running((80, 30), open_session=open_model, settings=Settings(start="status")) as driven:
        await driven.sees("Northbound DB")
        await driven.press("tab")
        await driven.run("Show all tables")
        await driven.until(lambda: any("NORTHD" in text for text in driven.app.screen.view.texts))
        rows = [line.split() for line in driven.app.screen.view.texts if line.startswith(" ovn-centr")]
        rows = [row for row in rows if row[1] in ("leader", "follower")]
        assert len(rows) == 3 and {row[-1] for row in rows} == {"active", "standby"}


async def test_what_is_old_has_no_tick(running: Running) -> None:
    async with running((100, 30), open_session=Looked().open) as driven:
        screen = await at_status(driven)
        await driven.sees("✔ Northbound DB  3/3")
        screen.taken_at -= 180
        screen.update_title()  # as its timer does
        assert "✔" not in await driven.sees("No new result since", "Northbound DB  3/3")
        assert screen.has_class("-old")
        await driven.press("2")
        await driven.sees("client")
        reader = driven.app.screen.state_reader
        await driven.until(lambda: "findings" in reader.parts_read)
        reader.survey.read_at["connections"] = now() - 190
        driven.app.screen.update_title()
        await driven.sees("checked 3 min ago")


async def test_the_changes_are_read_again_when_a_difference_appears(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    reads: list[object] = []
    monkeypatch.setattr("ko_tui.screens.status.screen.read_changes", lambda *_: reads.append(None))
    async with running((100, 30), open_session=Looked().open) as driven:
        screen = await at_status(driven)
        await driven.until(lambda: reads and "changes" not in screen.tasks)
        count = len(reads)
        missing = VpcRows(subject=row_subject("Vpc", "a"), type="missing", router="a", table="")
        changed = replace(health(), checked=CheckResult([missing]))
        screen.show_result(Overview(time.time(), changed, changed))
        await driven.until(lambda: len(reads) > count)


async def test_the_cursor_stays_on_the_worst_problem_until_it_is_moved(running: Running) -> None:
    looked = Looked()
    async with running((80, 24), open_session=looked.open) as driven:
        entries = (await at_status(driven)).entries
        for key, selected in (("worse", "worse"), ("worst", "f0")):
            finding = Finding(AnyFault(key), Severity.CRITICAL, f"Fault: {key}")
            looked.health = replace(looked.health, findings=[finding, *looked.health.findings])
            await driven.press("r")
            await driven.sees(finding.title)
            assert entries.selected.problem.check.key == selected
            await driven.press("down")


async def test_a_rejected_login_goes_before_the_first_result(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    accepted, finished = threading.Event(), threading.Event()
    real_fetch = StatusScreen.fetch

    def fetch(*arguments: Any, fresh: bool) -> Overview:
        if not accepted.is_set():
            raise UnauthorizedError("Unauthorized.")
        finished.wait()
        return real_fetch(*arguments, fresh=fresh)

    monkeypatch.setattr(StatusScreen, "fetch", fetch)
    async with running((100, 30), open_session=Looked().open) as driven:
        await driven.press("1")
        await driven.sees(UnauthorizedError.title)
        accepted.set()
        try:
            driven.app.screen.load()
            await driven.until(lambda: UnauthorizedError.title not in driven.text())
        finally:
            finished.set()


async def test_pods_without_an_address_are_counted_before_they_are_a_problem(running: Running) -> None:
    options = SessionOptions(snapshot=str(ROOT / "tests/fixtures/real/causes.kosnap"))
    async with running(
        (80, 40),
        open_session=lambda: open_session(options),
        settings=Settings(start="status"),
        timing=ALL_POD_STATES,
    ) as driven:
        assert "no failure found" not in await driven.sees("have no address")
