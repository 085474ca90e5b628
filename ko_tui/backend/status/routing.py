"""Find routes and gateways that cannot work, although OVN matches the objects."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from ko_tui.backend.cluster.clock import is_recent
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags, controller_release
from ko_tui.backend.cluster.row_query import RowQuery
from ko_tui.backend.cluster.static_routes import POD_GATEWAY_PRIORITY, looping_policies, unused_routes
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.ports import ROWS_MAX_AGE
from ko_tui.backend.model.releases import is_recorded
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.subnets.rows.differences import RoutingDifference
from ko_tui.backend.source import NODES, SUBNETS, Cancel
from ko_tui.backend.status.faults import make_fault
from ko_tui.catalog import text_for
from ko_tui.i18n import N_, tr
from ko_tui.ovn.addresses import in_networks, parse_address
from ko_tui.ovn.ovsdb.rows import Row, many

_UNUSED_ROUTE_TEXTS = {
    "network": N_("{prefix} → {hop}: no network of the router contains the next hop"),
    "policy": N_("policy {prefix} → {hop}: no network of the router contains the next hop"),
    "switch": N_("{prefix} → {hop}: the router's port to the next hop is not attached to a switch"),
    "transit": N_("{prefix} → {hop}: learned by ovn-ic, and its transit switch is gone"),
}

_QUERIES = (
    RowQuery("nb", "Logical_Switch_Port", ("addresses", "port_security"), ("port_security!=[]",)),
    RowQuery("nb", "Logical_Router", ("name", "policies", "static_routes")),
)


def routing_faults(cluster: Cluster, cancel: Cancel | None = None) -> list[Finding]:
    """Return a fault for each route, gateway and VIP that cannot work as it is. Raises KoError."""
    secured_ports, routers = (rows.value for rows in cluster.select(_QUERIES, max_age=ROWS_MAX_AGE))
    faults = list(_route_faults(cluster))
    if not is_recorded(controller_release(cluster)):  # otherwise the comparison names each row
        faults += _default_router_faults(cluster, routers)
    vips = _vips_without_policy(cluster, secured_ports)
    nodes = map(Node, cluster.source.list(NODES, cancel=cancel).items)
    ready_nodes = {node.name for node in nodes if node.is_ready}
    for subnet in map(Subnet, cluster.source.list(SUBNETS, cancel=cancel).items):
        if not subnet.is_terminating and not is_recent(cluster, subnet.metadata.creation_timestamp):
            faults += _gateway_faults(subnet, ready_nodes)
            faults += _vip_faults(subnet, vips, controller_flags(cluster).cluster_router)
    return faults


def _route_faults(cluster: Cluster) -> Iterator[Finding]:
    for route in unused_routes(cluster):
        if route.why != "bfd" and route.has_valid_hop:  # the others have their own faults
            seen = tr(_UNUSED_ROUTE_TEXTS[route.why], prefix=route.prefix, hop=route.hop)
            case = "transit" if route.why == "transit" else ""
            yield make_fault("route.unused", route.router, seen, case=case, hop=route.hop)
    for policy in looping_policies(cluster):
        seen = tr("policy {match} → {hop}", match=policy.match, hop=policy.hop)
        case = "pod" if policy.priority == POD_GATEWAY_PRIORITY else ""
        yield make_fault("route.own_hop", policy.router, seen, case=case, hop=policy.hop)


def _default_router_faults(cluster: Cluster, routers: Sequence[Row]) -> Iterator[Finding]:
    default_vpc = controller_flags(cluster).cluster_router
    for router in routers:
        policies = len(many(router["policies"]))
        routes = len(many(router["static_routes"]))
        if router["name"] == default_vpc and not (policies and routes):
            seen = text_for("checks.router.policies.evidence", policies=policies, routes=routes)
            yield make_fault(
                "router.policies",
                default_vpc,
                seen,
                policies=policies,
                routes=routes,
                namespace=cluster.namespace,
            )


def _vips_without_policy(cluster: Cluster, ports: Sequence[Row]) -> list[str]:
    """Return the extra addresses that port security allows, and that are in no address set of a routing policy."""
    vips: set[str] = set()
    for port in ports:
        extra = _addresses(port, "port_security") - _addresses(port, "addresses")
        vips.update(address for address in extra if parse_address(address))
    if vips:
        for address_set in cluster.rows("sb", "Address_Set", ("addresses",), max_age=ROWS_MAX_AGE).value:
            vips.difference_update(many(address_set["addresses"]))
    return sorted(vips)


def _addresses(port: Row, column: str) -> set[str]:
    return set(" ".join(many(port[column])).split())


def _gateway_faults(subnet: Subnet, ready_nodes: Collection[str]) -> Iterator[Finding]:
    if subnet.gateway_type != "centralized":
        return
    gateways = [subnet.active_gateway] if subnet.active_gateway else list(filter(None, subnet.gateway_nodes))
    if not gateways and subnet.has_gateway_node_selectors:
        return  # which nodes are selected is not known
    if not any(node in ready_nodes for node in gateways):
        yield make_fault("subnet.gateway", subnet.name, ", ".join(gateways) or tr("none"))


def _vip_faults(subnet: Subnet, vips: Sequence[str], default_vpc: str) -> list[Finding]:
    """Return the VIPs that cannot leave the cluster, because a distributed gateway routes by the pods of each node."""
    if subnet.gateway_type != "distributed" or subnet.vlan or subnet.vpc != default_vpc:
        return []
    return [make_fault("subnet.vip", subnet.name, vip) for vip in vips if in_networks(vip, subnet.cidr_block)]


def is_named_by_difference(fault: Finding, differences: Iterable[Difference]) -> bool:
    """Return whether the comparison has a finding for why a router cannot use a route."""
    return fault.key == "route.unused" and any(
        isinstance(item, RoutingDifference)
        and item.router == fault.object
        and item.cuts_off(fault.facts["hop"])
        for item in differences
    )
