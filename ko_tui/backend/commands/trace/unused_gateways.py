"""Name the gateways and NAT rules that select the source of a request, and that it does not pass."""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nat_gateways import (
    IptablesEIP,
    IptablesFIPRule,
    IptablesSnatRule,
    VpcNatGateway,
)
from ko_tui.backend.access.kinds.ovn_nat import OvnFip, OvnSnatRule
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import VpcEgressGateway
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem, noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.network.daemon_errors import controller_error
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.backend.paths.hops import NextStep
from ko_tui.ovn.addresses import in_networks, split_addresses
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, join, tr

MAX_NOTES = 2


class UnusedGateway(TextOnly, frozen=True):
    key = "gateway.unused"
    advice = N_("See its fields, events and log lines: ko-tui why {kind}/{path}")
    kind: str
    path: str
    pod: str
    why: str
    severity: Severity
    owner: ObjectRef | None

    @property
    def title(self) -> str:
        return join(" ", (self.fill(N_("{kind} {path} selects {pod}, but was not used.")), self.why))


def with_unused_gateways(model: Model, result: Connection) -> Connection:
    """Return a connection with a note for each such object. The advice for one that is not ready comes first."""
    notes = unused_gateway_notes(model, result)
    steps = [NextStep.of(note) for note in notes if note.severity is Severity.WARNING]
    if steps and not result.path.end.passes:
        result = result.showing(result.path.explaining_end(next_steps=(*steps, *result.path.end.next_steps)))
    return result.noting(*notes)


def unused_gateway_notes(model: Model, result: Connection) -> list[Finding]:
    """Return a note for each such object; a warning if it is not ready. A problem on the path explains more."""
    trace = result.leg.traced
    notes: list[Finding] = []
    with noting_unread(notes):
        if not is_of_problem(result.path.end.statement) and _leaves_vpc(model, trace):
            stated = [finding.cause for finding in result.diagnosis.findings]
            items = (*_egress_gateways(model, trace), *_nat_rules(model, trace))
            notes += (
                _note(model, trace, item) for item in items if ObjectSubject.of(item).owner not in stated
            )
    return notes[:MAX_NOTES]


def _leaves_vpc(model: Model, trace: TracedPacket) -> bool:
    """Return whether a router has handled a pod's request for an address outside of the subnets of its VPC."""
    source = trace.source
    is_routed = any(step.stage.name == "lr_in_ip_routing" for step in trace.flows.stages)
    if source.kind not in WORKLOAD_KINDS or trace.destination.kind != "address" or not is_routed:
        return False
    own = (subnet for subnet in model.objects(Subnet) if subnet.vpc == source.vpc and not subnet.spec.vlan)
    return not any(in_networks(trace.packet.ip_dst, subnet.spec.cidr_block) for subnet in own)


def _egress_gateways(model: Model, trace: TracedPacket) -> Iterator[TypedObject]:
    passed = trace.observed.gateway
    for gateway in read_if_available((), model.objects, VpcEgressGateway):
        is_next_hop = trace.last_hop in split_addresses(",".join(gateway.status.internal_ips))
        is_used = is_next_hop or (passed and gateway.selects(Pod(passed.pod)))
        is_in_vpc = (gateway.vpc or model.flags.cluster_router) == trace.source.vpc
        if is_in_vpc and not is_used and _selects(model, gateway, trace):
            yield gateway


def _selects(model: Model, gateway: VpcEgressGateway, trace: TracedPacket) -> bool:
    pod = model.object(Pod, trace.source.pod_key)
    if pod is None or gateway.selects(pod):
        return False
    namespace = model.object(Namespace, pod.namespace) if gateway.spec.selectors else None
    return any(
        trace.source.switch in policy.subnets or in_networks(trace.packet.ip_src, ",".join(policy.ip_blocks))
        for policy in gateway.spec.policies
    ) or any(
        selector_matches(each.namespace_selector, namespace.labels if namespace else {})
        and selector_matches(each.pod_selector, pod.labels)
        for each in gateway.spec.selectors
    )


def _nat_rules(model: Model, trace: TracedPacket) -> Iterator[TypedObject]:
    """Yield the rules of the VPC for the source, unless a router or a gateway has handled the packet."""
    source = trace.source
    if trace.observed.gateway or trace.last_address("src") not in ("", trace.packet.ip_src):
        return
    for kind in (OvnFip, OvnSnatRule):
        for rule in read_if_available((), model.objects, kind):
            has_address = in_networks(trace.packet.ip_src, ",".join(rule.inner_addresses))
            is_named = not rule.inner_addresses and rule.internal_side in (source.lsp, source.switch)
            if is_named or (has_address and (rule.status.vpc or rule.vpc) == source.vpc):
                yield rule
    yield from _gateway_rules(model, trace)


def _gateway_rules(model: Model, trace: TracedPacket) -> Iterator[TypedObject]:
    gateways = read_if_available((), model.objects, VpcNatGateway)
    names = {
        each.name for each in gateways if each.vpc == trace.source.vpc and each.spec.lan_ip != trace.last_hop
    }
    if not names:
        return
    for rule in (*model.objects(IptablesFIPRule), *model.objects(IptablesSnatRule)):
        eip = model.object(IptablesEIP, rule.eip)
        if eip and eip.spec.gateway in names and in_networks(trace.packet.ip_src, rule.internal_side):
            yield rule


def _note(model: Model, trace: TracedPacket, item: TypedObject) -> Finding:
    if not item.is_ready:
        why = join(" ", filter(None, (tr("It is not ready."), controller_error(model, item))))
    elif trace.last_hop:
        why = tr("The router sends the packet to {hop}.", hop=trace.last_hop)
    else:
        why = tr("No route or policy leads the packet there.")
    severity = Severity.INFO if item.is_ready else Severity.WARNING
    owner = ObjectSubject.of(item).owner
    return Finding.of(UnusedGateway(item.kind, item.key, trace.source.display_key, why, severity, owner))
