"""Name the setting behind each step that turns, translates or tags a packet, or hands it to a physical network."""

import json
from collections.abc import Sequence
from contextlib import suppress

from ko_tui.backend.access.cluster.endpoints import NODE_PORT
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import NetworkAttachmentDefinition, Pod
from ko_tui.backend.access.kinds.subnets import ProviderNetwork, Subnet
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.guest import read_guest
from ko_tui.backend.network.subnets.refusals.subject import find_named
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.diagnosis.deciding_route import rerouting_policy, route_name
from ko_tui.backend.paths.diagnosis.field_to_change import origin_of_stage
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket, chosen_hop
from ko_tui.backend.paths.faults import PathSetting
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Part
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.trace.rail import make_rail
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_TRANSLATION = regex(r"ct_[sd]nat(?:_in_czone)?\(([^,)]+)")
_SUBNET_GATEWAY = 29000  # the priority of the policy that sends a Subnet's packets to a node
_NETWORK_STATUS = "k8s.v1.cni.cncf.io/network-status"
_OWN_MAC = N_(
    "{device} of {pod} is a {type} on {parent} ({key}), so it has a MAC address of its own and cannot reach its "
    "node. If the node is a VM, its NIC must accept other MAC addresses."
)


def path_settings(model: Model, connection: Connection) -> list[Finding]:
    """Return a sentence for each such step of the shown request. One that cannot be read has none."""
    path = connection.path
    legs = () if path.skips_ovn or is_of_problem(path.end.statement) else path.legs
    rules = {text: owner for leg in legs for text, owner in read_or([], _router_rules, model, leg)}
    texts = [
        *(_target_port(leg) for leg in legs if connection.outcome is Outcome.BLOCKED),
        *(read_or("", _unused_range, model, leg.traced) for leg in legs),
        read_or("", _assumed_source, model, connection),
        *(
            cause.title
            for hop in path.request
            if hop.part is Part.NAT and not connection.works
            for cause in hop.causes
        ),
        *(read_or("", _attachment, model, hop, path.end) for hop in path.request if hop.part is Part.ROUTE),
        *rules,
        *(read_or("", _exit, model, leg) for leg in legs if not path.end.is_loss),
    ]
    return [Finding.of(PathSetting(text, rules.get(text))) for text in dict.fromkeys(texts) if text]


def _router_rules(model: Model, leg: Leg) -> list[tuple[str, ObjectRef]]:
    """Return the policies, routes and NAT rules that come from a field, each with the object that has it.

    They end at a rule that misroutes the packet. The headline has what that one does.
    """
    rail = make_rail(leg.flows)
    is_misrouted = leg.diagnosis.causes and leg.traced.reason is Reason.MISROUTED
    last = rail.stages[rail.deciding_stage()] if is_misrouted else None
    rules = []
    for step in leg.flows.stages:
        effect = _rule_effect(leg.traced, step)
        if effect and (origin := origin_of_stage(leg.traced, model, step)):
            text = N_("{effect} ({fields} of {kind} {name}).")
            text = N_("That rule is {fields} of {kind} {name}.") if step is last else text
            owner = origin.owner
            fields = ", ".join(origin.fields)
            rules.append((tr(text, effect=effect, fields=fields, kind=owner.kind, name=owner.path), owner))
        if step is last:
            break
    return rules


def _rule_effect(trace: TracedPacket, step: ExplainedStage) -> str:
    """Return what a stage does to a packet; "" for no change, an overridden route, or the way to its own node."""
    stage = step.stage
    if translation := _TRANSLATION.search(" ".join(stage.actions)):
        return tr("Router {name} translates it to {address}", name=step.datapath, address=translation[1])
    policy = rerouting_policy(trace, step.datapath) if stage.name.startswith("lr_in_") else None
    is_usual = stage.priority == _SUBNET_GATEWAY and f"{NODE_PORT}{trace.source.node}" in trace.outputs
    if stage is policy and not is_usual:
        hop = chosen_hop(stage) or tr("one of several next hops")
        return tr("Policy route {priority} sends the packet to {hop}", priority=stage.priority, hop=hop)
    return (
        tr("The request takes route {route}", route=route_name(stage))
        if chosen_hop(stage) and not policy
        else ""
    )


