"""Rules about the nodes on a packet's path. They apply only to a packet that the flows do not drop."""

from itertools import groupby

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.nodes import in_userspace, ovs_release
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.network.nodes.devices import NicDown, missing_mappings
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.nodes.vlans import EditedVlan
from ko_tui.backend.paths.diagnosis.bindings import exit_port, nodes_passed, place_stages
from ko_tui.backend.paths.diagnosis.subject_rules import deciding_finding
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Composed, Loss, PossibleLoss
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.output.trace_model import recirculations
from ko_tui.texts.i18n import N_
lazy from ko_tui.backend.network.subnets.vlan_advice import vlan_advice

# The limits of the userspace datapath before Open vSwitch 3.3, and since then (lib/dpif-netdev.c).
MAX_RECIRCULATIONS = (6, 8)


class OtherVlan(Loss, Composed, frozen=True):
    key = "other_vlan"
    title = N_("OVN has VLAN {tag} for subnet {switch}, but its Vlan object has VLAN {vlan}.")
    switch: str
    tag: int
    vlan: str
    advice: str


def no_physical_network(trace: TracedPacket, model: Model) -> Finding | None:
    """Report that the node where a packet leaves is not connected to the physical network."""
    localnet = exit_port(trace, model)
    if not localnet:
        return None
    node = next(reversed(nodes_passed(trace, model)), "")
    return check_physical_network(trace.source, node, localnet, model)


def check_physical_network(source: Endpoint, node: str, localnet: str, model: Model) -> Finding | None:
    """Return why a node does not connect the port ``localnet`` to its network: another VLAN, no bridge, or no NIC."""
    port = known_bindings(model).ports.get(localnet)
    if port is None:
        return None
    is_retagged = localnet == known_bindings(model).localnet_of(source.lsp) and source.vlan not in (
        "",
        str(port.tag),
    )
    if is_retagged and (vlan := _vlan_id(source, model)) != str(port.tag):
        advice = vlan_advice(localnet, int(vlan)) if vlan.isdecimal() else ""
        return Finding.of(OtherVlan(source.switch, port.tag, vlan, advice))
    if not node:
        return None
    subject = NodeSubject.named(node)
    # A floating IP leaves from the node of its pod, which need not have a port on that network.
    unmapped = missing_mappings(model, subject, [port.network])
    down = (problem for problem in check_subjects(model, [subject]).problems if isinstance(problem, NicDown))
    path = PacketPath(
        model=model, sender=source.lsp, end_nodes=(node, ""), destination="", exit=(node, port.network)
    )
    return deciding_finding([*unmapped, *down], path) or _changed_vlan(port, path)


def _changed_vlan(localnet: PortBinding, path: PacketPath) -> Finding | None:
    """Return that the physical network has not followed a new VLAN ID. Raises UnreadError."""
    edited = read_if_available((), EditedVlan.all, path.model)
    own = (vlan for vlan in edited if (vlan.network, vlan.tag) == (localnet.network, localnet.tag))
    result = check_subjects(path.model, own)
    if not result.problems and (failed := [error for error in result.errors if error.withholds_verdict]):
        raise failed[0]
    return deciding_finding(result.problems, path)


def _vlan_id(pod: Endpoint, model: Model) -> str:
    """Return the ID in the Vlan of a pod's subnet, or else the one that the pod started with."""
    subnet = model.object(Subnet, pod.switch)
    vlan = model.object(Vlan, subnet.spec.vlan) if subnet else None
    return str(vlan.spec.id) if vlan else pod.vlan


class Recirculated(Loss, frozen=True):
    key = "recirculated"
    title = N_(
        "{node} drops the packet: it recirculates there too often for Open vSwitch in userspace (DPDK)."
    )
    advice = N_(
        "Services, NAT and ACLs each recirculate the packet ({count} times): use fewer of them on one node. Open "
        "vSwitch 3.3 and newer allow 8 times, older versions 6."
    )
    count: int
    node: str


class PerhapsRecirculated(PossibleLoss, frozen=True):
    key = "perhaps_recirculated"
    title = N_(
        "It is unknown whether {node} forwards the packet: it recirculates there {count} times. In userspace (DPDK), "
        "Open vSwitch allows 8 (6 before version 3.3)."
    )
    advice = N_(
        "Check whether this number grows on {node}: ovs-appctl coverage/read-counter datapath_drop_recirc_error"
    )
    node: str
    count: int


def too_many_recirculations(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a node with a userspace datapath on which the packet recirculates more often than is allowed."""
    if trace.flows.effect is Effect.STOPS:
        return None
    old_limit, new_limit = MAX_RECIRCULATIONS
    place_stages(trace, model)
    for position, (node, steps) in enumerate(groupby(trace.flows.stages, lambda step: step.node)):
        if not node or not in_userspace(model, node):
            continue
        # A packet from a tunnel recirculates once more.
        count = recirculations(step.stage for step in steps) + (position > 0)
        if count <= old_limit:
            continue
        release = read_or(None, ovs_release, model, node)
        if count > new_limit or (release is not None and release < (3, 3)):
            return Recirculated(count, node)
        if release is None:
            return PerhapsRecirculated(node, count)
    return None
