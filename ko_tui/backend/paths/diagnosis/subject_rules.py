"""Apply the problems of the subjects on its path to a packet."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.doubts import doubts, may_differ_from_nodes
from ko_tui.backend.model.facts.nat import floating_ips
from ko_tui.backend.model.facts.pods import INSIDE_PODS
from ko_tui.backend.model.facts.ports import known_bindings, known_receiver, nic_of_port, with_own_addresses
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.findings import path_finding, unread_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.unread import SkippedError, UnreadError, read_if_available
from ko_tui.backend.network.nodes.daemons import (
    Disconnected,
    FlowsRejected,
    NoFlows,
    Paused,
    Silent,
    Stuck,
    UserspaceSwitchStopped,
)
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.inside import AddressRemoved, MacChanged
from ko_tui.backend.network.ports.subject import Nic, Port, needs_port
from ko_tui.backend.paths.diagnosis.bindings import exit_port, nodes_passed
from ko_tui.backend.paths.diagnosis.doubts import OutdatedNode, UnconfirmedDrop
from ko_tui.backend.paths.diagnosis.endpoint_rules import other_vpc
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.reason import BY_ACLS, Reason
from ko_tui.ovn.verdict import Verdict

_WORST_FIRST = (Effect.STOPS, Effect.STOPS_SOME)


def problems_in_flows(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem that changes what the logical flows do with the packet, unless its ends are not connected."""
    finding = _worst(trace, model, is_in_flows=True)
    return None if finding is None or other_vpc(trace, model) or _is_never_translated(trace) else finding


def _is_never_translated(trace: TracedPacket) -> bool:
    """Return whether the flows take a packet for a Service neither to a load balancer nor to the proxy of a node."""
    blocks = filter(None, (stage.block for stage in trace.flows.stages))
    return trace.stays_untranslated and not any(block.outport.startswith(NODE_PORT) for block in blocks)


