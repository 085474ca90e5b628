"""The lead of a database moves between the question who leads and the command, or while it runs."""

import hashlib
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster import connection as leading
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.runner import CommandRun, CommandRunner
from ko_tui.backend.access.cluster.tool_calls import prepare_call
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import Cancel, ExecCancelledError
from ko_tui.backend.commands.ko.database.backup import backup
from ko_tui.backend.commands.ko.tools.run import run_tool
from ko_tui.backend.model.flows.logical import logical_flows
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from tests.integration.source_lab import opened
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.moved_clock import MovedClock
from tests.support.stored_flows import stored_flows
lazy from tests.support.lab.topology import NODES

pytestmark = pytest.mark.lab
LINE = "default/client default/server icmp"
WORDS = {
    "nb": ("ovn-nbctl", ["nbctl", "--bare", "--columns=name", "list", "Logical_Router"], "ovn-cluster"),
    "sb": ("ovn-sbctl", ["sbctl", "--bare", "--columns=hostname", "list", "Chassis"], "kube-ovn-worker"),
}


class Moving:
    """A lab whose leaders move on request, and a session on it that has the old ones in mind."""

    def __init__(self, lab: RunningLab, session: Cluster, ran: list[CommandRun]) -> None:
        self.lab, self.session, self.ran = lab, session, ran

    def move(self, database: DatabaseName) -> int:
        """The leader hands its role to another member, as before it writes a snapshot; gives the new one's index."""
        cluster = self.lab.cluster
        before = cluster.leader(database)
        socket = f"/var/run/ovn/ovn{database}_db.ctl"
        cluster.central_place(before).run(
            "ovn-appctl", "-t", socket, "cluster/failure-test", "transfer-leadership"
        )
        until(lambda: cluster.role(before, database) == "follower", "the leader to step down")
        return cluster.leader(database)

    def pod(self, index: int) -> str:
        """The ovn-central pod of a member."""
        pods = self.lab.server.store.all(self.lab.server.controllers.pods, "kube-system")[0]
        (found,) = (
            p.name
            for p in pods
            if p.labels.get("app") == "ovn-central" and p.fields.get("spec.nodeName") == NODES[index].name
        )
        return found

    def of(self, tool: str) -> list[CommandRun]:
        return [run for run in self.ran if run.tool == tool]


@pytest.fixture
def moving(changed_lab: RunningLab) -> Iterator[Moving]:
    ran: list[CommandRun] = []
    with opened(changed_lab) as source:
        session = Cluster(source, SessionOptions(), audit=lambda run, _a, _r: ran.append(run))
        yield Moving(changed_lab, session, ran)
        session.close()
    changed_lab.faults.clear()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("database", ["nb", "sb"])
def test_a_tool_follows_and_says_nothing_of_the_way(moving: Moving, database: DatabaseName) -> None:
    tool, words, shown = WORDS[database]
    old = moving.session.leader(database).pod
    new = moving.pod(moving.move(database))
    out, err = bytearray(), bytearray()
    done = run_tool(moving.session, prepare_call(words), on_stdout=out.extend, on_stderr=err.extend)
    assert done.exit_code == 0 and shown in out.decode() and not err
    assert [run.pod.name for run in moving.of(tool)] == [old.name, new] != [new, new]


@pytest.mark.gate
def test_rows_and_a_trace_follow(moving: Moving) -> None:
    session = moving.session
    plan = prepare_trace(session, parse_line(LINE))
    session.leader("nb")
    for database in ("nb", "sb"):
        moving.move(database)
    assert trace_whole_path(session, plan).explained.effect is Effect.PASSES
    assert session.rows("nb", "Logical_Router", ("name",)).value
    [traced] = moving.of("ovn-trace")  # it runs on any current member, so it is not repeated
    assert traced.exit_code == 0 and "--no-leader-only" in traced.argv
    assert {run.exit_code for run in moving.of("ovsdb-client")} == {0}


def test_a_write_is_not_run_twice(moving: Moving) -> None:
    audit = lambda run, _allowed, _reason: moving.ran.append(run)  # noqa: E731
    moving.session.runner = CommandRunner(moving.session.source, audit=audit, mode="allow-write")
    moving.session.leader("nb")
    new = moving.pod(moving.move("nb"))
    call = prepare_call(["nbctl", "set", "NB_Global", ".", "external_ids:moved=1"], "allow-write")
    assert call.decision.writes
    assert run_tool(moving.session, call).exit_code == 0
    before, after = moving.of("ovn-nbctl")
    assert before.is_unsent and after.pod.name == new
    moving.lab.cluster.nbctl("remove", "NB_Global", ".", "external_ids", "moved")


