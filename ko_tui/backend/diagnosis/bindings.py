"""What the nodes say about a trace: ports that no node hosts, and addresses that several ports have.

ovn-trace takes every port as bound, so it delivers to ports where nothing is.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from concurrent.futures import TimeoutError as NotReady
from contextlib import suppress
from functools import partial

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.chassis import bridge_mappings, in_userspace, node_names, tunnel_types
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import known_names, receiver
from ko_tui.backend.cluster.node_state import (
    MAX_RECIRCULATIONS,
    allowed_recirculations,
    interfaces_down,
    lacks_ovn0,
    node_fault,
    uplinks_down,
)
from ko_tui.backend.cluster.port_bindings import MAX_AGE, PortBindings, port_bindings
from ko_tui.backend.cluster.services import host_of, load_balancer_backends
from ko_tui.backend.trace.model import TracePlan
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import Diagnosis, ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.explain.verdict import egress_port, main_outcome, next_hop
from ko_tui.ovn.output.trace_model import (
    MISROUTED,
    REMOTE,
    UNBOUND,
    UNCONNECTED,
    Block,
    Outcome,
    Stage,
    Trace,
    Verdict,
    recirculations,
    whole,
)
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.versions import KNOWN

WAIT_SECONDS = 5.0  # for the bindings, once the trace itself is there


def finished(bindings: Future[PortBindings]) -> PortBindings:
    """Return the bindings, without any port when they cannot be read in time."""
    try:
        return bindings.result(WAIT_SECONDS)
    except (KoError, NotReady):
        return PortBindings({})


def read_bindings(cluster: Cluster) -> PortBindings:
    """Return the cluster's port bindings, without any port when they cannot be read in time."""
    known = cluster.cache.peek("port-bindings")
    if cluster.live and (known is None or known.age > MAX_AGE):
        return finished(cluster.pool.submit(port_bindings, cluster))
    try:
        return port_bindings(cluster)
    except KoError:
        return PortBindings({})


def stopped_node(cluster: Cluster, plan: TracePlan, bindings: PortBindings) -> str:
    """Return the node of an end whose chassis is gone: ovn-controller removes it when it is stopped; "" for none.

    The node keeps its flows, by which its pods still reach each other.
    """
    nodes = [end.node for end in (plan.source, plan.destination) if end.node and bindings.is_unbound(end.lsp)]
    with suppress(KoError):
        return next((node for node in nodes if node not in node_names(cluster).values()), "")
    return ""


def stop_outside_of_flows(cluster: Cluster, trace: Trace, plan: TracePlan, bindings: PortBindings) -> None:
    """Change the verdict of a trace to dropped where its ports tell that, which ovn-trace does not see."""
    if not stopped_node(cluster, plan, bindings) or plan.source.node != plan.destination.node:
        stop_at_unbound_ports(trace, plan.packet.inport, bindings)
    stop_where_misrouted(trace, plan, bindings)


def stop_at_unbound_ports(trace: Trace, inport: str, bindings: PortBindings) -> None:
    """Change the verdict of a trace whose sender, gateway or receiver is on no node to dropped."""
    gateway = _lost_between(trace, bindings)
    ways = {(node.inport, node.outport) for node in trace.walk() if isinstance(node, Block)}
    if bindings.is_unbound(inport):
        trace.outcomes = [Outcome(Verdict.DROPPED, port=inport, reason=UNBOUND)]
    elif gateway is not None:
        trace.outcomes = [gateway]
    else:
        for end in trace.outcomes:
            if end.verdict is not Verdict.DELIVERED:
                continue
            if bindings.is_unbound(end.port):
                end.verdict = Verdict.DROPPED
                end.reason = UNBOUND
            elif (way_out := bindings.localnet_of_external(end.port)) and (way_out, end.port) in ways:
                end.verdict = Verdict.DROPPED  # back to where it came from
                end.reason = "loopback"
    trace.verdict = whole(trace)


