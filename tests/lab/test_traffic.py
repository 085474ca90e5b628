"""``trace`` and ``why POD`` take the application's own connections as evidence."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.tables import LIST_SOCKETS
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.tried_destinations import tried_destinations
from ko_tui.backend.model.names.lookup import find_source
from ko_tui.backend.paths.connection import traffic
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.faults.making import at
from tests.support.generated_faults.databases import northbound
from tests.support.generated_faults.large_services import PingedLab
from tests.support.generated_faults.states import run_json
from tests.support.generated_faults.traffic import HEALTHY, failing_states, judge_failing, judge_healthy
from tests.support.lab import topology
from tests.support.lab.applications import running
from tests.support.lab.places import NETNS, PATIENCE, until
from tests.support.lab.sockets import ask, inside
from tests.support.lab.topology import NODES

pytestmark = pytest.mark.lab
CLIENT, SERVER, ADDRESS = "default/server", "default/web-1", "10.16.0.13"


@pytest.fixture(scope="module")
def started_lab() -> Iterator[PingedLab]:
    with PingedLab() as lab:
        yield lab


@pytest.fixture
def lab(started_lab: PingedLab) -> PingedLab:
    """The lab without the failed attempts of earlier tests."""
    for node in NODES:
        at(started_lab, f"{node.name}: ovs-appctl dpctl/flush-conntrack")
    for pod in (CLIENT, SERVER):
        at(started_lab, f"{pod}: ss -Kt state connected")
    return started_lab


@contextmanager
def wire_drops(lab: PingedLab, match: str = "") -> Iterator[None]:
    """Let the network between the nodes drop tunnel packets, which no read can show."""
    chain = "add table bridge lossy; add chain bridge lossy on { type filter hook forward priority 0; }"
    at(lab, f"wire: nft '{chain}; add rule bridge lossy on udp dport 6081 {match} drop'")
    try:
        yield
    finally:
        at(lab, "wire: nft delete table bridge lossy")


@contextmanager
def connected(lab: PingedLab, port: int) -> Iterator[tuple[socket.socket, socket.socket]]:
    """Provide the two sockets of a connection from the client to the server."""
    near, far = (NETNS / lab.cluster.netns(pod) for pod in (CLIENT, SERVER))
    with (
        inside(far, lambda: socket.create_server((ADDRESS, port))) as listener,
        inside(near, lambda: socket.create_connection((ADDRESS, port), PATIENCE)) as client,
        listener.accept()[0] as server,
    ):
        yield client, server


def trace(lab: PingedLab, *words: object) -> dict[str, Any]:
    return run_json(lab, "trace", CLIENT, *map(str, words)).document


def verdict(document: dict[str, Any]) -> tuple[str, str]:
    return document["outcome"], document["reason"]


def failing_destinations(lab: PingedLab) -> list[tuple[str, int, str]]:
    steps = run_json(lab, "why", CLIENT).document["checks"]
    facts = (step["facts"] for step in steps if step["key"] == "connection.destination")
    return [(each["destination"], each["port"], each["reason"]) for each in facts]


def test_the_verdict_follows_the_attempts_through_a_fault_and_its_repair(
    lab: PingedLab, line: CommandLine, tmp_path: Path
) -> None:
    words = (ADDRESS, "tcp", 7070)
    saved = str(tmp_path / "fault.kosnap")
    assert verdict(trace(lab, *words)) == ("allowed", "")
    with running(lab, CLIENT, "retry", ADDRESS, 7070, 0.3, 1.5) as client:
        assert verdict(trace(lab, *words)) == ("delivered", "")
        with wire_drops(lab):
            client.wait_for(2, "failed")
            assert verdict(trace(lab, *words)) == ("fails", "traffic.unanswered")
            assert failing_destinations(lab) == [(ADDRESS, 7070, "traffic.unanswered")]
            with opened_session(lab) as session:
                first, *_ = tried_destinations(session, find_source(session, CLIENT, ""))
            assert (first.request.destination, first.request.dst_port, first.has_failed) == (
                ADDRESS,
                7070,
                True,
            )
            with running(lab, CLIENT, "retry", ADDRESS, 7071, 0.3, 1.5) as other:
                other.wait_for(1, "failed")
                line(lab, "snapshot", "save", saved, "--connection", f"{CLIENT} {ADDRESS} tcp 7070")
        client.wait_for(10, "ok")
        assert verdict(trace(lab, *words)) == ("delivered", "")
    snapshot = open_session(SessionOptions(snapshot=saved))
    replayed = TraceQuery((CLIENT, *map(str, words))).run(snapshot)
    assert (replayed.outcome, replayed.reason) == ("fails", "traffic.unanswered")
    assert [
        each.request.dst_port for each in tried_destinations(snapshot, find_source(snapshot, CLIENT, ""))
    ] == [7070]


@pytest.mark.taped
@pytest.mark.parametrize(("size", "port"), [(18, 7208), (100, 7209)])
def test_a_pool_that_closes_old_connections_is_not_delivered(lab: PingedLab, size: int, port: int) -> None:
    """The sample of the sockets lacks most connections of the large pool."""
    with (
        running(lab, SERVER, "serve", ADDRESS, port),
        running(lab, CLIENT, "drain", ADDRESS, port, size, 1) as client,
    ):
        client.wait_for(3, "ok")
        document = trace(lab, ADDRESS, "tcp", port)
    assert document["outcome"] == "allowed"
    assert "traffic.closed" in {finding["key"] for finding in document["findings"]}


@pytest.mark.taped
def test_large_replies_that_are_lost_outrank_a_probe(lab: PingedLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7201, 1, 1, 50_000),
        wire_drops(lab, "meta length > 1000"),
        running(lab, CLIENT, "poll", ADDRESS, 7201),
    ):
        until(lambda: "backoff:3" in at(lab, f"{SERVER}: ss -ti sport = 7201"), "retransmissions")
        assert verdict(trace(lab, ADDRESS, "tcp", 7201, "--probe")) == ("fails", "traffic.unacknowledged")
        assert failing_destinations(lab) == [(ADDRESS, 7201, "traffic.unacknowledged")]


@pytest.mark.taped
def test_a_large_reply_is_lost_on_a_connection_that_has_worked(lab: PingedLab) -> None:
    with connected(lab, 7205) as (client, server), wire_drops(lab, "meta length > 1000"):
        for size in (10, 50_000):
            client.sendall(b"request")
            server.recv(100)
            server.sendall(bytes(size))
            assert size > 10 or client.recv(100)
        until(lambda: "backoff:4" in at(lab, f"{SERVER}: ss -ti sport = 7205"), "retransmissions")
        assert failing_destinations(lab) == [(ADDRESS, 7205, "traffic.unacknowledged")]


@pytest.mark.taped
def test_a_request_was_lost_on_a_connection_that_its_client_has_closed(lab: PingedLab) -> None:
    with connected(lab, 7206) as (client, _), ExitStack() as undo:
        rule = f"INPUT -p tcp --sport {client.getsockname()[1]} -j DROP"
        at(lab, f"{SERVER}: iptables -I {rule}")
        undo.callback(at, lab, f"{SERVER}: iptables -D {rule}")
        client.sendall(b"request")
        client.close()
        until(lambda: "backoff:3" in at(lab, f"{CLIENT}: ss -ti dport = 7206"), "retransmissions")
        assert failing_destinations(lab) == [(ADDRESS, 7206, "traffic.abandoned")]


@pytest.mark.taped
def test_resets_beside_successes_are_not_delivered(lab: PingedLab) -> None:
    with running(lab, CLIENT, "retry", ADDRESS, 7070, 0.3, 2), running(lab, CLIENT, "reset", ADDRESS, 7070):
        document = trace(lab, ADDRESS, "tcp", 7070)
    assert document["outcome"] == "allowed"
    assert "traffic.reset" in {finding["key"] for finding in document["findings"]}


@pytest.mark.taped
def test_a_client_that_falls_back_to_ipv4_has_only_a_note(lab: PingedLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7207, 1, 1, 10),
        running(lab, CLIENT, "retry", ADDRESS, 7207, 0.3, 2),
        running(lab, CLIENT, "retry", "fd00:10:16::d", 7207, 0.3, 2) as refused,
    ):
        refused.wait_for(5, "failed")
        answer = run_json(lab, "why", CLIENT)
    assert answer.status == 0
    assert "connection.destination" in {step["key"] for step in answer.document["checks"]}


@pytest.mark.taped
def test_a_pod_on_the_host_network_has_the_failures_of_its_node_as_doubts(lab: PingedLab) -> None:
    with wire_drops(lab), running(lab, topology.WORKER, "retry", ADDRESS, 7070, 0.5, 3) as client:
        client.wait_for(1, "failed")
        answer = run_json(lab, "why", "default/host-agent")
    assert (answer.status, answer.document["checks"][0]["key"]) == (3, "connection.destination")


@pytest.mark.taped
def test_a_server_that_accepts_no_connection(lab: PingedLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7202, 0),
        running(lab, CLIENT, "poll", ADDRESS, 7202) as client,
    ):
        client.wait_for(5)
        assert verdict(trace(lab, ADDRESS, "tcp", 7202)) == ("fails", "traffic.unaccepted")
        assert "pod.unaccepted" in {step["key"] for step in run_json(lab, "why", SERVER).document["checks"]}


@pytest.mark.taped
def test_a_health_check_that_resets_its_connections_ends_a_failure(lab: PingedLab) -> None:
    for _ in range(2):
        assert not ask(lab.cluster, CLIENT, ADDRESS, 7204)
    with running(lab, SERVER, "serve", ADDRESS, 7204), running(lab, CLIENT, "reset", ADDRESS, 7204) as client:
        client.wait_for(5, "ok")
        assert trace(lab, ADDRESS, "tcp", 7204)["ok"]


@pytest.mark.taped
def test_one_endpoint_that_replies_does_not_stand_for_the_others(lab: PingedLab) -> None:
    assert ask(lab.cluster, CLIENT, "10.96.0.100", 80)
    assert trace(lab, "svc/default/web", "tcp", 80)["outcome"] == "allowed"


@pytest.mark.taped
def test_failed_attempts_in_the_other_ip_family_are_noted(lab: PingedLab) -> None:
    with wire_drops(lab), running(lab, CLIENT, "retry", "fd00:10:16::d", 7070, 0.3, 1.5) as client:
        client.wait_for(3, "failed")
        findings = trace(lab, SERVER, "tcp", 7070)["findings"]
    assert "traffic.other_family" in {finding["key"] for finding in findings}


@pytest.mark.taped
def test_attempts_that_end_early_and_pass_no_conntrack(lab: PingedLab) -> None:
    """The socket of an earlier success is still there."""
    with running(lab, "vpc2/tenant-a", "retry", "10.16.0.11", 7070, 0.3, 0.9) as client, ExitStack() as undo:
        undo.enter_context(running(lab, "vpc2/tenant-a", "poll", "10.16.0.11", 7070))
        undo.enter_context(wire_drops(lab))
        client.wait_for(8, "failed")
        assert run_json(lab, "trace", "vpc2/tenant-a", "vpc2/tenant-b", "tcp", "7070").status == 1


@pytest.mark.taped
def test_a_probe_that_failed_is_not_taken_for_the_application(lab: PingedLab) -> None:
    with wire_drops(lab):
        assert trace(lab, ADDRESS, "tcp", 7070, "--probe")["outcome"] == "fails"
    assert verdict(trace(lab, ADDRESS, "tcp", 7070)) == ("allowed", "")


@pytest.mark.taped
def test_a_stream_that_is_older_than_its_load_balancer(lab: PingedLab) -> None:
    with running(lab, CLIENT, "datagrams", "10.96.0.77", 80) as client, ExitStack() as undo:
        client.wait_for(2)
        northbound(f"lb-add cluster-udp-loadbalancer 10.96.0.77:80 {ADDRESS}:7070 udp").apply(lab, undo)
        assert verdict(trace(lab, "10.96.0.77", "udp", 80)) == ("fails", "traffic.streaming")
        assert verdict(trace(lab, "10.96.0.77", "udp", 80, "src-port=1000")) == ("allowed", "")


@pytest.mark.taped
def test_new_connections_that_work_put_a_predicted_loss_in_doubt(
    lab: PingedLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The trace finds no listener, as if it had misread the server."""
    monkeypatch.setattr("ko_tui.backend.model.facts.stack.Stack.listeners", lambda _: [])
    with running(lab, CLIENT, "retry", ADDRESS, 7070, 0.5, 2) as client:
        client.wait_for(5, "ok")
        assert verdict(trace(lab, ADDRESS, "tcp", 7070)) == ("not_checked", "traffic.contradicts")
    monkeypatch.setattr(traffic, "MAX_WAIT_SECONDS", 2)
    assert verdict(trace(lab, ADDRESS, "tcp", 7070)) == ("fails", "kernel.no_listener")


