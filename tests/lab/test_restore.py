"""A northbound database that is really broken, restored for real; ko-tui killed in every step; and all of it undone."""

import json
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing, nullcontext
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.rbac import rbac_objects
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.ko.database.backup import backup
from ko_tui.backend.commands.ko.database.restore.plan import plan_restore
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.commands.temporary.leftovers import find_leftovers
from ko_tui.backend.model.facts.restore_journal import STEPS, RestoreJournal, load
from ko_tui.cli.entry import main
from tests.support.interrupted_writes import Interrupter
from tests.support.lab.api.store import Entry
from tests.support.lab.places import end, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NAMESPACE, NODES
from tests.support.rbac_resources import RBAC
from tests.unit.restore_model import record, uuid

pytestmark = pytest.mark.lab
NB = "/etc/ovn/ovnnb_db.db"
JUNK = b"inconsistent data\n" * 100
CLIENT, SERVER = "default/client", "10.16.0.12"


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    """A lab of its own, broken and restored by one test after the other."""
    with RunningLab() as running:
        yield running


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return tmp_path / "state"


def words(lab: RunningLab, *more: str) -> list[str]:
    base = ["nb", "restore", "--kubeconfig", str(lab.kubeconfig), "--context", "admin", "--allow-write"]
    return [*base, "--yes", "admin", *more]


def journal(state: Path) -> RestoreJournal:
    (path,) = (state / "ko-tui" / "restore").glob("*.json")
    found = load(path)
    assert found is not None
    return found


def opened(lab: RunningLab) -> Cluster:
    return open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))


def saved(lab: RunningLab, path: Path) -> Path:
    session = opened(lab)
    try:
        return backup(session, "nb", path).path
    finally:
        session.close()


def switches(lab: RunningLab) -> list[str]:
    return sorted(lab.cluster.nbctl("--bare", "--columns=name", "list", "Logical_Switch").split())


def break_member(lab: RunningLab, index: int) -> None:
    end([pid for pid in (lab.cluster.member_pid(index, "nb"),) if pid])
    lab.cluster.central_place(index).path(NB).write_bytes(JUNK)


def works(lab: RunningLab, port: str) -> None:
    """Three members, one leads; what is written reaches every node, and packets go."""
    until(
        lambda: (
            sorted(lab.cluster.role(i, "nb") for i in range(3)) == ["follower", "follower", "leader"]
            and sorted(lab.cluster.role(i, "sb") for i in range(3)) == ["follower", "follower", "leader"]
        ),
        "both databases to be whole",
    )
    lab.cluster.nbctl("--wait=hv", "lsp-add", "ovn-default", port, seconds=40)
    assert port in lab.cluster.sbctl("--bare", "--columns=logical_port", "list", "Port_Binding").split()
    assert sorted(lab.cluster.northd(i) for i in range(3)) == ["active", "standby", "standby"]
    until(lambda: lab.cluster.ping(CLIENT, SERVER), "a ping between pods")


def pods(lab: RunningLab, app: str) -> list[Entry]:
    found = lab.server.store.all(lab.server.controllers.pods, NAMESPACE)[0]
    return [p for p in found if p.labels.get("app") == app]


def own_pods(lab: RunningLab) -> list[Entry]:
    return pods(lab, "ko-tui-restore")


