"""Find the packet that decides whether a connection works. It is not always the first one that was traced."""

import re
from collections.abc import Callable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.affinity import learned_endpoint
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import owner_of_address
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.faults import Loss
from ko_tui.backend.paths.trace.model import Leg, TraceLeg, TracePlan
from ko_tui.ovn.effects import STOPPING, Effect
from ko_tui.ovn.explain.trace.verdict import packet_at
from ko_tui.ovn.output.trace_model import Trace, states_for_answer
from ko_tui.ovn.packet import Protocol, host_of, split_port, with_port
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

_SELECT = regex(r"\bselect\((?:values=\()?([\d=, ]+)\)")  # among next hops (ovn-sb(5))


class EcmpNote(Note, frozen=True):
    key = "ecmp"
    title = N_("The route has {count} ECMP next hops; the trace shows one.")
    count: int


class UnequalNextHops(Fault, frozen=True):
    key = "next_hops"
    title = N_("Arrives via only {arriving} of {count} ECMP next hops: {why}.")
    arriving: int
    count: int
    why: str
    packet_effect: Effect


def trace_worst_next_hop(result: Leg, trace: Callable[[TracePlan], Leg]) -> Leg:
    """Return the trace by the worst next hop of an ECMP route, since a connection may take any of them.

    A trace without such a route, or with a requested next hop, is returned as it is.
    """
    plan = result.plan
    hops = _ecmp_members(result.flows.trace)
    if plan.request.select_id or len(hops) < 2:
        return result
    results = [trace(replace(plan, request=replace(plan.request, select_id=hop))) for hop in hops]
    worst = min(results, key=_badness)
    worst = replace(worst, plan=replace(worst.plan, request=plan.request))
    arriving = sum(by_hop.diagnosis.arrives for by_hop in results)
    if arriving in (0, len(hops)):
        return worst.noting(last=[EcmpNote(len(hops))])
    why = ((worst.diagnosis.is_by_flows and worst.flows.reason) or worst.end.statement.title).rstrip(".")
    verdict = Effect.STOPS_SOME if worst.diagnosis.verdict in STOPPING else Effect.MAY_STOP
    return worst.observing(ecmp=Finding.of(UnequalNextHops(arriving, len(hops), why, verdict)))


def _ecmp_members(trace: Trace) -> list[int]:
    """Return the numbers that the first ``select`` of a trace chooses among."""
    for action in trace.actions:
        if "select(" in action and (members := _SELECT.search(action)):
            return [int(number) for number in re.findall(r"(\d+)(?:=\d+)?", members[1])]
    return []


def _badness(result: Leg) -> tuple[bool, bool]:
    """Return a sort key: dropped first, then unknown, then arriving."""
    return result.diagnosis.arrives, result.diagnosis.verdict not in STOPPING


def trace_deciding_packet(result: Leg, trace: TraceLeg) -> Leg:
    """Return the trace of the packet that decides whether the connection works: the same one, or a later one."""
    result = _later_echo_request(result, trace)
    if learned := _learned_endpoint(result):
        return _to_learned_endpoint(result, learned, trace)
    if result.traced.reason is Reason.AFFINITY:
        return _retransmission(result, trace)
    return _second_packet_if_lost(result, trace)


class LaterRequest(Note, frozen=True):
    key = "later_request"
    title = N_(
        "OVN's own reply belongs to the connection of the request, so a later request of the same ping was traced "
        "(conntrack est, then est,rpl)."
    )


def _later_echo_request(result: Leg, trace: TraceLeg) -> Leg:
    """Return the second request of a ping to OVN itself, if ACLs drop the reply to the first as a new connection."""
    plan = result.plan
    states = () if plan.request.ct else states_for_answer(result.flows.trace)
    if not states:
        return result
    later = trace(replace(plan, packet=replace(plan.packet, ct=states), commands=result.commands))
    return later.noting(first=[LaterRequest()])