@pytest.mark.taped
def test_session_affinity_keeps_a_client_on_the_endpoint_that_its_node_has_learned(lab: PingedLab) -> None:
    assert verdict(trace(lab, "svc/default/sticky", "tcp", 80)) == ("fails", "first_connection")
    with running(lab, CLIENT, "retry", "10.96.0.103", 80, 0.3, 1) as client:
        client.wait_for(8, "ok")
        document = trace(lab, "svc/default/sticky", "tcp", 80)
    pod = ask(lab.cluster, CLIENT, "10.96.0.103", 80).split()[-3]
    assert (document["outcome"], document["outputs"]) == ("delivered", [topology.pod(pod).lsp])


@pytest.mark.taped
def test_a_pod_replies_for_a_virtual_address_that_it_has_not_claimed(lab: PingedLab) -> None:
    port = "lsp-add ovn-default vip -- lsp-set-type vip virtual"
    options = "lsp-set-options vip virtual-ip=10.16.0.251 virtual-parents=web-1.default"
    with ExitStack() as undo:
        northbound(f"{port} -- {options} -- lsp-set-port-security web-1.default").apply(lab, undo)
        assert trace(lab, "10.16.0.251", "tcp", 7070)["outcome"] == "fails"
        at(lab, f"{SERVER}: ip addr add 10.16.0.251/32 dev eth0")
        undo.callback(at, lab, f"{SERVER}: ip addr del 10.16.0.251/32 dev eth0")
        assert trace(lab, "10.16.0.251", "tcp", 7070)["outcome"] != "fails"
        assert ask(lab.cluster, CLIENT, "10.16.0.251", 7070, seconds=5)


def test_the_listing_of_many_sockets_is_bounded(lab: PingedLab) -> None:
    namespace = NETNS / lab.cluster.netns(SERVER)
    with ExitStack() as sockets:
        sockets.enter_context(inside(namespace, lambda: socket.create_server((ADDRESS, 7203), backlog=500)))
        for _ in range(300):
            sockets.enter_context(inside(namespace, lambda: socket.create_connection((ADDRESS, 7203))))
        lines = at(lab, f"{SERVER}: {LIST_SOCKETS[-1]}").splitlines()
    assert sum(":7203 " in line for line in lines) <= 2 * 20 + 1


@pytest.mark.taped
@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("kind", HEALTHY)
def test_healthy_traffic_gives_no_alarm(lab: PingedLab, kind: str) -> None:
    result = judge_healthy(lab, kind, Random(kind))
    assert not result.alarms, str(result)


@pytest.mark.taped
def test_a_generated_fault_is_found_without_the_checks(lab: PingedLab) -> None:
    results = (judge_failing(lab, state, Random(0)) for state in islice(failing_states(122), 20))
    result = next(filter(None, results))
    assert result.trace.status and result.why.status, str(result)
