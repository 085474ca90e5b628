"""Replay the clusters that ``make test-cluster SAVE=...`` saved, and compare with their real connections."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path

import pytest
from msgspec.structs import replace
from syrupy.assertion import SnapshotAssertion

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import NODES, Cancel, ExecResult, NotInSnapshotError
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.snapshot.query import SnapshotQuery
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.cli.entry import main
from tests.support.changed_rows import ChangedCluster
from tests.support.cluster_results import read_results, trace
from tests.support.folders import FIXTURES
from tests.support.summaries import trace_summary

SNAPSHOTS = sorted((FIXTURES / "clusters").glob("*.kosnap"))
CASES = {f"{path.stem}-{result.name}": (path, result) for path in SNAPSHOTS for result in read_results(path)}


@pytest.fixture(scope="module")
def saved() -> Iterator[Callable[[Path], Cluster]]:
    """Opens each snapshot once."""
    with ExitStack() as stack:
        yield cache(
            lambda path: stack.enter_context(closing(open_session(SessionOptions(snapshot=str(path)))))
        )


@pytest.mark.sample(cases=50)
@pytest.mark.parametrize("name", [name for name in CASES if CASES[name][1].outcome != "refused"][::5])
def test_the_hops_are_the_recorded_ones(
    saved: Callable[[Path], Cluster], name: str, snapshot: SnapshotAssertion
) -> None:
    path, live = CASES[name]
    result = TraceQuery(tuple(live.line.split())).run(saved(path))
    assert replace(live, outcome=result.outcome.value).grade != "wrong"
    assert trace_summary(result) == snapshot


@pytest.mark.sample(cases=6)
@pytest.mark.parametrize("name", CASES)
def test_the_verdict_agrees_with_the_real_connection(saved: Callable[[Path], Cluster], name: str) -> None:
    path, live = CASES[name]
    outcome, headline = trace(saved(path), live.line)
    accepted = {"right"} if live.grade == "right" else {"right", "unknown"}
    if "nodes was not tested." in headline:  # recorded as delivered, which no snapshot can prove
        accepted.add("unknown")
    assert replace(live, outcome=outcome).grade in accepted, f"{live}: {headline}"


def test_a_connection_without_a_path_does_not_prevent_a_snapshot(saved: Callable[[Path], Cluster]) -> None:
    path, dropped = CASES["ipv6-nftables-ipv6-outside-local-without-endpoint"]
    _, working = CASES["ipv6-nftables-ipv6-outside-local-with-endpoint"]
    query = SnapshotQuery("save", "unused", connection=(dropped.line, working.line))
    assert len(query._connections(saved(path), Cancel(), Frontend())) == 1


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("path", SNAPSHOTS, ids=lambda path: path.stem)
def test_status_pods_and_why_exit_with_0(saved: Callable[[Path], Cluster], path: Path) -> None:
    assert [main([f"--snapshot={path}", command]) for command in ("status", "pods")] == [0, 0]
    pods = [end.key for end in saved(path).inventory().endpoints if end.kind == "pod"]
    results = {pod: Why(pod).run(saved(path)) for pod in pods}
    assert {pod: result.title for pod, result in results.items() if result.exit_status} == {}


def test_a_pod_without_dns_has_one_severity(saved: Callable[[Path], Cluster]) -> None:
    cluster, pod = saved(FIXTURES / "features" / "features.kosnap"), "tenant/tapi-1"
    for query in (Status(), Pods(pod), Why(pod)):
        losses = [item for item in query.run(cluster).findings if item.key.endswith(".dns")]
        assert [(item.severity, item.facts["pod"]) for item in losses] == [("critical", pod)]


def test_ipvs_forwards_a_local_service_to_another_node(saved: Callable[[Path], Cluster]) -> None:
    path, live = CASES["ipv4-ipvs-ipv4-outside-local-to-centralized-subnet"]
    assert (live.real, trace(saved(path), live.line)[0]) == ("ok", "allowed")


def test_a_local_service_gets_no_verdict_if_ipvs_cannot_be_read() -> None:
    path, live = CASES["ipv4-ipvs-ipv4-outside-local-to-centralized-subnet"]
    cluster = ChangedCluster(str(path))
    for node in cluster.session.objects(NODES):
        cluster.edit_output(node.name, "ipvsadm", lambda _: ExecResult(b"", b"Permission denied", 2, 0.0))
    assert replace(live, outcome=trace(cluster.session, live.line)[0]).grade == "unknown"


def test_a_local_service_gets_no_verdict_if_ipvs_was_not_saved() -> None:
    def unsaved(_: str) -> str:
        raise NotInSnapshotError("ipvsadm was not saved.")

    path, live = CASES["ipv4-ipvs-ipv4-outside-local-to-centralized-subnet"]
    cluster = ChangedCluster(str(path))
    cluster.edit_output("node0", "ipvsadm", unsaved)
    assert trace(cluster.session, live.line)[0] == "not_checked"


def test_ovn_alone_does_not_decide_a_local_service_with_ipvs() -> None:
    path, live = CASES["ipv4-ipvs-ipv4-outside-local-to-centralized-subnet"]
    assert main([f"--snapshot={path}", "trace", "--ovn-only", *live.line.split()]) == 3


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", ["trace", "trace --ovn-only"])
@pytest.mark.parametrize(
    ("line", "status"),
    [
        pytest.param("test/client 198.51.100.2 tcp 80", 3, id="external IP"),
        pytest.param("test/client 172.21.0.31 tcp 8089", 3, id="floating IP"),
        pytest.param("test/client 172.18.0.12 tcp 32100", 3, id="NodePort that timed out"),
        pytest.param("node/node1 test/guarded tcp 8080", 3, id="pod that timed out"),
        pytest.param("test/client 192.0.2.10 tcp 8080", 0, id="outside"),
    ],
)
def test_a_path_back_over_the_physical_network_is_not_checked(command: str, line: str, status: int) -> None:
    path = FIXTURES / "clusters" / "ipv4-underlay.kosnap"
    assert main([f"--snapshot={path}", *command.split(), *line.split()]) == status
