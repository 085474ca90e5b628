"""The places that a packet passes on one leg through OVN, and the hops that they give.

To add a kind of hop, write a check and add a ``Place`` for it where the packet passes it. A check takes the traced
packet and the model. It returns None, a fault or finding for the headline, or a list of hops that get rows, such as
``[Hop(Part.METER, node, "10 Mbit/s")]``. A fault without an effect on the packet is a note.
tests/unit/diagnosis/test_places.py shows how to test one.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.ports import BINDINGS, known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import (
    SourceUnread,
    add_unread,
    is_up_to_guest,
    noting_unread,
)
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import is_blocked_by_policy
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.backend.paths.diagnosis import (
    endpoint_rules,
    exit_rules,
    gateway_rules,
    guest_rules,
    install_rules,
    internal_addresses,
    kernel_rules,
    node_policies,
    node_rules,
    route_rules,
    service_rules,
    subject_rules,
)
from ko_tui.backend.paths.diagnosis.cause import CauseDetail, find_cause
from ko_tui.backend.paths.diagnosis.deciding_rules import RemovedAcl
from ko_tui.backend.paths.diagnosis.doubts import UnconfirmedDrop, outranks_tie, undefined_path
from ko_tui.backend.paths.diagnosis.lossy_hops import action_hops
from ko_tui.backend.paths.diagnosis.mac_bindings import stale_mac_binding
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Composed, FlowEnd, PathUnread
from ko_tui.backend.paths.hops import Hop, obstacle
from ko_tui.backend.paths.trace.targets import API_SERVICE
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, english, tr

Check = Callable[[TracedPacket, Model], Fault | Finding | Sequence[Hop] | None]
Rule = Callable[[TracedPacket, Model], Fault | Finding | None]


class Place(NamedTuple):
    """A part of the path. Its effect is the worst that its ``checks`` find, whatever their order.

    Unless it passes the packet, the first of its ``causes`` that applies gives the texts, but cannot change the effect.
    An assumed place is a guess about a kernel. It is left out where that kernel is read.
    """

    part: Part
    checks: Sequence[Check]
    causes: Sequence[Rule] = ()
    basis: Basis = Basis.READ


def _way_out(trace: TracedPacket, model: Model) -> Fault | Finding | None:
    """Describe how a packet leaves OVN, as specifically as possible; None if it stays."""
    if not (trace.goes_to_nodes or trace.goes_to_physical_network):
        return None
    return (
        install_rules.to_proxy(trace)
        or exit_rules.diverted_from_node(trace, model)
        or exit_rules.leaves_untranslated(trace, model)
        or exit_rules.hidden_behind_nodes(trace, model)
        or service_rules.ping(trace, model)
        or service_rules.left_to_kube_proxy(trace, model)
        or internal_addresses.cluster_ip_leaves(trace, model)
        or exit_rules.leaves_ovn(trace, model)
    )


BEFORE_TABLES = (
    Place(Part.ROUTER, [route_rules.unequal_next_hops]),
    Place(
        Part.DESTINATION,
        [
            install_rules.proxy_note,
            endpoint_rules.ended_pod,
            install_rules.no_ready_endpoint,
            service_rules.stale_endpoint,
            service_rules.failed_health_check,
            service_rules.port_not_served,
        ],
    ),
    Place(Part.PORT, [subject_rules.problems_in_flows]),
    Place(
        Part.ROUTER,
        [
            route_rules.no_router,
            route_rules.next_hop_is_gone,
            route_rules.returns_to_router,
            kernel_rules.needs_other_nic,
            endpoint_rules.other_vpc,
        ],
    ),
    Place(Part.BYPASS, [endpoint_rules.to_itself, kernel_rules.node_route_problem]),
    Place(Part.BYPASS, [kernel_rules.node_bypasses_ovn], basis=Basis.ASSUMED),
    Place(Part.PROXY, [install_rules.proxy_elsewhere]),
    Place(
        Part.SERVICE,
        [
            service_rules.balanced_for_outside_only,
            service_rules.translated_to_switch_vip,
            service_rules.without_endpoints,
            service_rules.no_load_balancer,
            endpoint_rules.no_dhcp,
        ],
    ),
)
"""What must hold for the end of the logical tables to be that of the packet. The leg ends where it does not."""

AFTER_TABLES = (
    Place(Part.ACTION, [action_hops]),
    Place(Part.UPLINK, [node_rules.no_physical_network, exit_rules.no_gateway_node]),
    Place(
        Part.NEIGHBOUR,
        [route_rules.unclaimed_virtual_address, route_rules.next_hop_without_port, stale_mac_binding],
    ),
    Place(Part.RECEIVER, [route_rules.diverted_request, endpoint_rules.other_port]),
    Place(
        Part.NODE,
        [
            subject_rules.problems_beyond_flows,
            node_rules.too_many_recirculations,
            service_rules.session_affinity,
        ],
        causes=[exit_rules.overlong_detour],
    ),
    Place(
        Part.ROUTER,
        [route_rules.learned_route, route_rules.router_is_next_hop],
        causes=[
            route_rules.subnet_gateway_problem,
            route_rules.router_problem,
            route_rules.invalid_policy,
            route_rules.no_route_in_vpc,
            node_policies.missing_node_policy,
        ],
    ),
    Place(Part.EXIT, [internal_addresses.link_local_leaves, route_rules.subnet_gateway_problem, _way_out]),
    Place(
        Part.GATEWAY,
        [
            gateway_rules.gateway_note,
            gateway_rules.lost_at_gateway,
            gateway_rules.reply_misses_gateway,
            gateway_rules.passes_gateway,
            gateway_rules.from_unread_gateway,
        ],
        causes=[gateway_rules.nat_problem],
    ),
    Place(
        Part.RECEIVER,
        [endpoint_rules.flooded_request, guest_rules.misses_guest, install_rules.policy_not_checked],
    ),
    Place(
        Part.ROUTE,
        [service_rules.unused_cluster_ip, kernel_rules.sender_selects_nic, kernel_rules.receiver_selects_nic],
        basis=Basis.ASSUMED,
    ),
)
"""What carries a packet that the tables pass. The leg continues after a doubt, since a later loss may be certain."""

_TABLE_NOTES = (
    endpoint_rules.reply,
    service_rules.ping,
    service_rules.known_connection,
    service_rules.requested_backend,
    service_rules.left_to_kube_proxy,
    kernel_rules.sender_selects_nic,
)
_NEED_NO_FLOWS = (
    endpoint_rules.ended_pod,
    service_rules.port_not_served,
    endpoint_rules.other_vpc,
    endpoint_rules.to_itself,
    endpoint_rules.no_dhcp,
)


def visit_places(trace: TracedPacket, model: Model) -> tuple[tuple[Hop, ...], tuple[Finding, ...]]:
    """Return the hops of a packet up to the first that stops it, and the notes of their checks.

    A check that crashes gives a note: see ``collecting_crashes``.
    """
    visit = _Visit(trace, model)
    hops = tuple(map(visit.with_basis, visit.hops()))
    if not any(hop.is_loss or hop.doubt for hop in hops) and not endpoint_rules.to_itself(trace, model):
        hops += tuple(visit.gaps())
    for error in visit.errors:
        add_unread(visit.notes, error)
    return hops, tuple(dict.fromkeys(visit.notes))


def endpoints_decide(trace: TracedPacket) -> bool:
    """Return whether the two endpoints alone decide about a packet for which no MAC address was found."""
    return any(_Visit(trace, Model(None)).results(_NEED_NO_FLOWS))


def table_hops(trace: TracedPacket, rule: Finding | None = None) -> list[Hop]:
    """Return a hop for each table that the packet itself passes. The last ends it, by the deciding ``rule``."""
    flows = trace.flows
    rail = make_rail(flows)
    hops = [
        Hop(Part.TABLE, stage.datapath, effect=_effect_of(stage), stage=stage)
        for stage in map(rail.stages.__getitem__, rail.path)
    ]
    last = hops.pop() if hops else Hop(Part.TABLE, trace.source.switch)
    finding = Finding.of(FlowEnd(trace.reason, flows.headline, _last_effect(trace, rule)))
    return [
        *hops,
        replace(Hop.of(Part.TABLE, last.place, finding), stage=last.stage, causes=(rule,) if rule else ()),
    ]


def _last_effect(trace: TracedPacket, rule: Finding | None) -> Effect:
    """A table blocks a packet on purpose if its flow is from a policy that still has it."""
    if rule is None or rule.cause is None or isinstance(rule.fault, RemovedAcl):
        return trace.flows.effect
    if trace.flows.waits and _is_for_ovn(trace):
        return Effect.STOPS  # its next hop is from a route for other destinations
    return Effect.BLOCKS if is_blocked_by_policy(trace.reason, rule.cause) else trace.flows.effect


def _is_for_ovn(trace: TracedPacket) -> bool:
    """Return False if a physical network may lead to the receiver, as it does to an API server."""
    return trace.destination.kind != "address" and trace.destination.key != API_SERVICE


def _effect_of(stage: ExplainedStage) -> Effect:
    if stage.stage.mirror_port:
        return Effect.COPIES
    return Effect.REWRITES if stage.effect.kind == "rewrite" else Effect.PASSES


class _Visit:
    """Runs the checks for one packet, and collects their notes and failed reads."""

    def __init__(self, trace: TracedPacket, model: Model) -> None:
        self._trace = trace
        self._model = model
        self.notes: list[Finding] = []
        self.errors = list(trace.observed.unread)

    def hops(self) -> Iterator[Hop]:
        for hop in self._hops_at(BEFORE_TABLES):
            yield hop
            if hop.part is Part.BYPASS or not (hop.passes or is_up_to_guest(hop.statement)):
                return
        list(self.results(_TABLE_NOTES))
        later = self._hops_at(AFTER_TABLES)
        # A packet that waits for ovn-controller does so after all else. Its route decides only if that passes.
        earlier = list(_up_to_stop(later)) if self._trace.flows.effect is Effect.MAY_STOP else []
        *tables, end = table_hops(self._trace, None if obstacle(earlier) else self._deciding_rule())
        yield from _up_to_stop(chain(tables, earlier, [end], later))

    def _deciding_rule(self) -> Finding | None:
        """Return the rule or route that keeps the flows from passing the packet. No labels are read for its text."""
        rule = None
        if self._trace.flows.effect is not Effect.PASSES:
            with noting_unread(self.notes, N_("Deciding rule")):
                rule = run_check(find_cause, self._trace, self._model, CauseDetail.OBJECT)
        return None if isinstance(rule, Crash) else rule

    def _hops_at(self, places: Iterable[Place]) -> Iterator[Hop]:
        for place in places:
            found = []
            for result in self.results(place.checks):
                if isinstance(result, Finding):
                    found.append(Hop.of(place.part, result.object, result, basis=place.basis))
                else:
                    yield from result
            if found:
                yield self._explained(obstacle(found) or found[0], place)

    def _explained(self, hop: Hop, place: Place) -> Hop:
        cause = self._first(place.causes) if not hop.passes else None
        if cause is None:
            return hop
        return Hop.of(hop.part, cause.object, replace(cause, verdict=hop.statement.verdict), basis=hop.basis)

    def _first(self, rules: Iterable[Rule]) -> Finding | None:
        return next((result for result in self.results(rules) if isinstance(result, Finding)), None)

    def _run(self, check: Check) -> Finding | Sequence[Hop] | None:
        result = check(self._trace, self._model)
        return Finding.of(result) if isinstance(result, Fault) else result

    def results(self, checks: Iterable[Check]) -> Iterator[Finding | Sequence[Hop]]:
        """Yield what the checks find, apart from notes."""
        for check in checks:
            try:
                result = run_check(self._run, check)
            except KoError as error:
                if not isinstance(error, NotFoundError):
                    self.errors.append(UnreadError.of(error, N_("An object or row")))
                continue
            if isinstance(result, Finding) and result.verdict is None:
                self.notes.append(result)
            elif result and not isinstance(result, Crash):
                yield result

    def with_basis(self, hop: Hop) -> Hop:
        """Return a new hop; as only assumed if it is a loss that the nodes may not have."""
        doubt = self.doubt_about(hop) if hop.stops else None
        return replace(hop, basis=Basis.ASSUMED, doubt=doubt) if doubt else hop

    def doubt_about(self, loss: Hop) -> Finding | None:
        """Return why the nodes may not lose a packet that the databases do."""
        if not outranks_tie(loss.statement) and (tie := undefined_path(self._trace.observed.notes)):
            return tie
        if not _follows_from_databases(self._trace, loss.statement):
            return None
        return self._first([subject_rules.outdated_node, _drop_after_commit])

    def gaps(self) -> Iterator[Hop]:
        """Yield a hop if a read has failed, or the data is stale."""
        if checked := self._trace.checked.get(self._model):
            self.errors += checked.errors
        failed = (error for error in self.errors if error.withholds_verdict or error.source == BINDINGS)
        if error := next(failed, None):
            yield Hop.of(
                Part.NODE, "", FactUnread(english(SourceUnread.of(error).name), error.node, error.advice)
            )
        elif finding := _stale_verdict(self._model):
            yield Hop.unread(Part.NODE, finding.object, finding)


def _up_to_stop(hops: Iterable[Hop]) -> Iterator[Hop]:
    for hop in hops:
        yield hop
        if hop.stops:
            return


def _drop_after_commit(trace: TracedPacket, model: Model) -> Fault | None:
    """Doubt a drop that depends on the conntrack state at a router port, where no new lookup restores that."""
    if trace.last_stage is None or trace.last_stage.stage.name != "ls_out_stateful":
        return None
    port = known_bindings(model).ports.get(trace.egress_port)
    if port is None or port.type != "patch":
        return None
    why = tr("The conntrack state differs: the switch clears it on commit, but ovn-trace keeps it.")
    return UnconfirmedDrop(why, tr("List the lookups with --ovs."))


def _follows_from_databases(trace: TracedPacket, loss: Finding) -> bool:
    """Return whether a loss needs the nodes to have the current flows. One that was seen on a node does not."""
    if trace.flows.effect is Effect.STOPS:
        return trace.reason is not Reason.UNBOUND
    return not (isinstance(loss.fault, Problem) and loss.fault.subject.node)


def _stale_verdict(model: Model) -> Finding | None:
    with suppress(SkippedError):
        for doubt in doubts(model.cluster):
            title = tr("The flows pass the packet, but may be out of date. {why}", why=doubt.title)
            return replace(doubt, title=title, verdict=Effect.MAY_STOP)
    return None


class FactUnread(PathUnread, Composed, frozen=True):
    title = N_("{name} could not be read. The logical flows pass the packet.")
    name: str
    node: str
    advice: str
