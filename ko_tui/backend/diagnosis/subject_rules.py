"""Apply the problems of the subjects on its path to a packet."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.cluster.packet_findings import verdict_finding
from ko_tui.backend.diagnosis.bindings import exit_port, nodes_passed
from ko_tui.backend.diagnosis.endpoint_rules import other_vpc
from ko_tui.backend.diagnosis.facts import ClusterFacts
from ko_tui.backend.diagnosis.model import PATH_UNREAD
from ko_tui.backend.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.finding import Finding
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.findings import path_finding, unread_finding
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.ports import BINDINGS, nic_of_port
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.subject import Nic, Port, needs_port
from ko_tui.i18n import tr
from ko_tui.ovn.output.trace_model import UNBOUND
from ko_tui.ovn.verdict import Verdict


def problems_in_flows(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a problem that changes what the logical flows do with the packet, unless its ends are not connected."""
    finding = _worst(trace, facts, is_in_flows=True)
    return None if finding is None or other_vpc(trace, facts) or _is_never_translated(trace) else finding


def _is_never_translated(trace: TracedPacket) -> bool:
    """Return whether the flows take a packet for a Service neither to a load balancer nor to the proxy of a node."""
    blocks = filter(None, (stage.block for stage in trace.flows.stages))
    return trace.misses_load_balancer and not any(block.outport.startswith(NODE_PORT) for block in blocks)


def problems_beyond_flows(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a problem that affects a packet which the flows pass."""
    return None if trace.flows.verdict is Verdict.DROPPED else _worst(trace, facts, is_in_flows=False)


def unread_subjects(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Withhold a good verdict if a read has failed that could show a problem. Other gaps are notes."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    errors = check_path(trace, facts).errors
    failed = next((error for error in errors if error.is_error or error.source == BINDINGS), None)
    for error in errors:
        if not error.is_not_saved:
            facts.add_unread(error)
    if failed is None:
        return None
    unread = unread_finding(failed)
    title = tr(
        "The flows pass the packet, but its path was not checked: {name} could not be read.",
        name=unread.facts["name"],
    )
    return verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title, unread.next_step, node=failed.node)


def check_path(trace: TracedPacket, facts: ClusterFacts) -> CheckResult:
    """Check the ports and nodes on a packet's path, and what they depend on."""
    if facts.checked is None or facts.checked[0] is not trace:
        nodes = map(NodeSubject.named, nodes_passed(trace, facts))
        facts.checked = trace, facts.check([*_ports(trace, facts), *nodes])
    return facts.checked[1]


def _worst(trace: TracedPacket, facts: ClusterFacts, *, is_in_flows: bool) -> Finding | None:
    result = check_path(trace, facts)
    problems = [
        problem for problem in (*result.problems, *result.expected) if problem.is_in_flows == is_in_flows
    ]
    if is_in_flows:  # a node without a chassis keeps the flows of the ports that it has released
        problems = [problem for problem in problems if result.causes.get(problem) not in problems]
    if not problems:
        return None
    problems.sort(key=lambda problem: (problem in result.causes, problem.subject.node != trace.source.node))
    return deciding_finding(problems, _path(trace, facts))


def deciding_finding(problems: Iterable[Problem], path: PacketPath) -> Finding | None:
    """Return the finding of the first problem with the worst effect on a packet; None if none affects it."""
    verdicts: dict[Problem, Verdict | None] = {}
    for problem in problems:
        try:
            if problem.affects(path):
                verdicts[problem] = problem.verdict_on(path)
        except UnreadError:
            verdicts[problem] = Verdict.UNKNOWN
    if not verdicts:
        return None
    worst = min(
        verdicts, key=lambda problem: (verdicts[problem] is not Verdict.DROPPED, verdicts[problem] is None)
    )
    finding = path_finding(worst, verdicts[worst], path.model.namespace)
    return replace(finding, facts={**finding.facts, "is_sender": finding.facts.get("port") == path.sender})


def _ports(trace: TracedPacket, facts: ClusterFacts) -> Iterator[Port]:
    """Yield the ports of both ends, those that the packet reaches or ends at, and others with one of its addresses."""
    receiver = trace.destination
    if receiver.kind == "service" or trace.reason in ("receiver_disabled", "resolve"):
        receiver = facts.receiver(receiver, trace.unresolved_hop or trace.last_address())
    nics = {nic.lsp: nic for nic in (trace.source, receiver) if needs_port(nic)}
    names = [*nics, *_receivers(trace), _unbound_port(trace), _router_port(trace)]
    for name in filter(None, dict.fromkeys(names)):
        nic = nics.get(name) or _nic_of(name, facts)
        yield Nic.of(nic) if nic and needs_port(nic) else Port.named(name)
    if facts.bindings.conflicts:  # the pods and nodes behind these ports are not on the path
        owners = {
            owner for port, address in _addresses(trace) for owner in facts.bindings.owners(port, address)
        }
        yield from map(Port.named, sorted(owners.difference(names)))


def _nic_of(name: str, facts: ClusterFacts) -> Endpoint | None:
    port = facts.bindings.ports.get(name)
    if port is None or port.type:
        return None
    return facts.read("Pod", lambda: nic_of_port(facts.model, name))


def _receivers(trace: TracedPacket) -> Sequence[str]:
    """Return the only port that gets the packet. Of several, only that of the destination counts."""
    outputs = trace.outputs
    return outputs if len(outputs) == 1 else [port for port in outputs if port == trace.destination.lsp]


def _unbound_port(trace: TracedPacket) -> str:
    return trace.outcome.port if trace.outcome is not None and trace.reason == UNBOUND else ""


def _router_port(trace: TracedPacket) -> str:
    """Return the port at which no flow accepts the packet, as at a disabled router port; otherwise ""."""
    stage = trace.last_stage if trace.reason in ("implicit", "other_mac") else None
    if stage is None or stage.block is None:
        return ""
    return stage.block.outport if stage.block.pipeline == "egress" else stage.block.inport


def _path(trace: TracedPacket, facts: ClusterFacts) -> PacketPath:
    nodes = nodes_passed(trace, facts)
    receiver = next(iter(trace.outputs), "")
    is_overlay = receiver in facts.bindings.ports and not facts.bindings.localnet_of(receiver)
    network = facts.bindings.networks.get(exit_port(trace, facts))
    return PacketPath(
        model=facts.model,
        sender=trace.packet.inport,
        receivers=_receivers(trace),
        destination=trace.packet.ip_dst,
        end_nodes=(trace.source.node, _destination_node(trace, facts)),
        tunnel_nodes=nodes if is_overlay and len(nodes) > 1 else (),
        addresses={address for _, address in _addresses(trace)},
        exit=(next(reversed(nodes), ""), network) if network else None,
        unbound_port=_unbound_port(trace),
        is_filtered=trace.reason in ("acl", "acl_default", "reject"),
    )


def _destination_node(trace: TracedPacket, facts: ClusterFacts) -> str:
    if trace.destination.kind == "service":
        return facts.receiver(trace.destination, trace.last_address()).node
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