def stop_where_misrouted(trace: Trace, plan: TracePlan, bindings: PortBindings) -> None:
    """Change the verdict of a trace to dropped where a route takes it out of OVN, past the receiver's subnet.

    A node would send it back to the same router, and the physical network does not know the pods. Where the MAC address
    of the next hop is unknown, the request for it goes the same way.
    """
    ends = [end for end in trace.outcomes if end.verdict is Verdict.DELIVERED or end.reason == "resolve"]
    asked = next((port for _, port, _ in trace.passed if port in bindings.networks), "")
    ways_out = [end.port if end.verdict is Verdict.DELIVERED else asked for end in ends]
    outside = (way.startswith("node-") or way in bindings.networks for way in ways_out)
    if not ends or not all(outside) or plan.source.kind == "node" or ends[0].datapath == plan.source.switch:
        return
    among = load_balancer_backends(trace)
    # without a load balancer a chosen endpoint has no effect
    chosen = (plan.lb_dst or among[0]) if among else ""
    address = host_of(chosen) or plan.packet.ip_dst
    if bindings.routed(ways_out[0], address) and not bindings.owners(ways_out[0], address):
        for end, way in zip(ends, ways_out, strict=True):
            end.verdict = Verdict.DROPPED
            end.port = way
            end.reason = MISROUTED
        trace.verdict = whole(trace)


def _lost_between(trace: Trace, bindings: PortBindings) -> Outcome | None:
    """Return the drop at the first gateway port of the way that no node hosts or that its peer cannot have."""
    for stage, port, _ in trace.passed:
        if (known := bindings.ports.get(port)) is None:
            continue
        peer = bindings.ports.get(known.peer)
        reason = ""
        if known.type in ("chassisredirect", "l3gateway") and bindings.is_unbound(port):
            reason = UNBOUND
        elif peer is not None and {known.type, peer.type} == {"l3gateway", "patch"}:
            # Before 25.03 ovn-controller makes no flows between ports of these types.
            version = infer_version((stage.name, stage.table) for _, stage in trace.stages())
            old = version is not None and KNOWN.index(version) < KNOWN.index("25.03")
            reason = UNCONNECTED if old else ""
        if reason:
            return Outcome(Verdict.DROPPED, port=port, port_type=known.type, stage=stage, reason=reason)
    return None


def nodes_passed(
    cluster: Cluster, explained: ExplainedTrace, inport: str, bindings: PortBindings
) -> tuple[str, ...]:
    """Return the nodes that a packet passes, in order; () where they are not known. Set ``node`` of its stages.

    The egress pipeline of a switch runs on the node of the output port: what is dropped there has come so far.
    """
    trace = explained.trace
    ports = [inport, *(port for _, port, is_gateway in trace.passed if is_gateway)]
    outputs = list(dict.fromkeys(trace.outputs))
    if not outputs and (end := main_outcome(trace)) is not None and end.reason != REMOTE:
        outputs = [egress_port(end, explained.stages)]
    chassis = [bindings.ports[port].chassis for port in (*ports, *outputs) if port in bindings.ports]
    try:
        names = node_names(cluster)
    except KoError:
        return ()
    _place_stages(explained.stages, inport, bindings, names)
    if len(outputs) > 1 or not all(chassis[:1]):
        return ()
    copies = [
        names[one] for port in outputs if port in bindings.ports for one in bindings.ports[port].copied_to
    ]
    if copies and explained.hops:
        explained.hops[-1].note = tr(
            "a copy also goes to {nodes} while the VM is migrated", nodes=text_for("join.list").join(copies)
        )
    passed = [one for one in chassis if one in names]
    return tuple(names[one] for number, one in enumerate(passed) if not number or passed[number - 1] != one)


def _place_stages(
    stages: Sequence[ExplainedStage], inport: str, bindings: PortBindings, nodes: Mapping[str, str]
) -> None:
    """Set the node of each stage: a packet moves to that of its output port for the egress pipeline."""

    def node_of(port: str) -> str:
        return nodes.get(bindings.ports[port].chassis, "") if port in bindings.ports else ""

    for index, stage in enumerate(stages):
        previous = stages[index - stage.distance] if index >= stage.distance else None
        stage.node = previous.node if previous is not None else node_of(inport)
        if previous is not None and (previous.pipeline, stage.pipeline) == ("ingress", "egress"):
            stage.node = node_of(previous.packet.get("outport", "")) or stage.node


