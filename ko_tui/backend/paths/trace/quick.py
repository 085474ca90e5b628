"""Simulate legs without explaining their stages, so that thousands of connections take seconds."""

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.pods import GatewayPass
from ko_tui.backend.paths.diagnosis.cause import CauseDetail, find_cause
from ko_tui.backend.paths.diagnosis.deciding_rules import (
    ClusterPolicyRule,
    NetworkPolicyRule,
    RemovedAcl,
    RouteNotUsed,
)
from ko_tui.backend.paths.diagnosis.install_rules import proxy_node
from ko_tui.backend.paths.diagnosis.kernel_rules import NicSends
from ko_tui.backend.paths.faults import flow_reason
from ko_tui.backend.paths.hops import with_texts
from ko_tui.backend.paths.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.paths.trace.gateway import pass_gateway
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.neighbour import past_physical_next_hop
from ko_tui.backend.paths.trace.run import check_rows
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.texts.i18n import join


class _LostOnAttachment(NicSends, frozen=True):
    """The flows lose a packet that the pod probably sends through another interface."""

    not_in_facts = ("place", "address")


class QuickTracer:
    """Traces legs, and records what their packets met. The methods raise KoError.

    Without ``names_rules``, a loss names the policy but need not name its rule.
    """

    def __init__(self, cluster: Cluster, cancel: Cancel | None = None, *, names_rules: bool = True) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self.names_rules = names_rules
        self.legs: list[Leg] = []
        self.runs: list[Sequence[Step]] = []  # the tables of all simulated packets
        self.causes: list[Finding] = []  # those that name an object

    @property
    def gateways(self) -> list[GatewayPass]:
        """The gateway pods that the requests reached."""
        return [leg.observed.gateway for leg in self.legs if leg.observed.gateway]

    def trace(self, plan: TracePlan, connections: Tracker | None = None) -> Leg:
        """Return the leg of the packet that decides a connection. The finding of a loss includes its cause."""
        leg = self._simulate(plan, connections)
        leg = past_physical_next_hop(leg, partial(self._simulate, connections=connections))
        if not leg.traced.is_reply:
            leg = trace_deciding_packet(leg, self._simulate)
        if not leg.traced.is_reply or plan.destination.lsp in leg.traced.outputs:  # any other reply is lost
            leg = pass_gateway(self._cluster, leg)
        if leg.diagnosis.is_by_flows and not leg.end.passes:
            leg = self._explained(leg)
        elif _may_take_other_way(leg):
            leg = check_rows(leg)
        self.legs.append(leg)
        return leg

    def _simulate(self, plan: TracePlan, connections: Tracker | None = None) -> Leg:
        leg = simulate_verdict(self._cluster, plan, cancel=self._cancel, connections=connections)
        self.runs += leg.steps
        return leg if connections else trace_worst_next_hop(leg, self._simulate)

    def _explained(self, leg: Leg) -> Leg:
        cause = next(iter(leg.end.causes), None)
        if cause and self.names_rules:
            # A hairpin has the Service's address as its source, so the rule alone would mislead.
            is_hairpin = not leg.traced.is_reply and leg.traced.last_address() in leg.plan.source.ips
            cause = read_or(
                None, find_cause, leg.traced, leg.model, CauseDetail.PEER if is_hairpin else CauseDetail.RULE
            )
        if cause is not None and cause.cause is not None:
            self.causes.append(cause)
        causes = (cause,) if cause and cause.title else ()
        loss = replace(leg.end.statement, title=describe_loss(leg, *causes), cause=cause and cause.cause)
        if isinstance(route := leg.diagnosis.reason.fault, NicSends):
            loss = replace(loss, fault=_LostOnAttachment(route.place, route.address, loss.verdict))
        return replace(leg, hops=with_texts(leg.hops, leg.end, finding=loss, causes=causes))


def _may_take_other_way(leg: Leg) -> bool:
    """Return whether :func:`check_rows` can change the outcome. Most packets need none of its reads."""
    leaves = leg.end.effect is Effect.LEAVES and not proxy_node(leg.traced)
    return leaves or leg.traced.has_undefined_path


def describe_loss(result: Leg, cause: Finding | None = None) -> str:
    """Return in one sentence why the flows lose a packet."""
    flows = result.flows
    if cause is None:
        return flows.reason[:1].upper() + flows.reason[1:] or flows.headline
    if flow_reason(result.diagnosis.reason) is Reason.RESOLVE:
        return join(" ", (flows.headline, cause.title))  # the cause only adds where the next hop comes from
    lacks_name = isinstance(cause.fault, NetworkPolicyRule | ClusterPolicyRule | RouteNotUsed | RemovedAcl)
    if lacks_name and cause.cause is not None:
        return f"{cause.cause.kind} {cause.cause.path}: {cause.title}"
    return cause.title
