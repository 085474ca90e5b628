"""Check that the nodes' OpenFlow, devices and tunnels carry the packets that the logical flows pass."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import cache, partial
from itertools import pairwise

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.model.doubts import may_differ_from_nodes
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem, unread_finding
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.nodes.pinger import tunnel_ping
from ko_tui.backend.paths.connection.devices import Direction, pass_device
from ko_tui.backend.paths.connection.faults import AFTER_SYN, TunnelBridge, TunnelNeighbour
from ko_tui.backend.paths.connection.legs import ack_plan, delivered_packet, packet_with
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord, noting, reading
from ko_tui.backend.paths.connection.tunnels import (
    describe_tunnel,
    expected_headers,
    pass_tunnel,
    read_tunnel_bridge,
)
from ko_tui.backend.paths.connection.walk import Diversion, Walk
from ko_tui.backend.paths.diagnosis.doubts import UnconfirmedDrop
from ko_tui.backend.paths.faults import Loss, PathUnread
from ko_tui.backend.paths.hops import AfterSyn, Hop, obstacle
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.ofproto import may_take_equal_flow, trace_datapath
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodeDiffers, NodeVerdict
from ko_tui.backend.paths.trace.ofproto_passes import describe_culprit, end_of, is_foreign, read_lookups
from ko_tui.backend.paths.trace.outdated import why_outdated
from ko_tui.backend.paths.trace.recorded import may_skip_unsaved
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.output.ofproto_trace import parse
from ko_tui.ovn.output.sent_packets import OuterHeader
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol, openflow_name
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.regex import regex

SECONDS = 5  # for one ofproto/trace
_SOURCE = regex(r"\b(nw_src|ipv6_src)=[^,]+")
_SOURCE_PORT = regex(r"\b((?:tp|tcp|udp|sctp)_src)=[^,]+")
_TRANSLATES = regex(r"\bnat\((src|dst)=")
_SAME_PORT = "learned port is input port"  # why the action NORMAL drops a packet
_DEPENDS_ON_FLAGS = regex(r"(?m)^Megaflow: .*tcp_flags")


class PartlyRead(PathUnread, frozen=True):
    title = N_("The path was only partly read.")


class DiffersByProblem(NodeVerdict, frozen=True, kw_only=True):
    """A ``problem`` of the node, whose key it has, explains why its OpenFlow differs."""

    traits = Trait.OF_PROBLEM
    not_in_facts = ("problem",)
    problem: Fault

    @property
    def key(self) -> str:
        return self.problem.key  # type: ignore[for-output]


class BridgeDrops(Loss, frozen=True):
    key = "bridge_drops"
    title = N_(
        "Bridge {bridge} of {node} drops the packet: it has learned the destination {mac} from OVN itself."
    )
    advice = N_(
        "The MAC address may be that of a deleted router. List the bridge's entries: ko-tui appctl {node} fdb/show "
        "{bridge}"
    )
    node: str
    bridge: str
    mac: str


def check_switches(cluster: Cluster, walks: Sequence[Walk]) -> Sequence[Walk]:
    """Return the walks with what the nodes do with their packets. The traces on a node share their execs."""
    if may_differ_from_nodes(cluster):  # a current flow would look as if it had been added by hand
        for walk in walks:
            walk.record.request.append(Hop.of(Part.OPENFLOW, "", PartlyRead()))
        return walks
    legs = [leg for walk in walks for leg in _traceable(walk)]
    traces = [cache(partial(trace_datapath, cluster, leg, seconds=SECONDS, retries=0)) for leg in legs]
    bridges = [partial(read_tunnel_bridge, leg.model, leg.plan.source.node) for leg in legs]
    restored: list[Hop] = []
    reads: list[Callable[[], DatapathTrace | None]] = [*traces, *bridges]
    reads.append(
        lambda: restored.extend(_check_translated_reply(legs, traces, walks[0].record.skips_unsaved))
    )
    remaining = (outcome for outcome in cluster.runner.gather(reads) if outcome is not None)
    checked = [_check_walk(walk, [(leg, next(remaining)) for leg in _traceable(walk)]) for walk in walks]
    for walk in walks:
        walk.record.reply += restored
    return checked


def unconfirmed_by_openflow(cluster: Cluster, lost: Leg) -> Finding | None:
    """Return a doubt if the logical flows drop a packet, and the nodes' OpenFlow delivers it or cannot be read."""
    if lost.flows.effect is not Effect.STOPS or not (lost.diagnosis.is_by_flows and lost.plan.source.node):
        return None
    try:
        last = trace_datapath(cluster, lost, seconds=SECONDS, retries=0).passes[-1]
    except KoError as failure:
        error = UnreadError.of(failure, N_("OpenFlow"), lost.plan.source.node)
        if error.is_not_saved and may_skip_unsaved(cluster, lost.plan):
            return None
        return Finding.of(UnconfirmedDrop(unread_finding(error).title, error.advice))
    filtering_port = "" if lost.traced.reason is Reason.MISROUTED else lost.traced.egress_port
    receivers = {lost.plan.destination.lsp, filtering_port} - {""}
    if last.end != "delivered" or receivers.isdisjoint(port.lsp for port in last.outputs):
        return None
    why = tr("The OpenFlow of {node} delivers it.", node=last.node)
    return Finding.of(UnconfirmedDrop(why, tr("List the lookups with --ovs.")))


