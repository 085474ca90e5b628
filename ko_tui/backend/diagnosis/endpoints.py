"""What the ends of a packet tell of its fate: they decide before the flow where it ended does."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from ipaddress import ip_address

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.chassis import in_userspace
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import list_or_empty, receiver, service_ports
from ko_tui.backend.cluster.node_state import device_to, lacks_ovn0
from ko_tui.backend.cluster.pods import node_is_ready
from ko_tui.backend.cluster.port_bindings import PortBindings
from ko_tui.backend.cluster.services import (
    host_of,
    load_balancer_backends,
    offline_endpoints,
    stale_endpoints,
)
from ko_tui.backend.diagnosis.bindings import diagnose_ports, faulty_node
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NODES, SUBNETS
from ko_tui.backend.trace.model import TracePlan
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import Diagnosis, ExplainedTrace
from ko_tui.ovn.explain.objects import port_object
from ko_tui.ovn.explain.priorities import policy_purpose
from ko_tui.ovn.explain.verdict import main_outcome, next_hop
from ko_tui.ovn.output.trace_model import Stage, Trace, Verdict
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import IP_PROTOCOLS, PORT_PROTOCOLS, Protocol, is_address, split_port

BGP = "ovn.kubernetes.io/bgp"  # annotation of a subnet that routers outside know
LOST_REPLY = "reply_lost"  # the reason key of a packet that arrives, and whose reply does not
_DHCP = ((68, 67), (546, 547))  # ports of client and server
_LOAD_BALANCER_STAGES = ("ls_in_lb", "lr_in_dnat")


def judge_ends(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings) -> None:
    """Add the first fact of both ends and their ports that tells more than the flows, and the verdict that it gives."""
    end = (
        ended(plan.destination)
        or _stale_endpoint(cluster, plan, explained)
        or _offline(cluster, plan, explained)
        or _other_mac(cluster, plan, explained, bindings)
        or diagnose_ports(cluster, plan, explained, bindings)
        or _for_clients_outside(cluster, plan, explained)
        or _behind_nodes(cluster, plan, explained)
        or _diagnose(plan, explained)
        or _by_kernel(cluster, plan, explained)
        or _own_hop(cluster, plan, explained, bindings)
        or (on_lost_node(cluster, plan.destination) if explained.arrives else None)
    )
    in_ovn = end is None or (end.key != "node_sends" and end.verdict in (None, Verdict.LEFT, Verdict.UNKNOWN))
    if in_ovn and explained.verdict is not Verdict.DROPPED:
        end = faulty_node(cluster, plan, explained, bindings) or end
    conclude(explained, end)
    if any("commit_lb_aff(" in action for action in explained.trace.actions):
        judge_affinity(cluster, plan, explained)


def _other_mac(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings
) -> Diagnosis | None:
    """Return that the pod to which a packet goes has no logical port, or one with another MAC address."""
    address = explained.last_packet.get(f"ip{plan.packet.family}.dst", "")
    end = plan.destination
    if end.kind == "service" and address and not explained.arrives:
        with suppress(KoError):
            end = receiver(cluster, end, address)
    if end.kind not in ("pod", "attachment") or not end.lsp or not end.mac or not bindings.ports:
        return None
    port = bindings.ports.get(end.lsp)
    if port is None:
        return Diagnosis("no_port", {"end": end.key}, Verdict.DROPPED)
    facts = {"end": end.key, "own": end.mac, "port": end.lsp, "mac": port.mac}
    return Diagnosis("other_mac", facts, Verdict.DROPPED) if port.mac not in ("", end.mac) else None


def _stale_endpoint(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    """Return that a load balancer chose an endpoint that the Service has lost."""
    service = plan.destination
    address = explained.last_packet.get(f"ip{plan.packet.family}.dst", "")
    served = {(port.protocol, port.number) for port in service_ports(service)}
    if service.kind != "service" or (plan.packet.protocol, plan.packet.dst_port) not in served:
        return None
    among = load_balancer_backends(explained.trace)
    chosen = next((end for end in among if host_of(end) == address), plan.lb_dst)
    if not chosen or not stale_endpoints(cluster, service.namespace, service.name, [chosen]):
        return None
    return Diagnosis("stale_endpoint", {"end": service.key}, Verdict.DROPPED)


def _own_hop(
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, bindings: PortBindings
) -> Diagnosis | None:
    """Return that the next hop of a router is its own address, so that the packet is lost.

    The default route of Kube-OVN's default VPC is such: policies send the pods of each node's port groups there.
    """
    outcome = main_outcome(explained.trace)
    source = plan.source
    here = next((step for step in explained.stages if outcome and step.stage is outcome.stage), None)
    if outcome is None or outcome.reason != "resolve" or here is None or here.block is None:
        return None
    hop = next_hop(outcome, explained.stages)
    router = bindings.ports.get(here.block.inport)
    owners = (bindings.ports[name].datapath for name in bindings.routed(source.lsp, hop))
    if router is None or router.datapath not in owners:
        return None
    group = f"{source.switch}.{source.node}".replace("-", ".")
    facts = {"ip": hop, "router": here.datapath, "end": source.key, "node": source.node}
    facts |= {"target": plan.packet.ip_dst, "group": group, "address": plan.packet.ip_src}
    of_group = f'name="{group}_ip{plan.packet.family}"'
    with suppress(KoError):
        rows = cluster.rows("sb", "Address_Set", ("addresses",), where=(of_group,)).value
        if rows:
            missing = "not_in_group" if plan.packet.ip_src in source.ips else "vip_not_in_group"
            is_member = plan.packet.ip_src in many(rows[0]["addresses"])
            return Diagnosis("no_node_policy" if is_member else missing, facts, Verdict.DROPPED)
    return Diagnosis("own_hop", facts, Verdict.DROPPED)


def _offline(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    """Return that OVN's own health check has taken out the endpoints of a Service, and none is left."""
    outcome = main_outcome(explained.trace)
    service = plan.destination
    if service.kind == "service" and outcome is not None and outcome.reason == "no_backend":
        with suppress(KoError):
            if offline := offline_endpoints(cluster, service.namespace, service.name):
                return Diagnosis("offline", {"end": service.key, "addresses": offline}, Verdict.DROPPED)
    return None


