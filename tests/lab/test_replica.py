"""The copy of a live database equals what its leader prints, and stays so by small reads, whatever the members do."""

import random
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.options import SessionTiming
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.replicas import database_size, replicator
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.replicas.followers import find_reader
from ko_tui.backend.access.replicas.replica_cache import cache_path, save_replica
from ko_tui.backend.access.replicas.row_query import QueryFailedError, RowQuery
from ko_tui.backend.access.session import read_only_view
from ko_tui.backend.access.source import ForbiddenError, PodRef
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.ovsdb.rows import parse_table
from tests.lab.command_line import CommandLine
from tests.support.lab.places import until
from tests.support.lab.round_trips import PATIENT
from tests.support.lab.running import RunningLab
from tests.support.moved_clock import MovedClock
from tests.support.replicas import Program, control, program

pytestmark = pytest.mark.lab
MOMENT = 0.001  # a maximum age that has passed at each poll


@pytest.fixture
def lab(changed_lab: RunningLab) -> Iterator[RunningLab]:
    changed_lab.wait_for_raft()
    yield changed_lab
    changed_lab.cluster.nbctl("remove", "NB_Global", ".", "external_ids", "mark")


def write_mark(lab: RunningLab, mark: str) -> None:
    lab.cluster.nbctl("set", "NB_Global", ".", f"external_ids:mark={mark}")


def contents(database: Database) -> dict[str, dict[str, str]]:
    """Return all rows as text, which also has the order of sets and maps."""
    tables = database.tables.items()
    return {name: {row["_uuid"]: repr(sorted(row.items())) for row in table.rows()} for name, table in tables}


def assert_equals_backup(run: Program, name: DatabaseName) -> None:
    def backup() -> dict[str, dict[str, str]]:
        place = run.lab.cluster.central_place(run.lab.cluster.leader(name))
        return contents(loads(place.run(*replicator.backup_argv(name)).stdout.encode(), name))

    until(
        lambda: contents(run.database(name, max_age=0.0)) == backup(), "the copy to equal a backup", 10, 0.2
    )


def random_commands(dice: random.Random) -> list[str]:
    """Return commands that add, change and remove rows, members of sets, pairs of maps and weak references."""
    port = f"dice-{dice.randrange(6)}"
    add = f"--may-exist lsp-add dice {port} --"
    return (
        dice.choice(
            [
                f"{add} lsp-set-addresses {port} 0a:00:00:00:00:0{dice.randrange(9)} unknown",
                f"{add} set Logical_Switch_Port {port} options:k{dice.randrange(3)}={dice.randrange(2)}",
                f"{add} clear Logical_Switch_Port {port} options enabled addresses",
                f"{add} lsp-set-enabled {port} {dice.choice(['enabled', 'disabled'])}",
                f"{add} --id=@p get Logical_Switch_Port {port} -- add Port_Group dice ports @p",
                f"--if-exists lsp-del {port}",
                f"--may-exist acl-add dice to-lport {dice.randrange(3)} tcp drop",
                "--type=switch acl-del dice",
            ]
        )
        .replace("acl-add", "--type=switch acl-add")
        .split()
    )


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("rounds", [2, pytest.param(30, marks=pytest.mark.long)])
def test_the_copy_equals_a_backup_after_random_changes(lab: RunningLab, rounds: int) -> None:
    dice = random.Random(rounds)
    lab.cluster.nbctl("ls-add", "dice", "--", "pg-add", "dice")
    place = lab.cluster.central_place(lab.cluster.leader("nb"))
    try:
        with program(lab) as run:
            for _ in range(rounds):
                run.database("nb", max_age=0.0)
                run.database("sb", max_age=0.0)
                for _ in range(8):
                    place.run("ovn-nbctl", "--", *random_commands(dice))
                assert_equals_backup(run, "nb")
                assert_equals_backup(run, "sb")
            assert run.sent()["gzip"] == 2
    finally:
        lab.cluster.nbctl("ls-del", "dice", "--", "pg-del", "dice")


@pytest.mark.gate
def test_one_download_from_a_follower_and_then_only_what_is_new(lab: RunningLab) -> None:
    with program(lab) as first:
        assert not first.has_database("nb")
        database = first.database("nb")
        assert first.sent() == {
            "cluster/status": 3,
            "gzip": 1,
        }  # one exec probes both servers of the follower
        assert first.copied_member("nb") != lab.cluster.leader("nb")
        assert first.rows("nb", "Logical_Switch").value and not first.sent()
        assert first.database("nb", max_age=0.0) is database
        assert first.sent() == {"cluster/status": 1}
    write_mark(lab, "new")
    with program(lab) as second:
        assert second.has_database("nb") and second.mark() == "new"
        assert second.sent() == {"cluster/status": 1, "tail": 1}


