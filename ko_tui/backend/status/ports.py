"""Ports on no node, addresses that several ports have, and Services that still name the address of a deleted pod."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.chassis import bridge_mappings, node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.port_bindings import PortBinding, PortBindings, port_bindings
from ko_tui.backend.cluster.services import current_endpoints, host_of, stale_endpoints
from ko_tui.backend.cluster.trace_names import trace_names
from ko_tui.backend.source import PODS, SERVICES, VMIS, Cancel
from ko_tui.backend.status.components import scheduled_seconds, seconds_since
from ko_tui.backend.status.model import Fault, Health
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row

if TYPE_CHECKING:
    from ko_tui.ovn.explain.objects import ObjectNames

AGE = 60.0  # seconds for which the bindings are used again: every port is read
SETTLING = 3.0  # seconds that kube-ovn-controller may take to copy a change of a Service
STARTING = 60.0  # seconds that a new pod may take to get its interface
ENDED = frozenset({"Terminating", "Succeeded", "Failed"})  # phases of pods whose ports go, or have gone
GATEWAYS = frozenset({"chassisredirect", "l3gateway"})


def read_ports(cluster: Cluster, health: Health, subnet: str = "", cancel: Cancel | None = None) -> None:
    """Add the unbound ports and the shared addresses, of a ``subnet`` or of all. Pods are listed only when there are
    some."""
    bindings = port_bindings(cluster, max_age=AGE)
    health.faults += _unmapped(cluster, bindings)
    unbound = bindings.unbound()
    shared = bindings.shared()
    doubled = [port for port in bindings.ports.values() if len(port.hosts) > 1]
    if not unbound and not shared and not doubled:
        return
    endpoints = cluster.inventory(cancel=cancel).endpoints
    ends = {end.lsp: end for end in endpoints if end.lsp and subnet in ("", end.switch)}
    health.faults += _unbound(cluster, unbound, ends)
    names = trace_names(endpoints)
    for address, groups in sorted(shared.items()):
        for ports in groups:
            if not subnet or ends.keys() & set(ports):
                owners = ", ".join(sorted(_name(port, names) for port in ports))
                health.faults.append(Fault("port.shared_address", address, owners, facts={"about": ""}))
    migrated = (_migrated(cluster, port, names) for port in doubled if port.name in ends)
    health.faults += filter(None, migrated)


def disabled_ports(cluster: Cluster) -> list[Fault]:
    """Return the ports of switches and routers that were disabled by hand (ovn-nb(5))."""
    return [
        Fault("port.disabled", str(row["name"]), "enabled=false", facts={"command": f"{kind}-set-enabled"})
        for kind, table in (("lsp", "Logical_Switch_Port"), ("lrp", "Logical_Router_Port"))
        for row in cluster.rows("nb", table, ("name",), where=("enabled=false",), max_age=AGE).value
    ]


def _unmapped(cluster: Cluster, bindings: PortBindings) -> Iterator[Fault]:
    """Yield the nodes that have ports on a physical network and no bridge to it (ovn-controller(8))."""
    names = node_names(cluster)
    for chassis, needed in bindings.networks_needed().items():
        connected = bridge_mappings(cluster, names.get(chassis, ""))
        if connected is not None and (missing := needed - set(connected)):
            yield Fault("chassis.mapping", names[chassis], ", ".join(sorted(missing)))


def _migrated(cluster: Cluster, port: PortBinding, names: ObjectNames) -> Fault | None:
    """Return a port that was left on two nodes; None while its VM is migrated, and when that is not known."""
    owner = names.port(port.name)
    if owner is None or owner.kind != "VirtualMachine":
        return None
    try:
        status = cluster.source.get(VMIS, owner.namespace, owner.name).status
    except KoError:
        return None
    migration = status.get("migrationState") or {}
    ended = str(migration.get("endTimestamp") or "")
    if migration and (not ended or (cluster.live and seconds_since(cluster, ended) < STARTING)):
        return None
    facts = {"port": port.name, "node": str(status.get("nodeName") or "")}
    return Fault("port.migrated", f"{owner.namespace}/{owner.name}", ", ".join(port.hosts), facts=facts)


def _unbound(cluster: Cluster, ports: list[PortBinding], ends: dict[str, Endpoint]) -> Iterator[Fault]:
    """Yield the ports that should be on a node: gateways, nodes, and pods that run or start for too long.

    The port of a stopped VM, or one that its pod left behind, is on no node for good.
    """
    pending: dict[str, float] | None = None
    for port in ports:
        end = ends.get(port.name)
        if port.type in GATEWAYS:
            facts = {"about": "", "router_port": port.name.removeprefix("cr-")}
            yield Fault("port.gateway", port.name, "", facts=facts)
            continue
        if end is None or end.phase in ENDED:
            continue
        if end.phase == "Pending":
            if pending is None:
                listed = cluster.source.list(PODS, field_selector="status.phase=Pending").items
                pending = {pod.key: scheduled_seconds(cluster, pod) for pod in listed}
            if not end.node or pending.get(f"{end.namespace}/{end.name}", 0.0) <= STARTING:
                continue
        requested = port.other_requested_hosts(end.node)
        facts = {"port": port.name, "node": end.node, "requested": requested}
        seen = tr("{node}; requested-chassis is {requested}", **facts) if requested else end.node
        yield Fault("port.unbound", end.key, seen, "requested" if requested else "", facts)


def interface_faults(
    cluster: Cluster,
    claims: Mapping[str, Sequence[str]],
    down: Mapping[str, str],
    cancel: Cancel | None = None,
) -> Iterator[Fault]:
    """Yield what is wrong with the interfaces of pods and nodes: one that is down, a logical port that OVN lacks, and
    one port on two nodes, which both claim it. ``claims`` is port -> nodes, ``down`` port -> interface.
    """
    unknown = set(claims)
    for max_age in (AGE, SETTLING):  # the port of a new pod may be newer than the rows
        if unknown:
            unknown -= (known := port_bindings(cluster, max_age=max_age).ports).keys()
    doubled = {port for port, nodes in claims.items() if len(nodes) > 1 and port not in unknown}
    doubled -= {port for port in doubled if len(known[port].hosts) > 1}  # a VM that is migrated
    for end in cluster.inventory(cancel=cancel).endpoints if unknown or doubled or down else ():
        nodes = ", ".join(sorted(claims.get(end.lsp, ())))
        if end.phase in ENDED:
            continue
        if end.lsp in unknown:
            yield Fault("port.missing", end.key, tr("its interface is on node {node}", node=nodes))
        elif end.lsp in doubled:
            other = next(node for node in claims[end.lsp] if node != end.node)
            yield Fault("port.claimed", end.key, nodes, facts={"port": end.lsp, "other": other})
        elif end.lsp in down:
            facts = {"interface": down[end.lsp], "there": nodes}
            yield Fault("port.down", end.key, tr("{interface} on {there}", **facts), facts=facts)


def _name(port: str, names: ObjectNames) -> str:
    """Return the pod behind a port as a person types it, else the port's name."""
    owner = names.port(port)
    if owner is None or owner.kind not in ("Pod", "VirtualMachine"):
        return port
    return f"{owner.namespace}/{owner.name}" + (f"@{owner.detail}" if owner.detail else "")