def subnet_with_range(model: Model, trace: TracedPacket) -> Subnet | None:
    """Return the Subnet in which a router looks for the destination in vain, or None. Raises UnreadError."""
    address = trace.unresolved_hop
    subnets = model.objects(Subnet) if address and not trace.last_hop else ()
    own = (subnet for subnet in subnets if subnet.vpc in trace.datapaths)
    return next((subnet for subnet in own if in_networks(address, subnet.spec.cidr_block)), None)


def _unused_range(model: Model, trace: TracedPacket) -> str:
    subnet = subnet_with_range(model, trace) if trace.unresolved_hop == trace.packet.ip_dst else None
    text = N_("It stays in the VPC: Subnet {name} has the range {cidr} (spec.cidrBlock).")
    return tr(text, name=subnet.name, cidr=subnet.spec.cidr_block) if subnet and not subnet.spec.vlan else ""


def _assumed_source(model: Model, connection: Connection) -> str:
    """Return a sentence if the source is a guest whose address no guest agent confirms."""
    source = connection.plan.client
    guest = read_guest(model, source) if connection.works else None
    nic = guest.nic_on(source.lsp) if guest else None
    if guest is None or nic is None or guest.has_confirmed_address(nic):
        return ""
    text = tr(
        "This holds only if the guest uses its assigned address {address}.",
        address=connection.plan.packet.ip_src,
    )
    return (
        join(" ", (text, tr("Its cloud-init network data was not read."))) if guest.devices is None else text
    )


def _target_port(leg: Leg) -> str:
    packet = leg.plan.packet
    port = leg.traced.last_packet.get(f"{packet.protocol}.dst", "")
    if not leg.traced.is_load_balanced or port in ("", str(packet.dst_port)):
        return ""
    text = N_("Policies see port {port}, not {asked} (targetPort of Service {name}).")
    return tr(text, port=port, asked=packet.dst_port, name=leg.plan.service.title)


def _exit(model: Model, leg: Leg) -> str:
    """Two pods of an underlay Subnet on different nodes also use its physical network."""
    trace = leg.traced
    nodes = leg.flows.nodes
    if trace.goes_to_physical_network:
        return physical_network(model, trace.flows.stages[-1].datapath, nodes[-1:])
    return physical_network(model, trace.source.switch, nodes) if nodes[1:] and trace.stays_on_switch else ""


def physical_network(model: Model, switch: str, nodes: Sequence[str]) -> str:
    """Return what the physical network of a switch must do at some nodes; "" for an overlay. Raises KoError."""
    port = known_bindings(model).ports.get(f"localnet.{switch}")
    subnet = model.object(Subnet, switch) if port else None
    if port is None or subnet is None or not subnet.spec.vlan:
        return ""
    return tr(
        "The physical network must carry {traffic} on {interfaces} (spec.id of Vlan {name}).",
        traffic=f"VLAN {port.tag}" if port.tag else tr("untagged packets"),
        interfaces=join(", ", [_uplink(model, port.network, node) for node in nodes]) or port.network,
        name=subnet.spec.vlan,
    )


def _uplink(model: Model, network: str, node: str) -> str:
    """Return the interface with which kube-ovn-cni has labelled a node, or else the default one."""
    item = model.object(Node, node)
    provider = model.object(ProviderNetwork, network)
    label = item.labels.get(f"{network}.provider-network.kubernetes.io/interface") if item else ""
    interface = label or (provider.spec.default_interface if provider else network)
    return tr("{interface} of {node}", interface=interface, node=node)


def _attachment(model: Model, hop: Hop, end: Hop) -> str:
    """Return the type of a pod's interface that leads past OVN, from the status that Multus writes."""
    device = hop.text.removeprefix("dev ").partition(" ")[0]
    pod = model.object(Pod, hop.place) if "/" in hop.place and not hop.place.startswith("node/") else None
    if pod is None:
        return ""
    with suppress(ValueError, TypeError, KeyError, AttributeError, RecursionError):
        for status in json.loads(pod.annotations[_NETWORK_STATUS]):
            is_used = status.get("interface") == device
            item = find_named(model, NetworkAttachmentDefinition, status["name"]) if is_used else None
            if item and (plugin := item.kube_ovn_plugin) and plugin.master:
                text = N_(
                    "{device} of {pod} is a {type} on {parent}, so it cannot reach its own node ({key})."
                )
                if plugin.type == "macvlan" and (end.part, end.place) == (Part.NEIGHBOUR, hop.place):
                    text = _OWN_MAC
                key = f"{item.kind} {item.key}"
                return tr(text, device=device, pod=hop.place, type=plugin.type, parent=plugin.master, key=key)
    return ""
