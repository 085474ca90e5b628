"""Nodes that were not queried and copies that may be stale are reported, and do not count as a yes."""

from collections.abc import Iterator
from math import inf
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.archive import FORMAT, SnapshotManifest, write_archive
from ko_tui.backend.access.source import Cancel, RequestCancelledError
from ko_tui.backend.commands.pod_states import pod_checks
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.backend.commands.snapshot.save import _Saver
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.whois.query import Whois
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.commands.why.sources import _trace_all
from ko_tui.backend.model import checks
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.errors import ClusterError
from tests.support.changed_model import changed_model
from tests.support.saved import DOUBT, put_in_doubt
from tests.support.sources import reach_from


@pytest.fixture
def model() -> Iterator[Cluster]:
    session = changed_model()
    yield session
    session.close()


def keys(result: Result) -> set[str]:
    return {finding.key for finding in result.findings}


def test_reach_is_unknown_without_the_nodes_of_the_endpoints(
    model: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(NodeLimit, "allows", lambda *_: False)
    request = parse_words(["all", "svc/default/web", "tcp", "80"])
    sources, is_complete = _trace_all(model, request, NodeLimit(model), Cancel(), Frontend())
    assert sources and not is_complete


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    "query",
    [
        Pods("~^default/client$"),
        Why("default/client"),
        TraceQuery(("default/client", "default/server", "tcp", "80")),
        TraceQuery(("default/client", "svc/default/web", "tcp", "80")),
        Whois("10.16.0.10"),
    ],
)
def test_a_stale_copy_turns_a_yes_into_unknown(model: Cluster, query: Query[Result]) -> None:
    assert query.run(model).ok is True
    put_in_doubt(model)
    result = query.run(model)
    assert result.ok is None and "database.stale" in keys(result)


def test_a_pod_gets_no_tick_from_a_stale_copy(model: Cluster) -> None:
    put_in_doubt(model)
    (row,) = Pods("~^default/client$").run(model).pods
    assert (row.network, row.check) == (Severity.UNKNOWN, "database.stale")


def test_a_snapshot_keeps_the_doubt(model: Cluster, tmp_path: Path) -> None:
    put_in_doubt(model)
    path = tmp_path / "stale.kosnap"
    with write_archive(path) as writer:
        _Saver(model, model, writer)._save_database("sb")
        manifest = writer.finish(SnapshotManifest(FORMAT, "2026-01-01T00:00:00Z"))
    assert [failure.reason for failure in manifest.failed] == [DOUBT]
    saved = open_session(SessionOptions(snapshot=str(path)))
    (finding,) = doubts(saved)
    saved.close()
    assert finding.title.endswith(DOUBT)


def without_port(port: str) -> Cluster:
    return changed_model(("sb", "Port_Binding", port, {"logical_port": "gone"}))


def test_a_running_sender_without_a_port_cannot_connect() -> None:
    session = without_port("client.default")
    trace = TraceQuery(("default/client", "default/server")).run(session)
    assert trace.ok is False and trace.findings[0].next_step.endswith("why default/client")
    assert reach_from(session, "default/client", "default/server", "icmp").works is False


@pytest.mark.parametrize("doubt", ["new pod", "stale copy"])
def test_a_port_that_may_be_newer_than_the_copy_is_unknown(
    doubt: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    session = without_port("client.default")
    if doubt == "new pod":
        monkeypatch.setattr(checks, "SNAPSHOT_SECONDS", inf)
    else:
        put_in_doubt(session)
    with pytest.raises(NotTraceableError, match="why default/client") as raised:
        TraceQuery(("default/client", "default/server")).run(session)
    assert raised.value.exit_code == 3
    assert reach_from(session, "default/client", "default/server", "icmp").works is None


def test_an_endpoint_without_a_port_has_a_next_step() -> None:
    report = TraceQuery(("default/client", "svc/kube-system/kube-dns", "udp", "53")).run(
        without_port("coredns-7d9c4-abcde.kube-system")
    )
    assert any("why kube-system/coredns-7d9c4-abcde" in finding.next_step for finding in report.findings)


@pytest.mark.parametrize(("method", "name"), [("list", "networkpolicies"), ("database", "nb")])
def test_reach_reports_a_failed_comparison(
    model: Cluster, monkeypatch: pytest.MonkeyPatch, method: str, name: str
) -> None:
    read = getattr(model.source.uncached, method)

    def fail(what: Any, **options: Any) -> Any:
        if getattr(what, "plural", what) == name:
            raise ClusterError("Timed out.")
        return read(what, **options)

    monkeypatch.setattr(model.source.uncached, method, fail)
    assert "policies.uncompared" in keys(Why("default/server", ("icmp",)).run(model))


def test_cancelled_pods_are_not_called_unreadable(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cancel = Cancel()

    def interrupt(*_: object) -> None:
        cancel.cancel()
        raise RequestCancelledError("Stopped.")

    monkeypatch.setattr(pod_checks, "check_subjects", interrupt)
    assert keys(Pods("~^default/client$").run(model, cancel)) == {"network.cancelled"}


def test_bindings_are_read_despite_a_damaged_northbound_port() -> None:
    session = changed_model(("nb", "Logical_Switch_Port", "client.default", {"addresses": ["set", 1]}))
    assert port_bindings(session).ports["client.default"].addresses
