"""Databases that may be stale, on real servers: no command answers yes."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster import object_watch
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.trace.query import TraceQuery
from tests.lab.command_line import CommandLine
from tests.support.broken_pods import BrokenPod
from tests.support.lab import central
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

pytestmark = pytest.mark.lab

POD = "default/server"
TO = ("default/web-1", "tcp", "8080")
DROP = ("acl-add", "ovn-default", "to-lport", "3000", "ip4.dst == 10.16.0.13 && tcp", "drop")


def statuses(lab: RunningLab, line: CommandLine) -> dict[str, int]:
    commands = (
        ("trace", POD, *TO),
        ("why", POD, *TO),
    )
    sources = json.loads(line(lab, "why", *TO, "--json").out).get("sources", ())
    reached = next((source["reached"] for source in sources if source["source"] == POD), None)
    by_command = {command[0]: line(lab, *command).status for command in commands}
    return by_command | {"sources": {True: 0, False: 1, None: 3}[reached]}


def test_paused_northd_makes_every_answer_unknown(line: CommandLine, tmp_path: Path) -> None:
    with RunningLab() as lab:
        for index in range(3):
            lab.cluster.pause_northd(index)
        until(lambda: line(lab, "trace", POD, *TO).status == 3, "the labels to follow")
        assert json.loads(line(lab, "trace", POD, *TO, "--json").out)["reason"] == "database.stale"
        assert set(statuses(lab, line).values()) == {3}
        saved = str(tmp_path / "paused.kosnap")
        assert line(lab, "snapshot", "save", saved).status == 0
    assert TraceQuery((POD, *TO)).run(open_session(SessionOptions(snapshot=saved))).ok is None


def test_after_a_split_the_majority_answers(line: CommandLine, tmp_path: Path) -> None:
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
        assert set(statuses(lab, line).values()) == {1}
        pods = lab.server.store.all(lab.server.controllers.pods, "kube-system")[0]
        for pod in pods:
            if pod.labels.get("app") == "ovn-central" and pod.fields["spec.nodeName"] != NODES[0].name:
                lab.faults.add(
                    "http_status", path=f"{pod.name}/exec", code=500, message="error dialing backend"
                )
        assert set(statuses(lab, line).values()) == {3}


def test_stalled_watch_raises_no_alarm(running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(object_watch, "SILENT_SECONDS", 0.0)
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin", is_long_lived=True)
    leaving = BrokenPod(running_lab, "leaving")
    leaving.start()
    with closing(open_session(options)) as session:
        with running_lab.faults.active("stall_watch"):
            collect_health(session)
        leaving.stop()
        running_lab.cluster.sync()
        session.cache.renew()
        result = collect_health(session).checked
    assert leaving.key in {problem.subject.name for problem in result.passing}
    assert not [problem.key for problem in result.problems if problem.subject.name == leaving.key]