def _recirculated(
    cluster: Cluster, explained: ExplainedTrace, inport: str, bindings: PortBindings
) -> Diagnosis | None:
    """Return that a node with a datapath in userspace drops a packet because it recirculates too often there."""
    redirected = {port for _, port, is_gateway in explained.trace.passed if is_gateway}
    ways = [(bindings.ports[inport].chassis if inport in bindings.ports else "", list[Stage]())]
    for step in explained.stages:
        outport = step.block.outport if step.block is not None and step.pipeline == "egress" else ""
        port = bindings.ports.get(f"cr-{outport}" if f"cr-{outport}" in redirected else outport)
        if port is not None and port.chassis not in ("", ways[-1][0]):
            ways.append((port.chassis, []))
        ways[-1][1].append(step.stage)
    for number, (chassis, stages) in enumerate(ways):
        count = recirculations(stages) + bool(number)  # once more for a packet out of a tunnel
        node = node_names(cluster).get(chassis, "") if count > MAX_RECIRCULATIONS[0] else ""
        if not node or not in_userspace(cluster, node):
            continue
        allowed = allowed_recirculations(cluster, node)
        if count > (allowed or MAX_RECIRCULATIONS[0]):
            facts = {"node": node, "count": count}
            if allowed or count > MAX_RECIRCULATIONS[1]:
                return Diagnosis("recirculated", facts, Verdict.DROPPED)
            return Diagnosis("perhaps_recirculated", facts, Verdict.UNKNOWN)
    return None


# -- What the databases tell of the packet's ports --


def diagnose_ports(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings
) -> Diagnosis | None:
    """Return the first fact of a packet's ports that its flows do not tell; None when there is none."""
    outcome = main_outcome(explained.trace)
    if outcome is None:
        return None
    ports = (plan.packet.inport, *explained.trace.outputs)
    waiting = (port for name in ports if (port := bindings.ports.get(name)) is not None and port.awaits)
    if (port := next(waiting, None)) is not None:
        return Diagnosis("not_activated", {"port": port.name, "awaits": port.awaits.upper()}, Verdict.DROPPED)
    with suppress(KoError):
        return (
            _without_chassis(cluster, plan, outcome, bindings)
            or _kept_for_others(plan, outcome, bindings)
            or _shared(cluster, plan, explained, outcome, bindings)
            or _disabled(cluster, plan, explained, outcome)
            or _unclaimed(plan, explained, outcome, bindings)
            or _without_router(plan, outcome, bindings)
            or _nobody(explained, outcome, bindings)
            or _without_network(cluster, plan, explained, bindings)
            or _without_nat(cluster, plan, explained, bindings)
        )
    return None


def _without_chassis(
    cluster: Cluster, plan: TracePlan, outcome: Outcome, bindings: PortBindings
) -> Diagnosis | None:
    """Return that the node of an end has no chassis. Other nodes have no tunnel to it."""
    node = stopped_node(cluster, plan, bindings)
    leaves = outcome.port in bindings.networks  # the node has no patch port to the physical network either
    here = plan.source.node == plan.destination.node and not leaves
    if not node or not (here or leaves or outcome.reason == UNBOUND):
        return None
    verdict = None if here else Verdict.DROPPED if plan.destination.node else Verdict.UNKNOWN
    return Diagnosis("no_chassis", {"node": node}, verdict)


def _kept_for_others(plan: TracePlan, outcome: Outcome, bindings: PortBindings) -> Diagnosis | None:
    """Return that only other nodes than its own may claim an unbound port, as after a migration that failed."""
    port = bindings.ports.get(outcome.port) if outcome.reason == UNBOUND else None
    end = next((one for one in (plan.source, plan.destination) if port and one.lsp == port.name), None)
    if port is None or end is None or not (requested := port.other_requested_hosts(end.node)):
        return None
    facts = {"end": end.key, "port": port.name, "node": end.node, "requested": requested}
    return Diagnosis("requested_chassis", facts, Verdict.DROPPED)


def _shared(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, outcome: Outcome, bindings: PortBindings
) -> Diagnosis | None:
    """Return that several ports of a switch have an address of the packet, so that chance decides who gets it."""
    packet = plan.packet
    last = explained.last_packet
    ports = list(dict.fromkeys(explained.trace.outputs))
    ends: list[tuple[str, ...]] = [(packet.inport, packet.ip_src, packet.eth_src, packet.eth_dst)]
    if outcome.verdict is Verdict.DROPPED:  # one of them may refuse what the other would take
        ports = [egress_port(outcome, explained.stages)]
        ends = []
        if plan.destination.lsp in ports:
            return None
    if len(ports) == 1:
        address = last.get(f"ip{packet.family}.dst") or packet.ip_dst
        ends.insert(0, (ports[0], address, last.get("eth.dst", "")))
    for port, *addresses in ends:
        for address in addresses:
            if len(owners := bindings.owners(port, address)) > 1:
                names = known_names(cluster, plan.source, plan.destination)
                named = (
                    describe_object(found) if (found := names.port(one)) else one for one in sorted(owners)
                )
                facts = {"address": address, "owners": text_for("join.list").join(named)}
                return Diagnosis("shared_address", facts, Verdict.UNKNOWN)
    return None


