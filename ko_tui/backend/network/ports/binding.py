"""Check that a port is bound to the right node, and only there (ovn-sb(5), Port_Binding)."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnEip, OvnFip, OvnSnatRule
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.nat import Translation, gateway_translations
from ko_tui.backend.model.facts.nodes import bridge, chassis_table, ports_on_several_nodes, unready_nodes
from ko_tui.backend.model.facts.pods import is_unplugged
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import all_bindings, binding, kubelet_failures, unbound_port, vm_status
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, Cost, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.model.vms.guest import other_launchers
from ko_tui.backend.network.nodes.daemons import NEEDS_FLOWS
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY
from ko_tui.backend.network.ports.migration import (
    MigrationProblem,
    awaits_target,
    has_migration_ended,
    may_be_migrating,
)
from ko_tui.backend.network.ports.records import foreign_address
from ko_tui.backend.network.ports.subject import Nic, Port, PortProblem
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

_GATEWAY_TYPES = ("chassisredirect", "l3gateway")
_GATEWAY_USERS = (OvnEip, OvnFip, OvnSnatRule, OvnDnatRule)


class Unbound(PortProblem, frozen=True):
    key = "port.unbound"
    requires = NEEDS_FLOWS
    is_in_flows = True
    delay = CONTROLLER_DELAY
    title = N_("The port of {name} is not bound to any node")
    many = N_("The ports of {count} pods are not bound to any node")
    brief = N_("its port is not bound to any node")
    evidence = N_("the pod runs on {node}")
    advice = N_("Check ovn-controller on {node}: ko-tui appctl {node} -t ovn-controller connection-status")

    def affects(self, path: PacketPath) -> bool:
        return path.unbound_port == self.subject.port


class Unexplained(Unbound, frozen=True):
    advice = N_("Find the cause and its fix: ko-tui why {name}")


class Unplugged(Unbound, frozen=True):
    requires = Capability.NODE | Capability.SWITCH
    title = N_("{name} has no network: no working interface on {node}")
    many = N_("{count} pods have no network: no working interface on their nodes")
    brief = N_("its interface is missing or broken")
    evidence = "{error}"
    impact = ""
    advice = Unexplained.advice
    error: str


class NeverPlugged(Unplugged, frozen=True):
    requires = NEEDS_FLOWS | Capability.KUBELET | Capability.CNI
    impact = N_("kube-ovn-cni has not connected the pod.")
    advice = N_("The kubelet retries every few seconds. Read the error in the log of kube-ovn-cni on {node}.")


class Unlabelled(Unbound, frozen=True):
    """ovn-controller finds the interface of a port by its external_ids:iface-id (ovn-architecture(7))."""

    requires = Capability.NONE
    title = N_("{name} has no network")
    many = N_("{count} pods have no network: their OVS interfaces have no iface-id")
    brief = N_("its OVS interface has no iface-id")
    cause_text = N_("Its OVS interface on {node} has no iface-id.")
    evidence = ""
    impact = ""
    advice = N_(
        "Set the iface-id: ko-tui --allow-write vsctl {node} set Interface {interface} "
        "external_ids:iface-id={port}"
    )
    interface: str


class PluggedByOther(Unbound, frozen=True):
    requires = Capability.NONE
    title = N_("{name} got its address from another CNI plugin")
    many = N_("{count} pods got their addresses from another CNI plugin")
    brief = N_("its address is from another CNI plugin")
    evidence = N_("it runs with {foreign_address}, which is in no Subnet, and has no interface on br-int")
    impact = N_("The address that Kube-OVN assigned is unreachable.")
    advice = N_(
        "Check /etc/cni/net.d on {node}: the container runtime uses the first file by name. Once that is "
        "Kube-OVN's, recreate the pod ({interrupts_pod})."
    )
    foreign_address: str


class NodeUnbound(Unbound, frozen=True):
    many = N_("The ports of {count} nodes are not bound")
    evidence = ""
    impact = N_("Pods cannot reach the node or leave the cluster through it.")
    advice = N_(
        "Check that the node has its interface. If not, see the kube-ovn-cni log there. ko-tui vsctl "
        "{node} find Interface external_ids:iface-id={port}"
    )


class Reserved(Unbound, frozen=True):
    key = "port.reserved"
    requires = Capability.NONE
    title = N_("{name} runs on {node}, but its port is reserved for {requested}")
    many = N_("The ports of {count} pods are reserved for other nodes")
    brief = N_("its port is reserved for another node")
    evidence = N_("requested-chassis is {requested}")
    advice = N_(
        "Bind it to its node: ko-tui --allow-write nbctl set Logical_Switch_Port {port} "
        "options:requested-chassis={node}"
    )
    requested: str


class NotStarted(Unbound, frozen=True):
    key = "pod.not_started"
    requires = Capability.KUBELET | Capability.CNI
    severity = Severity.INFO
    delay = 0.0
    title = N_("{name} is not connected yet: the kubelet has not started it")
    many = N_("{count} pods are not connected yet: the kubelet has not started them")
    brief = N_("not started by the kubelet: {reason}")
    evidence = "{reason}"
    impact = N_("This is not a network fault.")
    advice = Unexplained.advice
    reason: str


class AwaitsNode(NotStarted, frozen=True):
    """Its events mislead: without a network plugin, the kubelet also fails to mount its volumes."""

    impact = ""


class StartFailed(NotStarted, frozen=True):
    title = N_("The kubelet has not started the pod: {reason}")
    evidence = "{message}"
    impact = N_("This is not a network fault. The pod is connected only after this step.")
    advice = N_("See its events: kubectl describe pod -n {namespace} {name}")
    message: str
    namespace: str
    name: str


class GatewayUnbound(Unbound, frozen=True):
    key = "port.gateway"
    title = N_("The gateway port {name} is not bound to any node")
    many = N_("{count} gateway ports are not bound to any node")
    brief = ""
    evidence = ""
    impact = N_("Traffic through the gateway is dropped.")
    advice = N_("Check the gateway nodes of the port: ko-tui nbctl lrp-get-gateway-chassis {router_port}")
    router_port: str
    rules: Sequence[Translation] = ()

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return self.subject.object, *read_or([], _gateway_users, model, self.subject.port)


def _gateway_users(model: Model, name: str) -> list[ObjectKey]:
    """Return the Vpc of a gateway port, and the objects whose addresses its node translates. Raises KoError."""
    port = binding(model, name)
    routers = (each for each in datapaths(model.cluster).value if port and each.uuid == port.datapath)
    external = {rule.external for rule in gateway_translations(model, name.removeprefix("cr-"))}
    items = (item for kind in _GATEWAY_USERS if external for item in read_or((), model.objects, kind))
    return [
        *((Vpc.kind, router.name) for router in routers),
        *((item.kind, item.key) for item in items if external.intersection(item.addresses)),
    ]


class GatewayPort(Port, frozen=True):
    """An unbound gateway port, for a question about an object that needs it."""

    object_kinds = (Vpc.kind, *(kind.kind for kind in _GATEWAY_USERS))

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return ()  # Port has them

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        names = (port.name for port in all_bindings(model).unbound() if port.type in _GATEWAY_TYPES)
        return [cls.named(name) for name in names if not set(keys).isdisjoint(_gateway_users(model, name))]


class Misplaced(PortProblem, frozen=True):
    """Its own node may take the port back at any time."""

    key = "port.misplaced"
    requires = Capability.NODE | Capability.SWITCH
    outlasts_cause = True
    packet_effect = Effect.MAY_STOP
    delay = CONTROLLER_DELAY
    title = N_("{name} runs on {node}, but {other} has claimed its port")
    many = N_("Other nodes have claimed the ports of {count} pods")
    brief = N_("another node has claimed its port")
    evidence = N_("runs on {node}, claimed by {other}")
    impact = N_("Connections fail whenever that node has the port.")
    advice = N_(
        "Remove the stale interface ({interrupts_traffic}). To find it: ko-tui vsctl {other} find Interface"
        " external_ids:iface-id={port}"
    )
    other: str

    @property
    def nodes(self) -> Sequence[str]:
        return self.subject.node, self.other


class OnlyElsewhere(Misplaced, frozen=True):
    packet_effect = Effect.STOPS
    title = N_("{name} runs on {node}, but only {other} has an interface for its port")
    impact = PortProblem.impact
    advice = N_(
        "Remove the stale interface, and recreate the pod ({interrupts_pod}). To find it: ko-tui vsctl "
        "{other} find Interface external_ids:iface-id={port}"
    )


class ClaimedInMigration(Misplaced, frozen=True):
    """The other interface is not stale: it belongs to a pod of the same VM."""

    advice = MigrationProblem.advice


class ClaimedByStray(Misplaced, frozen=True):
    """No node has the name of the chassis, so no command can run there."""

    advice = N_(
        "Chassis {other} is not a node of this cluster. See what else it has claimed: ko-tui sbctl show"
    )


@Port.check
def check_bound(model: Model, subject: Port) -> Iterator[Problem]:
    """Check that the port of a NIC or a gateway is on a node. That of a stopped VM or a deleted pod need not be."""
    port = unbound_port(model, subject.port)
    if port is None:
        return
    if isinstance(subject, Nic):
        yield _why_unbound(model, subject, port)
    elif port.type in _GATEWAY_TYPES:
        router_port = port.name.removeprefix("cr-")
        yield GatewayUnbound(subject, router_port, read_or((), gateway_translations, model, router_port))


def _why_unbound(model: Model, nic: Nic, port: PortBinding) -> Problem:
    is_pending = nic.endpoint.phase == "Pending"
    if is_pending and nic.node in read_or((), unready_nodes, model):
        return AwaitsNode(nic, tr("its node is not ready"))
    if is_pending and (reason := kubelet_failures(model).get(nic.endpoint.pod_key)):
        return NotStarted(nic, reason)
    if requested := port.other_requested_hosts(nic.node):
        return Reserved(nic, requested)
    if nic.endpoint.kind == "node":
        return NodeUnbound(nic)
    return _by_interface(model, nic)


def _by_interface(model: Model, nic: Nic) -> Problem:
    try:
        switch = bridge(model, nic.node)
    except UnreadError:
        return Unexplained(nic)
    interface = switch.by_port.get(nic.port)
    if interface is None:
        for port in switch.ports:
            is_own = port.pod in (nic.endpoint.pod_key, nic.endpoint.vm_key)  # VPCs can share an address
            if is_own and port.works and not port.lsp and set(port.addresses) & set(nic.endpoint.ips):
                return Unlabelled(nic, port.name)
        if address := read_or("", foreign_address, model, nic.endpoint):
            return PluggedByOther(nic, address)
        return NeverPlugged(nic, "") if nic.endpoint.phase == "Pending" else Unplugged(nic, "")
    return Unbound(nic) if interface.works else Unplugged(nic, interface.error)


@Nic.check
def check_node(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that no other node has claimed the port, or has an interface with which it can."""
    for problem in _other_claims(model, nic):
        others = other_launchers(model, nic.endpoint) if awaits_target(model, nic) else ()
        is_migrating = any(pod.node == problem.other and not pod.has_ended for pod in others)
        yield ClaimedInMigration(nic, problem.other) if is_migrating else problem


