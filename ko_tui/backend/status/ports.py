"""Find logical ports that are disabled, unbound, claimed twice or down, and shared addresses."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import count
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.backend.cluster.chassis import bridge_mappings, node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.port_bindings import PortBinding, PortBindings, port_bindings
from ko_tui.backend.cluster.question import fresh_facts
from ko_tui.backend.cluster.trace_names import trace_names
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.pods import Pod, VirtualMachine
from ko_tui.backend.source import VMIS, Cancel
from ko_tui.backend.status.clock import STARTUP_SECONDS, is_recent, scheduled_seconds
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.waiting_pods import pending_pods, waits_for_kubelet
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef

if TYPE_CHECKING:
    from ko_tui.ovn.explain.objects import ObjectNames

ROWS_MAX_AGE = 60.0  # seconds for which rows are cached, unless database_updates.py sees a change
SETTLE_SECONDS = 3.0  # the time that kube-ovn-controller may take to write a change to OVN
ENDED_PHASES = frozenset({"Terminating", "Succeeded", "Failed"})  # the ports of such pods are being removed
MAX_EVENT_LOOKUPS = 5  # pending pods whose events are read
EVENT_MAX_AGE = 120.0  # seconds
_GATEWAY_TYPES = ("chassisredirect", "l3gateway")


def disabled_ports(cluster: Cluster) -> list[Finding]:
    """Return a fault for each port of a switch or router that was disabled by hand (ovn-nb(5))."""
    faults = []
    for command, table in (
        ("lsp-set-enabled", "Logical_Switch_Port"),
        ("lrp-set-enabled", "Logical_Router_Port"),
    ):
        rows = cluster.rows("nb", table, ("name",), where=("enabled=false",), max_age=ROWS_MAX_AGE).value
        faults += [
            make_fault("port.disabled", str(row["name"]), "enabled=false", command=command) for row in rows
        ]
    try:
        endpoints = _endpoints_by_port(cluster.inventory().endpoints, "") if faults else {}
    except KoError:  # the port's name has to do
        return faults
    return [_with_owner(fault, endpoints.get(fault.object)) for fault in faults]


def _with_owner(fault: Finding, endpoint: Endpoint | None) -> Finding:
    """Return the fault of a disabled port, with its Pod or Node as the cause."""
    if endpoint is None or endpoint.kind == "address":
        return fault
    owner = ObjectRef(
        "Node" if endpoint.kind == "node" else "Pod", endpoint.name, namespace=endpoint.namespace
    )
    seen = f"enabled=false ({owner.kind} {owner.path})"
    return replace(make_fault(fault.key, fault.object, seen, command=fault.facts["command"]), cause=owner)


def add_port_faults(cluster: Cluster, health: Health, subnet: str = "", cancel: Cancel | None = None) -> None:
    """Add the faults of the port bindings of ``subnet``, or of all. Pods are listed only if a binding is suspect."""
    bindings = port_bindings(cluster, max_age=ROWS_MAX_AGE)
    health.faults += _missing_bridge_mappings(cluster, bindings)
    unbound = bindings.unbound()
    shared = bindings.shared()
    on_two_nodes = [port for port in bindings.ports.values() if len(port.hosts) > 1]
    if not (unbound or shared or on_two_nodes):
        return
    endpoints = cluster.inventory(cancel=cancel).endpoints
    by_port = _endpoints_by_port(endpoints, subnet)
    names = trace_names(endpoints)
    health.faults += _unbound_ports(cluster, unbound, by_port)
    health.faults += _shared_addresses(shared, names, by_port if subnet else None)
    for port in on_two_nodes:
        if port.name in by_port:
            health.faults += _stale_migration(cluster, port, names)


def _endpoints_by_port(endpoints: Sequence[Endpoint], subnet: str) -> dict[str, Endpoint]:
    return {
        endpoint.lsp: endpoint for endpoint in endpoints if endpoint.lsp and subnet in ("", endpoint.switch)
    }


def _missing_bridge_mappings(cluster: Cluster, bindings: PortBindings) -> Iterator[Finding]:
    """Yield the nodes that have ports on a physical network and no bridge to it (ovn-controller(8))."""
    nodes = node_names(cluster)
    for chassis, needed in bindings.networks_needed().items():
        mapped = bridge_mappings(cluster, nodes.get(chassis, ""))
        if mapped is not None and (missing := sorted(needed - set(mapped))):
            yield make_fault(
                "chassis.mapping", nodes[chassis], ", ".join(missing), namespace=cluster.namespace
            )


def _unbound_ports(
    cluster: Cluster, ports: Sequence[PortBinding], endpoints: Mapping[str, Endpoint]
) -> Iterator[Finding]:
    """Yield the ports that should be on a node: those of gateways, nodes, and pods that run or are slow to start.

    It is normal for the port of a stopped VM, or one that its pod left behind, to be unbound.
    """

    @cache
    def pending() -> dict[str, Pod]:
        return {pod.key: pod for pod in pending_pods(cluster)}

    def is_starting(endpoint: Endpoint) -> bool:
        if endpoint.phase != "Pending":
            return False
        pod = pending().get(f"{endpoint.namespace}/{endpoint.name}")
        return not endpoint.node or pod is None or scheduled_seconds(cluster, pod) <= STARTUP_SECONDS

    lookups = count()

    def kubelet_fault(endpoint: Endpoint) -> Finding | None:
        if endpoint.phase != "Pending" or next(lookups) >= MAX_EVENT_LOOKUPS:
            return None
        read = partial(waits_for_kubelet, cluster, pending()[f"{endpoint.namespace}/{endpoint.name}"])
        event = cluster.cache.get(("kubelet event", endpoint.uid), read, max_age=EVENT_MAX_AGE).value
        return make_fault("pod.not_started", endpoint.key, event.reason) if event else None

    for port in ports:
        endpoint = endpoints.get(port.name)
        if port.type in _GATEWAY_TYPES:
            yield make_fault("port.gateway", port.name, about="", router_port=port.name.removeprefix("cr-"))
        elif endpoint is not None and endpoint.phase not in ENDED_PHASES and not is_starting(endpoint):
            yield kubelet_fault(endpoint) or _unbound_fault(port, endpoint)


def _unbound_fault(port: PortBinding, endpoint: Endpoint) -> Finding:
    node = endpoint.node
    requested = port.other_requested_hosts(node)
    seen = (
        tr("{node}; requested-chassis is {requested}", node=node, requested=requested) if requested else node
    )
    case = "node" if endpoint.kind == "node" else ""
    if requested:
        case = "requested"
    return make_fault(
        "port.unbound", endpoint.key, seen, case=case, port=port.name, node=node, requested=requested
    )


def _shared_addresses(
    shared: Mapping[str, Sequence[Sequence[str]]], names: ObjectNames, only_ports: Collection[str] | None
) -> Iterator[Finding]:
    """Yield each address that several ports of one switch have; with ``only_ports``, if one of these has it."""
    for address, groups in sorted(shared.items()):
        for ports in groups:
            if only_ports is None or any(port in only_ports for port in ports):
                owners = sorted(_owner_name(port, names) for port in ports)
                yield make_fault("port.shared_address", address, ", ".join(owners), about="", owners=owners)


def _owner_name(port: str, names: ObjectNames) -> str:
    """Return the pod or VM behind a port as it is typed in commands; otherwise the name of the port."""
    owner = names.port(port)
    if owner is None or owner.kind not in ("Pod", "VirtualMachine"):
        return port
    name = f"{owner.namespace}/{owner.name}"
    return f"{name}@{owner.detail}" if owner.detail else name


def _stale_migration(cluster: Cluster, port: PortBinding, names: ObjectNames) -> Iterator[Finding]:
    """Yield a fault if a port on two nodes belongs to a VM that is known not to be migrating."""
    owner = names.port(port.name)
    if owner is None or owner.kind != "VirtualMachine":
        return
    try:
        status = VirtualMachine(cluster.source.get(VMIS, owner.namespace, owner.name)).status
    except KoError:
        return  # reading KubeVirt's objects is optional, and two nodes are normal during a migration
    if migration := status.migration_state:
        ended = migration.end_timestamp
        if not ended or is_recent(cluster, ended):
            return
    node = status.node_name
    yield make_fault(
        "port.migrated", f"{owner.namespace}/{owner.name}", ", ".join(port.hosts), port=port.name, node=node
    )


def interface_faults(
    cluster: Cluster,
    claims: Mapping[str, Sequence[str]],
    down: Mapping[str, str],
    cancel: Cancel | None = None,
) -> Iterator[tuple[str, Finding]]:
    """Yield the port and the fault of each interface that has no logical port in OVN, exists on two nodes, or is down.

    ``claims`` has the nodes with an interface for each logical port, and ``down`` the interface that is down.
    """
    missing, contested = _missing_and_contested(cluster, claims)
    if not (missing or contested or down):
        return
    for endpoint in cluster.inventory(cancel=cancel).endpoints:
        if endpoint.phase in ENDED_PHASES:
            continue
        port = endpoint.lsp
        nodes = ", ".join(sorted(claims.get(port, ())))
        if port in missing:
            yield (
                port,
                make_fault("port.missing", endpoint.key, tr("its interface is on node {node}", node=nodes)),
            )
        elif port in contested:
            other = next(node for node in claims[port] if node != endpoint.node)
            yield port, make_fault("port.claimed", endpoint.key, nodes, port=port, other=other)
        elif port in down:
            seen = tr("{interface} on {there}", interface=down[port], there=nodes)
            yield port, make_fault("port.down", endpoint.key, seen, interface=down[port], there=nodes)


def _missing_and_contested(
    cluster: Cluster, claims: Mapping[str, Sequence[str]]
) -> tuple[set[str], set[str]]:
    """Return the claimed ports that OVN lacks, and those that two nodes claim although no VM is migrating."""
    if not claims:
        return set(), set()
    ports = port_bindings(cluster, max_age=ROWS_MAX_AGE).ports
    if claims.keys() - ports.keys():  # the port of a new pod may be newer than the cached rows
        with fresh_facts():
            ports = {**ports, **port_bindings(cluster, max_age=SETTLE_SECONDS).ports}
    claimed_twice = {port for port, nodes in claims.items() if len(nodes) > 1 and port in ports}
    return claims.keys() - ports.keys(), {port for port in claimed_twice if len(ports[port].hosts) <= 1}
