"""Many nodes of which five never answer: they are named, and nobody waits for them longer than their limit.

The made nodes borrow the worker's place, so that every command is a real one.
"""

import json
import os
import signal
import tarfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster import all_nodes
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.exec_stream import ExecTiming
from ko_tui.backend.access.source import Cancel, ExecTimeoutError, PodRef
from ko_tui.backend.commands.ko import env_check
from ko_tui.backend.commands.ko.diagnose.checks import diagnose
from ko_tui.backend.commands.ko.log import archive as logs
from ko_tui.backend.commands.snapshot import save
from ko_tui.backend.commands.status import collect
from ko_tui.backend.commands.status.schedule import MAX_NODES
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from tests.integration.source_lab import opened
from tests.lab.command_line import CommandLine
from tests.support.lab.api.runtime import Runtime, Sandbox
from tests.support.lab.central_pods import ClusterRuntime
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.scale import ScaleLab, node_name
from tests.support.lab.topology import NODES, WORKER

pytestmark = pytest.mark.lab
MADE = 15
SILENT = (0, 5, 9, 10, 14)
NAMES = {node_name(number) for number in SILENT}
OTHERS = {node_name(number) for number in range(MADE)} - NAMES | {node.name for node in NODES}
LIMIT = 4.0  # seconds that the silent ones are waited for; those that answer need a fiftieth of it when idle


class Borrowing(ClusterRuntime):
    """Made nodes have the worker's place."""

    def exec_prefix(self, sandbox: Sandbox, container: str) -> list[str]:
        if sandbox.node.startswith("node-"):
            return self.lab.exec_prefix("", "", container, app=sandbox.app, node=WORKER)
        return super().exec_prefix(sandbox, container)


class ManyNodes(ScaleLab, RunningLab):
    """A real cluster whose API knows many more nodes."""

    def _runtime(self) -> Runtime:
        return Borrowing(self.cluster)


@pytest.fixture(scope="module")
def many() -> Iterator[ManyNodes]:
    with ManyNodes(0, MADE) as lab:
        silent = "|".join(f"{number:04d}" for number in SILENT)
        lab.faults.add("no_handshake", pod=f"(ovs-ovn|kube-ovn-cni|kube-ovn-pinger)-({silent})$")
        yield lab


@pytest.fixture
def session(many: ManyNodes) -> Iterator[Cluster]:
    with opened(many, timing=ExecTiming(handshake=LIMIT)) as source:
        found = Cluster(source, SessionOptions())
        yield found
        found.close()


