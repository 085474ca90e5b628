"""Find where the packets of a connection start and end, and the nodes that they may pass."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.commands.follow.conntrack import tracked_endpoints
from ko_tui.backend.commands.follow.model import CapturePoint, PathCapture
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.chassis import node_names
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.switch_ports import switch_ports
from ko_tui.backend.model.packets.targets import find_capture_target
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.pods import gateway_behind, interface_to
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.diagnosis.bindings import known_chassis
from ko_tui.backend.paths.diagnosis.exit_rules import BehindNodes
from ko_tui.errors import ClusterError
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.packet import host_of
from ko_tui.util.regex import regex

_RESIDENT = regex(r'is_chassis_resident\("([^"]+)"\)')


def expected_paths(cluster: Cluster, result: Connection) -> list[PathCapture]:
    """Return a path with its first and last point for each endpoint of a Service, or else a single path."""
    paths = _endpoint_paths(cluster, result) or [PathCapture(result, [])]
    for path in paths:
        last = _last_point(cluster, path)
        if result.plan.source.node:
            first = _point_of(cluster, result.plan.source)
        else:  # the packets enter the cluster at a gateway
            entry = next(iter(result.explained.nodes), None) or _entry_node(cluster, result)
            first = CapturePoint("outside", entry or (last.node if last else ""), "")
        path.points = [first] if last is None or last == first else [first, last]
    return paths


def nodes_to_watch(cluster: Cluster, paths: Sequence[PathCapture]) -> list[str]:
    """Return the nodes that the packets may pass, the likely ones first.

    They are the nodes of both ends and of the trace, those that have claimed the ports of the ends, and all gateway
    nodes if the packets enter or leave the cluster.
    """
    result = paths[0].result
    points = [point for path in paths for point in path.points]
    nodes = [*(point.node for point in points), *result.explained.nodes]
    ports = {result.plan.source.lsp, result.plan.destination.lsp, *result.explained.trace.outputs}
    uses_gateway = any(point.kind == "outside" for point in points)
    with paths[0].recording_unread("Port_Binding"):
        node_by_chassis = node_names(cluster)
        for port in known_bindings(current_model(cluster)).ports.values():
            if port.name in ports or (uses_gateway and port.type == "chassisredirect"):
                nodes.append(node_by_chassis.get(port.chassis, ""))
    return list(dict.fromkeys(filter(None, nodes)))


def _entry_node(cluster: Cluster, result: Connection) -> str | None:
    """Return the node on which a router admits packets from outside; None if the trace does not show it.

    The flow that admits them names a gateway port, or the pod of a distributed floating address.
    """
    model = current_model(cluster)
    bindings = known_bindings(model).ports
    for block, stage in result.explained.trace.stages():
        if block and stage.name == "lr_in_admission":
            resident = _RESIDENT.search(stage.match)
            port = bindings.get(resident[1] if resident else block.inport)
            return (known_chassis(model) or {}).get(port.chassis) if port else None
    return None


def _endpoint_paths(cluster: Cluster, result: Connection) -> list[PathCapture]:
    """Return a path for each endpoint that OVN may choose or that an open connection uses, except the sender."""
    plan = result.plan
    offered = result.leg.service_endpoints
    tracked = read_or(None, tracked_endpoints, cluster, plan) or {}  # the capture reports a failure
    in_use = sorted(set(tracked.values()))
    endpoints = [plan.lb_dst] if plan.request.backend else [*(result.endpoints or offered), *in_use]
    stale = set(in_use).difference(offered, result.endpoints) if result.explained.stages else set()
    return [
        PathCapture(result, [], endpoint=endpoint, is_stale_endpoint=endpoint in stale)
        for endpoint in dict.fromkeys(endpoints)
        if host_of(endpoint) != plan.packet.ip_src
    ]


def _last_point(cluster: Cluster, path: PathCapture) -> CapturePoint | None:
    """Return where the packets should arrive: at a pod, at a node, or outside. None if they end inside OVN."""
    if path.result.explained.is_answered:
        return None
    receiver = (
        _service_receiver(cluster, path) if host_of(path.endpoint) else _traced_receiver(cluster, path.result)
    )
    if receiver is None:
        return None
    if not receiver.lsp or path.result.diagnosis.find(BehindNodes):
        return _exit_point(path, receiver)
    if receiver.kind != "node":
        return _gateway_exit_point(cluster, path, receiver) or _point_of(cluster, receiver)
    is_forwarded = path.target_addresses().isdisjoint(receiver.ips)
    return CapturePoint("outside", receiver.node, "") if is_forwarded else _point_of(cluster, receiver)


def _service_receiver(cluster: Cluster, path: PathCapture) -> Endpoint | None:
    """Return the owner of a Service endpoint's address; None if it is in a subnet but no port has it."""
    plan = path.result.plan
    address = host_of(path.endpoint)
    endpoints = cluster.inventory().endpoints
    vpc = plan.source.vpc or _traced_receiver(cluster, path.result).vpc  # a source outside is in none
    for endpoint in endpoints:
        if endpoint.lsp and address in endpoint.ips and endpoint.vpc == vpc:
            return endpoint
    return None if any(in_networks(address, endpoint.cidr) for endpoint in endpoints) else plan.destination


def _traced_receiver(cluster: Cluster, result: Connection) -> Endpoint:
    """Return the endpoint to whose port the trace delivers, or else the destination."""
    ports = result.path.legs[-1].traced.outputs
    receivers = (
        endpoint for endpoint in cluster.inventory().endpoints if endpoint.lsp and endpoint.lsp in ports
    )
    return next(receivers, result.plan.destination)


def _exit_point(path: PathCapture, receiver: Endpoint) -> CapturePoint | None:
    """Return where packets to a receiver without a port leave the cluster; None if they never would."""
    plan = path.result.plan
    explained = path.result.explained
    is_internal = receiver.kind == "service" or in_networks(plan.packet.ip_dst, plan.source.cidr)
    if is_internal and explained.effect in STOPPING and not (host_of(path.endpoint) or plan.source.vlan):
        return None
    return CapturePoint("outside", explained.nodes[-1] if explained.nodes else plan.source.node, "")


def _gateway_exit_point(cluster: Cluster, path: PathCapture, receiver: Endpoint) -> CapturePoint | None:
    """Return the interface by which a VPC's gateway pod sends the packets out; None if it does not."""
    gateway = read_or(None, gateway_behind, cluster, receiver.lsp)  # the trace reports a failure
    target = path.result.explained.last_packet.get(f"ip{path.packet.family}.dst", "")
    if gateway is None or len(path.result.path.legs) > 1 or target in receiver.ips:
        return None
    with path.recording_unread(receiver.key):
        interface = interface_to(cluster, gateway[1], target or path.packet.ip_dst)
        netns = find_capture_target(cluster, receiver).netns
        if netns and interface and interface != "lo":
            return CapturePoint("outside", receiver.node, receiver.key, interface, netns)
    return None


def _point_of(cluster: Cluster, endpoint: Endpoint) -> CapturePoint:
    """Return the point at an endpoint's port of br-int. Its interface is "" if it has none."""
    try:
        interface = switch_ports(cluster, endpoint.node).of(endpoint).name
    except ClusterError as error:  # reported later: as a missing interface, or as a node that is not watched
        note_missed(error)
        interface = ""
    if endpoint.kind == "node":
        return CapturePoint("node", endpoint.node, interface, interface)
    return CapturePoint("pod", endpoint.node, endpoint.key, interface)
