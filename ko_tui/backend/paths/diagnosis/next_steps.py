"""What to check next, by where the flows end. The texts are ``next.KEY`` in texts/explain.toml."""

import shlex
from collections.abc import Iterator

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.bindings import exit_port
from ko_tui.backend.paths.diagnosis.endpoint_rules import NEIGHBOUR_REQUESTS
from ko_tui.backend.paths.diagnosis.exit_rules import has_nat_outgoing
from ko_tui.backend.paths.diagnosis.route_rules import router_with_own_next_hop
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.hops import NextStep
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.priorities import acl_use, port_group
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import join

_WORKLOADS = ("Pod", "VirtualMachine")
_FORWARDING_STEPS = {None: "node_decides", True: "node_masquerades", False: "node_routes"}  # by natOutgoing


class Listing(NextStep, frozen=True):
    """Only looks for the rule that decides."""


class CheckReadiness(NextStep, frozen=True):
    """Suggests that the pods of a Service are not ready."""


class UseWhyNot(NextStep, frozen=True):
    """Suggests ``--why-not``."""


def next_step(key: str, kind: type[NextStep] = NextStep, /, **values: object) -> NextStep:
    return kind(text_for(f"next.{key}", **values))


def capture_step(key: str, pod: str, model: Model) -> NextStep:
    """Return a step that suggests a capture in a pod, which needs a live cluster."""
    return next_step(key, pod=pod) if model.cluster.live else next_step("not_live")


def steps_by_flows(trace: TracedPacket, names: ObjectNames, model: Model) -> Iterator[NextStep]:
    """Yield what to check next, the most useful first."""
    outcome = trace.outcome
    if outcome is None:
        return
    if outcome.verdict is Verdict.DELIVERED:
        yield from _after_delivery(trace, outcome, names, model)
    elif outcome.verdict is Verdict.DROPPED:
        yield from _after_drop(trace, outcome, names, model)
    elif trace.unresolved_hop:
        yield _while_resolving(trace, model)


def gateway_node(trace: TracedPacket) -> str:
    """Return the node where a packet, or the request for the MAC address of its next hop, leaves OVN."""
    return next(reversed(trace.flows.nodes), trace.source.node or "NODE")


def _after_delivery(
    trace: TracedPacket, outcome: Outcome, names: ObjectNames, model: Model
) -> Iterator[NextStep]:
    target = trace.packet.ip_dst
    port = trace.outputs[0] if len(trace.outputs) == 1 else ""
    if port.startswith("localnet.") or outcome.port_type == "localnet":
        yield next_step("physical", node=gateway_node(trace), target=target)
    elif port:
        yield from _at_receiver(trace, names.port(port), model)
    elif trace.packet.protocol in NEIGHBOUR_REQUESTS:
        yield next_step("unowned_address", target=target)


def _at_receiver(trace: TracedPacket, receiver: ObjectRef | None, model: Model) -> Iterator[NextStep]:
    if receiver is None:
        return
    if receiver.kind == "Node":
        yield _at_node(trace, receiver.name, model)
    elif receiver.kind in _WORKLOADS:
        yield capture_step("answered" if trace.is_reply else "delivered", _nic_name(receiver), model)


def _at_node(trace: TracedPacket, node: str, model: Model) -> NextStep:
    if (trace.is_to_node and trace.destination.node == node) or trace.is_for_node_itself:
        return next_step("node_itself")
    source = trace.source
    packet = trace.packet
    nat_outgoing = (
        has_nat_outgoing(model, source.switch, packet.ip_src, packet.ip_dst)
        if source.kind != "node"
        else None
    )
    return next_step(
        _FORWARDING_STEPS[nat_outgoing],
        node=node,
        subnet=source.switch,
        source=packet.ip_src,
        target=packet.ip_dst,
        iptables="iptables" if packet.family == 4 else "ip6tables",
        family="ip" if packet.family == 4 else "ip6",
    )


def _while_resolving(trace: TracedPacket, model: Model) -> NextStep:
    if router := router_with_own_next_hop(trace, model):
        return next_step(
            "own_hop", Listing, ip=trace.unresolved_hop, target=trace.packet.ip_dst, router=router
        )
    if exit_port(trace, model):
        return next_step("resolve", ip=trace.unresolved_hop, node=gateway_node(trace))
    return next_step("unowned_address", target=trace.unresolved_hop)  # only a logical port could reply


