"""Write the router of a Vpc, with its routes and peerings. Source: Kube-OVN 1.14 to 1.16, pkg/controller/vpc.go."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.network.writers.ipam import objects_of
from ko_tui.backend.network.writers.load_balancers import create_vpc_balancers
from ko_tui.backend.network.writers.logical_switches import put_switch, route_table, source_routes
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.network.writers.northbound import VENDOR_IDS, NorthboundTransaction
from ko_tui.backend.network.writers.northbound_draft import has_ids
from ko_tui.backend.network.writers.notes import invalid_match_notes, missing_object_notes
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER,
    ROUTER_PORT,
    RouterPolicy,
    StaticRoute,
    add_router_port,
    is_ovn_subnet,
    policies_of,
    policy_of,
    put_policy,
    put_route,
    remove_policies,
    remove_port,
    remove_route,
    routes_of,
)
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.backend.network.writers.vpc_external import (
    put_bfd_port,
    put_external_ports,
    remove_external_ports,
)
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr

_ROUTER_OPTIONS = {"mac_binding_age_threshold": "300", "dynamic_neigh_routers": "true"}
_OTHER_OWNERS = frozenset({"vpc-egress-gateway", "subnet", "isU2ORoutePolicy"})
"""The external IDs of the policies that a Vpc leaves alone."""


def put_vpc(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write a Vpc, and the Subnets that have been waiting for it. Raises UnsupportedChangeError."""
    old = Vpc(manifest.old)
    new = Vpc(manifest.as_object())
    if _bfd_sessions(new) - _bfd_sessions(old):
        raise cannot_apply(f"{manifest.title}: spec.staticRoutes.bfdId")
    with reconciling(cluster, manifest, transaction) as work:
        work.notes += _route_notes(work, old, new)
        work.findings += _route_table_races(work, new)
        sync_vpc(work, old, new)
        for subnet in work.subnets_of(new.name):
            if manifest.is_new and subnet.uid:
                put_switch(work, subnet)


def _route_table_races(work: Reconciliation, vpc: Vpc) -> Iterator[Finding]:
    """Yield a finding for each Subnet that is about to get another route table. The Vpc may be written before."""
    if work.release < (1, 15) or vpc.name == work.flags.cluster_router:
        return
    for subnet in work.subnets_of(vpc.name):
        port = work.draft.named(ROUTER_PORT, f"{vpc.name}-{subnet.name}")
        if port is not None and port["options"].get("route_table", "") != route_table(subnet):
            title = tr(
                "The source route of Subnet {subnet} may reach its new table only with the next change of {name}.",
                subnet=subnet.name,
                name=work.manifest.title,
            )
            yield Finding(Severity.UNKNOWN, "what_if.race", title, object=work.manifest.title)


