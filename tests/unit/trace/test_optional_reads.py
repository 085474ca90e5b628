"""The reads that add to a trace: the objects behind its flows, the labels of a peer, and gateway pods."""

from contextlib import closing
from unittest.mock import Mock

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel, ClusterError
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.paths.diagnosis import cause
from ko_tui.cli.entry import main
from tests.support.folders import FIXTURES
from tests.support.saved import ON_MODEL, open_model

PING = ("default/client", "default/server", "icmp")


def test_unreadable_objects_are_a_note(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.commands.trace.command.flow_objects", Mock(side_effect=ClusterError("Timed out."))
    )
    assert main([ON_MODEL, "trace", *PING, "-v"]) == 0
    stdout, stderr = capsys.readouterr()
    assert "ls_in_l2_lkup" in stdout
    assert "Timed out." in stderr


def test_the_reads_in_a_gateway_can_be_cancelled(monkeypatch: pytest.MonkeyPatch) -> None:
    cancel = Cancel()
    passed = []

    def pass_gateway(_cluster: object, result: object) -> object:
        passed.append(current_cancel())
        return result

    monkeypatch.setattr("ko_tui.backend.paths.trace.run.pass_gateway", pass_gateway)
    with closing(open_model()) as cluster:
        TraceQuery(PING).run(cluster, cancel)
    assert passed[0] is cancel


def test_a_recreated_peer_has_its_own_labels(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cause, "pod_labels", lambda _: {("default", "client", "earlier"): {"role": "guest"}})
    with closing(open_model()) as cluster:
        client = next(end for end in cluster.inventory().endpoints if end.key == "default/client")
        assert cause._labels(cluster, client, cause.CauseDetail.RULE)["role"] == "client"


def test_an_unreadable_resolver_is_not_taken_for_one_outside(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.commands.trace.name_lookup.named_sender", Mock(side_effect=ClusterError("Timed out."))
    )
    with closing(
        open_session(SessionOptions(snapshot=str(FIXTURES / "features" / "lb-off.kosnap")))
    ) as cluster:
        report = TraceQuery(("shop/client", "web.shop", "tcp", "80")).run(cluster)
    assert (report.ok, report.trace.diagnosis.hop.part) == (None, "dns")
