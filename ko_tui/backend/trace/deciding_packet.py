"""Find the packet that decides whether a connection works."""

from __future__ import annotations

import re
from collections.abc import Callable

from msgspec.structs import replace

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.diagnosis.cause import service_endpoints
from ko_tui.backend.diagnosis.endpoints import conclude
from ko_tui.backend.trace.model import (
    TracePlan,
    TraceResult,
)
from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import Diagnosis, Remark
from ko_tui.ovn.explain.trace import explain_trace
from ko_tui.ovn.explain.verdict import main_outcome, packet_at
from ko_tui.ovn.output.trace_model import Verdict, states_for_answer, whole
from ko_tui.util.regex import regex

_SELECT = regex(r"\bselect\((?:values=\()?([\d=, ]+)\)")  # of a next hop (ovn-sb(5))


def trace_worst_next_hop(result: TraceResult, run: Callable[[TracePlan], TraceResult]) -> TraceResult:
    """Return the trace by the worst next hop of an ECMP route, since a connection may take any; others as they are."""
    choices = (text for text in result.explained.trace.actions if "select(" in text)
    plan = result.plan
    chosen_from = map(_SELECT.search, choices)
    hops = next((re.findall(r"(\d+)(?:=\d+)?", found[1]) for found in chosen_from if found), [])
    if plan.request.select_id or len(hops) < 2:
        return result
    made = [run(replace(plan, request=replace(plan.request, select_id=int(hop)))) for hop in hops]
    worst = min(made, key=lambda one: (one.explained.arrives, one.explained.verdict is not Verdict.DROPPED))
    worst = replace(worst, plan=replace(worst.plan, request=plan.request))
    explained = worst.explained
    arriving = sum(one.explained.arrives for one in made)
    if arriving in (0, len(made)):
        explained.notes.append(
            Remark(tr("The route has {count} ECMP next hops; the trace shows one.", count=len(made)))
        )
        return worst
    verdict = Verdict.PARTLY if explained.verdict is Verdict.DROPPED else Verdict.UNKNOWN
    facts = {
        "arriving": arriving,
        "count": len(made),
        "why": (explained.reason or explained.headline).rstrip("."),
    }
    conclude(explained, Diagnosis("next_hops", facts, verdict))
    return worst


def trace_deciding_packet(result: TraceResult, trace_again: Callable[..., TraceResult]) -> TraceResult:
    """Return the trace of the packet that tells whether there is a connection: the same, or one that follows it.

    That of a ping to OVN itself is the second request, since the reply belongs to the connection of the first. With
    session affinity the first packet of a client only selects its endpoint, and the repeat goes there; ovn-trace has no
    memory of the first, so the repeat is addressed to that endpoint.
    """
    plan = result.plan
    if not plan.request.ct and (states := states_for_answer(result.explained.trace)):
        result = trace_again(replace(plan, packet=replace(plan.packet, ct=states), commands=result.commands))
        result.explained.notes.insert(
            0,
            Remark(
                tr(
                    "OVN's own reply belongs to the connection of the request, so a later request of the "
                    "same ping was traced (conntrack est, then est,rpl)."
                )
            ),
        )
    explained = result.explained
    plan = result.plan
    outcome = main_outcome(explained.trace)
    if outcome is None or outcome.reason != "affinity":
        return _second_if_lost(result, trace_again)
    packet = packet_at(outcome, explained.stages)
    address = packet.get(f"ip{plan.packet.family}.dst", "")
    port = packet.get(f"{plan.packet.protocol}.dst", "")
    if not address or not port.isdigit():
        return result
    if address in plan.source.ips:  # a hairpin: it returns to the sender
        for end in explained.trace.outcomes:
            if end.verdict is Verdict.DROPPED:
                end.verdict = Verdict.DELIVERED
                end.reason = "output"
                end.port = plan.packet.inport
        explained.trace.verdict = whole(explained.trace)
        there = explain_trace(explained.trace, backend=plan.lb_dst)
        there.notes = explained.notes
        return replace(result, explained=there)
    repeated = replace(plan.packet, ip_dst=address, dst_port=int(port))
    end_there = Endpoint("address", address, ips=(address,))
    again = trace_again(
        replace(plan, packet=repeated, destination=end_there, lb_dst="", commands=result.commands)
    )
    endpoint = f"[{address}]:{port}" if ":" in address else f"{address}:{port}"
    again.explained.notes.insert(0, Remark(text_for("note.affinity", endpoint=endpoint)))
    return replace(again, balanced=service_endpoints(result))


def _second_if_lost(result: TraceResult, trace_again: Callable[..., TraceResult]) -> TraceResult:
    """Return the trace of a connection's second packet if only the first arrives, else the result itself.

    Conntrack gives the second the endpoint's address before the ACLs; the first has the Service's address there.
    """
    plan = result.plan
    explained = result.explained
    address = explained.last_packet.get(f"ip{plan.packet.family}.dst", plan.packet.ip_dst)
    begun = result.connections is not None and not plan.request.ct
    if not begun or explained.verdict is not Verdict.DELIVERED or address == plan.packet.ip_dst:
        return result
    second = trace_again(plan, connections=result.connections)
    if second.explained.verdict is not Verdict.DROPPED:
        return result
    second.explained.notes.insert(
        0,
        tr(
            "The first packet arrives and the connection opens. The trace shows the second packet, "
            "which has the endpoint's address before the ACLs."
        ),
    )
    return replace(second, balanced=service_endpoints(result))
