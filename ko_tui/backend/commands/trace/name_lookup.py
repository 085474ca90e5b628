"""Trace the DNS query that comes before a connection to a host name."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.workloads import DNS_NOT_CHECKED
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.model import PATH_UNREAD, NextStep
from ko_tui.backend.paths.trace.crashed_checks import trace_check
from ko_tui.backend.paths.trace.model import TracePlan, TraceResult
from ko_tui.backend.paths.trace.plan import make_plan, preview_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.targets import DNS_SERVICE
from ko_tui.backend.paths.trace.whole import trace_whole_path
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import PathStep
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.ovn.verdict import Verdict

DNS_LOOKUP = "dns_lookup"


def complete_with_lookup(
    cluster: Cluster, result: TraceResult, complete: Callable[[TraceResult], TraceResult], frontend: Frontend
) -> TraceResult:
    """Return ``complete(result)`` with its DNS lookup. On a live cluster, their execs run at the same time."""

    def trace_lookup() -> TraceResult | None:
        return read_or(None, _trace_lookup, cluster, result.plan.client, complete)

    is_expected = result.plan.request.hostname and result.works and cluster.runner.reads_selectively
    lookup = cluster.pool.submit(trace_lookup).result if is_expected else trace_lookup
    return with_name_lookup(cluster, complete(result), lookup, frontend)


@trace_check
def with_name_lookup(
    cluster: Cluster, result: TraceResult, trace_lookup: Callable[[], TraceResult | None], frontend: Frontend
) -> TraceResult:
    """Return the trace of a working connection to a host name, with a warning if the client cannot reach DNS."""
    if not result.plan.request.hostname or not result.works:
        return result
    client = result.plan.client
    lookup = trace_lookup()
    if result.flows.steps and (lookup is None or lookup.works is None):
        return _without_lookup(result)
    if lookup is None or lookup.works is None or lookup.whole.verdict is Verdict.LEFT:
        frontend.note(tr(DNS_NOT_CHECKED))
        return replace(result, is_end_to_end=False)
    server = lookup.plan.request.destination
    text = f"{lookup.plan.dialled}: {tr('reachable') if lookup.works else lookup.whole.headline}"
    step = PathStep("dns", client.key, text, "plain" if lookup.works else "drop")
    result = _with_step(result, step)
    if lookup.works:
        return replace(result, is_end_to_end=result.is_end_to_end and lookup.is_end_to_end)
    title = tr("The address is reachable, but {pod} cannot reach DNS.", pod=client.key)
    is_partial = lookup.whole.verdict is Verdict.PARTLY
    if is_partial:
        title = tr("The address is reachable, but {pod} reaches only some DNS servers.", pod=client.key)
    command = cluster.options.command_line("trace", client.key, server, "udp", "53")
    advice = tr("Trace the lookup: {command}", command=command)
    if result.return_path is not None:
        result = replace(result, return_path=replace(result.return_path, next_steps=()))
    diagnosis = replace(result.packet_diagnosis, next_steps=(NextStep(DNS_LOOKUP, advice),))
    finding = verdict_finding(DNS_LOOKUP, Verdict.PARTLY, title, advice, misses_some_servers=is_partial)
    return replace(result, packet_diagnosis=diagnosis, is_end_to_end=False).with_verdict(finding)


def _with_step(result: TraceResult, step: PathStep) -> TraceResult:
    return replace(result, flows=replace(result.flows, steps_before=[step, *result.flows.steps_before]))


def _without_lookup(result: TraceResult) -> TraceResult:
    """Return a working connection as not checked, because its lookup is."""
    step = PathStep("dns", result.plan.client.key, tr("not read up to the name server"), "unread")
    title = tr("The DNS lookup was not read to its end. The address is reachable.")
    finding = verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title)
    return replace(_with_step(result, step), is_end_to_end=False).with_verdict(finding)


def _trace_lookup(
    cluster: Cluster, client: Endpoint, complete: Callable[[TraceResult], TraceResult]
) -> TraceResult | None:
    """Return the trace to the first name server of a pod; None if it has those of its node. Raises KoError."""
    request = lookup_request(client)
    return complete(trace_whole_path(cluster, make_plan(cluster, request))) if request else None


def lookup_plans(cluster: Cluster, plan: TracePlan) -> list[TracePlan]:
    """Return the plan of the DNS query before a connection, if it has one and it can be made without a probe."""
    request = lookup_request(plan.client) if plan.request.hostname else None
    lookup = read_or(None, preview_plan, cluster, request) if request else None
    return [lookup] if lookup else []


def lookup_request(client: Endpoint) -> TraceRequest | None:
    """Return the query to the first name server of a pod; None if it has those of its node."""
    if client.kind not in ("pod", "vm", "attachment") or client.host_network:
        return None
    server = DNS_SERVICE if client.resolver in ("", CLUSTER_DNS) else client.resolver
    if server != DNS_SERVICE and not is_address(server):
        return None
    return TraceRequest(client.pod_key, server, Protocol.UDP, 53, engine="local")