def _other_claims(model: Model, nic: Nic) -> Iterator[Misplaced]:
    port = binding(model, nic.port)
    if port is None or not nic.node or may_be_migrating(nic, port):
        return
    if port.bound and not is_bound_to(model, port, nic.node) and not _has_followed_vm(model, nic, port):
        other = chassis_table(model).hostnames.get(port.chassis, port.chassis)
        is_node = any(read_or(True, model.object, Node, name) for name in (other, other.partition(".")[0]))
        variant = Misplaced if is_node else ClaimedByStray
        yield OnlyElsewhere(nic, other) if is_unplugged(model, nic.endpoint) else variant(nic, other)
    elif (nodes := ports_on_several_nodes(model).get(nic.port)) and not _is_pinned_to_vm(model, nic, port):
        yield Misplaced(nic, next(node for node in nodes if node != nic.node))


def _has_followed_vm(model: Model, nic: Nic, port: PortBinding) -> bool:
    """Return whether a port is on the node of its VM or, while that may be migrating, of another of its pods."""
    vm = nic.endpoint
    if not vm.vm:
        return False
    status = vm_status(model, vm.namespace, vm.vm)
    if status and status.node_name:
        is_with_vm = is_bound_to(model, port, status.node_name)
        if is_with_vm or has_migration_ended(model, status):
            return is_with_vm
    return _is_with_another_pod(model, nic, port)


def _is_with_another_pod(model: Model, nic: Nic, port: PortBinding) -> bool:
    pods = (
        pod
        for pod in model.objects(Pod, nic.endpoint.namespace)
        if pod.node and is_bound_to(model, port, pod.node)
    )
    return any(
        other.lsp == nic.port
        for pod in pods
        if pod.phase not in ("Succeeded", "Failed")
        for other in pod_endpoints(pod.raw)
    )


def _is_pinned_to_vm(model: Model, nic: Nic, port: PortBinding) -> bool:
    """Return whether only the node of a VM may claim its port. The other pod of a migration ends later."""
    if not nic.endpoint.vm or not port.hosts:
        return False
    status = vm_status(model, nic.endpoint.namespace, nic.endpoint.vm)
    return (status.node_name if status else nic.node) in port.hosts


def is_bound_to(model: Model, port: PortBinding, node: str) -> bool:
    """Return whether a chassis of a node has claimed a port."""
    host = chassis_table(model).hostnames.get(port.chassis, "")
    return node in (host, host.partition(".")[0])
