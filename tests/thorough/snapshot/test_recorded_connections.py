"""The connections that the demo has recorded, and those that it has not."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.recorded import ConnectionKey, RecordedProbe
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import DAEMONSETS, PODS, ForbiddenError, Listing, NotInSnapshotError
from ko_tui.backend.commands.drops.query import Drops
from ko_tui.backend.commands.query import check_query
from ko_tui.backend.commands.snapshot.query import SnapshotQuery
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.connection.walk import Walk
from ko_tui.backend.paths.trace.ofproto import NoDatapathTrace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import UsageError
from tests.support.saved import uncached

PING = ConnectionKey("default/client", "10.16.0.11", "icmp")
FIREWALLED = ConnectionKey("default/client", "172.18.0.3:9100", "tcp")


@pytest.fixture
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as cluster:
        yield cluster


def trace(cluster: Cluster, line: str, **options: Any) -> Any:
    return TraceQuery((line,), **options).run(cluster)


def test_a_recorded_connection_is_found_by_any_name(demo: Cluster) -> None:
    for line in (
        "client svc/kube-system/kube-dns udp 53",
        "client 10.96.0.10:53 udp",
        "client web.default:80",
    ):
        report = trace(demo, line, ovs=True)
        assert report.ok and report.traced.recorded_at and report.openflow.agrees
        assert {"route", "openflow", "socket"} <= {step.part for step in report.explained.steps}
        assert not report.attempt
    # The client has made no such query itself.
    assert trace(demo, "client 10.96.0.10:53 udp").outcome is Outcome.ALLOWED
    assert trace(demo, "client 10.96.0.10:53 udp", probe=True).outcome is Outcome.DELIVERED


def test_each_fault_has_a_probe_and_counts(demo: Cluster) -> None:
    for line, reason in {
        "server prod/api tcp 80": "acl",
        "web-0 svc/kube-system/kube-dns udp 53": "misrouted",
        "vpc2/tenant-a vpc2/tenant-b icmp": "port.unbound",
        "client svc/empty tcp 80": "service.empty",
        "client host-agent tcp 9100": "kernel.firewall",
    }.items():
        report = trace(demo, line, probe=True)
        assert (report.ok, report.reason, report.attempt.succeeded) == (False, reason, 0)
        assert report.counts[0].requests and not report.counts[0].replies


def test_similar_connections_use_the_saved_hosts_and_no_recording(demo: Cluster) -> None:
    for line, reason in {
        "server host-agent tcp 9100": "kernel.firewall",
        "client host-agent udp 9100": "kernel.no_listener",
        "client host-agent tcp 9101": "kernel.no_listener",
        "client host-agent tcp 9100 src-port=999": "kernel.firewall",
        "client server icmp family=6": "",
        "client server icmp ttl=9": "",
        "server svc/web tcp 80 backend=web-1": "",
    }.items():
        report = trace(demo, line)
        assert (report.ok, report.reason) == (not reason, reason), line
        assert not report.traced.recorded_at
        with pytest.raises(UsageError):
            trace(demo, line, probe=True)
        with pytest.raises(NoDatapathTrace):
            trace(demo, line, ovs=True)


def test_the_probe_of_an_address_is_not_that_of_a_host_name(demo: Cluster) -> None:
    assert trace(demo, "client svc/web tcp 80", probe=True).attempt.succeeded
    with pytest.raises(UsageError):
        trace(demo, "client web.default:80", probe=True)


def test_a_replay_that_differs_from_the_live_trace_is_not_checked(demo: Cluster) -> None:
    recorded = uncached(demo).recorded
    for key in (PING, FIREWALLED):
        recorded[key] = replace(recorded[key], works=None, has_gap=True)
        for probe in (False, True):
            report = trace(demo, f"{key.client} {key.target} {key.protocol}", probe=probe)
            assert (report.ok, report.reason) == (None, "recorded.differs")


def test_a_path_without_a_fault_is_not_delivered_after_a_failed_probe(demo: Cluster) -> None:
    recorded = uncached(demo).recorded
    recorded[PING] = replace(recorded[PING], packets=recorded[FIREWALLED].packets)
    assert trace(demo, "client server icmp").ok is None
    assert trace(demo, "client server icmp", probe=True).ok is False


@pytest.mark.parametrize(
    "change",
    [
        {"at": "now"},
        {"responses": []},
        {"responses": [{"result": "ok", "milliseconds": -1, "source_port": 1}]},
    ],
)
def test_an_invalid_probe_is_rejected(change: dict[str, Any]) -> None:
    valid = {
        "at": "2027-01-01T00:00:00Z",
        "responses": [{"result": "ok", "milliseconds": 1, "source_port": 1}],
    }
    msgspec.convert(valid, RecordedProbe)
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert(valid | change, RecordedProbe)


def test_options_without_an_effect_are_rejected() -> None:
    for query in (SnapshotQuery("save", "a", probe=True), SnapshotQuery("show", "a", connection=("a b",))):
        with pytest.raises(UsageError, match="--connection"):
            check_query(query, SessionOptions())


def test_saved_drops_have_the_time_of_their_snapshot(demo: Cluster) -> None:
    assert Drops().run(demo).taken_at[:19] == demo.info.taken_at[:19]


def test_only_the_policy_drops_now_in_each_reading(demo: Cluster) -> None:
    first = Drops().run(demo).report
    for report in (first, Drops(previous=first).run(demo).report):
        dropping = [row.owner_label for row in report.rows if row.per_second and not row.routine]
        assert dropping == ["NetworkPolicy prod/np1"]


@pytest.mark.parametrize("is_refused", [True, False])
@pytest.mark.parametrize(
    ("kind", "line"), [(DAEMONSETS, "client server icmp"), (PODS, "underlay svc/kube-system/kube-dns udp 53")]
)
def test_a_list_that_fails_leaves_a_gap_in_the_path(
    kind: Any, line: str, is_refused: bool, demo: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    predicted = trace_request(demo, parse_line(line))
    read = uncached(demo).list

    def fail(resource: Any, **options: Any) -> Listing:
        if resource != kind or options.get("namespace"):
            return read(resource, **options)
        if is_refused:
            raise ForbiddenError("No list.")
        return Listing([], complete=False, reason="No list.")

    demo.forget_inventory()
    monkeypatch.setattr(uncached(demo), "list", fail)
    assert (
        "No list." in Walk(predicted.leg, predicted.leg.traced.last_address()).run().record.request[-1].text
    )


def test_a_pod_in_another_vpc_does_not_get_the_recording_of_its_address(demo: Cluster) -> None:
    line = "client vpc2/tenant-b icmp"
    assert trace(demo, line).reason == "other_vpc"
    with pytest.raises(UsageError):
        trace(demo, line, probe=True)
    recorded = uncached(demo).recorded
    recorded[replace(PING, receiver="vpc2/tenant-b")] = replace(recorded[PING], works=False)
    assert trace(demo, line, probe=True).reason == "other_vpc"
    assert trace(demo, "client server icmp", probe=True).ok


def test_packets_overrule_only_the_path_that_they_were_sent_on(demo: Cluster) -> None:
    line = "client host-agent tcp 9100"
    recorded = uncached(demo).recorded
    packets = recorded[PING].packets
    recorded[FIREWALLED] = replace(recorded[FIREWALLED], packets=packets)
    report = trace(demo, line, probe=True)
    assert (report.ok, report.reason) == (False, "kernel.firewall")
    assert "recorded.outdated" in {finding.key for finding in report.findings}
    assert not report.counts and not report.attempt
    packets = replace(packets, probe=replace(packets.probe, path_works=False))
    recorded[FIREWALLED] = replace(recorded[FIREWALLED], packets=packets)
    assert trace(demo, line, probe=True).ok


def test_why_asks_which_owner_of_an_address_is_meant(demo: Cluster) -> None:
    with pytest.raises(UsageError, match="2 pods"):
        Why("dial tcp 10.16.0.11:8080: i/o timeout").run(demo)


def test_one_table_is_taken_from_the_saved_dump(demo: Cluster) -> None:
    def dump(*words: str) -> list[str]:
        return demo.run(demo.ovs("kube-ovn-worker"), ("ovs-ofctl", "dump-flows", *words)).stdout.splitlines()

    assert dump("br-int", "table=8") == [flow for flow in dump("br-int") if "s, table=8," in flow] != []
    with pytest.raises(NotInSnapshotError):
        dump("br-int", "table=8,tcp")


@pytest.mark.parametrize("client", ["--help", "default/client --help"])
def test_a_recorded_connection_names_no_option(client: str) -> None:
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert({"client": client, "target": "10.16.0.11", "protocol": "icmp"}, ConnectionKey)
