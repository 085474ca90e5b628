"""Run a plan: trace the packet that decides the connection, and diagnose it in detail."""

from __future__ import annotations

import shlex

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import cancellable
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.crashes import (
    Crash,
    run_check,
)
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.paths.diagnosis.bindings import place_on_nodes
from ko_tui.backend.paths.diagnosis.details import diagnose_in_detail
from ko_tui.backend.paths.diagnosis.gateway_rules import describe_dnat
from ko_tui.backend.paths.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.paths.trace.gateway import pass_gateway, requests_sent_back
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import Continuation, FieldReason, TracePlan, TraceResult
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.plan import plan_between, prefetch_path
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.single_packet import trace_packet
from ko_tui.i18n import N_
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.verdict import Verdict


def run_trace(
    cluster: Cluster, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
) -> TraceResult:
    """Trace a plan, and return its result with cause, notes and next steps.

    A reply meets the ``connections`` of its request. Raises TraceFailedError and other kinds of ClusterError; a dropped
    packet is a result.
    """

    def trace_later_packet(plan: TracePlan, connections: Tracker | None = None) -> TraceResult:
        """Trace a packet that follows the first. The second of a connection is explained only if it is lost."""
        if connections:
            quick = simulate_verdict(cluster, plan, connections=connections)
            if quick.diagnosis.verdict is not Verdict.DROPPED:
                return quick
        return trace_packet(cluster, plan, cancel, connections)

    prefetch_path(cluster, plan.source, plan.destination)
    result = trace_packet(cluster, plan, cancel, connections)
    if connections is None:
        result = trace_worst_next_hop(result, lambda by_hop: trace_packet(cluster, by_hop, cancel))
    result = trace_deciding_packet(result, trace_later_packet)
    with cancellable(cancel):
        result = pass_gateway(cluster, result)
    result, plan_behind_gateway = _plan_behind_gateway(cluster, result)
    result = _with_details(cluster, result)
    if plan_behind_gateway is None:
        return result
    rest = run_trace(cluster, plan_behind_gateway, cancel=cancel)
    return replace(result, continued=Continuation(rest.diagnosis.headline, rest))


def _plan_behind_gateway(cluster: Cluster, result: TraceResult) -> tuple[TraceResult, TracePlan | None]:
    """Return the plan of the packet that a NAT gateway sends back into its VPC, if there is one.

    If no pod has the address of the DNAT rule, the result that is returned with it has that finding.
    """
    gateway = result.observed.gateway
    requests = requests_sent_back(result)
    if gateway is None or gateway.dnat is None or not requests:
        return result, None
    request = requests[0]
    sender = replace(find_endpoint(cluster, request.source, ""), ips=(request.src_ip,))
    backend = find_endpoint(cluster, request.destination, "")
    try:
        plan = plan_between(cluster, replace(request, src_ip=""), sender, backend)
    except NoDestinationMacError as error:
        problem = verdict_finding("gateway_no_backend", error.verdict, error.what)
        return result.with_observations(gateway=replace(gateway, backend_problem=problem)), None
    entrance = FieldReason(N_("way in"), sender.lsp, describe_dnat(gateway, gateway.dnat))
    return result, replace(plan, reasons=(entrance, *plan.reasons))


def _with_details(cluster: Cluster, result: TraceResult) -> TraceResult:
    """Return the result with the nodes on its path, the age of the dropping flow, and its detailed diagnosis."""
    flows = place_on_nodes(result.traced, result.model)
    age = None
    if uuid := _flow_to_date(result):
        from ko_tui.backend.model.database_log.flow_age import (
            flow_since,
        )  # slow to import, and only drops need it

        age = cluster.pool.submit(flow_since, cluster, uuid)
    trace = result.plan.traced(flows, result.observed)
    diagnosis = run_check(diagnose_in_detail, trace, result.model, _fix_args(result.plan.request))
    if isinstance(diagnosis, Crash):
        diagnosis = result.packet_diagnosis.followed_by(diagnosis)
    if age is not None:
        since, is_older = age.result()
        flows = replace(flows, decided_since=since, decided_earlier=is_older)
    return replace(result, flows=flows, packet_diagnosis=diagnosis)


def _flow_to_date(result: TraceResult) -> str:
    """Return the UUID of the flow that drops the packet, or ""."""
    outcome = result.traced.outcome
    if not result.explained.decided or outcome is None or outcome.decided is None:
        return ""
    return outcome.decided.uuid


def _fix_args(request: TraceRequest) -> list[str]:
    """Return the arguments of ``ko-tui fix`` for a request; none for a packet of an existing connection."""
    return [] if request.ct else [word for word in shlex.split(request.line()) if word != "->"]