def _after_drop(
    trace: TracedPacket, outcome: Outcome, names: ObjectNames, model: Model
) -> Iterator[NextStep]:
    destination = trace.destination
    endpoint = destination if outcome.pipeline == "egress" else trace.source
    datapath = outcome.datapath
    match outcome.reason:
        case Reason.UNBOUND:
            yield next_step("unbound_port", port=outcome.port)
        case Reason.PORT_SECURITY if endpoint.ips:
            yield from _for_port_security(trace, outcome, endpoint)
        case Reason.ACL | Reason.ACL_DEFAULT | Reason.REJECT:
            yield _for_acl(endpoint, outcome, names, model)
            yield next_step("why_not", UseWhyNot)
        case Reason.NO_ROUTE | Reason.ROUTE:
            yield next_step("route", Listing, target=trace.packet.ip_dst, router=datapath)
        case Reason.POLICY:
            yield next_step("policy", Listing, router=datapath)
        case Reason.UNKNOWN_MAC:
            yield next_step("unknown_mac", switch=datapath)
        case Reason.NO_BACKEND if destination.kind == "service":
            yield next_step(
                "no_backend", CheckReadiness, namespace=destination.namespace, service=destination.name
            )


def _for_port_security(trace: TracedPacket, outcome: Outcome, endpoint: Endpoint) -> Iterator[NextStep]:
    is_at_receiver = outcome.pipeline == "egress"
    if is_at_receiver and endpoint.lsp not in ("", trace.egress_port):  # a route led to another port
        yield next_step("route", Listing, target=trace.packet.ip_dst, router=outcome.datapath)
        return
    side = "dst" if is_at_receiver else "src"
    addresses = text_for("join.list").join(filter(None, (*endpoint.ips, endpoint.mac)))
    if trace.last_address(side) in endpoint.ips and trace.last_packet.get(f"eth.{side}") == endpoint.mac:
        yield next_step("port_differs", end=endpoint.key, own=addresses, port=endpoint.lsp)
        return
    yield next_step(
        "port_security_out" if is_at_receiver else "port_security", port=endpoint.key, own=addresses
    )
    if endpoint.kind in WORKLOAD_KINDS:
        yield next_step("port_vips", annotation=f"{endpoint.provider}.kubernetes.io/port_vips")


def _for_acl(endpoint: Endpoint, outcome: Outcome, names: ObjectNames, model: Model) -> NextStep:
    """Return the step for an ACL, by what Kube-OVN uses its priority for (kube-ovn pkg/util/const.go)."""
    stage = outcome.decided
    if stage is not None:
        use = acl_use(stage)
        if use == "acl_np_drop" and endpoint.namespace:
            return _for_network_policy(endpoint, stage.match, names)
        if use in ("acl_sg_deny_all", "acl_sg_rule") and "@ovn.sg." in stage.match:
            return _for_security_groups(endpoint)
        if use == "acl_private_subnet" and _may_be_private(model, outcome.datapath):
            return next_step("private_subnet", Listing, subnet=outcome.datapath)
    return next_step("acl", Listing, switch=outcome.datapath)


def _may_be_private(model: Model, name: str) -> bool:
    subnet = read_or(None, model.object, Subnet, name)
    return subnet is None or bool(subnet.spec.private)


def _for_network_policy(pod: Endpoint, match: str, names: ObjectNames) -> NextStep:
    side, group = port_group(match) or ("", "")
    policy = names.port_group(group) if group else None
    if policy is None or policy.kind != "NetworkPolicy" or policy.namespace != pod.namespace:
        return next_step("network_policy", namespace=pod.namespace)
    direction = "ingress" if side == "out" else "egress"
    return next_step("policy_named", namespace=policy.namespace, name=policy.name, direction=direction)


def _for_security_groups(pod: Endpoint) -> NextStep:
    if not pod.security_groups:
        return next_step("security_group")
    groups = text_for("join.list").join(pod.security_groups)
    arguments = join(" ", map(shlex.quote, pod.security_groups))
    return next_step("security_groups_named", end=pod.key, groups=groups, typed=arguments)


def _nic_name(workload: ObjectRef) -> str:
    """Return ``namespace/name``, and ``@provider`` after it for an attachment."""
    return f"{workload.path}@{workload.detail}" if workload.detail else workload.path