def _on_other_node(cluster: Cluster, plan: TracePlan, bindings: PortBindings) -> Diagnosis | None:
    """Return that another node than a pod's own has claimed its port: an interface with its iface-id was left there."""
    names = node_names(cluster)
    for end in (plan.destination, plan.source):
        port = bindings.ports.get(end.lsp) if end.kind == "pod" else None
        there = names.get(port.chassis, "") if port is not None else ""
        if there and end.node and there != end.node:
            facts = {"end": end.key, "port": end.lsp, "node": end.node, "there": there}
            return Diagnosis("other_node", facts, Verdict.UNKNOWN)
    return None


def _disabled(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, outcome: Outcome
) -> Diagnosis | None:
    """Return that the receiver's port is disabled, for which a router has no MAC address, or the port of a router."""
    here = next((one.block for one in explained.stages if one.stage is outcome.stage), None)
    if outcome.reason in ("implicit", "other_mac") and here is not None:
        router_port = here.outport if here.pipeline == "egress" else here.inport
        where = (f'name="{router_port}"',)
        rows = cluster.rows("nb", "Logical_Router_Port", ("name", "enabled"), where=where).value
        if any(False in many(row["enabled"]) for row in rows):
            return Diagnosis("router_port_disabled", {"port": router_port}, Verdict.DROPPED)
    if outcome.reason not in ("receiver_disabled", "resolve"):
        return None
    hop = next_hop(outcome, explained.stages) if outcome.reason == "resolve" else ""
    address = hop or explained.last_packet.get(f"ip{plan.packet.family}.dst", "")
    end = receiver(cluster, plan.destination, address)
    if not end.lsp:
        return None
    if hop:
        where = (f'name="{end.lsp}"',)
        rows = cluster.rows("nb", "Logical_Switch_Port", ("name", "enabled"), where=where).value
        enabled = not any(False in many(row["enabled"]) for row in rows)
        if enabled or hop not in end.ips:
            return None
    return Diagnosis("receiver_disabled", {"end": end.key, "port": end.lsp}, Verdict.DROPPED)


def _unclaimed(
    plan: TracePlan, explained: ExplainedTrace, outcome: Outcome, bindings: PortBindings
) -> Diagnosis | None:
    """Return that no port has claimed the virtual address to which a packet goes."""
    hop = next_hop(outcome, explained.stages) if outcome.reason == "resolve" else ""
    virtual = bindings.virtual(plan.packet.inport, hop) if hop else None
    if virtual is None or virtual.parent:
        return None
    facts = {"address": hop, "name": virtual.name, "parents": virtual.parents}
    return Diagnosis("unclaimed", facts, Verdict.DROPPED)


def _without_router(plan: TracePlan, outcome: Outcome, bindings: PortBindings) -> Diagnosis | None:
    """Return that the switch of an end leads neither to a router nor to a physical network."""
    at_sender = outcome.stage is not None and outcome.stage.name == "ls_in_l2_unknown"
    end = plan.source if at_sender else plan.destination
    port = bindings.ports.get(end.lsp) if at_sender or outcome.reason == "resolve" else None
    if port is None or in_networks(plan.packet.ip_dst, plan.source.cidr) or bindings.localnet_of(end.lsp):
        return None
    routed = any(one.datapath == port.datapath and one.peer for one in bindings.ports.values())
    return None if routed else Diagnosis("no_router", {"switch": end.switch}, Verdict.DROPPED)


def _nobody(explained: ExplainedTrace, outcome: Outcome, bindings: PortBindings) -> Diagnosis | None:
    """Return that no port has the next hop of a router, on a switch where nothing else could reply."""
    hop = next_hop(outcome, explained.stages) if outcome.reason == "resolve" else ""
    here = next((one.block for one in explained.stages if one.stage is outcome.stage), None)
    port = bindings.dead_end_port(here.inport, hop) if hop and here is not None else ""
    return Diagnosis("nobody", {"target": hop, "port": port}, Verdict.DROPPED) if port else None


