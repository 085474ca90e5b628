"""Find the nodes and pods that get no address because of a Subnet.

Source: Kube-OVN 1.14 to 1.16, handleAddNode in pkg/controller/node.go, which also counts a rejected Subnet.
"""

from collections.abc import Iterable, Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import has_port
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.fact import derived, fact
from ko_tui.backend.model.facts.pod_events import needs_address, pending_pods
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.network.objects.subject import ObjectAddresses, ObjectProblem
from ko_tui.backend.network.subnets.claims import layout_of
from ko_tui.backend.network.subnets.refusals.subject import subnet_names
from ko_tui.ovn.addresses import AddressRanges, packed
from ko_tui.texts.i18n import N_


class NodeInSubnet(ObjectProblem, frozen=True):
    key = "address.node"
    title = N_("The address of node {name} is inside Subnet {subnet}")
    many = N_("The addresses of {count} nodes are inside a subnet")
    evidence = "{address}, {subnet} ({cidr})"
    impact = N_("A pod can get the same address, and pods may not reach the node.")
    advice = N_("Give the node or the subnet another range.")
    address: str
    subnet: str
    cidr: str

    def explains(self, other: Problem) -> bool:
        return other.awaits_address == self.subject.name


_NODE_ADDRESSES = Index("Node", lambda node: [(None, (node.name, address)) for address in node.internal_ips])
_OVERLAYS = Index(
    "Subnet",
    lambda subnet: [(subnet.vpc, subnet.name)] if not subnet.spec.vlan and has_port(subnet.provider) else (),
)


@derived
def _nodes_in_subnets(model: Model) -> Sequence[NodeInSubnet]:
    addresses = [(node, text, packed(text)) for node, text in sorted(model.lookup(_NODE_ADDRESSES, None))]
    return [
        NodeInSubnet(ObjectAddresses.named(Node, node), text, subnet, layout.cidr_block)
        for subnet in sorted(model.lookup(_OVERLAYS, model.flags.cluster_router))
        if (layout := layout_of(model, subnet))
        for node, text, address in addresses
        if address in layout.networks
    ]


def _with_overlay_addresses(model: Model) -> Iterable[ObjectKey]:
    return [problem.subject.object for problem in _nodes_in_subnets(model)]


@ObjectAddresses.check_kinds(Node, among=_with_overlay_addresses)
def check_node_address(model: Model, subject: ObjectSubject, node: Node) -> Iterable[Problem]:
    """Check that a node has no address in an overlay subnet. The controller's event about that expires in an hour."""
    return [problem for problem in _nodes_in_subnets(model) if problem.subject == subject]


def held_back_by(model: Model, subnet: Subnet) -> frozenset[str]:
    """Return the names of the nodes and the keys of the pods that wait for a Subnet because it was rejected."""
    return frozenset((*_held_nodes(model, subnet), *_held_pods(model, subnet)) if subnet.is_rejected else ())


def _held_nodes(model: Model, subnet: Subnet) -> Iterator[str]:
    if subnet.spec.vlan or subnet.vpc not in ("", model.flags.cluster_router):
        return
    networks = AddressRanges(subnet.cidrs)
    for node in model.objects(Node):
        if not node.ovn_annotation("port_name") and any(packed(ip) in networks for ip in node.internal_ips):
            yield node.name


def _held_pods(model: Model, subnet: Subnet) -> Iterator[str]:
    for pod in _pods_without_address(model):
        names = subnet_names(model, pod, DEFAULT_PROVIDER)
        if subnet.name in names or (not names and subnet.spec.default):
            yield pod.key


@fact("Pod")
def _pods_without_address(model: Model) -> Sequence[Pod]:
    return list(filter(needs_address, pending_pods(model.cluster)))
