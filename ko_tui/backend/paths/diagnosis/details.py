"""The detailed diagnosis of a trace that a person reads: with its cause, further notes, and next steps."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.model.doubts import StaleData, doubts
from ko_tui.backend.model.facts.static_routes import UnusedRoute, ignored_routes
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, NotRead
from ko_tui.backend.model.findings import noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import endpoint_of_port, known_names
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.paths.diagnosis.acl_passages import policy_difference
from ko_tui.backend.paths.diagnosis.cause import find_cause, route_past_nodes
from ko_tui.backend.paths.diagnosis.doubts import outranks_tie, undefined_path
from ko_tui.backend.paths.diagnosis.field_to_change import FieldToChange, FromField, field_to_change
from ko_tui.backend.paths.diagnosis.flow_notes import DroppedCopies, TunnelNotShown
from ko_tui.backend.paths.diagnosis.gateway_rules import PassesGateway
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.next_steps import CheckReadiness, Listing, next_step, steps_by_flows
from ko_tui.backend.paths.diagnosis.route_rules import OwnNextHop
from ko_tui.backend.paths.diagnosis.routing_subjects import routing_difference
from ko_tui.backend.paths.diagnosis.subject_rules import changed_sender
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.diagnosis.unused_balancers import balancer_cause
from ko_tui.backend.paths.diagnosis.unused_rows import PolicyPurpose, invalid_rule_notes
from ko_tui.backend.paths.hops import Hop, NextStep
from ko_tui.ovn.effects import UNCERTAIN, Basis, Effect, Part
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.network.control_plane.invalid_rows import InvalidAddress
lazy from ko_tui.backend.network.gateways.bfd import BfdDown
lazy from ko_tui.backend.network.gateways.routes import DeadRoute


def wrong_rows(
    trace: TracedPacket, model: Model, decision: Diagnosis
) -> tuple[Finding | None, list[Finding]]:
    """Return the note on a wrong row that changes the packet's way, and those on invalid rules and failed reads."""
    difference = None
    notes: list[Finding] = []
    with noting_unread(notes, "Logical_Router_Static_Route"):
        notes += (
            note for note in invalid_rule_notes(trace, model) if note.title not in decision.of_packet.title
        )
    with noting_unread(notes, N_("Kube-OVN objects")):
        difference = routing_difference(trace, model, decision)
    return difference, notes


def diagnose_in_detail(
    trace: TracedPacket, model: Model, decision: Diagnosis, difference: Finding | None
) -> Diagnosis:
    """Return the diagnosis of the same hop with its cause, further notes and next steps."""
    unread = _shown_notes(trace, decision.notes)
    cause = drift = None
    route_notes: list[Finding] = []
    with noting_unread(unread, N_("Deciding rule")):
        cause = (find_cause(trace, model) or changed_sender(trace, model)) if decision.is_by_flows else None
    with noting_unread(unread, "Logical_Router_Static_Route"):
        route_notes = _unused_row_notes(trace, model, decision, cause)
    with noting_unread(unread, N_("The policies of the pods")):
        drift = policy_difference(trace, model)
    steps = _next_steps(trace, model, decision)
    if difference is None:
        with noting_unread(unread, N_("Kube-OVN objects")):
            if cause is None:
                balancer = balancer_cause(trace, model, decision)
                cause = Finding.of(balancer) if balancer else route_past_nodes(trace, model)
            cause, steps = _with_field(field_to_change(trace, model, decision, cause), cause, steps)
    steps = _with_own_steps(steps, difference, cause, route_notes)
    if drift is not None:
        steps = [NextStep.of(drift), *steps]
    if drift is not None and decision.is_by_flows and not decision.arrives:
        cause = drift
        drift = None
    elif cause is not None and cause.cause is not None and cause.cause.uuid:
        steps = _with_row_step(steps, trace, cause.cause)
    if difference is not None:
        steps = [NextStep.of(difference), *steps]
    stale = () if isinstance(decision.deciding.fault, StaleData) else doubts(model.cluster)
    notes = (*filter(None, [difference, drift]), *route_notes, *unread, *stale)
    return Diagnosis(decision.hop, notes, [cause] if cause and cause.title else [], steps)


