"""A snapshot of the real cluster: saved through the API, opened, and the same traces as live."""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster import runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.check import guard_for
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.snapshot.source import open_snapshot
from ko_tui.backend.access.source import ExecOutputLimitError
from ko_tui.backend.commands.ko.database.backup import backup
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.facts.daemon_logs import read_daemon_logs
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import PolicyRefusal
from ko_tui.ovn.effects import UNCERTAIN
from ko_tui.ovn.simulate.random_choices import strip_flow_line
from tests.integration.source_lab import opened
from tests.lab.sessions import opened_session
from tests.support.crash_check import recording_crashes
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

pytestmark = pytest.mark.lab

REQUESTS = [
    "default/client default/server icmp",
    "default/client prod/api-6b9f7 tcp 80",
    "default/server prod/api-6b9f7 tcp 80",
    "default/client 10.16.0.1 arp request",
    "default/vm1 default/client icmp",
    "vpc2/tenant-a vpc2/tenant-b icmp",
]


@pytest.fixture(scope="module")
def saved_file(running_lab: RunningLab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    file = tmp_path_factory.mktemp("snapshot") / "lab.kosnap"
    with opened_session(running_lab) as live:
        assert not save_snapshot(live, file).failed
    return file


@pytest.fixture
def sessions(session: Cluster, saved_file: Path) -> Iterator[tuple[Cluster, Cluster]]:
    """The live cluster, and a snapshot of it."""
    saved = Cluster(open_snapshot(saved_file))
    yield session, saved
    saved.close()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", REQUESTS)
def test_a_saved_cluster_gives_the_live_clusters_trace(sessions: tuple[Cluster, Cluster], line: str) -> None:
    request = parse_line(line)
    live, saved = (trace_request(session, request).explained for session in sessions)
    assert live.effect not in UNCERTAIN
    assert saved.effect is live.effect
    assert strip_flow_line(saved.trace.text) == strip_flow_line(live.trace.text)
    assert [s.title for s in saved.stages] == [s.title for s in live.stages]


def test_the_inventory_is_the_same(sessions: tuple[Cluster, Cluster]) -> None:
    live, saved = (session.inventory().endpoints for session in sessions)
    assert {e.key for e in saved} == {e.key for e in live}


def test_the_logs_of_the_nodes_are_saved(sessions: tuple[Cluster, Cluster]) -> None:
    live, saved = (read_daemon_logs(session, "kube-ovn-worker2") for session in sessions)
    assert {"ovn-controller", "kube-ovn-cni"} == set(saved)
    assert any("Claiming lport web-0.default" in line.text for line in saved["ovn-controller"])
    assert len(live["kube-ovn-cni"]) == len(saved["kube-ovn-cni"]) > 0


@pytest.mark.parametrize("database", ["nb", "sb"])
def test_the_history_is_saved(sessions: tuple[Cluster, Cluster], database: DatabaseName) -> None:
    live, saved = (read_database_log(session, database).history for session in sessions)
    assert saved.since == live.since and len(saved.transactions) > 10
    times = [each.time for each in live.transactions[: len(saved.transactions)]]
    assert [each.time for each in saved.transactions] == times


def test_nodes_beyond_the_limit_are_not_read_and_are_named(
    running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.commands.snapshot.save.MAX_NODES", 1)
    *others, chosen = (node.name for node in NODES)
    with opened_session(running_lab) as session:
        manifest = save_snapshot(session, tmp_path / "few.kosnap", nodes=[chosen])
        assert {run.pod for run in manifest.runs if run.pod.startswith("ovs-ovn")} == {
            session.ovs(chosen).name
        }
    assert [failure.what for failure in manifest.failed] == [
        f"Open vSwitch of {node}" for node in sorted(others)
    ]


def test_a_snapshot_is_saved_although_checks_crash(
    sessions: tuple[Cluster, Cluster], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with recording_crashes(), monkeypatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path))
        patch.setattr("ko_tui.backend.network.gateways.routes.router_rows", None)
        patch.setattr("ko_tui.backend.commands.status.collect.evaluate_health", None)
        manifest = save_snapshot(sessions[0], tmp_path / "lab.kosnap")
    assert [failure.what for failure in manifest.failed] == ["health", "health"]
    with closing(Cluster(open_snapshot(tmp_path / "lab.kosnap"))) as saved:
        assert not collect_health(saved).unread


@pytest.mark.gate
def test_the_guard_is_asked(running_lab: RunningLab, tmp_path: Path) -> None:
    """What it refuses is not run, and the snapshot says that it lacks it."""
    written: list[tuple[CommandRun, bool]] = []
    allowed = guard_for("read-only")

    def guard(argv: object) -> None:
        words = list(argv)  # type: ignore[call-overload]
        if "gzip" in words:
            raise PolicyRefusal("no backups today")
        allowed(words)

    with opened(running_lab) as source:
        session = Cluster(
            source, SessionOptions(), guard=guard, audit=lambda run, fine, _why: written.append((run, fine))
        )
        manifest = save_snapshot(session, tmp_path / "lab.kosnap")
        session.close()
    assert {f.what for f in manifest.failed} >= {"db/nb.db", "db/sb.db"}
    assert all("no backups today" in f.reason for f in manifest.failed)
    refused = [run for run, fine in written if not fine]
    assert len(refused) >= 2 and all("gzip" in run.argv for run in refused)


def test_what_goes_to_the_disk_may_be_large(
    running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The bound on a command's output is for what is kept in memory."""
    monkeypatch.setattr(runner, "MAX_OUTPUT", 10_000)
    with opened(running_lab) as source:
        session = Cluster(source, SessionOptions(kube_ovn_namespace="kube-system"))
        assert backup(session, "sb", tmp_path / "sb.db").size > 100_000
        with pytest.raises(ExecOutputLimitError):
            session.rows("sb", "Logical_Flow")
        session.close()
    assert json.loads((tmp_path / "sb.db").read_bytes().splitlines()[1])["name"] == "OVN_Southbound"
