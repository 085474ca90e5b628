"""Check the rows of the Subnets, Vpcs, gateways, NAT rules and the Service on the path of a packet.

The northbound database is read only if the packet's way gives a reason to suspect one of these objects.
"""

from collections import defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT
from ko_tui.backend.access.kinds.registry import KINDS, OVN_NAT_KINDS
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.static_routes import ignored_routes
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings, is_of_problem
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import Routing
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.network.services.endpoints import NoEndpoints, UnknownTargetPort
from ko_tui.backend.paths.diagnosis.endpoint_rules import OtherVpc, PodEnded, ToItself
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.service_rules import PortNotServed, has_other_endpoints
from ko_tui.backend.paths.diagnosis.subject_rules import packet_path
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.faults import flow_reason
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.row_names import gateway_group
from ko_tui.texts.i18n import join, tr
lazy from ko_tui.backend.network.row_checks import check_rows_of, harmful
lazy from ko_tui.backend.network.writers.topology_rows import POLICY, ROUTE, route_match
lazy from ko_tui.backend.network.writers.vpcs import own_routes

_EXPLAINED = (NoEndpoints, UnknownTargetPort, PodEnded, PortNotServed, OtherVpc, ToItself)
"""The faults that no row of a switch or router can be behind."""
_CAUSES_FIRST = {"Vpc": -3, "Subnet": -2, "Node": -1}


def routing_difference(trace: TracedPacket, model: Model, decision: Diagnosis) -> Finding | None:
    """Return the first difference that changes the way of a packet, as a warning with one line of text; or None."""
    verdict = decision.of_packet
    if isinstance(verdict.fault, _EXPLAINED) or flow_reason(verdict) is Reason.ACL or not trace.flows.stages:
        return None
    routing = _routing(trace, decision)
    suspects = list(_suspects(trace, model, routing))
    if not suspects:
        return None
    routing = replace(routing, needs_other_network=_needs_other_network(trace, model))
    path = replace(packet_path(trace, model), routing=routing)
    result = check_rows_of(model, suspects, lambda problem: problem.affects(path))
    problems = harmful(model, (problem for problem in result.problems if problem.affects(path)))
    if not problems:
        return None
    findings = cluster_findings(problems, {}, model.namespace)
    finding = min(
        findings, key=lambda finding: _CAUSES_FIRST.get(finding.cause.kind, 0) if finding.cause else 0
    )
    title = tr("{name}: {text}.", name=finding.title, text=finding.evidence)
    return replace(finding, severity=Severity.WARNING, title=join(" ", (title, finding.effect)))


def _routing(trace: TracedPacket, decision: Diagnosis) -> Routing:
    verdict = decision.of_packet
    is_of_pod = is_of_problem(verdict) and verdict.cause is not None and verdict.cause.kind == "Pod"
    routers = defaultdict(list)
    for step in trace.flows.stages:
        if step.stage.name.startswith("lr_"):
            routers[step.datapath].append(step.stage)
    return Routing(
        source=trace.source,
        packet=trace.packet,
        routers=routers,
        is_lost=not decision.arrives and trace.destination.lsp not in trace.outputs,  # else a node loses it
        leaves=trace.goes_to_nodes or trace.goes_to_physical_network,
        misses_balancer=trace.misses_load_balancer,
        ends_at_port=is_of_pod or flow_reason(verdict) is Reason.PORT_SECURITY,
        is_internal="address" not in (trace.source.kind, trace.destination.kind),
    )


def _needs_other_network(trace: TracedPacket, model: Model) -> bool:
    packet = trace.packet
    return trace.destination.vpc not in ("", trace.source.vpc) or any(
        ignored_routes(model.cluster, trace.flows.stages, src=packet.ip_src, dst=packet.ip_dst)
    )


def _suspects(trace: TracedPacket, model: Model, routing: Routing) -> Iterator[ObjectRef]:
    target = trace.destination
    has_failed = routing.is_lost or (routing.misses_balancer and model.flags.enable_lb is not False)
    if trace.is_service_request and (has_failed or has_other_endpoints(trace, model)):
        yield ObjectRef("Service", target.name, namespace=target.namespace)
    is_detour = routing.leaves and target.kind in WORKLOAD_KINDS and not target.host_network
    if has_failed or is_detour or trace.has_undefined_path or _uses_group_of_other_node(trace):
        yield from (ObjectRef("Vpc", name) for name in (trace.source.vpc, target.vpc, *routing.routers))
        yield from (ObjectRef("Subnet", name) for name in (trace.source.switch, target.switch))
        yield ObjectRef("Node", target.node)
        pods = (end for end in (trace.source, target) if end.kind in ("pod", "vm"))
        yield from (ObjectRef("Pod", pod.name, namespace=pod.namespace) for pod in pods)
    elif routing.routers:
        yield from _ignored_vpcs(model, routing)
    if routing.routers and target.kind == "address":
        yield from _gateways(trace, model, routing)


def _uses_group_of_other_node(trace: TracedPacket) -> bool:
    """Return whether the policy for a port group of the sender's subnet leads to another node than the sender's."""
    source = trace.source
    if not trace.goes_to_nodes or trace.last_route is None or f"{NODE_PORT}{source.node}" in trace.outputs:
        return False
    return f".src == ${gateway_group(source.switch, '')}" in trace.last_route.stage.match


def _gateways(trace: TracedPacket, model: Model, routing: Routing) -> Iterator[ObjectRef]:
    """Yield the egress gateways and, if the packet is not translated, the NAT rules."""
    is_translated = trace.last_address("src") not in ("", trace.packet.ip_src)
    has_external_port = trace.goes_to_physical_network or routing.is_lost
    for kind in ("VpcEgressGateway", *(OVN_NAT_KINDS if has_external_port and not is_translated else ())):
        yield from (
            ObjectRef(kind, item.name, namespace=item.namespace)
            for item in read_if_available((), model.objects, KINDS[kind])
        )


def _ignored_vpcs(model: Model, routing: Routing) -> Iterator[ObjectRef]:
    """Yield the Vpcs whose spec has a route or policy that matches the packet, and outranks the one that it took."""
    for vpc in (vpc for vpc in read_if_available((), model.objects, Vpc) if vpc.name in routing.routers):
        rules = [(POLICY, policy.priority, policy.match) for policy in vpc.spec.policy_routes]
        rules += [(ROUTE, *route_match(route.prefix, route.policy)) for route in own_routes(vpc)]
        if any(
            rank > routing.rank(vpc.name, table) and routing.matches(model, match, {})
            for table, rank, match in rules
        ):
            yield ObjectRef("Vpc", vpc.name)
