"""Trace the DNS query that comes before a connection to a host name."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS, Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.state.controller import controller_flags
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.model import NextStep
from ko_tui.backend.paths.trace.crashed_checks import trace_check
from ko_tui.backend.paths.trace.model import TraceResult
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.whole import trace_whole_path, with_return_path
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.verdict import Verdict

NOT_CHECKED = N_("the DNS lookup is not checked. To check it for a client: ko-tui why POD")
_DNS_SERVICE = "svc/kube-system/kube-dns"


@trace_check
def with_name_lookup(
    cluster: Cluster, result: TraceResult, cancel: Cancel, frontend: Frontend
) -> TraceResult:
    """Return the trace of a working connection to a host name, with a warning if the client cannot reach DNS."""
    if not result.plan.request.by_hostname or not _works(result):
        return result
    client = result.plan.client
    lookup = read_or(None, _trace_lookup, cluster, client, cancel)
    if lookup is None or lookup.whole.verdict in (Verdict.UNKNOWN, Verdict.CONTROLLER, Verdict.LEFT):
        frontend.note(tr(NOT_CHECKED))
        return result
    if _works(lookup):
        return result
    title = tr("The address is reachable, but {pod} cannot reach DNS.", pod=client.key)
    if lookup.whole.verdict is Verdict.PARTLY:
        title = tr("The address is reachable, but {pod} reaches only some DNS servers.", pod=client.key)
    command = cluster.options.add_cluster_flags(f"ko-tui trace {client.key} {_DNS_SERVICE} udp 53")
    advice = tr("Trace the lookup: {command}", command=command)
    if result.return_path is not None:
        result = replace(result, return_path=replace(result.return_path, next_steps=()))
    diagnosis = replace(result.packet_diagnosis, next_steps=(NextStep("dns_lookup", advice),))
    finding = verdict_finding("dns_lookup", Verdict.PARTLY, title, advice)
    return replace(result, packet_diagnosis=diagnosis).with_verdict(finding)


def _works(result: TraceResult) -> bool:
    is_reply_lost = result.return_path is not None and bool(result.return_path.why)
    return result.whole.arrives and result.whole.verdict is not Verdict.PARTLY and not is_reply_lost


def _trace_lookup(cluster: Cluster, client: Endpoint, cancel: Cancel) -> TraceResult | None:
    """Return the trace to the cluster's DNS; None if the client uses another server. Raises KoError."""
    if not _uses_cluster_dns(cluster, client):
        return None
    plan = make_plan(cluster, TraceRequest(client.key, _DNS_SERVICE, Protocol.UDP, 53))
    return with_return_path(cluster, trace_whole_path(cluster, None, plan, cancel=cancel), cancel=cancel)


def _uses_cluster_dns(cluster: Cluster, client: Endpoint) -> bool:
    if client.kind != "pod" or client.host_network or client.vpc != controller_flags(cluster).cluster_router:
        return False
    pod = whole_object(cluster.source, PODS, client.namespace, client.name)
    return Pod(pod).spec.dns_policy not in ("Default", "None")
