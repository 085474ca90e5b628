"""Check the interfaces on each node: tunnels to the other nodes, addresses, the MTU and links that are down."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial

from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.node_state import interfaces_down, misplaced_tunnel_addresses
from ko_tui.backend.cluster.routes import parse_links
from ko_tui.backend.cluster.switch_ports import SwitchPort, switch_ports
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.finding import Finding
from ko_tui.backend.operations.tuning import mtu_facts
from ko_tui.backend.source import Cancel, NotInSnapshotError
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.nodes import (
    MAX_NODES,
    NODE_MAX_AGE,
    TIMEOUT,
    chassis_by_host,
    chassis_table,
    list_nodes,
)
from ko_tui.backend.status.ports import interface_faults
from ko_tui.backend.views import Node
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.util.regex import regex

FLOW_BASED = "flow"  # the remote_ip of a tunnel that takes its destination from each packet
_ENCAP_SETTING = regex(r'ovn-encap-(ip|type)="?([^"},]+|[^"]+(?="))')


class _TunnelEndpoint(Struct, frozen=True):
    """The tunnel settings of a node, from its Chassis and Encap rows."""

    node: str
    addresses: frozenset[str]
    types: frozenset[str]
    zones: frozenset[str]

    def needs_tunnel_to(self, other: _TunnelEndpoint) -> bool:
        """Return whether two nodes share a transport zone, or both have none (ovn-controller(8))."""
        return other.node != self.node and (self.zones == other.zones or bool(self.zones & other.zones))


class _NodeInterfaces(Struct, frozen=True):
    """What was read on one node."""

    ports: Sequence[SwitchPort]
    down: Mapping[str, str]  # an interface that is down -> its logical port, or ""
    address_faults: Sequence[Finding]


def add_interface_faults(
    cluster: Cluster, health: Health, nodes: Collection[str] = (), cancel: Cancel | None = None
) -> dict[str, KoError]:
    """Add the faults of the interfaces on ``nodes``, or on all nodes. Return the error of each node that failed.

    Nothing is checked in a cluster with more than MAX_NODES. Raises NotInSnapshotError.
    """
    all_nodes = {node.name: node for node in list_nodes(cluster)}
    by_host = chassis_by_host(chassis_table(cluster, "Chassis"))
    if len(all_nodes) > MAX_NODES:
        return {}
    endpoints = _tunnel_endpoints(cluster, all_nodes, by_host)
    registered = [all_nodes[name] for name in nodes or all_nodes if name in endpoints]
    errors: dict[str, KoError] = {}
    interfaces: dict[str, _NodeInterfaces] = {}
    for node, outcome in map_parallel(registered, partial(_cached_interfaces, cluster), cancel=cancel):
        if isinstance(outcome, NotInSnapshotError):
            raise outcome
        if isinstance(outcome, KoError):
            errors[node.name] = outcome
            continue
        interfaces[node.name] = outcome
        health.faults += outcome.address_faults
        health.faults += _physical_interfaces_down(node.name, outcome)
        health.faults += _missing_tunnels(cluster, endpoints[node.name], endpoints.values(), outcome.ports)
    health.faults += _pod_interface_faults(cluster, interfaces, cancel)
    return errors


def _tunnel_endpoints(
    cluster: Cluster, nodes: Iterable[str], by_host: Mapping[str, Row]
) -> dict[str, _TunnelEndpoint]:
    """Return the tunnel settings of each node that has a chassis."""
    encaps = {str(row["_uuid"]): row for row in chassis_table(cluster, "Encap")}
    endpoints = {}
    for node in nodes:
        if chassis := by_host.get(node):
            rows = [encaps.get(str(uuid), {}) for uuid in many(chassis["encaps"])]
            endpoints[node] = _TunnelEndpoint(
                node,
                addresses=frozenset(str(row.get("ip", "")) for row in rows),
                types=frozenset(str(row.get("type", "")) for row in rows),
                zones=frozenset(map(str, many(chassis["transport_zones"]))),
            )
    return endpoints


def _cached_interfaces(cluster: Cluster, node: Node) -> _NodeInterfaces:
    def read() -> _NodeInterfaces:
        down = cluster.pool.submit(interfaces_down, cluster, node.name)
        listing = switch_ports(cluster, node.name, seconds=5)
        faults = _address_faults(cluster, node, dict(_ENCAP_SETTING.findall(listing.run.stdout)))
        return _NodeInterfaces(listing.ports, down.result(), faults)

    return cluster.cache.get(("interfaces", node.name), read, max_age=NODE_MAX_AGE).value


def _physical_interfaces_down(node: str, interfaces: _NodeInterfaces) -> list[Finding]:
    return [make_fault("node.interface", node, name) for name, port in interfaces.down.items() if not port]


def _pod_interface_faults(
    cluster: Cluster, by_node: Mapping[str, _NodeInterfaces], cancel: Cancel | None
) -> Iterator[Finding]:
    claims: dict[str, list[str]] = {}
    down: dict[str, str] = {}
    for node, interfaces in by_node.items():
        down |= {port: name for name, port in interfaces.down.items() if port}
        for lsp in {port.lsp for port in interfaces.ports if port.lsp and port.number > 0}:
            claims.setdefault(lsp, []).append(node)
    return interface_faults(cluster, claims, down, cancel)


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
    for remote in endpoints:
        if local.needs_tunnel_to(remote) and working.isdisjoint(remote.addresses):
            yield _tunnel_fault(cluster, local, remote, ports)


def _tunnel_fault(
    cluster: Cluster, local: _TunnelEndpoint, remote: _TunnelEndpoint, ports: Sequence[SwitchPort]
) -> Finding:
    types = "" if local.types & remote.types else f"{min(local.types)}/{min(remote.types)}"
    broken = (port for port in ports if port.remote and port.remote in remote.addresses)
    error = next((port.error or tr("it has no OpenFlow port") for port in broken), "")
    address = min(remote.addresses, default="")
    tunnel = tr("{node} to {other} ({address})", node=local.node, other=remote.node, address=address)
    return make_fault(
        "chassis.tunnel",
        join(": ", filter(None, (tunnel, types or error))),
        case="types" if types else "",
        about=local.node,
        node=local.node,
        other=remote.node,
        types=types,
        namespace=cluster.namespace,
        pod=cluster.ovs(local.node).name,
    )


def _address_faults(cluster: Cluster, node: Node, encap: Mapping[str, str]) -> list[Finding]:
    """Check a node's address in the join subnet, its tunnel addresses, and the MTU of the devices that have these.

    ``encap`` has the settings ovn-encap-ip and ovn-encap-type of ovn-controller as ``ip`` and ``type``.
    """
    run = cluster.run(cluster.ovs(node.name), ("ip", "addr", "show"), timeout=TIMEOUT)
    links = parse_links(require_success(run).stdout)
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
