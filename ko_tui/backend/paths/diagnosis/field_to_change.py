"""Find the field, annotation or flag behind the row that loses a packet, or behind the absence of a row."""

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.controller_flags import SET_FLAG
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.objects.subject import kubectl_command
from ko_tui.backend.paths.diagnosis.deciding_rules import (
    DecidingRoute,
    DiscardRoute,
    PrivateSubnet,
    RouterPolicy,
    SubnetAcl,
)
from ko_tui.backend.paths.diagnosis.exit_rules import ReroutedOut, RoutedOut
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.route_rules import (
    OwnNextHop,
    UnownedNextHop,
    lacks_route,
    takes_fallback_route,
)
from ko_tui.backend.paths.diagnosis.service_rules import NotBalanced
from ko_tui.backend.paths.diagnosis.traced_packet import (
    WORKLOAD_KINDS,
    TracedPacket,
    chosen_hop,
    translates_destination,
)
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.network.origins import Origin, origin_of
lazy from ko_tui.backend.paths.diagnosis.intended_hops import peer_address

_COMES_FROM = N_("The deciding rule comes from {field} of {kind} {name}. To change it: {command}")


class FieldToChange(Note, frozen=True):
    """The field, annotation or flag that decides about the packet. Only its advice is shown."""

    key = "field"
    title = ""
    field: str
    advice: str
    owner: ObjectRef | None


class FromField(Detail, frozen=True):
    """The cause comes from this ``field`` of its object."""

    field: str


def field_to_change(
    trace: TracedPacket, model: Model, decision: Diagnosis, cause: Finding | None
) -> FieldToChange | None:
    """Return what a person would change so that the packet passes, or None. Raises KoError."""
    verdict = decision.of_packet
    if isinstance(verdict.fault, UnownedNextHop) and verdict.cause:
        return None
    if isinstance(verdict.fault, NotBalanced) and decision.verdict in STOPPING:
        return None if cause else _missing_balancer(trace, model)
    if lacks_route(verdict) or (decision.is_by_flows and takes_fallback_route(trace, model)):
        return _missing_route(trace, model)
    step = _deciding_stage(trace, verdict.fault, cause.fault if cause else None)
    origin = origin_of_stage(trace, model, step) if step else None
    return _edit(_COMES_FROM, origin.owner, ", ".join(origin.fields)) if origin else None


def _deciding_stage(trace: TracedPacket, reason: Fault, cause: Fault | None) -> ExplainedStage | None:
    """Return the stage that drops the packet, or the last one that sends it the wrong way."""
    stages = reversed(trace.flows.stages)
    if isinstance(cause, RouterPolicy | DiscardRoute | SubnetAcl | PrivateSubnet) and trace.outcome:
        return next((step for step in stages if step.stage is trace.outcome.decided), None)
    if isinstance(cause, DecidingRoute) or isinstance(
        reason, OwnNextHop | UnownedNextHop | ReroutedOut | RoutedOut
    ):
        return next(
            (step for step in stages if chosen_hop(step.stage) or translates_destination(step.stage)), None
        )
    return None


def origin_of_stage(trace: TracedPacket, model: Model, step: ExplainedStage) -> Origin | None:
    """Return the object and the fields behind the flow of a stage; None if it has no field. Raises KoError."""
    cookie = step.stage.uuid
    row = flow_objects(model.cluster, [cookie]).get(cookie) if cookie else None
    pod = trace.source.pod_key if trace.source.kind in WORKLOAD_KINDS else ""
    origin = origin_of(model, row, step.datapath, pod) if row else None
    return origin if origin and origin.fields else None


def _missing_route(trace: TracedPacket, model: Model) -> FieldToChange | None:
    """Return the route that the Vpc has for the destination without effect, or else the list that lacks one."""
    vpc = model.object(Vpc, trace.outcome.datapath) if trace.outcome else None
    if vpc is None:
        return None
    owner = ObjectRef("Vpc", vpc.name)
    address = trace.last_address() or trace.packet.ip_dst
    for index, route in enumerate(vpc.spec.static_routes):
        if route.policy != "policySrc" and in_networks(address, route.cidr):
            advice = N_(
                "{field} of {kind} {name} is not used. Check its nextHopIP, routeTable and bfdId: {command}"
            )
            return _edit(advice, owner, f"spec.staticRoutes[{index}]")
    is_connected = trace.destination.vpc == vpc.name and trace.destination.lsp
    if is_connected or vpc.name == model.flags.cluster_router:  # Kube-OVN writes these routes itself
        return None
    return _new_route(trace, model, vpc, address)


def _new_route(trace: TracedPacket, model: Model, vpc: Vpc, address: str) -> FieldToChange:
    owner = ObjectRef("Vpc", vpc.name)
    peers = {peering.remote_vpc for peering in vpc.spec.vpc_peerings}
    for subnet in model.objects(Subnet):
        network = next((cidr for cidr in subnet.cidrs if in_networks(address, cidr)), "")
        is_target = network and subnet.vpc in peers and trace.destination.vpc in ("", subnet.vpc)
        if is_target and (hop := peer_address(model, vpc.name, subnet.vpc, address)):
            advice = N_(
                "Vpc {name} is peered with {peer}. Add {network} with nextHopIP {hop} to its {field}: {command}"
            )
            return _edit(advice, owner, "spec.staticRoutes", peer=subnet.vpc, network=network, hop=hop)
    return _edit(N_("Add a route to {field} of {kind} {name}: {command}"), owner, "spec.staticRoutes")


def _missing_balancer(trace: TracedPacket, model: Model) -> FieldToChange | None:
    if model.flags.enable_lb is False:
        advice = tr(SET_FLAG, flag="enable-lb", namespace=model.namespace)
        return FieldToChange("--enable-lb", advice, None)
    subnet = model.object(Subnet, trace.source.switch)
    if subnet is None or subnet.spec.enable_lb is not False:
        return None
    advice = N_("Set {field} of {kind} {name} to true: {command}")
    return _edit(advice, ObjectRef("Subnet", subnet.name), "spec.enableLb")


def _edit(template: str, owner: ObjectRef, field: str, **values: str) -> FieldToChange:
    command = kubectl_command("edit", owner.kind, owner.path)
    advice = tr(template, field=field, kind=owner.kind, name=owner.path, command=command, **values)
    return FieldToChange(field, advice, owner)
