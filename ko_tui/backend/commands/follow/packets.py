"""Count the real packets of a connection at every point of their path, and find where they are lost.

A capture on each node sees the packets at all its interfaces: at the pod's, and inside the tunnel (RFC 8926). A packet
is recognized by its IP identification and its TCP or echo sequence number, which NAT does not change.

The steps are in these modules: ``points`` (the expected path), ``nodes`` (counters before), ``capture_round`` and
``counts`` (what was seen where), ``loss`` (where packets go missing), and ``leg`` and ``no_reply`` (why).
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.arrival import check_same_ids
from ko_tui.backend.commands.follow.capture_round import CaptureRound, RoundOptions
from ko_tui.backend.commands.follow.counts import has_unmatched_packets
from ko_tui.backend.commands.follow.ends import check_dropped_arp, check_unsent
from ko_tui.backend.commands.follow.evidence import known_cause
from ko_tui.backend.commands.follow.faults import FromTrace
from ko_tui.backend.commands.follow.loss import relevant_unread
from ko_tui.backend.commands.follow.model import ENOUGH, PLACEHOLDER_MAC, Gap, PathCapture, cause
from ko_tui.backend.commands.follow.netns_checks import check_silent_source
from ko_tui.backend.commands.follow.nodes import WatchedNodes, prepare_nodes
from ko_tui.backend.commands.follow.points import expected_paths
from ko_tui.backend.commands.follow.ports import check_link, check_skipped_filters
from ko_tui.backend.commands.follow.prediction import (
    explain_unexpected_delivery,
    predict_drop,
    unresolved_next_hop,
)
from ko_tui.backend.commands.follow.sampling import SampleRate
from ko_tui.backend.commands.follow.switch import check_duplicate_port
from ko_tui.backend.commands.temporary.run import require_write_access
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.chassis import node_names
from ko_tui.backend.model.finding import Finding, OnText, quiet
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_one_path
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.errors import ClusterError
from ko_tui.ovn.effects import UNCERTAIN
from ko_tui.texts.i18n import N_, tr

_WARM_UP_PACKETS = 3


class CannotFollowError(ClusterError):
    """There are no real packets to capture, or none can be sent."""

    title = N_("No packets to follow")


def require_live_cluster(cluster: Cluster) -> None:
    """Raise CannotFollowError for a saved cluster."""
    if not cluster.live:
        raise CannotFollowError(tr("A saved cluster has no packets."), tr("Open the live cluster."))


def require_sender_in_cluster(result: Connection) -> None:
    """Raise CannotFollowError if the source is outside of the cluster, so that no probe can be sent."""
    if not result.plan.source.node:
        raise CannotFollowError(
            tr(
                "{source} is outside the cluster: no packets can be sent from there.",
                source=result.plan.packet.ip_src,
            ),
            tr("Start the connection there, then follow it without a probe."),
        )


def follow(
    cluster: Cluster,
    result: Connection,
    *,
    probe: bool = False,
    connect: Callable[[], None] | None = None,
    seconds: float | None = None,
    cancel: Cancel | None = None,
    on_text: OnText = quiet,
    on_counts: Callable[[Sequence[PathCapture]], None] = quiet,
) -> tuple[PathCapture, ...]:
    """Count the packets of a traced connection. Return a path for each endpoint that got packets, and at least one.

    With ``probe`` it sends packets itself. ``seconds`` limits the wait; None waits until there are enough packets.
    ``on_counts`` gets the counts whenever they change. ``connect`` is called once, while the captures run.
    Raises ClusterError.
    """
    require_live_cluster(cluster)
    if probe:
        require_write_access(cluster, tr("A probe sends packets as the pod"))
        require_sender_in_cluster(result)
    cancel = cancel or Cancel()
    if result.plan.proxied and not result.plan.proxied.is_translated_by(result.plan.client):
        # A node gives the packets other addresses, so they are followed only as far as that node.
        plan = replace(make_plan(cluster, result.plan.request), proxied=None)
        result = trace_one_path(cluster, plan, cancel=cancel)
    if result.leg.balanced:  # with session affinity, the trace is that of a later packet to one endpoint
        leg = replace(result.leg, plan=make_plan(cluster, result.plan.request))
        result = result.showing(replace(result.path, legs=(leg,)))
    paths = expected_paths(cluster, result)
    nodes = prepare_nodes(cluster, paths, cancel)
    if finding := _check_source_port(paths[0], nodes, probe):
        return (PathCapture(result, paths[0].points[:1], loss=Gap().caused_by(finding)),)

    options = RoundOptions(seconds, on_text, on_counts, connect)
    is_single_round = any((probe, seconds, connect))
    captured, rate = _capture(nodes, paths, options, probe=probe)
    if cancel.cancelled:
        return tuple(captured)
    if not is_single_round and _has_new_endpoints(result, paths):
        return follow(cluster, result, cancel=cancel, on_text=on_text, on_counts=on_counts)
    _conclude(captured, nodes, rate)
    return tuple(captured if is_single_round else _search_replies(captured[0], nodes, options) or captured)


def _search_replies(path: PathCapture, watched: WatchedNodes, options: RoundOptions) -> list[PathCapture]:
    """Capture again on all nodes if replies to a pod's own address are missing, since any node may receive them.

    Return no paths unless that shows where they are lost.
    """
    if path.loss is None or path.loss.key != "follow.not_masqueraded":
        return []
    cluster = watched.evidence.cluster
    with path.recording_unread("tcpdump"):
        if others := sorted(set(node_names(cluster).values()) - {*watched.interfaces, *watched.unwatched}):
            paths = expected_paths(cluster, path.result)
            nodes = prepare_nodes(cluster, paths, watched.evidence.cancel, others)
            captured, rate = _capture_traffic(nodes, paths, options)
            if captured[0].loss and any(captured[0].replies):
                _conclude(captured, nodes, rate)
                return captured
    return []


def _check_source_port(path: PathCapture, nodes: WatchedNodes, probe: bool) -> Finding | None:
    """Return why no packets can enter the source's switch."""
    source = path.points[0]
    if probe and source.node in nodes.without_vswitchd:
        return cause("ovs_silent", node=source.node)
    if source.kind != "outside" and not source.interface and source.node in nodes.interfaces:
        return cause("no_interface", name=path.result.plan.source.key, node=source.node)
    return None