def test_a_compaction_between_two_runs(lab: RunningLab) -> None:
    with program(lab) as first:
        member = first.copied_member("nb")
    write_mark(lab, "compacted")
    with program(lab) as second:
        assert second.mark() == "compacted"  # so the member has applied it
    control(lab.cluster.central_place(member), "ovsdb-server/compact")
    with program(lab) as third:
        assert third.mark() == "compacted" and third.sent()["gzip"] == 1
        assert_equals_backup(third, "nb")


def test_a_screen_limits_its_downloads_and_says_so(lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replicator, "BACKGROUND_BYTES_PER_SECOND", 1)
    with program(lab, is_long_lived=True) as run:
        member = run.copied_member("nb")
        write_mark(lab, "before")
        assert run.mark() == "before"
        control(lab.cluster.central_place(member), "ovsdb-server/compact")
        write_mark(lab, "after")
        with background_work():
            assert run.replica("nb", max_age=0.0).value.doubt
            assert run.rows("nb", "NB_Global").value[0]["external_ids"]["mark"] == "after"
        assert run.sent()["gzip"] == 1
        assert run.mark() == "after"


def test_screens_download_at_different_times_after_a_compaction(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = MovedClock(monkeypatch)
    monkeypatch.setattr(replicator, "MAX_SLEEP_SECONDS", 0.0)
    with ExitStack() as stack:
        waiting = [stack.enter_context(program(lab, is_long_lived=True, no_cache=True)) for _ in range(10)]
        size = max(run.replica("nb").value.size for run in waiting)
        monkeypatch.setattr(replicator, "SPREAD_BYTES_PER_SECOND", size / 1000)  # within 1,000 s
        write_mark(lab, "before")
        for run in waiting:
            assert run.mark() == "before"
        for member in range(3):
            control(lab.cluster.central_place(member), "ovsdb-server/compact")
        write_mark(lab, "after")
        counts = []
        with background_work():
            for _ in range(8):
                waiting = [run for run in waiting if run.replica("nb", max_age=0.0).value.doubt]
                counts.append(len(waiting))
                clock.advance(200)
    assert counts[-1] == 0 and len(set(counts)) > 2


def test_sessions_share_the_followers(lab: RunningLab) -> None:
    readers = set()
    for seed in range(8):
        with program(lab) as run:
            run.seed = seed
            readers.add(run.member(find_reader(run, "sb")))
    assert readers == {0, 1, 2} - {lab.cluster.leader("sb")}


def test_a_large_database_is_not_read_through_its_server(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch, line: CommandLine, tmp_path: Path
) -> None:
    monkeypatch.setattr(database_size, "SECONDS_PER_CELL", 1.0)
    with program(lab, mode=STRICT) as run:
        with pytest.raises(database_size.DatabaseTooLargeError) as refusal:
            run.database("sb")
        assert "--read-only-strict" in refusal.value.what and not run.sent()["backup"]
    before = len(lab.audit)
    saved = tmp_path / "nb.db"
    assert line(lab, "nb", "backup", str(saved)).status == 0
    assert not any("command=backup" in request.query for request in list(lab.audit)[before:])
    with program(lab) as run:
        assert contents(loads(saved.read_bytes(), "nb")) == contents(run.database("nb"))


def test_a_command_never_puts_off_a_download(lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    """``pods`` reads as background work, and the MCP server keeps its copy between calls."""
    monkeypatch.setattr(replicator, "BACKGROUND_BYTES_PER_SECOND", 1)
    with program(lab) as run, background_work():
        member = run.copied_member("nb")
        control(lab.cluster.central_place(member), "ovsdb-server/compact")
        write_mark(lab, "after")
        assert run.mark() == "after"


def test_a_query_on_a_screen_updates_an_old_simulator(lab: RunningLab) -> None:
    with program(lab, is_long_lived=True) as run:
        load_simulator(run)
        for key, cached in list(run.cache._values.items()):
            run.cache._values[key] = Cached(cached.value, cached.taken_at - 200)
        assert load_simulator(read_only_view(run)).age < 200


@pytest.mark.gate
def test_a_screen_sends_nothing_until_a_write(lab: RunningLab) -> None:
    def poll() -> str:
        run.leader("nb", max_age=MOMENT)
        run.rows("sb", "Chassis", ("name",), max_age=MOMENT)
        run.leader("sb", max_age=MOMENT)
        return str(run.rows("nb", "NB_Global", max_age=MOMENT).value[0]["external_ids"].get("mark"))

    def is_quiet() -> bool:
        poll()
        return not run.sent()

    with program(lab, is_long_lived=True) as run, background_work():
        run.database("nb")
        until(is_quiet, "polls without a command")
        write_mark(lab, "rung")
        until(lambda: poll() == "rung", "the write to be seen", 10)
        until(is_quiet, "polls without a command")
        before = run.database("nb").table("NB_Global")
        write_mark(lab, "early")
        until(
            lambda: run.database("nb", max_age=60.0).table("NB_Global") is not before, "an early update", 10
        )
        until(is_quiet, "polls without a command")
        run.cache.renew()
        assert not is_quiet()
    until(lambda: not tails(lab), "the commands in the pods to end")


def tails(lab: RunningLab) -> list[int]:
    """Return the processes that follow a database file."""
    pids = []
    for pid in (pid for index in range(3) for pid in lab.cluster.central_place(index).pids()):
        with suppress(OSError):
            if Path(f"/proc/{pid}/cmdline").read_bytes().startswith(b"tail\0"):
                pids.append(pid)
    return pids


def test_a_new_leader_needs_no_download(lab: RunningLab) -> None:
    with program(lab) as run:
        run.database("nb")
        old = lab.cluster.leader("nb")
        control(lab.cluster.central_place(old), "cluster/failure-test", "transfer-leadership")
        until(lambda: lab.cluster.role(old, "nb") == "follower", "the leader to step down")
        write_mark(lab, "moved")
        assert run.mark() == "moved" and run.sent()["gzip"] == 1


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("fault", ["killed", "frozen"])
def test_a_stopped_follower_is_not_used(lab: RunningLab, fault: str) -> None:
    cluster = lab.cluster
    timing = SessionTiming() if fault == "frozen" else PATIENT
    with program(lab, timing=timing) as copying, program(lab, no_cache=True, timing=timing) as querying:
        member = copying.copied_member("nb")
        assert querying.member(find_reader(querying, "nb")) == member
        pid = cluster.member_pid(member, "nb")
        if fault == "frozen":
            cluster.freeze(pid)
        else:
            cluster.kill_raft_member(member, "nb")
        try:
            write_mark(lab, fault)
            [row] = querying.rows("nb", "NB_Global", max_age=0.0 if fault == "frozen" else 10.0).value
            assert row["external_ids"]["mark"] == copying.mark() == fault
            assert copying.copied_member("nb") not in (member, cluster.leader("nb"))
        finally:
            if fault == "frozen":
                cluster.thaw(pid)
            else:
                cluster.start_raft_member(member, "nb")
            lab.wait_for_raft()


def test_without_quorum_the_copy_is_in_doubt(lab: RunningLab) -> None:
    cluster = lab.cluster
    with program(lab) as run:
        survivor = run.copied_member("nb")
        others = {0, 1, 2} - {survivor}
        for member in others:
            cluster.kill_raft_member(member, "nb")
        try:
            assert run.replica("nb", max_age=0.0).value.doubt
        finally:
            for member in others:
                cluster.start_raft_member(member, "nb")
            lab.wait_for_raft()
        assert not run.replica("nb", max_age=0.0).value.doubt


def test_a_conversion_of_the_schema(lab: RunningLab) -> None:
    place = lab.cluster.central_place(lab.cluster.leader("nb"))
    socket = "unix:/var/run/ovn/ovnnb_db.sock"
    column = '"Address_Set":{"columns":{'
    with program(lab) as run:
        run.database("nb")
        original = place.run("ovsdb-client", "get-schema", socket, SCHEMA["nb"]).stdout
        for schema in (original.replace(column, column + '"added":{"type":"string"},'), original):
            place.path("/etc/ovn/schema").write_text(schema)
            place.run("ovsdb-client", "convert", socket, "/etc/ovn/schema")
            assert_equals_backup(run, "nb")
            assert ("added" in run.database("nb").table("Address_Set").columns) == (schema != original)


def test_a_damaged_cache_is_replaced(lab: RunningLab) -> None:
    with program(lab) as first:
        first.database("nb")
        path = cache_path(first.info, first.options, "nb")
    path.write_bytes(path.read_bytes().replace(b"ovn-default", b"ovn-damaged"))
    with program(lab) as second:
        assert_equals_backup(second, "nb")
        assert second.sent()["gzip"] == 1
    assert b"ovn-damaged" not in path.read_bytes()


def test_the_cache_of_another_cluster_at_the_same_address(lab: RunningLab, running_lab: RunningLab) -> None:
    with program(running_lab) as old, program(lab) as rebuilt:
        replica = old.replica("nb").value
        assert replica.file is not None
        file = replace(replica.file, pod=find_reader(rebuilt, "nb"))
        save_replica(cache_path(rebuilt.info, rebuilt.options, "nb"), replace(replica, file=file))
        assert rebuilt.has_database("nb")
        assert_equals_backup(rebuilt, "nb")


def test_an_older_admission_policy_without_query(lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    def send(pod: PodRef, argv: tuple[str, ...], **options: Any) -> CommandRun:
        if "query" in argv:
            raise ForbiddenError("ko-tui: this is not a known read-only command.")
        return run.runner.run(pod, argv, **options)

    with program(lab) as run:
        monkeypatch.setattr(run, "run", send)
        assert run.rows("nb", "Logical_Switch", ("name",), record="join").value == [{"name": "join"}]


@pytest.mark.parametrize(("options", "kind"), [({"no_cache": True}, "gzip"), ({"mode": "strict"}, "backup")])
def test_no_cache_and_strict_mode_write_no_file(
    lab: RunningLab, cache_home: Path, options: dict[str, Any], kind: str
) -> None:
    with program(lab, **options) as run:
        assert run.database("nb") is run.database("nb", max_age=0.0)
        others = {"cluster/status": 4} if kind == "gzip" else {"cluster/status": 3, "memory/show": 1}
        assert run.sent() == {kind: 1, **others}
        write_mark(lab, kind)
        assert run.mark() == kind
    assert not (cache_home / "ko-tui" / "databases").exists()


def test_programs_at_the_same_time(lab: RunningLab, cache_home: Path) -> None:
    command = [sys.executable, "-m", "ko_tui", "--kubeconfig", str(lab.kubeconfig), "--context", "admin"]
    command += ["trace", "default/client", "default/server", "icmp", "--engine", "local"]
    programs = [subprocess.Popen(command, stdout=subprocess.DEVNULL) for _ in range(3)]
    assert [started.wait(60) for started in programs] == [0, 0, 0]
    assert not list((cache_home / "ko-tui" / "databases").glob(".*"))
    with program(lab) as run:
        assert_equals_backup(run, "sb")
        assert "gzip" not in run.sent()


QUERIES = (
    RowQuery("nb", "Logical_Switch"),
    RowQuery("nb", "Logical_Switch", ("name", "load_balancer"), record="ovn-default"),
    RowQuery("nb", "Logical_Switch_Port", ("type",)),
    RowQuery("nb", "Logical_Switch_Port", ("name", "tag"), ('type!=""',)),
    RowQuery("nb", "Logical_Switch_Port", ("name", "up"), ("port_security!=[]", "up=true")),
    RowQuery("nb", "Logical_Switch_Port", (), ('external_ids:pod="default/client"',)),
    RowQuery("nb", "Logical_Router_Port", ("name",), ('networks{>=}"10.16.0.1/16"',)),
    RowQuery("nb", "Logical_Switch_Port", ("addresses",), ('name="client.default"',)),
    RowQuery("nb", "ACL", ("match",), ("priority=3000", "direction=to-lport")),
)


def test_small_queries_take_one_exec_and_equal_the_tool_and_the_copy(lab: RunningLab) -> None:
    with program(lab) as run:
        queried = run.select(QUERIES)
        [exec_] = (command for command in run.runs if "query" in command.argv)
        assert run.member(exec_.pod) != lab.cluster.leader("nb")
        assert run.sent() == {"cluster/status": 3, "query": 1}
        with pytest.raises(QueryFailedError):
            run.rows("nb", "No_Such_Table", ("name",))
        run.database("nb")
        with pytest.raises(QueryFailedError):
            run.rows("nb", "No_Such_Table", ("name",))
        copied = run.select(QUERIES)
    place = lab.cluster.central_place(lab.cluster.leader("nb"))
    for query, from_server, from_copy in zip(QUERIES, queried, copied, strict=True):
        columns = [f"--columns={','.join(query.columns)}"] if query.columns else []
        command = ("list", query.table, query.record) if query.record else ("find", query.table, *query.where)
        printed = parse_table(place.run("ovn-nbctl", "--format=json", *columns, *command).stdout)
        assert printed, query
        expected = sorted(map(repr, printed))
        assert sorted(map(repr, from_server.value)) == sorted(map(repr, from_copy.value)) == expected, query
