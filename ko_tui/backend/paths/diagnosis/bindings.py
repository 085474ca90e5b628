"""Apply the port bindings to a trace: where ports stop the packet, and on which nodes it runs.

ovn-trace takes every port as bound, so it also delivers to ports that no node hosts.
"""

from collections.abc import Mapping, Sequence
from itertools import groupby

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.nodes import chassis_table
from ko_tui.backend.model.facts.port_bindings import PortBinding, PortBindings
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.ovn.explain.model import ExplainedTrace, Waypoint
from ko_tui.ovn.layout.releases import infer_version
from ko_tui.ovn.output.outcomes import overall_verdict
from ko_tui.ovn.output.trace_model import Block, Outcome, Trace
from ko_tui.ovn.packet import host_of
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.ovn.versions import KNOWN
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr


def known_chassis(model: Model) -> Mapping[str, str] | None:
    """Return the node of each chassis by its UUID; None if they cannot be read. The checks of a node report that."""
    table = read_or(None, chassis_table, model)
    return table.hostnames if table else None


def is_on_stopped_node(source: Endpoint, destination: Endpoint, model: Model) -> bool:
    """Return whether both ends are on one node, and that has no chassis.

    ovn-controller removes its chassis when it is stopped. The node keeps its flows, so its pods still reach each other.
    """
    is_unbound = any(end.node and known_bindings(model).is_unbound(end.lsp) for end in (source, destination))
    names = known_chassis(model) if source.node == destination.node and is_unbound else None
    return names is not None and source.node not in names.values()


def stop_at_unbound_ports(trace: Trace, inport: str, bindings: PortBindings) -> None:
    """Correct the outcomes of a trace whose sender, gateway port or receiver is on no node."""
    if bindings.is_unbound(inport):
        trace.outcomes = [Outcome(Verdict.DROPPED, port=inport, reason=Reason.UNBOUND)]
    elif gateway_drop := _drop_at_gateway_port(trace, bindings):
        trace.outcomes = [gateway_drop]
    else:
        for outcome in trace.outcomes:
            if outcome.verdict is Verdict.DELIVERED and (
                reason := _why_undeliverable(trace, outcome.port, bindings)
            ):
                outcome.verdict = Verdict.DROPPED
                outcome.reason = reason
    trace.verdict = overall_verdict(trace)


def _why_undeliverable(trace: Trace, port: str, bindings: PortBindings) -> Reason | None:
    """Return why a port gets no packet; None if it does."""
    if bindings.is_unbound(port):
        return Reason.UNBOUND
    # An unbound external port is reached by the localnet port, and a packet never leaves by the port it came from.
    localnet = bindings.localnet_of_external(port)
    blocks = (node for node in trace.walk() if isinstance(node, Block))
    came_from_there = localnet and any((block.inport, block.outport) == (localnet, port) for block in blocks)
    return Reason.LOOPBACK if came_from_there else None


def _drop_at_gateway_port(trace: Trace, bindings: PortBindings) -> Outcome | None:
    """Return the drop at the first gateway port on the path that is unbound, or not connected to its peer."""
    for stage, name, _ in trace.passed:
        port = bindings.ports.get(name)
        if port is None:
            continue
        if port.type in ("chassisredirect", "l3gateway") and bindings.is_unbound(name):
            return Outcome(
                Verdict.DROPPED, port=name, port_type=port.type, stage=stage, reason=Reason.UNBOUND
            )
        if _is_unconnected(trace, port, bindings.ports.get(port.peer)):
            return Outcome(
                Verdict.DROPPED, port=name, port_type=port.type, stage=stage, reason=Reason.UNCONNECTED
            )
    return None


def _is_unconnected(trace: Trace, port: PortBinding, peer: PortBinding | None) -> bool:
    """Return whether the peers are an l3gateway and a patch port, which ovn-controller connects only since 25.03."""
    if peer is None or {port.type, peer.type} != {"l3gateway", "patch"}:
        return False
    version = infer_version((stage.name, stage.table) for _, stage in trace.stages())
    return version is not None and KNOWN.index(version) < KNOWN.index("25.03")


def stop_where_misrouted(
    trace: Trace, source: Endpoint, target: str, backend: str, bindings: PortBindings
) -> None:
    """Correct the outcomes of a trace that a route takes out of OVN, although its receiver is behind the same router.

    A node would send the packet back to that router, and the physical network has no route to the pods. ``target`` is
    the packet's destination address, and ``backend`` the requested endpoint of a Service, or "".
    """
    exits = _exits(trace, bindings)
    if not exits or source.kind == "node" or exits[0][0].datapath == source.switch:
        return
    backends = load_balancer_backends(trace)
    address = host_of(backend or backends[0]) if backends else target
    first_port = exits[0][1]
    if not bindings.routed(first_port, address) or bindings.owners(first_port, address):
        return
    for outcome, port in exits:
        outcome.verdict = Verdict.DROPPED
        outcome.port = port
        outcome.reason = Reason.MISROUTED
    trace.verdict = overall_verdict(trace)