def _capture(
    nodes: WatchedNodes, paths: Sequence[PathCapture], options: RoundOptions, *, probe: bool
) -> tuple[list[PathCapture], SampleRate | None]:
    if probe or options.connect:
        nodes.evidence.kernels.growth.measure_other_traffic(nodes.evidence.cancel)
    return (_capture_probe(nodes, paths, options), None) if probe else _capture_traffic(nodes, paths, options)


def _capture_probe(
    nodes: WatchedNodes, paths: Sequence[PathCapture], options: RoundOptions
) -> list[PathCapture]:
    source = paths[0].points[0]
    if source.node in nodes.unwatched:
        raise CannotFollowError(nodes.unwatched[source.node])
    result = paths[0].result
    if unresolved_next_hop(result):  # the first packets only make the gateway resolve it
        CaptureRound(nodes, paths, options, probe_packets=_WARM_UP_PACKETS).run()
        plan = replace(result.plan, next_hop_replies=False)
        result = trace_one_path(nodes.evidence.cluster, plan, cancel=nodes.evidence.cancel)
        for path in paths:
            path.result = result
            path.loss = None
    return CaptureRound(nodes, paths, options, probe_packets=ENOUGH).run()


def _capture_traffic(
    nodes: WatchedNodes, paths: Sequence[PathCapture], options: RoundOptions
) -> tuple[list[PathCapture], SampleRate | None]:
    """Capture real packets, at ever lower sample rates while the captures overflow. Also return the last rate."""
    rate = None
    while True:
        capture_round = CaptureRound(nodes, paths, options, rate=rate)
        captured = capture_round.run()
        if capture_round.next_rate is None or options.connect or nodes.evidence.cancel.cancelled:
            return captured, rate
        rate = capture_round.next_rate


def _has_new_endpoints(result: Connection, paths: Sequence[PathCapture]) -> bool:
    """Return whether connections that were opened during the capture go to endpoints that were not watched."""
    if result.plan.request.backend:
        return False
    expected = {*(path.endpoint for path in paths), *result.leg.service_endpoints}
    return not expected.issuperset(paths[0].endpoint_by_client_port.values())


