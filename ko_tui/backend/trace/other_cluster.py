"""Continue a trace in another cluster, behind a transit switch."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import (
    owner_of_address,
)
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import (
    Continuation,
    ReturnPath,
    TracePlan,
    TraceResult,
)
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import OutputForm
from ko_tui.backend.trace.return_path import has_traceable_reply, reply_request, why_reply_is_lost
from ko_tui.backend.trace.run import run_trace
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.verdict import main_outcome, remote_zone
from ko_tui.ovn.output.trace_model import REMOTE, Outcome
from ko_tui.ovn.packet import IP_PROTOCOLS


def continue_trace(
    cluster: Cluster, other: Cluster, result: TraceResult, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return the result with the trace in the ``other`` cluster, if the packet leaves for another zone.

    Where it cannot go on there, a note says why, and the next step what to do.
    """
    explained = result.explained
    end = main_outcome(explained.trace)
    if end is None or end.reason != REMOTE or result.plan.packet.protocol not in IP_PROTOCOLS:
        return result
    told = [note for note in explained.notes if note != text_for("note.remote")]
    name = other.info.label
    try:
        there = run_trace(other, _plan_there(other, result, end), cancel=cancel)
    except KoError as error:
        explained.notes = [tr("Not traced in cluster {cluster}. {why}", cluster=name, why=error.what), *told]
        explained.next_steps = [error.next_step] if error.next_step else []
        return result
    told = [note for note in told if not there.explained.nodes or note != text_for("note.gateway")]
    explained.notes = told
    headline = tr(
        "{way} In cluster {cluster}: {headline}",
        way=explained.headline,
        cluster=name,
        headline=there.explained.headline,
    )
    return replace(
        result,
        continued=Continuation(headline, _placed(there, name)),
        duration_ms=result.duration_ms + there.duration_ms,
        differences=(*result.differences, *there.differences),
    )


def _placed(result: TraceResult, cluster: str) -> TraceResult:
    """Return a trace that names the cluster where it was made, "" for the one that is open."""
    for stage in result.explained.stages:
        stage.cluster = cluster
    commands = tuple(replace(run, context=cluster) for run in result.commands)
    return replace(result, cluster=cluster, commands=commands)


def trace_reply_between(
    cluster: Cluster,
    other: Cluster,
    result: TraceResult,
    *,
    views: tuple[OutputForm, ...] = (),
    cancel: Cancel | None = None,
) -> TraceResult:
    """Trace the reply of a packet that was delivered in the ``other`` cluster, and back into this one.

    Raises UsageError when there is none.
    """
    plan = make_plan(other, replace(reply_request(other, result.parts[-1]), views=views))
    back = continue_trace(other, cluster, run_trace(other, plan, cancel=cancel), cancel=cancel)
    back = _placed(back, other.info.label)
    if back.continued is None:
        return back
    return replace(back, continued=replace(back.continued, result=_placed(back.continued.result, "")))


def trace_return_path_between(
    cluster: Cluster, other: Cluster, result: TraceResult, *, cancel: Cancel | None = None
) -> ReturnPath | None:
    """Trace the reply from the ``other`` cluster; return None where it cannot be judged (see ``may_be_judged``)."""
    if not has_traceable_reply(replace(result.parts[-1], plan=result.plan, connections=None)):
        return None
    try:
        back = trace_reply_between(cluster, other, result, cancel=cancel)
    except UsageError:
        return None
    return ReturnPath(back, why_reply_is_lost(back, result))


def _plan_there(other: Cluster, result: TraceResult, end: Outcome) -> TracePlan:
    """Return the plan for the packet as it left, from the port where it enters the other cluster.

    Raises ClusterError when that is not the cluster where it goes, or when a field of the packet is unknown.
    """
    last = next(stage for stage in result.explained.stages if stage.stage is end.stage)
    sent = result.plan.packet
    inport = last.block.inport if last.block is not None else ""
    _check_port(other, end)

    def left(field: str, value: object) -> str:
        """Return a field of the packet at its last table."""
        text = last.packet.get(field, str(value))
        if text == UNKNOWN:
            raise ClusterError(
                tr("The trace does not show the {field} with which the packet leaves.", field=field),
                tr("Trace it with --engine local."),
            )
        return text

    ip = f"ip{sent.family}"
    protocol = sent.protocol
    packet = replace(
        sent,
        inport=inport,
        datapath=end.datapath,
        eth_src=left("eth.src", sent.eth_src),
        eth_dst=left("eth.dst", sent.eth_dst),
        ip_src=left(f"{ip}.src", sent.ip_src),
        ip_dst=left(f"{ip}.dst", sent.ip_dst),
        ttl=int(left("ip.ttl", sent.ttl)),
        src_port=int(left(f"{protocol}.src", sent.src_port)),
        dst_port=int(left(f"{protocol}.dst", sent.dst_port)),
    )
    source = Endpoint("address", packet.ip_src, ips=(packet.ip_src,), mac=packet.eth_src)
    address = Endpoint("address", packet.ip_dst, ips=(packet.ip_dst,))
    request = replace(
        result.plan.request,
        source=packet.ip_src,
        destination=packet.ip_dst,
        dst_port=packet.dst_port,
        port_name="",
        ttl=packet.ttl,
        backend="",
        select_id=0,
    )
    return TracePlan(
        request=request,
        packet=packet,
        source=replace(source, switch=end.datapath, lsp=inport),
        destination=owner_of_address(other, packet.ip_dst) or address,
    )


def _check_port(other: Cluster, end: Outcome) -> None:
    """Raise ClusterError unless the port by which the packet leaves belongs to the ``other`` cluster."""
    port = port_bindings(other).ports.get(end.port)
    zone = remote_zone(end)
    right = (
        tr("Name the context of availability zone {zone}: --continue-in CONTEXT", zone=zone)
        if zone
        else tr("Name the context of the cluster where the packet goes: --continue-in CONTEXT")
    )
    if port is None and all(one.name != end.datapath for one in datapaths(other).value):
        raise ClusterError(tr("It has no transit switch {switch}.", switch=end.datapath), right)
    if port is None:
        missing = tr("Its transit switch {switch} has no port {port}.", switch=end.datapath, port=end.port)
        raise ClusterError(missing, tr("Check that ovn-ic runs in both clusters."))
    if port.type == "remote":
        raise ClusterError(tr("Port {port} is in another zone.", port=end.port), right)