def _exits(trace: Trace, bindings: PortBindings) -> list[tuple[Outcome, str]]:
    """Return the outcomes that leave OVN, each with its port; none if any copy is delivered inside of OVN.

    A packet that waits for the MAC address of its next hop will leave by the same port as the request for it.
    """
    exits = []
    for outcome in trace.outcomes:
        if outcome.verdict is Verdict.DELIVERED:
            exits.append((outcome, outcome.port))
        elif outcome.reason is Reason.RESOLVE:
            exits.append(
                (outcome, next((port for _, port, _ in trace.passed if port in bindings.networks), ""))
            )
    all_leave = all(port.startswith("node-") or port in bindings.networks for _, port in exits)
    return exits if all_leave else []


def nodes_passed(trace: TracedPacket, model: Model) -> tuple[str, ...]:
    """Return the nodes that a packet passes, in order; () if they are not known or the packet is copied."""
    receivers = _last_ports(trace)
    gateways = (port for _, port, is_gateway in trace.flows.trace.passed if is_gateway)
    ports = known_bindings(model).ports
    chassis = [ports[name].chassis for name in (trace.packet.inport, *gateways, *receivers) if name in ports]
    names = known_chassis(model)
    if names is None or len(receivers) > 1 or not all(chassis[:1]):
        return ()
    return tuple(names[uuid] for uuid, _ in groupby(filter(names.__contains__, chassis)))


def exit_port(trace: TracedPacket, model: Model) -> str:
    """Return the localnet port by which a packet leaves OVN; "" if it does not, or a copy stays."""
    if trace.flows.verdict not in (Verdict.DELIVERED, Verdict.CONTROLLER):
        return ""
    # A packet that waits for its next hop has no outputs, but the ARP request leaves by the same port.
    ports = trace.outputs or [port for _, port, _ in trace.flows.trace.passed]
    localnet_ports = known_bindings(model).networks.keys() & ports
    return min(localnet_ports, default="") if localnet_ports.issuperset(trace.outputs) else ""


def _last_ports(trace: TracedPacket) -> list[str]:
    """Return the ports that a packet reaches. A switch's egress pipeline runs on the node of the output port."""
    if trace.outputs or trace.outcome is None or trace.reason is Reason.REMOTE:
        return trace.outputs
    return [trace.egress_port]


def place_on_nodes(trace: TracedPacket, model: Model) -> ExplainedTrace:
    """Return the flows of a trace with the nodes on its path, and set the node of each stage."""
    flows = trace.flows
    names = known_chassis(model)
    if names is None:
        return flows
    place_stages(trace, model)
    nodes = nodes_passed(trace, model)
    receiver = (
        known_bindings(model).ports.get(_last_ports(trace)[0]) if nodes and _last_ports(trace) else None
    )
    copies = [names[uuid] for uuid in receiver.copied_to] if receiver is not None else []
    is_underlay = bool(receiver and not receiver.type and known_bindings(model).localnet_of(receiver.name))
    is_underlay &= len(trace.datapaths) == 1  # a router may use a tunnel to its gateway node
    return replace(flows, nodes=nodes, is_underlay=is_underlay, hops=_with_copies(flows.hops, copies))


def _with_copies(hops: list[Waypoint], nodes: Sequence[str]) -> list[Waypoint]:
    if not nodes or not hops:
        return hops
    note = tr("a copy also goes to {nodes} while the VM is migrated", nodes=text_for("join.list").join(nodes))
    return [*hops[:-1], replace(hops[-1], note=note)]


def place_stages(trace: TracedPacket, model: Model) -> None:
    """Set the node of each stage. For the egress pipeline, a packet moves to the node of its output port."""
    stages = trace.flows.stages
    ports = known_bindings(model).ports
    names = known_chassis(model) or {}
    gateways = {
        port.removeprefix("cr-"): port for _, port, is_gateway in trace.flows.trace.passed if is_gateway
    }

    def node_of(port: str) -> str:
        return names.get(ports[port].chassis, "") if port in ports else ""

    for index, stage in enumerate(stages):
        previous = stages[index - stage.distance] if index >= stage.distance else None
        stage.node = previous.node if previous is not None else node_of(trace.packet.inport)
        if previous and stage.block and (previous.pipeline, stage.pipeline) == ("ingress", "egress"):
            port = previous.packet.get("outport") or gateways.get(stage.block.outport, stage.block.outport)
            stage.node = node_of(port) or stage.node