def unintended_way(trace: TracedPacket, diagnosis: Diagnosis, difference: Finding | None) -> Hop | None:
    """Return the doubt about a packet that passes OVN by another way than the objects specify."""
    hop = diagnosis.hop
    if not trace.flows.arrives or hop.is_loss:
        return None
    fault = next(
        (note for note in diagnosis.notes if note.detail(PolicyPurpose) == PolicyPurpose(True)), None
    )
    if fault and hop.effect is not Effect.PASSES:
        title = tr("{fault} Without it: {result}", fault=fault.title, result=diagnosis.headline)
        return Hop.of(Part.ROUTER, fault.object, replace(fault, title=title, verdict=Effect.MAY_STOP))
    tie = undefined_path(trace.observed.notes)
    if tie and (hop.passes or not outranks_tie(diagnosis.deciding)):
        fault = difference or tie
        return Hop.of(Part.ROUTER, fault.object, replace(fault, verdict=Effect.MAY_STOP))
    may_differ = diagnosis.find(Difference, NotRead)
    # A host may make up for a missing NAT or route.
    if hop.effect is Effect.LEAVES and (difference or may_differ):
        return replace(
            hop,
            effect=Effect.MAY_STOP,
            basis=Basis.ASSUMED,
            finding=replace(hop.statement, verdict=Effect.MAY_STOP),
        )
    return None


def _with_own_steps(
    steps: list[NextStep], difference: Finding | None, cause: Finding | None, notes: Sequence[Finding]
) -> list[NextStep]:
    """Return the steps with those of the cause and the notes."""
    if difference or (cause and cause.next_step):  # the readiness of the pods is then not the cause
        steps = [step for step in steps if not isinstance(step, CheckReadiness)]
    return steps + [NextStep.of(item) for item in (cause, *notes) if item and item.next_step]


def _with_field(
    field: FieldToChange | None, cause: Finding | None, steps: list[NextStep]
) -> tuple[Finding | None, list[NextStep]]:
    """Return the cause and the steps with the field to change, in place of the steps that only look for it."""
    if field is None:
        return cause, steps
    cause = cause and replace(cause, cause=field.owner).having(FromField(field.field))
    return cause, [NextStep.of(Finding.of(field)), *(step for step in steps if not _is_listing(step))]


def _is_listing(step: NextStep) -> bool:
    return isinstance(step.finding.fault, OwnNextHop) if step.finding else isinstance(step, Listing)


class IgnoredRoute(Fault, frozen=True):
    """OVN leaves out a route or policy for the packet. It has the key of the problem behind that."""

    not_in_facts = ("route",)
    route: UnusedRoute

    @property
    def key(self) -> str:
        unused = BfdDown.key if self.route.why == "bfd" else DeadRoute.key  # type: ignore[for-output]
        return unused if self.route.has_valid_hop else InvalidAddress.key  # type: ignore[for-output]

    @property
    def title(self) -> str:
        return self.route.text()


def _unused_row_notes(
    trace: TracedPacket, model: Model, decision: Diagnosis, cause: Finding | None
) -> list[Finding]:
    """Return a note for each route or policy that would apply to the packet, but that OVN leaves out."""
    packet = trace.packet
    routes = ignored_routes(model.cluster, trace.flows.stages, src=packet.ip_src, dst=packet.ip_dst)
    notes = [Finding.of(IgnoredRoute(route)) for route in routes]
    stated = f"{decision.of_packet.title} {cause.title if cause else ''}"
    return [note for note in notes if note.title not in stated]


def _shown_notes(trace: TracedPacket, notes: Sequence[Finding]) -> list[Finding]:
    """Return the notes that still hold. The tunnel to a gateway is shown if the nodes are known."""
    hidden: dict[type[Fault], object] = {
        DroppedCopies: trace.unresolved_hop,  # they are those of the ARP or ND request
        TunnelNotShown: trace.flows.nodes or not trace.source.node,  # from outside, it enters at the gateway
    }
    return [note for note in notes if not hidden.get(type(note.fault))]


def _next_steps(trace: TracedPacket, model: Model, decision: Diagnosis) -> list[NextStep]:
    steps = [
        NextStep.of(finding)
        for finding in decision.findings
        if finding.next_step and not isinstance(finding.fault, NotRead)
    ]
    is_open = decision.verdict in (Effect.LEAVES, *UNCERTAIN) or isinstance(
        decision.deciding.fault, PassesGateway
    )
    if decision.is_by_flows or (is_open and not steps):
        names = known_names(model.cluster, trace.source, trace.destination)
        steps += steps_by_flows(_with_refusing_pod(trace, model), names, model)
    return steps


def _with_refusing_pod(trace: TracedPacket, model: Model) -> TracedPacket:
    """Return the trace with the pod whose port dropped the packet in place of a Service or an address."""
    if trace.flows.effect is not Effect.STOPS or trace.egress_port in ("", trace.destination.lsp):
        return trace
    return replace(trace, destination=endpoint_of_port(model.cluster, trace.egress_port) or trace.destination)


def _with_row_step(steps: list[NextStep], trace: TracedPacket, row: ObjectRef) -> list[NextStep]:
    """Return the steps with one that shows a northbound row which no Kubernetes object describes."""
    show = next_step("row", table=row.kind, uuid=row.uuid)
    return [*steps, show] if trace.destination.kind in ("address", "node") else [show, *steps]
