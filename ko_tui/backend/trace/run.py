"""Run a plan: ovn-trace in the pod that leads the southbound database, its output parsed and explained."""

from __future__ import annotations

import re
import shlex
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Connection, refused_by_follower
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.node_state import silent_controllers
from ko_tui.backend.cluster.pods import Leader
from ko_tui.backend.cluster.port_bindings import current_bindings, node_names, port_bindings
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.static_routes import passed_over
from ko_tui.backend.diagnosis.bindings import finished, nodes_passed, read_bindings
from ko_tui.backend.diagnosis.cause import Cause, cause, next_steps, service_endpoints
from ko_tui.backend.diagnosis.endpoints import conclude, judge_affinity
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.source import SUBNETS, Cancel
from ko_tui.backend.trace.local import (
    at_hand,
    compare_with_local,
    copy_notes,
    explain,
    is_doubtful,
    judge_local,
    run_local,
    simulated_alike,
)
from ko_tui.backend.trace.lookup import (
    check_port,
    endpoint_of_port,
    find_endpoint,
    find_source,
    known_names,
    known_port,
    missing_port,
    owner_of_address,
    service_ports,
)
from ko_tui.backend.trace.model import Continuation, Reason, TraceFailed, TracePlan, TraceResult, WayBack
from ko_tui.backend.trace.nat_gateway import pass_gateway
from ko_tui.backend.trace.next_hop import NoDestinationMac, WrongGateway
from ko_tui.backend.trace.plan import ask_nodes, make_plan, plan_between
from ko_tui.backend.trace.request import VIEWS, TraceRequest, View, check_request
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.model import Diagnosis, Remark
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace import explain_trace
from ko_tui.ovn.explain.verdict import egress_port, main_outcome, packet_at, remote_zone
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import REMOTE, Outcome, Trace, Verdict, states_for_answer, whole
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol, split_port
from ko_tui.ovn.simulate.packet_state import Tracker
from ko_tui.util.regex import regex

TRACE_SECONDS = 120  # ovn-trace reads the whole southbound database each time; it has no limit of its own
MARGIN = 10  # seconds more for the exec itself
CUT_OFF = tr("The remaining server has lost quorum and rejects ovn-trace, so ko-tui traced on its data.")
OUT_OF_MEMORY = 137  # 128 and SIGKILL: of the kernel, or of timeout(1) when the time is up as well
_KILLED = (124, OUT_OF_MEMORY)  # timeout(1)
_SELECT = regex(r"\bselect\((?:values=\()?([\d=, ]+)\)")  # of a next hop (ovn-sb(5))
_VIEW_TITLE = regex(r"^# (Detailed|Summary|Minimal) trace\.\n", re.MULTILINE)
_OTHER_DATAPATH = "microflow does not specify ingress port"
"""What ovn-trace prints when it took a router of the switch's name. With no name it finds the switch by the port."""


