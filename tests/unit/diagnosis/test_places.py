"""The rules of a diagnosis, each with plain facts and without a cluster."""

from itertools import permutations
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import ExecTimeoutError, ForbiddenError, NotFoundError
from ko_tui.backend.model.facts import ports
from ko_tui.backend.model.facts.port_bindings import PortBindings
from ko_tui.backend.model.finding import Finding, NotRead
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection.tracing import trace_request, trace_whole_path
from ko_tui.backend.paths.diagnosis import endpoint_rules, exit_rules, places, route_rules, service_rules
from ko_tui.backend.paths.diagnosis.flow_notes import TunnelNotShown, flow_notes
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.places import Place, Rule, visit_places
from ko_tui.backend.paths.diagnosis.traced_packet import Observations, TracedPacket
from ko_tui.backend.paths.faults import FlowEnd
from ko_tui.backend.paths.hops import last_described, obstacle
from ko_tui.backend.paths.trace.deciding_packet import UnequalNextHops
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import PolicyRefusal
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.trace_model import Outcome, Trace
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from tests.support.changed_model import changed_model


def pod(name: str, number: int, node: str) -> Endpoint:
    return Endpoint(
        "pod",
        name,
        "default",
        ips=(f"10.16.0.{number}",),
        mac=f"00:00:00:00:00:0{number}",
        lsp=f"{name}.default",
        node=node,
        switch="net",
        cidr="10.16.0.0/16",
        vpc="ovn-cluster",
        ready=True,
    )


CLIENT = pod("client", 2, "node1")
SERVER = pod("server", 3, "node2")
SERVICE = Endpoint("service", "web", "default", ips=("10.96.0.1",), ports=("80/TCP",))
OUTSIDE = Endpoint("address", "192.0.2.1", ips=("192.0.2.1",))


def delivered(destination: Endpoint = SERVER, to: str = SERVER.lsp, **fields: Any) -> TracedPacket:
    """Return a packet of the client that the flows deliver to a port. ``fields`` change the packet."""
    packet = Packet(
        CLIENT.lsp, "net", CLIENT.mac, SERVER.mac, Protocol.TCP, CLIENT.ips[0], destination.ips[0], 4000, 80
    )
    outcomes = [Outcome(Verdict.DELIVERED, "net", port=to, reason=Reason.OUTPUT)]
    trace = Trace("", outcomes=outcomes, verdict=Verdict.DELIVERED)
    flows = ExplainedTrace(trace, Verdict.DELIVERED, "OVN allows it.", outcomes=outcomes)
    return TracedPacket(replace(packet, **fields), CLIENT, destination, flows, requested=destination.key)


def diagnose(trace: TracedPacket) -> Diagnosis:
    hops, notes = visit_places(trace, Model(None))
    return Diagnosis(obstacle(hops) or last_described(hops), notes)


def finding_with(verdict: Effect) -> Rule:
    return lambda _trace, _model: FlowEnd(Reason.NONE, str(verdict), verdict)


CASES = {
    "ended": (
        endpoint_rules.ended_pod,
        delivered(replace(SERVER, phase="Failed")),
        Effect.STOPS,
    ),
    "other_vpc": (
        endpoint_rules.other_vpc,
        delivered(replace(SERVER, vpc="vpc2", switch="net2"), to="node-node1"),
        Effect.STOPS,
    ),
    "other_port": (endpoint_rules.other_port, delivered(to="third.default"), Effect.STOPS),
    "to_itself": (endpoint_rules.to_itself, delivered(CLIENT), Effect.PASSES),
    "answer": (endpoint_rules.reply, delivered(ct=("est,rpl",)), None),
    "leaves": (exit_rules.leaves_ovn, delivered(OUTSIDE, to="node-node1"), Effect.LEAVES),
    "next_hops": (
        route_rules.unequal_next_hops,
        replace(
            delivered(),
            observed=Observations(ecmp=Finding.of(UnequalNextHops(1, 2, "No route", Effect.STOPS_SOME))),
        ),
        Effect.STOPS_SOME,
    ),
    "not_served": (
        service_rules.port_not_served,
        delivered(SERVICE, dst_port=81),
        Effect.STOPS,
    ),
    "service_ping": (
        service_rules.ping,
        delivered(SERVICE, "node-node1", protocol=Protocol.ICMP),
        Effect.MAY_STOP,
    ),
}


@pytest.mark.parametrize("key", CASES)
def test_a_rule_finds_its_fault(key: str) -> None:
    rule, trace, verdict = CASES[key]
    found = rule(trace, Model(None))
    finding = found if isinstance(found, Finding) else Finding.of(found)
    assert (finding.key, finding.verdict) == (key, verdict)
    assert "{" not in finding.title + finding.next_step
    assert finding in diagnose(trace).findings


def test_no_rule_applies_to_a_healthy_packet() -> None:
    diagnosis = diagnose(delivered())
    assert [finding.key for finding in diagnosis.findings] == ["output"]
    assert diagnosis.is_by_flows
    assert diagnosis.reason_key == ""