def delete_vpc(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the router of a Vpc. Its load balancers stay until the controller restarts."""
    with reconciling(cluster, manifest, transaction) as work:
        remove_external_ports(work, Vpc(manifest.old))
        work.draft.delete(work.draft.named(ROUTER, manifest.name))


def vpc_users(context: ValidationContext) -> Sequence[str]:
    """Return the Subnets of a Vpc. Its finalizer keeps it until they are gone."""
    subnets = objects_of(context.cluster, Subnet)
    return [
        f"Subnet {subnet.name}"
        for subnet in subnets
        if subnet.vpc == context.manifest.name and is_ovn_subnet(subnet)
    ]


def sync_vpc(work: Reconciliation, old: Vpc, vpc: Vpc) -> None:
    """Write all rows of a Vpc. Raises InvalidFieldError at the step where the controller would stop."""
    router = put_router(work, old, vpc)
    put_external_ports(work, vpc)
    put_bfd_port(work, vpc, router)


def put_router(work: Reconciliation, old: Vpc, vpc: Vpc) -> Row:
    """Write and return the router of a Vpc, with its peerings, routes, policies and load balancers."""
    router = work.draft.ensure(ROUTER, vpc.name, external_ids=VENDOR_IDS)
    if work.release >= (1, 14):
        learns = _learns_from_arp_requests(work, vpc)
        router["options"] = _ROUTER_OPTIONS | ({} if learns else {"always_learn_from_arp_request": "false"})
    _put_peerings(work, router, old, vpc)
    _put_static_routes(work, router, old, vpc)
    _put_policy_routes(work, router, old, vpc)
    if work.flags.enable_lb is not False and (work.release >= (1, 14) or work.manifest.is_new):
        create_vpc_balancers(work, vpc.name)
    return router


def learns_from_peers(release: tuple[int, int]) -> bool:
    """Return whether a peering makes a router learn from ARP requests."""
    return release == (1, 15) or release >= (1, 17)


def _learns_from_arp_requests(work: Reconciliation, vpc: Vpc) -> bool:
    has_u2o = any(
        subnet.spec.vlan and subnet.spec.u2o_interconnection for subnet in work.subnets_of(vpc.name)
    )
    return bool(
        vpc.spec.enable_external or has_u2o or (vpc.spec.vpc_peerings and learns_from_peers(work.release))
    )


def _bfd_sessions(vpc: Vpc) -> set[str]:
    return {route.bfd_id for route in vpc.spec.static_routes if route.bfd_id}


def _put_peerings(work: Reconciliation, router: Row, old: Vpc, vpc: Vpc) -> None:
    for peering in vpc.spec.vpc_peerings:
        name = f"{vpc.name}-{peering.remote_vpc}"
        port = add_router_port(work.draft, router, name, peer=f"{peering.remote_vpc}-{vpc.name}")
        port["networks"] = tuple(peering.local_address.split(","))
    for remote in {peering.remote_vpc for peering in old.spec.vpc_peerings} - {
        peering.remote_vpc for peering in vpc.spec.vpc_peerings
    }:
        remove_port(work.draft, ROUTER_PORT, f"{vpc.name}-{remote}")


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


def _put_static_routes(work: Reconciliation, router: Row, old: Vpc, vpc: Vpc) -> None:
    """Add the missing routes and remove the others. Since 1.15, routes that were added by hand stay.

    Each added route replaces those with the same prefix, so of several next hops one is left.
    """
    wanted = [*own_routes(vpc), *_implied_routes(work, router, vpc)]
    existing = [
        route for route, row in routes_of(work.draft, router) if has_ids(row, work.vendor_ids_since_1_15)
    ]
    for route in set(existing) - set(wanted):
        if work.release >= (1, 14) or route in own_routes(old):
            remove_route(work.draft, router, route)
    for route in wanted:
        if route not in existing:
            put_route(work.draft, router, route, work.vendor_ids_since_1_15)


def _implied_routes(work: Reconciliation, router: Row, vpc: Vpc) -> Iterator[StaticRoute]:
    """Yield the routes that the controller adds: to the nodes in the default VPC, and from the Subnets in others."""
    if vpc.name != work.flags.cluster_router:
        for subnet in work.subnets_of(vpc.name):
            if work.release >= (1, 15):
                yield from source_routes(subnet, route_table(subnet))
            elif work.release == (1, 14) and subnet.is_routed:
                yield from source_routes(subnet, "")
        return
    join = work.subnet(work.flags.node_switch)
    gateways = join.spec.gateway.split(",") if join else []
    for table in dict.fromkeys(("", *(route.route_table for route in vpc.spec.static_routes))):
        for gateway in gateways:
            yield StaticRoute("dst-ip", "::/0" if ":" in gateway else "0.0.0.0/0", gateway, table)
    translated = {row["logical_ip"] for row in work.draft.children(router, "nat", "NAT")}
    for route, _ in routes_of(work.draft, router):
        if route.policy == "src-ip" and route.prefix in translated:  # of a pod with an EIP
            yield route


def _own_policies(work: Reconciliation, vpc: Vpc) -> list[RouterPolicy]:
    """Return the policies in the spec. 1.14 writes a list of next hops as one invalid address."""
    policies = []
    for route in vpc.spec.policy_routes:
        hops = [route.next_hop] if work.release == (1, 14) else route.next_hop.split(",")
        if route.action != "reroute":
            hops = []
        policies.append(RouterPolicy(route.priority, route.match, route.action, tuple(sorted(set(hops)))))
    return policies


def _put_policy_routes(work: Reconciliation, router: Row, old: Vpc, vpc: Vpc) -> None:
    """Add the missing policies and remove the others. The default VPC removes only those of its old spec."""
    wanted = _lasting_policies(work, router, vpc)
    if vpc.name == work.flags.cluster_router or work.release < (1, 14):
        existing = _own_policies(work, old)
    else:
        rows = policies_of(work.draft, router)
        existing = [policy_of(row) for row in rows if not _OTHER_OWNERS & row["external_ids"].keys()]
    for policy in set(existing) - set(wanted):
        rows = policies_of(work.draft, router, priority=policy.priority, match=policy.match)
        remove_policies(work.draft, router, rows)
    for policy in wanted:
        if policy not in existing:
            put_policy(work.draft, router, policy, {})


def _lasting_policies(work: Reconciliation, router: Row, vpc: Vpc) -> list[RouterPolicy]:
    """Return the policies in the spec that stay on the router, and add a note for each other one."""
    policies = []
    for index, policy in enumerate(_own_policies(work, vpc)):
        if _is_overwritten(work, router, policy):
            work.notes.append(
                tr(
                    "This release of Kube-OVN replaces {path} with a Subnet's route of the same priority and match.",
                    path=f"spec.policyRoutes[{index}]",
                )
            )
        else:
            policies.append(policy)
    return policies


def _is_overwritten(work: Reconciliation, router: Row, policy: RouterPolicy) -> bool:
    """Return whether a Subnet's policy takes the place of this one. 1.14 writes a custom VPC's Subnets after it."""
    if work.release != (1, 14) or router["name"] == work.flags.cluster_router:
        return False
    rows = policies_of(work.draft, router, priority=policy.priority, match=policy.match)
    return any("subnet" in row["external_ids"] for row in rows)


def _route_notes(work: Reconciliation, old: Vpc, new: Vpc) -> Iterator[str]:
    for index, policy in enumerate(new.spec.policy_routes):
        yield from invalid_match_notes(f"spec.policyRoutes[{index}]", policy.match)
    remote_vpcs = [peering.remote_vpc for peering in new.spec.vpc_peerings]
    yield from missing_object_notes(work.cluster, "Vpc", remote_vpcs, work.findings)
    hops: dict[StaticRoute, set[str]] = {}
    for route in own_routes(new):
        hops.setdefault(route._replace(next_hop=""), set()).add(route.next_hop)
    for route in (route for route in hops if len(hops[route]) > 1):
        yield tr(
            "Kube-OVN keeps only one next hop for {cidr}, and picks a different one each time it writes the Vpc.",
            cidr=route.prefix,
        )
    yield from _unknown_next_hop_notes(work, old, new)


def _unknown_next_hop_notes(work: Reconciliation, old: Vpc, new: Vpc) -> Iterator[str]:
    """Yield a note for each new static route whose next hop is not a port, a gateway or behind a peering."""
    known = {
        ip
        for endpoint in work.cluster.inventory().endpoints
        if endpoint.vpc == new.name
        for ip in endpoint.ips
    }
    known |= {
        ip for subnet in work.objects(Subnet) if subnet.spec.vlan for ip in subnet.spec.gateway.split(",")
    }
    for route in own_routes(new):
        if route in own_routes(old) or route.next_hop in known:
            continue
        if not any(in_networks(route.next_hop, peering.local_address) for peering in new.spec.vpc_peerings):
            yield tr(
                "No port has the next hop {hop}. Its packets are lost unless a device replies to ARP or NDP for it.",
                hop=route.next_hop,
            )