def test_the_others_are_there_while_the_silent_ones_are_waited_for(
    many: ManyNodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The whole is ended by the last of the others: it never comes when one of them waits for a silent one."""
    came: set[str] = set()
    cancel = Cancel()

    def take(checks: list[Finding]) -> None:
        came.update(check.object for check in checks if check.severity is not Severity.UNKNOWN)
        if came >= OTHERS:
            cancel.cancel()

    monkeypatch.setattr(all_nodes, "SECONDS", 120.0)
    monkeypatch.setattr(all_nodes, "NODE_SECONDS", 120.0)
    with opened(many, timing=ExecTiming(handshake=120.0)) as source:
        session = Cluster(source, SessionOptions())
        report = env_check.env_check(session, on_checks=take, cancel=cancel)
        session.close()
    assert came == OTHERS
    (said,) = [text for text in report.partial if "stopped" in text]
    assert said == f"Other checks: stopped when {len(OTHERS)} of {len(OTHERS | NAMES)} nodes had responded"


def test_the_silent_ones_are_named(session: Cluster) -> None:
    report = env_check.env_check(session)
    assert {c.object for c in report.checks if c.severity is Severity.UNKNOWN} == NAMES
    assert {c.object for c in report.checks if c.key == "geneve.port"} == OTHERS
    assert sorted(text.partition(":")[0] for text in report.partial) == sorted(NAMES)


def test_a_node_that_answers_ever_so_slowly(
    many: ManyNodes, session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each answer comes within its limit; all of them together do not."""
    slow = node_name(3)
    with many.faults.active("slow_frames", pod="kube-ovn-cni-0003$", seconds=0.3):
        with (
            monkeypatch.context() as hurried,
            pytest.raises(ExecTimeoutError, match=f"{slow} took more than 1 s"),
        ):
            hurried.setattr(all_nodes, "NODE_SECONDS", 1.0)
            cni = session.cni(slow)
            env_check.check_node(session, slow, cni)
        assert len(env_check.check_node(session, node_name(4), session.cni(node_name(4)))) > 6


def test_diagnosis(session: Cluster) -> None:
    report = diagnose(session, "all")
    assert {c.object for c in report.checks if c.key == "interface.errors"} == OTHERS
    unknown = {c.object for c in report.checks if c.title == "Node" and c.severity is Severity.UNKNOWN}
    assert unknown == NAMES
    # The pingers of those that were silent before are not waited for again.
    again = [c for c in report.checks if c.title == "Pinger" and c.object in NAMES]
    assert len(again) == len(NAMES) and all("skipped after an earlier failure" in c.evidence for c in again)


def test_logs(session: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logs, "LINUX", {"addr": logs.LINUX["addr"]})
    told: list[str] = []
    file = tmp_path / "logs.tar.gz"
    done = logs.collect_logs(session, "all", file, on_text=told.append)
    parts = len(told) // len(OTHERS | NAMES)
    assert parts == 4
    with tarfile.open(file) as archive:
        names = archive.getnames()
        listed = archive.extractfile("FAILED.txt")
        assert listed is not None
        failed = listed.read().decode().splitlines()
    assert {name.partition("/")[0] for name in names} == OTHERS | {"FAILED.txt"}
    # Whole nodes that are missing are those that were silent: the first part waits for them, the others do not.
    for name in NAMES:
        mine = [line for line in failed if line.startswith(f"{name}/")]
        assert len(mine) == parts and sum("did not start" in line for line in mine) == parts
        assert sum("skipped after an earlier failure" in line for line in mine) >= parts - 2, mine
    assert set(map(str, done.failed)) >= {line for line in failed if line.partition("/")[0] in NAMES}


def test_status(session: Cluster) -> None:
    health = collect.collect_health(session, StatusScope(queried="all"))
    assert {c.node for c in health.chassis if "did not start" in c.problem} == NAMES
    assert {c.node for c in health.chassis if c.flows} == OTHERS
    sampled = collect.collect_health(session)
    assert set(sampled.unread) <= {"logs", "kube-ovn-pinger"}  # made nodes have none
    assert sampled.not_queried == len(OTHERS | NAMES) - MAX_NODES > 0 and "--all-nodes" in sampled.skipped[-1]


def test_a_single_status_reads_the_daemons_of_every_node(session: Cluster, many: ManyNodes) -> None:
    earlier = len(many.audit)
    health = collect.collect_health(session, StatusScope(reads_every_node=True))
    assert {c.node for c in health.chassis if "did not start" in c.problem} == NAMES
    assert {c.node for c in health.chassis if c.flows} == OTHERS
    assert len(health.basic_nodes) == len(OTHERS | NAMES) - MAX_NODES and not health.not_queried
    paths = [request.path for request in many.audit[earlier:] if request.path.endswith("/exec")]
    for node in health.basic_nodes - NAMES:
        pods = (session.ovs(node).name, session.cni(node).name)
        assert sum(path.split("/")[-2] in pods for path in paths) == 1


def test_a_snapshot(session: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(save, "_NODE_TOOLS", save._NODE_TOOLS[:2])
    monkeypatch.setattr(save, "MAX_NODES", len(NAMES | OTHERS))
    manifest = save.save_snapshot(session, tmp_path / "many.kosnap")
    missing: dict[str, list[str]] = {}
    for failure in manifest.failed:
        if failure.what.startswith(("logs of ", "status of ")):
            continue  # made nodes have no logs; a member of a database may time out on a busy machine
        missing.setdefault(next(n for n in NAMES if n in failure.what), []).append(failure.reason)
    assert set(missing) == NAMES
    assert all(
        any("skipped after an earlier failure" in why for why in reasons) for reasons in missing.values()
    )
    saved = {word for run in manifest.runs for word in run.argv}
    assert "dump-flows" in saved and len({run.pod for run in manifest.runs if "show" in run.argv}) >= len(
        OTHERS
    )


def test_who_waits_behind_a_silent_one_does_not_wait_again(api_lab: ApiOnlyLab) -> None:
    """Four commands at a time are let into a pod: the others end with them, and a later one tries again."""
    fault = api_lab.faults.add("no_handshake", pod="client$")
    with opened(api_lab, timing=ExecTiming(handshake=3.0)) as source:

        def ask() -> bool:
            with pytest.raises(ExecTimeoutError) as caught:
                source.exec(PodRef("default", "client", "client"), ["true"])
            return caught.value.begun

        with ThreadPoolExecutor(6) as pool:
            begun = list(pool.map(lambda _: ask(), range(6)))
        assert begun == [False] * 6 and fault.hits == 4
        api_lab.faults.remove(fault)
        assert source.exec(PodRef("default", "client", "client"), ["true"]).exit_code == 0


def test_told_to_stop_it_shows_what_it_has(many: ManyNodes, line: CommandLine) -> None:
    def hits() -> int:
        return sum(fault["hits"] for fault in many.faults.shown())

    before = hits()
    process = line.start(many, "env-check", "--json")
    until(lambda: hits() >= before + len(SILENT), "the silent ones to be asked")
    os.kill(process.pid, signal.SIGINT)
    out, err = process.communicate()
    said: dict[str, Any] = json.loads(out)
    assert "stopping" in err and "Traceback" not in err and process.returncode == 3
    assert any("had responded" in text for text in said["partial"])
    assert {c["object"] for c in said["checks"] if c["severity"] != "unknown"} <= OTHERS
