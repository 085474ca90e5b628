"""Simulate whether a connection works: the request, what a gateway does with it, and the reply.

Nothing is explained in detail, so thousands of connections can be checked in seconds.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.network.gateways.pods import GatewayPass
from ko_tui.backend.paths.diagnosis.cause import UNNAMED_CAUSES, CauseDetail, find_cause
from ko_tui.backend.paths.diagnosis.model import UNCONFIRMED
from ko_tui.backend.paths.trace.address_resolution import usual_resolutions
from ko_tui.backend.paths.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.paths.trace.gateway import pass_gateway, requests_sent_back
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import ReturnPath, TracePlan, TraceResult
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.proxy import plan_to_endpoint, trace_past_proxy
from ko_tui.backend.paths.trace.return_path import plan_reply, trace_return_path
from ko_tui.errors import ClusterError
from ko_tui.i18n import join, tr
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.verdict import Verdict


class BackendCheck(Struct, frozen=True):
    """Whether one endpoint of a Service responds. With ``is_open``, the ``problem`` is why that is not known."""

    problem: Finding | None
    is_open: bool = False

    @property
    def verdict(self) -> Verdict:
        if self.problem is None:
            return Verdict.DELIVERED
        return (self.problem.verdict or Verdict.UNKNOWN) if self.is_open else Verdict.DROPPED


class ConnectionCheck:
    """Checks the connections of one source, and records what its packets met. The methods raise KoError.

    ``known`` are endpoints by key. Without ``names_rules``, a problem names the policy but need not name its rule.
    """

    def __init__(
        self,
        cluster: Cluster,
        known: Mapping[str, Endpoint],
        cancel: Cancel | None = None,
        *,
        names_rules: bool = True,
        traces_arp: bool = True,
    ) -> None:
        self._cluster = cluster
        self._known = known
        self._cancel = cancel
        self.names_rules = names_rules
        self._traces_arp = traces_arp
        self.steps: list[Sequence[Step]] = []  # the tables visited, for each simulation
        self.gateways: list[GatewayPass] = []  # that the packets reached
        self.verdicts: list[Finding] = []  # the deciding finding of each packet
        self.causes: list[Finding] = []  # those that name an object
        self.last_lost: TraceResult | None = None
        self.partial: Finding | None = None  # why only some connections work

    @property
    def cause(self) -> Finding | None:
        """The first cause that names an object."""
        return next(iter(self.causes), None)

    def simulate(self, plan: TracePlan, connections: Tracker | None = None) -> TraceResult:
        """Return the verdict on one packet, by the worst next hop of an ECMP route."""
        result = simulate_verdict(self._cluster, plan, cancel=self._cancel, connections=connections)
        self.steps += result.steps
        if connections is None:
            result = trace_past_proxy(trace_worst_next_hop(result, self.simulate), self.simulate)
        self.verdicts.append(result.diagnosis.deciding)
        if result.diagnosis.verdict is Verdict.PARTLY:
            self.partial = result.diagnosis.deciding
        return result

    def find_problem(self, first: TraceResult) -> Finding | None:
        """Return why the connection that a packet opens fails, or may; None if the packet and its reply arrive."""
        result = pass_gateway(self._cluster, trace_deciding_packet(first, self.simulate))
        gateway = result.observed.gateway
        if gateway is not None:
            self.gateways.append(gateway)
        if problem := self._why_not_delivered(result) or self._problem_behind_gateway(result):
            return problem
        if gateway is not None:
            return None  # a reply through the gateway is not traced
        path = trace_return_path(self._cluster, result, known=self._known, run=self._simulate_reply)
        if self._traces_arp and (loss := self._why_unresolved(result, path)):
            return loss
        return (path.loss or path.doubt) if path else None

    def _why_unresolved(self, result: TraceResult, path: ReturnPath | None) -> Finding | None:
        for resolution in usual_resolutions(result, path):
            self.steps += resolution.trace.steps
            if loss := resolution.loss:
                self.last_lost = resolution.trace
                return loss
        return None

    def check_backend(self, first: TraceResult, backend: str) -> BackendCheck:
        """Return whether the endpoint ``ADDRESS:PORT`` of a Service responds.

        ``first`` is a trace to the Service, which is used again if its packet went to this endpoint.
        """
        try:
            result = self._to_backend(first, backend)
        except NoDestinationMacError as error:  # a proxy has chosen an address that no port has
            unsent = verdict_finding(error.reason, error.verdict, error.what)
            return BackendCheck(unsent, is_open=error.verdict is Verdict.UNKNOWN)
        problem = self.find_problem(result)
        diagnosis = result.diagnosis
        if not diagnosis.is_by_flows and diagnosis.verdict in (Verdict.LEFT, Verdict.UNKNOWN):
            return BackendCheck(for_any_source(diagnosis.deciding), is_open=True)
        return BackendCheck(problem, is_open=problem is not None and problem.verdict is Verdict.UNKNOWN)

    def _to_backend(self, first: TraceResult, backend: str) -> TraceResult:
        if proxied := first.plan.proxied:
            if went_to(first, backend):
                return first
            return self.simulate(plan_to_endpoint(self._cluster, first.plan, proxied, backend))
        plan = replace(first.plan, lb_dst=backend)
        return replace(first, plan=plan) if went_to(first, backend) else self.simulate(plan)

    def _problem_behind_gateway(self, result: TraceResult) -> Finding | None:
        """Return why a packet that a NAT gateway sends back into its VPC does not arrive."""
        for request in requests_sent_back(result):
            try:
                plan = plan_reply(self._cluster, request, result.plan.source, self._known)
            except NoDestinationMacError as error:  # no pod has the address of the DNAT rule
                return verdict_finding("gateway_no_backend", error.verdict, error.what)
            if problem := self._why_not_delivered(self.simulate(plan)):
                return problem
        return None

    def _why_not_delivered(self, result: TraceResult) -> Finding | None:
        diagnosis = result.diagnosis
        if diagnosis.verdict in (Verdict.DELIVERED, Verdict.PARTLY, Verdict.REPLIED):
            return None
        self.last_lost = result
        if not diagnosis.is_by_flows or diagnosis.deciding.key == UNCONFIRMED:
            return None if diagnosis.deciding.key == "leaves" else diagnosis.deciding
        cause = self._find_cause(result)
        loss = verdict_finding(diagnosis.reason_key, diagnosis.verdict, describe_loss(result, cause))
        return replace(loss, cause=cause.cause if cause else None)

    def _find_cause(self, result: TraceResult) -> Finding | None:
        if not self.names_rules:
            detail = CauseDetail.OBJECT
        elif split_port(result.plan.lb_dst)[0] in result.plan.source.ips:
            detail = (
                CauseDetail.PEER
            )  # a hairpin has the Service's address as its source; the rule alone misleads
        else:
            detail = CauseDetail.RULE
        cause = None
        with suppress(ClusterError):  # the loss is then described by its flow
            cause = find_cause(result.traced, result.model, detail)
        if cause is not None and cause.cause is not None:
            self.causes.append(cause)
        return cause if cause is not None and cause.title else None

    def _simulate_reply(
        self, cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None, connections: Tracker | None
    ) -> TraceResult:
        reply = self.simulate(plan, connections)
        cause = None if reply.diagnosis.arrives else self._find_cause(reply)
        return replace(reply, packet_diagnosis=replace(reply.diagnosis, causes=(cause,))) if cause else reply


def went_to(result: TraceResult, backend: str) -> bool:
    """Return whether the load balancer sent a traced packet to the endpoint ``ADDRESS:PORT``."""
    trace = result.traced
    return split_port(backend) == (
        trace.last_address(),
        trace.last_packet.get(f"{trace.packet.protocol}.dst"),
    )


def for_any_source(finding: Finding) -> Finding:
    """Return a finding with a title that is the same for all sources, so that they can be listed together."""
    if finding.key != "leaves":
        return finding
    title = tr("Leaves OVN: whether {address} responds is unknown.", address=finding.facts["address"])
    return replace(finding, title=title)


def describe_loss(result: TraceResult, cause: Finding | None) -> str:
    """Return in one sentence why the flows lose a packet."""
    flows = result.flows
    if cause is None:
        return flows.reason[:1].upper() + flows.reason[1:] or flows.headline
    if result.diagnosis.reason_key == "resolve":  # the cause only adds where the next hop comes from
        return join(" ", (flows.headline, cause.title))
    if cause.key in UNNAMED_CAUSES and cause.cause is not None:
        return f"{cause.cause.kind} {cause.cause.path}: {cause.title}"
    return cause.title
