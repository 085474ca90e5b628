"""Check a node's devices to the pods and to the physical networks."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.model.dependencies import dependencies
from ko_tui.backend.model.facts.nat import Translation, gateway_node, gateway_translations, translations
from ko_tui.backend.model.facts.nodes import bridge, bridge_nics, chassis_of, chassis_table, links, node_state
from ko_tui.backend.model.facts.ports import all_bindings, networks_needed
from ko_tui.backend.model.facts.routes import devices_by_address
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY, NodeSubject
from ko_tui.ovn.addresses import parse_address
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_

MAX_UNMAPPED = 5  # nodes that stand for all that lack the bridge to a ProviderNetwork


class NoJoinAddress(Problem, frozen=True):
    key = "node.address"
    requires = Capability.SWITCH  # ovn0 is a port of br-int
    outlasts_cause = True
    packet_effect = Effect.STOPS
    delay = CONTROLLER_DELAY
    title = N_("Node {node} lacks its join address on ovn0")
    many = N_("{count} nodes lack their address in the join subnet")
    evidence = N_("no device that is up has {addresses}")
    impact = N_("Pods cannot reach the node or leave the cluster through it.")
    advice = N_(
        "kube-ovn-cni sets up ovn0 when it starts. Restart its pod ({interrupts_cni}): kubectl delete pods -n "
        "{namespace} -l app=kube-ovn-cni --field-selector spec.nodeName={node}"
    )
    port: str
    addresses: tuple[str, ...]

    @property
    def logical_port(self) -> str:
        return self.port

    def affects(self, path: PacketPath) -> bool:
        has_family = any((":" in address) == (":" in path.destination) for address in self.addresses)
        return has_family and path.passes(self.port)


class JoinDeviceDown(NoJoinAddress, frozen=True):
    key = "node.ovn0_down"
    title = N_("Interface ovn0 on node {node} is down")
    many = N_("Interface ovn0 is down on {count} nodes")


class NoBridgeMapping(Problem, frozen=True):
    key = "chassis.mapping"
    stops = Capability.UPLINK
    requires = Capability.KUBELET | Capability.UPLINK
    packet_effect = Effect.STOPS
    title = N_("Node {node} is not connected to physical network {networks}")
    many = N_("{count} nodes are not connected to a physical network")
    evidence = N_("ovn-bridge-mappings lacks {networks}")
    impact = N_("Underlay pods and gateways there have no external network.")
    advice = N_(
        "kube-ovn-cni sets it for each ProviderNetwork. Check excludeNodes and the conditions of {node}: "
        "kubectl describe provider-networks"
    )
    networks: tuple[str, ...]
    rules: Sequence[Translation] = ()
    ports: Sequence[str] = ()

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [("ProviderNetwork", network) for network in self.networks]

    def affects(self, path: PacketPath) -> bool:
        return any(path.exit == (self.subject.node, network) for network in self.networks)


class NicDown(Problem, frozen=True):
    key = "node.interface"
    packet_effect = Effect.STOPS
    title = N_("Interface {interface} of node {node} is down")
    many = N_("{count} node interfaces are down")
    evidence = "link_state=down"
    impact = N_("The physical network or the tunnels that use it do not work on that node.")
    advice = N_("Check its state on {node}: ip link show {interface}")
    interface: str
    rules: Sequence[Translation] = ()
    ports: Sequence[str] = ()

    @property
    def label(self) -> str:
        return f"{self.subject.name} ({self.interface})"

    def affects(self, path: PacketPath) -> bool:
        if path.exit is None or path.exit[0] != self.subject.node:
            return False
        return _cuts_off(path.model, self.interface, *path.exit)


def _cuts_off(model: Model, interface: str, node: str, network: str) -> bool:
    """Return whether a NIC is on a node's bridge to a physical network, and that has no other NIC that works."""
    chassis = chassis_of(model, node)
    name = (chassis.bridges or {}).get(network) if chassis else None
    nics = bridge_nics(model, node, name) if name else ()
    return interface in nics and set(nics).issubset(bridge(model, node).nics_down)


