"""Packets that do not begin a connection: the repeat of a client with session affinity, the reply of a ping."""

from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.explanation import why_not
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.reply import reply_request
from ko_tui.backend.paths.connection.tracing import (
    trace_one_path,
    trace_reply,
    trace_request,
    trace_whole_path,
)
from ko_tui.backend.paths.diagnosis import node_rules
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.cli.entry import main
from ko_tui.ovn.effects import Effect
from tests.support.changed_model import changed_model, model_in_kernel
from tests.support.saved import ON_MODEL
from tests.support.sources import reach_all


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    session = model_in_kernel()
    yield session
    session.close()


def traced(session: Cluster, line: str) -> Connection:
    return trace_request(session, parse_line(line))


def test_a_service_with_session_affinity_is_reached(model: Cluster) -> None:
    result = traced(model, "default/client svc/default/sticky tcp 80")
    assert result.explained.effect is Effect.PASSES
    assert "first packet only selects an endpoint" in result.explained.notes[0]
    assert result.plan.request.line() == "default/client -> svc/default/sticky:80 tcp"
    assert len(result.endpoints) == 2 and all(path.responds for path in result.paths)


def test_a_switch_in_userspace_loses_the_first_connection() -> None:
    """The next one arrives, so that a rule to block it is not kept either."""
    session, line = changed_model(), "default/client svc/default/sticky tcp 80"
    diagnosis = traced(session, line).diagnosis
    assert diagnosis.verdict is Effect.STOPS_SOME
    assert "the first connection of each client times out" in diagnosis.headline
    found = reach_all(session, parse_words(["all", *line.split()[1:]]))
    one = found["default/client"]
    assert (one.works, one.is_partial, one.why) == (False, True, diagnosis.headline)
    assert one.key == diagnosis.reason_key == "first_connection"
    assert main([ON_MODEL, "trace", *line.split()]) == 1


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("allowed", "verdict", "key"),
    [
        ((9, 9), Effect.PASSES, ""),
        ((1, 1), Effect.STOPS, "recirculated"),
        ((2, 3), Effect.STOPS_SOME, "recirculated"),  # the shortest path depends on the version
        ((2, 9), Effect.MAY_STOP, "perhaps_recirculated"),  # the version of Open vSwitch is not saved
    ],
)
def test_a_switch_in_userspace_recirculates_a_packet_a_few_times(
    monkeypatch: pytest.MonkeyPatch, allowed: tuple[int, int], verdict: Effect, key: str
) -> None:
    """On the client's node: conntrack, the choice of an endpoint, its translation."""
    monkeypatch.setattr(node_rules, "MAX_RECIRCULATIONS", allowed)
    session, line = changed_model(), "default/client svc/default/web tcp 80"
    diagnosis = traced(session, line).diagnosis
    assert (diagnosis.verdict, diagnosis.reason_key) == (verdict, key)
    found = reach_all(session, parse_words(["all", *line.split()[1:]]))
    assert (found["default/client"].works is True) == (not key)


def test_a_trace_that_ends_before_any_endpoint_lists_all_of_them(model: Cluster) -> None:
    result = traced(model, "default/client svc/default/sticky tcp 80 ttl=1")
    assert result.works is False and "TTL expired" in result.headline
    assert len(result.endpoints) == 2 and all("TTL" in why_not(path) for path in result.paths)


def test_affinity_changes_nothing_in_reach(model: Cluster) -> None:
    """sticky has two of the three endpoints of web."""
    found = reach_all(model, parse_words(["all", "svc/default/sticky", "tcp", "80"]))
    assert found["default/client"].works is True and found["default/client"].tried == 2
    assert found["default/dhcp-pod"].is_partial
    assert not any("affinity" in one.why for one in found.values())


def test_an_endpoint_with_affinity_may_reach_itself(model: Cluster) -> None:
    line = "default/web-1 svc/default/sticky tcp 80"
    for backend in ("10.16.0.12:8080", "10.16.0.13:8080"):
        plan = prepare_trace(model, parse_line(line))
        result = trace_whole_path(model, replace(plan, lb_dst=backend))
        assert result.explained.effect is Effect.PASSES, backend


@pytest.mark.parametrize(
    ("family", "request_type", "reply_type"),
    [(4, "icmp4.type == 8 ", "icmp4.type == 0 "), (6, "icmp6.type == 128 ", "icmp6.type == 129 ")],
)
def test_the_reply_of_a_ping_is_an_echo_reply(
    model: Cluster, family: int, request_type: str, reply_type: str
) -> None:
    result = traced(model, f"default/client default/server icmp family={family}")
    assert request_type in result.plan.packet.microflow()
    back = trace_reply(model, result)
    assert back.works
    assert reply_type in back.path.reply_leg.plan.packet.microflow()
    assert reply_type in prepare_trace(model, reply_request(model, result.leg)).packet.microflow()


def test_a_reply_that_waits_for_a_next_hop_is_not_lost(model: Cluster) -> None:
    """The router asks for the MAC address of the sender outside first."""
    result = traced(model, "203.0.113.1 203.0.113.10 tcp 8080")
    assert result.explained.effect is Effect.PASSES and trace_reply(model, result).works


def test_the_sender_as_its_own_endpoint_is_named(model: Cluster) -> None:
    """A load balancer with several endpoints chose the sender."""
    result = trace_one_path(
        model,
        prepare_trace(model, parse_line("kube-system/coredns-7d9c4-abcde svc/kube-system/kube-dns udp 53")),
    )
    assert result.explained.trace.outputs == ["coredns-7d9c4-abcde.kube-system"]
    (balanced,) = [step for step in result.explained.stages if step.stage.name == "ls_in_lb"]
    assert balanced.packet["ip4.dst"] == "10.16.0.4"
