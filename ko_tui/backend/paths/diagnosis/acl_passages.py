"""Check the rows of the policies whose ACLs a packet passes.

The objects alone show what the ACLs should do. The northbound database is read only if the flows did something else.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.ports import known_receiver
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.kinds import kubernetes_owner
from ko_tui.backend.model.names.lookup import endpoint_of_port, owner_of_address
from ko_tui.backend.model.path import AclPassage
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.network.difference import Difference, differences_in
from ko_tui.backend.network.policies.acls import EGRESS, INGRESS, TrafficDirection
from ko_tui.backend.network.policies.expected_acls import ExpectedAcl, PortFilter
from ko_tui.backend.paths.diagnosis.cause import with_first_backend
from ko_tui.backend.paths.diagnosis.subject_rules import packet_path
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.faults import SEE_STATUS
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.priorities import ACL_OFFSET, port_group
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace.verdict import packet_at
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.packet import IP_PROTOCOLS, Packet
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.network.policies.written_rows.differences import PolicyDifference
lazy from ko_tui.backend.network.row_checks import check_rows_of, harmful

_ACL_STAGE = regex(r"ls_(in|out)_acl(_after_lb)?(_eval)?")
_MAX_ACL_PRIORITY = 32767


class _Passage(NamedTuple):
    """A packet at the ACLs of a NIC. ``flows`` are those of the ACLs that matched it."""

    nic: Endpoint
    direction: TrafficDirection
    packet: Packet
    flows: Sequence[Stage]
    is_dropped: bool
    after_lb: bool = False

    @property
    def peer_address(self) -> str:
        return self.packet.ip_src if self.direction is INGRESS else self.packet.ip_dst

    def with_expected(self, expected: Sequence[ExpectedAcl]) -> AclPassage:
        acls = [f"{acl.direction} {acl.priority} ({acl.match}) {acl.action}" for _, acl in expected]
        matches = [flow.match for flow in self.flows]
        return AclPassage(
            self.nic, self.direction.acl_direction, self.peer_address, self.is_dropped, acls, matches
        )


def policy_difference(trace: TracedPacket, model: Model) -> Finding | None:
    """Return the difference that makes the ACLs give a new connection the wrong verdict, or None."""
    is_request = trace.packet.protocol in IP_PROTOCOLS and trace.is_new_connection
    if not is_request or trace.outcome is None:
        return None

    return next(filter(None, map(partial(_check, trace, model), _passages(trace, model))), None)


def _passages(trace: TracedPacket, model: Model) -> Iterator[_Passage]:
    """Yield where a packet that arrives has passed ACLs of its sender and receiver, or where an ACL has dropped it."""
    decided = trace.outcome.decided if trace.outcome and trace.reason is Reason.ACL else None
    if trace.flows.effect is not Effect.STOPS or decided is not None:
        yield from _sender_passages(trace, decided)
        if decided is None or decided.name.startswith("ls_out"):
            yield from _receiver_passages(trace, model, is_dropped=decided is not None)


def _sender_passages(trace: TracedPacket, dropping: Stage | None) -> Iterator[_Passage]:
    steps = list(takewhile(lambda step: step.stage.name.startswith("ls_in"), trace.flows.stages))
    if not steps or trace.source.kind not in WORKLOAD_KINDS or trace.source.lsp != trace.packet.inport:
        return
    for after_lb, fields in ((False, {}), (True, steps[-1].packet)):
        flows = _acl_flows([step.stage for step in steps], "in", after_lb)
        is_dropped = any(flow is dropping for flow in flows)
        if (is_dropped or dropping is None) and (packet := _with_fields(trace, fields)):
            yield _Passage(trace.source, EGRESS, packet, flows, is_dropped, after_lb)


def _receiver_passages(trace: TracedPacket, model: Model, *, is_dropped: bool) -> Iterator[_Passage]:
    port = trace.egress_port
    if trace.outcome is None or port in ("", trace.packet.inport):
        return
    receiver = _endpoint_at(trace, model, port)
    packet = _with_fields(trace, packet_at(trace.outcome, trace.flows.stages))
    if receiver and packet and receiver.kind in WORKLOAD_KINDS:
        stages = [step.stage for step in trace.flows.stages if step.block and step.block.outport == port]
        yield _Passage(receiver, INGRESS, packet, _acl_flows(stages, "out", False), is_dropped)


def _endpoint_at(trace: TracedPacket, model: Model, port: str) -> Endpoint | None:
    if trace.goes_to_nodes or trace.goes_to_physical_network:
        return None
    receiver = known_receiver(model, trace.destination, trace.last_address())
    return receiver if receiver.lsp == port else endpoint_of_port(model.cluster, port)


def _acl_flows(stages: Sequence[Stage], side: str, after_lb: bool) -> list[Stage]:
    """Return the flows of ACLs among the stages of a pipeline."""
    return [
        stage
        for stage in stages
        if (name := _ACL_STAGE.fullmatch(stage.name))
        and (name[1], bool(name[2])) == (side, after_lb)
        and 0 <= (stage.priority or 0) - ACL_OFFSET <= _MAX_ACL_PRIORITY
    ]


def _with_fields(trace: TracedPacket, fields: Mapping[str, str]) -> Packet | None:
    """Return the packet with the addresses and the port that it has at a stage; None if they are not known."""
    packet = trace.packet
    fields = with_first_backend(fields, trace)
    source = fields.get(f"ip{packet.family}.src", packet.ip_src)
    destination = fields.get(f"ip{packet.family}.dst", packet.ip_dst)
    port = fields.get(f"{packet.protocol}.dst", str(packet.dst_port))
    if UNKNOWN in (source, destination) or not port.isdecimal():
        return None
    return replace(packet, ip_src=source, ip_dst=destination, dst_port=int(port))


def _check(trace: TracedPacket, model: Model, passage: _Passage) -> Finding | None:
    port_filter = PortFilter(model.cluster, passage.nic)
    expected: list[ExpectedAcl] = []
    if port_filter.objects:
        peer = _peer(trace, model, passage)
        expected = port_filter.deciding(passage.direction, peer, passage.packet, after_lb=passage.after_lb)
    should_drop = bool(expected) and expected[0].drops
    if should_drop == passage.is_dropped and (should_drop or _is_applied(expected, passage)):
        return None
    path = replace(packet_path(trace, model), acls=passage.with_expected(expected))
    suspects = _suspects(model, passage, port_filter, expected)
    result = check_rows_of(model, suspects, lambda item: item.affects(path))
    problems = [*result.problems, *result.passing]
    may_be_dropped_later = passage.is_dropped and passage.direction is EGRESS  # by the receiver's rules
    is_wrong = port_filter.is_certain and should_drop != passage.is_dropped and not may_be_dropped_later
    affecting = [item for item in problems if isinstance(item, PolicyDifference) and item.affects(path)]
    difference = next(iter(affecting if is_wrong else harmful(model, affecting)), None)
    if isinstance(difference, PolicyDifference):
        finding = difference.connection_finding()
        return (
            replace(finding, title=join(" ", (finding.title, _consequence(passage)))) if is_wrong else finding
        )
    if is_wrong and should_drop and not result.unread:
        return _without_difference(expected[0].owner, passage, problems)
    return None


def _is_applied(expected: Sequence[ExpectedAcl], passage: _Passage) -> bool:
    return not expected or any(entry.acl.match in flow.match for entry in expected for flow in passage.flows)


def _suspects(
    model: Model, passage: _Passage, port_filter: PortFilter, expected: Sequence[ExpectedAcl]
) -> Iterator[ObjectRef]:
    """Yield the objects that should filter a packet, and the rows that did, with their owners."""
    yield from (entry.owner for entry in expected)
    for row in flow_objects(model.cluster, [flow.uuid for flow in passage.flows if flow.uuid]).values():
        yield from filter(None, (kubernetes_owner(row), row))
    for _, name in filter(None, (port_group(flow.match) for flow in passage.flows)):
        groups = model.cluster.rows("nb", "Port_Group", ("_uuid",), where=(f'name="{name}"',)).value
        yield from (ObjectRef("Port_Group", name, group["_uuid"]) for group in groups)
    yield from (ObjectRef(kind, item.name, namespace=item.namespace) for kind, item in port_filter.objects)


def _peer(trace: TracedPacket, model: Model, passage: _Passage) -> Endpoint | None:
    address = passage.peer_address
    end = trace.source if passage.direction is INGRESS else trace.destination
    if address in end.ips and end.kind != "address":
        return None if end.kind == "service" else end
    if passage.direction is EGRESS and (receiver := known_receiver(model, end, address)).lsp:
        return receiver
    return owner_of_address(model.cluster, address)


def _consequence(passage: _Passage) -> str:
    if passage.is_dropped:
        return tr("This connection should be allowed.")
    return tr("This connection should be blocked.")


class _SkippedPolicy(Fault, frozen=True):
    traits = Trait.SKIPS_POLICY
    owner: ObjectRef
    kind: str
    name: str

    def facts(self) -> dict[str, object]:
        return {"skips_policy": True}


class PolicyNotApplied(_SkippedPolicy, frozen=True):
    key = "policy_drift"
    title = N_("{kind} {name} should block this connection, but the logical flows do not apply its ACLs.")
    advice = SEE_STATUS


class AllowedByHand(_SkippedPolicy, frozen=True):
    """It has the key of the problem of that ``acl``."""

    title = N_(
        "{kind} {name} should block this connection, but an ACL that Kube-OVN did not write allows it: {seen}."
    )
    advice = N_("Find out whether it is intended: ko-tui nbctl list ACL {uuid}")
    acl: Difference
    seen: str
    uuid: str

    @property
    def key(self) -> str:
        return self.acl.key  # type: ignore[for-output]


def _without_difference(owner: ObjectRef, passage: _Passage, problems: Sequence[Problem]) -> Finding | None:
    """Return why a policy whose rows are right does not drop a packet: another ACL wins, or the flows lack its own."""
    for acl in differences_in(problems):
        if acl.owner.kind == "ACL":
            return Finding.of(
                AllowedByHand(owner, owner.kind, owner.path, acl, acl.describe(), acl.subject.name)
            )
    return None if passage.flows else Finding.of(PolicyNotApplied(owner, owner.kind, owner.path))