def faulty_node(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings
) -> Diagnosis | None:
    """Return why a node that a packet passes does not forward it, or is not the one of its ends; None when all do."""
    passed = nodes_passed(cluster, explained, plan.packet.inport, bindings)
    last = next(iter(explained.trace.outputs), "")
    # The nodes of an underlay subnet are connected by the physical network.
    by_tunnel = len(passed) > 1 and last in bindings.ports and not bindings.localnet_of(last)
    nodes = dict.fromkeys((plan.source.node, *passed))
    faults = (node_fault(cluster, node, by_tunnel=by_tunnel) for node in nodes)
    to_node = (port.removeprefix("node-") for port in explained.trace.outputs if port.startswith("node-"))
    unreached = (
        Diagnosis("no_ovn0", {"node": node}, Verdict.DROPPED) for node in to_node if lacks_ovn0(cluster, node)
    )
    ports = (plan.packet.inport, *explained.trace.outputs)
    down = (
        Diagnosis("interface_down", {"port": port, "interface": name, "node": node}, Verdict.DROPPED)
        for node in nodes
        for name, port in interfaces_down(cluster, node).items()
        if port in ports
    )
    fault = next(filter(None, (*faults, *unreached, *down)), None) or _on_other_node(cluster, plan, bindings)
    with suppress(KoError):
        types = [tunnel_types(cluster, node) for node in passed] if by_tunnel and not fault else []
        if all(types) and types and not set.intersection(*types):
            facts = {"nodes": ", ".join(passed), "types": ", ".join(sorted(set.union(*types)))}
            return Diagnosis("tunnel_types", facts, Verdict.DROPPED)
        fault = fault or _recirculated(cluster, explained, plan.packet.inport, bindings)
    return fault


def _without_network(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings
) -> Diagnosis | None:
    """Return that the node where a packet leaves has no bridge to the physical network of the port, or no NIC in it."""
    if explained.verdict not in (Verdict.DELIVERED, Verdict.CONTROLLER):
        return None
    outputs = explained.trace.outputs  # none of a packet whose next hop is asked for its MAC address
    left = {*(outputs or (port for _, port, _ in explained.trace.passed))} & bindings.networks.keys()
    if not left or not left.issuperset(outputs):
        return None
    node = next(reversed(nodes_passed(cluster, explained, plan.packet.inport, bindings)), "")
    return cut_off(cluster, plan.source, node, left.pop(), bindings)


def cut_off(
    cluster: Cluster, source: Endpoint, node: str, way_out: str, bindings: PortBindings
) -> Diagnosis | None:
    """Return why a node does not connect a switch to its physical network: another VLAN, no bridge, or no NIC in it.

    ``way_out`` is the port of the switch. Raises ClusterError kinds.
    """
    if (port := bindings.ports.get(way_out)) is None:
        return None
    if way_out == bindings.localnet_of(source.lsp) and source.vlan not in ("", str(port.tag)):
        facts = {"switch": source.switch, "tag": port.tag, "vlan": source.vlan, "port": way_out}
        return Diagnosis("other_vlan", facts, Verdict.DROPPED)
    if (connected := bridge_mappings(cluster, node)) is None:
        return None
    facts = {"node": node, "network": port.network}
    if port.network not in connected:
        return Diagnosis("no_network", facts, Verdict.DROPPED)
    nics = uplinks_down(cluster, node, connected[port.network])
    return Diagnosis("no_uplink", {**facts, "interface": nics}, Verdict.DROPPED) if nics else None


def _without_nat(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings
) -> Diagnosis | None:
    """Return that a router does not translate a packet for or from outside, and whether it lacks a gateway node.

    Without one a router has no flows for its NAT rules (ovn-nb(5), Logical_Router, nat).
    """
    packet = plan.packet
    outputs = explained.trace.outputs
    rows = partial(cluster.rows, "nb", max_age=60.0)
    left = next(
        (one.block for one in reversed(explained.stages) if one.stage.name.startswith("lr_out")), None
    )
    port = bindings.ports.get(left.outport.removeprefix("cr-")) if left is not None else None
    if left is None or port is None or not bindings.localnet_of(port.name):
        return None
    facts = {"port": port.name, "router": left.datapath, "address": packet.ip_dst}
    if f"cr-{port.name}" not in bindings.ports:
        routers = rows("Logical_Router", ("name", "nat")).value
        own = {uuid for row in routers if row["name"] == left.datapath for uuid in many(row["nat"])}
        for rule in rows("NAT", ("_uuid", "external_ip", "logical_ip")).value:
            meant = packet.ip_dst == rule["external_ip"] or in_networks(
                packet.ip_src, str(rule["logical_ip"])
            )
            if rule["_uuid"] in own and meant:
                return Diagnosis("no_gateway", facts, Verdict.DROPPED)
    own_address = explained.last_packet.get(f"ip{packet.family}.src") == packet.ip_src in plan.source.ips
    leaves = outputs and bindings.networks.keys() >= {*outputs} and plan.source.lsp not in outputs
    return Diagnosis("own_address", facts, Verdict.LEFT) if own_address and leaves else None