def problems_beyond_flows(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a problem that affects a packet which the flows pass."""
    return _worst(trace, model, is_in_flows=False)


def changed_sender(trace: TracedPacket, model: Model) -> Finding | None:
    """Return the change inside the sending pod that makes the security of its port drop the packet."""
    if trace.reason is not Reason.PORT_SECURITY or trace.egress_port:
        return None
    changes = (
        each for each in check_path(trace, model).problems if isinstance(each, AddressRemoved | MacChanged)
    )
    own = (each for each in changes if each.subject.endpoint.lsp == trace.packet.inport)
    return next(
        (replace(path_finding(each, Effect.STOPS, model.namespace), verdict=None) for each in own), None
    )


def outdated_node(trace: TracedPacket, model: Model) -> Fault | None:
    """Report that a node on the path of a lost packet may have other flows than were traced."""
    nodes = nodes_passed(trace, model)
    if not nodes:
        return None
    result = check_path(trace, model)
    problems = [problem for problem in result.problems if problem.subject.node in nodes]
    if any(isinstance(problem, (NoFlows, UserspaceSwitchStopped)) for problem in problems):
        return None
    for problem in problems:
        if isinstance(problem, (Silent, Disconnected, Paused, Stuck, FlowsRejected)):
            finding = path_finding(problem, Effect.STOPS, model.namespace)
            return OutdatedNode(finding.title, finding.next_step)
    for error in result.errors:
        if error.withholds_verdict and error.node in nodes and error.source != INSIDE_PODS:
            return UnconfirmedDrop(unread_finding(error).title, error.advice)
    if may_differ_from_nodes(model.cluster):
        doubt, *_ = doubts(model.cluster)
        return UnconfirmedDrop(doubt.title, doubt.next_step)
    return None


def check_path(trace: TracedPacket, model: Model) -> CheckResult:
    """Check the ports and nodes on a packet's path, and what they depend on."""
    if model not in trace.checked:
        nodes = map(NodeSubject.named, nodes_passed(trace, model))
        try:
            trace.checked[model] = check_subjects(model, [*_ports(trace, model), *nodes])
        except SkippedError:
            trace.checked[model] = CheckResult()
    return trace.checked[model]


def _worst(trace: TracedPacket, model: Model, *, is_in_flows: bool) -> Finding | None:
    result = check_path(trace, model)
    problems = [
        problem for problem in (*result.problems, *result.expected) if problem.is_in_flows == is_in_flows
    ]
    if is_in_flows:  # a node without a chassis keeps the flows of the ports that it has released
        problems = [problem for problem in problems if result.causes.get(problem) not in problems]
    if not problems:
        return None
    problems.sort(key=lambda problem: (problem in result.causes, problem.subject.node != trace.source.node))
    return deciding_finding(problems, packet_path(trace, model))


def end_finding(
    trace: TracedPacket, model: Model, subjects: Iterable[Subject], **details: Any
) -> Finding | None:
    """Report a problem of the gateway, router or Service where the flows end. ``details`` are fields of the path.

    Raises UnreadError if there is none, but a read has failed.
    """
    result = check_subjects(model, subjects)
    finding = (
        deciding_finding(result.problems, replace(packet_path(trace, model), **details))
        if result.problems
        else None
    )
    if finding is None and (failed := [error for error in result.errors if error.withholds_verdict]):
        raise failed[0]
    return finding


class AtEnd(Detail, frozen=True):
    """Whether the port that has a problem is the sender of the packet."""

    is_sender: bool


def deciding_finding(problems: Iterable[Problem], path: PacketPath) -> Finding | None:
    """Return the finding of the first problem with the worst effect on a packet; None if none affects it."""
    verdicts: dict[Problem, Effect | None] = {}
    for problem in problems:
        try:
            if problem.affects(path):
                verdicts[problem] = problem.effect_on(path)
        except UnreadError:
            verdicts[problem] = Effect.MAY_STOP
    if not verdicts:
        return None
    worst = min(
        verdicts,
        key=lambda problem: (
            *(verdicts[problem] is not each for each in _WORST_FIRST),
            verdicts[problem] is None,
        ),
    )
    is_sender = worst.logical_port == path.sender
    return path_finding(worst, verdicts[worst], path.model.namespace).having(AtEnd(is_sender))


def _ports(trace: TracedPacket, model: Model) -> Iterator[Port]:
    """Yield the ports of both ends, those that the packet reaches or ends at, and others with one of its addresses."""
    receiver = trace.destination
    if receiver.kind == "service" or trace.reason in (Reason.RECEIVER_DISABLED, Reason.RESOLVE):
        receiver = known_receiver(model, receiver, trace.unresolved_hop or trace.last_address())
    nics = {end.lsp: with_own_addresses(model, end) for end in (trace.source, receiver) if needs_port(end)}
    names = [
        *nics,
        *_receivers(trace),
        _unbound_port(trace),
        _router_port(trace),
        *_migrating_receivers(trace, model),
    ]
    for name in filter(None, dict.fromkeys(names)):
        nic = nics.get(name) or _nic_of(name, model)
        yield Nic.of(nic) if nic and needs_port(nic) else Port.named(name)
    if known_bindings(model).conflicts:  # the pods and nodes behind these ports are not on the path
        owners = {
            owner
            for port, address in _addresses(trace)
            for owner in known_bindings(model).owners(port, address)
        }
        yield from map(Port.named, sorted(owners.difference(names)))


def _nic_of(name: str, model: Model) -> Endpoint | None:
    port = known_bindings(model).ports.get(name)
    if port is None or port.type:
        return None
    return read_if_available(None, nic_of_port, model, name)


def _receivers(trace: TracedPacket) -> Sequence[str]:
    """Return the only port that gets the packet. Of several, only that of the destination counts."""
    outputs = trace.outputs
    return outputs if len(outputs) == 1 else [port for port in outputs if port == trace.destination.lsp]


def _migrating_receivers(trace: TracedPacket, model: Model) -> Sequence[str]:
    """Return the port of a migrating VM whose floating IP the packet is for. The flows may not lead there."""
    return [
        port
        for port in known_bindings(model).activated
        for rule in read_if_available((), floating_ips, model, port)
        if rule.external == trace.packet.ip_dst
    ]


def _unbound_port(trace: TracedPacket) -> str:
    return trace.outcome.port if trace.outcome is not None and trace.reason is Reason.UNBOUND else ""


def _router_port(trace: TracedPacket) -> str:
    """Return the port at which no flow accepts the packet, as at a disabled router port; otherwise ""."""
    stage = trace.last_stage if trace.reason in (Reason.IMPLICIT, Reason.OTHER_MAC) else None
    if stage is None or stage.block is None:
        return ""
    return stage.block.outport if stage.block.pipeline == "egress" else stage.block.inport


def packet_path(trace: TracedPacket, model: Model) -> PacketPath:
    """Return where the flows take a packet."""
    nodes = nodes_passed(trace, model)
    receiver = next(iter(trace.outputs), "")
    is_overlay = receiver in known_bindings(model).ports and not known_bindings(model).localnet_of(receiver)
    network = known_bindings(model).networks.get(exit_port(trace, model))
    return PacketPath(
        model=model,
        sender=trace.packet.inport,
        receivers=_receivers(trace),
        destination=trace.packet.ip_dst,
        protocol=trace.packet.protocol,
        destination_port=trace.packet.dst_port,
        last_source=trace.last_address("src"),
        end_nodes=(trace.source.node, _destination_node(trace, model)),
        tunnel_nodes=nodes if is_overlay and len(nodes) > 1 else (),
        addresses={address for _, address in _addresses(trace)},
        exit=(next(reversed(nodes), ""), network) if network else None,
        unbound_port=_unbound_port(trace),
        is_filtered=trace.reason in BY_ACLS,
    )


def _destination_node(trace: TracedPacket, model: Model) -> str:
    if trace.destination.kind == "service":
        return known_receiver(model, trace.destination, trace.last_address()).node
    return trace.destination.node


def _addresses(trace: TracedPacket) -> Iterator[tuple[str, str]]:
    """Yield the IP and MAC addresses of a packet, each with a port of the switch where it is used."""
    if trace.outcome is None:
        return
    packet = trace.packet
    is_dropped = trace.outcome.verdict is Verdict.DROPPED
    receivers = [trace.egress_port] if is_dropped else trace.outputs
    # A drop counts only at another port than the destination's, which might have accepted the packet.
    if is_dropped and trace.destination.lsp in receivers:
        return
    if len(receivers) == 1:
        yield receivers[0], trace.last_address() or packet.ip_dst
        yield receivers[0], trace.last_packet.get("eth.dst", "")
    if not is_dropped:
        for address in (packet.ip_src, packet.eth_src, packet.eth_dst):
            yield packet.inport, address
