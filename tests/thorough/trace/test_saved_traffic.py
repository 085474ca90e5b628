"""The application's connections in a saved cluster. The entries of the kernel are from Linux 6.1 and OVS 3.1."""

from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from ko_tui.backend.access.snapshot.archive import Archive
from ko_tui.backend.access.source import ExecResult
from ko_tui.backend.commands.snapshot.redaction.copy import redact_snapshot
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.tried_destinations import tried_destinations
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import State, outgoing_traffic
from ko_tui.backend.model.names.lookup import find_source
from ko_tui.ovn import DEMO
from ko_tui.ovn.linux.sockets import parse_sockets
from ko_tui.render.lines import plain
from ko_tui.render.page import Page
from ko_tui.render.trace.command import render_trace
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES

NODE = "kube-ovn-worker"
ZONE, SOCKETS = r"conntrack server\.default", r"default\.server sh -c ss "
KERNEL = (FIXTURES / "traffic/kernel-conntrack.txt").read_text()


@pytest.fixture
def demo() -> Iterator[ChangedCluster]:
    cluster = ChangedCluster(str(DEMO), keeps_connections=True)
    cluster.edit_output(NODE, SOCKETS, lambda _: "")
    yield cluster
    cluster.session.close()


def traced(cluster: ChangedCluster, line: str) -> tuple[str, set[str]]:
    """Return the outcome of a trace, and the keys of its findings about traffic."""
    report = TraceQuery(tuple(line.split())).run(cluster.session)
    return report.outcome, {each.key for each in report.findings if each.key.startswith("traffic.")}


def states(cluster: ChangedCluster, pod: str) -> list[tuple[str, State, int]]:
    nic = find_source(cluster.session, pod, "")
    seen = outgoing_traffic(current_model(cluster.session), nic).connections
    return [(each.target.rpartition(":")[2], each.state, each.age) for each in seen]


def test_the_entries_of_the_kernel(demo: ChangedCluster) -> None:
    """A refused attempt, to port 7071, has left none. The one to 7073 got an ICMP error."""
    demo.edit_output(NODE, ZONE, lambda _: KERNEL)
    assert states(demo, "default/server") == [
        ("80", State.COMPLETED, 2),
        ("7073", State.UNANSWERED, 2),
        ("7072", State.UNANSWERED, 6),
        ("8080", State.COMPLETED, 42),
        ("8080", State.COMPLETED, 43),
        ("53", State.COMPLETED, 1),
        ("514", State.OTHER, 1),
    ]


def test_the_destinations_that_a_pod_tries(demo: ChangedCluster) -> None:
    demo.edit_output(NODE, ZONE, lambda _: KERNEL)
    tried = tried_destinations(demo.session, find_source(demo.session, "default/server", ""))
    failed = [each.has_failed for each in tried]
    assert failed == sorted(failed, reverse=True)
    ports = {(each.request.protocol, each.request.dst_port, each.has_failed) for each in tried}
    assert ports >= {("tcp", 7072, True), ("tcp", 7073, True), ("udp", 514, False)}


def test_ages_follow_the_timeouts_of_the_node(demo: ChangedCluster) -> None:
    setting = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_time_wait:300\n"
    demo.edit_output(NODE, ZONE, lambda _: setting + KERNEL)
    assert states(demo, "default/server")[0] == ("80", State.COMPLETED, 182)


@pytest.mark.parametrize("output", ["count:262144\n", ExecResult(b"", b"ovs-appctl: timeout\n", 0, 0.0)])
def test_a_zone_that_is_not_read_is_noted(demo: ChangedCluster, output: str | ExecResult) -> None:
    demo.edit_output(NODE, ZONE, lambda _: output)
    assert traced(demo, "server web-1 tcp 8080") == ("allowed", {"traffic.unread"})


def test_failed_attempts_overrule_a_path_without_a_fault(demo: ChangedCluster) -> None:
    lost = "".join(line for line in KERNEL.splitlines(keepends=True) if "SYN_SENT" in line)
    demo.edit_output(NODE, ZONE, lambda _: lost.replace("7072", "8080").replace("7073", "8080"))
    assert traced(demo, "server web-1 tcp 8080") == ("fails", {"traffic.unanswered", "traffic.no_cause"})
    assert traced(demo, "server client tcp 8080") == ("allowed", set())
    steps = [
        each
        for each in Why("default/server").run(demo.session).findings
        if each.key == "connection.destination"
    ]
    assert [(each.facts["destination"], each.facts["port"]) for each in steps] == [("10.16.0.13", 8080)]


def test_failed_attempts_do_not_show_that_the_server_was_not_reached(demo: ChangedCluster) -> None:
    lost = "".join(line for line in KERNEL.splitlines(keepends=True) if "SYN_SENT" in line)
    demo.edit_output(NODE, ZONE, lambda _: lost.replace("7072", "8080").replace("7073", "8080"))
    query = TraceQuery(("server", "web-1", "tcp", "8080"), verbose=True)
    blocks = render_trace(query.run(demo.session), query, Page(120))
    lines = [plain(block) for block in blocks if isinstance(block, list)]
    assert [line for line in lines if "default/web-1  10.16.0.13:8080" in line and "not checked" in line]


def test_redaction_keeps_the_states_and_the_ages(tmp_path: Path) -> None:
    original = ChangedCluster(str(DEMO), keeps_connections=True)
    redacted = redact_snapshot(Archive(Path(DEMO)), tmp_path / "copy.kosnap", Random(1))
    copy = ChangedCluster(str(tmp_path / "copy.kosnap"), keeps_connections=True)
    for pod in ("default/server", "default/client"):
        assert states(copy, redacted.replacements[pod]) == states(original, pod) != []


@pytest.mark.parametrize(("timer", "age"), [("804ms", 3.196), ("3.500ms", 0.5), ("3sec", 1)])
def test_the_age_of_a_syn_is_that_of_its_timer(timer: str, age: float) -> None:
    line = f"tcp SYN-SENT 0 1 [::ffff:10.0.0.1]:40000 [fe80::1]%eth0:80 timer:(on,{timer},2) rto:4000 lastsnd:12568452"
    (socket,) = parse_sockets(line)
    assert (socket.address, socket.peer, socket.retransmissions) == ("10.0.0.1", "fe80::1", 2)
    assert socket.sent_age == pytest.approx(age)
