"""Databases that may be stale, on real servers: no command answers yes."""

from pathlib import Path

import pytest

from ko_tui.backend.access.cluster import object_watch
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.trace.query import TraceQuery
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.broken_pods import BrokenPod
from tests.support.generated_faults.states import run_json
from tests.support.lab import central
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

pytestmark = pytest.mark.lab

POD = "default/server"
TO = ("default/web-1", "tcp", "8080")
DROP = ("acl-add", "ovn-default", "to-lport", "3000", "ip4.dst == 10.16.0.13 && tcp", "drop")


COMMANDS = {"trace": ("trace", POD, *TO), "why": ("why", POD, *TO), "sources": ("why", *TO)}


def works(lab: RunningLab, command: str) -> bool | None:
    """Return the answer of a command for the connection; None if it is unknown."""
    answer = run_json(lab, *COMMANDS[command])
    if command == "sources":
        return next(
            (row["reached"] for row in answer.document.get("sources", ()) if row["source"] == POD), None
        )
    return {0: True, 1: False, 3: None}[answer.status]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", ["why", "sources", "snapshot"])
def test_paused_northd_makes_every_answer_unknown(command: str, line: CommandLine, tmp_path: Path) -> None:
    with RunningLab() as lab:
        for index in range(3):
            lab.cluster.pause_northd(index)

        def is_stale() -> bool:
            answer = run_json(lab, *COMMANDS["trace"])
            return (answer.status, answer.document.get("reason")) == (3, "database.stale")

        until(is_stale, "the labels to follow")
        if command == "snapshot":
            saved = str(tmp_path / "paused.kosnap")
            assert line(lab, "snapshot", "save", saved).status == 0
            assert TraceQuery((POD, *TO)).run(open_session(SessionOptions(snapshot=saved))).ok is None
        else:
            assert works(lab, command) is None


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", COMMANDS)
def test_after_a_split_the_majority_answers(command: str) -> None:
    with RunningLab() as lab:
        place = lab.cluster.central_place(0)
        file = "/etc/ovn/ovnsb_db.db"
        lab.cluster.kill_raft_member(0, "sb")
        place.run("ovsdb-tool", "cluster-to-standalone", f"{file}.old", file)
        place.path(file).unlink()
        place.run("ovsdb-tool", "create-cluster", file, f"{file}.old", central.raft(0, "sb"))
        lab.cluster.nbctl("--wait=hv", *DROP, seconds=60)
        lab.cluster.start_raft_member(0, "sb")
        assert lab.cluster.confirms(POD, "10.16.0.13", 8080, works=False)
        assert works(lab, command) is False
        pods = lab.server.store.all(lab.server.controllers.pods, "kube-system")[0]
        for pod in pods:
            if pod.labels.get("app") == "ovn-central" and pod.fields["spec.nodeName"] != NODES[0].name:
                lab.faults.add(
                    "http_status", path=f"{pod.name}/exec", code=500, message="error dialing backend"
                )
        assert works(lab, command) is None


def test_stalled_watch_raises_no_alarm(running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(object_watch, "SILENT_SECONDS", 0.0)
    leaving = BrokenPod(running_lab, "leaving")
    leaving.start()
    with opened_session(running_lab, is_long_lived=True) as session:
        with running_lab.faults.active("stall_watch"):
            collect_health(session)
        leaving.stop()
        running_lab.cluster.sync()
        session.cache.renew()
        result = collect_health(session).checked
    assert leaving.key in {problem.subject.name for problem in result.passing}
    assert not [problem.key for problem in result.problems if problem.subject.name == leaving.key]
