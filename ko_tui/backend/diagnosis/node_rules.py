"""Rules about the nodes on a packet's path. They apply only to a packet that the flows do not drop."""

from __future__ import annotations

from itertools import zip_longest

from ko_tui.backend.cluster import node_state
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.packet_findings import packet_finding
from ko_tui.backend.cluster.port_bindings import PortBindings
from ko_tui.backend.diagnosis.bindings import nodes_passed
from ko_tui.backend.diagnosis.facts import ClusterFacts, pods_without_interface
from ko_tui.backend.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.subnets import Subnet, Vlan
from ko_tui.backend.source import SUBNETS
from ko_tui.ovn.output.trace_model import Stage, recirculations
from ko_tui.ovn.verdict import Verdict


def no_physical_network(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report that the node where a packet leaves is not connected to the physical network."""
    if trace.flows.verdict not in (Verdict.DELIVERED, Verdict.CONTROLLER):
        return None
    # A packet that waits for its next hop has no outputs, but the ARP request leaves by the same port.
    ports = trace.outputs or [port for _, port, _ in trace.flows.trace.passed]
    localnet_ports = facts.bindings.networks.keys() & ports
    if not localnet_ports or not localnet_ports.issuperset(trace.outputs):
        return None
    node = next(reversed(nodes_passed(trace, facts)), "")
    return check_physical_network(trace.source, node, localnet_ports.pop(), facts)


def check_physical_network(source: Endpoint, node: str, localnet: str, facts: ClusterFacts) -> Finding | None:
    """Return why a node does not connect the port ``localnet`` to its network: another VLAN, no bridge, or no NIC."""
    port = facts.bindings.ports.get(localnet)
    if port is None:
        return None
    is_retagged = localnet == facts.bindings.localnet_of(source.lsp) and source.vlan not in (
        "",
        str(port.tag),
    )
    if is_retagged and (vlan := _vlan_id(source, facts)) != str(port.tag):
        setting = facts.vlan_setting(localnet, int(vlan) if vlan.isdecimal() else 0)
        return packet_finding(
            "other_vlan",
            Verdict.DROPPED,
            switch=source.switch,
            tag=port.tag,
            vlan=vlan,
            port=localnet,
            setting=setting,
        )
    bridges = facts.bridge_mappings(node)
    if bridges is None:
        return None
    if port.network not in bridges:
        return packet_finding("no_network", Verdict.DROPPED, node=node, network=port.network)
    if nics := facts.uplinks_down(node, bridges[port.network]):
        return packet_finding("no_uplink", Verdict.DROPPED, node=node, network=port.network, interface=nics)
    return None


def _vlan_id(pod: Endpoint, facts: ClusterFacts) -> str:
    """Return the ID in the Vlan of a pod's subnet, or else the one that the pod started with."""
    source = facts.cluster.source

    def read_id() -> str:
        name = Subnet(source.get(SUBNETS, "", pod.switch)).vlan
        return name and str(Vlan(source.get(Vlan.resource, "", name)).spec.id)

    return facts.read("Vlan", read_id) or pod.vlan


def faulty_node(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a node whose Open vSwitch does not run, or whose tunnel address does not work."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    by_tunnel = bool(_tunnel_nodes(trace, facts))
    for node in _nodes_on_path(trace, facts):
        if fault := facts.node_fault(node, by_tunnel=by_tunnel):
            return fault
    return None


def broken_tunnel(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a node whose tunnel device is not up, or that has no route to the next node."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    nodes = _tunnel_nodes(trace, facts)
    for node, other in zip_longest(nodes, nodes[1:], fillvalue=""):
        state = facts.tunnel_state(node) or node_state.TunnelState()
        if device := state.device:
            key = f"tunnel_device_{device.state}"
            return packet_finding(key, Verdict.DROPPED, node=node, device=device.name, port=device.port)
        if other in state.unrouted:
            address = facts.tunnel_address(other)
            return packet_finding("tunnel_route", Verdict.DROPPED, node=node, other=other, address=address)
    return None


def receiver_without_ovn0(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a receiving node that has no address on ovn0."""
    for port in trace.outputs:
        node = port.removeprefix("node-")
        if node != port and facts.lacks_ovn0(node):
            return packet_finding("no_ovn0", Verdict.DROPPED, node=node)
    return None


def interface_down(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report that the interface of the sender or of a receiver is down."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    ports = (trace.packet.inport, *trace.outputs)
    for node in _nodes_on_path(trace, facts):
        for interface, port in facts.interfaces_down(node).items():
            if port in ports:
                return packet_finding(
                    "interface_down", Verdict.DROPPED, port=port, interface=interface, node=node
                )
    return None


def interface_lost(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report that the sender or the only receiver has no interface, although its port is still bound."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    ports = (trace.packet.inport, *(trace.outputs if len(trace.outputs) == 1 else ()))
    for node in _nodes_on_path(trace, facts):
        for port, pod in pods_without_interface(facts, node).items():
            if port in ports:
                return packet_finding("interface_lost", Verdict.DROPPED, end=pod.key, node=node)
    return None


def claimed_by_other_node(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a pod whose port another node has claimed, because an interface with its iface-id was left there."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    for pod in (trace.destination, trace.source):
        port = facts.bindings.ports.get(pod.lsp)
        if port is None or pod.kind != "pod" or not pod.node:
            continue
        claimant = (facts.node_names or {}).get(port.chassis, pod.node)
        if claimant not in ("", pod.node):
            fields = {"end": pod.key, "port": pod.lsp, "node": pod.node, "there": claimant}
            if facts.lacks_interface(pod):  # so its own node never takes the port back
                return packet_finding("only_other_node", Verdict.DROPPED, **fields)
            return packet_finding("other_node", Verdict.UNKNOWN, **fields)
    return None


def different_tunnel_types(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report nodes that have no tunnel type in common, so that OVN makes no tunnel between them."""
    nodes = _tunnel_nodes(trace, facts)
    types = [facts.tunnel_types(node) or set() for node in nodes]
    if not types or not all(types) or set.intersection(*types):
        return None
    all_types = ", ".join(sorted(set.union(*types)))
    return packet_finding("tunnel_types", Verdict.DROPPED, nodes=", ".join(nodes), types=all_types)


def too_many_recirculations(trace: TracedPacket, facts: ClusterFacts) -> Finding | None:
    """Report a node with a userspace datapath on which the packet recirculates more often than is allowed."""
    if trace.flows.verdict is Verdict.DROPPED:
        return None
    old_limit, new_limit = node_state.MAX_RECIRCULATIONS
    for position, (chassis, stages) in enumerate(_stages_by_chassis(trace, facts.bindings)):
        count = recirculations(stages) + (position > 0)  # a packet from a tunnel recirculates once more
        if count <= old_limit:
            continue
        node = (facts.node_names or {}).get(chassis)
        if not node or not facts.in_userspace(node):
            continue
        limit = facts.allowed_recirculations(node)
        if count > (limit or new_limit):
            return packet_finding("recirculated", Verdict.DROPPED, node=node, count=count)
        if limit is None:
            return packet_finding("perhaps_recirculated", Verdict.UNKNOWN, node=node, count=count)
    return None


def _stages_by_chassis(trace: TracedPacket, bindings: PortBindings) -> list[tuple[str, list[Stage]]]:
    """Return each chassis on the path, in order, with the stages that run on it."""
    gateway_ports = {port for _, port, is_gateway in trace.flows.trace.passed if is_gateway}
    first_port = bindings.ports.get(trace.packet.inport)
    segments = [(first_port.chassis if first_port else "", list[Stage]())]
    for step in trace.flows.stages:
        if step.block is not None and step.pipeline == "egress":
            redirect = f"cr-{step.block.outport}"
            port = bindings.ports.get(redirect if redirect in gateway_ports else step.block.outport)
            if port is not None and port.chassis not in ("", segments[-1][0]):
                segments.append((port.chassis, []))
        segments[-1][1].append(step.stage)
    return segments


def _nodes_on_path(trace: TracedPacket, facts: ClusterFacts) -> list[str]:
    """Return the sender's node and those that the packet passes, each once."""
    return list(dict.fromkeys((trace.source.node, *nodes_passed(trace, facts))))


def _tunnel_nodes(trace: TracedPacket, facts: ClusterFacts) -> tuple[str, ...]:
    """Return the nodes that a delivered packet passes if tunnels connect them. An underlay subnet needs none."""
    receiver = next(iter(trace.outputs), "")
    if receiver not in facts.bindings.ports or facts.bindings.localnet_of(receiver):
        return ()
    nodes = nodes_passed(trace, facts)
    return nodes if len(nodes) > 1 else ()