def _for_clients_outside(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    """Return that a load balancer of a router does not serve the pods behind it, which get replies from its endpoints.

    A router with a gateway port translates back only replies that leave by it (ovn-northd(8), lr_out_undnat).
    """
    packet = plan.packet
    address = plan.packet.ip_dst
    stages = [step.stage for step in explained.stages]
    served = any(one.name == "lr_in_defrag" and address in one.match.split() for one in stages)
    if not served or plan.source.kind not in ("pod", "vm", "attachment"):
        return None
    node = next(iter(explained.trace.outputs), "").partition("node-")[2]
    by_node = node and not any(map(is_translated, stages)) and device_to(cluster, node, address) != ""
    verdict = Verdict.UNKNOWN if by_node else Verdict.DROPPED
    vip = (address, str(packet.dst_port))
    with suppress(KoError):
        for row in cluster.rows("nb", "Load_Balancer", ("name", "vips"), max_age=60.0).value:
            if vip in map(split_port, row["vips"] or {}):
                return Diagnosis("balanced_outside", {"address": address, "name": row["name"]}, verdict)
    return None


def is_translated(stage: Stage) -> bool:
    """Return whether a router gives the packet a new destination in a stage."""
    translating = ("ct_lb", "ct_dnat(", "ct_dnat_in_czone(")
    return stage.name == "lr_in_dnat" and any(action.startswith(translating) for action in stage.actions)


def decided_by_ends(plan: TracePlan) -> bool:
    """Return whether both ends alone tell what becomes of a packet, whatever way it takes."""
    return verdict_of_ends(plan) is not None


def verdict_of_ends(plan: TracePlan) -> Diagnosis | None:
    """Return what both ends alone tell of a packet; None if the flows decide."""
    end = ended(plan.destination) or _diagnose(plan, ExplainedTrace(Trace(""), Verdict.UNKNOWN, ""))
    return end if end is not None and end.verdict is not None else None


def judge_affinity(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> None:
    """Add that only later connections of a client arrive, to a Service with session affinity.

    The first packet selects an endpoint and is dropped. A datapath in userspace drops its repeats as well.
    """
    with suppress(KoError):
        if explained.verdict is Verdict.DELIVERED and in_userspace(cluster, plan.source.node):
            conclude(explained, Diagnosis("first_connection", verdict=Verdict.PARTLY))


def conclude(explained: ExplainedTrace, end: Diagnosis | None) -> None:
    """Set what the ends tell, and the verdict that it gives."""
    explained.end = end
    if end is not None and end.verdict is not None:
        explained.verdict = end.verdict
        explained.decided = ""
        explained.headline = explained.reason = end.text()


def _by_kernel(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    """Return that a real packet, or its reply, leaves by another port: the sender's kernel decides that."""
    source = plan.source
    destination = plan.destination
    address = plan.packet.ip_dst
    if plan.packet.protocol not in IP_PROTOCOLS or ip_address(address).is_multicast:
        return None  # sent by a certain port, not by a route
    values: dict[str, object] = {"place": source.key, "address": address}
    if source.kind == "node":
        to_node = (destination.kind == "node" or destination.host_network) and not in_networks(
            address, source.cidr
        )
        elsewhere = to_node or (
            destination.kind != "service" and _node_has_route(cluster, source.node, address) is False
        )
        if elsewhere and lacks_ovn0(cluster, source.node):
            return Diagnosis("no_ovn0", {"node": source.node}, Verdict.DROPPED)
        if elsewhere:
            return Diagnosis("node_sends", values, Verdict.LEFT)
    if source.kind == "attachment" and not in_networks(address, source.cidr):
        return Diagnosis("nic_sends", values, Verdict.UNKNOWN if explained.arrives else None)
    end = next((o for o in explained.outcomes if o.verdict is Verdict.DELIVERED and not o.port_type), None)
    if end is None or end.datapath == source.switch or ".ovn" not in end.port:
        return None
    pod = port_object(end.port) if destination.kind == "address" else None
    place = pod.path if pod is not None else destination.key
    facts = {"port": end.port, "place": place, "address": plan.packet.ip_src}
    return Diagnosis("nic_answers", facts, Verdict.UNKNOWN)


def _diagnose(plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    packet = plan.packet
    source = plan.source
    destination = plan.destination
    here = {"vpc": source.vpc, "switch": source.switch}
    values: dict[str, object] = {"end": destination.key, "address": packet.ip_dst, **here}
    if "rpl" in "".join(packet.ct[:1]):
        outside = source.kind == "node" and packet.ip_src not in source.ips
        return Diagnosis("answer", {**values, "end": packet.ip_src if outside else source.key})
    if destination.kind == "service":
        return _service(plan, explained, values)
    ports = explained.trace.outputs
    ends = (packet.src_port, packet.dst_port)
    if ends in _DHCP and not destination.lsp and explained.verdict is not Verdict.REPLIED:
        facts = {"port": source.lsp, "family": packet.family, "subnet": source.switch}
        return Diagnosis("no_dhcp", facts, Verdict.UNKNOWN)
    arrived = destination.lsp in ports
    passed = {stage.datapath for stage in explained.stages}
    apart = source.vpc != destination.vpc and passed.isdisjoint((destination.vpc, destination.switch))
    if destination.lsp and source.vpc and destination.vpc and apart and not arrived:
        overlap = any(
            a.overlaps(b) for a in parse_networks(source.cidr) for b in parse_networks(destination.cidr)
        )
        facts = {**values, "vpc": destination.vpc, "here": source.vpc}
        facts["connect"] = text_for("next.overlapping_vpcs" if overlap else "next.peering")
        return Diagnosis("other_vpc", facts, Verdict.DROPPED)
    if to_itself(source, destination, packet.ip_dst):
        return Diagnosis("to_itself", {"end": source.key}, Verdict.DELIVERED)
    if not ports or arrived:
        return None
    if packet.protocol in (Protocol.ARP_REQUEST, Protocol.ND_NS):
        return Diagnosis("no_owner", {**values, "count": len(set(ports))}, Verdict.UNKNOWN)
    to_nodes, outside = _ways_out(explained)
    if outside:
        values["switch"] = explained.stages[-1].datapath
    if destination.kind in ("pod", "vm", "attachment") and destination.lsp:
        if not to_nodes and not outside:
            by_name = not is_address(plan.request.destination)  # else the port that has the address is meant
            return Diagnosis("other_port", values, Verdict.DROPPED) if by_name else None
        return Diagnosis("leaves_by_node" if to_nodes else "leaves_underlay", values, Verdict.LEFT)
    to_node = destination.kind == "node" or destination.host_network
    if to_node and f"node-{destination.node}" in ports:
        return None
    if to_node and outside:
        return Diagnosis("leaves_underlay", values, Verdict.LEFT)
    return _leaves(plan, explained)


def _leaves(plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    """Return that a packet goes to an address outside of OVN, which may be a Service's endpoint."""
    ports = explained.trace.outputs
    (to_nodes, outside) = _ways_out(explained)
    if not ports or not (to_nodes or outside) or (to_nodes and meant_for_node(explained)):
        return None
    address = explained.last_packet.get(f"ip{plan.packet.family}.dst") or plan.packet.ip_dst
    return Diagnosis("leaves", {"port": ports[0], "address": address}, Verdict.LEFT)


def _behind_nodes(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> Diagnosis | None:
    """Return that a packet leaves to a physical network for a pod that has its node's address there (natOutgoing)."""
    address = explained.last_packet.get(f"ip{plan.packet.family}.dst", "")
    if not address or not _ways_out(explained)[1] or plan.destination.vpc not in ("", plan.source.vpc):
        return None
    for subnet in _subnets(cluster):
        here = subnet.spec.get("vpc", DEFAULT_VPC) == plan.source.vpc
        hidden = subnet.spec.get("natOutgoing") and not (
            subnet.spec.get("vlan") or subnet.annotations.get(BGP)
        )
        if here and hidden and in_networks(address, str(subnet.spec.get("cidrBlock") or "")):
            facts = {"address": address, "subnet": subnet.name, "switch": plan.source.switch}
            return Diagnosis("behind_nodes", facts, Verdict.DROPPED)
    return None


def _ways_out(explained: ExplainedTrace) -> tuple[bool, bool]:
    """Return whether all ports that a packet reaches are those of nodes, and whether all are physical networks."""
    ports = explained.trace.outputs
    types = {end.port_type for end in explained.outcomes if end.port in ports}
    return all(port.startswith("node-") for port in ports), types == {"localnet"}


def on_lost_node(cluster: Cluster, end: Endpoint) -> Diagnosis | None:
    """Return that it is not known whether a pod responds, since neither it nor its node is ready; None otherwise."""
    if end.ready or not end.node or end.kind not in ("pod", "vm", "attachment"):
        return None
    with suppress(KoError):
        ask = partial(cluster.source.get, NODES, "", end.node)
        if not node_is_ready(cluster.cache.get(("node", end.node), ask, max_age=10.0).value):
            return Diagnosis("node_lost", {"end": end.key, "node": end.node}, Verdict.UNKNOWN)
    return None


def meant_for_node(explained: ExplainedTrace) -> bool:
    """Return whether a packet is for a node's own address: by a routing policy for that, or because the node is the
    next hop itself."""
    hops = [hop for step in explained.stages if (hop := step.packet.get("reg0") or step.packet.get("xxreg0"))]
    last = explained.last_packet
    if hops and hops[-1] in (last.get("ip4.dst"), last.get("ip6.dst")):
        return True
    return any(
        step.stage.name == "lr_in_policy"
        and policy_purpose(step.stage.priority or 0, step.stage.match) == "policy_node"
        for step in explained.stages
    )


def _subnets(cluster: Cluster) -> Sequence[KubeObject]:
    return cluster.cache.get("listed-subnets", lambda: list_or_empty(cluster, SUBNETS), max_age=10.0).value


def _node_has_route(cluster: Cluster, node: str, address: str) -> bool | None:
    """Return whether a node has a route by ovn0 to an address; None when that is unknown.

    Kube-OVN makes one for the ready overlay subnets of the default VPC (kube-ovn pkg/daemon, reconcileRouters).
    """
    if (device := device_to(cluster, node, address)) is not None:
        return device == "ovn0"
    subnets = _subnets(cluster)
    by_ovn0 = (
        str(subnet.spec.get("cidrBlock") or "")
        for subnet in subnets
        if subnet.spec.get("vpc", DEFAULT_VPC) == DEFAULT_VPC
        and (not subnet.spec.get("vlan") or subnet.spec.get("logicalGateway"))
    )
    return any(in_networks(address, cidr) for cidr in by_ovn0) if subnets else None


def reason_key(explained: ExplainedTrace) -> str:
    """Return the stable key of why a packet is lost, or of what outside of OVN decides; "" when it arrives."""
    end = explained.end
    outcome = main_outcome(explained.trace)
    if end is not None and (end.is_open or end.verdict is not None):
        return "" if end.verdict is Verdict.DELIVERED else end.key
    lost = outcome is not None and outcome.verdict not in (Verdict.DELIVERED, Verdict.REPLIED)
    return outcome.reason if outcome is not None and lost else ""


def ended(destination: Endpoint) -> Diagnosis | None:
    """Return that a pod has ended, and with it its port; None while it runs."""
    if destination.phase not in ("Succeeded", "Failed"):
        return None
    return Diagnosis("ended", {"end": destination.key, "phase": destination.phase}, Verdict.DROPPED)


def to_itself(source: Endpoint, destination: Endpoint, address: str) -> bool:
    """Return whether the packet is for the sender itself, by any of its addresses."""
    if address in source.ips:
        return True
    if source.kind == "node":
        return destination.node == source.node and (destination.kind == "node" or destination.host_network)
    return bool(destination.uid) and destination.uid == source.uid


def _service(plan: TracePlan, explained: ExplainedTrace, values: dict[str, object]) -> Diagnosis | None:
    packet = plan.packet
    ports = [f"{port.protocol} {port.number}" for port in service_ports(plan.destination)]
    listed = ", ".join(ports)
    port = f"{packet.protocol} {packet.dst_port}"
    left = Verdict.LEFT if explained.trace.outputs and any(_ways_out(explained)) else None
    if plan.source.kind == "node":
        return Diagnosis("node_service", values)
    if packet.protocol is Protocol.ICMP:
        return Diagnosis("service_ping", {**values, "port": listed or "tcp 80"}, left)
    if "new" not in (packet.ct or ("new",))[0]:
        return Diagnosis("known_connection", values)
    if (
        packet.protocol in PORT_PROTOCOLS
        and port not in ports
        and not load_balancer_backends(explained.trace)
    ):
        return Diagnosis("not_served", {**values, "port": port, "ports": listed}, Verdict.DROPPED)
    stages = [step.stage for step in explained.stages if step.stage.name in _LOAD_BALANCER_STAGES]
    passed = {step.datapath for step in explained.stages}
    if any(stage.priority for stage in stages):
        return _leaves(plan, explained)
    outside = _ways_out(explained)[1]
    if outside and passed == {plan.source.switch}:
        return Diagnosis("leaves_underlay", values, Verdict.LEFT)
    if explained.verdict is Verdict.DROPPED and passed == {plan.source.switch}:
        return None  # before a load balancer could have it
    if plan.lb_dst:
        return Diagnosis("backend", {"backend": plan.lb_dst})
    # A node may translate the address itself (kube-proxy); the network outside does not.
    untracked = "reg0[16] = 1;" in explained.trace.actions
    dropped = Verdict.DROPPED if untracked or outside or explained.verdict is Verdict.DROPPED else left
    return Diagnosis("stateless" if untracked else "not_balanced", values, dropped)