# -- Services whose connections OVN still sends to endpoints that Kubernetes has removed --


def read_services(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add the Services with stale endpoints, or none. Services are listed only where load balancers have such."""

    def ask() -> list[Fault]:
        found = _stale(cluster, port_bindings(cluster, max_age=AGE), AGE)
        agree = all(fault.key == "service.empty" for fault in found)  # Kubernetes and OVN
        if agree or not cluster.live or (cancel or Cancel()).wait(SETTLING):
            return found
        return _stale(cluster, port_bindings(cluster, max_age=SETTLING), 0.0)

    health.faults += cluster.cache.get("stale services", ask, max_age=AGE / 2).value


def _stale(cluster: Cluster, bindings: PortBindings, max_age: float) -> list[Fault]:
    rows = cluster.rows("nb", "Load_Balancer", ("name", "vips"), max_age=max_age).value
    suspects = _without_port(rows, bindings)
    if not suspects:
        return []
    found: dict[tuple[str, str], set[str]] = {}
    for service in cluster.source.list(SERVICES).items:
        for address in service.spec.get("clusterIPs") or [service.spec.get("clusterIP")]:
            ends = suspects.get(str(address), ())
            stale = stale_endpoints(cluster, service.namespace, service.name, filter(None, ends))
            found.setdefault(("service.stale_endpoints", service.key), set()).update(map(host_of, stale))
            if "" in ends:
                own = current_endpoints(cluster, service.namespace, service.name)
                key = "service.no_endpoints" if own else "service.empty"
                found.setdefault((key, service.key), set()).add(str(address))
    return [Fault(key, name, ", ".join(sorted(seen))) for (key, name), seen in found.items() if seen]


def _without_port(rows: Iterable[Row], bindings: PortBindings) -> dict[str, list[str]]:
    """Return Service address -> its endpoints that are in a subnet but on no port; "" for a port without any."""
    known = {address for port in bindings.ports.values() for address in port.addresses}
    subnets = ",".join(address for address in known if "/" in address)  # of the routers' ports
    found: dict[str, list[str]] = {}
    for row in rows:
        for vip, ends in (row["vips"] or {}).items():
            for end in str(ends).split(","):
                if not end or (host_of(end) not in known and in_networks(host_of(end), subnets)):
                    found.setdefault(host_of(str(vip)), []).append(end)
    return found