def kill_in(lab: RunningLab, step: str, *more: str) -> str:
    """Run the command as a process and SIGKILL it as soon as it says that it is at ``step``."""
    argv = [sys.executable, "-m", "ko_tui", *words(lab, *more)]
    said = ""
    with subprocess.Popen(argv, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as process:
        assert process.stderr is not None
        for line in process.stderr:
            said += line
            if line.rstrip().endswith(f" {step} ...") or line.rstrip() == f"{step} ...":
                process.send_signal(signal.SIGKILL)
                break
    assert process.returncode == -signal.SIGKILL, said
    return said


def interrupt_in(lab: RunningLab, step: str) -> None:
    """Resume it, and press Ctrl-C twice in ``step`` while the API server is slow."""
    argv = [sys.executable, "-m", "ko_tui", *words(lab, "--resume")]
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as process:
        assert process.stderr is not None
        while not process.stderr.readline().endswith(f" {step} ...\n"):
            assert process.poll() is None
        with lab.faults.active("latency", seconds=1000):
            process.send_signal(signal.SIGINT)
            process.send_signal(signal.SIGINT)
            said = process.stderr.read()
    assert process.returncode in (3, 130) and "--resume" in said, said


@pytest.mark.gate
def test_a_broken_database_is_restored_from_a_backup(
    lab: RunningLab, state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = saved(lab, tmp_path / "nb.backup")
    before = switches(lab)
    for index in range(3):
        break_member(lab, index)
    assert not any(lab.cluster.role(index, "nb") for index in range(3))
    # Without a file there is nothing to restore from, and that is said before anything is touched.
    assert main(words(lab)) == 2
    assert "No member's file can be used" in capsys.readouterr().err
    assert lab.get("Deployment", "ovn-central", NAMESPACE)["spec"]["replicas"] == 3

    # With the rights that ko-tui rbac --operator prints, and no others.
    admin = open_live(str(lab.kubeconfig), "admin")
    for item in rbac_objects("operator"):
        admin.create(RBAC[item["kind"]], item["metadata"].get("namespace", ""), item)
    admin.close()
    operator = ("--as", "ops", "--as-group", "ko-tui:operator")
    assert main(words(lab, *operator, str(file))) == 0, capsys.readouterr().err
    said = capsys.readouterr()
    assert switches(lab) == before
    works(lab, "after-the-restore")
    done = journal(state)
    assert done.ended == "restored" and done.done == list(STEPS)
    for index, node in enumerate(NODES):
        # What was broken is kept twice: here, and beside it on the node. Both are named.
        assert (done.kept / f"{node.name}-ovnnb_db.db").read_bytes() == JUNK
        place = lab.cluster.central_place(index)
        assert place.path(f"{NB}.ko-{done.stamp}").read_bytes() == JUNK
        assert not list(place.path("/etc/ovn").glob("*ko-restore-*"))
    assert str(done.kept) in said.out and f"*.ko-{done.stamp}" in said.out
    until(lambda: not own_pods(lab), "ko-tui's pods to go")
    assert main(words(lab, "--status")) == 0
    assert main(words(lab, "--resume")) == 2


def test_it_goes_on_after_sigkill_in_every_step(
    lab: RunningLab, state: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """From the one member that is left."""
    lab.cluster.nbctl("ls-add", "only-the-members-know")
    # As older releases have it: ovs pods are only replaced when somebody deletes them.
    lab.patch(
        "DaemonSet",
        "ovs-ovn",
        NAMESPACE,
        lambda item: item["spec"].update(updateStrategy={"type": "OnDelete"}),
    )
    old = {p.name for p in pods(lab, "ovs")}
    before = switches(lab)
    end([lab.cluster.member_pid(2, "nb")])  # it stays whole, but nobody asks it
    for index in (0, 1):
        break_member(lab, index)
    for number, step in enumerate(STEPS):
        # While ovn-central is waited for, the API server is away for a moment.
        away = lab.faults.active("http_status", code=503, path="deployments/ovn-central", verb="get", times=2)
        with away if step == "verify" else nullcontext() as fault:
            kill_in(lab, step, *(["--resume"] if number else []))
        assert fault is None or fault.hits == 2
        if step == "keep":
            interrupt_in(lab, step)
        now = journal(state)
        assert not now.ended and now.begun(step)
        assert set(now.done) >= set(STEPS[:number])
        assert main(words(lab, "--status")) == 1
        assert "--resume" in capsys.readouterr().out
        if step == "set aside":
            session = opened(lab)
            first, second = collect_health(session, StatusScope(queried="none")).findings[:2]
            assert (first.key, second.key) == ("restore.stopped", "central.stopped")
            assert "'set aside'" in first.title and "--resume" in first.next_step
            with monkeypatch.context() as elsewhere:
                elsewhere.setenv("XDG_STATE_HOME", str(state / "of-another-machine"))
                assert "restore.under_way" in [
                    f.key for f in collect_health(session, StatusScope(queried="none")).findings
                ]
            assert main(["explain", "--match", "ip4", "--check"]) == 0
            assert "stopped at 'set aside'" in capsys.readouterr().err, "every command tells of it"
            left = [found for found in find_leftovers(session) if found.operation == "restore"]
            session.close()
            assert len(left) == 1 and len(left[0].objects) == 3, (
                "what a killed one leaves is found like all else"
            )
        if number == 3:
            assert main(words(lab)) == 2, "a second one is not begun over it"
            assert "in progress" in capsys.readouterr().err
    assert main(words(lab, "--resume")) == 0, capsys.readouterr().err
    assert journal(state).source == NODES[2].name
    assert switches(lab) == before
    works(lab, "after-the-kills")
    assert len(pods(lab, "ovs")) == 3 and not old & {p.name for p in pods(lab, "ovs")}
    until(lambda: not own_pods(lab), "ko-tui's pods to go")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("step", ["stop", "verify"])
def test_it_is_undone_after_sigkill(lab: RunningLab, state: Path, tmp_path: Path, step: str) -> None:
    file = saved(lab, tmp_path / "nb.backup")
    lab.cluster.nbctl("ls-add", f"after-the-backup-{step}")
    before = switches(lab)
    kill_in(lab, step, str(file))
    if step == "verify":
        kill_in(lab, "put back", "--abort")  # the undoing itself, too
    assert main(words(lab, "--abort")) == 0
    assert journal(state).ended == "put back"
    until(lambda: "leader" in [lab.cluster.role(i, "nb") for i in range(3)], "a leader")
    assert switches(lab) == before
    until(lambda: not own_pods(lab), "ko-tui's pods to go")
    if step == "verify":
        works(lab, "after-undoing")


def test_what_cannot_be_done_is_refused_before_anything_is_touched(
    lab: RunningLab, state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = saved(lab, tmp_path / "nb.backup")
    junk = tmp_path / "junk"
    junk.write_bytes(JUNK)
    assert main(words(lab, str(junk))) == 2
    assert "not a complete NB database" in capsys.readouterr().err
    cut = tmp_path / "cut"
    cut.write_bytes(file.read_bytes()[:-10])
    assert main(words(lab, str(cut))) == 2
    other = [w if w != "admin" else "another" for w in words(lab, str(file))]
    other[other.index("--context") + 1] = "admin"
    assert main(other) == 2
    assert "No changes were made" in capsys.readouterr().err
    reader = [w if w != "admin" else "reader" for w in words(lab, str(file))]
    assert main(reader) == 2
    assert "patch deployments/scale" in capsys.readouterr().err
    assert not (state / "ko-tui" / "restore").exists() or not list(
        (state / "ko-tui" / "restore").glob("*.json")
    )
    until(lambda: not own_pods(lab), "ko-tui's pods to go")
    assert lab.get("Deployment", "ovn-central", NAMESPACE)["spec"]["replicas"] == 3


def test_file_that_ovsdb_rejects_leaves_central_running(lab: RunningLab, state: Path, tmp_path: Path) -> None:
    file = saved(lab, tmp_path / "nb.backup")
    dangling = {"Logical_Switch": {uuid(1): {"name": "dangling", "ports": ["uuid", uuid(2)]}}}
    file.write_bytes(file.read_bytes() + record("JSON", dangling))
    servers = [lab.cluster.member_pid(index, "nb") for index in range(3)]
    assert main(words(lab, str(file))) == 3
    assert journal(state).following == "prepare"
    assert main(words(lab, "--abort")) == 0
    assert [lab.cluster.member_pid(index, "nb") for index in range(3)] == servers


def test_each_kind_of_write_is_interrupted_and_resumed(
    lab: RunningLab,
    state: Path,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    interrupted: list[str] = []

    def is_new(sent: Sequence[str]) -> bool:
        kind = f"{journal(state).following}: {sent[-1].split()[0]}"
        is_cleanup = journal(state).events[-1].what == "failed"
        if kind in interrupted or is_cleanup:
            return False
        interrupted.append(kind)
        return True

    arguments = [str(saved(lab, tmp_path / "nb.backup"))]
    writes = Interrupter(monkeypatch, is_new)
    while main(words(lab, *arguments)):
        messages = capsys.readouterr().err
        assert messages.count("may have been made") == 1 and "restore --resume" in messages, messages
        arguments = ["--resume"]
    assert {"stop: patch", "set aside: mv", "place: mv", "start: patch", "restart ovs: patch"} < set(
        interrupted
    )
    assert writes.unlogged == []
    works(lab, "after-interrupts")


def discard_write(lab: RunningLab, command: str, folder: Path) -> tuple[Path, Path]:
    """Write without a quorum. Return the leader's file right after that, and after a new leader replaced the entry."""
    cluster = lab.cluster
    leader = cluster.leader("nb")
    followers = [index for index in range(3) if index != leader]
    place = cluster.central_place(leader)
    end([cluster.member_pid(index, "nb") for index in followers])
    assert place.run("ovn-nbctl", "--timeout=2", *command.split(), check=False).returncode
    cluster.kill_raft_member(leader, "nb")
    pending = Path(shutil.copy(place.path(NB), folder / "pending.db"))
    for index in followers:
        cluster.start_raft_member(index, "nb")
    cluster.nbctl("ls-add", folder.name)
    cluster.start_raft_member(leader, "nb")
    until(lambda: folder.name.encode() in place.path(NB).read_bytes(), "the old leader to catch up")
    return pending, Path(shutil.copy(place.path(NB), folder / "replaced.db"))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", ["lsp-set-enabled server.default disabled", "lsp-del server.default"])
def test_discarded_write_is_not_restored(
    lab: RunningLab, state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], command: str
) -> None:
    pending, replaced = discard_write(lab, command, tmp_path)
    assert command.encode() in replaced.read_bytes()
    assert main(words(lab, str(replaced))) == 0
    assert lab.cluster.nbctl("lsp-get-enabled", "server.default").strip() == "enabled"
    works(lab, f"after-{tmp_path.name}")
    capsys.readouterr()
    main(["--snapshot", str(pending), "changes", "--all", "--json"])
    assert json.loads(capsys.readouterr().out)["changes"][0]["maybe_uncommitted"]
    with closing(opened(lab)) as session:
        assert "committed" in plan_restore(session, pending).effect
