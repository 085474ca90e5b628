"""Where the packets of a connection start and arrive, and the nodes that they may pass."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from ko_tui.backend.capture.tcpdump import find_capture_target
from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.cluster.switch_ports import switch_ports
from ko_tui.backend.diagnosis.facts import ClusterFacts
from ko_tui.backend.diagnosis.nat_gateway import gateway_behind, interface_to
from ko_tui.backend.follow.counts import addresses_of
from ko_tui.backend.follow.kernel import receivers
from ko_tui.backend.follow.model import CapturePoint, PathCapture
from ko_tui.backend.trace.model import TraceResult
from ko_tui.errors import ClusterError, KoError
from ko_tui.ovn.output.trace_model import Verdict


def ways_of(cluster: Cluster, result: TraceResult) -> list[PathCapture]:
    """Return the first and the last place of the way to each endpoint of a Service that OVN may choose, else of one."""
    plan = result.plan
    offered = result.service_endpoints
    used = sorted({*receivers(cluster, plan).values()})
    named = [plan.lb_dst] if plan.request.backend else [*(result.explained.endpoints or offered), *used]
    kept = {*used}.difference(offered, result.explained.endpoints) if result.explained.stages else ()
    others = [one for one in dict.fromkeys(named) if host_of(one) != plan.packet.ip_src]
    ways = [PathCapture(result, [], endpoint=one, kept=one in kept) for one in others] or [
        PathCapture(result, [])
    ]
    for way in ways:
        last = _last_place(cluster, way)
        if plan.source.node:
            first = _place_of(cluster, plan.source)
        else:  # outside of the cluster: the packet comes in by a gateway
            first = CapturePoint("outside", next(iter(result.explained.nodes), last.node if last else ""), "")
        way.places = [first] if last in (None, first) else [first, last]
    return ways


def _last_place(cluster: Cluster, way: PathCapture) -> CapturePoint | None:
    """Return where the packets should arrive: at a pod, at a node or outside; None when OVN itself replies."""
    plan = way.result.plan
    explained = way.result.explained
    if explained.verdict is Verdict.REPLIED:
        return None
    ends = cluster.inventory().endpoints
    host = host_of(way.endpoint)
    ports = {one.port for one in explained.outcomes if one.verdict is Verdict.DELIVERED}
    if host:
        found = [end for end in ends if end.lsp and host in end.ips and end.vpc == plan.source.vpc]
        if not found and any(in_networks(host, end.cidr) for end in ends):
            return None  # no port has the address
    else:
        found = [end for end in ends if end.lsp and end.lsp in ports] or [plan.destination]
    end = found[0] if found else plan.destination
    leaves = explained.nodes[-1] if explained.nodes else plan.source.node
    if not end.lsp:
        inner = end.kind == "service" or in_networks(plan.packet.ip_dst, plan.source.cidr)
        stays = inner and not (host or plan.source.vlan) and explained.verdict is Verdict.DROPPED
        return None if stays else CapturePoint("outside", leaves, "")
    if end.kind != "node":
        return _behind_gateway(cluster, way.result, end) or _place_of(cluster, end)
    return (
        _place_of(cluster, end)
        if addresses_of(way)[1] & {*end.ips}
        else CapturePoint("outside", end.node, "")
    )


def _place_of(cluster: Cluster, end: Endpoint) -> CapturePoint:
    """Return the interface of an endpoint on its node; "" is that of one which has none."""
    name = ""
    with suppress(ClusterError):  # it is named by the node's database, which may be out of reach too
        name = switch_ports(cluster, end.node).of(end).name
    return (
        CapturePoint("node", end.node, name, name)
        if end.kind == "node"
        else CapturePoint("pod", end.node, end.key, name)
    )


def nodes_to_watch(cluster: Cluster, result: TraceResult, ways: Sequence[PathCapture]) -> list[str]:
    """Return the nodes where packets may pass, the likely ones first.

    They are those of both ends and of the trace, those that have claimed the ports of the ends, and the gateways of
    packets that leave OVN.
    """
    nodes = [*(place.node for way in ways for place in way.places), *result.explained.nodes]
    ports = {result.plan.source.lsp, result.plan.destination.lsp, *result.explained.trace.outputs}
    leaves = any(place.kind == "outside" for way in ways for place in way.places)
    with suppress(KoError):
        names = node_names(cluster)
        nodes += [
            names.get(port.chassis, "")
            for port in ClusterFacts(cluster).bindings.ports.values()
            if port.name in ports or (leaves and port.type == "chassisredirect")
        ]
    return list(dict.fromkeys(filter(None, nodes)))


def _behind_gateway(cluster: Cluster, result: TraceResult, endpoint: Endpoint) -> CapturePoint | None:
    """Return the interface by which the gateway pod of a VPC sends a packet out; None where it does not."""
    found = gateway_behind(cluster, endpoint.lsp)
    target = result.explained.last_packet.get(f"ip{result.plan.packet.family}.dst", "")
    if found is None or result.continued is not None or target in endpoint.ips:
        return None
    with suppress(KoError):
        interface = interface_to(cluster, found[1], target or result.plan.packet.ip_dst)
        netns = find_capture_target(cluster, endpoint).netns
        if netns and interface and interface != "lo":
            return CapturePoint("outside", endpoint.node, endpoint.key, interface, netns)
    return None