def test_a_backup_is_taken_again_where_the_lead_went(moving: Moving, tmp_path: Path) -> None:
    """ovsdb-client asks nobody for its role: without another look a follower's answer would pass for the leader's."""
    session, moved = moving.session, []

    def progress(_size: int) -> None:
        if not moved:
            moved.append(moving.pod(moving.move("nb")))

    old = session.leader("nb").pod.name
    done = backup(session, "nb", tmp_path / "saved.db", on_progress=progress)
    assert [run.pod.name for run in moving.of("ovsdb-client")] == [old, moved[0]]
    assert done.certain
    assert done.sha256 == hashlib.sha256(done.path.read_bytes()).hexdigest()
    assert done.size == done.path.stat().st_size


def test_a_lead_that_goes_on_moving_is_said(moving: Moving, tmp_path: Path) -> None:
    runs = lambda: len(moving.of("ovsdb-client"))  # noqa: E731
    seen: list[int] = []

    def progress(_size: int) -> None:
        if runs() not in seen:
            seen.append(runs())
            moving.move("nb")

    done = backup(moving.session, "nb", tmp_path / "saved.db", on_progress=progress)
    assert not done.certain and "changed during the backup" in done.why and runs() == 2


def test_a_leader_that_dies_under_a_trace(moving: Moving) -> None:
    """Its pod stays and says nothing more: the election is waited for, and the trace is the whole one."""
    session, cluster = moving.session, moving.lab.cluster
    plan = prepare_trace(session, parse_line(LINE))
    session.leader("sb")
    dead = cluster.leader("sb")
    cluster.kill_raft_member(dead, "sb")
    try:
        result = trace_whole_path(session, plan)
        assert result.explained.effect is Effect.PASSES
        assert not [note for note in result.explained.notes if "out of date" in note]
        assert result.leg.commands[-1].pod.name != moving.pod(dead)
    finally:
        cluster.start_raft_member(dead, "sb")


def test_a_cut_in_the_middle_of_a_list_is_never_half_a_list(moving: Moving) -> None:
    """The stream breaks once: what came before is dropped, and the whole comes from another member."""
    moving.session.options = SessionOptions(no_cache=True)
    with moving.lab.faults.active("cut_stream", command="gzip", after=30_000, times=1) as fault:
        again = stored_flows(logical_flows(moving.session, "ovn-cluster").value, "ovn-cluster")
    whole = moving.lab.cluster.sbctl("lflow-list", "ovn-cluster").count("\n  table=")
    assert fault.hits == 1 and len(again) == whole > 100


def test_what_was_shown_is_not_shown_twice(moving: Moving) -> None:
    """A tool's output went to the person already when the stream broke: an error, and no second output behind it."""
    out = bytearray()
    call = prepare_call(["sbctl", "lflow-list"])
    with (
        moving.lab.faults.active("cut_stream", command="lflow-list", after=30_000),
        pytest.raises(Exception, match="was interrupted"),
    ):
        run_tool(moving.session, call, on_stdout=out.extend)
    assert out and len(moving.of("ovn-sbctl")) == 1


def test_waiting_for_an_election_is_cancelled_at_once(
    moving: Moving, monkeypatch: pytest.MonkeyPatch
) -> None:
    session, cluster = moving.session, moving.lab.cluster
    others = set(threading.enumerate())
    plan = prepare_trace(session, parse_line(LINE))
    session.leader("sb")
    MovedClock(monkeypatch).advance(-600)  # however long the next steps take, that leader stays cached
    dead = [cluster.leader("sb")]
    dead.append((dead[0] + 1) % 3)
    monkeypatch.setattr(leading, "ELECTION_SECONDS", 600.0)
    cancel = Cancel()
    ended: list[object] = []

    def trace() -> None:
        try:
            ended.append(trace_whole_path(session, plan, cancel=cancel))
        except ExecCancelledError as error:
            ended.append(error)

    for index in dead:
        cluster.kill_raft_member(index, "sb")
    try:
        tracing = threading.Thread(target=trace)
        tracing.start()
        until(lambda: moving.of("ovn-trace"), "the first ovn-trace to be turned away")
        cancel.cancel()
        tracing.join(30)
        # An error, or what the remaining server's data told before that.
        assert not tracing.is_alive() and ended
        # What was read beside the trace waits too, and would keep the program from ending.
        session.close()
        until(
            lambda: not [t for t in set(threading.enumerate()) - others if t.name.startswith("ko-session")],
            "what runs beside the trace to end",
        )
    finally:
        for index in dead:
            cluster.start_raft_member(index, "sb")
    cluster.leader("sb")