@pytest.mark.parametrize("verdicts", list(permutations([Effect.LEAVES, Effect.MAY_STOP, Effect.STOPS])))
def test_the_order_of_checks_does_not_matter(monkeypatch: pytest.MonkeyPatch, verdicts: list[Effect]) -> None:
    monkeypatch.setattr(places, "AFTER_TABLES", [Place(Part.NODE, list(map(finding_with, verdicts)))])
    assert diagnose(delivered()).hop.effect is Effect.STOPS


@pytest.mark.parametrize(("found", "cause"), list(permutations([Effect.PASSES, Effect.STOPS])))
def test_a_cause_cannot_change_the_effect(
    monkeypatch: pytest.MonkeyPatch, found: Effect, cause: Effect
) -> None:
    monkeypatch.setattr(
        places, "AFTER_TABLES", [Place(Part.NODE, [finding_with(found)], [finding_with(cause)])]
    )
    assert diagnose(delivered()).verdict is found


def test_a_place_that_is_not_reached_is_not_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(places, "AFTER_TABLES", [Place(Part.NODE, [lambda *_: pytest.fail("it ran")])])
    assert diagnose(delivered(replace(SERVER, phase="Succeeded"))).reason_key == "ended"


def raising(error: Exception) -> Any:
    def fail(*_: object, **__: object) -> None:
        raise error

    return fail


@pytest.mark.parametrize(
    ("error", "notes", "verdict"),
    [
        (NotFoundError("gone"), [], Effect.PASSES),
        (PolicyRefusal("strict"), ["unread"], Effect.PASSES),
        (ForbiddenError("denied"), ["unread"], Effect.NOT_READ),
        (ExecTimeoutError("late", begun=False), ["unread"], Effect.NOT_READ),
    ],
)
def test_failed_read_of_any_rule_is_reported(
    monkeypatch: pytest.MonkeyPatch, error: Exception, notes: list[str], verdict: Effect
) -> None:
    monkeypatch.setattr(places, "AFTER_TABLES", [Place(Part.NODE, [raising(error)])])
    decision = diagnose(delivered())
    assert [note.key for note in decision.notes] == notes
    assert decision.verdict is verdict


def test_backend_that_is_in_no_slice_is_stale() -> None:
    trace = replace(delivered(SERVICE), backend="10.16.0.3:80")
    assert service_rules.stale_endpoint(trace, Model(changed_model())).key == "stale_endpoint"


def test_unreadable_port_bindings_give_no_good_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    session = changed_model()
    allowed = prepare_trace(session, parse_line("default/client default/server tcp 80"))
    refused = prepare_trace(session, parse_line("default/server prod/api tcp 80"))
    monkeypatch.setattr(ports, "port_bindings", raising(ForbiddenError("denied")))
    result = trace_whole_path(session, allowed)
    assert (result.works, result.diagnosis.reason_key) == (None, "path_unread")
    assert result.diagnosis.find(NotRead).facts["name"] == "Port_Binding"
    assert trace_whole_path(session, refused).diagnosis.reason_key == "acl"


def test_the_note_on_a_gateway_has_its_key() -> None:
    session = changed_model()
    result = trace_request(session, parse_line("default/dhcp-pod 8.8.8.8 icmp"))
    notes = flow_notes(explain_trace(result.leg.flows.trace))
    assert [note.key for note in notes if isinstance(note.fault, TunnelNotShown)] == ["gateway"]
    assert result.diagnosis.find(TunnelNotShown) is None


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "ends",
    [
        "default/client default/client",
        "default/client 10.16.0.10",
        "node//kube-ovn-worker node//kube-ovn-worker",
    ],
)
def test_the_path_of_a_packet_to_its_sender_is_only_the_sender(ends: str) -> None:
    session = changed_model()
    result = trace_request(session, parse_line(f"{ends} tcp 22"))
    assert result.diagnosis.deciding.key == "to_itself"
    assert [hop.name for hop in result.explained.hops] == [result.plan.source.lsp]


@pytest.mark.parametrize(("state", "key"), [("new", "own_address"), ("est,rpl", "routed_out")])
def test_a_reply_that_is_routed_out_needs_no_snat(
    monkeypatch: pytest.MonkeyPatch, state: str, key: str
) -> None:
    monkeypatch.setattr(exit_rules, "_external_router_port", lambda *_: ("router", "port"))
    monkeypatch.setattr(TracedPacket, "last_address", lambda *_: CLIENT.ips[0])
    monkeypatch.setattr(exit_rules, "router_translations", lambda _: {})
    bindings = PortBindings({})
    bindings.networks["localnet.net"] = "provider"
    monkeypatch.setattr(exit_rules, "known_bindings", lambda _: bindings)
    finding = exit_rules.leaves_untranslated(delivered(to="localnet.net", ct=(state,)), Model(None))
    assert finding is not None
    assert finding.key == key