def _traceable(walk: Walk) -> list[Leg]:
    """Leave out what ofproto/trace cannot follow: ND, which ovn-controller answers, and the flows of a hairpin."""
    legs = (leg for leg in walk.legs.passed if leg.plan.packet.protocol is not Protocol.ND_NS)
    return [leg for leg in legs if leg.plan.source.node and leg.plan.packet.inport not in leg.traced.outputs]


def _receivers(leg: Leg) -> Sequence[str]:
    """Return the ports that get the packet, or OVN's own reply to it."""
    return leg.traced.outputs or [leg.plan.packet.inport]


def _check_walk(walk: Walk, traces: Sequence[tuple[Leg, DatapathTrace | KoError]]) -> Walk:
    record = PathRecord(skips_unsaved=walk.record.skips_unsaved)
    nodes: dict[str, None] = {}
    for leg, outcome in traces:
        record.is_reply = leg.traced.is_reply
        with record.until_end(), reading(Part.OPENFLOW, f"node/{leg.plan.source.node}"), _if_traced(record):
            trace = _pass_nodes(leg, outcome, record)
            if ends := _other_end(leg, trace):
                return _follow_node(walk, leg, trace, ends, record)
            _check_arrival(leg, trace)
            nodes |= dict.fromkeys(trace.nodes)
        if record.finding:
            break
    if traces and not record.has_ended_early:
        with record.until_end():
            _check_reply_from_outside(walk, record)
    _add_hops(walk, record, len(nodes))
    return walk


def _if_traced(record: PathRecord) -> AbstractContextManager[None]:
    return record.if_saved(Part.OPENFLOW, "", tr("the OpenFlow trace"))


def _follow_node(walk: Walk, leg: Leg, trace: DatapathTrace, ends: str, record: PathRecord) -> Walk:
    """Return the walk along the way that a node really takes. Raises PathEnds unless the connection then works."""
    last = trace.passes[-1]
    place = f"node/{last.node}"
    finding = _difference(leg, trace, ends)
    if last.sent and not walk.diversion and _can_follow(leg, trace):
        sent = last.sent.fields
        packet = packet_with(
            leg, {name: sent.get(openflow_name(name), str(value)) for name, value in leg.plan.packet.fields()}
        )
        hop = Hop(
            Part.OPENFLOW, place, tr("differs from the logical flows: {ends}", ends=ends), Effect.REWRITES
        )
        diversion = Diversion(
            leg, last.outputs[0].lsp, packet, sent.get("dl_dst", ""), [*record.current, hop]
        )
        [real] = check_switches(
            leg.model.cluster, [Walk(walk.legs.predicted, walk.record.endpoint, diversion).run()]
        )
        if real.record.is_whole:
            return real
        end = obstacle(real.record.hops)
        # Logical flows prove no loss here: the node has others, and its conntrack entry was not simulated.
        if end and end.is_loss and end.text:
            title = join(" ", (finding.title, end.statement.title))
            finding = replace(finding, title=title, severity=end.statement.severity, verdict=end.effect)
    raise PathEnds(Hop.of(Part.OPENFLOW, place, finding, ends))


def _can_follow(leg: Leg, trace: DatapathTrace) -> bool:
    """Return whether an IP packet reaches one port with known headers. ofproto/trace neither does nor undoes a NAT."""
    last = trace.passes[-1]
    if last.end != "delivered" or len(last.outputs) != 1 or leg.plan.packet.protocol not in IP_PROTOCOLS:
        return False
    if leg.traced.is_reply:
        return delivered_packet(leg) == packet_with(leg, {})
    return not _TRANSLATES.search(trace.text) and not any(each.assumed for each in trace.passes)


