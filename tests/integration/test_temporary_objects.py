"""What is made in a cluster for a while: noted before, labelled, always removed, and found when it was not."""

import json
import os
import pty
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS, SERVICES, ApiUnavailableError
from ko_tui.backend.commands.temporary.journal import read_journals
from ko_tui.backend.commands.temporary.leftovers import find_leftovers, remove_leftovers
from ko_tui.backend.commands.temporary.manifests import (
    MANAGED_BY_LABEL,
    MANAGER,
    RUN_LABEL,
    UNTIL_ANNOTATION,
    pod_manifest,
)
from ko_tui.backend.commands.temporary.run import TemporaryObjects
from ko_tui.cli.entry import main
from ko_tui.errors import PolicyRefusal
from tests.support.folders import ROOT
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.lab.topology import NAMESPACE, WORKER


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path / "ko-tui" / "created"


@pytest.fixture
def session(own_api: ApiOnlyLab) -> Iterator[Cluster]:
    opened = open_session(SessionOptions(str(own_api.kubeconfig), "admin", mode="allow-write"))
    yield opened
    opened.close()


def words(lab: ApiOnlyLab, *more: str) -> list[str]:
    return [*more[:1], "--kubeconfig", str(lab.kubeconfig), "--context", "admin", *more[1:]]


def ours(lab: ApiOnlyLab) -> list[str]:
    found = []
    for kind in ("Pod", "Service", "DaemonSet"):
        entries = lab.server.store.all(lab.server.catalogue.of(kind), NAMESPACE)[0]
        found += [e.name for e in entries if e.labels.get(MANAGED_BY_LABEL) == MANAGER]
    return sorted(found)


def make_pod(made: TemporaryObjects) -> KubeObject:
    return made.create(PODS, pod_manifest(made.name("client"), "image", ("sleep", "60"), 60, nodeName=WORKER))


def make_two(made: TemporaryObjects) -> None:
    make_pod(made)
    spec = {"selector": made.labels(), "ports": [{"port": 80}]}
    made.create(
        SERVICES,
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": made.name("server")}, "spec": spec},
    )


def test_it_is_noted_before_it_is_made_and_gone_at_the_end(
    own_api: ApiOnlyLab, session: Cluster, state: Path
) -> None:
    seen: list[tuple[str, list[str], set[str]]] = []

    def heard(text: str) -> None:
        if text.startswith("creating"):
            (path,) = state.glob("*.json")
            noted = [thing["name"] for thing in json.loads(path.read_bytes())["things"]]
            seen.append((text.split("/")[-1], noted, read_journals()[1]))
            assert text.split("/")[-1] not in ours(own_api)

    with TemporaryObjects(session, "diagnose", on_text=heard) as made:
        make_two(made)
        names = [name for name, _, _ in seen]
        assert sorted(names) == ours(own_api)
        assert [noted for _, noted, _ in seen] == [names[:1], names]
        assert all(alive == {made.run} for *_, alive in seen), "a run under way is no leftover"
        assert find_leftovers(session) == []
        pod = session.source.get(PODS, NAMESPACE, names[0])
        assert pod.labels[RUN_LABEL] == made.run and pod.annotations[UNTIL_ANNOTATION]
    assert made.left == [] and ours(own_api) == [] and list(state.iterdir()) == []


def test_it_is_removed_when_the_work_fails(own_api: ApiOnlyLab, session: Cluster, state: Path) -> None:
    with pytest.raises(ZeroDivisionError), TemporaryObjects(session, "diagnose") as made:
        make_two(made)
        _ = 1 // 0
    assert ours(own_api) == [] and list(state.iterdir()) == []


def test_an_api_server_that_is_away_for_a_while(own_api: ApiOnlyLab, session: Cluster) -> None:
    heard: list[str] = []
    with TemporaryObjects(session, "diagnose", on_text=heard.append) as made:
        make_two(made)
        own_api.faults.add("http_status", code=503, verb="delete", times=2)
    assert made.left == [] and ours(own_api) == []
    assert any("does not respond" in text for text in heard)