def _learned_endpoint(result: Leg) -> str:
    """Return the endpoint that session affinity has already selected for the sender, or ""."""
    plan = result.plan
    actions = result.flows.trace.actions
    is_sticky = result.traced.reason is Reason.AFFINITY or any("commit_lb_aff(" in each for each in actions)
    if not is_sticky or plan.request.backend or plan.lb_dst or plan.request.ct:
        return ""
    return read_or("", learned_endpoint, result.model, plan.source.node, plan.packet, result.flows.version)


class AffinityNote(Note, frozen=True):
    key = "affinity"
    title = N_("Session affinity keeps this client on {endpoint}.")
    not_in_facts = ("endpoint",)
    endpoint: str


class AffinitySelects(AffinityNote, frozen=True):
    title = N_(
        "Session affinity: the first packet only selects an endpoint. The path shown applies once {endpoint} is "
        "selected."
    )


class StaleAffinity(Loss, frozen=True):
    key = "affinity_stale"
    title = N_("Session affinity keeps this client on {endpoint}, which OVN no longer selects.")
    advice = N_("Repair that endpoint. The node keeps the choice until the client has been idle.")
    endpoint: str


def _to_learned_endpoint(result: Leg, endpoint: str, trace: TraceLeg) -> Leg:
    """Return the trace of a client that session affinity keeps on one endpoint."""
    owner = read_or(None, owner_of_address, result.model.cluster, host_of(endpoint))
    names = f"{endpoint} ({owner.key})" if owner else endpoint
    note = AffinityNote(names) if endpoint in result.service_endpoints else StaleAffinity(names)
    repeat = trace(_addressed_to(result, *split_port(endpoint)))
    repeat = repeat.observing(affinity=Finding.of(note), is_affinity_repeat=True)
    return replace(repeat, balanced=(endpoint,))


def _addressed_to(result: Leg, address: str, port: str) -> TracePlan:
    packet = replace(result.plan.packet, ip_dst=address, dst_port=int(port))
    endpoint = Endpoint("address", address, ips=(address,))
    return replace(result.plan, packet=packet, destination=endpoint, lb_dst="", commands=result.commands)


def _retransmission(result: Leg, trace: TraceLeg) -> Leg:
    """Return the retransmission of a packet that, with session affinity, only selected an endpoint.

    ovn-trace has no memory of the first packet, so the retransmission is addressed to that endpoint.
    """
    plan = result.plan
    outcome = result.traced.outcome
    fields = packet_at(outcome, result.flows.stages) if outcome is not None else {}
    address = fields.get(f"ip{plan.packet.family}.dst", "")
    port = fields.get(f"{plan.packet.protocol}.dst", "")
    if not address or not port.isdecimal():
        return result
    repeat = trace(_addressed_to(result, address, port))
    note = Finding.of(AffinitySelects(with_port(address, port)))
    repeat = repeat.observing(notes=(note, *repeat.observed.notes), is_affinity_repeat=True)
    return replace(repeat, balanced=result.service_endpoints)


class SecondPacket(Fault, frozen=True):
    key = "second_packet"
    title = N_(
        "The first packet arrives and the connection opens. The trace shows the second packet, which has the "
        "endpoint's address before the ACLs."
    )


class OnlyFirstDatagram(SecondPacket, Note, frozen=True):
    title = N_(
        "A query of one packet works. Further packets from the same port are dropped: they have the endpoint's "
        "address before the ACLs."
    )


def _second_packet_if_lost(result: Leg, trace: TraceLeg) -> Leg:
    """Return the second packet of a translated connection if only the first arrives.

    Conntrack gives the second packet the endpoint's address before the ACLs. The first has the Service's there.
    """
    plan = result.plan
    opens_connection = result.connections is not None and not plan.request.ct
    if not opens_connection or result.flows.is_answered or result.diagnosis.verdict is not Effect.PASSES:
        return result
    if result.traced.last_address() in ("", plan.packet.ip_dst):
        return result
    second = trace(plan, connections=result.connections)
    if second.diagnosis.verdict not in STOPPING:
        return result
    if plan.packet.protocol is Protocol.UDP:
        return result.noting(last=[OnlyFirstDatagram()])
    return replace(second.noting(first=[SecondPacket()]), balanced=result.service_endpoints)