def _add_hops(walk: Walk, record: PathRecord, nodes: int) -> None:
    hops = [hop for hop in record.request if not hop.is_routine]
    is_traced = not any(hop.unsaved for hop in record.hops if hop.part is Part.OPENFLOW)
    if nodes and is_traced and not walk.diversion and not record.has_ended_early:
        text = plural(
            nodes, "matches the logical flows on {count} node", "matches the logical flows on {count} nodes"
        )
        hops.insert(0, Hop(Part.OPENFLOW, "", text))
    whole = walk.record
    # A packet that is dropped or sent elsewhere does not reach the later hops.
    if any(hop.stops or (hop.part, hop.effect) == (Part.OPENFLOW, Effect.MAY_STOP) for hop in hops):
        whole.request[walk.legs.exit :] = hops
        whole.reply.clear()
    else:
        whole.request[walk.legs.exit : walk.legs.exit] = hops
        whole.reply[-1:-1] = record.reply
    if _ends_on_first_node(walk, record):
        walk.entry = walk.legs.exit + len(hops)


def _check_translated_reply(
    legs: Sequence[Leg], traces: Sequence[Callable[[], DatapathTrace]], skips_unsaved: bool
) -> list[Hop]:
    """Check one reply with the Service's address as its source, for all endpoints. ofproto/trace cannot undo a NAT."""
    replies = (
        (leg, read_or(None, trace))  # the check of its leg reports an error
        for leg, trace in zip(legs, traces, strict=True)
        if leg.traced.is_reply and delivered_packet(leg).source != leg.plan.packet.ip_src
    )
    translated = [(leg, trace) for leg, trace in replies if trace and trace.passes[-1].end == "delivered"]
    if not translated:
        return []
    translated.sort(key=lambda pair: -len(pair[1].passes))  # port security is on the first node
    for leg, trace in translated:
        record = PathRecord(skips_unsaved=skips_unsaved)
        record.is_reply = True
        with record.until_end(), reading(Part.OPENFLOW, f"node/{trace.passes[-1].node}"), _if_traced(record):
            _repeat_last_pass(leg, trace)
        # A snapshot has the reply of the endpoint that was shown when it was saved.
        if leg.model.cluster.live or all(hop.effect is not Effect.NOT_READ for hop in record.reply):
            break
    return record.reply


def _repeat_last_pass(leg: Leg, trace: DatapathTrace) -> None:
    """Raise PathEnds if a foreign flow drops a reply after conntrack has restored its source."""
    last = trace.passes[-1]
    restoring = [lookup.rule.table for lookup in last.lookups if lookup.stage == "ls_out_pre_stateful"]
    restored = delivered_packet(leg)
    flow = _SOURCE_PORT.sub(rf"\1={restored.source_port}", _SOURCE.sub(rf"\1={restored.source}", last.flow))
    run = trace.commands[-1]
    output = require_success(leg.model.cluster.run(run.pod, (*run.argv[:-1], flow), timeout=2 * SECONDS))
    repeated = parse(output.stdout)
    lookups = read_lookups(repeated)
    is_foreign_drop = end_of(repeated) == "dropped" and any(map(is_foreign, lookups[-1:]))
    if restoring and is_foreign_drop and lookups[-1].rule.table > restoring[-1]:
        dropped = replace(last, lookups=lookups, end="dropped")
        raise _end_on_node(leg, DatapathTrace([dropped]), tr("dropped"))


def _check_reply_from_outside(walk: Walk, record: PathRecord) -> None:
    """Look for a foreign flow that drops a reply from a physical network.

    It enters where the request has left, and already has the client's address: ofproto/trace cannot undo a NAT.
    """
    request = walk.legs.last_request
    reply = walk.legs.passed[-1]
    if request is None or not request.flows.nodes or reply.plan.source.node or not reply.traced.is_reply:
        return
    record.is_reply = True
    source = replace(reply.plan.source, node=request.flows.nodes[-1])
    packet = replace(reply.plan.packet, ip_dst=delivered_packet(reply).destination)
    reply = replace(reply, plan=replace(reply.plan, source=source, packet=packet))
    with reading(Part.OPENFLOW, f"node/{source.node}"), _if_traced(record):
        trace = trace_datapath(reply.model.cluster, reply, seconds=SECONDS)
        if trace.passes[-1].end == "dropped" and any(map(is_foreign, trace.passes[-1].lookups[-1:])):
            _check_end(reply, trace)