def run_trace(
    cluster: Connection, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> TraceResult:
    """Run a plan and explain the trace, with notes and next steps. A reply meets the ``connections`` of its request.

    Raises TraceFailed and the typed errors of the source; a dropped packet is a result.
    """
    nodes = (plan.source.node, plan.destination.node)
    cluster.pool.submit(ask_nodes, cluster, plan.source, plan.destination)  # while ovn-trace runs
    result = _run(cluster, plan, cancel, connections)
    if connections is None and result.is_cheap:
        result = by_all_hops(result, lambda chosen: _run(cluster, chosen, cancel))

    def again(plan: TracePlan, connections: Tracker | None = None) -> TraceResult:
        """Trace a packet that follows. Of a connection's second one all is asked only if it is lost."""
        judged = judge_local(cluster, plan, connections=connections) if connections else None
        if judged is not None and judged.explained.verdict is not Verdict.DROPPED:
            return judged
        return _run(cluster, plan, cancel, connections)

    result = settled(result, again)
    plan = result.plan
    explained = result.explained
    if result.balanced:
        judge_affinity(cluster, plan, explained)
    names = known_names(cluster, plan.source, plan.destination)
    bindings = read_bindings(cluster)
    explained.nodes = nodes_passed(cluster, explained, plan.packet.inport, bindings)
    if explained.nodes or not plan.source.node:  # the way to the gateway is told, or the packet comes by it
        explained.notes = [note for note in explained.notes if note != text_for("note.gateway")]
    explained.notes[:0] = [
        *(
            tr(
                "ovn-controller on {node} does not respond or is not connected: the node may not have "
                "the latest rules yet.",
                node=node,
            )
            for node in silent_controllers(cluster, nodes)
        )
    ]
    end = explained.end
    decides = end is not None and end.verdict is not None
    if end is not None and end.key == "to_itself":
        explained.hops = explained.hops[:1]
    elif end is not None and not decides:
        explained.notes.insert(0, end.note())
    flow = outcome.decided if explained.decided and (outcome := main_outcome(explained.trace)) else None
    age = None
    if flow and flow.uuid and not (cluster.live and plan.request.engine == "local"):
        from ko_tui.backend.database_log.flow_age import flow_since

        age = cluster.pool.submit(flow_since, cluster, flow.uuid)
    found = Cause() if decides else cause(cluster, plan, explained)
    explained.cause = found.text
    explained.cause_object = found.thing if found.text else None
    asks = not cluster.live or not explained.arrives or plan.destination.kind == "address"  # it takes queries
    with suppress(KoError):
        unused = passed_over(cluster, explained.stages, src=plan.packet.ip_src, dst=plan.packet.ip_dst)
        explained.notes[:0] = (one for one in unused if one != found.text) if asks else ()
    explained.decided_since, explained.decided_earlier = age.result() if age else (0.0, False)
    steps = [step] if end is not None and (step := end.next_step()) else []
    if not decides or (explained.verdict in (Verdict.LEFT, Verdict.UNKNOWN) and not steps):
        outcome = main_outcome(explained.trace)
        port = (
            egress_port(outcome, explained.stages) if outcome and outcome.verdict is Verdict.DROPPED else ""
        )
        met = endpoint_of_port(cluster, port) if port not in ("", plan.destination.lsp) else None
        # of an address or a Service, the pod behind it
        there = replace(plan, destination=met or plan.destination)
        steps += next_steps(there, explained, names, partial(_masquerades, cluster))
    if found.thing is not None and found.thing.uuid:  # a northbound row, which no Kubernetes object describes
        at = len(steps) if plan.destination.kind in ("address", "node") else 0
        steps.insert(at, text_for("next.row", table=found.thing.kind, uuid=found.thing.uuid))
    elif found.thing is not None and explained.verdict is Verdict.DROPPED and not plan.request.ct:
        words = (shlex.quote(word) for word in shlex.split(plan.request.line()) if word != "->")
        steps.append(text_for("next.fix", words=join(" ", words)))
    explained.next_steps = [*map(cluster.options.aimed_within, steps)]
    passed = pass_gateway(cluster, result, cancel=cancel)
    return _sent_back(cluster, result, passed.back[0], cancel) if passed and passed.back else result


def _sent_back(
    cluster: Connection, result: TraceResult, request: TraceRequest, cancel: Cancel | None
) -> TraceResult:
    """Return the result with the trace of the packet that a NAT gateway sends back into its VPC."""
    explained = result.explained
    gateway = replace(find_endpoint(cluster, request.source, ""), ips=(request.src_ip,))
    target = find_endpoint(cluster, request.destination, "")
    try:
        plan = plan_between(cluster, replace(request, src_ip=""), gateway, target)
    except NoDestinationMac as error:  # no pod has the address of the DNAT rule
        explained.verdict = Verdict.DROPPED
        explained.reason = error.what
        explained.headline += f" {error.what}"
        explained.next_steps = []
        return result
    way_in = Reason(N_("way in"), gateway.lsp, explained.headline)
    rest = run_trace(cluster, replace(plan, reasons=(way_in, *plan.reasons)), cancel=cancel)
    return replace(result, continued=Continuation(rest.explained.headline, rest))


def _masquerades(cluster: Connection, subnet: str) -> bool | None:
    """Return ``natOutgoing`` of a Subnet (kubeovn.io/v1); None when it cannot be read."""
    with suppress(KoError):
        return cluster.source.get(SUBNETS, "", subnet).spec.get("natOutgoing") is True
    return None


def _run(
    cluster: Connection, plan: TracePlan, cancel: Cancel | None, connections: Tracker | None = None
) -> TraceResult:
    started = time.monotonic()
    if not cluster.live or plan.request.engine == "local" or connections is not None:
        result = run_local(cluster, plan, cancel=cancel, connections=connections)
        result.explained.notes += copy_notes(cluster)
        return result
    ready = at_hand(cluster)  # and with it the leader
    cut_off = cluster.leader("sb").cut_off
    if not cut_off:
        ends = (plan.packet.inport, plan.destination.lsp)
        bindings = cluster.pool.submit(current_bindings, cluster, ends)
        cluster.pool.submit(node_names, cluster)  # for nodes_passed, while ovn-trace runs
        flight = cluster.pool.submit(_run_ovn_trace, cluster, plan, cancel)
        made = None
        if ready:
            made = simulated_alike(cluster, plan, lambda: flight.result()[0], finished(bindings), cancel)
        detailed, run, leader, plan = flight.result()
        if made is None and cluster.read_ahead is not None and cluster.read_ahead.result() is not None:
            cluster.read_ahead = None  # what was read is out of date, or not the leader's
            cluster.answers.forget()
        cut_off = refused_by_follower(run) and not leader.certain
    if cut_off:
        result = run_local(cluster, plan, cancel=cancel)
        result.explained.notes += [*copy_notes(cluster), CUT_OFF]
        return result
    ports = finished(bindings)
    if ports.ports and plan.packet.inport not in ports.ports:
        raise missing_port(plan.packet.inport)
    if made is None:
        trace = parse(detailed)
        notes = list[str]()
        check_trace(trace, run)
        if not at_hand(cluster) and is_doubtful(trace, plan):
            if cluster.read_ahead is None:
                made = simulated_alike(cluster, plan, lambda: detailed, ports, cancel)
            else:
                notes.append(
                    tr(
                        "ovn-trace can be wrong for this packet. It was not checked: the SB database is too "
                        "large, or strict read-only mode is on."
                    )
                )
    explained = made.explained if made else explain(cluster, plan, trace, ports, notes, corrected=False)
    explained.notes += [] if leader.certain else [leader.why]
    result = TraceResult(
        plan=plan,
        explained=explained,
        commands=(*plan.commands, run),
        duration_ms=(time.monotonic() - started) * 1000,
        printed=_split_views(run.stdout, plan.request.views)[1],
        connections=made.connections if made else None,
    )
    if plan.request.engine == "both":
        return compare_with_local(cluster, result, cancel=cancel)
    return result


def _run_ovn_trace(
    cluster: Connection, plan: TracePlan, cancel: Cancel | None
) -> tuple[str, CommandRun, Leader, TracePlan]:
    """Return the detailed trace, the run, where it was, and the plan that it had."""

    def argv_for(leader: Leader) -> tuple[str, ...]:
        tool, *words = plan.ovn_trace
        words = words if leader.certain else ["--no-leader-only", *words]
        return ("timeout", "-k", "2", str(TRACE_SECONDS), tool, *words)

    run, leader = cluster.run_on_leader("sb", argv_for, timeout=TRACE_SECONDS + MARGIN, cancel=cancel)
    if plan.packet.datapath and _OTHER_DATAPATH in run.stdout + run.stderr:
        return _run_ovn_trace(cluster, replace(plan, packet=replace(plan.packet, datapath="")), cancel)
    return _split_views(run.stdout, plan.request.views)[0], run, leader, plan


def _split_views(text: str, views: Sequence[View]) -> tuple[str, str]:
    """Return what ovn-trace printed as a detailed trace alone, and as ``views`` alone."""
    head, *parts = _VIEW_TITLE.split(text)
    if not parts:
        return text, text
    printed = dict(zip(map(str.lower, parts[::2]), parts[1::2], strict=True))
    chosen = [
        f"# {view.capitalize()} trace.\n" * (len(views) > 1) + printed.get(view, "")
        for view in VIEWS
        if view in views
    ]
    return head + printed.get("detailed", ""), head + "".join(chosen)


def check_trace(trace: Trace, run: CommandRun) -> None:
    """Raise TraceFailed unless the run gave a trace.

    ovn-trace reports errors on standard output with status 0, and may abort on a signal.
    """
    stderr = " ".join(run.stderr.split())[-400:]
    by_hand = tr("Try it by hand: {run}", run=run.kubectl())
    seconds = run.duration_ms / 1000
    if run.exit_code in _KILLED:
        in_time = run.exit_code == OUT_OF_MEMORY and run.duration_ms < TRACE_SECONDS * 1000
        if in_time:
            raise TraceFailed(
                tr(
                    "ovn-trace was killed (signal 9) after {seconds:.0f} s in {pod}, most "
                    "likely by the container's memory limit.",
                    seconds=seconds,
                    pod=run.pod,
                ),
                tr(
                    "It loads the whole southbound database, and its memory grows without "
                    "limit in a routing loop. --engine local traces in ko-tui and stops at "
                    "a loop."
                ),
            )
        raise TraceFailed(
            tr(
                "ovn-trace did not finish within {trace_seconds} s in {pod}.",
                trace_seconds=TRACE_SECONDS,
                pod=run.pod,
            ),
            tr("It loads the whole southbound database each time: on a large cluster use --engine local."),
        )
    if run.exit_code not in (0, None):
        status = run.exit_code or 0
        signal = tr(" (signal {status})", status=status - 128) if status > 128 else ""
        what = tr(
            "ovn-trace ended with status {status}{signal} in {pod}: {stderr_}",
            status=status,
            signal=signal,
            pod=run.pod,
            stderr_=stderr,
        )
        raise TraceFailed(what, by_hand)
    if not any(True for _ in trace.stages()):
        words = "; ".join(trace.errors) or stderr or tr("it printed nothing")
        check_port(words)
        raise TraceFailed(tr("ovn-trace in {pod}: {words}", pod=run.pod, words=words), by_hand)


# -- The packet that tells whether there is a connection --


def by_all_hops(result: TraceResult, run: Callable[[TracePlan], TraceResult]) -> TraceResult:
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


def settled(result: TraceResult, trace_again: Callable[..., TraceResult]) -> TraceResult:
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


# -- The reply of a traced packet: its request, and whether it comes back to the sender --

REPLY_STATE = ("est,rpl",) * 4
TCP_SYN_ACK = 18


def reply_request(
    cluster: Connection, result: TraceResult, known: Mapping[str, Endpoint] = {}
) -> TraceRequest:
    """Return the request for the reply; ``known`` are endpoints by key.

    Raises UsageError when the packet was not delivered to a known endpoint.
    """
    plan = result.plan
    packet = result.plan.packet
    last = result.explained.last_packet
    ends = result.explained.outcomes
    port = next((o.port for o in ends if o.verdict is Verdict.DELIVERED and o.port and not o.port_type), "")
    if not port:
        raise UsageError(
            tr("No reply to trace: the packet was not delivered to a port of this cluster."),
            tr("Trace a packet that arrives first."),
        )
    if packet.protocol not in IP_PROTOCOLS:
        raise UsageError(
            tr("ARP and neighbour solicitations have no conntrack reply."), tr("Trace the other way instead.")
        )
    if port == packet.inport:
        raise UsageError(
            tr(
                "The packet returned to its sender (hairpin). Each node learns the hairpin reply flows "
                "from real traffic; a logical trace does not see them."
            ),
            tr("Trace the same Service from another pod; on the node, ofproto/trace shows the learned flow."),
        )
    address = last.get(f"ip{packet.family}.dst", "")

    def candidates() -> Iterator[Endpoint | None]:
        yield plan.destination
        yield known_port(cluster, port)
        yield from known.values()
        yield owner_of_address(cluster, address) if address else None
        yield from cluster.inventory().endpoints  # a list of all pods takes long in a large cluster

    responder = next((end for end in candidates() if end is not None and end.lsp == port), None)
    if responder is None:
        raise UsageError(
            tr("No pod, VM or node with the port {port} is known.", port=port), tr("Refresh the pod list.")
        )
    # A node that only hands the packet on is not the one that replies: the reply comes in by it, from outside.
    other = responder.kind == "node" and address != responder.ip(packet.family)
    return TraceRequest(
        source=responder.key,
        destination=last.get(f"ip{packet.family}.src", packet.ip_src),
        protocol=packet.protocol,
        src_port=_responder_port(plan, last.get(f"{packet.protocol}.dst", "")),
        dst_port=packet.src_port,
        family=packet.family,
        src_ip=address if other else "",
        tcp_flags=TCP_SYN_ACK if packet.protocol is Protocol.TCP else packet.tcp_flags,
        ct=REPLY_STATE,
        namespace=plan.request.namespace,
        engine=plan.request.engine,
    )


def _responder_port(plan: TracePlan, delivered_to: str) -> int:
    """Return the port that replies: the one delivered to, a chosen backend's, or the Service's target port."""
    asked = (plan.packet.dst_port, plan.packet.protocol)
    ports = service_ports(plan.destination)
    served = (port.target for port in ports if (port.number, port.protocol) == asked)
    changed = delivered_to if delivered_to != str(asked[0]) else ""
    known = (changed, split_port(plan.lb_dst)[1], next(served, ""))
    return next((int(port) for port in known if port.isdigit()), asked[0])


def plan_reply(
    cluster: Connection, request: TraceRequest, sender: Endpoint, known: Mapping[str, Endpoint]
) -> TracePlan:
    """Return the plan of a reply to ``sender``; the responder is looked up if it is not ``known``."""
    responder = known.get(request.source) or find_source(cluster, request.source, request.namespace)
    if request.destination not in sender.ips:  # its address was translated
        sender = find_endpoint(cluster, request.destination, request.namespace)
    return plan_between(cluster, check_request(request), responder, sender)


def trace_way_back(
    cluster: Connection,
    result: TraceResult,
    *,
    cancel: Cancel | None = None,
    known: Mapping[str, Endpoint] = {},
    run: Callable[..., TraceResult] = run_trace,
) -> WayBack | None:
    """Trace the reply of a delivered packet; return None where it cannot be judged (see ``may_be_judged``),
    or was traced for each endpoint of a Service.

    ``known`` are endpoints by key, and ``run`` traces it. Raises ClusterError kinds.
    """
    if result.explained.endpoints or result.continued is not None or not may_be_judged(result):
        return None
    try:
        request = reply_request(cluster, result, known)
        destination = result.plan.destination
    except UsageError:  # a hairpin, or an unknown receiver
        return None
    try:
        plan = plan_reply(cluster, request, result.plan.source, known or {destination.key: destination})
    except WrongGateway as error:
        result.explained.next_steps = [error.next_step]
        return WayBack(result, error.what)
    if request.src_ip and request.src_ip not in plan.source.ips:  # it left the cluster
        return None
    if plan.source.kind == "attachment" and plan.source.switch != result.plan.source.switch:
        return None  # the pod's own routes decide by which NIC it answers
    back = run(cluster, plan, cancel=cancel, connections=result.connections)
    outside = any(port in read_bindings(cluster).networks for _, port, _ in back.explained.trace.passed)
    if back.explained.verdict is Verdict.CONTROLLER and result.plan.source.kind == "address" and outside:
        return None  # the router asks for the MAC address of its next hop outside first
    why = why_lost(back, result)
    if not why and result.explained.next_steps and plan.source.kind in ("pod", "vm"):
        ovs = "" if result.datapath is not None else tr("check the OpenFlow path (--ovs), ")
        step = text_for("next.answered", pod=plan.source.key, ovs=ovs)
        result.explained.next_steps[-1] = cluster.options.aimed_within(step)
    return WayBack(back, why)


def may_be_judged(result: TraceResult) -> bool:
    """Return whether the reply can be judged: the packet began a connection and arrived at one port, with the sender's
    own address.

    A translated address is translated back by conntrack, which only a simulated trace has.
    """
    plan = result.plan
    explained = result.explained
    one = explained.verdict is not Verdict.LEFT and len(set(explained.trace.outputs)) == 1
    if not one or not explained.arrives or plan.request.ct:
        return False
    translated = explained.last_packet.get(f"ip{plan.packet.family}.src", "") != plan.packet.ip_src
    return not translated or result.connections is not None


def why_lost(back: TraceResult, result: TraceResult) -> str:
    """Return why the reply to a packet does not reach its sender: the end of a sentence; "" when it does."""
    reply = back.whole
    if result.plan.source.lsp in reply.trace.outputs:
        return ""
    if not reply.arrives:
        return reply.cause or reply.reason or reply.headline
    port = ", ".join(dict.fromkeys(reply.trace.outputs))
    family = result.plan.packet.family
    source, target = (reply.last_packet.get(f"ip{family}.{side}", "") for side in ("src", "dst"))
    if target in result.plan.source.ips:
        return tr("it goes to {port}, which also has the address {address}", port=port, address=target)
    return tr("it leaves by {port} with the source address {source}", port=port, source=source)


# -- On in the other cluster, where a packet leaves by a transit switch (OVN interconnection) --
#
# ovn-ic copies the ports of a transit switch to the databases of every availability zone, with the same names; they
# have the type ``remote`` in all zones but their own. The name of a zone is in the interconnection databases alone, but
# Kube-OVN names each port after its switch and zone (kube-ovn pkg/ovn_ic_controller).


def continue_trace(
    cluster: Connection, other: Connection, result: TraceResult, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return the result with the trace in the ``other`` cluster, if the packet leaves for another zone.

    Where it cannot go on there, a note says why, and the next step what to do.
    """
    explained = result.explained
    end = main_outcome(explained.trace)
    if end is None or end.reason != REMOTE or result.plan.packet.protocol not in IP_PROTOCOLS:
        return result
    told = [note for note in explained.notes if note != text_for("note.remote")]
    name = other.info.label
    try:
        there = run_trace(other, _plan_there(other, result, end), cancel=cancel)
    except KoError as error:
        explained.notes = [tr("Not traced in cluster {cluster}. {why}", cluster=name, why=error.what), *told]
        explained.next_steps = [error.next_step] if error.next_step else []
        return result
    told = [note for note in told if not there.explained.nodes or note != text_for("note.gateway")]
    explained.notes = told
    headline = tr(
        "{way} In cluster {cluster}: {headline}",
        way=explained.headline,
        cluster=name,
        headline=there.explained.headline,
    )
    return replace(
        result,
        continued=Continuation(headline, _placed(there, name)),
        duration_ms=result.duration_ms + there.duration_ms,
        differences=(*result.differences, *there.differences),
    )


def _placed(result: TraceResult, cluster: str) -> TraceResult:
    """Return a trace that names the cluster where it was made, "" for the one that is open."""
    for stage in result.explained.stages:
        stage.cluster = cluster
    commands = tuple(replace(run, context=cluster) for run in result.commands)
    return replace(result, cluster=cluster, commands=commands)


def trace_reply(
    cluster: Connection,
    other: Connection,
    result: TraceResult,
    *,
    views: tuple[View, ...] = (),
    cancel: Cancel | None = None,
) -> TraceResult:
    """Trace the reply of a packet that was delivered in the ``other`` cluster, and back into this one.

    Raises UsageError when there is none.
    """
    plan = make_plan(other, replace(reply_request(other, result.parts[-1]), views=views))
    back = continue_trace(other, cluster, run_trace(other, plan, cancel=cancel), cancel=cancel)
    back = _placed(back, other.info.label)
    if back.continued is None:
        return back
    return replace(back, continued=replace(back.continued, result=_placed(back.continued.result, "")))


def way_back_between(
    cluster: Connection, other: Connection, result: TraceResult, *, cancel: Cancel | None = None
) -> WayBack | None:
    """Trace the reply from the ``other`` cluster; return None where it cannot be judged (see ``may_be_judged``)."""
    if not may_be_judged(replace(result.parts[-1], plan=result.plan, connections=None)):
        return None
    try:
        back = trace_reply(cluster, other, result, cancel=cancel)
    except UsageError:
        return None
    return WayBack(back, why_lost(back, result))


def _plan_there(other: Connection, result: TraceResult, end: Outcome) -> TracePlan:
    """Return the plan for the packet as it left, from the port where it enters the other cluster.

    Raises ClusterError when that is not the cluster where it goes, or when a field of the packet is unknown.
    """
    last = next(stage for stage in result.explained.stages if stage.stage is end.stage)
    sent = result.plan.packet
    inport = last.block.inport if last.block is not None else ""
    _check_port(other, end)

    def left(field: str, value: object) -> str:
        """Return a field of the packet at its last table."""
        text = last.packet.get(field, str(value))
        if text == UNKNOWN:
            raise ClusterError(
                tr("The trace does not show the {field} with which the packet leaves.", field=field),
                tr("Trace it with --engine local."),
            )
        return text

    ip = f"ip{sent.family}"
    protocol = sent.protocol
    packet = replace(
        sent,
        inport=inport,
        datapath=end.datapath,
        eth_src=left("eth.src", sent.eth_src),
        eth_dst=left("eth.dst", sent.eth_dst),
        ip_src=left(f"{ip}.src", sent.ip_src),
        ip_dst=left(f"{ip}.dst", sent.ip_dst),
        ttl=int(left("ip.ttl", sent.ttl)),
        src_port=int(left(f"{protocol}.src", sent.src_port)),
        dst_port=int(left(f"{protocol}.dst", sent.dst_port)),
    )
    source = Endpoint("address", packet.ip_src, ips=(packet.ip_src,), mac=packet.eth_src)
    address = Endpoint("address", packet.ip_dst, ips=(packet.ip_dst,))
    request = replace(
        result.plan.request,
        source=packet.ip_src,
        destination=packet.ip_dst,
        dst_port=packet.dst_port,
        port_name="",
        ttl=packet.ttl,
        backend="",
        select_id=0,
    )
    return TracePlan(
        request=request,
        packet=packet,
        source=replace(source, switch=end.datapath, lsp=inport),
        destination=owner_of_address(other, packet.ip_dst) or address,
    )


def _check_port(other: Connection, end: Outcome) -> None:
    """Raise ClusterError unless the port by which the packet leaves belongs to the ``other`` cluster."""
    port = port_bindings(other).ports.get(end.port)
    zone = remote_zone(end)
    right = (
        tr("Name the context of availability zone {zone}: --continue-in CONTEXT", zone=zone)
        if zone
        else tr("Name the context of the cluster where the packet goes: --continue-in CONTEXT")
    )
    if port is None and all(one.name != end.datapath for one in datapaths(other).value):
        raise ClusterError(tr("It has no transit switch {switch}.", switch=end.datapath), right)
    if port is None:
        missing = tr("Its transit switch {switch} has no port {port}.", switch=end.datapath, port=end.port)
        raise ClusterError(missing, tr("Check that ovn-ic runs in both clusters."))
    if port.type == "remote":
        raise ClusterError(tr("Port {port} is in another zone.", port=end.port), right)
