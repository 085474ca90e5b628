"""An open Status in an outage: no tick outlives a failed read, and its memory is level."""

import gc
import signal
import socket
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.audit import AUDIT_FILE, AUTOMATIC_FILE
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.responsiveness import STUCK_SECONDS
from ko_tui.backend.access.replicas.leader import role_command
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.overview import read_changes, read_overview, trace_overview
from ko_tui.backend.model.model import Model
from ko_tui.config import Settings
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.ovn.output.daemon_errors import STUCK
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.screens.frame.app.timing import Timing
from tests.integration.screens.conftest import ALL_POD_STATES, Running
from tests.lab.screens.idle import STEP_SECONDS, ScreenClock
from tests.support.lab.cluster import Lab
from tests.support.lab.places import send_signal
from tests.support.lab.round_trips import PATIENT
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER
from tests.support.moved_clock import MovedClock

pytestmark = pytest.mark.lab
MEMBERS = range(3)
PARTS: dict[str, tuple[str, Callable[[Lab], list[int]]]] = {
    "nb": ("Northbound DB", lambda lab: [lab.member_pid(index, "nb") for index in MEMBERS]),
    "sb": ("Southbound DB", lambda lab: [lab.member_pid(index, "sb") for index in MEMBERS]),
    "northd": ("ovn-northd", lambda lab: [lab.northd_pid(index) for index in MEMBERS]),
    "ovn-controller": ("Nodes", lambda lab: [lab.node_place(WORKER).daemon("ovn-controller")]),
    "ovs-vswitchd": ("Nodes", lambda lab: [lab.node_place(WORKER).daemon("ovs-vswitchd")]),
}
"""The figure of each part, and its processes."""
FAILING_READS: dict[str, dict[str, Any]] = {
    "inside pods": {"command": "nsenter"},
    "nodes": {"path": "/ovs-ovn[^/]*/exec$"},
    "one node": {"path": "-(lq9xz|h8rjk)/"},
    "members": {"command": "get-db-storage-status"},
    "ovn-central": {"path": "/ovn-central[^/]*/exec$"},
    "OpenFlow": {"command": "ofproto/trace"},
    "logs": {"path": "/log$"},
    "refused logs": {"path": "/log$", "code": 403},
    "a kind": {"path": "/(subnets|networkpolicies)$"},
    "a refused kind": {"path": "/(vips|endpointslices)$", "code": 403},
    "events and leases": {"path": "/events$|/leases/"},
}


def options_for(lab: RunningLab) -> SessionOptions:
    return SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin", is_long_lived=True, timing=PATIENT)


@pytest.fixture
def own_lab() -> Iterator[RunningLab]:
    with RunningLab() as lab:
        yield lab


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("sign", [signal.SIGSTOP, signal.SIGKILL], ids=["hung", "killed"])
@pytest.mark.parametrize("part", PARTS)
async def test_no_tick_outlives_a_failed_read(
    running: Running, own_lab: RunningLab, monkeypatch: pytest.MonkeyPatch, part: str, sign: signal.Signals
) -> None:
    label, find_processes = PARTS[part]
    clock = ScreenClock(monkeypatch)
    async with running(
        open_session=lambda: open_session(options_for(own_lab)),
        settings=Settings(start="status"),
        timing=ALL_POD_STATES._replace(status_refresh=Timing().status_refresh),
    ) as driven:
        screen = driven.app.screen
        await clock.pass_time(driven, 15)
        await driven.sees(f"✔ {label}")
        for pid in find_processes(own_lab.cluster):
            send_signal(pid, sign)
        daemon = part if label != "Nodes" else "node"

        def has_failed() -> bool:
            return any(read.daemon == daemon for read in screen.session.runner.responsiveness.failed_since(0))

        shown = screen.overview
        while not has_failed():
            clock.step()
            await driven.handled()
            await driven.until(
                lambda: has_failed() or not screen.tasks, "the refresh, or its first failed read"
            )
        screen.update_title()  # as its timer does, while the refresh still waits for other reads
        assert f"✔ {label}" not in driven.text()
        await driven.until(
            lambda: screen.overview.collected is not shown.collected, "the result of that refresh"
        )
        assert f"✔ {label}" not in driven.text()


