"""Check the interfaces on each node: tunnels to the other nodes, addresses, the MTU and links that are down."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import NODES_READ, map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lost_interfaces import lost_interfaces
from ko_tui.backend.cluster.node_state import interfaces_down, misplaced_tunnel_addresses
from ko_tui.backend.cluster.routes import Link
from ko_tui.backend.cluster.switch_ports import SwitchPort, encap_settings, switch_ports
from ko_tui.backend.cluster.tunnel_devices import (
    broken_device,
    has_kernel_datapath,
    peers_without_route,
    read_links,
)
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.operations.tuning import mtu_facts
from ko_tui.backend.source import Cancel, NotInSnapshotError
from ko_tui.backend.status.faults import make_fault, tunnel_device_fault
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.nodes import (
    NODE_MAX_AGE,
    chassis_by_host,
    chassis_tables,
    list_nodes,
)
from ko_tui.backend.status.ports import interface_faults
from ko_tui.backend.status.schedule import MAX_SUSPECTS, NodeChoice
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.ovn.ovsdb.rows import Row, many

FLOW_BASED = "flow"  # the remote_ip of a tunnel that takes its destination from each packet


class _TunnelEndpoint(Struct, frozen=True):
    """The tunnel settings of a node, from its Chassis and Encap rows."""

    node: str
    addresses: frozenset[str]
    types: frozenset[str]
    chassis: str
    zones: frozenset[str]

    def needs_tunnel_to(self, other: _TunnelEndpoint) -> bool:
        """Return whether two nodes share a transport zone, or both have none (ovn-controller(8))."""
        return other.node != self.node and (self.zones == other.zones or bool(self.zones & other.zones))


class _NodeInterfaces(Struct, frozen=True):
    """What was read on one node."""

    logical_ports: frozenset[str]  # those that have a working interface
    down: Mapping[str, str]  # a logical port -> its interface that is down
    faults: Sequence[Finding]  # of addresses, NICs and tunnels, compared with the chassis of that time


def add_interface_faults(
    cluster: Cluster,
    health: Health,
    choice: NodeChoice,
    cancel: Cancel | None,
) -> dict[str, KoError]:
    """Add the faults of the interfaces on the chosen nodes. Return the error of each node that failed.

    Raises NotInSnapshotError.
    """
    nodes = {node.name: node for node in list_nodes(cluster)}
    endpoints = _tunnel_endpoints(cluster, nodes, chassis_by_host(chassis_tables(cluster)["Chassis"]))
    errors: dict[str, KoError] = {}
    interfaces: dict[str, _NodeInterfaces] = {}

    def read(choice: NodeChoice) -> None:
        def read_node(name: str) -> _NodeInterfaces:
            return cluster.cache.get(
                ("interfaces", name),
                lambda: _read_interfaces(cluster, nodes[name], endpoints),
                max_age=choice.max_age(name, NODE_MAX_AGE),
            ).value

        registered = [name for name in choice.nodes if name in endpoints]
        for name, outcome in map_parallel(registered, read_node, cancel=cancel, progress=NODES_READ):
            if isinstance(outcome, NotInSnapshotError):
                raise outcome
            if isinstance(outcome, KoError):
                errors[name] = outcome
                interfaces.pop(name, None)
            else:
                interfaces[name] = outcome

    read(choice)
    port_faults, involved = _pod_interface_faults(cluster, interfaces, cancel)
    if outdated := sorted(involved.intersection(choice.kept)):  # a pod may have moved since they were read
        read(NodeChoice(outdated[:MAX_SUSPECTS]))
        current = {name: interfaces[name] for name in interfaces.keys() - outdated[MAX_SUSPECTS:]}
        port_faults, _ = _pod_interface_faults(cluster, current, cancel)
    health.faults += [*(fault for node in interfaces.values() for fault in node.faults), *port_faults]
    return errors


def _tunnel_endpoints(
    cluster: Cluster, nodes: Iterable[str], by_host: Mapping[str, Row]
) -> dict[str, _TunnelEndpoint]:
    """Return the tunnel settings of each node that has a chassis."""
    encaps = {str(row["_uuid"]): row for row in chassis_tables(cluster)["Encap"]}
    endpoints = {}
    for node in nodes:
        if chassis := by_host.get(node):
            rows = [encaps.get(str(uuid), {}) for uuid in many(chassis["encaps"])]
            endpoints[node] = _TunnelEndpoint(
                node,
                addresses=frozenset(str(row.get("ip", "")) for row in rows),
                types=frozenset(str(row.get("type", "")) for row in rows),
                zones=frozenset(map(str, many(chassis["transport_zones"]))),
                chassis=str(chassis["name"]),
            )
    return endpoints


def _read_interfaces(
    cluster: Cluster, node: Node, endpoints: Mapping[str, _TunnelEndpoint]
) -> _NodeInterfaces:
    reading_down = cluster.pool.submit(interfaces_down, cluster, node.name)
    listing = switch_ports(cluster, node.name, seconds=5)
    links = read_links(cluster, node.name)
    faults = _address_faults(cluster, node, links, encap_settings(listing.run.stdout))
    down = reading_down.result()
    faults += [make_fault("node.interface", node.name, name) for name, port in down.items() if not port]
    for pod in lost_interfaces(cluster, node.name).values():
        faults.append(make_fault("port.interface_lost", pod.key, node.name, node=node.name))
    local = endpoints[node.name]
    if device := broken_device(links, listing.ports):
        faults.append(tunnel_device_fault(cluster, node.name, device))
    else:
        faults += _missing_tunnels(cluster, local, endpoints.values(), listing.ports)
    if has_kernel_datapath(links) and not any(fault.key == "chassis.address" for fault in faults):
        faults += _missing_routes(cluster, local, endpoints.values())
    return _NodeInterfaces(
        frozenset(port.lsp for port in listing.ports if port.lsp and port.number > 0),
        {port: name for name, port in down.items() if port},
        faults,
    )


def _pod_interface_faults(
    cluster: Cluster, by_node: Mapping[str, _NodeInterfaces], cancel: Cancel | None
) -> tuple[list[Finding], set[str]]:
    """Return the faults of the interfaces of pods, and the nodes that have these interfaces."""
    claims: dict[str, list[str]] = {}
    down: dict[str, str] = {}
    for node, interfaces in by_node.items():
        down |= interfaces.down
        for port in interfaces.logical_ports:
            claims.setdefault(port, []).append(node)
    faults = list(interface_faults(cluster, claims, down, cancel))
    return [fault for _, fault in faults], {node for port, _ in faults for node in claims.get(port, ())}


def _missing_tunnels(
    cluster: Cluster,
    local: _TunnelEndpoint,
    endpoints: Iterable[_TunnelEndpoint],
    ports: Sequence[SwitchPort],
) -> Iterator[Finding]:
    """Yield a fault for each node to which ``local`` should have a tunnel, and has none that works."""
    working = {port.remote for port in ports if port.remote and port.number > 0}
    if FLOW_BASED in working:
        return
    by_remote = defaultdict[str, list[SwitchPort]](list)
    for port in ports:
        by_remote[port.remote].append(port)
    for remote in endpoints:
        if not local.needs_tunnel_to(remote):
            continue
        # ovn-controller uses only the port that it named after the chassis, even if a stale one has the address.
        prefix = f"ovn-{remote.chassis[:6]}-"
        own = [
            port
            for address in remote.addresses
            for port in by_remote[address]
            if port.name.startswith(prefix)
        ]
        if own and all(port.error for port in own):
            yield _tunnel_fault(cluster, local, remote, own)
        elif working.isdisjoint(remote.addresses):
            yield _tunnel_fault(cluster, local, remote, ports)


def _missing_routes(
    cluster: Cluster, local: _TunnelEndpoint, endpoints: Iterable[_TunnelEndpoint]
) -> Iterator[Finding]:
    """Yield a fault for each node to whose tunnel address ``local`` has no route."""
    addresses = {remote.node: remote.addresses for remote in endpoints if local.needs_tunnel_to(remote)}
    for other in sorted(peers_without_route(cluster, local.node, addresses | {local.node: local.addresses})):
        ends = {"node": local.node, "other": other, "address": min(addresses[other])}
        tunnel = tr("{node} to {other} ({address})", **ends)
        yield make_fault("chassis.tunnel_route", tunnel, case="", about=local.node, **ends)


def _tunnel_fault(
    cluster: Cluster, local: _TunnelEndpoint, remote: _TunnelEndpoint, ports: Sequence[SwitchPort]
) -> Finding:
    types = "" if local.types & remote.types else f"{min(local.types)}/{min(remote.types)}"
    broken = (port for port in ports if port.remote and port.remote in remote.addresses)
    error = next((port.error or tr("it has no OpenFlow port") for port in broken), "")
    case = "taken" if "(File exists)" in error else ""
    address = min(remote.addresses, default="")
    tunnel = tr("{node} to {other} ({address})", node=local.node, other=remote.node, address=address)
    return make_fault(
        "chassis.tunnel",
        join(": ", filter(None, (tunnel, types or error))),
        case="types" if types else case,
        about=local.node,
        node=local.node,
        other=remote.node,
        types=types,
        namespace=cluster.namespace,
        pod=cluster.ovs(local.node).name,
    )


def _address_faults(
    cluster: Cluster, node: Node, links: Sequence[Link], encap: Mapping[str, str]
) -> list[Finding]:
    """Check a node's address in the join subnet, its tunnel addresses, and the MTU of the devices that have these.

    ``encap`` has the settings ovn-encap-ip and ovn-encap-type of ovn-controller as ``ip`` and ``type``.
    """
    devices = {address: link.name for link in links for address in link.addresses}
    faults = list(_missing_join_addresses(cluster, node, devices))
    tunnel_ips = list(filter(None, encap.get("ip", "").split(",")))
    wrong = misplaced_tunnel_addresses(tunnel_ips, devices, node.ovn_annotation("tunnel_interface"))
    if wrong:
        faults.append(_tunnel_address_fault(cluster, node, wrong, devices))
    tunnel_type = encap.get("type", "geneve").partition(",")[0]
    for address in devices.keys() & set(tunnel_ips).difference(wrong):
        sizes = mtu_facts(links, devices[address], tunnel_type)
        if sizes["inner"] > sizes["highest"]:
            seen = text_for("checks.mtu.ovn0.evidence", **sizes)
            faults.append(make_fault("mtu.ovn0", node.name, seen, **sizes))
    return faults


def _missing_join_addresses(cluster: Cluster, node: Node, devices: Mapping[str, str]) -> Iterator[Finding]:
    expected = filter(None, node.ovn_annotation("ip_address").split(","))
    if missing := [address for address in expected if address not in devices]:
        yield make_fault("node.address", node.name, ", ".join(missing), namespace=cluster.namespace)


def _tunnel_address_fault(
    cluster: Cluster, node: Node, wrong: Sequence[str], devices: Mapping[str, str]
) -> Finding:
    seen = ", ".join(wrong)
    if device := node.ovn_annotation("tunnel_interface"):
        actual = next((address for address, name in devices.items() if name == device), tr("none"))
        seen = tr("{seen}; {device} has {address}", seen=seen, device=device, address=actual)
    return make_fault("chassis.address", node.name, seen, namespace=cluster.namespace)
