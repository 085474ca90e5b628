"""The facts about logical ports and their owners. All functions raise UnreadError."""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import accumulate

from ko_tui.backend.access.cluster.connection import ROWS_AGE
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint, node_endpoint, pod_endpoints
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.vms import VirtualMachine, VirtualMachineStatus
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.access.source import VMIS, ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, scheduled_seconds
from ko_tui.backend.model.facts.pod_events import needs_address, pending_pods, waits_for_kubelet
from ko_tui.backend.model.facts.port_bindings import PortBinding, PortBindings, port_bindings
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.names.lookup import endpoint_of_port, owner_of_port, receiver
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.errors import ClusterError

BINDINGS = "Port_Binding"
SWITCH_PORTS = "Logical_Switch_Port"
ROUTER_PORTS = "Logical_Router_Port"
ROWS_MAX_AGE = 60.0  # seconds for which rows are cached, unless a change of their database is seen
MAX_EVENT_LOOKUPS = 5  # pending pods whose events are read
EVENT_MAX_AGE = 120.0  # seconds
_VIP_PORTS: Index[str] = Index("Vip", lambda vip: ((f"{vip.name}.{vip.spec.namespace}", vip.name),))
"""The name of each Vip's port, without the provider that may follow. The namespace can be empty."""


@fact(BINDINGS)
def all_bindings(model: Model) -> PortBindings:
    """Return all ports. A change of any of them repeats the caller."""
    return port_bindings(model.cluster, max_age=model.max_age(ROWS_MAX_AGE))


def binding(model: Model, port: str) -> PortBinding | None:
    """Return a port of the southbound database, or None."""
    return model.entry(_bindings_by_name, port)


def _bindings_by_name(model: Model) -> Mapping[str, PortBinding]:
    return all_bindings(model).ports


def unbound_port(model: Model, port: str) -> PortBinding | None:
    """Return a port if it is on no node although it needs one."""
    return model.entry(_unbound_by_name, port)


def _unbound_by_name(model: Model) -> Mapping[str, PortBinding]:
    return {port.name: port for port in all_bindings(model).unbound()}


@fact(BINDINGS)
def address_conflicts(model: Model) -> Mapping[str, Mapping[str, tuple[str, ...]]]:
    """Return the owners of each address that a port shares with others on its switch, by port and address."""
    conflicts: dict[str, dict[str, tuple[str, ...]]] = {}
    for (_, address), ports in all_bindings(model).conflicts.items():
        owners = tuple(sorted(_owner_name(model, port) for port in ports))
        for port in ports:
            conflicts.setdefault(port, {})[address] = owners
    return conflicts


def vip_of_port(model: Model, port: str) -> str:
    """Return the name of the Vip that has a logical port, or "". Raises UnreadError."""
    prefixes = accumulate(port.split("."), "{}.{}".format)
    return next((name for prefix in prefixes for name in model.lookup(_VIP_PORTS, prefix)), "")


def _owner_name(model: Model, port: str) -> str:
    """Return the Vip behind a port, or its pod or VM as it is typed in commands; otherwise the name of the port."""
    if all_bindings(model).is_unbound(port) and (vip := read_or("", vip_of_port, model, port)):
        return f"Vip {vip}"
    owner = owner_of_port(model.cluster, port)
    if owner is None or owner.kind not in ("Pod", "VirtualMachine"):
        return port
    return f"{owner.path}@{owner.detail}" if owner.detail else owner.path


@fact(BINDINGS)
def networks_needed(model: Model) -> Mapping[str, set[str]]:
    """Return the physical networks on which each chassis has a port or a gateway, by the UUID of the chassis."""
    return all_bindings(model).networks_needed


@fact("OVN_Northbound")
def disabled_ports(model: Model, table: str) -> frozenset[str]:
    """Return the names of the rows of SWITCH_PORTS or ROUTER_PORTS that have ``enabled=false`` (ovn-nb(5))."""
    [rows] = model.cluster.select([disabled_query(table)], max_age=model.max_age(ROWS_AGE))
    return frozenset(row["name"] for row in rows.value)


def disabled_query(table: str) -> RowQuery:
    """Return the query of :func:`disabled_ports`."""
    return RowQuery("nb", table, ("name",), where=("enabled=false",))


@fact("Pod")
def all_endpoints(model: Model) -> Sequence[Endpoint]:
    """Return all pods, NICs, VMs, nodes and Services."""
    return model.cluster.inventory(cancel=current_cancel()).endpoints


@fact("Pod")
def nic_of_port(model: Model, port: str) -> Endpoint | None:
    """Return the pod, VM or node that has a logical port, or None."""
    node = model.object(Node, port.removeprefix(NODE_PORT)) if port.startswith(NODE_PORT) else None
    nic = node_endpoint(node.raw) if node else endpoint_of_port(model.cluster, port)
    return nic if nic is not None and nic.lsp == port else None


def with_own_addresses(model: Model, end: Endpoint) -> Endpoint:
    """Return the NIC at an end of a path. As an end, a gateway or a node has the address that it forwards for."""
    port = known_bindings(model).ports.get(end.lsp)
    if port is None or port.type or not set(end.ips).isdisjoint(port.addresses):
        return end
    return read_if_available(None, nic_of_port, model, end.lsp) or end


def current_nic(model: Model, nic: Endpoint) -> Endpoint | None:
    """Return a NIC as the model has it; None if its pod or node was deleted or replaced."""
    if nic.kind == "node":
        node = model.object(Node, nic.name)
        return node_endpoint(node.raw) if node else None
    pod = model.object(Pod, nic.pod_key)
    nics = pod_endpoints(pod.raw) if pod else ()
    return next((other for other in nics if (other.lsp, other.uid) == (nic.lsp, nic.uid)), None)


@fact("Pod")
def kubelet_failures(model: Model) -> Mapping[str, str]:
    """Return why the kubelet has not requested a network, by the key of the pod. Only a few pods are looked up."""
    cluster = model.cluster
    connected = (pod for pod in pending_pods(cluster) if pod.node and not pod.ip and not needs_address(pod))
    overdue = [pod for pod in connected if scheduled_seconds(cluster, pod) > STARTUP_SECONDS]
    reasons = {}
    for pod in overdue[:MAX_EVENT_LOOKUPS]:
        read = partial(waits_for_kubelet, cluster, pod)
        if event := cluster.cache.get(("kubelet event", pod.uid), read, max_age=EVENT_MAX_AGE).value:
            reasons[pod.key] = event.reason
    return reasons


@fact("VirtualMachineInstance")
def vm_status(model: Model, namespace: str, vm: str) -> VirtualMachineStatus | None:
    """Return the status of a running VM; None if it is not available."""
    try:
        return VirtualMachine(model.cluster.source.get(VMIS, namespace, vm)).status
    except (NotFoundError, ForbiddenError, NotInSnapshotError) as error:
        note_missed(error)
        return None  # reading KubeVirt's objects is optional


def known_bindings(model: Model) -> PortBindings:
    """Return :func:`all_bindings`; no ports if they cannot be read. The checks of a port report that."""
    return read_or(None, all_bindings, model) or PortBindings({})


def known_receiver(model: Model, destination: Endpoint, address: str) -> Endpoint:
    """Return the pod that gets a packet for an address; the destination itself if none is known."""
    try:
        return receiver(model.cluster, destination, address)
    except ClusterError as error:
        note_missed(error)
        return destination