def _ends_on_first_node(walk: Walk, record: PathRecord) -> bool:
    """Return whether the OpenFlow of the node where the request enters OVN drops it."""
    request = walk.legs.last_request
    if request is None or record.is_reply or record.finding is None:
        return False
    fault = record.finding.fault
    return (
        isinstance(fault, NodeVerdict | BridgeDrops | TunnelNeighbour | TunnelBridge)
        and fault.node == request.plan.source.node
    )


def _pass_nodes(leg: Leg, trace: DatapathTrace | KoError, record: PathRecord) -> DatapathTrace:
    if isinstance(trace, KoError):
        if record.skips_unsaved:
            _pass_expected_nodes(leg, record)
        raise trace
    if trace.passes[-1].no_neighbour:
        trace = trace_datapath(leg.model.cluster, leg, seconds=SECONDS)
    _pass_veth(leg, trace.nodes[0], leg.plan.packet.inport, "ingress")
    for before, after in pairwise(trace.passes):
        if before.sent and before.sent.tunnel:
            _cross_tunnel(leg, before.sent.tunnel, before.node, after.node, record)
        elif before.node != after.node:
            record.add_wire()
    return trace


def _pass_expected_nodes(leg: Leg, record: PathRecord) -> None:
    """Pass the saved devices and tunnels of the nodes that the logical flows lead through."""
    nodes = leg.flows.nodes or (leg.plan.source.node,)
    with _if_node_saved(nodes[0], record):
        _pass_veth(leg, nodes[0], leg.plan.packet.inport, "ingress")
    for sender, receiver in pairwise(nodes):
        if leg.flows.is_underlay:
            record.add_wire()
            continue
        with record.if_saved(Part.WIRE, "", tr("the tunnel's routes and firewalls")):
            for header in expected_headers(leg.model, sender, receiver):
                _cross_tunnel(leg, header, sender, receiver, record)
    with _if_node_saved(nodes[-1], record):
        _pass_veth(leg, nodes[-1], _receivers(leg)[0], "egress")


def _if_node_saved(node: str, record: PathRecord) -> AbstractContextManager[None]:
    return record.if_saved(Part.DEVICE, f"node/{node}", tr("the nodes' devices"))


def _cross_tunnel(leg: Leg, header: OuterHeader, sender: str, receiver: str, record: PathRecord) -> None:
    pass_tunnel(leg.model, header, sender, receiver, record)
    if (ends := frozenset((sender, receiver))) not in record.tunnels:  # a ping tests both ways
        record.tunnels.add(ends)
        ping = tunnel_ping(leg.model, sender, receiver, leg.plan.packet.family)
        record.add_wire(ping, describe_tunnel(leg.model, sender))


def _check_arrival(leg: Leg, trace: DatapathTrace) -> None:
    for port in _receivers(leg)[:1]:
        _pass_veth(leg, trace.passes[-1].node, port, "egress")
    if not leg.traced.is_reply and _DEPENDS_ON_FLAGS.search(trace.text):
        _check_ack(replace(leg, plan=ack_plan(leg.plan)))


def _check_ack(leg: Leg) -> None:
    """Look only for foreign flows. The logical ones depend on conntrack, and the simulator has passed them."""
    trace = trace_datapath(leg.model.cluster, leg, seconds=SECONDS)
    if any(is_foreign(lookup) and "tcp_flags" in lookup.rule.match for lookup in trace.passes[-1].lookups):
        with noting(tr(AFTER_SYN), AfterSyn()):
            _check_end(leg, trace)


def _pass_veth(leg: Leg, node: str, port: str, direction: Direction) -> None:
    interface = bridge(leg.model, node).by_port.get(port)
    if interface and interface.kind in ("", "system"):
        pass_device(
            Stack(leg.model, node, "", leg.plan.packet.family),
            f"node/{node}",
            interface.name,
            direction,
            delivered_packet(leg) if direction == "egress" else packet_with(leg, {}),
        )


def _check_end(leg: Leg, trace: DatapathTrace) -> None:
    if ends := _other_end(leg, trace):
        raise _end_on_node(leg, trace, ends)


def _end_on_node(leg: Leg, trace: DatapathTrace, ends: str) -> PathEnds:
    return PathEnds(
        Hop.of(Part.OPENFLOW, f"node/{trace.passes[-1].node}", _difference(leg, trace, ends), ends)
    )