def test_what_was_made_though_its_answer_was_lost(
    own_api: ApiOnlyLab, session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    create = session.source.create

    def lost(*arguments: Any) -> KubeObject:
        create(*arguments)
        raise ApiUnavailableError("The connection broke.")

    with pytest.raises(ApiUnavailableError), TemporaryObjects(session, "diagnose") as made:
        monkeypatch.setattr(session.source, "create", lost)
        make_two(made)
    assert made.left == [] and ours(own_api) == []


def test_what_may_not_be_deleted_is_told_and_remembered(
    own_api: ApiOnlyLab, session: Cluster, state: Path
) -> None:
    with (
        own_api.faults.active("http_status", code=403, verb="delete", path="/pods/"),
        TemporaryObjects(session, "diagnose") as made,
    ):
        make_two(made)
    (left,) = made.left
    assert "Not allowed by the cluster's RBAC" in left and len(ours(own_api)) == 1
    (leftover,) = find_leftovers(session)
    assert not leftover.owner and not leftover.busy and leftover.run == made.run
    assert (
        remove_leftovers(session, [leftover]) == []
        and ours(own_api) == []
        and list(state.glob("*.json")) == []
    )


def test_only_what_carries_the_label_is_touched(own_api: ApiOnlyLab, session: Cluster) -> None:
    with TemporaryObjects(session, "diagnose") as made:
        pod = make_pod(made)
        session.source.patch(PODS, NAMESPACE, pod.name, {"metadata": {"labels": {RUN_LABEL: "another"}}})
    assert made.left == []
    assert ours(own_api) == [pod.name]


def test_nothing_is_made_read_only(own_api: ApiOnlyLab, state: Path) -> None:
    session = open_session(SessionOptions(str(own_api.kubeconfig), "admin"))
    with pytest.raises(PolicyRefusal, match="read-only"):
        TemporaryObjects(session, "diagnose")
    with pytest.raises(PolicyRefusal, match="read-only"):
        remove_leftovers(session, [])
    session.close()
    assert not state.exists()


KILLED = """
import sys, threading
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.commands.temporary.run import TemporaryObjects
from ko_tui.backend.access.session import open_session
from tests.integration.test_temporary_objects import make_two
session = open_session(SessionOptions(sys.argv[1], "admin", mode="allow-write"))
with TemporaryObjects(session, "diagnose") as made:
    make_two(made)
    print("made", flush=True)
    threading.Event().wait()
"""


@pytest.fixture
def killed(own_api: ApiOnlyLab) -> list[str]:
    """The names of what a run has left that was killed."""
    command = [sys.executable, "-c", KILLED, str(own_api.kubeconfig)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=ROOT) as process:
        assert process.stdout is not None and process.stdout.readline() == b"made\n"
        process.send_signal(signal.SIGKILL)
    names = ours(own_api)
    assert len(names) == 2
    return names


def test_a_killed_run_is_told_of_and_removed(
    own_api: ApiOnlyLab, killed: list[str], capsys: pytest.CaptureFixture[str], state: Path
) -> None:
    assert main(words(own_api, "preflight")) == 0
    told = capsys.readouterr().err
    assert all(name in told for name in killed)
    assert "was killed" in told and "--context admin --allow-write cleanup" in told
    assert main(words(own_api, "cleanup")) == 1
    out, told = capsys.readouterr()
    assert all(name in out for name in killed) and "read-only" in told and ours(own_api) == killed
    assert main(words(own_api, "cleanup", "--allow-write", "--yes", "other")) == 2
    assert ours(own_api) == killed
    capsys.readouterr()
    assert main(words(own_api, "cleanup", "--allow-write", "--yes", "cleanup", "--json")) == 0
    assert ours(own_api) == [] and list(state.glob("*.json")) == []
    (shown,) = json.loads(capsys.readouterr().out)["leftovers"]
    assert sorted(thing["name"] for thing in shown["things"]) == killed and shown["operation"] == "diagnose"
    assert main(words(own_api, "cleanup")) == 0
    assert main(words(own_api, "preflight")) == 0
    assert "killed" not in capsys.readouterr().err


def test_another_machine_finds_it_by_its_label(
    own_api: ApiOnlyLab,
    killed: list[str],
    capsys: pytest.CaptureFixture[str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """It may be under way there until its time is over, and is left alone until then."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "another"))
    assert main(words(own_api, "cleanup", "--allow-write", "--yes", "cleanup")) == 1
    assert "may still be running it" in capsys.readouterr().out and ours(own_api) == killed

    def over(item: dict[str, Any]) -> None:
        item["metadata"]["annotations"][UNTIL_ANNOTATION] = "2020-01-01T00:00:00Z"

    for name in killed:
        own_api.patch("Pod" if "client" in name else "Service", name, NAMESPACE, over)
    assert main(words(own_api, "cleanup", "--allow-write", "--yes", "cleanup")) == 0
    assert ours(own_api) == []


def test_a_journal_of_what_somebody_else_has_removed_is_forgotten(
    own_api: ApiOnlyLab, session: Cluster, killed: list[str], state: Path
) -> None:
    for name in killed:
        session.source.delete(PODS if "client" in name else SERVICES, NAMESPACE, name)
    until(lambda: ours(own_api) == [], "them to be gone")
    assert find_leftovers(session) == [] and list(state.iterdir()) == []


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("answer", "left"), [(b"remove\n", 0), (b"\n", 2)])
def test_removal_is_offered_on_a_terminal(
    own_api: ApiOnlyLab, killed: list[str], answer: bytes, left: int
) -> None:
    """And then diagnose asks its own question, which is answered with no."""
    ours_end, its_end = pty.openpty()
    argv = [sys.executable, "-m", "ko_tui", *words(own_api, "diagnose", "node", WORKER, "--allow-write")]
    os.write(ours_end, answer + b"no\n")
    done = subprocess.run(argv, stdin=its_end, capture_output=True)
    os.close(ours_end)
    os.close(its_end)
    assert done.returncode == 2 and b"Type remove to remove it first" in done.stderr
    assert f"Type {WORKER} to continue".encode() in done.stderr and len(ours(own_api)) == left


def test_busy_ones_are_removed_on_demand(
    own_api: ApiOnlyLab, killed: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "another"))
    assert main(words(own_api, "cleanup", "--busy", "--allow-write", "--yes", "cleanup")) == 0
    assert ours(own_api) == []


def test_a_journal_of_another_cluster_is_not_ours_to_remove(
    own_api: ApiOnlyLab, killed: list[str], state: Path
) -> None:
    with ApiOnlyLab() as other:
        session = open_session(SessionOptions(str(other.kubeconfig), "admin", mode="allow-write"))
        assert find_leftovers(session) == []
        session.close()
    assert len(list(state.glob("*.json"))) == 1


def test_a_broken_journal_stops_nothing(state: Path, capsys: pytest.CaptureFixture[str]) -> None:
    state.mkdir(parents=True)
    (state / "torn.json").write_text('{"run": "to')
    assert main(["config"]) == 0
    assert read_journals() == ([], set())
    assert capsys.readouterr().err == ""
