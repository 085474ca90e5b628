"""Continue a trace in another cluster, where a packet leaves by a transit switch (OVN interconnection).

ovn-ic copies the ports of a transit switch to the databases of every availability zone, under the same names. They
have the type ``remote`` in all zones but their own. Only the interconnection databases have the name of a zone, but
Kube-OVN names each port after its switch and zone (kube-ovn pkg/ovn_ic_controller).
"""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.names.lookup import owner_of_address
from ko_tui.backend.model.packet_findings import warning_note
from ko_tui.backend.model.state.port_bindings import port_bindings
from ko_tui.backend.paths.diagnosis.details import TUNNEL_NOT_SHOWN
from ko_tui.backend.paths.diagnosis.model import NextStep
from ko_tui.backend.paths.trace.model import Continuation, ReturnPath, TracePlan, TraceResult
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.return_path import has_traceable_reply, reply_request, why_reply_is_lost
from ko_tui.backend.paths.trace.run import run_trace
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.verdict import remote_zone
from ko_tui.ovn.output.trace_model import REMOTE, Outcome
from ko_tui.ovn.packet import IP_PROTOCOLS, Packet


def continue_trace(
    cluster: Cluster, other: Cluster, result: TraceResult, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return the result with its continuation in the ``other`` cluster, if the packet leaves for another zone.

    If it cannot be traced there, the result gets a note and a next step instead.
    """
    trace = result.traced
    if trace.outcome is None or trace.last_stage is None:
        return result
    if trace.reason != REMOTE or trace.packet.protocol not in IP_PROTOCOLS:
        return result
    diagnosis = result.packet_diagnosis.without_notes({REMOTE})  # it suggests --continue-in
    name = other.info.label
    try:
        _check_transit_port(other, trace.outcome)
        rest = run_trace(
            other, _plan_from_transit_switch(other, result.plan, trace.last_stage), cancel=cancel
        )
    except KoError as error:
        text = tr("Not traced in cluster {cluster}. {why}", cluster=name, why=error.what)
        steps = (NextStep("not_continued", error.next_step),) if error.next_step else ()
        diagnosis = diagnosis.preceded_by(warning_note("not_continued", text, cluster=name))
        return replace(result, packet_diagnosis=replace(diagnosis, next_steps=steps))
    headline = tr(
        "{way} In cluster {cluster}: {headline}",
        way=diagnosis.headline,
        cluster=name,
        headline=rest.diagnosis.headline,
    )
    return replace(
        result,
        packet_diagnosis=diagnosis.without_notes({TUNNEL_NOT_SHOWN}) if rest.flows.nodes else diagnosis,
        continued=Continuation(headline, _in_cluster(rest, name)),
        duration_ms=result.duration_ms + rest.duration_ms,
    )


def trace_reply_between(
    cluster: Cluster,
    other: Cluster,
    result: TraceResult,
    *,
    cancel: Cancel | None = None,
) -> TraceResult:
    """Trace the reply of a packet from the ``other`` cluster back into this one. Raises UsageError if there is none."""
    plan = make_plan(other, reply_request(other, result.parts[-1]))
    reply = continue_trace(other, cluster, run_trace(other, plan, cancel=cancel), cancel=cancel)
    reply = _in_cluster(reply, other.info.label)
    if reply.continued is None:
        return reply
    return replace(reply, continued=replace(reply.continued, result=_in_cluster(reply.continued.result, "")))


def trace_return_path_between(
    cluster: Cluster, other: Cluster, result: TraceResult, *, cancel: Cancel | None = None
) -> ReturnPath | None:
    """Return whether the reply from the ``other`` cluster reaches the sender; None if it cannot be traced."""
    if not has_traceable_reply(replace(result.parts[-1], plan=result.plan, connections=None)):
        return None
    try:
        reply = trace_reply_between(cluster, other, result, cancel=cancel)
    except UsageError:  # a hairpin, or an unknown receiver
        return None
    return ReturnPath(reply, why_reply_is_lost(reply, result))


def _in_cluster(result: TraceResult, name: str) -> TraceResult:
    """Return a trace with the name of the cluster where it ran; "" is the cluster that is open."""
    for stage in result.flows.stages:
        stage.cluster = name
    return replace(
        result, cluster=name, commands=tuple(replace(run, context=name) for run in result.commands)
    )


def _check_transit_port(other: Cluster, outcome: Outcome) -> None:
    """Raise ClusterError unless the port by which the packet leaves belongs to the ``other`` cluster."""
    port = port_bindings(other).ports.get(outcome.port)
    if zone := remote_zone(outcome):
        advice = tr("Specify the context of availability zone {zone}: --continue-in CONTEXT", zone=zone)
    else:
        advice = tr("Specify the context of the cluster where the packet goes: --continue-in CONTEXT")
    if port is None and all(datapath.name != outcome.datapath for datapath in datapaths(other).value):
        raise ClusterError(tr("It has no transit switch {switch}.", switch=outcome.datapath), advice)
    if port is None:
        raise ClusterError(
            tr("Its transit switch {switch} has no port {port}.", switch=outcome.datapath, port=outcome.port),
            tr("Check that ovn-ic is running in both clusters."),
        )
    if port.type == "remote":
        raise ClusterError(tr("Port {port} is in another zone.", port=outcome.port), advice)


def _plan_from_transit_switch(other: Cluster, plan: TracePlan, last_stage: ExplainedStage) -> TracePlan:
    """Return the plan for the packet as it left, from the port where it enters the ``other`` cluster."""
    packet = _packet_after(last_stage, plan.packet)
    source = Endpoint(
        "address",
        packet.ip_src,
        ips=(packet.ip_src,),
        mac=packet.eth_src,
        switch=packet.datapath,
        lsp=packet.inport,
    )
    destination = owner_of_address(other, packet.ip_dst) or Endpoint(
        "address", packet.ip_dst, ips=(packet.ip_dst,)
    )
    request = replace(
        plan.request,
        source=packet.ip_src,
        destination=packet.ip_dst,
        dst_port=packet.dst_port,
        port_name="",
        ttl=packet.ttl,
        backend="",
        select_id=0,
    )
    return TracePlan(request, packet, source, destination)


def _packet_after(stage: ExplainedStage, sent: Packet) -> Packet:
    """Return a packet as it is after a stage. Raises ClusterError if one of its fields is not known."""

    def value(field: str, original: object) -> str:
        text = stage.packet.get(field, str(original))
        if text == UNKNOWN:
            raise ClusterError(
                tr("The trace does not show the {field} of the outgoing packet.", field=field),
                tr("Trace it with --engine local."),
            )
        return text

    return replace(
        sent,
        inport=stage.block.inport if stage.block is not None else "",
        datapath=stage.datapath,
        eth_src=value("eth.src", sent.eth_src),
        eth_dst=value("eth.dst", sent.eth_dst),
        ip_src=value(f"ip{sent.family}.src", sent.ip_src),
        ip_dst=value(f"ip{sent.family}.dst", sent.ip_dst),
        ttl=int(value("ip.ttl", sent.ttl)),
        src_port=int(value(f"{sent.protocol}.src", sent.src_port)),
        dst_port=int(value(f"{sent.protocol}.dst", sent.dst_port)),
    )
