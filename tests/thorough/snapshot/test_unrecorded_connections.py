"""A connection without its recording is traced with the hosts that the snapshot has."""

import re
from collections.abc import Iterator
from contextlib import closing, contextmanager

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.recorded import RecordedConnection
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.archive import Archive
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.reports import TraceReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.outcome import Outcome
from ko_tui.ovn import DEMO
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES
from tests.support.saved import uncached

FILES = [DEMO, *sorted(FIXTURES.glob("clusters/*.kosnap")), *sorted(FIXTURES.glob("features/*.kosnap"))]
# These were saved under the target of a DNAT, to which a client outside cannot connect.
BEHIND_DNAT = ("10.50.0.5:8089", "10.200.0.10:80", "10.50.0.4:8080")
OF_ONE_CONNECTION = ("nsenter", "ofproto/trace", "conntrack")


def failures() -> Iterator[object]:
    """Yield the recorded connections that did not work. No other can become greener."""
    for file in FILES:
        with closing(Archive(file)) as archive:
            for each in archive.manifest.connections:
                if not each.works and each.key.target not in BEHIND_DNAT:
                    name = f"{file.stem}:{each.key.client}:{each.key.target}/{each.key.protocol}"
                    yield pytest.param(str(file), each, id=name)


@contextmanager
def opened(file: str, *, is_recorded: bool = False, without: tuple[str, ...] = ()) -> Iterator[Cluster]:
    """Open a snapshot without the outputs of the commands that have any of some words."""
    with closing(open_session(SessionOptions(snapshot=file))) as cluster:
        source = uncached(cluster)
        source.recorded = source.recorded if is_recorded else {}
        source._runs = {
            key: run
            for key, run in source._runs.items()
            if not any(word in " ".join(run.argv) for word in without)
        }
        yield cluster


def trace(cluster: Cluster, line: str) -> TraceReport:
    return TraceQuery((line,)).run(cluster)


@pytest.mark.sample(cases=8)
@pytest.mark.parametrize(("file", "connection"), list(failures()))
def test_a_trace_is_never_greener_than_the_saved_facts(file: str, connection: RecordedConnection) -> None:
    line = connection.key.line()
    with opened(file, is_recorded=True) as cluster:
        recorded = trace(cluster, line)
    with opened(file) as cluster:
        unrecorded = trace(cluster, line)
    with opened(file, without=OF_ONE_CONNECTION) as cluster:
        of_nodes = trace(cluster, line)
    losses = [step for step in recorded.explained.steps if step.stops]
    is_on_node = any(
        step.place.startswith("node/") and step.part in ("firewall", "socket") for step in losses
    )
    if recorded.ok is False:
        assert (unrecorded.outcome, unrecorded.reason) == (recorded.outcome, recorded.reason)
    if recorded.ok is False and is_on_node:
        assert of_nodes.ok is False, of_nodes.headline
    for report in (unrecorded, of_nodes):
        assert recorded.ok or not report.ok or "Not in the snapshot: " in report.headline, report.headline


@pytest.mark.parametrize(
    ("without", "named"),
    [
        (("ofproto/trace",), "Not in the snapshot: the OpenFlow trace"),
        (("default.server ",), "Not in the snapshot: the sender's routes and firewall"),
        (("default.web-1 ss -Hlntu",), "the receiver's sockets"),
        (("rule show",), "Not in the snapshot: the hosts' routes and firewalls"),
    ],
)
def test_the_verdict_names_what_the_file_lacks(without: tuple[str, ...], named: str) -> None:
    with opened(str(DEMO), without=without) as cluster:
        report = trace(cluster, "server web-1 tcp 8080")
    assert report.outcome is Outcome.ALLOWED and named in report.headline


def test_a_node_whose_firewall_is_not_saved_is_not_checked() -> None:
    with opened(str(DEMO), without=("tables",)) as cluster:
        assert trace(cluster, "server host-agent tcp 9100").outcome is Outcome.NOT_CHECKED


def test_the_saved_firewall_of_a_tunnel_counts_without_an_openflow_trace() -> None:
    """One node of this cluster has the kernel datapath, where tunnel packets pass the firewall."""
    cluster = ChangedCluster(str(FIXTURES / "clusters/ipv4-ipvs.kosnap"), keeps_connections=True)
    with closing(cluster.session):
        source = uncached(cluster.session)
        source.recorded = {}
        source._runs = {key: run for key, run in source._runs.items() if "ofproto/trace" not in run.argv}
        lines = [f"ko-tui-test-1c0f00/client {address} tcp 8080" for address in ("10.16.0.9", "10.16.0.10")]
        assert [trace(cluster.session, line).reason for line in lines] == ["", ""]
        rule = "[0:0] -A INPUT -p udp -m udp --dport 6081 -j DROP\n"
        for node in {end.node for end in cluster.session.inventory().endpoints} - {""}:
            cluster.edit_output(
                node,
                "^iptables-nft-save -c -t filter",
                lambda text: re.sub(r"(?m)^(?=\[)", rule, text, count=1),
            )
        assert sorted(trace(cluster.session, line).reason for line in lines) == ["", "kernel.firewall"]


@pytest.mark.parametrize("line", ["underlay 192.168.100.1 icmp", "underlay 172.18.0.2 tcp 6443"])
@pytest.mark.parametrize("ovn_only", [False, True])
def test_the_physical_network_of_an_underlay_is_not_checked(line: str, ovn_only: bool) -> None:
    with opened(str(DEMO)) as cluster:
        report = TraceQuery((line,), ovn_only=ovn_only).run(cluster)
    assert (report.outcome, report.reason) == (Outcome.NOT_CHECKED, "physical_route")


def test_a_packet_for_the_outside_names_the_gateway_of_its_underlay() -> None:
    with opened(str(DEMO)) as cluster:
        assert (
            "The gateway 192.168.100.1 was not read." in trace(cluster, "underlay 1.1.1.1 tcp 443").headline
        )
        assert "gateway" not in trace(cluster, "underlay 192.168.100.77 tcp 443").headline


def test_an_underlay_behind_a_router_of_ovn_has_a_physical_gateway_too() -> None:
    with opened(str(FIXTURES / "features/features.kosnap")) as cluster:
        assert trace(cluster, "phys/u1 172.22.0.1 icmp").reason == "physical_route"
        assert "The gateway 172.22.0.1 was not read." in trace(cluster, "phys/u1 1.1.1.1 tcp 443").headline


def test_the_sources_of_a_port_are_sampled_on_the_saved_hosts() -> None:
    with opened(str(DEMO)) as cluster:
        assert [Why(f"web-1:{port}").run(cluster).ok is False for port in (8080, 9999)] == [False, True]