def _other_end(leg: Leg, trace: DatapathTrace) -> str:
    """Return how a packet ends if that is not as in its logical trace, or "". Raises PathEnds if it is unknown."""
    last = trace.passes[-1]
    place = f"node/{last.node}"
    is_on_provider_bridge = last.end == "delivered" and any(port.kind == "patch" for port in last.outputs)
    arrives = last.end == "delivered" and any(port.lsp in _receivers(leg) for port in last.outputs)
    changes = _changed_fields(leg, trace) if arrives else ""
    if (arrives and not changes) or (is_on_provider_bridge and leg.traced.goes_to_physical_network):
        return ""
    if leg.plan.next_hop_replies and last.end == "controller":  # ovn-controller sends the ARP or ND request
        return ""
    if is_on_provider_bridge:
        raise PathEnds.unread(Part.OPENFLOW, place, tr("continues on the physical network"))
    if may_take_equal_flow(leg, trace):
        raise PathEnds.unread(Part.OPENFLOW, place, trace.summary)
    if not (changes or _is_certain(leg, trace)):
        why = next(iter(trace.notes), tr("it depends on conntrack or on a hash"))
        raise PathEnds.unread(Part.OPENFLOW, place, tr("not read: {why}", why=why))
    if why := why_outdated(leg, trace):
        raise PathEnds.unread(Part.OPENFLOW, place, why)
    return tr("the packet is changed to {fields}", fields=changes) if changes else last.end_text


def _difference(leg: Leg, trace: DatapathTrace, ends: str) -> Finding:
    """Return the verdict on a packet that ends elsewhere than its logical trace, with its cause."""
    last = trace.passes[-1]
    title = tr("Node {node} does not follow the logical flows: {ends}.", node=last.node, ends=ends)
    verdict = Effect.STOPS if last.end == "dropped" else Effect.MAY_STOP
    detail = "".join(trace.notes[:1]) if last.end == "tunnel" else describe_culprit(last.lookups)
    if last.end == "dropped" and any(map(is_foreign, last.lookups[-1:])):
        title = tr("Dropped on {node} by an OpenFlow flow that OVN did not create.", node=last.node)
    elif any(_SAME_PORT in line for lookup in last.lookups[-1:] for line in lookup.rule.lines):
        mac = leg.traced.last_packet.get("eth.dst", "")
        return Finding.of(BridgeDrops(last.node, last.lookups[-1].bridge, mac))
    known = leg.end.statement
    if not detail and is_of_problem(known) and known.object == last.node:
        title = join(" ", (known.title, title))
        return Finding.of(DiffersByProblem(last.node, verdict, title, known.next_step, problem=known.fault))
    details = [detail] if detail else [finding.evidence for finding in trace.findings[-1:]]
    return Finding.of(NodeDiffers(last.node, verdict, join(" ", (title, *details)), _advice(trace)))


def _advice(trace: DatapathTrace) -> str:
    last = trace.passes[-1]
    if foreign := next(filter(is_foreign, reversed(last.lookups)), None):
        return tr(
            "If that flow was added by hand, remove it ({interrupts_traffic}). List its table: ko-tui ofctl"
            " {node} dump-flows {bridge} table={table}",
            node=last.node,
            bridge=foreign.bridge,
            table=foreign.rule.table,
        )
    return next((finding.next_step for finding in trace.findings), tr("List the lookups with --ovs."))


def _is_certain(leg: Leg, trace: DatapathTrace) -> bool:
    """Return whether another end is a fault, and not a result of the NAT that ofproto/trace cannot repeat."""
    if leg.has_migrating_end and trace.passes[-1].end != "delivered":
        return False
    last = trace.passes[-1]
    if last.end not in ("dropped", "delivered", "tunnel", "controller"):
        return False
    packet = leg.plan.packet
    if packet.protocol not in IP_PROTOCOLS or delivered_packet(leg).destination == packet.ip_dst:
        return True
    if leg.traced.is_reply:
        return last.end == "dropped" and not any(lookup.logical for lookup in last.lookups)
    is_assumed = any(node_pass.assumed for node_pass in trace.passes)
    is_by_current_flow = any(lookup.logical for lookup in last.lookups[-1:])
    if is_assumed:
        return not (last.assumed and is_by_current_flow)
    return not any(lookup.uses_group for lookup in trace.passes[0].lookups) or (
        last.end == "dropped" and not is_by_current_flow
    )


def _changed_fields(leg: Leg, trace: DatapathTrace) -> str:
    """Return the addresses and ports that the switch gives a value which they have nowhere in the logical trace."""
    sent = trace.passes[-1].sent
    changes = []
    for name, first in leg.plan.packet.fields():
        if sent and name.endswith((".src", ".dst")) and name != "eth.src":
            value = sent.fields.get(openflow_name(name))
            if value not in {None, str(first), *(stage.packet.get(name) for stage in leg.flows.stages)}:
                changes.append(f"{name}={value}")
    return ", ".join(changes)