async def test_the_hung_servers_of_an_idle_database_are_queried_within_25_seconds(
    running: Running, own_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That query fails after five more seconds."""
    clock = ScreenClock(monkeypatch)
    async with running(
        open_session=lambda: open_session(options_for(own_lab)),
        settings=Settings(start="status"),
        timing=ALL_POD_STATES._replace(status_refresh=Timing().status_refresh),
    ) as driven:
        session = driven.app.screen.session
        assert await clock.pass_time(driven, 120, lambda: session.writes["sb"].state)
        known = session.known_leader("sb")
        assert await clock.pass_time(driven, 25, lambda: session.known_leader("sb") is not known)
        await driven.sees("✔ Southbound DB")
        for pid in PARTS["sb"][1](own_lab.cluster):
            send_signal(pid, signal.SIGSTOP)
        for _ in range(round(25 / STEP_SECONDS)):
            clock.step()
            await driven.handled()
            await driven.settled()
        assert "✔ Southbound DB" not in driven.text()


def test_refreshes_pause_while_stuck_servers_refuse_clients_at_once(own_lab: RunningLab) -> None:
    options = replace(options_for(own_lab), timing=replace(PATIENT, slow=STUCK_SECONDS))
    with ExitStack() as stack:
        for index in MEMBERS:
            pid = own_lab.cluster.member_pid(index, "sb")
            send_signal(pid, signal.SIGSTOP)
            fill_listen_queue(stack, f"/proc/{pid}/root/run/ovn/ovnsb_db.ctl")
        session = stack.enter_context(closing(open_session(options)))
        with session.question():
            members = read_overview(session).health.plane.members["sb"]
        assert [STUCK in member.status.problem for member in members] == [True] * 3
        assert session.paused_for


async def test_a_refresh_by_the_user_ends_the_pause(running: Running, running_lab: RunningLab) -> None:
    async with running(
        open_session=lambda: open_session(options_for(running_lab)), settings=Settings(start="status")
    ) as driven:
        await driven.sees("✔ Southbound DB")
        session = driven.app.screen.session
        session.runner.responsiveness.observe(session.leader("sb").pod, role_command("sb"), "", PATIENT.slow)
        assert session.paused_for
        await driven.press("r")
        await driven.until(lambda: driven.app.screen.tasks or not session.paused_for, "the refresh")
        assert not session.paused_for


def fill_listen_queue(stack: ExitStack, path: str) -> None:
    with suppress(BlockingIOError):
        for _ in range(100):
            client = stack.enter_context(socket.socket(socket.AF_UNIX))
            client.setblocking(False)
            client.connect(path)


def refresh(session: Cluster) -> None:
    """Do what one refresh of Status does."""
    with suppress(KoError):
        with session.question():
            overview = read_overview(session)
        with session.question():
            trace_overview(session, overview)
        with session.question():
            read_changes(session)


def live_objects() -> Counter[type]:
    gc.collect()
    return Counter(type(each) for each in gc.get_objects() if type(each) in (Model, Database))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("reads", FAILING_READS)
def test_models_and_databases_are_level_while_reads_fail(
    changed_lab: RunningLab, monkeypatch: pytest.MonkeyPatch, reads: str
) -> None:
    clock = MovedClock(monkeypatch)
    before = live_objects()
    counts = []
    with (
        closing(open_session(options_for(changed_lab))) as session,
        changed_lab.faults.active("http_status", **FAILING_READS[reads]) as fault,
    ):
        for number in range(20):
            changed_lab.cluster.nbctl("--wait=sb", "set", "NB_Global", ".", f"options:round={number}")
            clock.advance(45)
            refresh(session)
            if number % 5 == 4:
                counts.append(live_objects() - before)
        assert fault.hits
    assert all(count[Model] <= 4 for count in counts), (
        counts
    )  # usually 1; 14 if cached errors keep tracebacks
    assert counts[-1][Database] <= max(count[Database] for count in counts[:2]) + 1, counts


def test_automatic_reads_have_their_own_audit_log(
    running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("KO_TUI_STATE", str(tmp_path))
    clock = MovedClock(monkeypatch)
    with closing(open_session(options_for(running_lab))) as session:
        for _ in range(3):
            refresh(session)
            clock.advance(130)
        with pytest.raises(PolicyRefusal):
            session.run(session.ovs(WORKER), ("ovs-vsctl", "del-br", "br-int"))
    assert ["del-br" in line for line in (tmp_path / AUDIT_FILE).read_text().splitlines()] == [True]
    assert "cluster/status" in (tmp_path / AUTOMATIC_FILE).read_text()