@NodeSubject.check
def check_join_address(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the node has its addresses in the join subnet."""
    devices = devices_by_address(links(model, node.name))
    state = node_state(model, node.name)
    if state is None:
        return
    if missing := tuple(address for address in state.join_addresses if parse_address(address) not in devices):
        is_down = any(link.name == "ovn0" and not link.is_up for link in links(model, node.name))
        yield (JoinDeviceDown if is_down else NoJoinAddress)(node, state.port, missing)


@NodeSubject.check
def check_bridge_mappings(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the node has a bridge to each physical network on which it has a port or a gateway."""
    if chassis := chassis_of(model, node.name):
        yield from missing_mappings(model, node, networks_needed(model).get(chassis.uuid, ()))


class UnmappedNodes(Subject, frozen=True):
    """The nodes that lack a bridge to the physical network ``name``. It has no checks: they are checked as nodes."""

    object_kinds = tuple(KUBE_OVN_KINDS)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        """Return none, since ``status`` checks all nodes anyway."""
        return ()

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls(name, "") for kind, name in dependencies(model, keys) if kind == "ProviderNetwork"]

    @property
    def object(self) -> ObjectKey:
        return "ProviderNetwork", self.name

    def depends_on(self, model: Model) -> Iterable[Subject]:
        return map(NodeSubject.named, read_or([], _nodes_without_mapping, model, self.name)[:MAX_UNMAPPED])


def _nodes_without_mapping(model: Model, network: str) -> list[str]:
    """Return the nodes that need a physical network, and have no bridge to it. Raises UnreadError."""
    needed = networks_needed(model)
    return [
        node
        for node, chassis in chassis_table(model).by_node.items()
        if network in needed.get(chassis.uuid, ()) and network not in (chassis.bridges or ())
    ]


def missing_mappings(model: Model, node: NodeSubject, networks: Iterable[str]) -> Iterator[Problem]:
    """Yield the problem that a node has no bridge to some of these physical networks (ovn-controller(8))."""
    chassis = chassis_of(model, node.name)
    if (
        chassis is not None
        and chassis.bridges is not None
        and (missing := set(networks) - chassis.bridges.keys())
    ):
        rules = read_or((), _translations_to, model, node.name, missing)
        yield NoBridgeMapping(node, tuple(sorted(missing)), rules, _ports_on(model, chassis.uuid, missing))


def _ports_on(model: Model, chassis: str, networks: set[str]) -> Sequence[str]:
    """Return the ports of a chassis whose switches are on some physical networks."""
    bindings = all_bindings(model)
    own = (port.name for port in bindings.ports.values() if port.chassis == chassis)
    return tuple(
        sorted(name for name in own if bindings.networks.get(bindings.localnet_of(name)) in networks)
    )


def _translations_to(model: Model, node: str, networks: set[str]) -> Sequence[Translation]:
    """Return the NAT rules that a node applies as the gateway to some physical networks."""
    bindings = all_bindings(model)
    return tuple(
        rule
        for port in translations(model)
        if gateway_node(model, port) == node and bindings.networks.get(bindings.localnet_of(port)) in networks
        for rule in gateway_translations(model, port)
    )


@NodeSubject.check
def check_nics(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the NICs of the node's bridges are up."""
    names = bridge(model, node.name).nics_down
    try:
        yield from [_nic_down_with_users(model, node, name) for name in names]
    except UnreadError:
        yield from (NicDown(node, name) for name in names)
        raise


def _nic_down_with_users(model: Model, node: NodeSubject, interface: str) -> NicDown:
    """Return the problem with the NAT rules and the ports that it cuts off. Raises UnreadError."""
    chassis = chassis_of(model, node.name)
    if chassis is None:
        return NicDown(node, interface)
    networks = {name for name in chassis.bridges or () if _cuts_off(model, interface, node.name, name)}
    rules = _translations_to(model, node.name, networks)
    return NicDown(node, interface, rules, _ports_on(model, chassis.uuid, networks))
