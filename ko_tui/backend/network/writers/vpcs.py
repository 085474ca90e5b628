"""Write the router of a Vpc, with its routes and peerings. Source: Kube-OVN 1.14 to 1.16, pkg/controller/vpc.go."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.load_balancers import create_vpc_balancers
from ko_tui.backend.network.writers.logical_switches import route_table, source_routes
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.topology_rows import (
    RouterPolicy,
    StaticRoute,
    add_router_port,
    put_policy,
    put_route,
)
from ko_tui.ovn.ovsdb.rows import Row

_ROUTER_OPTIONS = {"mac_binding_age_threshold": "300", "dynamic_neigh_routers": "true"}


def put_router(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    """Write the options, peerings, routes, policies and load balancers of a Vpc's router.

    Each route replaces those with the same prefix, so of several next hops one is left.
    """
    learns = _learns_from_arp_requests(work, vpc)
    router["options"] = _ROUTER_OPTIONS | ({} if learns else {"always_learn_from_arp_request": "false"})
    _put_peerings(work, router, vpc)
    for route in (*own_routes(vpc), *_implied_routes(work, vpc)):
        put_route(work.draft, router, route, work.vendor_ids_since_1_15)
    for policy in _own_policies(work, vpc):
        put_policy(work.draft, router, policy, {})
    if work.flags.enable_lb:
        create_vpc_balancers(work, vpc.name)


def learns_from_peers(version: tuple[int, int, int]) -> bool:
    """Return whether a peering makes a router learn from ARP requests."""
    return version[:2] == (1, 15) or version >= (1, 16, 3)


def _learns_from_arp_requests(work: Reconciliation, vpc: Vpc) -> bool:
    has_u2o = any(
        subnet.spec.vlan and subnet.spec.u2o_interconnection for subnet in work.subnets_of(vpc.name)
    )
    return bool(
        vpc.spec.enable_external or has_u2o or (vpc.spec.vpc_peerings and learns_from_peers(work.version))
    )


def _put_peerings(work: Reconciliation, router: Row, vpc: Vpc) -> None:
    for peering in vpc.spec.vpc_peerings:
        name = f"{vpc.name}-{peering.remote_vpc}"
        port = add_router_port(work.draft, router, name, peer=f"{peering.remote_vpc}-{vpc.name}")
        port["networks"] = tuple(peering.local_address.split(","))


def own_routes(vpc: Vpc) -> list[StaticRoute]:
    """Return the routes in ``spec.staticRoutes``."""
    return [
        StaticRoute(
            "src-ip" if route.policy == "policySrc" else "dst-ip",
            route.cidr,
            route.next_hop,
            route.route_table,
        )
        for route in vpc.spec.static_routes
    ]


def _implied_routes(work: Reconciliation, vpc: Vpc) -> Iterator[StaticRoute]:
    """Yield the routes that the controller adds: to the nodes in the default VPC, and from the Subnets in others."""
    if vpc.name != work.flags.cluster_router:
        for subnet in work.subnets_of(vpc.name):
            if work.release >= (1, 15):
                yield from source_routes(subnet, route_table(subnet))
            elif subnet.is_routed:
                yield from source_routes(subnet, "")
        return
    join = work.subnet(work.flags.node_switch)
    gateways = join.spec.gateway.split(",") if join else []
    for table in dict.fromkeys(("", *(route.route_table for route in vpc.spec.static_routes))):
        for gateway in gateways:
            yield StaticRoute("dst-ip", "::/0" if ":" in gateway else "0.0.0.0/0", gateway, table)


def _own_policies(work: Reconciliation, vpc: Vpc) -> list[RouterPolicy]:
    """Return the policies in the spec. 1.14 writes a list of next hops as one invalid address."""
    policies = []
    for route in vpc.spec.policy_routes:
        hops = [route.next_hop] if work.release == (1, 14) else route.next_hop.split(",")
        if route.action != "reroute":
            hops = []
        policies.append(RouterPolicy(route.priority, route.match, route.action, tuple(sorted(set(hops)))))
    return policies