def _conclude(paths: Sequence[PathCapture], nodes: WatchedNodes, rate: SampleRate | None) -> None:
    """Add the notes to each path, and look for problems that lose no packet between two points."""
    evidence = nodes.evidence
    cluster_notes = [doubt.title for doubt in doubts(evidence.cluster)]
    for path in paths:
        path.notes = list(dict.fromkeys([*_trace_notes(path), *cluster_notes, *_capture_notes(path, rate)]))
        if path.loss is None and (finding := _check_source(path, nodes)):
            path.loss = Gap().caused_by(finding)
        if path.loss is None and path.sent and path.result.diagnosis.reaches_other_host:
            path.loss = Gap().caused_by(path.result.diagnosis.of_packet)
        if path.loss is None:
            path.unexpected_delivery = explain_unexpected_delivery(evidence.cluster, path, evidence.cancel)
            path.notes += _node_notes(path, nodes)
        path.unread += relevant_unread(path, evidence.stacks.unread)


def _check_source(path: PathCapture, nodes: WatchedNodes) -> Finding | None:
    """Return why the source does not send its own packets, or not the large ones."""
    evidence = nodes.evidence
    source = path.points[0]
    may_be_silent = (path.probe_packets or not path.sent) and not (
        path.capture_overflow or path.hairpin_packets
    )
    if may_be_silent and (finding := _check_silence(path, nodes)):
        return finding
    if not path.sent or source.node not in nodes.interfaces:
        return None
    return evidence.kernels.check_pod_mtu(source.name, nodes.interfaces[source.node].mtu(source.interface))


def _check_silence(path: PathCapture, nodes: WatchedNodes) -> Finding | None:
    evidence = nodes.evidence
    if finding := check_link(path.points[0], evidence):
        return finding
    if path.probe_packets and (finding := check_skipped_filters(path, evidence)):
        return finding
    if finding := check_silent_source(path, evidence.kernels):
        return _root_cause_of_silence(path, nodes, finding) or finding
    return check_unsent(path, evidence)


def _root_cause_of_silence(path: PathCapture, nodes: WatchedNodes, symptom: Finding) -> Finding | None:
    """Return a problem outside of the source that explains the state of its kernel, such as failed ARP."""
    evidence = nodes.evidence
    plan = path.result.plan
    finding = known_cause(evidence.cluster, path, plan.source.node)
    if finding is None and plan.request.dst_mac == PLACEHOLDER_MAC:
        return predict_drop(evidence.cluster, path, evidence.cancel)
    if finding is None and symptom.key == faults.SilentHop.key:
        return check_dropped_arp(path.points[0], evidence)
    return finding


def _trace_notes(path: PathCapture) -> list[str]:
    """Return why the trace has no verdict, unless that is already the cause of the loss."""
    diagnosis = path.result.diagnosis
    if diagnosis.is_by_flows or diagnosis.of_packet.verdict not in UNCERTAIN:
        return []
    is_cause = path.loss and path.loss.key in (FromTrace.key, diagnosis.of_packet.key)
    return [] if is_cause else [diagnosis.of_packet.title]


def _capture_notes(path: PathCapture, rate: SampleRate | None) -> list[str]:
    notes = [finding.title] if path.loss and (finding := check_same_ids(path)) else []
    if rate is not None and path.sent:
        notes.append(tr("Heavy traffic: about 1 in {count} packets was watched.", count=rate.one_in))
    if path.is_full_speed and path.loss is None and has_unmatched_packets(path):
        notes.append(
            tr("The connection is sending at full speed, so some TCP loss and retransmission is normal.")
        )
    return notes


def _node_notes(path: PathCapture, nodes: WatchedNodes) -> list[str]:
    """Return the problems on the path that did not lose any packet this time."""
    cluster = nodes.evidence.cluster
    findings = [check_duplicate_port(cluster, path, point) for point in path.points if point.kind == "pod"]
    findings += [
        cause("ovs_silent", node=node) for node in nodes.without_vswitchd if node not in path.unwatched
    ]
    return [finding.title for finding in findings if finding]
