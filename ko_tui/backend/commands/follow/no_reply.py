"""Explain why requests reach their destination, or leave the cluster, and get no reply."""

from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.evidence import LossEvidence, check_for_path, known_cause
from ko_tui.backend.commands.follow.faults import FromTrace
from ko_tui.backend.commands.follow.kernel_drops import possible_loss
from ko_tui.backend.commands.follow.model import ENOUGH, PLACEHOLDER_MAC, PathCapture, cause
from ko_tui.backend.commands.follow.netns_checks import check_addresses, check_receiver_settings, check_route
from ko_tui.backend.commands.follow.prediction import predict_drop
from ko_tui.backend.commands.follow.segments import capture_tolerance
from ko_tui.backend.commands.follow.stacks import Stacks, switch_output
from ko_tui.backend.model.facts.switch_ports import BRIDGE
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.objects.readiness import NatUnready
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.paths.diagnosis.exit_rules import BehindNodes
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.packet import Protocol

_UDP_PORTS_WITH_REPLIES = {53, 123}  # DNS and NTP


def explain_no_reply(path: PathCapture, evidence: LossEvidence, requests: int) -> Finding | None:
    """Return why ``requests`` packets get no reply; None for UDP that may not need one."""
    server = path.points[-1]
    if server.kind == "outside":
        return _explain_no_reply_from_outside(path, evidence)
    packet = path.packet
    stacks = evidence.stacks
    interface = stacks.interfaces.get(server.name, "") if server.kind == "pod" else server.interface
    is_one_way = packet.protocol is Protocol.UDP and path.server_ports().isdisjoint(_UDP_PORTS_WITH_REPLIES)
    diagnose = partial(
        evidence.kernels.diagnose,
        server.owner,
        source=packet.ip_src,
        interface=interface,
        sender=path.points[0].name,
        path=path,
        is_certain=not is_one_way,
    )
    if finding := diagnose(requests) or check_receiver_settings(stacks, server.owner, path):
        return finding
    reply = path.delivered_request.reply()
    if is_one_way:
        # Fewer drops than requests may be of these packets or of others.
        if partly := diagnose(capture_tolerance(max(requests, ENOUGH)) + 1):
            path.doubt = possible_loss(partly)
        # Frames for another MAC address are ignored without a counter.
        return check_addresses(stacks, server.owner, reply.source)
    return (
        check_addresses(stacks, server.owner, reply.source)
        or check_route(stacks, server.owner, reply, interface)
        or _explain_silent_server(evidence.cluster, path)
    )


def _explain_silent_server(cluster: Cluster, path: PathCapture) -> Finding:
    """Return the cause when the server's kernel shows no fault."""
    if route := path.result.diagnosis.kernel_route:
        return Finding.of(FromTrace(route.title, route.next_step))
    server = path.points[-1]
    endpoint = next(
        (endpoint for endpoint in cluster.inventory().endpoints if endpoint.key == server.name), None
    )
    is_gateway = endpoint is not None and path.target_addresses().isdisjoint(endpoint.ips)
    return cause("gateway_answer" if is_gateway else "no_answer", name=server.owner)


def _needed_route(path: PathCapture) -> Finding | None:
    """Return the route that the physical network needs to an overlay pod."""
    finding = path.result.diagnosis.find(BehindNodes)
    return finding and Finding.of(FromTrace(finding.title, finding.next_step))


def _explain_no_reply_from_outside(path: PathCapture, evidence: LossEvidence) -> Finding:
    cluster = evidence.cluster
    predicted = predict_drop(cluster, path, evidence.cancel)
    if predicted and path.result.explained.effect in STOPPING:
        return predicted
    exit_point = path.points[-1]
    exit_name = exit_point.name or exit_point.node
    return (
        _check_next_hop_mac(evidence.stacks, path)
        or _check_snat(cluster, path, exit_name)
        or known_cause(cluster, path, exit_point.node)
        or _needed_route(path)
        or cause("outside", node=exit_name, source=", ".join(sorted(path.egress_sources)))
    )


def _check_next_hop_mac(stacks: Stacks, path: PathCapture) -> Finding | None:
    """Return a finding if no provider bridge of the exit node has learned the MAC address that OVN sends to."""
    exit_point = path.points[-1]
    mac = path.result.explained.stages[-1].packet.get("eth.dst", "") if path.result.explained.stages else ""
    is_routed_by_kernel = exit_point.name or path.is_routed_by_node
    if mac in ("", PLACEHOLDER_MAC) or is_routed_by_kernel:  # a node or gateway pod resolves its own next hop
        return None
    read = partial(switch_output, stacks.cluster, exit_point.node)
    with stacks.reading(exit_point.node):
        bridges = set(read("ovs-vsctl", "--timeout=10", "list-br").split()) - {BRIDGE}
        learned = "".join(read("ovs-appctl", "fdb/show", bridge) for bridge in bridges)
        if learned and mac not in learned:
            return cause("unknown_mac", node=exit_point.node, mac=mac)
    return None


def _unready_nat_rule(cluster: Cluster, path: PathCapture) -> NatUnready | None:
    """Return the problem of a NAT rule for the path's source that is not ready."""
    source = path.result.plan.source
    for problem in check_for_path(cluster, path, (), ObjectStatus):
        if isinstance(problem, NatUnready) and problem.serves:
            is_named = problem.serves in (source.switch, source.lsp)
            if is_named or in_networks(path.packet.ip_src, problem.serves):
                return problem
    return None


def _check_snat(cluster: Cluster, path: PathCapture, exit_name: str) -> Finding | None:
    """Return a finding if the source's NAT rule is not ready, or packets leave with their overlay address."""
    if rule := _unready_nat_rule(cluster, path):
        return cause(
            "not_ready",
            node=exit_name,
            name=rule.subject.name,
            reason=rule.reason,
            kind=rule.subject.kind,
            resource=rule.subject.kind.lower(),
        )
    if path.packet.ip_src in path.egress_sources and not path.result.plan.source.vlan:
        key = "not_masqueraded" if path.is_routed_by_node else "own_address"
        return cause(key, node=exit_name, source=path.packet.ip_src)
    return None
